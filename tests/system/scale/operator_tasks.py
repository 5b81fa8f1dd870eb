"""Runs an operator's tasks on a database far larger than the memory, and on a tenth of it.

The check fails if a task fails with kvctl's default time limits, if its time grows faster than the
data, or if a process exceeds the memory bound. It prints a table of the times and the peak memory.

KVHOST_SCALE_GB sets the size of the keys and values (default: 20). The files go to TMPDIR, which
needs twice that much free space.

The data is loaded once, and its first tenth is the small database. The restored copy of each size
becomes the first member of a raft cluster. The scrub and the checkpoints run without their rate
limits, which would hide how their work grows.
"""
import os
import random
import shutil
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from nodes import BUILD, FieldTest, wait_until
from secure import OK, Tcp, counted

DATA_BYTES = int(float(os.environ.get("KVHOST_SCALE_GB", 20)) * 1e9)
MEMORY_MIB = 256
DESCRIPTORS = 256
KEY_BYTES, VALUE_BYTES = 16, 1024
BOUND_MIB = 2 * MEMORY_MIB + 2 * VALUE_BYTES / (1 << 20)
# Ten times the data may take this many times as long, because only the smaller database fits into
# the page cache. A task that is quadratic takes a hundred times as long.
MOST_GROWTH = 30
# A shorter time counts as this one, because it is mostly noise.
LEAST_SECONDS = 1
# Only a task that hangs reaches this.
PATIENCE_S = 600 + DATA_BYTES / 5e6
KEYS_PER_BATCH, BATCHES_IN_FLIGHT, WRITE = 1000, 4, 0x11
LIMITED = ["prlimit", f"--nofile={DESCRIPTORS}"]
UNTHROTTLED = {"replication.options.checkpoint_rate": "0B"}

# A value has a part of these bytes, and a repetition that lets it shrink to about a third.
NOISE = random.Random(1).randbytes(16 << 20)
NOISE_BYTES = 320


def key_of(number):
    return b"key%013d" % number


def value_of(number):
    start = number * 7919 * NOISE_BYTES % (len(NOISE) - NOISE_BYTES)
    return (NOISE[start:start + NOISE_BYTES] * 4)[:VALUE_BYTES]


def batch_of(numbers):
    put = struct.Struct(f"<2sI{KEY_BYTES}sI{VALUE_BYTES}s").pack
    return b"".join([struct.pack("<I", len(numbers)), *(
        put(b"\1\0", KEY_BYTES, key_of(number), VALUE_BYTES, value_of(number))
        for number in numbers), bytes(4)])


def write_frame(request_id, batch):
    """Its deadline is far away, because a load at full speed waits for compactions."""
    context = struct.pack("<BI", 0x01, 600_000)
    return struct.pack("<IHBBQ", 12 + len(context) + len(batch), WRITE, 1, 0,
                       request_id) + context + batch


class OperatorTasks(FieldTest):
    strategy = "raft"

    def setUp(self):
        free = shutil.disk_usage(tempfile.gettempdir()).free
        self.assertGreater(free, 2 * DATA_BYTES, "TMPDIR has too little free space")
        super().setUp()
        self.results = {}  # task: [(seconds, node's MiB, kvctl's MiB) for each size]
        self.kvctl_mib = 0

    def node(self, config=None):
        node = super().node({"engine.memory": f"{MEMORY_MIB}MiB"} | (config or {}))
        del node.config["engine.memtable_size"]
        node.wrapper, node.patience_s = LIMITED, PATIENCE_S
        return node

    def kvctl(self, node, *arguments):
        """Unlike node.kvctl(), this keeps the default time limits."""
        usage = self.folder / "usage"
        done = subprocess.run(
            ["time", "--format=%M", f"--output={usage}", *LIMITED, BUILD / "bin/kvctl",
             "--endpoint", node.endpoint, *arguments],
            capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(done.returncode, 0, f"kvctl {arguments}: {done.stdout}{done.stderr}")
        self.kvctl_mib = max(self.kvctl_mib, int(usage.read_text()) / 1024)
        return done.stdout

    def measure(self, task, action, *arguments):
        for node in self.running_nodes():
            Path(f"/proc/{node.process.pid}/clear_refs").write_text("5")  # resets the peak
        self.kvctl_mib = 0
        began = time.monotonic()
        action(*arguments)
        seconds = time.monotonic() - began
        node_mib = max((node.memory_mib() for node in self.running_nodes()), default=0)
        self.results.setdefault(task, []).append((seconds, node_mib, self.kvctl_mib))
        print(f"{task}: {seconds:.1f} s, {node_mib:.0f} MiB", file=sys.__stdout__, flush=True)

    def running_nodes(self):
        return [node for node in self.nodes if node.is_running()]

    def load(self, node, first, end):
        client = Tcp(node.host)
        self.addCleanup(client.close)
        client.socket.settimeout(PATIENCE_S)
        starts = range(first, end, KEYS_PER_BATCH)
        for sent, start in enumerate(starts):
            if sent >= BATCHES_IN_FLIGHT:
                self.assertEqual((reply := client.reply())[0], OK, reply)
            batch = batch_of(range(start, min(start + KEYS_PER_BATCH, end)))
            client.socket.sendall(write_frame(sent + 1, batch))
        for _ in starts[:BATCHES_IN_FLIGHT]:
            self.assertEqual((reply := client.reply())[0], OK, reply)
        self.kvctl(node, "flush")

    def read_sample(self, node, keys):
        client = Tcp(node.host)
        self.addCleanup(client.close)
        for number in random.Random(2).sample(range(keys), 1000):
            code, payload = client.get(key_of(number))
            self.assertEqual(code, OK, payload)
            self.assertIn(counted(value_of(number)), payload)

    def restart(self, node, keys):
        node.stop()
        self.read_sample(node.start().wait_ready(), keys)

    def count(self, node, keys):
        self.assertAlmostEqual(int(self.kvctl(node, "count")), keys, delta=keys / 10)

    def rebuild(self, leader, old, new, keys):
        self.kvctl(leader, "cluster", "replace", old.id, "--with", new.id, "--address",
                   new.peer_address)
        self.read_sample(new.wait_ready(), keys)

    def run_standalone_tasks(self, node, first, keys):
        self.measure("load", self.load, node, first, keys)
        self.measure("restart, 1,000 gets", self.restart, node, keys)
        self.measure("count", self.count, node, keys)
        self.measure("scrub --rate 0", self.kvctl, node, "scrub", "--rate", "0")
        self.measure("compact", self.kvctl, node, "compact")
        self.measure("backup create", self.kvctl, node, "backup", "create",
                     self.folder / "offsite", "--name", "one")
        node.stop()

    def run_cluster_tasks(self, keys):
        seed, _, lost = members = self.members(3, UNTHROTTLED)
        self.measure("restore", self.kvctl, seed, "cluster", "restore",
                     self.folder / "offsite/one", seed.data)
        shutil.rmtree(self.folder / "offsite")
        self.measure("copy to two members", self.start, members)
        self.make_leader(seed, members)
        lost.kill()
        lost.wipe()
        new = self.joiner(members, UNTHROTTLED)
        wait_until(new.start().status, "the empty node answers")
        self.measure("cluster replace", self.rebuild, seed, lost, new, keys)
        self.measure("cluster check", self.kvctl, seed, "cluster", "check")
        for member in self.running_nodes():
            member.kill()
            member.wipe()

    def table(self):
        small, large = (f"{DATA_BYTES / share / 1e9:g} GB, s" for share in (10, 1))
        rows = [f"| task | {small} | {large} | node's peak, MiB | kvctl's peak, MiB |",
                "|---|--:|--:|--:|--:|"]
        for task, sizes in self.results.items():
            seconds, *peaks = zip(*sizes)
            cells = [f"{one:.1f}" for one in seconds] + ["-"] * (2 - len(sizes)) + [
                " / ".join(f"{one:.0f}" if one else "-" for one in peak) for peak in peaks]
            rows.append(f"| {task} | {' | '.join(cells)} |")
        return "\n".join(rows)

    def test_time_is_linear_and_memory_is_bounded(self):
        self.addCleanup(lambda: print(self.table(), file=sys.__stdout__, flush=True))
        keys = DATA_BYTES // (KEY_BYTES + VALUE_BYTES)
        node = self.node()
        self.run_standalone_tasks(node.start().wait_ready(), 0, keys // 10)
        self.run_cluster_tasks(keys // 10)
        self.run_standalone_tasks(node.start().wait_ready(), keys // 10, keys)
        node.wipe()
        self.run_cluster_tasks(keys)
        faults = []
        for task, (small, large) in self.results.items():
            if large[0] > MOST_GROWTH * max(small[0], LEAST_SECONDS):
                faults.append(f"{task}: the time grows faster than the data")
            if max(*small[1:], *large[1:]) > BOUND_MIB:
                faults.append(f"{task}: the memory exceeds {BOUND_MIB:.0f} MiB")
        self.assertEqual(faults, [])
