"""Writes the fixtures with the programs in KVHOST_BUILD; see README.md.

usage: make_fixtures.py OUTPUT_DIRECTORY
"""
import itertools
import json
import re
import subprocess
import sys
import time
import unittest
from pathlib import Path

import live
from disk.bad_disks import read_pulse
from fixture_nodes import (BACKUP_ROUNDS, LEASE_AGE_S, LEASE_TTL_S, PASSWORD, SHARDED_VALUES,
                           TTL_S, VERSION_FLOOR, WRITTEN_AT_S, FixtureTest, lease_age_s)
from nodes import BUILD, PATIENCE_S, find, flip_bytes, kvctl, wait_until
from plugin_build import REPOSITORY, build_plugin
from shards import MOVING
from strategy_change.changes import OTHER, change

LOG_FILES = {"raft": "raft/wal/*.wal", "leader-follower": "journals/*/*.log"}


class Make(FixtureTest):
    def setUp(self):
        super().setUp()
        self.clock_shift_s = WRITTEN_AT_S - time.time()

    def node(self, config=None):
        node = super().node(config)
        node.shift_clock(self.clock_shift_s)
        return node

    def pack(self, name, *members):
        # The copy has holes in place of the zeros of preallocated logs.
        (self.folder / "sparse").mkdir()
        subprocess.run(["cp", "--archive", "--sparse=always", *members, "sparse"],
                       cwd=self.folder, check=True, timeout=PATIENCE_S)
        subprocess.run(["tar", "--create", "--gzip", "--sparse", "--sort=name", "--owner=0",
                        "--group=0", "--numeric-owner", f"--mtime=@{WRITTEN_AT_S}", "--file",
                        OUTPUT / f"{name}.tar.gz", *members],
                       cwd=self.folder / "sparse", check=True, timeout=PATIENCE_S)

    def write_users(self):
        file = self.folder / "users.toml"
        token = kvctl("user", "add", "alice", "--role", "orders", "--file", file).stdout
        (self.folder / "alice.token").write_text(token)
        kvctl("user", "add", "billing service", "--role", "root", "--certificate", "--file", file)
        subprocess.run([BUILD / "bin/kvctl", "user", "add", "carol", "--role", "orders", "--role",
                        "watcher", "--password", "--file", file],
                       input=PASSWORD, text=True, check=True, timeout=PATIENCE_S)

    def test_standalone(self):
        node = self.node_with_services()
        services = node.config.pop("service")
        # These writes have no request ids, whose expiry would make a node rewrite the tables.
        node.start().wait_ready().redis("SET", "orders/listed", "v")
        node.stop()
        node.config["service"] = services
        node.start().wait_ready()
        for values in BACKUP_ROUNDS:
            node.redis("MSET", *itertools.chain(*values.items()))
            live.ask(node, "backup", "now")
        wait_until(lambda: live.ask(node, "changelog", "status")["version"], "the listing ends")
        node.put_all({"log/a": "1", "log/b": "2"})
        node.kvctl("delete", "log/a")
        node.kvctl("delete", "--prefix", "log/")
        node.put("orders/expiring", ttl=TTL_S)
        node.stop()
        self.write_users()
        self.pack("standalone", "data1", "backups", "changes", "users.toml", "alice.token")

    def write_history(self, name, folder, **target):
        node = self.node_with_history(**target).start().wait_ready()
        node.kvctl("track")
        lease = node.kvctl("lease", "grant", f"{TTL_S}s").stdout.strip()
        node.kvctl("put", "leased", "v", "--lease", lease)
        facts = {"lease": lease, "green": node.put("apple", "green")}
        live.ask(node, "backup", "now")
        facts |= {colour: node.put("apple", colour) for colour in ("red", "brown")}
        live.ask(node, "backup", "copy-history")
        node.stop()
        (self.folder / "facts.json").write_text(json.dumps(facts))
        self.pack(name, "data1", folder, "facts.json")

    def test_history_in_a_directory(self):
        self.write_history("history", "archive", directory=self.folder / "archive")

    def test_history_on_a_remote(self):
        self.write_history("remote", "far", remote="vault:kv")

    def test_stored_users(self):
        root = self.folder / "root.token"
        root.write_text(kvctl("user", "add", "root", "--role", "root", "--file",
                              self.folder / "users.toml").stdout)
        node = self.require_logins(self.node()).start().wait_ready()
        node.kvctl("--token-file", root, "role", "add", "team", "--read", "team/")
        (self.folder / "shop.token").write_text(node.kvctl(
            "--token-file", root, "user", "add", "shop", "--stored", "--role", "team",
            "--write", "shop/").stdout)
        node.stop()
        self.pack("stored-users", "data1", "users.toml", "shop.token")

    def write_log(self):
        plugins = self.folder / "plugins"
        build_plugin(REPOSITORY, "tests/system/released/version_floor.cpp", plugins / "floor.so")
        node, = self.cluster(1, {"node.plugin_path": [str(plugins)],
                                 "service": [{"plugin": "version-floor"}]})
        node.request("PUT", "/v1/kv/plain", json.dumps({"value": "format 1"}))
        node.put("expiring", "format 3")
        node.write("POST", "/v1/kv/counter/incr")
        wait_until(lambda: node.kvctl("expire", "expiring", f"{TTL_S}s",
                                      check=False).returncode == 0, "format 3 is allowed")
        live.ask(node, "version-floor", "put", f"above={VERSION_FLOOR}")
        lease = node.kvctl("lease", "grant", f"{TTL_S}s").stdout.strip()
        node.kvctl("put", "leased", "format 5", "--lease", lease)
        node.kill()
        log = b"".join(path.read_bytes() for path in node.data.glob(LOG_FILES[self.strategy]))
        for version, key in enumerate([b"plain", b"counter", b"expiring", b"floor", b"leased"], 1):
            # A batch begins with its format and its counts of operations and conditions.
            batch = rb"(?s)%c[\x01\x02]\0\0\0[\0-\x02]\0\0\0.{0,80}%s" % (version, key)
            self.assertTrue(re.search(batch, log), f"the log has no batch of format {version}")
        self.assertEqual(node.tables(), [])
        self.pack(self.strategy, "data1")

    def test_raft(self):
        self.write_log()

    def test_leader_follower(self):
        self.strategy = "leader-follower"
        self.write_log()

    def test_uptime(self):
        node = self.node().start().wait_ready()
        lease = node.kvctl("lease", "grant", f"{LEASE_TTL_S}s").stdout.strip()
        node.kvctl("put", "leased", "v", "--lease", lease)
        # The stored uptime lags by at most ten seconds.
        wait_until(lambda: lease_age_s(node, lease) > LEASE_AGE_S + 11, "the lease has aged")
        node.stop()
        (self.folder / "lease").write_text(lease)
        self.pack("uptime", "data1", "lease")

    def write_change(self, strategy, last_step):
        nodes = self.start(self.pair(OTHER[strategy]))
        change(self.edit(nodes, strategy))
        skipped = self.leader(nodes).write("POST", "/v1/admin/versions-continue",
                                           json.dumps({"above": VERSION_FLOOR}))
        self.assertEqual(skipped.status, 200, skipped)
        nodes[0].put("kept")
        leader, _ = self.drive(self.edit(nodes, OTHER[strategy]), last_step)
        for node in nodes:
            node.kill()
        log = b"".join(path.read_bytes() for path in leader.data.glob(LOG_FILES[strategy]))
        self.assertIn(b"\6\5" + VERSION_FLOOR.to_bytes(8, "little"), log)
        self.assertEqual((leader.data / "CHANGE").exists(), last_step == "commit")
        self.pack(f"{strategy}-{last_step}", "data1", "data2")

    def test_raft_after_a_seal(self):
        self.write_change("raft", "seal")

    def test_raft_after_a_commit(self):
        self.write_change("raft", "commit")

    def test_leader_follower_after_a_seal(self):
        self.write_change("leader-follower", "seal")

    def test_leader_follower_after_a_commit(self):
        self.write_change("leader-follower", "commit")

    def write_replacement(self, strategy):
        leader, _, victim = nodes = self.start(self.trio(strategy))
        self.make_leader(leader, nodes)
        leader.put_all(SHARDED_VALUES)
        for node in nodes:
            wait_until(lambda: len(read_pulse(node.data)[1]) == 2, "the members know each other")
        victim.kill()
        for path in find(victim.data, "MANIFEST-*"):
            flip_bytes(path, 20)
        victim.start()
        deadline = time.monotonic() + PATIENCE_S
        while not (victim.data / "REJOIN").exists():
            self.assertLess(time.monotonic(), deadline)
        for node in reversed(nodes):
            node.kill()
        self.assertTrue((victim.data / "REJOIN").exists())
        self.pack(f"{strategy}-rejoin", "data1", "data2", "data3")

    def test_raft_during_a_replacement(self):
        self.write_replacement("raft")

    def test_leader_follower_during_a_replacement(self):
        self.write_replacement("leader-follower")

    def write_shards(self, step, stages):
        one, two = self.shards()
        self.load(SHARDED_VALUES)
        one.put(MOVING, "expiring", ttl=TTL_S)
        self.move("16000-16383", "shard1")
        trap = self.network.set_trap(step)
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        self.assertEqual([self.info(node)["stage"] for node in (one, two)], stages)
        one.kill()
        two.kill()
        self.pack(f"shards-{step}", "data1", "data2")

    def test_shards_before_the_commit_point(self):
        self.write_shards("seal", ["copying", "importing"])

    def test_shards_after_the_commit_point(self):
        self.write_shards("activate", ["released", "sealed"])


if __name__ == "__main__":
    OUTPUT = Path(sys.argv.pop(1)).resolve()
    OUTPUT.mkdir(parents=True, exist_ok=True)
    unittest.main(buffer=True)
