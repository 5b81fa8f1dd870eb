"""A wrong clock must not destroy data."""
import time

from nodes import FieldTest, kvctl, wait_until

HOUR = 3600
YEAR = 365 * 24 * HOUR


def wait_for_skew(node, seconds):
    wait_until(lambda: abs(node.metric("kvhost_clock_skew_seconds") - seconds) < 30,
               f"{node.id} reports a skew of {seconds} s")


class Standalone(FieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node()
        self.one.shift_clock(0)
        self.one.start().wait_ready()
        self.one.put("lease", ttl=HOUR)

    def test_a_leap_is_reported_and_not_followed(self):
        node = self.one
        node.shift_clock(YEAR)
        node.put("other")
        self.assertEqual(node.get("lease"), "v")
        in_an_hour = int(time.time()) + HOUR
        self.assertEqual(node.redis("EXPIREAT", "other", in_an_hour), ":1")
        self.assertEqual(node.get("other"), "v")
        wait_for_skew(node, YEAR)
        self.assertRegex(node.kvctl("doctor", check=False).stdout, r"!! +clock .* ahead")
        wait_until(lambda: "clock skew" in node.log(), "the skew is logged")

        node.shift_clock(0)
        self.assertEqual(node.redis("SET", "k", "v", "EXAT", in_an_hour), "+OK")
        wait_for_skew(node, 0)
        node.stop()
        node.start().wait_ready()
        self.assertEqual(set(node.get_all()), {"lease", "other", "k"})

    def test_correcting_a_backward_step_is_not_a_leap(self):
        self.one.shift_clock(-YEAR)
        wait_for_skew(self.one, -YEAR)
        self.one.shift_clock(0)
        wait_for_skew(self.one, 0)
        self.assertEqual(self.one.get("lease"), "v")

    def test_downtime_counts(self):
        self.one.stop()
        self.one.shift_clock(2 * HOUR)
        self.assertIsNone(self.one.start().wait_ready().get("lease"))

    def test_accepting_a_leap_and_going_back_resurrects_nothing(self):
        node = self.one
        node.put("hidden", "old")
        version = node.put("plain")
        node.kvctl("flush")
        # No compaction removes a key that has only just expired and lies beside a live one.
        # These writes have no request ids, whose records would be long overdue.
        for key, ttl in (("hidden", YEAR - 60), ("long", 2 * YEAR)):
            reply = node.request("PUT", f"/{key}", f'{{"value":"v","ttl":{ttl}}}')
            self.assertEqual(reply.status, 200)
        node.shift_clock(YEAR)
        node.kvctl("clock", "accept")
        self.assertEqual(node.get_all(), {"plain": "v", "long": "v"})
        node.shift_clock(0)
        wait_for_skew(node, -YEAR)
        self.assertIn("clock rewind", node.kvctl("clock", "accept", check=False).stderr)
        self.assertNotEqual(kvctl("clock", "rewind", node.data, check=False).returncode, 0)
        backup = self.folder / "offsite/b"
        node.kvctl("backup", "create", backup.parent, "--name", backup.name)
        self.assertIn("is a backup", kvctl("clock", "rewind", backup, check=False).stderr)
        kvctl("backup", "verify", backup)
        node.stop()
        kvctl("clock", "rewind", node.data)
        node.start().wait_ready()
        self.assertEqual(node.get_all(), {"plain": "v", "long": "v"})
        self.assertEqual(node.redis("SET", "k", "v", "EXAT", int(time.time()) + HOUR), "+OK")
        self.assertEqual(node.get("k"), "v")
        self.assertGreater(node.put("plain"), version)


class ClusterClocks:
    def setUp(self):
        super().setUp()
        self.all = self.members(3)
        for node in self.all:
            node.shift_clock(0)
        self.start(self.all)
        self.all[0].put("lease", ttl=HOUR)

    def test_one_wrong_clock_does_not_spread(self):
        wrong = next(node for node in self.all if node is not self.leader(self.all))
        self.check_replicas(self.all)
        wrong.stop()
        wrong.shift_clock(2 * HOUR)
        wrong.start().wait_ready()
        self.assertEqual(wrong.get("lease", "linearizable"), "v")
        self.assertEqual(wrong.get("lease", "local"), "v")
        wait_for_skew(wrong, 2 * HOUR)
        self.make_leader(wrong, self.all)
        wrong.put("other")
        self.assertEqual([node.get("lease") for node in self.all], ["v"] * 3)

    def test_a_leap_is_followed_when_a_majority_shares_it(self):
        leader = self.leader(self.all)
        leader.shift_clock(YEAR)
        wait_for_skew(leader, YEAR)
        leader.put("other")
        self.assertEqual([node.get("lease") for node in self.all], ["v"] * 3)
        next(node for node in self.all if node is not leader).shift_clock(YEAR)
        wait_until(lambda: not any(node.get("lease") for node in self.all), "the lease expires")

    def test_downtime_counts(self):
        for node in self.all:
            node.kill()
            node.shift_clock(2 * HOUR)
        self.start(self.all)
        self.assertEqual([node.get("lease") for node in self.all], [None] * 3)


class Raft(ClusterClocks, FieldTest):
    strategy = "raft"


class LeaderFollower(ClusterClocks, FieldTest):
    strategy = "leader-follower"
