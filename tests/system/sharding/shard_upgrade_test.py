"""A sharded cluster is upgraded from an earlier release while slots move."""
import shutil

from upgrade.mixed_releases_test import FOURTH, PREVIOUS, SECOND, THIRD, use_release
from nodes import BUILD, kvctl, wait_until
from requirements import release
from shards import ShardedFieldTest, many


class UpgradeFieldTest(ShardedFieldTest):
    def plan_old_shards(self, count, version=SECOND):
        for node in self.plan_shards(2, count):
            use_release(node, version)
        return self.nodes

    def write_and_check(self, values, name):
        for number in range(8):
            wait_until(lambda: self.follow("PUT", f"/{name}-{number}", '{"value": "v"}').status
                       == 200, "the cluster accepts writes")
            values[f"{name}-{number}"] = "v"
        self.assertEqual(self.contents(), values)

    def upgrade_during_a_move(self, version):
        self.start(self.plan_old_shards(3, version))
        first, second = self.groups
        # The padding is copied last, and would take minutes. It keeps the move from ending early.
        padding = many(2000, "padding", size=2000)
        values = self.load(many(2000, size=200) | padding)
        # A new first shard is suspended until the others join, and logs that after two seconds.
        formed = {node: len(node.log()) for node in self.nodes}
        self.move("0-4095", "shard2", "--rate", "4KiB", "--no-wait")
        # Both groups are mixed for a while, and then only the first shard is.
        for node in (second[0], first[0], second[1], first[1], second[2], first[2]):
            group = first if node in first else second
            self.assertTrue(self.info(first[0])["moves"])
            node.stop()
            node.build = BUILD
            node.start().wait_ready()
            self.make_leader(node, group)
            self.write_and_check(values, node.id)
        first[0].kvctl("delete", "--prefix", "padding")
        values = {key: value for key, value in values.items() if key not in padding}
        self.wait_for_moves(self.nodes)
        self.assertEqual(self.slots()["shard2"], [[0, 4095], [8192, 16383]])
        self.assertEqual(self.contents(), values)
        self.assertEqual([line for node in self.nodes
                          for line in node.log()[formed[node]:].splitlines()
                          if "suspended" in line], [])
        for group in self.groups:
            self.check_replicas(group)
            self.assertEqual(len({node.status()["database"]["id"] for node in group}), 1)

        # The rules for restores now apply.
        for node in second:
            node.kill()
            node.wipe()
        for node in second:
            node.start()
        wait_until(lambda: "--accept-data-loss" in first[0].kvctl("shard", "status").stdout,
                   "the empty shard is noticed")


class RaftPreviousRelease(UpgradeFieldTest):
    def test_rolling_upgrade_from_the_previous_release_during_a_move(self):
        self.upgrade_during_a_move(PREVIOUS)


class RaftShardUpgrade(UpgradeFieldTest):
    def test_rolling_upgrade_from_the_fourth_release_during_a_move(self):
        self.upgrade_during_a_move(FOURTH)

    def test_rolling_upgrade_during_a_move(self):
        self.upgrade_during_a_move(SECOND)

    def test_rolling_upgrade_from_the_third_release_during_a_move(self):
        self.upgrade_during_a_move(THIRD)

    def test_a_new_first_shard_works_with_an_old_shard(self):
        one, two = self.plan_old_shards(1)
        one.build = BUILD
        self.start(self.nodes)
        values = self.load(many(200))
        self.move("0-4095", "shard2")
        self.move("8192-9999", "shard1")
        one.kvctl("backup", "create", self.folder / "offsite", "--name", "one")
        one.kill()
        one.wipe()
        kvctl("cluster", "restore", self.folder / "offsite/one", one.data)
        one.start().wait_ready()
        self.write_and_check(values, "restored")

    def test_backups_of_the_previous_release_are_restored_with_either_plugin(self):
        nodes = self.start(self.plan_old_shards(1))
        values = self.load(many(200))
        for node in nodes:
            node.stop()
            kvctl("backup", "create", self.folder / "offsite", "--name", node.id, "--from",
                  node.data)
        mixed = self.folder / "mixed"
        plugins = "lib/kvhost/plugins"
        shutil.copytree(BUILD / plugins, mixed / plugins)
        shutil.copy(release(SECOND) / plugins / "service-sharding.so", mixed / plugins)
        (mixed / "bin").mkdir()
        shutil.copy(BUILD / "bin/kvhost", mixed / "bin")
        for build in (BUILD, mixed):
            for node in nodes:
                node.kill()
                node.wipe()
                kvctl("cluster", "restore", self.folder / "offsite" / node.id, node.data)
                node.build = build
            self.start(nodes)
            self.assertEqual(self.contents(), values)
            self.assertEqual("advice" in self.info(nodes[0]), build == BUILD)
