"""Kills nodes after the first, the second and every further sync of a change.

The syncs of raft's own log bypass the C library, so they are not among these points.
"""
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from changes import EXAMPLE, LEADER_FOLLOWER, NONE, RAFT, ChangeFieldTest, command, state
from fatal_sync import arm, with_fatal_sync
from nodes import wait_until


class CrashFieldTest(ChangeFieldTest):
    def node(self, config=None):
        node = with_fatal_sync(super().node(config))
        # Loading plugins is most of what a start costs.
        del node.config["transport"][2:], node.config["metrics.options.listen"]
        node.config["metrics.plugin"] = "none"
        return node

    def settled_strategy(self):
        """Repeats the command only for a member that has missed the commit."""
        states = [state(node) for node in self.nodes]
        if len({one["strategy"] for one in states}) > 1:
            command(self.nodes, "--wait", "3s")
        elif not any(one["sealed"] or one["forming"] for one in states):
            return all(node.is_ready() for node in self.nodes) and states[0]["strategy"]
        time.sleep(0.2)

    def restart_after_crash(self, victims, ended):
        """Returns whether a victim has died. The others die with it."""
        while all(node.is_running() for node in victims):
            if ended.wait(0.01) and all(node.is_running() for node in victims):
                return False
        for node in victims:
            node.kill()
            self.assertEqual(node.exit_code(), -9)
            arm(node, 0)
        self.restart(victims)
        return True

    def restart(self, victims):
        for node in victims:
            node.start()

    def change_with_crash(self, strategy, victims, syncs):
        self.configure(self.nodes, strategy, bootstrap="existing" if self.nodes[1:] else "new")
        for node in victims:
            arm(node, syncs)
        ended = threading.Event()
        with ThreadPoolExecutor() as pool:
            crash = pool.submit(self.restart_after_crash, victims, ended)
            try:
                if command(self.nodes, "--wait", "3s").returncode != 0:
                    wait_until(self.settled_strategy, f"the crash at sync {syncs} is overcome")
                for node in victims:
                    arm(node, 0)
                wait_until(self.settled_strategy, "a node that was dying has started again")
            finally:
                ended.set()
            return crash.result()

    def enumerate(self, tour, count, choose_victims):
        nodes = self.running(tour[-1], count)
        database, data = nodes[0].status()["database"], {}
        installed = self.installed_checkpoints()
        self.old, points, unfinished = tour[-1], dict.fromkeys(tour, 0), set(tour)
        while unfinished:
            new = tour[(tour.index(self.old) + 1) % len(tour)]
            # Only the log has this write.
            nodes[0].put(key := f"key{len(data)}")
            data[key] = "v"
            has_crashed = self.change_with_crash(new, choose_victims(), points[new] + 1)
            self.old = wait_until(self.settled_strategy, "the members run one strategy")
            points[new] += has_crashed
            if self.old == new and not has_crashed:
                unfinished.discard(new)
            self.check_serves(nodes, self.old)
            for node in nodes:
                self.assertLessEqual(data.items(), node.get_all().items())
                self.assertEqual(node.status()["database"], database)
            self.assertEqual(self.installed_checkpoints(), installed)
            print("crashes so far:", points, file=sys.__stdout__, flush=True)
        self.assertGreater(min(points.values()), 10)


class LeaderWithRaft(CrashFieldTest):  # release check
    def test_every_sync(self):
        self.enumerate([RAFT, LEADER_FOLLOWER], 3, lambda: [self.leader(self.nodes)])


class FollowerWithRaft(CrashFieldTest):  # release check
    def test_every_sync(self):
        self.enumerate([RAFT, LEADER_FOLLOWER], 3,
                       lambda: [self.nodes[self.nodes.index(self.leader(self.nodes)) - 1]])


class AllMembersWithRaft(CrashFieldTest):  # release check
    def test_every_sync(self):
        self.enumerate([RAFT, LEADER_FOLLOWER], 3, lambda: self.nodes)


class SoleNodeWithRaft(CrashFieldTest):  # release check
    def restart(self, victims):
        """Before the commit, a node with a log asks for its old section."""
        node, new = victims[0].start(), self.strategy
        wait_until(lambda: not node.is_running() or node.status(), "the node starts or refuses")
        if not node.is_running():
            self.assertIn(f'Start the node with plugin = "{self.old}"', node.log()[-600:])
            self.start(self.configure(victims, self.old))
            self.configure(victims, new)

    def test_every_sync(self):
        self.enumerate([RAFT, EXAMPLE, LEADER_FOLLOWER, NONE], 1, lambda: self.nodes)
