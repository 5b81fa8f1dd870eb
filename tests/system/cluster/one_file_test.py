"""All members of a cluster share one configuration file."""
import socket
import subprocess

from nodes import PATIENCE_S, FieldTest


class LeaderFollower(FieldTest):
    strategy = "leader-follower"

    def share_file(self, nodes):
        for node in nodes:
            node.environment |= {"NODE": node.id, "IP": node.host}
            node.config |= {
                "node.id": "${NODE}",
                "node.data_dir": "${NODE}",
                "transport": [{"plugin": "tcp", "options.listen": "${IP}:19090"},
                              {"plugin": "http", "options.listen": "${IP}:18080"}],
                "metrics.options.listen": "${IP}:12112",
                "replication.options.listen": "${IP}:20001",
                "replication.options.advertise": "http://${IP}:18080",
                "replication.options.peers": [{"id": peer.id, "address": peer.peer_address}
                                              for peer in nodes]}
        self.assertEqual(len({node.write_config().read_text() for node in nodes}), 1)
        return nodes

    def test_the_cluster_forms_and_counts_each_member_once(self):
        nodes = self.start(self.share_file(self.members(3)))
        self.make_leader(nodes[0], nodes)
        nodes[1].put("key")
        self.assertEqual([node.status()["node"]["id"] for node in nodes],
                         ["node1", "node2", "node3"])
        nodes[2].kill()
        nodes[0].put("key", "with two of three")
        self.assertEqual(nodes[2].start().wait_ready().get("key"), "with two of three")

    def test_contradictions_are_reported(self):
        node, peer = self.share_file(self.members(2))
        own, other = node.config["replication.options.peers"]
        for peers, cause in (([own, other, own | {"address": f"{node.host}:1"}], '"node1"'),
                             ([own, other | {"address": own["address"]}], "also the address")):
            node.config["replication.options.peers"] = peers
            self.assertEqual(node.start().exit_code(), 78)
            node.wait_for_log(cause)
        del peer.environment["IP"]
        self.assertEqual(peer.start().exit_code(), 78)
        peer.wait_for_log("replication.options.listen: the environment variable IP is not set")


class Raft(LeaderFollower, FieldTest):
    strategy = "raft"


class Variables(FieldTest):
    def test_the_host_name_is_the_default_and_other_strings_stay_literal(self):
        node = self.node({"node.id": "${HOSTNAME}-$X", "security.role": [
            {"name": "r", "grants": [{"prefix": "${HOSTNAME}", "access": "read"}]}]})
        for variables, name in (({}, socket.gethostname()), ({"HOSTNAME": "given"}, "given")):
            page = subprocess.run(
                [node.build / "bin/kvhost", "--print-config", "--config", node.write_config()],
                env=variables | {"X": "x"}, capture_output=True, text=True, timeout=PATIENCE_S)
            self.assertIn(f'"{name}-$X"', page.stdout, page.stderr)
            self.assertIn('"${HOSTNAME}"', page.stdout)
