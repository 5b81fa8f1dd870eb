"""Node.settle() returns when a node's background work has ended, so nothing here polls after it."""
import fcntl
import os
from concurrent.futures import ThreadPoolExecutor, wait

from nodes import PATIENCE_S, FieldTest
from upgrade.mixed_releases_test import FOURTH, LEVEL, level, use_release


class SettleStandalone(FieldTest):
    def test_only_the_live_tables_remain(self):
        node = self.node().start().wait_ready()
        node.put("unflushed")
        self.assertEqual(node.settle().tables(), [])
        for number in range(8):
            node.put_all({f"key{key}": str(number) * 1000 for key in range(500)})
            node.kvctl("flush")
        tables = node.settle().tables()
        self.assertLess(len(tables), 8)
        self.assertEqual(len(tables), node.status()["engine"]["tables"])

    def test_it_waits_while_stderr_is_blocked(self):
        reader, writer = os.pipe()
        self.addCleanup(os.close, reader)
        self.addCleanup(os.close, writer)
        size = fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ)
        os.write(writer, bytes(size))
        node = self.node().start(stderr=writer).wait_ready()
        with ThreadPoolExecutor() as pool:
            settling = pool.submit(node.settle)
            self.assertFalse(wait([settling], timeout=1.5).done)
            os.read(reader, size)
            settling.result(PATIENCE_S)
        os.set_blocking(reader, False)
        # This is the last line that precedes readiness. The line "ready" may follow the request.
        self.assertIn(b"resp: listening", os.read(reader, size))


class Members:
    def test_the_level_has_risen_and_the_log_is_applied(self):
        nodes = self.cluster(3)
        self.assertEqual([level(node.settle()) for node in nodes], [LEVEL] * 3)
        leader = self.leader(nodes)
        late, other = (node for node in nodes if node is not leader)
        late.kill()
        leader.put_all({f"key{number}": "v" * 1000 for number in range(2000)})
        self.assertEqual(late.start().wait_ready().settle().get("key1999", "local"), "v" * 1000)

        leader.kill()
        other.kill()
        with self.assertRaisesRegex(AssertionError, "waiting for the replication log"):
            late.settle({"Request-Timeout": "3"})


class BesideRelease:
    def test_an_older_member_holds_the_level_back(self):
        *current, old = nodes = self.members(3)
        use_release(old, FOURTH)
        self.start(nodes)
        self.assertEqual([level(node.settle()) for node in current], [6, 6])
        with self.assertRaisesRegex(AssertionError, "a release without the command"):
            old.settle()


class RaftSettle(Members, FieldTest):
    strategy = "raft"


class LeaderFollowerSettle(Members, FieldTest):
    strategy = "leader-follower"


class RaftSettleBesideRelease(BesideRelease, FieldTest):
    strategy = "raft"


class LeaderFollowerSettleBesideRelease(BesideRelease, FieldTest):
    strategy = "leader-follower"
