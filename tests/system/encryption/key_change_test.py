"""Encryption is turned on, rotated and turned off by reloads, and no file keeps the old state."""
import json
import threading
from pathlib import Path

from backups import now, with_backups
from keys import (PLAINTEXT, SECRET, Key, files_with, secrets, summary, use_keys,
                  wait_for_only, with_keys)
from nodes import FieldTest, kvctl, wait_until
from shards import ShardedFieldTest
from upgrade.mixed_releases_test import PREVIOUS, level, use_release

SMALL_LOG = {"engine.wal_segment_size": "1MiB"}


class SearchFieldTest(FieldTest):
    def check_is_gone(self, nodes, text):
        for node in nodes:
            self.assertEqual(files_with(node.data, text), [])

    def check_hides_data(self, nodes):
        self.check_is_gone(nodes, SECRET.encode())
        for node in nodes:
            self.assertNotIn(SECRET, node.log())


class ChangeFieldTest(SearchFieldTest):
    def group(self, config=None):
        config = SMALL_LOG | (config or {})
        return self.members(3, config) if self.strategy else [self.node(config)]

    def write(self, node, values, count):
        more = secrets(count, len(values))
        node.put_all(more)
        values |= more

    def running_with_data(self, *keys):
        nodes = self.start([with_keys(node, *keys) for node in self.group()])
        values = {}
        self.write(nodes[0], values, 500)
        for node in nodes:
            node.kvctl("flush")
        self.write(nodes[-1], values, 500)
        return nodes, values


class Standalone(ChangeFieldTest):
    def test_an_idle_node_is_encrypted_rotated_and_decrypted(self):
        nodes, values = self.running_with_data()
        self.assertEqual(summary(nodes[0]), {})
        self.assertNotEqual(files_with(nodes[0].data, SECRET.encode()), [])
        first, second = Key(), Key()

        use_keys(nodes, first)
        wait_for_only(nodes, first.id)
        self.check_hides_data(nodes)
        self.write(nodes[0], values, 100)
        self.check_hides_data(nodes)
        self.assertEqual(nodes[0].status()["node"]["oldest_release"], "0.6.0")
        self.assertIn(f"can no longer return to {PREVIOUS}", nodes[0].log())
        self.assertEqual(nodes[0].metric("kvhost_encryption_enabled"), 1)
        self.assertEqual(Path(f"/proc/{nodes[0].process.pid}/coredump_filter").read_text(),
                         "00000000\n")

        self.assertFalse(with_keys(nodes[0], second).reload())
        nodes[0].wait_for_log(f"the key {first.id} is missing, but this node needs it")
        self.assertNotEqual(files_with(nodes[0].data, bytes.fromhex(first.id)), [])
        use_keys(nodes, second, first)
        wait_for_only(nodes, second.id)
        self.check_is_gone(nodes, bytes.fromhex(first.id))
        wait_until(lambda: with_keys(nodes[0], second).reload(), "the old key can be removed")
        for node in nodes:
            node.kill()
        self.start([with_keys(node, second) for node in nodes])
        self.check_hides_data(nodes)
        self.assertEqual(nodes[0].get_all(), values)

        use_keys(nodes, second, enabled=False)
        wait_for_only(nodes, PLAINTEXT)
        for node in nodes:
            node.kill()
        self.assertEqual(self.start([with_keys(node) for node in nodes])[0].get_all(), values)

    def test_a_new_node_never_writes_plain_text(self):
        config = {"history.retention": "1h", "node.backup_dir": str(self.folder / "checkpoints")}
        key = Key()
        nodes = self.start([with_backups(with_keys(node, key), directory=self.folder / "archive")
                            for node in self.group(config)])
        values = {}
        self.write(nodes[0], values, 500)
        self.check_hides_data(nodes)
        nodes[0].kvctl("checkpoint", "one")
        now(nodes[0])
        self.write(nodes[0], values, 500)
        nodes[0].kvctl("service", "backup", "copy-history")
        nodes[0].kvctl("backup", "create", self.folder / "copies")
        nodes[0].kvctl("compact")
        self.assertEqual(files_with(self.folder, SECRET.encode()), [])

        # The history keeps its key until it expires, and a checkpoint keeps it for good.
        newer = Key()
        use_keys(nodes, newer, key)
        wait_until(lambda: summary(nodes[0])["kept_directories"] == [
            {"path": str(self.folder / "checkpoints/one"), "keys": [key.id]}], "it is listed")
        wait_until(lambda: {one["place"] for one in summary(nodes[0])["usage"]
                            if one["key"] == key.id} == {"history"}, "only the history is left")
        self.assertFalse(with_keys(nodes[0], newer).reload())
        self.assertIn("checkpoints/one is not rewritten",
                      nodes[0].kvctl("doctor", check=False).stdout)

    def test_doctor_names_the_outputs_in_plain_text(self):
        nodes = self.group({"security.audit.file": str(self.folder / "audit")})
        nodes[0].config["service"] = [
            {"plugin": "changelog", "options.directory": str(self.folder / "changes")}]
        self.start([with_keys(node, key) for key in [Key()] for node in nodes])

        # The members of a new cluster reconnect once, and doctor reports each missing link.
        def healthy_report():
            report = json.loads(nodes[0].kvctl("--output", "json", "doctor", check=False).stdout)
            return report["healthy"] and report

        findings = wait_until(healthy_report, "doctor passes")["findings"]
        warnings = " ".join(one["found"] for one in findings if one["warning"])
        self.assertIn("the changelog is not encrypted", warnings)
        self.assertIn("the audit log is not encrypted", warnings)


class Raft(Standalone):
    strategy = "raft"

    def test_no_write_fails_during_a_rotation(self):
        first, second = Key(), Key()
        nodes, values = self.running_with_data(first)
        ended, failures = threading.Event(), []

        def write():
            for number in range(10 ** 6):
                key = f"{SECRET}-load{number}"
                reply = nodes[number % 3].request("PUT", f"/v1/kv/{key}", '{"value": "v"}')
                if reply.status != 200:
                    failures.append(reply)
                values[key] = "v"
                if ended.wait(0.01):
                    return
        thread = threading.Thread(target=write)
        thread.start()
        try:
            use_keys(nodes[:2], second, first)
            wait_until(lambda: f"{nodes[2].id} prefers the key {first.id}"
                       in summary(nodes[0])["obstacle"], "the obstacle is named")
            self.assertEqual([summary(node)["write_key"] for node in nodes], [first.id] * 3)
            use_keys(nodes[2:], second, first)
            wait_for_only(nodes, second.id)
        finally:
            ended.set()
            thread.join()
        self.assertEqual(failures, [])
        self.check_is_gone(nodes, bytes.fromhex(first.id))
        self.assertEqual(nodes[1].get_all(), values)
        self.check_replicas(nodes)

    def test_a_checkpoint_in_plain_text_does_not_turn_encryption_off(self):
        nodes = self.start(self.group({"history.retention": "1h"}))
        nodes[0].put("earlier")
        nodes[0].kvctl("backup", "create", self.folder / "backups", "--name", "plain")
        key = Key()
        for node in nodes:
            with_keys(node, key).kill()
            node.wipe()
        kvctl("cluster", "restore", self.folder / "backups/plain", nodes[0].data)
        for node in nodes:
            node.start()
        wait_until(lambda: summary(nodes[0]).get("write_key") == key.id, "the seed encrypts")
        self.write(nodes[0], {}, 100)
        self.check_replicas(nodes)
        for node in nodes:
            node.kvctl("flush")
            self.assertEqual(node.log().count("new data is encrypted"), 1)
        self.check_hides_data(nodes)

    def test_an_old_member_keeps_the_way_back_open(self):
        nodes, values = self.running_with_data()
        self.make_leader(nodes[0], nodes)
        nodes[2].stop()
        current = nodes[2].build
        use_release(nodes[2], PREVIOUS).start().wait_ready()
        key = Key()
        use_keys(nodes[:2], key)
        wait_until(lambda: "upgrade kvhost" in summary(nodes[0])["obstacle"], "it is named")
        self.write(nodes[0], values, 10)
        self.assertEqual(level(nodes[0]), 7)
        self.assertEqual(nodes[0].status()["node"]["oldest_release"], PREVIOUS)

        nodes[2].stop()
        nodes[2].build = current
        with_keys(nodes[2], key).start()
        wait_for_only(nodes, key.id)
        self.assertEqual([level(node) for node in nodes], [8] * 3)
        self.check_hides_data(nodes)
        self.assertEqual(nodes[2].wait_ready().get_all(), values)


class LeaderFollower(Raft):
    strategy = "leader-follower"


class Shards(ShardedFieldTest, SearchFieldTest):
    def test_a_move_between_shards_with_different_keys(self):
        nodes = self.shards(2, config=SMALL_LOG)
        values = self.load(secrets(500))
        for node in nodes:
            use_keys([node], key := Key())
            wait_for_only([node], key.id)
        self.move("0-4000", "shard2")
        self.wait_for_moves(nodes)
        self.check_hides_data(nodes)
        self.assertEqual(self.contents(), values)
