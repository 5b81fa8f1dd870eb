"""A level above 7 rises only for a feature that is on. It exists only in builds for tests."""
import json
import os
import unittest

from mixed_releases_test import LEVEL, PREVIOUS, level, use_release
from nodes import BUILD, FieldTest, wait_until
from requirements import release
from version_test import RELEASE as CURRENT

TEST_LEVEL = 9


def with_feature(node, state):
    node.environment["KVHOST_TEST_FEATURE"] = state
    return node


class LevelFieldTest(FieldTest):
    def setUp(self):
        if not os.environ.get("KVHOST_SANITIZED") and "CMAKE_BUILD_TYPE:STRING=Release" in (
                BUILD / "CMakeCache.txt").read_text():
            raise unittest.SkipTest("a release build has no feature for tests")
        super().setUp()

    def check_returns_to(self, nodes, version):
        for node in nodes:
            shown = json.loads(node.settle().kvctl("--output", "json", "status").stdout)
            self.assertEqual(shown["node"]["oldest_release"], version)
            self.assertEqual(f"can no longer return to {PREVIOUS}" in node.log(),
                             version == CURRENT)
        if self.strategy:
            self.assertIn(f"downgrade: possible to {version} or later",
                          nodes[0].kvctl("cluster", "status").stdout)

    @staticmethod
    def restart(node, state):
        node.stop()
        node.build = BUILD
        return with_feature(node, state).start().wait_ready()


class Standalone(LevelFieldTest):
    def test_only_the_feature_ends_the_way_back(self):
        node = with_feature(self.node(), "off").start().wait_ready()
        self.check_returns_to([node], PREVIOUS)
        self.check_returns_to([self.restart(node, "on")], CURRENT)


class Raft(LevelFieldTest):
    strategy = "raft"

    def test_the_level_waits_for_the_feature_and_for_every_member(self):
        leader, follower, old = nodes = [with_feature(node, "off") for node in self.members(3)]
        self.make_leader(leader, self.start(nodes))
        self.check_returns_to(nodes, PREVIOUS)
        self.assertEqual([level(node) for node in nodes], [LEVEL] * 3)

        old.stop()
        use_release(old, PREVIOUS).start().wait_ready()
        self.restart(follower, "on").put("key")
        self.check_returns_to([leader, follower], PREVIOUS)

        self.restart(old, "off")
        wait_until(lambda: all(level(node) == TEST_LEVEL for node in nodes), "the level has risen")
        self.check_returns_to(nodes, CURRENT)
        self.restart(follower, "off")
        self.check_returns_to(nodes, CURRENT)

        old.stop()
        old.build = release(PREVIOUS)
        self.assertEqual(old.start().exit_code(), 65)
        old.wait_for_log(f"requires feature level {TEST_LEVEL}")
        old.build = BUILD
        self.assertEqual(old.start().wait_ready().get_all(), leader.get_all())


class LeaderFollower(Raft):
    strategy = "leader-follower"
