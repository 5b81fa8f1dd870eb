"""Prints the time from the corruption of a member to a healthy cluster.

Run it with scripts/bench --healing. bench/README.md describes the method.
"""
import contextlib
import sys
import time

from bad_disks import DiskFieldTest, doctor
from nodes import flip_bytes, wait_until
from self_replacement_test import corrupt_manifest


class Healing:
    @contextlib.contextmanager
    def timed(self, fault):
        began = time.monotonic()
        yield
        print(f"| {self.strategy} | {fault} | {time.monotonic() - began:.1f} |",
              file=sys.__stdout__, flush=True)

    def test_manifest_of_a_follower(self):
        _, victim, _ = nodes = self.filled_cluster()
        victim.kill()
        corrupt_manifest(victim)
        with self.timed("the MANIFEST of a follower"):
            self.await_replacement(victim.start(), nodes)

    def test_manifest_of_the_leader(self):
        nodes = self.filled_cluster()
        with self.timed("the MANIFEST of the leader"):
            victim, _ = self.replace_leader(nodes, lambda node: node.kill())
            corrupt_manifest(victim)
            self.await_replacement(victim.start(), nodes)

    def test_table(self):
        _, victim, _ = nodes = self.filled_cluster()
        victim.kvctl("flush")
        flip_bytes(victim.settle().tables()[0], 100)
        with self.timed("a table, found by a scrub"):
            victim.kvctl("scrub", check=False)
            wait_until(lambda: victim.metric("kvhost_disk_rebuilds_total") == 1
                       and doctor(*nodes)[0] == 0, "it is rebuilt")

    def test_rollback(self):
        leader, victim, _ = nodes = self.filled_cluster()
        old = self.snapshot(victim, "old")
        self.await_witness(leader, victim, old)
        victim.kill()
        self.restore(victim, old)
        with self.timed("a rolled-back follower"):
            self.await_replacement(victim.start(), nodes)


class Raft(Healing, DiskFieldTest):
    strategy = "raft"


class LeaderFollower(Healing, DiskFieldTest):
    strategy = "leader-follower"


def setUpModule():
    print("| strategy | fault | seconds |\n|---|---|--:|", file=sys.__stdout__)
