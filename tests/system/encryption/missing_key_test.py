"""A missing or wrong key changes no file, and starts no healing."""
from key_change_test import ChangeFieldTest
from keys import Key, fingerprint, summary, use_keys, wait_for_only, with_keys
from nodes import kvctl, wait_until
from requirements import release
from upgrade.mixed_releases_test import PREVIOUS


class Standalone(ChangeFieldTest):
    def test_a_start_without_the_key_changes_nothing(self):
        key = Key()
        nodes, values = self.running_with_data(key)
        node = nodes[-1]
        node.kill()
        before = fingerprint(node.data)
        for keys in ((), (Key(),)):
            node.log_file.unlink()
            self.assertEqual(with_keys(node, *keys).start().exit_code(), 78)
            self.assertRegex(node.log(), f"{key.id}.*Add that key")
            self.assertNotRegex(node.log(), "(?i)corrupt|repair")
            self.assertEqual(fingerprint(node.data), before)
        current, node.build = node.build, release(PREVIOUS)
        self.assertEqual(with_keys(node).start().exit_code(), 65)
        node.build = current
        self.assertEqual(with_keys(node, key).start().wait_ready().get_all(), values)
        self.assertFalse((node.data / "damaged").exists())

    def test_a_failure_of_the_key_service_passes(self):
        key = Key()
        nodes, values = self.running_with_data(key)
        node = nodes[-1]
        source = self.folder / "served-keys"
        del node.config["encryption.options.path"]
        node.config |= {"encryption.plugin": "key-command",
                        "encryption.options.command": ["cat", str(source)]}
        self.assertFalse(node.reload())
        self.write(node, values, 10)
        node.stop()
        before = fingerprint(node.data)
        self.assertEqual(node.start().exit_code(), 70)
        checked = kvctl("config", "check", node.config_file)
        self.assertIn("cannot load the encryption keys", checked.stdout + checked.stderr)
        self.assertEqual(fingerprint(node.data), before)
        source.write_text(key.line)
        self.assertEqual(node.start().wait_ready().get_all(), values)

    def test_a_failure_at_the_first_start_leaves_nothing_behind(self):
        nodes = [with_keys(node, key) for key in [Key()] for node in self.group()]
        path = nodes[0].config_file.with_suffix(".keys")
        path.rename(self.folder / "aside")
        self.assertEqual(nodes[0].start().exit_code(), 70)
        (self.folder / "aside").rename(path)
        self.write(self.start(nodes)[0], {}, 10)
        self.check_hides_data(nodes)


class Raft(Standalone):
    strategy = "raft"

    def test_a_new_member_with_a_wrong_key_waits_for_the_right_one(self):
        key, wrong = Key(), Key()
        nodes, values = self.running_with_data(key)
        new = with_keys(self.joiner(nodes), wrong).start()
        wait_until(lambda: summary(new), "it has started")
        add = ("cluster", "add", new.id, "--address", new.peer_address)
        done = nodes[0].kvctl(*add, check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stderr + nodes[0].log(),
                         f"encrypts its data with the key ({key.id}|{wrong.id})")
        self.write(nodes[0], values, 10)
        use_keys([new], key)
        wait_until(lambda: nodes[0].kvctl(*add, check=False).returncode == 0 or new.is_ready(),
                   "it is added")
        self.assertEqual(new.wait_ready().get_all(), values)
        wait_for_only([new], key.id)
        self.check_hides_data([new])

    def test_a_key_stays_while_a_stopped_member_needs_it(self):
        first, second = Key(), Key()
        nodes, values = self.running_with_data(first)
        self.make_leader(nodes[0], nodes)
        nodes[2].stop()
        use_keys(nodes[:2], second, first)
        wait_until(lambda: nodes[2].id in summary(nodes[0])["obstacle"], "the obstacle is named")
        self.assertFalse(with_keys(nodes[0], second).reload())
        self.write(nodes[0], values, 10)
        with_keys(nodes[2], second, first).start()
        wait_for_only(nodes, second.id)
        self.assertEqual(nodes[2].get_all(), values)

    def test_a_new_cluster_names_the_member_with_another_key(self):
        key, wrong = Key(), Key()
        nodes = [with_keys(node, key) for node in self.group()]
        with_keys(nodes[2], wrong)
        for node in nodes:
            node.start()
        wait_until(lambda: wrong.id in nodes[0].kvctl("doctor", check=False).stdout,
                   "doctor names the key")
        self.assertFalse(nodes[0].is_ready())
        use_keys(nodes[2:], key)
        values = {}
        self.write(nodes[2].wait_ready(), values, 10)
        self.assertEqual(nodes[0].get_all(), values)


class LeaderFollower(Raft):
    strategy = "leader-follower"
