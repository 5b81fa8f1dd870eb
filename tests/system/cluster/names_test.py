"""Every dialer goes on to a name's next address while the first one drops packets."""
import ctypes
import os
import socket
import subprocess
import unittest.mock

from nodes import SUBNET, FieldTest, kvctl, wait_until
from requirements import denied, program
from secure import Redis
from security.protected_test import CLONE_NEWNET, CLONE_NEWNS, run

# The resolver prefers these to the nodes' addresses, because they are closest to 127.0.0.1.
SILENT = ["127.0.0.2", "127.0.0.3"]


class NamesFieldTest(FieldTest):
    """Runs in a network of its own, where the names node1 to node3 begin with silent addresses."""

    def setUp(self):
        iptables = program("iptables")
        if ctypes.CDLL(None).unshare(CLONE_NEWNET | CLONE_NEWNS) != 0:
            raise denied("network namespaces")
        run("ip", "link", "set", "lo", "up")
        try:
            run(iptables, "-w", "-A", "INPUT", "-d", ",".join(SILENT), "-j", "DROP")
        except subprocess.CalledProcessError:
            raise denied("iptables rules")
        super().setUp()
        hosts = self.folder / "hosts"
        hosts.write_text(f"{SILENT[0]} silent\n{SILENT[1]} silent\n" + "".join(
            f"{address} node{number}\n" for number in (1, 2, 3)
            for address in (*SILENT, f"{SUBNET}.{number}")))
        run("sh", "-ec", f"mount --make-rprivate /; mount --bind {hosts} /etc/hosts")
        self.addCleanup(run, "umount", "--lazy", "/etc/hosts")
        self.enterContext(unittest.mock.patch.dict(os.environ, RESOLV_MULTI="on"))
        self.assertIn(socket.getaddrinfo("node1", 1)[0][4][0], SILENT)


class Kvctl(NamesFieldTest):
    def test_a_node_is_reached(self):
        self.node().start().wait_ready().put("k", "value")
        self.assertEqual(kvctl("--endpoint", "node1:19090", "get", "k").stdout, "value\n")

    def test_the_error_names_a_refusal_rather_than_the_silence(self):
        for host, cause in (("node1", "Connection refused"), ("silent", "timed out")):
            failed = kvctl("--endpoint", f"{host}:19090", "--timeout", "3s", "get", "k",
                           check=False)
            self.assertIn(f"{host}:19090: {cause}", failed.stderr)

    def test_an_import_reaches_redis(self):
        node = self.node().start().wait_ready()
        server = subprocess.Popen([program("redis-server"), "--bind", node.host, "--save", "",
                                   "--protected-mode", "no", "--loglevel", "warning"])
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        source = wait_until(lambda: Redis(node.host, port=6379), "Redis is up")
        self.addCleanup(source.close)
        source("SET", "k", "value")
        kvctl("--endpoint", node.endpoint, "import", "--from", "redis://node1")
        self.assertEqual(node.get("k"), "value")


class Peers:
    def test_the_members_reach_each_other(self):
        nodes = self.members(3)
        for node in nodes:
            for peer in node.config["replication.options.peers"]:
                peer["address"] = f"{peer['id']}:20001"
        self.start(nodes)[1].put("k", "value")
        self.assertEqual([node.get("k") for node in nodes], ["value"] * 3)


class Raft(Peers, NamesFieldTest):
    strategy = "raft"


class LeaderFollower(Peers, NamesFieldTest):
    strategy = "leader-follower"
