"""A node whose disk is full serves reads, deletes keys, and recovers by itself."""
import ctypes
import json
import os
import random
import subprocess

from nodes import PATIENCE_S, FieldTest, wait_until
from requirements import denied
from shards import ShardedFieldTest

CLONE_NEWNS = 0x20000
MIB = 1 << 20
SMALL = {"engine.memtable_size": "4MiB", "engine.wal_segment_size": "4MiB"}


def noise(number):
    """Half a MiB that does not compress."""
    return random.Random(number).randbytes(MIB // 4).hex()


def fill(node):
    """Gives the free space of the node's disk to another file."""
    sizes = [0]

    def has_one_reserve():
        state = max(node.data.glob("state-*"), default=node.data)
        sizes.append((state / "RESERVE").stat().st_size)
        return (list(node.data.glob("**/RESERVE")) == [state / "RESERVE"]
                and sizes[-5:] == [sizes[-1] or None] * 5)
    wait_until(has_one_reserve, "the node has its reserve")

    def is_full():
        free = free_bytes(node)
        if has_alarm(node):
            return True
        grow(node.data / "filler", free)
        return False
    wait_until(is_full, "the disk is filled")


def free_bytes(node):
    disk = os.statvfs(node.data)
    return disk.f_bavail * disk.f_frsize


def grow(path, count):
    """Allocates in pieces, because one that fails gives all its space back."""
    with open(path, "ab") as file:
        end = file.tell() + count
        for offset in range(file.tell(), end, MIB):
            os.posix_fallocate(file.fileno(), offset, min(MIB, end - offset))


def take_the_rest(node):
    """Leaves neither free space nor a reserve."""
    for path in node.data.glob("**/RESERVE"):
        path.rename(node.data / "rest")
    wait_until(lambda: grow(node.data / "rest", free_bytes(node)) or True, "the reserve is taken")


def has_alarm(node):
    return "only reads and deletes" in str(node.status()["engine"])


def wait_for_alarm(node):
    wait_until(lambda: has_alarm(node), f"{node.id} reports its full disk",
               patience_s=PATIENCE_S / 3)


def try_put(node, key, value="v"):
    return node.request("PUT", f"/v1/kv/{key}", json.dumps({"value": value})).status


def delete(node, *ops):
    """Repeats the batch while the node waits for the moment that it needs to free its reserve."""
    wait_until(lambda: node.write("POST", "/v1/batch", json.dumps({"ops": ops})).status == 200,
               f"{node.id} deletes", patience_s=PATIENCE_S / 3)


class SmallDisks:
    def mount(self, nodes, size_mib=400):
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
            raise denied("mounts")
        subprocess.run(["mount", "--make-rprivate", "/"], check=True, timeout=PATIENCE_S)
        for node in nodes:
            node.data.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size_mib}m", "none", node.data],
                           check=True, timeout=PATIENCE_S)
        return nodes

    def tearDown(self):
        for node in self.nodes:
            if node.is_running():
                node.kill()
            if node.data.is_mount():
                subprocess.run(["umount", node.data], check=True, timeout=PATIENCE_S)
        super().tearDown()


class AnyStrategy(SmallDisks):
    def group(self, count):
        nodes = self.members(count, SMALL) if self.strategy else [self.node(SMALL)]
        for node in self.start(self.mount(nodes)):
            node.get("read-barrier")
        return nodes

    def test_another_file_fills_every_disk(self):
        nodes = self.group(3)
        nodes[0].put_all({"a1": "v", "a2": "v", "b": "v", "kept": "v"})
        for node in nodes:
            fill(node)
        for node in nodes:
            wait_for_alarm(node)
            self.assertEqual(try_put(node, "refused"), 507)
            self.assertIn("OOM", node.redis("INCR", "refused"))
        for node in nodes:
            wait_until(lambda: node.kvctl("health", "--reads", check=False).returncode == 0
                       and node.request("GET", "/v1/ready?for=reads").status == 200,
                       f"{node.id} is ready for reads")
            self.assertFalse(node.is_ready())
            self.assertIn("no-space", node.kvctl("resume", check=False).stderr)
        delete(nodes[0], {"op": "delete", "key": "b"})
        delete(nodes[-1], {"op": "delete_range", "start": "a", "end": "b"})
        nodes[-1].kill()
        wait_for_alarm(nodes[-1].start())
        self.assertEqual(try_put(nodes[-1], "refused"), 507)
        self.assertEqual([node.get_all() for node in nodes], [{"kept": "v"}] * len(nodes))
        for node in nodes:
            (node.data / "filler").unlink()
        for node in nodes:
            wait_until(lambda: try_put(node, node.id) == 200, f"{node.id} accepts writes")
        if self.strategy:
            self.check_replicas(nodes)

    def test_local_reads_go_on_when_another_file_takes_the_reserve_too(self):
        node, = self.group(1)
        node.put("kept")
        fill(node)
        wait_for_alarm(node)
        take_the_rest(node)
        node.request("DELETE", "/v1/kv/other")
        self.assertEqual(node.get("kept", "local"), "v")
        for name in ("filler", "rest"):
            (node.data / name).unlink()
        wait_until(lambda: try_put(node, "new") == 200, "the node accepts writes")

    def test_deleting_the_keys_that_filled_the_disk_brings_writes_back(self):
        node, = self.group(1)
        count = 0
        while (status := try_put(node, f"big{count:04}", noise(count))) == 200:
            count += 1
        self.assertEqual(status, 507)
        self.assertGreater(count, 100)
        wait_until(lambda: try_put(node, "big9999", noise(0)) == 507 and not node.is_ready()
                   and node.status()["node"]["disk_free_bytes"] < 64 * MIB, "the disk stays full")
        wait_for_alarm(node)
        wait_until(lambda: node.request("GET", "/v1/kv/big0000").status == 200,
                   "the node serves reads", patience_s=PATIENCE_S / 3)
        for number in range(0, count, 20):
            self.assertEqual(node.get(f"big{number:04}"), noise(number))
        delete(node, {"op": "delete_range", "start": "big0001", "end": "c"})
        wait_until(lambda: try_put(node, "new") == 200, "the node accepts writes")
        node.kill()
        self.assertEqual(node.start().wait_ready().get_all(), {"big0000": noise(0), "new": "v"})


class AnyCluster(AnyStrategy):
    def test_a_healthy_member_does_not_use_up_the_reserves_of_a_majority(self):
        nodes = self.group(3)
        leader = self.leader(nodes)
        first, second = (node for node in nodes if node is not leader)
        fill(first)
        wait_for_alarm(first)
        leader.put("kept")
        fill(second)
        wait_until(lambda: try_put(leader, "doomed") == 507, "the leader refuses new data")
        self.assertFalse(leader.is_ready())
        delete(leader, {"op": "delete", "key": "doomed"})
        (second.data / "filler").unlink()
        wait_until(lambda: try_put(leader, "new") == 200, "the leader accepts writes")
        self.assertEqual(first.get_all(), {"kept": "v", "new": "v"})


class Standalone(AnyStrategy, FieldTest):
    def test_the_wal_does_not_fill_a_small_disk(self):
        node, = self.start(self.mount([self.node({"engine.memtable_size": "4MiB"})], 200))
        node.put("kept")
        fill(node)
        wait_for_alarm(node)
        node.stop()
        take_the_rest(node)
        node.start().get("kept")
        for name in ("filler", "rest"):
            (node.data / name).unlink()
        wait_until(lambda: try_put(node, "new") == 200, "the node accepts writes")


class Raft(AnyCluster, FieldTest):
    strategy = "raft"

    def test_a_full_leader_hands_over(self):
        nodes = self.group(3)
        full = self.leader(nodes)
        fill(full)
        wait_until(lambda: self.leader(nodes) is not full, "another member leads")
        wait_until(lambda: try_put(self.leader(nodes), "new") == 200, "the cluster accepts writes")
        self.check_replicas(nodes)


class LeaderFollower(AnyCluster, FieldTest):
    strategy = "leader-follower"

    def test_a_full_leader_refuses_forwarded_data_until_another_is_promoted(self):
        nodes = self.group(3)
        fill(nodes[0])
        wait_until(lambda: try_put(nodes[1], "k") == 507, "the follower refuses new data")
        nodes[1].kvctl("cluster", "promote", nodes[1].id)
        wait_until(lambda: try_put(nodes[2], "k") == 200, "the cluster accepts writes")
        self.check_replicas(nodes)


class RaftShards(SmallDisks, ShardedFieldTest):
    def test_a_move_that_fills_its_target_can_be_cancelled(self):
        source, target = self.plan_shards(2, config=SMALL)
        self.mount([target])
        self.start(self.nodes)
        written = self.load({f"key{number}": noise(number)[:20_000] for number in range(1000)})
        slots = self.slots()
        self.move("0-8191", "shard2", "--rate", "200KiB", "--no-wait")
        wait_until(lambda: self.info(source)["copied_keys"], "the target has some keys")
        fill(target)
        wait_until(lambda: self.info(source)["problem"], "the move cannot go on")
        source.kvctl("shard", "cancel")
        self.wait_for_moves(self.nodes)
        self.assertEqual(self.slots(), slots)
        self.assertEqual(self.contents(), written)
        wait_for_alarm(target)
        (target.data / "filler").unlink()
        target.wait_ready()
        self.move("0-8191", "shard2")
        self.assertEqual(self.contents(), written)
