"""The threads of a large machine stay within the bounds on memory and descriptors."""
import os
import unittest
from concurrent.futures import ThreadPoolExecutor

from nodes import PATIENCE_S, SANITIZED, FieldTest

RAW = {"Content-Type": "application/octet-stream", "Request-Timeout": "120"}


@unittest.skipIf(SANITIZED, "a sanitizer multiplies the memory")
class ManyThreads(FieldTest):
    MEMORY_MIB = 128
    LARGEST_MIB = 8

    def stored(self, values):
        """Returns a node that has the values in its tables and nothing in its cache."""
        node = self.node({"engine.memory": f"{self.MEMORY_MIB}MiB",
                          "engine.max_value_size": f"{self.LARGEST_MIB}MiB",
                          "engine.compaction_workers": 32, "node.io_threads": 96,
                          "node.request_timeout": f"{PATIENCE_S}s"})
        node.start().wait_ready()
        for key, value in values:
            self.assertEqual(node.write("PUT", "/" + key, value, RAW).status, 200)
        node.kvctl("flush")
        node.stop()
        return node.start().wait_ready()

    def check_peak(self, node):
        self.assertLess(node.memory_mib(), 2 * self.MEMORY_MIB + 2 * self.LARGEST_MIB)

    def test_conditions_on_large_values(self):
        # One half compresses to almost nothing.
        values = [os.urandom(self.LARGEST_MIB << 20), bytes(self.LARGEST_MIB << 20)]
        keys = [f"k{number}" for number in range(48)]
        node = self.stored((key, values[number % 2]) for number, key in enumerate(keys))

        def create(key):
            return node.request("PUT", "/" + key, b"v", RAW | {"If-None-Match": "*"}).status
        with ThreadPoolExecutor(len(keys)) as pool:
            self.assertEqual(set(pool.map(create, keys * 2)), {412})
            lengths = set(pool.map(lambda key: node.redis("STRLEN " + key), keys))
        self.assertEqual(lengths, {f":{self.LARGEST_MIB << 20}"})
        self.check_peak(node)

    def test_scans_of_large_pages(self):
        value = os.urandom(100 << 10).hex().encode()
        node = self.stored((f"k{number:04}", value) for number in range(1000))

        def scan(number):
            return len(node.request("GET", f"/v1/kv?start=k{10 * number:04}&limit=4").body["items"])
        with ThreadPoolExecutor(96) as pool:
            self.assertEqual(set(pool.map(scan, list(range(96)) * 3)), {4})
        self.check_peak(node)


@unittest.skipIf(SANITIZED, "UBSan needs free descriptors to check the type of an object")
class Descriptors(FieldTest):
    def test_more_threads_than_descriptors_name_both_remedies(self):
        node = self.node({"node.io_threads": 256})
        node.wrapper = ["prlimit", "--nofile=256:256"]
        node.start()
        self.assertEqual(node.exit_code(), 74)
        self.assertIn("raise its limit (ulimit -n), or lower [node] io_threads", node.log())
