"""Kills a node after the first, the second and every further sync of a change of its key.

The syncs of raft's own log bypass the C library, so they are not among these points.
"""
import itertools
import signal

from fatal_sync import arm, with_fatal_sync
from key_change_test import SMALL_LOG, ChangeFieldTest
from keys import Key, summary, wait_for_only, with_keys
from nodes import wait_until


class Standalone(ChangeFieldTest):
    def group(self, config=None):
        node = self.members(1, SMALL_LOG)[0] if self.strategy else self.node(SMALL_LOG)
        return [with_fatal_sync(node)]

    def test_a_restart_completes_the_change(self):
        (node,), values = self.running_with_data()
        keys = []
        for syncs in itertools.count(1):
            keys = [Key(), *keys[:1]]
            arm(with_keys(node, *keys), syncs)
            node.process.send_signal(signal.SIGHUP)
            wait_until(lambda: not node.is_running()
                       or summary(node).get("needed_keys") == [keys[0].id], "the change ends")
            if node.is_running():
                break
            arm(node, 0)
            wait_for_only([node.start().wait_ready()], keys[0].id)
            self.check_hides_data([node])
            for old in keys[1:]:
                self.check_is_gone([node], bytes.fromhex(old.id))
            self.assertEqual(node.get_all(), values)
            self.write(node, values, 10)
        self.assertGreater(syncs, 8)


class Raft(Standalone):
    strategy = "raft"


class LeaderFollower(Standalone):  # release check
    strategy = "leader-follower"
