"""An answer must be true."""
import gzip
import urllib.parse

from nodes import FieldTest

RAW = {"Content-Type": "application/octet-stream"}


class Http(FieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node().start().wait_ready()
        self.version = self.one.put("k", "whole")

    def test_a_plus_in_a_query_is_a_space(self):
        self.one.put_all({"New York": "v", "New+Year": "v"})
        for prefix, key in (("New Y", "New York"), ("New+Y", "New+Year")):
            page = self.one.request("GET", "/v1/kv?" + urllib.parse.urlencode({"prefix": prefix}))
            self.assertEqual([row["key"] for row in page.body["items"]], [key])
        self.assertEqual(self.one.get("New+Year"), "v")

    def test_a_write_that_would_mean_something_else_is_refused(self):
        request = self.one.request
        part = request("PUT", "/k", b"wh", RAW | {"Content-Range": "bytes 0-1/5"})
        self.assertEqual(part.status, 400)
        coded = request("PUT", "/k", gzip.compress(b"x"), RAW | {"Content-Encoding": "gzip"})
        self.assertEqual((coded.status, coded.headers["Accept-Encoding"]), (415, "identity"))
        batch = request("POST", "/v1/batch", '{"ops":[{"op":"delete","key":"k"}]}',
                        {"If-Match": '"99"'})
        self.assertEqual(batch.status, 400)
        self.assertEqual(self.one.get("k"), "whole")

    def test_conditions_of_a_read(self):
        tag = f'"{self.version}"'
        for header, value, status in (("If-Match", '"99"', 412), ("If-Match", f'"99", {tag}', 200),
                                      ("If-Match", f"W/{tag}", 412), ("If-Match", "*", 200),
                                      ("If-None-Match", f'"99", W/{tag}', 304),
                                      ("If-None-Match", f'"a"{self.version}"b"', 200)):
            reply = self.one.request("GET", "/k", headers={header: value})
            self.assertEqual(reply.status, status, f"{header}: {value}")

    def test_accept_is_read_with_its_qualities(self):
        raw, json = "application/octet-stream", "application/json"
        for accept, chosen in ((f"{raw};q=0, {json}", json), (f"{json};q=0.1, {raw}", raw),
                               (f"{json};q=0, */*", raw), ("*/*", json), (f"*/*, {raw}", raw),
                               (f"{raw}, {json}", raw), (f"{json}, {raw}", json)):
            reply = self.one.request("GET", "/k", headers={"Accept": accept})
            self.assertEqual(reply.headers["Content-Type"], chosen, accept)
        self.assertEqual(self.one.request("GET", "/v1/kv").headers["Vary"], "Accept")


class RedisConfig(FieldTest):
    def test_appendfsync_reports_the_truth_and_promises_no_more(self):
        policies = ["no", "everysec", "always"]
        for mode, interval, actual in (("never", "10ms", "no"), ("interval", "10ms", "everysec"),
                                       ("interval", "5s", "no"), ("always", "10ms", "always")):
            node = self.node({"engine.wal_sync": mode, "engine.wal_sync_interval": interval,
                              "engine.wal_segment_size": "1MiB"}).start().wait_ready()
            for wanted in policies:
                accepted = node.redis("CONFIG SET appendfsync", wanted) == "+OK"
                self.assertEqual(accepted, policies.index(wanted) <= policies.index(actual))
                self.assertEqual(node.redis("CONFIG GET appendfsync").split()[-1], actual)

    def test_a_strategy_with_its_own_log_always_syncs(self):
        self.strategy = "leader-follower"
        node, = self.cluster(1, {"engine.wal_sync": "never"})
        self.assertEqual(node.redis("CONFIG GET appendfsync").split()[-1], "always")

    def test_other_promises_are_refused(self):
        node = self.node().start().wait_ready()
        for setting in ("maxmemory-policy allkeys-lru", 'save "60 1"', "maxmemory-clients 1mb"):
            self.assertRegex(node.redis("CONFIG SET", setting), "^-ERR CONFIG SET failed")
        self.assertEqual(node.redis("CONFIG SET maxmemory-policy noeviction"), "+OK")
