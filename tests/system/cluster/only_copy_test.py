"""No cluster replaces the data of a node that has never belonged to it."""
from upgrade.mixed_releases_test import THIRD, use_release
from nodes import FieldTest, wait_until

BOOTSTRAP = "replication.options.bootstrap"
DATA = {"only": "copy"}


def wait_for_reason(node, words):
    wait_until(lambda: words in str(node.request("GET", "/v1/ready?verbose").body["reasons"]),
               f"{node.id} says: {words}")


class OnlyCopyFieldTest(FieldTest):
    def holder(self):
        node = self.node().start().wait_ready()
        node.put_all(DATA)
        node.stop()
        return node

    def check_is_intact(self, node):
        node.stop()
        node.config = {name: value for name, value in node.config.items()
                       if not name.startswith("replication.")} | {"replication.plugin": "none"}
        self.assertEqual(node.start().wait_ready().get_all(), DATA)

    def start_with_misplaced_setting(self, holder, others):
        for node in (nodes := [holder, *others]):
            self.make_member(node, nodes)
        holder.config[BOOTSTRAP] = "existing"
        return [node.start() for node in nodes]


class OnlyCopy:
    def test_a_node_with_data_is_not_added(self):
        leader, = self.cluster(1)
        holder = self.make_member(self.holder(), [leader])
        holder.config[BOOTSTRAP] = "existing"
        wait_until(holder.start().status, "the node runs")
        done = leader.kvctl("cluster", "add", holder.id, "--address", holder.peer_address,
                            check=False)
        self.assertIn("holds data from outside this cluster", done.stderr)
        wait_until(lambda: holder.id not in str(leader.status()["replication"]["status"]["peers"]),
                   "the node is not listed")
        self.check_is_intact(holder)


class LeaderFollower(OnlyCopy, OnlyCopyFieldTest):
    strategy = "leader-follower"

    def test_a_node_with_data_names_its_misplaced_setting(self):
        holder = self.holder()
        self.make_member(holder, [holder]).config[BOOTSTRAP] = "existing"
        wait_for_reason(holder.start(), 'bootstrap = "new"')


class Raft(OnlyCopy, OnlyCopyFieldTest):
    strategy = "raft"

    def check_waits_for_the_holder(self, holder):
        nodes = self.start_with_misplaced_setting(holder, [self.node(), self.node()])
        for node in nodes:
            wait_for_reason(node, 'restart node1 with bootstrap = "new"')
            self.assertEqual(node.kvctl("doctor", check=False).returncode, 1)
        holder.stop()
        holder.wait_for_log("node1 holds data")
        holder.config[BOOTSTRAP] = "new"
        holder.start()
        self.assertEqual([node.wait_ready().get_all() for node in nodes], [DATA] * 3)

    def test_empty_nodes_wait_for_a_standalone_node_with_data(self):
        self.check_waits_for_the_holder(self.holder())

    def test_empty_nodes_wait_for_a_node_that_changes_its_strategy(self):
        self.strategy = "leader-follower"
        holder, = self.cluster(1)
        holder.put_all(DATA)
        holder.stop()
        del self.strategy, holder.config["replication.options.leader"]
        self.check_waits_for_the_holder(holder)


class RaftOlderReleases(OnlyCopyFieldTest):
    strategy = "raft"

    def test_the_empty_cluster_of_an_older_release_is_refused(self):
        holder, old, _ = self.start_with_misplaced_setting(
            self.holder(), [use_release(self.node(), THIRD) for _ in range(2)])
        wait_for_reason(holder, "holds data from outside this cluster")
        wait_until(lambda: "has not joined" in old.log(), "the adoption has failed")
        self.check_is_intact(holder)
