"""A lease ends in spite of slow disks and frequent interruptions, unless its owner renews it."""
import itertools
import subprocess
import time

from lease_test import grant
from nodes import BUILD, PATIENCE_S, FieldTest, kvctl, wait_until
from requirements import denied, program

TTL_S = 10


class Ending:
    """A class provides start_nodes() and interrupt()."""

    def slow_down_syncs(self, node, delay_ms):
        tracer = subprocess.Popen(
            [program("strace"), "-f", "-o", "/dev/null", "-e", "trace=fsync,fdatasync", "-e",
             f"inject=fsync,fdatasync:delay_enter={delay_ms}ms", "-p", str(node.process.pid)],
            stderr=subprocess.PIPE, text=True)
        self.addCleanup(tracer.stderr.close)
        self.addCleanup(tracer.wait, PATIENCE_S)
        self.addCleanup(tracer.kill)
        if "attached" not in tracer.stderr.readline():
            raise denied("ptrace")

    def check_that_only_the_abandoned_lease_ends(self, disturb):
        node = self.nodes[0]
        node.put("owned", lease=(owned := grant(node, TTL_S)))
        owner = subprocess.Popen(
            [BUILD / "bin/kvctl", "--endpoint", ",".join(one.endpoint for one in self.nodes),
             "lease", "renew", str(owned), "--keep-alive"])
        self.addCleanup(owner.wait, PATIENCE_S)
        self.addCleanup(owner.kill)
        granted = time.monotonic()
        node.put("abandoned", lease=grant(node, TTL_S))

        def has_ended():
            disturb()
            return node.get("abandoned") is None
        wait_until(has_ended, "the lease has ended", 2 * PATIENCE_S)
        self.assertGreater(time.monotonic() - granted, TTL_S)
        self.assertEqual(node.get("owned"), "v")

    def test_slow_syncs(self):
        for node in self.start_nodes():
            self.slow_down_syncs(node, self.sync_ms)

        def keep_the_disk_busy():
            for _ in range(3):
                self.nodes[0].put("other")
        self.check_that_only_the_abandoned_lease_ends(keep_the_disk_busy)

    def test_frequent_interruptions(self):
        turns = itertools.cycle(self.start_nodes())

        def disturb():
            time.sleep(1.5)
            self.interrupt(next(turns))
        self.check_that_only_the_abandoned_lease_ends(disturb)


class Standalone(Ending, FieldTest):
    sync_ms = 1000

    def start_nodes(self):
        # Each restart scans a WAL segment, which takes seconds on a busy machine if it is large.
        return self.start([self.node({"engine.wal_segment_size": "1MiB"})])

    @staticmethod
    def interrupt(node):
        node.kill()
        node.start().wait_ready()

    def test_a_lease_ends_after_the_clock_was_rewound(self):
        node = self.node()
        node.shift_clock(365 * 86400)
        node.start().wait_ready().put("k", lease=grant(node, 4))
        node.stop()
        node.shift_clock(0)
        kvctl("clock", "rewind", node.data)
        node.start().wait_ready()
        wait_until(lambda: node.get("k") is None, "the lease has ended")


class Replicated(Ending):
    sync_ms = 600

    def start_nodes(self):
        return self.cluster(3)

    def interrupt(self, node):
        self.make_leader(node, self.nodes)


class Raft(Replicated, FieldTest):
    strategy = "raft"


class LeaderFollower(Replicated, FieldTest):
    strategy = "leader-follower"
