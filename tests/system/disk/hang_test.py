"""A node whose syncs hang is not ready and does not lead, until they return."""
import contextlib
import threading

from bad_disks import DiskFieldTest, disk, doctor, slow_syncs
from nodes import wait_until

FOR_EVER_S = 600


def is_ready_for_reads(node):
    return node.request("GET", "/v1/ready?for=reads").status == 200


def write_in_background(node):
    def write():
        with contextlib.suppress(OSError):
            node.request("PUT", "/v1/kv/stuck", '{"value": "v"}')
    threading.Thread(target=write, daemon=True).start()


class HangFieldTest(DiskFieldTest):
    def expect_hang(self, node):
        wait_until(lambda: "the disk hangs" in node.log(), f"{node.id} notices the hang")
        self.assertFalse(node.is_ready())
        self.assertFalse(is_ready_for_reads(node))
        self.assertEqual(node.metric("kvhost_disk_hanging"), 1)
        code, found = doctor(node)
        self.assertNotEqual(code, 0)
        self.assertIn("kernel's log", found["hang"])

    def expect_recovery(self, nodes):
        for node in nodes:
            node.wait_ready().put("after")
            self.assertEqual(node.metric("kvhost_disk_hanging"), 0)
        wait_until(lambda: "hang" not in doctor(*nodes)[1], "the finding is gone")


class Standalone(HangFieldTest):
    def test_a_hanging_sync(self):
        node = self.node().start().wait_ready()
        self.assertFalse((node.data / "PULSE").exists())
        with slow_syncs(node, FOR_EVER_S):
            write_in_background(node)
            self.expect_hang(node)
        self.expect_recovery([node])


class Hangs:
    def hang_leader(self, is_busy):
        leader, *others = nodes = self.filled_cluster()
        with slow_syncs(leader, FOR_EVER_S):
            if is_busy:
                write_in_background(leader)
            self.expect_hang(leader)
            self.assertNotEqual(leader.status()["replication"]["role"], "leader")
            if self.strategy == "leader-follower":
                wait_until(lambda: "promote" in doctor(others[0])[1].get("hang", ""),
                           "doctor advises a promotion")
                others[0].kvctl("cluster", "promote", others[0].id)
            self.leader(others).put("meanwhile")
            self.assertIsNot(self.leader(nodes), leader)
        self.expect_recovery(nodes)
        self.check_replicas(nodes)

    def test_an_idle_leader(self):
        self.hang_leader(is_busy=False)

    def test_a_busy_leader(self):
        self.hang_leader(is_busy=True)


class OtherHangs:
    def test_a_follower(self):
        leader, follower, _ = nodes = self.filled_cluster()
        with slow_syncs(follower, FOR_EVER_S):
            leader.put("meanwhile")
            self.expect_hang(follower)
            wait_until(lambda: disk(leader)["hanging_members"] == [follower.id], "the leader knows")
            self.assertTrue(leader.is_ready())
        self.expect_recovery(nodes)

    def test_all_members_still_serve_reads(self):
        nodes = self.filled_cluster()
        with contextlib.ExitStack() as stack:
            for node in nodes:
                stack.enter_context(slow_syncs(node, FOR_EVER_S))
            wait_until(lambda: all(disk(node)["hangs"] for node in nodes), "all members hang")

            # An election needs a sync, so it blocks reads if the leader was the first to hang.
            def is_honest(node):
                can_read = node.request("GET", "/v1/kv/key0").status == 200
                return not node.is_ready() and is_ready_for_reads(node) == can_read
            wait_until(lambda: all(map(is_honest, nodes)), "readiness says who serves reads")
        self.expect_recovery(nodes)


class RaftHangs(Hangs, HangFieldTest):
    strategy = "raft"


class LeaderFollowerHangs(Hangs, HangFieldTest):
    strategy = "leader-follower"


class RaftOtherHangs(OtherHangs, HangFieldTest):
    strategy = "raft"


class LeaderFollowerOtherHangs(OtherHangs, HangFieldTest):
    strategy = "leader-follower"
