"""The reserve stays the node's, although another program takes all the space that it can get."""
import contextlib
import ctypes
import os
import subprocess
import threading
import unittest
import zlib

from bad_disks import injected
from full_disk_test import CLONE_NEWNS, MIB, SMALL, SmallDisks, try_put
from nodes import BUILD, PATIENCE_S, FieldTest, find, wait_until
from requirements import denied, program

HOLLOW_FALLOCATE = BUILD / "tests/system/disk/libkvhost_hollow_fallocate.so"
VALUE = os.urandom(MIB // 2)


def reserve_bytes(node):
    return (node.data / "RESERVE").stat().st_blocks * 512


@contextlib.contextmanager
def runaway_log(node):
    """Fills the disk, and then tries to append up to 1 MiB twenty times a second."""
    is_over = threading.Event()
    piece = os.urandom(64 << 10)

    def append(file, pieces):
        with contextlib.suppress(OSError):
            for _ in range(pieces):
                file.write(piece)

    def run(file):
        while not is_over.wait(0.05):
            append(file, 16)

    with open(node.data / "other.log", "ab", buffering=0) as file:
        for _ in range(3):
            subprocess.run(["sync", "-f", node.data], check=True, timeout=PATIENCE_S)
            append(file, 20_000)
        thread = threading.Thread(target=run, args=[file])
        thread.start()
        try:
            yield
        finally:
            is_over.set()
            thread.join()


class LoopDisks(SmallDisks):
    def mount_image(self, node, kind, *options, size_mib):
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
            raise denied("mounts")
        subprocess.run(["mount", "--make-rprivate", "/"], check=True, timeout=PATIENCE_S)
        with open(node.data.with_suffix(".image"), "wb") as image:
            image.truncate(size_mib * MIB)
        subprocess.run([program(f"mkfs.{kind}"), "-q", *options, image.name], check=True,
                       timeout=PATIENCE_S)
        node.data.mkdir()
        if subprocess.run(["mount", "-o", "loop", image.name, node.data],
                          timeout=PATIENCE_S).returncode != 0:
            raise denied(f"loop mounts of {kind}")


class RunawayLog(LoopDisks):
    def delete_beside_it(self, *file_system):
        config = {"engine.memtable_size": "32MiB", "engine.wal_segment_size": "16MiB"}
        node, = self.members(1, config) if self.strategy else [self.node(config)]
        self.mount_image(node, *file_system, size_mib=900 if self.strategy else 600)
        node.start().wait_ready()
        wait_until(lambda: "of it is reserved" in node.log(), "the node has its reserve")
        whole = reserve_bytes(node)
        for number in range(300):
            reply = node.write("PUT", f"/v1/kv/big{number}", VALUE,
                               {"Content-Type": "application/octet-stream"})
            self.assertEqual(reply.status, 200)
        node.put("kept")
        node.kvctl("flush")
        with runaway_log(node):
            wait_until(lambda: try_put(node, "refused") == 507, "the node refuses new data")
            for number in range(20):
                # btrfs would commit by itself only after 30 s.
                wait_until(lambda: node.redis("DEL", f"big{number}")[0] == ":", "the node deletes",
                           patience_s=PATIENCE_S / 3)
                self.assertEqual(node.get("kept"), "v")
            self.assertGreater(reserve_bytes(node), whole / 4)
        node.kill()
        self.assertIsNone(node.start().get("big19"))
        wait_until(lambda: node.redis("FLUSHDB") == "+OK", "the node deletes all keys")
        wait_until(lambda: try_put(node, "new") == 200, "the node accepts writes")
        wait_until(lambda: reserve_bytes(node) > whole - MIB, "the reserve is whole again")

    def test_ext4(self):
        self.delete_beside_it("ext4", "-m0", "-b4096")

    def test_xfs(self):
        self.delete_beside_it("xfs")

    def test_btrfs(self):
        self.delete_beside_it("btrfs", "-msingle")


class Standalone(RunawayLog, FieldTest):
    def test_a_file_system_that_does_not_allocate_gets_incompressible_bytes(self):
        if not HOLLOW_FALLOCATE.exists():
            raise unittest.SkipTest("this build cannot preload a library")
        node, = self.mount([self.node(SMALL)])
        node.environment = {"LD_PRELOAD": str(HOLLOW_FALLOCATE)}
        for _ in range(2):
            node.start()
            wait_until(lambda: reserve_bytes(node) >= 12 * MIB, "the reserve is allocated")
            node.wait_ready().stop()
            self.assertGreater(len(zlib.compress((node.data / "RESERVE").read_bytes())), 12 * MIB)
            # This is what an earlier release leaves there.
            os.truncate(node.data / "RESERVE", 0)
            os.truncate(node.data / "RESERVE", 12 * MIB)


class Raft(RunawayLog, FieldTest):
    strategy = "raft"


class RaftLog(FieldTest):
    strategy = "raft"

    def test_a_write_that_finds_no_space_is_repeated(self):
        node, = self.cluster(1)
        for key, fillers in ("first-segment", 0), ("second-segment", 70):
            for _ in range(fillers):
                node.put("filler", "x" * (MIB // 2))
            segment = max(find(node.data, "raft/wal/*.wal"))
            self.assertEqual(segment.name.startswith("0" * 16), fillers == 0)
            with injected(node, "write", "error=ENOSPC:when=1+2", "-P", segment):
                node.put(key)
        node.kill()
        node.start().wait_ready()
        self.assertEqual([node.get("first-segment"), node.get("second-segment")], ["v", "v"])

    def test_the_node_stops_if_the_write_keeps_failing(self):
        node, = self.cluster(1)
        with injected(node, "write", "error=ENOSPC", "-P", *find(node.data, "raft/wal/*.wal")):
            with contextlib.suppress(OSError):
                self.assertNotEqual(try_put(node, "lost"), 200)
            node.wait_for_log("cannot write the raft log")
            self.assertNotEqual(node.exit_code(), 0)


class LeaderFollower(RunawayLog, FieldTest):
    strategy = "leader-follower"
