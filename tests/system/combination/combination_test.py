"""Features in combination: a secure cluster serves all transports during random operator actions.

KVHOST_COMBINATION_SEED selects the order of the actions and their members. With an odd seed, the
cluster begins on the previous release. Each action runs once, and further rounds follow until
KVHOST_COMBINATION_SECONDS have passed. After each action, every transport must read and write on
every member. Load.finish() and shut_down() list the checks, which run before each restore and at
the end.
"""
import json
import os
import random
import time
import unittest
import warnings
from collections import Counter

from combination_actions import ACTIONS, ActionsFieldTest
from upgrade.mixed_releases_test import SECOND
from requirements import release

SEED = int(os.environ.get("KVHOST_COMBINATION_SEED", 1))
SECONDS = float(os.environ.get("KVHOST_COMBINATION_SECONDS", 0))


class Combination:
    def previous_release(self):
        try:
            return release(SECOND)
        except unittest.SkipTest as skip:
            self.skips.append(skip)
            return None

    def begin(self):
        previous = SEED % 2 and self.previous_release()
        for node in self.group:
            if previous:
                node.build = previous
            else:
                self.use_this_release(node)
        self.start(self.group)
        self.start_load(["http", "tcp", "resp"])
        for node in self.group:
            node.config["replication.options.bootstrap"] = "existing"
        self.load.wait_for_progress()
        if previous:
            self.step("upgrade_release")
        self.login = self.load.login = self.add_stored_user("shop")
        self.load.add("etcd")

    def step(self, action):
        self.run_action(action)
        self.load.wait_for_progress()

    def check_audit_logs(self):
        for path in self.folder.glob("*-audit.*"):
            text = path.read_text()
            self.assertNotIn(self.login[1], text)
            for line in text.splitlines():
                self.assertIn("event", json.loads(line))

    def test_random_actions_under_load(self):
        # A client that fails to connect or to log in leaves its socket to the garbage collector.
        warnings.simplefilter("ignore", ResourceWarning)
        self.random, self.began = random.Random(SEED), time.monotonic()
        self.steps, self.backups = [], []
        try:
            self.begin()
            while True:
                for action in self.random.sample(ACTIONS, len(ACTIONS)):
                    self.step(action)
                if time.monotonic() - self.began >= SECONDS:
                    break
            self.shut_down()
            self.check_audit_logs()
        except Exception as error:
            raise AssertionError(f"KVHOST_COMBINATION_SEED={SEED}: {self.steps}") from error
        finally:
            successes = Counter()
            for load in self.loads:
                for (transport, _), counts in load.successes.items():
                    successes[transport] += sum(counts.values())
            print("successes:", dict(successes))
            print("errors:", dict(sum((load.errors for load in self.loads), Counter())))
        if self.skips:
            raise self.skips[0]


class Raft(Combination, ActionsFieldTest):
    strategy = "raft"


class LeaderFollower(Combination, ActionsFieldTest):
    strategy = "leader-follower"
