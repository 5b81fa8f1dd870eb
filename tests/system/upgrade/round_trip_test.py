"""Upgrades from the previous release under load, returns to it, and upgrades again.

It follows the procedure in docs/operating/INSTALL.md.
"""
import contextlib
import http.client
import itertools
import json
import os
import threading

from disk.bad_disks import DiskFieldTest, disk, doctor
from mixed_releases_test import PREVIOUS
from nodes import BUILD, PATIENCE_S, find, flip_bytes, wait_until
from requirements import release
from round_trip_uses import Backups, Compactions, History, Leases, Ttls, Users
from secure import SecureFieldTest, bearer, token
from shards import ShardedFieldTest


class Load:
    """Writes numbered keys through all nodes in turn, and notes those that are acknowledged."""

    def __init__(self, nodes):
        self.acknowledged = []
        self.is_over = threading.Event()
        self.thread = threading.Thread(target=self.run, args=[nodes])
        self.thread.start()

    def run(self, nodes):
        for number, node in enumerate(itertools.cycle(nodes)):
            if self.is_over.wait(0.02):
                return
            with contextlib.suppress(OSError, http.client.HTTPException):
                if node.request("PUT", f"/v1/kv/load/{number}", '{"value": "v"}').status == 200:
                    self.acknowledged.append(f"load/{number}")

    def await_writes(self):
        count = len(self.acknowledged)
        wait_until(lambda: len(self.acknowledged) >= count + 5, "writes are acknowledged")

    def stop(self):
        self.is_over.set()
        self.thread.join()


class RoundTripFieldTest(DiskFieldTest):
    def put(self, key, value="v", **members):
        return self.nodes[0].put(key, value, **members)

    def read(self, target, headers=None):
        def attempt():
            reply = self.send("GET", target, None, headers)
            return reply.status not in (307, 503, 504) and reply
        return wait_until(attempt, f"{target} is read")

    def send(self, *request):
        return self.nodes[0].request(*request)

    def switch(self, groups, build, load):
        """Restarts one node at a time with the other release. A leader first hands over."""
        for group in groups:
            for node in group:
                if self.strategy and self.leader(group) is node:
                    self.make_leader(group[group.index(node) - 1], group)
                node.stop()
                node.build = build
                node.start().wait_ready()
                load.await_writes()

    def replace_itself(self, group):
        """The first member keeps its files, because the checks read its history and backups."""
        victim = group[-1]
        self.make_leader(group[0], group)
        victim.kill()
        for path in find(victim.data, "MANIFEST-*"):
            flip_bytes(path, 20)
        self.await_replacement(victim.start(), group)
        self.assertTrue(all((node.data / "HEALING").exists() for node in group))

    def travel(self, groups, uses, all_keys):
        old = release(PREVIOUS)
        for node, use in itertools.product(self.nodes, uses):
            use.configure(node)
            node.build = old
            node.patience_s = 3 * PATIENCE_S  # That release is not optimized.
        first = self.start(self.nodes)[0]
        load = Load(self.nodes)
        self.addCleanup(load.stop)
        for stage, following in ("old", BUILD), ("upgraded", old), ("returned", BUILD):
            for use in uses:
                use.use(first, stage)
            if first.build == BUILD:
                if self.strategy:
                    self.replace_itself(groups[-1])
                self.assertEqual({node.settle().status()["node"]["oldest_release"]
                                  for node in self.nodes}, {PREVIOUS})
            self.switch(groups, following, load)
            for use in uses:
                use.check(first)
            acknowledged = set(load.acknowledged)
            self.assertEqual(acknowledged - all_keys(), set())
            wait_until(lambda: doctor(*groups[0])[0] == 0, "doctor finds no problem")
        load.stop()
        self.assertEqual(set(load.acknowledged) - all_keys(), set())
        print(f"{len(load.acknowledged)} acknowledged writes were kept")
        for node in self.nodes:
            self.assertNotRegex(node.settle().log(), "rolled back|differs from")
            self.assertFalse(disk(node)["refused_members"] or disk(node)["refused_by"])
        for group in groups if self.strategy else []:
            self.check_replicas(group)


class Standalone(RoundTripFieldTest, SecureFieldTest):
    def test_the_round_trip(self):
        config = {"engine.wal_segment_size": "1MiB"}
        nodes = self.members(3, config) if self.strategy else [self.node(config)]
        os.environ["KVCTL_TOKEN"] = token("root")
        for node in nodes:
            self.secure(node).headers = bearer(token("root"))
        uses = [kind(self) for kind in (Ttls, Leases, History, Users, Backups, Compactions)]
        self.travel([nodes], uses,
                    lambda: set.intersection(*(set(node.get_all()) for node in nodes)))


class Raft(Standalone):
    strategy = "raft"


class LeaderFollower(Standalone):
    strategy = "leader-follower"


class Moves(Ttls):
    """Also moves some slots under each release."""

    def use(self, node, stage):
        super().use(node, stage)
        self.test.move("0-999", "shard1" if stage == "upgraded" else "shard2")


class RaftShards(RoundTripFieldTest, ShardedFieldTest):
    """A sharded node has no leases."""
    strategy = "raft"

    def send(self, *request):
        return self.follow(*request)

    def put(self, key, value="v", **members):
        def attempt():
            reply = self.send("PUT", f"/v1/kv/{key}", json.dumps({"value": value} | members))
            return reply.status == 200 and reply.body["version"]
        return wait_until(attempt, f"{key} is written")

    def test_the_round_trip(self):
        self.plan_shards(2, 3, {"engine.wal_segment_size": "1MiB"})
        uses = [kind(self) for kind in (Moves, History, Backups, Compactions)]
        self.travel(self.groups, uses, lambda: set(self.contents()))
