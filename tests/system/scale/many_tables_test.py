"""The tasks that read every table need few descriptors."""
import os
import subprocess

from nodes import BUILD, PATIENCE_S, FieldTest

DESCRIPTORS = 64


class ManyTablesFieldTest(FieldTest):
    def node(self, config=None):
        return super().node({"compaction": {"plugin": "leveled", "options.target_file": "64KiB"},
                             "engine.wal_segment_size": "1MiB"} | (config or {}))

    def fill(self, node):
        """Leaves several runs that overlap, and more tables than a process may open."""
        values = {f"key{number:04}": os.urandom(8192).hex() for number in range(800)}
        for part in (list(values)[::2], list(values)[1::2]):
            node.put_all({key: values[key] for key in part})
            node.kvctl("flush")
        node.kvctl("compact")
        node.kvctl("delete", "--prefix", "key01")
        values = {key: value for key, value in values.items() if not key.startswith("key01")}
        node.put_all(newer := {key: "newer" for key in list(values)[::50]})
        node.kvctl("flush")
        self.assertGreater(len(node.tables()), 2 * DESCRIPTORS)
        return values | newer


class Descriptors(ManyTablesFieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node().start().wait_ready()
        self.values = self.fill(self.one)

    def limited_kvctl(self, *arguments):
        done = subprocess.run(["prlimit", f"--nofile={DESCRIPTORS}", BUILD / "bin/kvctl",
                               "--endpoint", self.one.endpoint, *arguments],
                              capture_output=True, text=True, timeout=2 * PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_backups_are_made_verified_and_restored(self):
        self.limited_kvctl("backup", "create", self.folder / "offsite", "--name", "one")
        self.limited_kvctl("backup", "verify", self.folder / "offsite/one")
        copy = self.node()
        self.limited_kvctl("backup", "restore", self.folder / "offsite/one", copy.data)
        self.limited_kvctl("verify", copy.data)

    def test_repair_merges_all_tables_without_a_manifest(self):
        self.one.stop()
        (self.one.data / "CURRENT").unlink()
        copy = self.node()
        self.limited_kvctl("repair", self.one.data, "--to", copy.data)
        self.assertEqual(copy.start().wait_ready().get_all(), self.values)
