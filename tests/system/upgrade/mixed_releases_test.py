"""Clusters whose members run different releases. scripts/build-releases builds the earlier ones."""
from nodes import BUILD, PATIENCE_S, FieldTest, wait_until
from requirements import release

FIRST, SECOND, THIRD, FOURTH = "0.1.0", "0.2.0", "0.3.0", "0.4.0"
PREVIOUS = "0.5.0"
LEVEL = 7


def level(node):
    return node.status()["replication"]["feature_level"]


def use_release(node, version):
    """Leaves out the resp transport and the metrics exporter, which not every build has."""
    node.build = release(version)
    # Without optimization, recovery takes seconds of CPU time to scan a preallocated WAL segment.
    node.patience_s = 3 * PATIENCE_S
    node.config["transport"] = [one for one in node.config["transport"] if one["plugin"] != "resp"]
    del node.config["metrics.options.listen"]
    node.config["metrics.plugin"] = "none"
    return node


class MixedFieldTest(FieldTest):
    def upgrade_one_by_one(self, version, old_level):
        nodes = self.start([use_release(node, version) for node in self.members(3)])
        if old_level > 1:  # The first release does not report its level.
            wait_until(lambda: all(level(node) == old_level for node in nodes), "the level is set")
        written = {"before": "v"}
        nodes[0].put("before", ttl=3600)
        for upgraded in nodes:
            self.make_leader(nodes[(nodes.index(upgraded) + 1) % 3], nodes)
            self.assertTrue(all(level(node) == old_level for node in nodes if node.build == BUILD))
            upgraded.kill()
            upgraded.build = BUILD
            upgraded.start().wait_ready()
            for leader in nodes:
                self.make_leader(leader, nodes)
                written[f"{upgraded.id}-{leader.id}"] = "v"
                upgraded.put(f"{upgraded.id}-{leader.id}", ttl=3600)
            self.assertEqual([node.get_all() for node in nodes], [written] * 3)
        self.assertEqual([level(node.settle()) for node in nodes], [LEVEL] * 3)
        return nodes

    def check_either_release_leads(self, version):
        nodes = self.members(3)
        use_release(nodes[1], version)
        self.start(nodes)
        for turn, leader in enumerate(nodes):
            self.make_leader(leader, nodes)
            value = str(turn) * 1_000_000
            for node in nodes:
                node.put(node.id, value)
            for node in nodes:
                self.assertEqual(node.get_all(), {one.id: value for one in nodes})
        self.check_replicas(nodes)
        self.assertNotRegex(nodes[1].log(), "unknown message type|frame: expected")


class PreviousRelease:
    def test_rolling_upgrade_from_the_previous_release(self):
        self.check_replicas(self.upgrade_one_by_one(PREVIOUS, LEVEL))

    def test_the_previous_release_leads_and_follows(self):
        self.check_either_release_leads(PREVIOUS)


class Raft(PreviousRelease, MixedFieldTest):
    strategy = "raft"


class LeaderFollower(PreviousRelease, MixedFieldTest):
    strategy = "leader-follower"


class OlderReleases:
    def test_rolling_upgrade_from_the_fourth_release(self):
        self.check_replicas(self.upgrade_one_by_one(FOURTH, 6))

    def test_the_fourth_release_leads_and_follows(self):
        self.check_either_release_leads(FOURTH)

    def test_rolling_upgrade_from_the_third_release(self):
        self.check_replicas(self.upgrade_one_by_one(THIRD, 5))

    def test_rolling_upgrade_from_the_second_release(self):
        self.check_replicas(self.upgrade_one_by_one(SECOND, 4))

    def test_rolling_upgrade_from_the_first_release(self):
        nodes = self.upgrade_one_by_one(FIRST, 1)
        old = use_release(self.joiner(nodes), FIRST)
        wait_until(old.start().status, "the old node answers")
        refused = self.leader(nodes).kvctl("cluster", "add", old.id, "--address", old.peer_address,
                                           check=False)
        self.assertIn(f"requires level {LEVEL}", refused.stderr)
        self.check_replicas(nodes)

    def test_a_new_operation_waits_for_the_last_upgrade(self):
        nodes = self.members(3)
        use_release(nodes[2], FIRST)
        self.start(nodes)[0].put("key")
        self.assertIn("upgrade", nodes[0].kvctl("expire", "key", "1h", check=False).stderr)
        nodes[2].stop()
        nodes[2].build = BUILD
        nodes[2].start().wait_ready()
        for node in nodes:
            node.settle()
        nodes[0].kvctl("expire", "key", "1h")
        self.check_replicas(nodes)

    def test_the_third_release_leads_and_follows(self):
        self.check_either_release_leads(THIRD)

    def test_the_second_release_leads_and_follows(self):
        self.check_either_release_leads(SECOND)

    def test_the_first_release_leads_and_follows(self):
        self.check_either_release_leads(FIRST)


class RaftOlderReleases(OlderReleases, MixedFieldTest):
    strategy = "raft"


class LeaderFollowerOlderReleases(OlderReleases, MixedFieldTest):
    strategy = "leader-follower"
