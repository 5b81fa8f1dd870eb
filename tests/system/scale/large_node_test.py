"""A node with more tables than descriptors, too little memory, or a cap on its size."""
import json
import os

from many_tables_test import DESCRIPTORS, ManyTablesFieldTest
from nodes import FieldTest, kvctl


class Tables(ManyTablesFieldTest):
    def test_every_key_is_read_with_fewer_descriptors_than_tables(self):
        node = self.node()
        node.wrapper = ["prlimit", f"--nofile={2 * DESCRIPTORS}"]
        values = self.fill(node.start().wait_ready())
        self.assertEqual({key: node.get(key) for key in values}, values)
        self.assertEqual(node.metric("kvhost_open_tables"), DESCRIPTORS / 2)
        self.assertEqual(node.metric("kvhost_filter_and_fence_paged"), 0)
        self.assertNotIn("block cache", node.kvctl("doctor", check=False).stdout)

    def test_doctor_reports_a_table_that_has_disappeared(self):
        node = self.node().start().wait_ready()
        node.put("apple")
        node.kvctl("flush")
        node.settle().tables()[0].unlink()
        self.assertIn("the file is missing", node.kvctl("get", "apple", check=False).stderr)
        self.assertIn("1 request failed on corrupt data", node.kvctl("doctor", check=False).stdout)

    def test_doctor_warns_if_nothing_is_left_for_the_cache(self):
        node = self.node({"engine.memory": "16MiB", "engine.memtable_size": "8MiB"})
        node.start().wait_ready().put("apple")
        node.kvctl("flush")
        node.get("apple")
        self.assertIn("nothing for the block cache", node.kvctl("doctor", check=False).stdout)


class SizeCap(FieldTest):
    CAP = 4 << 20

    def test_a_user_and_a_lease_outlive_the_oldest_keys(self):
        users, root, shop = (self.folder / name for name in ("users.toml", "root", "shop"))
        root.write_text(kvctl("user", "add", "root", "--role", "root", "--file", users).stdout)
        node = self.node({
            "security.stored_users": True,
            "security.authenticator": [{"plugin": "static", "options.file": str(users)}],
            "compaction": {"plugin": "time-window", "allow_lossy_drop": True,
                           "options.max_size": f"{self.CAP}B"}}).start().wait_ready()

        def run(*arguments, token=root, check=True):
            return node.kvctl("--token-file", token, *arguments, check=check)

        def size():
            return json.loads(run("--output", "json", "status").stdout)["engine"]["table_bytes"]

        shop.write_text(run("user", "add", "shop", "--stored", "--write", "key").stdout)
        lease = run("lease", "grant", "1h").stdout.strip()
        for number in range(80):
            run("put", f"key{number * 37 % 80}", os.urandom(50_000).hex())
            if number % 4 == 3:
                run("flush")
            if number == 35:
                run("compact")
        node.settle({"Authorization": f"Bearer {root.read_text().strip()}"})
        self.assertLessEqual(size(), self.CAP)
        self.assertGreater(size(), 0.8 * self.CAP)
        node.stop()
        node.start().wait_ready()
        self.assertIn("key-absent", run("get", "key0", check=False).stderr)
        run("get", f"key{79 * 37 % 80}")
        run("put", "key-leased", "v", "--lease", lease)
        run("put", "key-of-shop", "v", token=shop)
