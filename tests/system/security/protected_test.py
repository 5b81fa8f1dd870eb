"""Protected mode. Each node gets a network namespace, and the test is one more machine."""
import ctypes
import os
import subprocess

from nodes import BUILD, PATIENCE_S, wait_until
from requirements import denied
from secure import FORBIDDEN, Client, Http, Redis, SecureFieldTest, Tcp, token

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000


def run(*command):
    return subprocess.run(list(map(str, command)), check=True, capture_output=True, text=True,
                          timeout=PATIENCE_S).stdout


class MachinesFieldTest(SecureFieldTest):
    def setUp(self):
        if ctypes.CDLL(None).unshare(CLONE_NEWNET | CLONE_NEWNS) != 0:
            raise denied("network namespaces")
        super().setUp()
        hosts = self.folder / "hosts"
        hosts.write_text("127.0.0.1 localhost\n" + "".join(
            f"10.78.0.{number} node{number}\n" for number in range(1, 5)))
        run("sh", "-ec", f"mount --make-rprivate /; mount --bind {hosts} /etc/hosts;"
            "ip link add switch type bridge; ip address add 10.78.0.100/24 dev switch;"
            "ip link set switch up")
        self.addCleanup(run, "umount", "--lazy", "/etc/hosts")

    def node(self, config=None):
        node = super().node(config)
        number = len(self.nodes)
        holder = subprocess.Popen(["unshare", "--net", "sleep", "1000"])
        self.addCleanup(holder.wait)
        self.addCleanup(holder.kill)
        wait_until(lambda: os.readlink(f"/proc/{holder.pid}/ns/net")
                   != os.readlink("/proc/self/ns/net"), "the namespace exists")
        node.wrapper = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]
        node.host, node.peer_address = f"10.78.0.{number}", f"{node.id}:20001"
        run("sh", "-ec", f"ip link add port{number} type veth peer name eth0 netns {holder.pid};"
            f"ip link set port{number} master switch up")
        run(*node.wrapper, "sh", "-ec", f"ip address add {node.host}/24 dev eth0;"
            "ip link set eth0 up; ip link set lo up")
        for transport, port in zip(node.config["transport"], (19090, 18080, 16380)):
            transport["options.listen"] = f":{port}"
        node.config["metrics.options.listen"] = ":12112"
        return node

    @staticmethod
    def local_kvctl(node, *arguments, port=19090):
        return subprocess.run([*node.wrapper, BUILD / "bin/kvctl", "--endpoint",
                               f"127.0.0.1:{port}", *arguments], capture_output=True, text=True,
                              timeout=2 * PATIENCE_S)


class Transports(MachinesFieldTest):
    def start_line(self, line):
        node = self.node()
        directory = self.folder / node.id
        directory.mkdir()
        return node.launch(*line.split(), cwd=directory)

    def test_the_start_line_of_a_single_node(self):
        node = self.start_line("-data-dir ./data -http-addr :8080 -tcp-addr :9090")
        wait_until(lambda: self.local_kvctl(node, "put", "k", "v", port=9090).returncode == 0,
                   "it serves loopback")
        reply = self.keep(Http(node.host, port=8080))("GET", "/k")
        self.assertEqual(reply.status, 403)
        self.assertRegex(reply.body, "security.authenticator.*allow_insecure")

    def test_the_start_lines_of_a_cluster(self):
        nodes = [self.start_line(line) for line in (
            "-node-id node1 -replication-addr :10001 -peers node2:10002 -quorum-size 2",
            "-node-id node2 -replication-addr :10002 -peers node1:10001 -quorum-size 2")]
        wait_until(lambda: self.local_kvctl(nodes[0], "put", "k", "v", port=9090).returncode == 0,
                   "both nodes store a write")
        wait_until(lambda: self.local_kvctl(nodes[1], "get", "k", port=9090).stdout == "v\n",
                   "the second node reads it")

    def test_other_machines_need_a_login_or_allow_insecure(self):
        node = self.node()
        node.config["transport"][0]["options.listen"] = "[::]:19090"
        node.start().wait_ready()
        self.assertEqual(self.local_kvctl(node, "put", "k", "v").returncode, 0)
        self.assertEqual(self.local_kvctl(node, "status").returncode, 0)
        self.assertIn("node1", run(*node.wrapper, "curl", "-sf", "127.0.0.1:18080/v1/status"))
        http = self.keep(Http(node.host))
        for path in ("/k", "/v1/kv", "/v1/status", "/v1/stats", "/v1/lsm", "/v1/plugins"):
            self.assertEqual(http("GET", path).status, 403, path)
        self.assertRegex(self.keep(Redis(node.host))("SHUTDOWN"), "^DENIED .*allow_insecure")
        self.assertEqual(self.keep(Tcp(node.host)).greeting[0], FORBIDDEN)
        node.wait_for_log("protected mode")
        node.stop()
        node.start("--set", "security.allow_insecure=true").wait_ready()
        self.assertEqual(node.get("k"), "v")
        node.stop()
        self.secure(node).start().wait_ready()
        self.assertEqual(self.keep(Redis(node.host, token("root")))("GET", "k"), "v")
        node.wait_for_log("credentials cross the network unencrypted")


class Peers:
    def test_the_replication_port_admits_only_known_peers(self):
        nodes = self.start(self.members(2))
        stranger = self.keep(Client(nodes[0].host, 20001))
        stranger.socket.sendall(b"GET /kvhost/hello HTTP/1.1\r\nHost: h\r\n\r\n")
        self.assertRegex(stranger.rest(), b"^(HTTP/1.1 401|$)")
        wait_until(lambda: "refused a connection from 10.78.0.100" in nodes[0].log(), "it logs")
        nodes[0].wait_for_log("peers are not authenticated")

        joiner = self.joiner(nodes).start()
        wait_until(lambda: self.local_kvctl(nodes[0], "put", "k", "v").returncode == 0, "it writes")
        wait_until(lambda: "listening for peers" in joiner.log(), "the new node runs")
        wait_until(lambda: any(self.local_kvctl(node, "cluster", "add", joiner.id, "--address",
                                                joiner.peer_address).returncode == 0
                               for node in nodes), "the node is added")
        wait_until(lambda: self.local_kvctl(joiner, "get", "k").stdout == "v\n", "it has the data")

        code, text = self.check_config(self.secure(joiner))
        self.assertEqual(code, 78)
        self.assertRegex(text, "without logging in. Set tls_ca.*allow_insecure")


class RaftPeers(Peers, MachinesFieldTest):
    strategy = "raft"


class LeaderFollowerPeers(Peers, MachinesFieldTest):
    strategy = "leader-follower"
