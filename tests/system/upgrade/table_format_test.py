"""Nodes write SSTables of version 2 only where no earlier release has to read them."""
from mixed_releases_test import SECOND, level, use_release
from nodes import BUILD, FieldTest, kvctl, wait_until
from shards import many


def versions(node):
    return {path.read_bytes()[8] for path in node.settle().tables()}


def rewrite(node, values):
    node.put_all(values)
    node.kvctl("flush")
    node.kvctl("compact")


class Standalone(FieldTest):
    def test_the_option_keeps_the_way_back_open(self):
        node = self.node({"engine.table_format": 1}).start().wait_ready()
        rewrite(node, values := many(2000))
        node.stop()
        del node.config["engine.table_format"]
        self.assertEqual(use_release(node, SECOND).start().wait_ready().get_all(), values)
        node.stop()

        node.build = BUILD
        self.assertEqual(node.start().wait_ready().get_all(), values)
        rewrite(node, values := many(2000, size=20))
        self.assertEqual(versions(node), {2})
        node.stop()
        kvctl("verify", node.data)
        self.assertEqual(node.start().wait_ready().get_all(), values)

    def test_the_previous_release_refuses_to_start_on_newer_tables(self):
        node = self.node().start().wait_ready()
        rewrite(node, values := many(2000))
        node.stop()
        same_data = {name: node.config[name] for name in ("node.id", "node.data_dir")}
        for _ in range(2):  # A restart writes a new MANIFEST.
            before = node.tables()
            old = use_release(self.node(same_data), SECOND).start()
            wait_until(lambda: not old.is_running() or old.is_ready(), "it has started or exited")
            self.assertEqual(old.process.poll(), 65)
            self.assertEqual(node.tables(), before)
            self.assertEqual(node.start().wait_ready().get_all(), values)
            node.stop()

    def test_leveled_can_compress_its_last_level_with_zstandard(self):
        node = self.node({"compaction.options.last_level_compression": "zstd"}).start().wait_ready()
        node.put_all(values := many(2000))
        node.kvctl("flush")
        self.assertIn("lz4", kvctl("inspect", "sst", node.settle().tables()[-1]).stdout)
        node.kvctl("compact")
        self.assertIn("zstd", kvctl("inspect", "sst", node.settle().tables()[-1]).stdout)
        self.assertEqual(node.get_all(), values)


class AnyStrategy:
    def join(self, node, nodes):
        """Adds the node, and returns once it has received a checkpoint."""
        wait_until(node.start().status, "the new node answers")
        self.leader(nodes).kvctl("cluster", "add", node.id, "--address", node.peer_address)
        nodes.append(node.wait_ready())
        wait_until(node.tables, "the tables have arrived")

    def test_checkpoints_travel_in_both_directions_during_an_upgrade(self):
        seed = use_release(self.node(), SECOND).start().wait_ready()
        rewrite(seed, values := many(2000))
        seed.stop()
        nodes = self.start([self.make_member(seed, [seed])])
        self.join(new := self.joiner(nodes), nodes)
        self.assertEqual(new.get_all(), values)

        self.make_leader(new, nodes)
        rewrite(new, values := many(2000, size=20))
        self.assertEqual(versions(new), {1})
        self.join(old := use_release(self.joiner(nodes), SECOND), nodes)
        self.assertEqual(old.get_all(), values)

        for node in (seed, old):
            node.stop()
            node.build = BUILD
            node.start().wait_ready()
        self.assertEqual([level(node.settle()) for node in nodes], [7] * 3)
        rewrite(self.leader(nodes), values := many(2000, size=30))
        self.assertIn(2, versions(self.leader(nodes)))
        self.join(last := self.joiner(nodes), nodes)
        self.assertEqual(last.get_all(), values)
        self.check_replicas(nodes)


class Raft(AnyStrategy, FieldTest):
    strategy = "raft"


class LeaderFollower(AnyStrategy, FieldTest):
    strategy = "leader-follower"
