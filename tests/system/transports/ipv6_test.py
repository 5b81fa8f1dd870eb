"""Every listener and every address option works with IPv6."""
import socket

from nodes import BUILD, wait_until
from ports import free_port
from requirements import denied
from secure import Http, Redis
from security.tls_test import TlsFieldTest


class Ipv6FieldTest(TlsFieldTest):
    def free_port(self):
        try:
            socket.create_server(("::1", 0), family=socket.AF_INET6).close()
        except OSError:
            raise denied("the address ::1")
        return free_port()

    def get(self, port, path):
        return self.keep(Http("::1", port=port))("GET", path)


class Metrics(Ipv6FieldTest):
    def test_they_stay_plain_on_a_node_with_tls(self):
        port = self.free_port()
        node = self.encrypt(self.node({"metrics.options.listen": f"[::1]:{port}"}))
        self.await_ready(node.start())
        wait_until(lambda: "kvhost_" in self.get(port, "/metrics").body, "it serves the metrics")
        node.stop()


class Cluster:
    def test_all_listeners(self):
        nodes = [self.node({"history.retention": "1h"}) for _ in range(2)]
        has_etcd = (BUILD / "lib/kvhost/plugins/transport-etcd.so").exists()
        transports = ["tcp", "http", "resp"] + ["etcd"] * has_etcd
        for node in nodes:
            node.ports = {name: self.free_port() for name in transports + ["metrics", "peer"]}
            address = {name: f"[::1]:{port}" for name, port in node.ports.items()}
            node.endpoint, node.peer_address = address["tcp"], address["peer"]
            node.config |= {"metrics.options.listen": address["metrics"], "transport": [
                {"plugin": name, "options.listen": address[name]} for name in transports]}
        for node in nodes:
            self.make_member(node, nodes)
            node.config["replication.options.advertise"] = f"http://[::1]:{node.ports['http']}"
            node.start()
        for node in nodes:
            wait_until(lambda: self.get(node.ports["http"], "/v1/ready").status == 200,
                       f"{node.id} is ready")
            node.kvctl("put", "k", node.id)
            self.assertEqual(self.keep(Redis("::1", port=node.ports["resp"]))("GET", "k"), node.id)
            self.assertIn("kvhost_", self.get(node.ports["metrics"], "/metrics").body)
            if has_etcd:
                wait_until(lambda: self.get(node.ports["etcd"], "/health").status == 200,
                           f"{node.id} serves etcd's API")
        self.check_replicas(nodes)


class Raft(Cluster, Ipv6FieldTest):
    strategy = "raft"


class LeaderFollower(Cluster, Ipv6FieldTest):
    strategy = "leader-follower"
