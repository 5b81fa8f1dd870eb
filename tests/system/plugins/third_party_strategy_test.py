"""A strategy that follows only the plugin guide gets all of the host's features."""
import base64
import json
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

from nodes import BUILD, SANITIZED, FieldTest, kvctl, wait_until
from secure import SecureFieldTest, bearer, token

sys.path.append(str(Path(__file__).resolve().parents[1] / "strategy_change"))
from changes import change, wait_for_strategy  # noqa: E402

FIXED = "fixed-leader"
PLUGINS = BUILD / "tests/plugins/fixed_leader"
CONFIG = {"node.plugin_path": [str(PLUGINS)], "history.retention": "1h",
          "engine.wal_segment_size": "1MiB"}
ETCD = 12379


def configure(nodes, strategy):
    peers = [{"id": node.id, "address": node.peer_address} for node in nodes]
    for node in nodes:
        node.config |= {"replication.plugin": strategy, "replication.options.peers": peers,
                        "replication.options.listen": node.peer_address}
        node.write_config()
    return nodes


def output(node, *arguments):
    """Repeats a command, which a new cluster refuses until its feature level has risen."""
    def attempt():
        done = node.kvctl(*arguments, check=False)
        print(done.stderr, end="")
        return done.returncode == 0 and done
    return wait_until(attempt, f"kvctl {arguments} succeeds").stdout.strip()


def etcd(node, method, **fields):
    body = json.dumps({name: base64.b64encode(data).decode() for name, data in fields.items()})

    def attempt():
        reply = node.request("POST", f"/v3/kv/{method}", body, port=ETCD)
        return reply.status == 200 and reply.body
    return wait_until(attempt, f"{node.id} answers etcd's {method}")


class Validator(FieldTest):
    def test_it_passes(self):
        if SANITIZED:
            self.skipTest("the validator's time limits are not meant for sanitizers")
        done = kvctl("plugin", "validate", PLUGINS / "fixed_leader.so", patience_s=250)
        self.assertRegex(done.stdout, r"passed +fixed-leader/partition")
        self.assertRegex(done.stdout, r"passed +fixed-leader/common-base")


class Features(SecureFieldTest):
    def setUp(self):
        super().setUp()
        configure([self.node(CONFIG) for _ in range(3)], FIXED)

    def test_leases_end_by_revocation_and_by_expiry(self):
        _, second, third = self.start(self.nodes)
        lease = output(second, "lease", "grant", "1h")
        output(second, "put", "held", "v", "--lease", lease)
        brief = output(third, "lease", "grant", "1s")
        wait_until(lambda: brief not in output(third, "lease", "list"), "the lease expires")
        self.assertEqual(third.get("held"), "v")
        third.kvctl("lease", "revoke", lease)
        self.assertIsNone(second.get("held"))

    def test_a_stored_user_works_on_every_member(self):
        for node in self.nodes:
            self.secure(node).config["security.stored_users"] = True
        self.start(self.nodes)
        with mock.patch.dict(os.environ, KVCTL_TOKEN=token("root")):
            secret = output(self.nodes[1], "user", "add", "shop", "--stored", "--write", "shop")
        for node in self.nodes:
            node.headers = bearer(secret)
            wait_until(lambda: node.request("GET", "/v1/kv/shop").status == 404, "shop logs in")
            node.put(f"shop-{node.id}")
            self.assertEqual(node.request("GET", "/v1/kv/other").status, 403)

    def test_a_followers_backup_restores_a_write_from_before_a_crash(self):
        self.start(self.nodes)[1].put("kept")
        for node in self.nodes:
            node.kill()
        follower = self.start(self.nodes)[2]
        self.assertEqual(follower.get("kept"), "v")
        follower.kvctl("backup", "create", self.folder / "offsite", "--name", "one")
        restored = self.node()
        kvctl("backup", "restore", self.folder / "offsite/one", restored.data)
        self.assertEqual(restored.start().wait_ready().get_all(), {"kept": "v"})

    def test_followers_serve_etcd_clients(self):
        if not list(BUILD.glob("lib/kvhost/plugins/*etcd.so")):
            self.skipTest("this build has no etcd transport")
        for node in self.nodes:
            node.config["transport"] += [
                {"plugin": "etcd", "options.listen": f"{node.host}:{ETCD}"}]
        _, second, third = self.start(self.nodes)
        revision = etcd(second, "put", key=b"apple", value=b"red")["header"]["revision"]
        [found] = etcd(third, "range", key=b"apple")["kvs"]
        self.assertEqual(base64.b64decode(found["value"]), b"red")
        self.assertGreaterEqual(int(found["mod_revision"]), int(revision))

    def test_an_empty_member_is_refused_after_a_takeover(self):
        first, _, third = self.start(configure(self.nodes, "leader-follower"))
        first.put("older-than-the-log")
        change(configure(self.nodes, FIXED))
        wait_for_strategy(self.nodes, FIXED)
        third.kill()
        third.wipe()
        third.start()
        wait_until(lambda: "in no log" in third.status()["replication"]["view"]["obstacle"],
                   "the leader refuses node3")
        self.assertFalse(third.is_ready())
        self.assertEqual(first.get("older-than-the-log"), "v")


class FromRaft(FieldTest):
    def test_changes_to_it_and_away_from_it_lose_no_write(self):
        nodes = self.start(configure([self.node(CONFIG) for _ in range(3)], "raft"))
        self.make_leader(nodes[2], nodes)  # The new strategy ignores the previous leader.
        lease = output(nodes[1], "lease", "grant", "1h")
        output(nodes[1], "put", "held", "v", "--lease", lease)
        acknowledged, finished = {"held": "v"}, threading.Event()

        def write(node):
            while not finished.wait(0.05):
                node.put(key := os.urandom(8).hex())
                acknowledged[key] = "v"

        def wait_for_writes():
            enough = len(acknowledged) + 10
            wait_until(lambda: len(acknowledged) >= enough, "more writes are acknowledged")

        with ThreadPoolExecutor(len(nodes)) as pool:
            writers = [pool.submit(write, node) for node in nodes]
            try:
                wait_for_writes()
                for strategy in (FIXED, "leader-follower"):
                    change(configure(nodes, strategy))
                    wait_for_strategy(nodes, strategy)
                    wait_for_writes()
            finally:
                finished.set()
        for writer in writers:
            writer.result()
        for node in nodes:
            self.assertEqual(node.get_all(), acknowledged)
        self.assertIn("held", output(nodes[2], "lease", "show", lease, "--keys"))
        self.check_replicas(nodes)
