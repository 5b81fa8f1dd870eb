"""What release 0.5.0 heals is also healed while the members run different releases."""
from bad_disks import KEYS, DiskFieldTest, disk
from nodes import wait_until
from self_replacement_test import corrupt_manifest
from two_faults_test import break_cold_block
from upgrade.mixed_releases_test import use_release


class MixedHealing:
    def mixed_cluster(self, old):
        """The first member leads, and those with the indexes `old` run 0.5.0."""
        nodes = self.members(3)
        for index in old:
            use_release(nodes[index], "0.5.0")
        self.make_leader(nodes[0], self.start(nodes))
        nodes[0].put_all(KEYS)
        for node in nodes:
            wait_until(lambda: node.status()["replication"]["feature_level"] == 7, "it can heal")
        return nodes

    def heal_second_member(self, old):
        _, victim, _ = nodes = self.mixed_cluster(old)
        break_cold_block(victim)
        wait_until(lambda: disk(victim)["rebuilds"] == 1, "it is rebuilt")
        self.assertEqual(victim.wait_ready().get_all(), KEYS)

        victim.stop()
        corrupt_manifest(victim)
        self.await_replacement(victim.start(), nodes)
        self.assertEqual(victim.get_all(), KEYS)

    def roll_back_second_member(self, old):
        leader, victim, _ = nodes = self.mixed_cluster(old)
        wait_until(lambda: (victim.data / "PULSE").exists(), "it has a pulse")
        snapshot = self.snapshot(victim, "old")
        self.await_witness(leader, victim, snapshot)
        victim.kill()
        self.restore(victim, snapshot)
        self.await_replacement(victim.start(), nodes)

    def test_an_old_member_heals_from_a_new_leader(self):
        self.heal_second_member(old=[1])

    def test_a_new_member_heals_from_an_old_leader(self):
        self.heal_second_member(old=[0, 2])

    def test_an_old_member_is_rolled_back(self):
        self.roll_back_second_member(old=[1])

    def test_a_new_member_is_rolled_back_among_old_ones(self):
        self.roll_back_second_member(old=[0, 2])


class Raft(MixedHealing, DiskFieldTest):
    strategy = "raft"


class LeaderFollower(MixedHealing, DiskFieldTest):
    strategy = "leader-follower"
