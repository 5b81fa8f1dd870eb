"""Corrupt and missing journals, and limits that differ between leader-follower members."""
import os
import shutil
import struct

from nodes import FieldTest, flip_bytes, wait_until


class Journal(FieldTest):
    strategy = "leader-follower"

    def test_a_follower_gets_a_checkpoint_in_place_of_corrupt_entries(self):
        leader, _, lagging = self.cluster(3, {"replication.options.retain_log": "256MiB"})
        lagging.kill()
        value = os.urandom(500_000).hex()
        for number in range(80):
            leader.put(f"key{number % 4}", value + str(number))
        flip_bytes(min(leader.data.glob("journals/*/0*.log")), 3_000_000)
        lagging.start()
        wait_until(lambda: "cannot read the replication log" in leader.log(), "it is reported")
        self.assertEqual(lagging.get("key3"), value + "79")
        lagging.wait_for_log("caught up by installing a checkpoint")

    def test_a_sole_member_does_not_start_without_its_meta_file(self):
        node, = self.cluster(1)
        node.put_all({f"key{number}": "v" for number in range(300)})
        node.kill()
        (node.data / "journals/leader-follower/META").unlink()
        self.assertEqual(node.start().exit_code(), 65)
        node.wait_for_log("META")

    def test_a_journal_whose_latest_records_became_zeros_is_corrupt(self):
        node, = self.cluster(1)
        node.put("before")
        node.put("vanishes")
        segment, = (path for path in node.data.glob("journals/*/0*.log")
                    if b"vanishes" in path.read_bytes())
        offset = segment.read_bytes().index(b"vanishes")

        def is_noted():
            # The value with the empty name; see docs/formats/journal.md.
            meta = segment.with_name("META").read_bytes()
            return meta[40:42] == b"\0\x10" and struct.unpack_from("<Q", meta, 50)[0] > offset
        wait_until(is_noted, "META knows of the write")
        node.kill()
        segment.write_bytes(segment.read_bytes()[:offset].ljust(segment.stat().st_size, b"\0"))
        self.assertEqual(node.start().exit_code(), 65)
        node.wait_for_log("META")

    def test_a_sole_member_does_not_start_without_its_journal(self):
        node, = self.cluster(1)
        node.put("key")
        node.stop()
        shutil.rmtree(node.data / "journals")
        self.assertEqual(node.start().exit_code(), 65)

    def test_a_restart_applies_a_backlog_that_does_not_stay_in_memory(self):
        node, = self.cluster(1, {"engine.memory": "2GiB", "engine.memtable_size": "256MiB"})
        for number in range(70):
            node.put(f"key{number}", "x" * 1_000_000)
        node.kill()
        self.assertEqual(len(node.start().wait_ready().get_all()), 70)


class CorruptTable(FieldTest):
    strategy = "leader-follower"
    values = {f"key{number:04}": os.urandom(100).hex() for number in range(2000)}

    def corrupt(self, node):
        """Fills the store, corrupts one block of `node` and returns a key in that block."""
        node.put_all(self.values)
        node.stop()
        table = max(node.tables(), key=lambda path: path.stat().st_size)
        flip_bytes(table, 100)
        node.start().wait_ready()
        return "key0000"

    def test_a_leader_hands_over_and_rebuilds(self):
        for count in (2, 3):
            with self.subTest(count):
                nodes = self.cluster(count)
                key = self.corrupt(nodes[0])
                nodes[0].kvctl("incr", key, check=False)
                wait_until(lambda: "caught up by installing a checkpoint" in nodes[0].log(),
                           "it is rebuilt")
                self.assertEqual(nodes[0].wait_ready().get_all(), self.values)
                nodes[0].put("after")
                self.check_replicas(nodes)

    def test_a_sole_member_keeps_serving_reads(self):
        node, = self.cluster(1)
        node.kvctl("incr", self.corrupt(node), check=False)
        for _ in range(2):
            reply = node.write("PUT", "/v1/kv/other", '{"value":"v"}')
            self.assertEqual(reply.status, 500)
            self.assertIn("kvctl repair", str(reply.body))
            self.assertEqual(node.get("key1999"), self.values["key1999"])
            node.kill()
            node.start()
