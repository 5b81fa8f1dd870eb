"""After the machines get new addresses, no answer of a member names an old one."""
import json
import re

from nodes import kvctl, wait_until
from secure import Redis
from security.protected_test import MachinesFieldTest, run
from shards import key_in

ETCD = 12379
ADDRESS = r"10\.78\.0\.\d+"


def hosts_in(answer):
    return set(re.findall(ADDRESS, json.dumps(answer)))


class RenumberFieldTest(MachinesFieldTest):
    """The nodes listen on all interfaces, so only their peers' files say where they are."""

    def node(self, config=None):
        node = super().node(config)
        node.peer_address = f"{node.host}:20001"
        node.config["security.allow_insecure"] = True
        return node

    def make_member(self, node, members):
        super().make_member(node, members)
        node.config["replication.options.listen"] = ":20001"
        return node

    def renumber(self, groups):
        for node in self.nodes:
            node.stop()
        for number, node in enumerate(self.nodes, 11):
            node.host = f"10.78.0.{number}"
            node.peer_address = f"{node.host}:20001"
            run(*node.wrapper, "sh", "-ec",
                f"ip address flush dev eth0; ip address add {node.host}/24 dev eth0")
        for group in groups:
            for node in group:
                self.make_member(node, group)

    def wait_for_hosts(self, ask, nodes, what):
        hosts = {node.host for node in nodes}
        wait_until(lambda: print(what, found := hosts_in(ask())) or found == hosts,
                   f"{what} names {hosts}")


class Renumbered:
    def node(self, config=None):
        node = super().node(config)
        node.config["history.retention"] = "1h"
        node.config["transport"].append({"plugin": "etcd", "options.listen": f":{ETCD}"})
        return node

    def renumbered_cluster(self, config=None):
        nodes = self.cluster(3, config)
        self.leader(nodes).put("k")
        self.renumber([nodes])
        leader = self.leader(self.start(nodes))
        return nodes, leader, [node for node in nodes if node is not leader]

    def test_clients_get_the_new_addresses(self):
        nodes, leader, followers = self.renumbered_cluster({"replication.options.forward": False})
        for node in followers:
            redis = self.keep(Redis(node.host))
            self.wait_for_hosts(lambda: redis("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "field"),
                                [leader], "Sentinel")
            self.wait_for_hosts(lambda: node.request("PUT", "/v1/kv/k", '{"value":"v"}')
                                .headers["Location"], [leader], "the redirect")
            self.wait_for_hosts(lambda: node.request("POST", "/v3/cluster/member/list", "{}",
                                                     port=ETCD).body, nodes, "etcd's member list")
            self.wait_for_hosts(lambda: kvctl("--endpoint", f"{node.host}:19090", "cluster",
                                              "status").stdout, nodes, "kvctl")

    def test_a_leader_names_itself_as_its_peers_do(self):
        nodes = self.members(3)
        for node in nodes:
            node.config["replication.options.address"] = node.peer_address
        leader = self.leader(self.start(nodes))
        run(*leader.wrapper, "ip", "address", "add", "10.78.0.77/24", "dev", "eth0")
        redis = self.keep(Redis("10.78.0.77"))
        self.wait_for_hosts(lambda: redis("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "field"),
                            [leader], "Sentinel")

    def test_the_status_has_no_old_address(self):
        nodes, _, _ = self.renumbered_cluster()
        for node in nodes:
            self.wait_for_hosts(lambda: [node.host, node.status()["replication"]], nodes,
                                f"the status of {node.id}")

    def test_a_new_member_can_take_an_old_address(self):
        nodes, leader, followers = self.renumbered_cluster()
        joiner = self.joiner(nodes)
        joiner.host = f"10.78.0.{nodes.index(followers[0]) + 1}"
        run(*joiner.wrapper, "ip", "address", "add", f"{joiner.host}/24", "dev", "eth0")
        for machine in ([], *(node.wrapper for node in nodes)):
            run(*machine, "ip", "neighbour", "flush", "all")
        joiner.start().wait_for_log("listening for peers")
        added = self.local_kvctl(leader, "cluster", "add", joiner.id, "--address",
                                 f"{joiner.host}:20001")
        self.assertEqual(added.returncode, 0, added.stderr)
        self.assertEqual(joiner.get("k"), "v")


class Raft(Renumbered, RenumberFieldTest):
    strategy = "raft"


class LeaderFollower(Renumbered, RenumberFieldTest):
    strategy = "leader-follower"


class RaftShards(RenumberFieldTest):
    strategy = "raft"

    def start_shards(self, first, second):
        for name, group, options in (
                ("one", first, {"initial_shards": ["two"]}),
                ("two", second, {"first_shard": [f"{node.host}:19090" for node in first]})):
            for node in group:
                node.config["replication.options.cluster_id"] = name
                node.config["service"] = [{"plugin": "sharding", "options": options | {
                    "cluster": "field", "shard": name, "advertise": [
                        f"{transport}={node.host}:{port}" for transport, port in
                        (("tcp", 19090), ("http", 18080), ("resp", 16380))]}}]
        self.start(first + second)

    def test_redirects_name_the_new_addresses(self):
        groups = [self.members(2), self.members(2)]
        self.start_shards(*groups)
        self.renumber(groups)
        self.start_shards(*groups)
        for node in self.nodes:
            redis = self.keep(Redis(node.host))
            self.wait_for_hosts(lambda: redis("CLUSTER", "SLOTS"), self.nodes, "CLUSTER SLOTS")
        moved = self.keep(Redis(groups[0][0].host))("GET", key_in(8192, 16383))
        self.assertIn(hosts_in(moved), [{node.host} for node in groups[1]])
