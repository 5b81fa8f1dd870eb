"""A Redis command holds only the keys that it returns."""
from lua.script_test import configure_resp
from nodes import PATIENCE_S
from secure import Redis, SecureFieldTest

CALL = "return redis.call(unpack(ARGV))"


class Listings(SecureFieldTest):
    def serve(self, **options):
        settings = {"engine.max_value_size": "64KiB", "node.request_timeout": f"{PATIENCE_S}s"}
        node = configure_resp(self.node(settings), output_limit="64KiB", **options)
        self.keys = [f"{number:05}" + "k" * 200 for number in range(10_000)]
        node.start().wait_ready().put_all(dict.fromkeys(self.keys, "v"))
        self.redis = self.keep(Redis(node.host))

    def replies(self, *command):
        """The replies to the command by itself, in a transaction and in a script."""
        executed = self.redis.pipeline(["MULTI"], command, ["EXEC"])[-1]
        self.assertIsInstance(executed, list)
        return [self.redis(*command), executed[0], self.redis("EVAL", CALL, 0, *command)]

    def test_small_results_do_not_depend_on_the_size_of_the_database(self):
        self.serve()
        self.assertEqual(self.replies("KEYS", "*00007k*"), [[self.keys[7]]] * 3)
        self.assertEqual(self.replies("DBSIZE"), [len(self.keys)] * 3)
        for _, page in self.replies("SCAN", 0, "COUNT", 10):
            self.assertEqual(page, self.keys[:10])
        for key in self.replies("RANDOMKEY"):
            self.assertIn(key, self.keys)
        for text in self.replies("INFO", "server"):
            self.assertIn("redis_version", text)
        for text in self.replies("INFO", "keyspace"):
            self.assertIn(f"db0:keys={len(self.keys)},", text)

    def test_keys_returns_more_than_the_output_limit(self):
        self.serve()
        for reply in self.replies("KEYS", "*"):
            self.assertTrue(reply == self.keys, str(reply)[:300])

    def test_keys_fails_only_if_too_many_match(self):
        self.serve(keys_limit="128KiB")
        for reply in self.replies("KEYS", "*"):
            self.assertIn("use SCAN, or raise keys_limit", str(reply)[:300])
        self.assertEqual(self.replies("KEYS", "00[0-4]*"), [self.keys[:500]] * 3)
        first, second = self.redis.pipeline(["MULTI"], *[["KEYS", "00[0-4]*"]] * 2, ["EXEC"])[-1]
        self.assertEqual(first, self.keys[:500])
        self.assertIn("keys_limit", str(second)[:300])

    def test_a_script_cannot_list_more_than_its_memory(self):
        self.serve(script_memory_limit="1MiB")
        self.assertIn("script_memory_limit", self.redis("EVAL", CALL, 0, "KEYS", "*")[:300])

    def test_scan_returns_less_than_a_huge_count(self):
        self.serve()
        cursor, found = self.redis("SCAN", 0, "COUNT", 1_000_000)
        self.assertLess(len(found), len(self.keys))
        while cursor != "0":
            cursor, page = self.redis("SCAN", cursor, "COUNT", 1_000_000)
            found += page
        self.assertEqual(found, self.keys)
