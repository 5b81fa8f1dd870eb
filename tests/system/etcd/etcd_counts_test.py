"""Counts and lists read few blocks, and stay exact where the keys' facts do not mirror them."""
import random

from etcd_api import EVERYTHING, EtcdFieldTest, prefix
from nodes import flip_bytes, kvctl, wait_until


def objects(numbers):
    return {f"k{number:04}": random.Random(number).randbytes(1500).hex() for number in numbers}


class Counts(EtcdFieldTest):
    def setUp(self):
        super().setUp()
        self.one, self.etcd = self.serve()
        self.wait_healthy(self.one)

    def blocks_read_by(self, action):
        def lookups():
            engine = self.one.request("GET", "/v1/stats").body["engine"]
            return engine["cache_hits"] + engine["cache_misses"]
        before = lookups()
        action()
        return lookups() - before

    def check(self):
        """Compares every way to count and list with a plain read of all values."""
        rows = list(self.etcd.Range(**EVERYTHING).kvs)
        self.assertEqual([row.key.decode() for row in rows], list(self.one.get_all()))
        for row in rows:
            row.ClearField("value")
        for order, expected in ((0, rows), (2, rows[::-1])):
            pages = list(self.etcd.pages(30, **EVERYTHING, keys_only=True, sort_order=order))
            self.assertEqual([row for page in pages for row in page.kvs], expected)
            self.assertEqual([page.count for page in pages], list(range(len(rows), 0, -30)))
        self.assertEqual(self.etcd.Range(**prefix(b"k005"), count_only=True).count,
                         sum(row.key.startswith(b"k005") for row in rows))
        return len(rows)

    def test_only_returned_values_are_read(self):
        self.one.put_all(objects(range(2000)))
        self.one.kvctl("compact")
        whole = self.blocks_read_by(lambda: self.etcd.Range(**EVERYTHING))
        revision = self.etcd.Range(**EVERYTHING, count_only=True).header.revision
        for fields in ({"count_only": True}, {"keys_only": True}, {"limit": 10}):
            self.etcd.Compact(revision=revision)
            revision = self.etcd.Put(key=b"k0000").header.revision
            self.assertLess(self.blocks_read_by(lambda: self.etcd.Range(**EVERYTHING, **fields)),
                            whole / 8, fields)
        self.assertLess(self.blocks_read_by(lambda: list(self.etcd.pages(100, **EVERYTHING))),
                        1.5 * whole)
        # A key with a TTL needs the values, but the pages still do not read them again and again.
        self.one.put("z", ttl=3600)
        self.assertLess(self.blocks_read_by(lambda: list(self.etcd.pages(100, **EVERYTHING))),
                        5 * whole)

    def test_deletes_and_expiries(self):
        self.one.put_all(objects(range(100)))
        self.assertEqual(self.check(), 100)
        self.etcd.DeleteRange(key=b"k0045", range_end=b"k0055")
        self.one.redis("DEL k0099")
        self.assertEqual(self.check(), 89)
        self.one.redis("EXPIRE k0058 3600")
        self.assertEqual(self.check(), 89)
        self.one.redis("PEXPIRE k0058 50")
        wait_until(lambda: self.one.get("k0058") is None, "the key has expired")
        self.assertEqual(self.etcd.Range(**EVERYTHING, count_only=True).count, 88)

    def test_keys_from_before_the_tracking(self):
        self.one.put_all(objects(range(100)))
        self.check()
        reply = self.one.request("POST", "/v1/admin/track", '{"action": "off"}')
        self.assertEqual(reply.status, 200)
        self.wait_healthy(self.one)
        for rewritten in (range(50), range(51, 100), [50]):
            self.one.put_all(objects(rewritten))
            self.assertEqual(self.check(), 100)

    def test_facts_whose_keys_a_repair_has_lost(self):
        self.one.put_all(objects(range(200)))
        self.one.kvctl("flush")
        self.one.settle().stop()
        table = max(self.one.tables(), key=lambda path: path.stat().st_size)
        flip_bytes(table, table.stat().st_size // 2)
        kvctl("repair", "--in-place", self.one.data)
        self.wait_healthy(self.one.start())
        self.assertIn(self.check(), range(1, 200))
