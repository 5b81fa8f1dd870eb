"""`doctor` names the address that a renumbering or a copied file has left wrong."""
import json
import re

from cluster.replace_test import InitFieldTest
from nodes import SUBNET, FieldTest, kvctl, wait_until


def problems(nodes, check):
    endpoints = ",".join(node.endpoint for node in nodes)
    report = kvctl("--endpoint", endpoints, "--output", "json", "doctor", check=False).stdout
    return " ".join(f"{one['found']}: {one['remedy']}"
                    for one in json.loads(report or '{"findings": []}')["findings"]
                    if one["check"] == check)


class LeaderFollower(FieldTest):
    strategy = "leader-follower"

    def move(self, node, nodes, informed):
        """Gives the node another address for its peers, which only `informed` learn."""
        node.peer_address = f"{node.host}:20002"
        node.config["replication.options.listen"] = node.peer_address
        for other in informed:
            self.make_member(other, nodes)

    def test_old_peers_everywhere(self):
        nodes = self.cluster(3)
        self.assertEqual(problems(nodes, "addresses"), "")
        for node in nodes:
            node.stop()
            self.move(node, nodes, [])
        for node in nodes:
            node.start()
        wait_until(lambda: re.search(
            rf"node1 is at {nodes[0].peer_address}, but node2, node3 look for it at "
            rf"{nodes[0].host}:20001: .*`peers`", problems(nodes, "addresses")), "it names node1")

    def test_an_old_entry_that_does_not_break_the_link(self):
        nodes = first, second, _ = self.cluster(3)
        for node in first, second:
            node.stop()
        self.move(first, nodes, [second])
        self.start([first, second])
        wait_until(lambda: "but node3 looks for it" in problems(nodes, "addresses"),
                   "it names node3")


class Raft(LeaderFollower):
    strategy = "raft"


class Sentinels(FieldTest):
    strategy = "leader-follower"

    def test_members_that_describe_the_cluster_differently(self):
        nodes = first, second, third = self.members(3)
        for node in first, second:
            node.config["transport"][2] |= {"options.advertise": "db1.example:7000"}
        second.config["transport"][2]["options.sentinel_name"] = "other"
        third.config["transport"][2] = {"plugin": "sentinel",
                                        "options.listen": f"{third.host}:26380"}
        found = problems(self.start(nodes), "sentinel")
        for text in ("node1, node2 advertise the same address db1.example:7000",
                     "other on node2", "the Sentinel port is missing on node1, node2",
                     "node3 has a Sentinel port but no Redis port"):
            self.assertIn(text, found)


class RaftCertificates(InitFieldTest):
    def test_renewed_certificates_name_the_new_hosts(self):
        old, new = ([f"{SUBNET}.{first + n}" for n in range(3)] for first in (1, 11))
        written = self.init("--hosts", ",".join(old), "--base-port", 21000)
        nodes = [self.launch(one) for one in written]
        self.until(nodes[0], "put", "key", "value")
        for node, one, host in zip(nodes, written, new):
            node.stop()
            one["tcp"] = f"{host}:21001"
        for config in self.directory.glob("*/node.toml"):
            config.write_text(re.sub(rf"{SUBNET}\.(\d):", rf"{SUBNET}.1\1:", config.read_text()))
        nodes = [self.launch(one) for one in written]
        wait_until(lambda: "cert renew DIR --hosts" in self.root(
            nodes[0], "doctor", check=False).stderr, "doctor names the way out")
        for hosts in new[:2], [*new[:2], "host:1"]:
            self.assertEqual(kvctl("cert", "renew", self.directory, "--hosts", ",".join(hosts),
                                   check=False).returncode, 64)
        for _ in range(2):
            kvctl("cert", "renew", self.directory, "--hosts", ",".join(new))
        for node in nodes:
            node.stop()
            node.start()
        self.until(nodes[2], "get", "key")
        kvctl("init", self.directory, "--add-node", "--hosts", f"{SUBNET}.14")
        self.assertIn(f"{new[0]}:21004", (self.directory / "node4/node.toml").read_text())
