"""Shards that were restored from backups, in the right way and in wrong ways, or were removed."""
import json

from nodes import kvctl, wait_until
from shards import MOVING, ShardedFieldTest, key_in, many


class RaftBackups(ShardedFieldTest):
    def back_up(self, name):
        made = self.nodes[0].kvctl("--output", "json", "shard", "checkpoint", name)
        for one in json.loads(made.stdout)["checkpoints"]:
            kvctl("backup", "create", self.folder / name, "--name", one["shard"], "--from",
                  one["path"])

    def restore(self, node, name):
        node.kill()
        node.wipe()
        kvctl("cluster", "restore", self.folder / name / f"shard{self.nodes.index(node) + 1}",
              node.data)

    def test_one_set_restores_the_cluster_and_an_older_backup_is_suspended(self):
        one, two = self.shards()
        values = self.load(many(1000))
        self.back_up("old")
        self.move("0-4095", "shard2")
        self.move("16000-16383", "shard1")
        self.back_up("new")
        slots = self.slots()
        self.load({"later": "v"})

        def is_count_refused():
            done = kvctl("--endpoint", one.endpoint, "--timeout", "1s", "count", check=False)
            self.assertRegex(done.stderr, "is suspended|deadline-exceeded")
            return "is suspended" in done.stderr

        for stale, key in ((two, key_in(16383)), (one, MOVING)):
            self.restore(stale, "old")
            stale.start()
            wait_until(lambda: "is suspended" in stale.log(), "the stale shard stops serving")
            self.assertRegex(stale.redis("SET", key, 1), "^-(CLUSTERDOWN|MOVED)")
            wait_until(is_count_refused, "count names the suspension")
            self.assertIn("older than a move", one.kvctl("shard", "status").stdout)
            self.assertNotEqual(self.move("0-16383", "shard2", check=False).returncode, 0)
            for node in self.nodes:
                self.restore(node, "new")
            self.start(self.nodes)
            self.assertEqual((self.slots(), self.contents()), (slots, values))
        self.move("0-99", "shard1")
        self.assertEqual(self.contents(), values)

    def test_shards_that_are_older_than_an_added_shard_are_suspended(self):
        one, two = self.shards()
        values = self.load(many(100))
        self.back_up("old")
        three, = self.add_shard()
        self.move("8000-8999", "shard3")
        for node in (one, two):
            self.restore(node, "old")
        for node, key in ((one, key_in(8000)), (two, key_in(8999))):
            node.start()
            wait_until(lambda: "is suspended" in node.log(), "only shard3 serves the moved slots")
            self.assertRegex(node.redis("SET", key, 1), "^-CLUSTERDOWN")
        status = json.loads(one.kvctl("--output", "json", "shard", "status").stdout)["shards"]
        self.assertEqual(["keys" in shard for shard in status], [False, False, True])

        refused = one.kvctl("shard", "remove", "shard3", check=False)
        self.assertIn("stop its nodes", refused.stderr)
        three.kill()
        one.kvctl("shard", "remove", "shard3")
        for node in (one, two):
            node.wait_ready()
        self.assertEqual(self.contents(), values)

    def test_all_nodes_of_a_removed_shard_say_so(self):
        one, = self.shards(1)
        removed = self.add_shard(3)
        one.kvctl("shard", "remove", "shard2")
        for node in removed:
            wait_until(lambda: "not a member" in self.info(node)["problem"], f"{node.id} knows")

    def test_a_removed_shard_is_not_ready_and_serves_no_slots_of_its_backup(self):
        one, two, three = self.shards(3)
        self.back_up("old")
        one.kvctl("shard", "rebalance", "--without", "shard3")
        one.kvctl("shard", "remove", "shard3")
        wait_until(lambda: "not a member" in three.kvctl("health", check=False).stdout,
                   "the removed shard is not ready")
        self.move("0-16383", "shard2")
        wait_until(lambda: two.host in three.redis("GET", MOVING), "its redirects are current")
        one.kvctl("shard", "add", three.endpoint)
        three.wait_ready()

        one.kvctl("shard", "remove", "shard3")
        self.restore(three, "old")
        three.start()
        wait_until(lambda: "not a member" in three.kvctl("health", check=False).stdout,
                   "the stale shard stops serving")
        self.assertIn(two.host, three.redis("SET", key_in(16383), 1))
