"""`kvctl batch` and POST /v1/batch read the same document."""
import json

from nodes import FieldTest

THOUSAND_YEARS_S = 1000 * 366 * 86400


def put(**members):
    return {"ops": [{"op": "put", "key": "k", "value": "v"} | members]}


class BothReaders(FieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node()
        self.one.start().wait_ready()

    def by_http(self, batch):
        """Returns the error's message, or nothing."""
        reply = self.one.request("POST", "/v1/batch", json.dumps(batch))
        return "" if reply.status == 200 else reply.body["detail"]

    def by_kvctl(self, batch):
        (self.folder / "batch.json").write_text(json.dumps(batch))
        done = self.one.kvctl("batch", self.folder / "batch.json", check=False)
        self.assertEqual(done.returncode != 0, bool(done.stderr), done)
        return done.stderr

    def read(self):
        return self.one.request("GET", "/v1/kv/k")

    def test_a_put_takes_a_lease(self):
        for lease, send in enumerate((self.by_http, self.by_kvctl), 1):
            self.one.kvctl("lease", "grant", "10m", "--id", str(lease))
            self.assertEqual(send(put(lease=lease)), "")
            self.assertIn("but not both", send(put(lease=lease, ttl=1)))
            self.assertEqual(self.read().status, 200)
            self.one.kvctl("lease", "revoke", str(lease))
            self.assertEqual(self.read().status, 404)

    def test_the_longest_ttl_is_that_of_the_store(self):
        for send in (self.by_kvctl, self.by_http):
            self.one.put("k")
            self.assertEqual(send(put(ttl=THOUSAND_YEARS_S)), "")
            self.assertAlmostEqual(self.read().body["ttl"], THOUSAND_YEARS_S, delta=600)
            self.assertIn("a thousand years", send(put(ttl=THOUSAND_YEARS_S + 1)))

    def test_an_integer_may_have_a_fraction_of_zero(self):
        for send in (self.by_kvctl, self.by_http):
            self.one.put("k", "1")
            version = float(self.read().body["version"])
            self.assertEqual(send({"if": [{"key": "k", "version": version}],
                                   "ops": [{"op": "incr", "key": "k", "by": 5.0}]}), "")
            self.assertEqual(self.read().body["value"], "6")
            self.assertIn("integer", send({"ops": [{"op": "incr", "key": "k", "by": 1.5}]}))
            self.assertIn("condition", send(put() | {"if": [{"key": "k", "version": 2**64 - 1}]}))

    def test_only_http_takes_a_batch_without_operations(self):
        batch = {"if": [{"key": "k", "absent": True}]}
        self.assertEqual(self.by_http(batch), "")
        self.assertIn("has no operations", self.by_kvctl(batch))
