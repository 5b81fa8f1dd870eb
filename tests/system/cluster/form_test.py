"""`kvctl cluster form` founds the cluster of nodes that have bootstrap = "existing"."""
import json
from concurrent.futures import ThreadPoolExecutor

from cluster.only_copy_test import BOOTSTRAP, DATA, wait_for_reason
from upgrade.mixed_releases_test import THIRD, use_release
from nodes import PATIENCE_S, FieldTest, kvctl, wait_until


def form(node):
    return json.loads(node.kvctl("--output", "json", "cluster", "form",
                                 "--wait", f"{PATIENCE_S}s").stdout)


class FormFieldTest(FieldTest):
    def waiting(self, count, holders=()):
        """Stopped nodes. Those at the indexes `holders` have been standalone and hold DATA."""
        nodes = [self.node() for _ in range(count)]
        for index in holders:
            nodes[index].start().wait_ready().put_all(DATA)
            nodes[index].stop()
        for node in nodes:
            self.make_member(node, nodes).config[BOOTSTRAP] = "existing"
        return nodes

    def assert_refused(self, node, words):
        def is_refused():
            done = node.kvctl("cluster", "form", "--wait", "1ms", check=False)
            self.assertNotEqual(done.returncode, 0, done.stdout)
            print(done.stderr)
            return words in done.stderr
        wait_until(is_refused, f"{node.id} says: {words}")


class Form:
    def test_concurrent_commands_form_one_cluster_that_then_stays(self):
        nodes = [node.start() for node in self.waiting(3)]
        for node in nodes:
            wait_for_reason(node, "kvctl cluster form")
        with ThreadPoolExecutor(6) as pool:
            answers = list(pool.map(form, nodes * 2))
        self.assertEqual({one["bootstrap_node"] for one in answers if one["formed"]}, {"node1"})
        nodes[2].put_all(DATA)
        self.assertEqual([form(node.wait_ready()) for node in nodes], [{"formed": False}] * 3)
        self.assertEqual([node.get_all() for node in nodes], [DATA] * 3)

        # A majority that has lost its data cannot form a second cluster.
        for node in nodes:
            node.kill()
        for node in nodes[:2]:
            node.wipe()
            node.start()
        self.assert_refused(nodes[0], "node3")
        nodes[2].start()
        self.assert_refused(nodes[0], "kvctl cluster replace node1")

    def test_the_only_node_with_data_founds_the_cluster(self):
        nodes = [node.start() for node in self.waiting(3, holders=(1, 2))]
        wait_for_reason(nodes[2], "kvctl cluster form")
        self.assert_refused(nodes[0], "node2 and node3 already hold data")
        nodes[1].stop()
        nodes[1].wipe()
        nodes[1].start()
        self.assertEqual(form(nodes[0]),
                         {"formed": True, "bootstrap_node": "node3", "has_data": True})
        self.assertEqual([node.wait_ready().get_all() for node in nodes], [DATA] * 3)

    def test_an_empty_node_that_may_bootstrap_yields_to_the_data(self):
        empty, holder = self.waiting(2, holders=(1,))
        empty.config[BOOTSTRAP] = "new"
        holder.start()
        self.assertEqual(form(empty.start()),
                         {"formed": True, "bootstrap_node": "node2", "has_data": True})
        self.assertEqual(empty.wait_ready().get_all(), DATA)

    def test_the_node_with_the_data_is_not_left_out(self):
        *empty, holder = nodes = self.waiting(3, holders=(2,))
        for node in empty:
            wait_until(self.make_member(node, empty).start().status, "the empty node runs")

        def form_all():
            return kvctl("--endpoint", ",".join(node.endpoint for node in nodes), "cluster", "form",
                         "--wait", "2s", check=False)
        self.assertIn(f"{holder.endpoint} does not answer", form_all().stderr)
        member, holder.config = holder.config, {
            name: value for name, value in holder.config.items() if "replication" not in name}
        holder.start().wait_ready()
        self.assertIn("is a standalone node, so its data would be left out", form_all().stderr)
        holder.stop()
        holder.config = member
        wait_until(holder.start().status, "the node with the data runs")
        self.assertIn("node3 at", form_all().stderr)
        # The nodes notice it themselves, once the node with the data has contacted them.
        if self.strategy == "leader-follower":  # A raft node greets its peers before it answers.
            wait_until(lambda: "node3" in empty[0].log(), "it has contacted the first node")
        self.assert_refused(empty[0], "the lists must match")
        for node in empty:
            node.stop()
            wait_until(self.make_member(node, nodes).start().status, "the corrected node runs")
        wait_until(lambda: "from the data of node3" in form_all().stdout, "the cluster forms")
        self.assertEqual(empty[0].wait_ready().get_all(), DATA)

    def test_an_empty_cluster_is_called_empty(self):
        node, _ = [node.start() for node in self.waiting(2)]
        self.assertIn("It is empty", node.kvctl("cluster", "form").stdout)

    def test_a_misconfigured_peer_is_named(self):
        node, peer = self.waiting(2)
        node.start()
        correct = peer.config
        more = [*correct["replication.options.peers"], {"id": "node9", "address": f"{peer.host}:9"}]
        slips = [("peers", more, "the lists must match"), ("cluster_id", "other", "cluster_id")]
        if self.strategy == "leader-follower":
            slips.append(("leader", "node2", "the option `leader`"))
        for option, value, words in slips:
            peer.config = correct | {f"replication.options.{option}": value}
            wait_until(peer.start().status, "the peer runs")
            self.assert_refused(node, words)
            peer.stop()
        peer.config = correct
        self.assertTrue(form(peer.start())["formed"])


class Raft(Form, FormFieldTest):
    strategy = "raft"

    def test_the_strategies_reject_each_other_on_one_port(self):
        node, other = self.waiting(2)
        other.config["replication.plugin"] = "leader-follower"
        other.start()
        self.assert_refused(node.start(), "does not speak the raft peer protocol")
        self.assert_refused(other, "it may be using raft")


class LeaderFollower(Form, FormFieldTest):
    strategy = "leader-follower"


class OlderReleases:
    def test_an_old_peer_is_named(self):
        node, old = self.waiting(2)
        use_release(old, THIRD).start()
        self.assert_refused(node.start(), "node2 runs a release without `kvctl cluster form`")
        self.assert_refused(old, "of node2 lacks this command")


class RaftOlderReleases(OlderReleases, FormFieldTest):
    strategy = "raft"


class LeaderFollowerOlderReleases(OlderReleases, FormFieldTest):
    strategy = "leader-follower"
