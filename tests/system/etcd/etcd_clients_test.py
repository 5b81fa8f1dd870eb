"""Stock clients of etcd work unchanged."""
import json
import queue
import threading
import unittest
from pathlib import Path

from etcd_api import ETCD, EtcdFieldTest
from nodes import PATIENCE_S
from programs import Program
from requirements import INSTALL, node_modules, program


def module(name):
    try:
        return __import__(name)
    except ImportError:
        raise unittest.SkipTest(f"python3-{name} is not installed; {INSTALL}") from None


def first_of(events):
    found = queue.SimpleQueue()
    threading.Thread(target=lambda: found.put(next(events)), daemon=True).start()
    return found.get(timeout=PATIENCE_S)


class StockClients(EtcdFieldTest):
    def setUp(self):
        super().setUp()
        self.one, _ = self.serve()
        self.wait_healthy(self.one)

    def start_etcdctl(self, *arguments):
        return Program(self, program("etcdctl"), f"--endpoints={self.one.host}:{ETCD}",
                       f"--dial-timeout={PATIENCE_S}s", f"--command-timeout={PATIENCE_S}s",
                       *arguments)

    def etcdctl(self, *arguments):
        return self.start_etcdctl(*arguments).finish()

    def test_etcdctl(self):
        first = json.loads(self.etcdctl("put", "k", "1", "-w", "json"))["header"]["revision"]
        lease = self.etcdctl("lease", "grant", 600).split()[1]
        self.etcdctl("put", "k", "2", "--lease", lease)
        self.assertIn("TTL(600)", self.etcdctl("lease", "keep-alive", "--once", lease))
        self.assertIn("keys([k])", self.etcdctl("lease", "timetolive", "--keys", lease))
        self.assertIn(lease, self.etcdctl("lease", "list"))
        self.etcdctl("lease", "revoke", lease)
        self.assertEqual(self.etcdctl("get", "k", "--rev", first), "k\n1\n")
        watch = self.start_etcdctl("watch", "k", "--rev", first)
        watch.wait_until(lambda: watch.output().split() == "PUT k 1 PUT k 2 DELETE k".split(),
                         "the watch has all events")
        elect = self.start_etcdctl("elect", "leader", "me")
        elect.wait_until(lambda: elect.output().endswith("\nme\n"), "it is elected")
        self.assertIn(f"http://{self.one.host}:{ETCD}", self.etcdctl("member", "list"))
        for command in ("endpoint health", "endpoint status", "endpoint hashkv", "alarm list",
                        "defrag", f"compaction {first}"):
            self.etcdctl(*command.split())
        for command, substitute in (("snapshot save copy", "kvctl backup"),
                                    ("member remove 1", "kvctl cluster remove"),
                                    ("user list", "kvctl user"), ("auth enable", "kvctl init")):
            refused = self.start_etcdctl(*command.split())
            self.assertNotEqual(refused.process.wait(2 * PATIENCE_S), 0)
            self.assertIn(substitute, refused.output())

    def test_python_etcd3(self):
        client = module("etcd3").client(self.one.host, ETCD, timeout=PATIENCE_S,
                                        grpc_options=[("grpc.enable_http_proxy", 0)])
        self.addCleanup(client.close)
        client.put("shop/a", "1")
        client.put("shop/b", "2")
        self.assertEqual([value for value, _ in client.get_prefix("shop/", sort_order="descend")],
                         [b"2", b"1"])
        self.assertEqual([client.replace("shop/a", "1", "3") for _ in range(2)], [True, False])
        lease = client.lease(600)
        client.put("shop/leased", "here", lease)
        self.assertEqual((lease.refresh()[0].TTL, lease.keys), (600, [b"shop/leased"]))
        events, cancel = client.watch_prefix("shop/", prev_kv=True)
        lease.revoke()
        event = first_of(events)
        self.assertEqual((type(event).__name__, event.prev_value), ("DeleteEvent", b"here"))
        cancel()
        with client.lock("job", ttl=600) as lock:
            self.assertTrue(lock.is_acquired())
            self.assertFalse(client.lock("job").acquire(timeout=0))
        self.assertEqual(client.status().leader.name, self.one.id)
        self.assertEqual(client.delete_prefix("shop/").deleted, 2)

    def test_python_etcd3gw(self):
        client = module("etcd3gw").client(self.one.host, ETCD, timeout=PATIENCE_S)
        client.session.trust_env = False
        self.addCleanup(client.session.close)
        self.assertEqual([client.create("shop/a", "1") for _ in range(2)], [True, False])
        self.assertEqual([client.replace("shop/a", "1", "3") for _ in range(2)], [True, False])
        lease = client.lease(600)
        client.put("shop/leased", "here", lease)
        self.assertEqual((lease.refresh(), lease.keys()), (600, [b"shop/leased"]))
        rows = client.get_prefix("shop/")
        self.assertEqual([value for value, _ in rows], [b"3", b"here"])
        events, cancel = client.watch_prefix(
            "shop/", start_revision=int(rows[1][1]["mod_revision"]) + 1)
        lease.revoke()
        event = first_of(events)
        self.assertEqual((event["type"], event["kv"]["key"]), ("DELETE", b"shop/leased"))
        cancel()
        with client.lock("job", ttl=600) as lock:
            self.assertTrue(lock.is_acquired())
            self.assertFalse(client.lock("job").acquire())
        self.assertEqual([member["name"] for member in client.members()], [self.one.id])
        self.assertTrue(client.delete_prefix("shop/"))
        self.assertEqual(self.one.get_all(), {})

    def test_node_etcd3(self):
        script = Program(self, program("node"), Path(__file__).with_name("etcd_client.js"),
                         f"{self.one.host}:{ETCD}", NODE_PATH=node_modules())
        self.assertIn("done", script.finish().splitlines())
