"""The example filter write-once protects its keys through every protocol."""
import json

from etcd_api import EtcdFieldTest, grpc, prefix, put_op
from nodes import BUILD
from secure import Redis, RedisError, SecureFieldTest


class WriteOnce(SecureFieldTest, EtcdFieldTest):
    def test_keys_are_created_but_never_changed_or_deleted(self):
        node, etcd = self.serve({
            "node.plugin_path": [str(BUILD / "tests/plugins" / one)
                                 for one in ("write-once", "fickle")],
            "filter": [{"plugin": "fickle", "options.label": "a"},
                       {"plugin": "write-once", "options.prefix": "log/"}]})
        redis = self.keep(Redis(node.host))
        self.assertEqual(redis.pipeline(
            ("SET", "log/1", "v", "NX"), ("SETNX", "log/2", "v"), ("MSETNX", "log/3", "v"),
            ("EVAL", "return redis.call('SET', KEYS[1], 'v', 'NX')", 1, "log/4")),
            ["OK", 1, 1, "OK"])
        self.assertEqual(node.request("PUT", "/log/5", '{"value": "v"}',
                                      {"If-None-Match": "*"}).status, 200)
        node.kvctl("put", "log/6", "v", "--if-absent")
        node.kvctl("put", "log/7", "v", "--if-version", "0")
        for key, target in (b"log/8", "CREATE"), (b"log/9", "MOD"):
            compare = {"key": key, "target": target, f"{target.lower()}_revision": 0}
            create = {"compare": [compare], "success": [put_op(key)]}
            self.assertEqual([etcd.Txn(**create).succeeded for _ in range(2)], [True, False])

        for command in ("SET log/1 w", "DEL log/1", "UNLINK other log/1", "GETDEL log/1",
                        "EXPIRE log/1 100", "EXPIRE log/1 -1", "RENAME log/1 other", "MOVE log/1 1",
                        "APPEND log/1 w", "SET log/0 v NX EX 9", "FLUSHDB", "FLUSHALL"):
            self.assertIsInstance(redis(*command.split()), RedisError, command)
        self.assertIn("write-once", redis("EVAL", "redis.call('DEL', KEYS[1])", 1, "log/1"))
        self.assertEqual(node.request("DELETE", "/log/1").status, 400)
        for op in {"op": "delete_range", "start": "a"}, {"op": "expire", "key": "log/1", "ttl": 1}:
            refusal = node.request("POST", "/v1/batch", json.dumps({"ops": [op]}))
            self.assertIn("write-once", refusal.body["detail"])
        self.assertIn("write-once", node.kvctl("delete", "log/1", check=False).stderr)
        for keys in {"key": b"log/1"}, prefix(b"l"):
            self.assertEqual(etcd.start("DeleteRange", **keys).exception().code(),
                             grpc.StatusCode.INVALID_ARGUMENT)
        replies = redis.pipeline(("SET", "other", "v"), ("DEL", "log/1"), ("DEL", "other"))
        self.assertEqual(replies[2], 1)
        self.assertEqual(node.get_all(), {f"log/{number}": "v" for number in range(1, 10)})
