"""The strategy contract of ABI 1.3: what the validator finds, and what the host makes of it."""
import os
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from nodes import BUILD, SANITIZED, FieldTest, wait_until

BREACH = BUILD / "tests/plugins/breach/breach.so"
CHECKS = ["traits", "reserved-options", "view", "strategy-commands", "replay-log", "members",
          "common-base", "form"]
# The rule that breach.so breaks, the check that must find it, and part of its message.
BREACHES = [
    ("elects", "partition", "elected no leader"),
    ("base", "common-base", "two nodes on a common base"),
    ("role", "members", "role_changed has not reported"),
    ("reports", "members", "no fresh report"),
    ("view-peers", "members", "peers are not the two other nodes"),
    ("members", "traits", "set_members was not called"),
    ("incarnation", "traits", "two new clusters have the incarnation 7"),
    ("peers-trait", "traits", "must have KVH_TRAIT_PEERS"),
    ("view", "view", "requires a view"),
    ("last-batch", "view", "last_batch_index is 0"),
    ("option", "reserved-options", "tls_key must be a path"),
    ("tls", "reserved-options", "the file in tls_cert does not exist"),
    ("remove", "strategy-commands", "remove succeeded without"),
    ("replay", "replay-log", "requires replay_log"),
    ("form", "form", "although node3 did not answer"),
]


def shipped(name):
    file = BUILD / f"lib/kvhost/plugins/{name}.so"
    if not file.exists():
        raise unittest.SkipTest(f"this build has no {name}")
    return str(file)


def validate(file, check, **environment):
    if SANITIZED:
        raise unittest.SkipTest("the validator's time limits are not meant for sanitizers")
    return subprocess.run([BUILD / "bin/kvctl", "plugin", "validate", file, "--check", check],
                          env=os.environ | environment, text=True, capture_output=True, timeout=500)


class Conforming(FieldTest):
    def test_leader_follower_passes_every_check_through_the_wrapper(self):
        for check in CHECKS:
            done = validate(BREACH, check, BREACH_OF=shipped("leader-follower"))
            self.assertIn("1 of 1 check passed", done.stdout)

    def test_raft_passes_every_check(self):
        for check in CHECKS + ["stop-completes"]:
            done = validate(shipped("replication-raft"), check)
            self.assertIn("1 of 1 check passed", done.stdout)

    def test_an_older_strategy_is_not_held_to_the_contract(self):
        done = validate(BUILD / "tests/plugins/solo/solo.so", "replay-log")
        self.assertEqual(done.returncode, 0)
        self.assertIn("predates the contract", done.stdout)


class Breaches(FieldTest):
    def test_the_validator_finds_each_breach(self):
        wrapped = shipped("leader-follower")
        # The first five mostly wait for what never happens.
        with ThreadPoolExecutor(6) as pool:
            results = pool.map(
                lambda row: validate(BREACH, row[1], BREACH=row[0], BREACH_OF=wrapped), BREACHES)
        for (rule, _, message), done in zip(BREACHES, results):
            with self.subTest(rule):
                self.assertIn(message, done.stdout)
                self.assertNotEqual(done.returncode, 0)


class UnknownName(FieldTest):
    """raft under another name and without its JSON status."""

    strategy = "breach"

    def wrapped(self, count, rule=""):
        nodes = self.members(count, {"node.plugin_path": [str(BREACH.parent)]})
        for node in nodes:
            node.environment |= {"BREACH_OF": shipped("replication-raft"), "BREACH": rule}
        return nodes

    def test_the_view_and_the_traits_suffice(self):
        first, *others = self.start(self.wrapped(3))
        first.put("a")
        self.assertEqual(first.status()["replication"]["status"], {})
        wait_until(lambda: all(node.endpoint in first.kvctl("cluster", "check", check=False).stdout
                               for node in others), "kvctl finds all members")
        self.assertGreater(first.metric("kvhost_replication_commit_index"), 0)
        for node in others:
            node.kill()
        wait_until(lambda: "start a majority" in first.kvctl("doctor", check=False).stdout,
                   "doctor gives the advice for a strategy that elects")
        wait_until(lambda: first.metric("kvhost_replication_peer_connected") == 0, "a peer is down")
        wait_until(lambda: not first.is_ready(), "the survivor is not ready")

    def test_an_invalid_view_is_an_obstacle(self):
        node = self.wrapped(1, "view-size")[0].start()
        wait_until(lambda: "no valid view" in str(node.kvctl("health", check=False)),
                   "the node names the fault")
        node.stop()
