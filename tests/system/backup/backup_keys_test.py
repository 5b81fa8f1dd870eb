"""Backups, their service and the offline commands, on nodes that encrypt their data."""
import base64
import json
import os
import shutil
import signal

import live
from backups import listed, now, refusal, with_backups
from nodes import FieldTest, find, kvctl, wait_until


def new_key():
    return base64.b64encode(os.urandom(32)).decode()


def key_states(node):
    report = json.loads(node.kvctl("--output", "json", "encryption", "status").stdout)
    return {one["key"]: one for one in report["keys"]}


def write_key(node):
    return node.status()["encryption"]["write_key"]


class KeysFieldTest(FieldTest):
    def set_keys(self, *keys):
        """Returns the section for a node that has these keys."""
        path = self.folder / "keys"
        path.touch(0o600)
        path.write_text("".join(key + "\n" for key in keys))
        return {"encryption.plugin": "key-file", "encryption.options.path": str(path)}

    def check_misses(self, key_id, directory, *command):
        def contents():
            return {path: path.is_dir() or path.read_bytes() for path in find(directory, "*")}
        before = contents()
        done = kvctl(*command, check=False)
        self.assertIn("encryption-key-missing", refusal(done))
        self.assertIn(key_id, done.stderr)
        self.assertTrue(contents() == before, f"{command} has changed a file")


class BackupKeys(KeysFieldTest):
    def test_a_backup_over_the_network_needs_no_key(self):
        node = self.node(self.set_keys(new_key())).start().wait_ready()
        node.put("key")
        key_id = write_key(node)
        for number, place in enumerate((self.folder / "local", f":local:{self.folder}/remote")):
            node.kvctl("backup", "create", place, "--name", "one")
            self.assertEqual(listed(place)["one"]["keys"], [key_id])
            target = self.folder / f"restored{number}"
            for command in (["verify", f"{place}/one"], ["restore", f"{place}/one", target]):
                self.check_misses(key_id, target, "backup", *command)
                self.assertFalse(target.exists())
                kvctl("backup", *command, "--config", node.config_file)

    def test_a_backup_without_encryption_lists_no_keys(self):
        node = self.node().start().wait_ready()
        node.kvctl("backup", "create", f":local:{self.folder}/remote", "--name", "one")
        self.assertNotIn("keys", (self.folder / "remote/one/BACKUP").read_text())

    def test_the_status_names_the_backups_that_need_an_old_key(self):
        old, new = new_key(), new_key()
        places = {"directory": str(self.folder / "local"), "remote": f":local:{self.folder}/remote"}
        node = with_backups(self.node(self.set_keys(old)), **places).start().wait_ready()
        node.put("key")
        name, old_id = now(node), write_key(node)
        self.set_keys(new, old)
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: key_states(node)[old_id]["state"] == "unused", "the rotation ends")
        backups = key_states(node)[old_id]["backups"]
        self.assertEqual(set(backups), set(places.values()))
        self.assertEqual(backups[places["directory"]], [name])

    def test_the_service_keeps_a_backup_whose_key_is_missing(self):
        old, new = new_key(), new_key()
        place = self.folder / "local"
        node = with_backups(self.node(self.set_keys(old)), directory=place, keep=1)
        node.start().wait_ready().put("key")
        name, old_id = now(node), write_key(node)
        self.set_keys(new, old)
        node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: key_states(node)[old_id]["state"] == "unused", "the rotation ends")
        node.stop()
        self.set_keys(new)
        node.config["history.retention"] = "1h"
        node.start().wait_ready().put("key")
        now(node)
        self.assertIn(name, listed(place))
        self.assertEqual(live.ask(node, "backup", "verify")["verification"]["directory"]
                         ["corrupt_files"], 0)
        message = refusal(node.kvctl("service", "backup", "copy-history", check=False))
        self.assertIn("encryption-key-missing", message)
        self.assertIn(old_id, message)

        node.stop()
        self.set_keys(new, old)
        now(node.start().wait_ready())
        self.assertNotIn(name, listed(place))


class MemberKeys(KeysFieldTest):
    strategy = "leader-follower"

    def test_a_key_is_unused_only_if_all_members_answer(self):
        old, new = new_key(), new_key()
        nodes = self.cluster(3, self.set_keys(old))
        leader = self.leader(nodes)
        leader.put("key")
        old_id = write_key(leader)
        self.set_keys(new, old)
        for node in nodes:
            node.process.send_signal(signal.SIGHUP)
        wait_until(lambda: key_states(leader)[old_id]["state"] == "unused", "the rotation ends")
        next(node for node in nodes if node is not leader).stop()
        self.assertEqual(key_states(leader)[old_id]["state"], "unknown")

    def test_a_recovery_needs_the_key(self):
        nodes = self.cluster(3, self.set_keys(new_key()))
        leader = self.leader(nodes)
        leader.put("key")
        key_id = write_key(leader)
        for node in nodes:
            node.kill()
        for command in (["verify"], ["repair"], ["cluster", "recover"]):
            self.check_misses(key_id, leader.data, *command, leader.data)
            kvctl(*command, leader.data, "--config", leader.config_file)

    def test_a_key_that_only_the_log_has(self):
        nodes = self.cluster(3, self.set_keys(new_key()))
        leader = self.leader(nodes)
        leader.put("key")
        key_id = write_key(leader)
        for node in nodes:
            node.kill()
        # An empty database without a key takes the place of the member's own.
        plain = self.node()
        plain.start().wait_ready().stop()
        for path in find(leader.data, "MANIFEST-*") + find(leader.data, "*.sst"):
            path.unlink()
        shutil.rmtree(leader.data / "wal", ignore_errors=True)
        shutil.copytree(plain.data / "wal", leader.data / "wal")
        for path in [plain.data / "CURRENT", *find(plain.data, "MANIFEST-*")]:
            shutil.copy(path, leader.data)
        for command in (["verify"], ["repair"], ["cluster", "recover"]):
            self.check_misses(key_id, leader.data, *command, leader.data)
