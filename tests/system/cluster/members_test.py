"""Members with different releases or limits must not diverge or block each other."""
import json

from nodes import FieldTest, wait_until


def level(node):
    return node.status()["replication"]["feature_level"]


class Members:
    def test_the_smallest_limit_applies(self):
        nodes = self.members(3, {"engine.max_value_size": "1KiB"})
        nodes[0].config["engine.max_value_size"] = "1MiB"
        self.make_leader(self.start(nodes)[0], nodes)
        wait_until(lambda: "different on node2, node3" in nodes[0].log(), "it is logged")
        reply = nodes[0].write("PUT", "/large", json.dumps({"value": "x" * 2000}))
        self.assertEqual(reply.status, 413)
        self.assertIn("on member node2", reply.body["detail"])
        self.assertRegex(nodes[0].kvctl("doctor", check=False).stdout, "!! +limits")
        nodes[0].put("small")
        self.check_replicas(nodes)

    def test_a_member_with_a_lowered_limit_catches_up(self):
        nodes = self.cluster(3)
        self.make_leader(nodes[0], nodes)
        nodes[2].stop()
        nodes[0].put("large", "x" * 6_000_000)
        nodes[2].config["engine.max_value_size"] = "1KiB"
        nodes[2].start().wait_ready()
        self.check_replicas(nodes)

    def test_the_feature_level_rises_and_is_remembered(self):
        nodes = self.cluster(3)
        self.assertEqual([level(node.settle()) for node in nodes], [7] * 3)
        for node in nodes:
            node.kill()
        nodes[2].start()
        self.assertEqual(wait_until(lambda: level(nodes[2]), "it answers"), 7)
        nodes[2].kill()
        (nodes[2].data / "LEVEL").write_text("kvhost-level 1\n9\n")
        self.assertEqual(nodes[2].start().exit_code(), 65)


class Raft(Members, FieldTest):
    strategy = "raft"


class LeaderFollower(Members, FieldTest):
    strategy = "leader-follower"
