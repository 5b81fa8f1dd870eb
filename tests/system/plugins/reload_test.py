"""Plugins are loaded and replaced while the node runs."""
import json
import os
import shutil
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import live
from nodes import BUILD, PATIENCE_S, SANITIZED, wait_until
from secure import SecureFieldTest


def count_line(node, key="lines"):
    with socket.create_connection((node.host, 17070), PATIENCE_S) as connection:
        connection.sendall(f"{key}\n".encode())
        return connection.makefile().readline().strip()


def resources(node):
    return [len(os.listdir(f"/proc/{node.process.pid}/{name}")) for name in ("task", "fd")]


def install_copy(node):
    """Makes the node run from a copy of the build, and returns its plugin directory."""
    node.build = node.config_file.with_suffix(".build")
    shutil.copytree(BUILD / "lib/kvhost", node.build / "lib/kvhost")
    (node.build / "bin").mkdir()
    shutil.copy(BUILD / "bin/kvhost", node.build / "bin")
    return node.build / "lib/kvhost/plugins"


def change(file):
    file.write_bytes(file.read_bytes() + b"\0")


class Editions(SecureFieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node({"compaction.plugin": "live-merge", "service": [{"plugin": "live"}]})
        self.one.config["transport"].append(
            {"plugin": "live-lines", "options.listen": f"{self.one.host}:17070"})
        self.file = live.install(self.one)
        self.one.start().wait_ready()

    def assert_runs(self, name):
        self.assertEqual(count_line(self.one), f"{name:0>6}")
        self.assertEqual(live.ask(self.one, "live", "facts"), {
            "edition": f"{name:0>6}", "beside": "found", "companion": 42, "leader": True})

    def test_100_upgrades_under_load_fail_no_request_and_leak_nothing(self):
        node, is_over = self.one, threading.Event()

        def load(key):
            replies = []
            while not is_over.is_set():
                replies.append(count_line(node, key))
            return replies

        def upgrade(number):
            self.file.write_bytes(live.edition(number))
            self.assertIn("replaced live-lines", node.kvctl("plugin", "reload").stdout)
            self.assertEqual(count_line(node), f"{number:06}")

        def merge_tables():
            for _ in range(4):
                node.put("key")
                node.kvctl("flush")
            node.kvctl("compact")
            node.settle()
        upgrade(1)
        merge_tables()
        before = resources(node)
        with ThreadPoolExecutor() as pool:
            clients = {key: pool.submit(load, key) for key in "ab"}
            try:
                for number in range(2, 22 if SANITIZED else 102):
                    upgrade(number)
                    node.kvctl("flush")
                    wait_until(lambda: node.metric("kvhost_live_policy_edition") == number,
                               "the new policy plans")
            finally:
                is_over.set()
        for key, client in clients.items():
            replies = client.result()
            self.assertEqual([reply for reply in replies if not reply.isdigit()], [])
            self.assertEqual(replies, sorted(replies))
            self.assertEqual(node.get(key), str(len(replies)))
        merge_tables()
        # A thread pool may have grown, and the tree may have up to three tables.
        wait_until(lambda: all(now <= then + 3 for now, then in zip(resources(node), before)),
                   f"the threads and descriptors are back at {before}")

    def test_a_changed_file_is_reported_and_harms_nobody(self):
        self.file.write_bytes(live.edition(7))
        self.assert_runs(0)
        self.assertRegex(self.one.kvctl("plugin", "list").stdout, "live-lines .* changed")
        self.assertIn("differs from the code", self.one.kvctl("doctor", check=False).stdout)
        self.assertTrue(self.reload(self.one))
        self.assert_runs(7)
        self.assertNotIn("changed", self.one.kvctl("plugin", "list").stdout)
        self.assertIn("no file of a running", self.one.kvctl("plugin", "reload").stdout)
        self.file.with_name("new.so").write_bytes(live.edition(1)[:20000])
        self.assertIn("new.so cannot be", self.one.kvctl("plugin", "reload", check=False).stderr)

    def test_the_old_code_keeps_running_if_the_new_code_fails(self):
        whole = live.edition(1)
        faults = [(live.edition(name), "this edition is broken")
                  for name in ("CREATE", "-START", "THROWS")]
        faults += [(whole[:size], "live.so") for size in (0, 100, len(whole) // 2, len(whole) - 9)]
        for content, cause in faults:
            self.file.write_bytes(content)
            done = self.one.kvctl("plugin", "reload", check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(cause, done.stderr)
            self.assertFalse(self.reload(self.one))
            self.assert_runs(0)
        self.file.write_bytes(whole)
        self.one.kvctl("plugin", "reload")
        self.assert_runs(1)

    def test_a_name_limits_the_reload(self):
        self.file.write_bytes(live.edition(2))
        self.one.kvctl("plugin", "reload", "live-lines")
        self.assertEqual(count_line(self.one), "000002")
        self.assertEqual(live.ask(self.one, "live", "facts")["edition"], "000000")
        self.assertIn("nothing", self.one.kvctl("plugin", "reload", "nothing", check=False).stderr)

    def test_a_policy_that_ignores_a_manual_compaction_is_named(self):
        for key in "ab":
            self.one.put_all({"a": key, "z": key})
            self.one.kvctl("flush")
        self.assertNotIn("nothing", self.one.kvctl("compact").stdout)
        self.assertEqual(len(self.one.settle().tables()), 1)
        self.one.wait_for_log('"live-merge" did not finish a manual compaction')
        self.assertIn("already compact", self.one.kvctl("compact").stdout)


class Sections(SecureFieldTest):
    def test_a_new_file_and_new_sections_take_effect(self):
        node = self.node()
        file = live.install(node)
        file.unlink()
        node.start().wait_ready()
        file.write_bytes(live.edition(1))
        node.kvctl("plugin", "reload")
        node.kvctl("compaction", "use", "live-merge")
        node.config["service"] = [{"plugin": "live"}]
        node.config["transport"][2] = {"plugin": "live-lines",
                                       "options.listen": f"{node.host}:17070"}
        self.assertTrue(self.reload(node))
        self.assertEqual(count_line(node), "000001")
        self.assertTrue(live.ask(node, "live", "facts")["leader"])
        self.assertRaises(ConnectionError, node.redis, "PING")
        del node.config["service"]
        self.assertTrue(self.reload(node))
        self.assertIn("runs no services", node.kvctl("service").stdout)
        node.stop()

    def test_the_shipped_plugins_replace_themselves(self):
        node = self.node()
        folder = install_copy(node)
        node.start().wait_ready().put("key", "kept")
        for name in ("transport-http", "transport-tcp", "transport-resp", "metrics-prometheus"):
            change(folder / f"{name}.so")
        changes = json.loads(node.kvctl("--output", "json", "plugin", "reload").stdout)["changes"]
        self.assertEqual(len(changes), 4, changes)
        self.assertEqual([node.get("key"), node.redis("GET", "key"),
                          node.kvctl("get", "key").stdout], ["kept", "$4 kept", "kept\n"])
        self.assertGreater(node.metric("kvhost_tcp_requests_total"), 0)
        node.stop()

    def test_several_exporters_run_together(self):
        node = self.node()
        del node.config["metrics.options.listen"]
        node.config["metrics"] = [{"plugin": "prometheus", "options.listen": f"{node.host}:{port}"}
                                  for port in (12112, 12113)]
        node.start().wait_ready()
        for port in (12112, 12113):
            self.assertIn(b"kvhost_store_watches", node.request("GET", "/metrics", port=port).body)
        node.config["metrics"].pop()
        self.assertTrue(self.reload(node))
        self.assertEqual(node.metric("kvhost_store_watches"), 0)
        wait_until(lambda: socket.socket().connect_ex((node.host, 12113)) != 0, "the port closes")


class RaftAndLeaderFollower(SecureFieldTest):
    def test_the_strategies_differ_in_one_line(self):
        node = self.node({"replication.options": {
            "listen": "127.0.0.1:20001", "heartbeat_interval": "40ms", "log_retention": "64MiB",
            "checkpoint_rate": "8MiB", "peers": [{"id": "node2", "address": "127.0.0.2:20001"}]}})
        old_names = {"listen": "127.0.0.1:20001", "heartbeat": "40ms", "retain_log": "64MiB",
                     "snapshot_rate": "8MiB"}
        for options in (node.config["replication.options"], old_names):
            for strategy in ("raft", "leader-follower"):
                node.config |= {"replication.plugin": strategy, "replication.options": options}
                code, text = self.check_config(node)
                self.assertEqual(code, 0, text)
        old_names["heartbeat_interval"] = "50ms"
        self.assertRegex(self.check_config(node)[1], "heartbeat.*heartbeat")

    def test_one_file_forms_a_cluster_under_each_strategy(self):
        self.strategy = "raft"
        nodes = self.members(3)
        for strategy in ("raft", "leader-follower"):
            for node in nodes:
                node.config.pop("replication.options.cluster_id", None)
                node.config["replication.plugin"] = strategy
            self.start(nodes)[1].put("key", strategy)
            self.assertEqual(nodes[2].get("key"), strategy)
            for node in nodes:
                node.kill()
                node.wipe()

    def test_a_changed_strategy_waits_for_a_restart(self):
        self.strategy = "raft"
        node, = self.members(1)
        folder = install_copy(node)
        node.start().wait_ready()
        for file in folder.glob("**/*raft*.so"):
            change(file)
        self.assertIn("needs a restart", node.kvctl("plugin", "reload").stdout)
        node.put("key")
        node.stop()
