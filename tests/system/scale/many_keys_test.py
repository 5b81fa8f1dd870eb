"""No Redis command collects the keys of a large database in memory."""
from lua.script_test import configure_resp
from secure import Redis, SecureFieldTest


class Listings(SecureFieldTest):
    def setUp(self):
        super().setUp()
        node = configure_resp(self.node({"engine.max_value_size": "64KiB"}), output_limit="64KiB")
        self.keys = [f"{number:05}" + "k" * 200 for number in range(10_000)]
        node.start().wait_ready().put_all(dict.fromkeys(self.keys, "v"))
        self.redis = self.keep(Redis(node.host))

    def check_is_refused(self, reply):
        self.assertIn("use SCAN", str(reply)[:300])
        self.assertEqual(self.redis("DBSIZE"), len(self.keys))

    def test_keys_fails_only_if_too_many_match(self):
        self.check_is_refused(self.redis("KEYS", "*"))
        self.assertEqual(self.redis("KEYS", "*00007k*"), [self.keys[7]])

    def test_a_transaction_and_a_script_cannot_list_them(self):
        self.check_is_refused(self.redis.pipeline(["MULTI"], ["DBSIZE"], ["EXEC"])[-1])
        self.check_is_refused(self.redis("EVAL", "return redis.call('DBSIZE')", 0))

    def test_scan_returns_less_than_a_huge_count(self):
        cursor, found = self.redis("SCAN", 0, "COUNT", 1_000_000)
        self.assertLess(len(found), len(self.keys))
        while cursor != "0":
            cursor, page = self.redis("SCAN", cursor, "COUNT", 1_000_000)
            found += page
        self.assertEqual(found, self.keys)
