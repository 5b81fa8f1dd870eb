"""Snapshots, frozen disks and the findings about them."""
import contextlib
import json
import os
import re
import shutil
import signal
import struct
import subprocess
import zlib
from pathlib import Path

import requirements
from nodes import BUILD, FieldTest, kvctl, wait_until

KEYS = {f"key{i}": "x" * 100 for i in range(300)}


def disk(node):
    return node.status()["disk"]


def doctor(*nodes):
    """Returns the exit code of `kvctl doctor`, and its problems and warnings by check."""
    done = kvctl("--endpoint", ",".join(node.endpoint for node in nodes), "--output", "json",
                 "doctor", check=False)
    found = {}
    for finding in json.loads(done.stdout or '{"findings": []}')["findings"]:
        if finding["remedy"]:
            text = f"{finding['found']}: {finding['remedy']}\n"
            found[finding["check"]] = found.get(finding["check"], "") + text
    return done.returncode, found


def read_pulse(folder):
    """The highest count in PULSE, and the counts of the peers; see docs/formats/pulse.md."""
    def mark(payload, at):
        _, _, count, runs = struct.unpack_from("<QQQB", payload, at)
        return count, at + 25 + 16 * runs

    slots = []
    content = (folder / "PULSE").read_bytes()
    for slot in content[:16384], content[16384:]:
        end = 16 + struct.unpack_from("<I", slot, 12)[0]
        if slot[end:end + 4] != struct.pack("<I", zlib.crc32(slot[:end])):
            continue
        count, at = mark(slot, 16)
        at, peers = at + 10, {}
        while at < end:
            name_end = at + 4 + struct.unpack_from("<I", slot, at)[0]
            name = slot[at + 4:name_end].decode()
            peers[name], at = mark(slot, name_end + 1)
        slots.append((count, peers))
    return max(slots, key=lambda slot: slot[0])


def file_contents(folder):
    """Leaves out the files that every start rewrites."""
    return {path.relative_to(folder): path.read_bytes() for path in folder.rglob("*.sst")}


def slow_syncs(node, seconds):
    """Delays each sync of the node. The delays end with the context."""
    return injected(node, "fsync,fdatasync,msync", f"delay_enter={int(seconds * 1e6)}")


def failing_reads(node, path):
    """Imitates a bad checksum on btrfs or ZFS."""
    return injected(node, "pread64", "error=EIO", "-P", path)


@contextlib.contextmanager
def injected(node, calls, fault, *options):
    tracer = subprocess.Popen(
        [requirements.program("strace"), "-f", "-o", os.devnull, "-e", f"trace={calls}",
         "-e", f"inject={calls}:{fault}", *options, "-p", str(node.process.pid)],
        stderr=subprocess.DEVNULL)

    def is_attached():
        if tracer.poll() is not None:
            raise requirements.denied("ptrace")
        return all(re.search(r"TracerPid:\t[1-9]", (task / "status").read_text())
                   for task in Path(f"/proc/{node.process.pid}/task").iterdir())
    try:
        wait_until(is_attached, "strace is attached")
        yield
    finally:
        tracer.kill()
        tracer.wait()


class DiskFieldTest(FieldTest):
    def filled_cluster(self, count=3, config=None):
        """Returns the members, whose first one leads, once each has witnessed all others."""
        nodes = self.cluster(count, config)
        self.make_leader(nodes[0], nodes)
        nodes[0].put_all(KEYS)
        for node in nodes:
            self.assertGreaterEqual(node.settle().status()["replication"]["feature_level"], 7)
            wait_until(lambda: len(read_pulse(node.data)[1]) == count - 1,
                       f"{node.id} has witnessed its peers")
        return nodes

    def snapshot(self, node, name):
        """Copies the node's disk at one moment."""
        target = self.folder / f"{name}-{node.id}"
        is_running = node.is_running()
        if is_running:
            node.pause()
        shutil.copytree(node.data, target,
                        ignore=shutil.ignore_patterns("RESERVE", "spare-*", "*.tmp"))
        if is_running:
            node.process.send_signal(signal.SIGCONT)
        return target

    @staticmethod
    def restore(node, snapshot):
        node.wipe()
        shutil.copytree(snapshot, node.data)

    @staticmethod
    def await_witness(witness, node, snapshot):
        """Writes until `witness` has stored that `node` is past the snapshot."""
        def has_seen():
            witness.put("filler")
            return read_pulse(witness.data)[1].get(node.id, 0) > read_pulse(snapshot)[0]
        wait_until(has_seen, f"{witness.id} has seen {node.id} after the snapshot")

    def await_replacement(self, node, nodes):
        def is_replaced():
            assert node.is_running(), f"{node.id} exited with {node.process.returncode}"
            return ((node.data / "damaged").exists() and not (node.data / "REJOIN").exists()
                    and node.is_ready())
        wait_until(is_replaced, f"{node.id} has replaced itself")
        wait_until(lambda: doctor(*nodes)[0] == 0, "the cluster is healthy")
        self.check_replicas(nodes)

    def assert_no_alarm(self, nodes):
        for node in nodes:
            if node.build == BUILD:  # An earlier release has no command to settle it.
                node.settle()
            self.assertNotRegex(node.log(), "rolled back|cannot use its data|differs from|hangs")
            self.assertFalse((node.data / "damaged").exists())
