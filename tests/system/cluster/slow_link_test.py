"""While one large value crosses a slow link, every member stays ready and serves reads."""
import concurrent.futures
import json
import random
import subprocess
import time

from nodes import BUILD, PATIENCE_S
from requirements import denied, program
from secure import Authority
from security.protected_test import MachinesFieldTest, run

# It takes twice as long as a read may wait, and as a member may lag.
VALUE_BYTES = 10 << 20


class SlowLinkFieldTest(MachinesFieldTest):
    config = {}

    def slow_cluster(self, uses_tls=False):
        """Returns the leader and the followers. Each member receives 1 MB/s."""
        tc = program("tc")
        nodes = self.members(3, {"security.allow_insecure": True} | self.config)
        if uses_tls:
            self.encrypt_peers(nodes)
        leader = self.leader(self.start(nodes))
        leader.put("small")
        for node in nodes:
            node.settle()
            try:
                run(tc, "qdisc", "add", "dev", self.port_of(node), "root", "tbf", "rate", "8mbit",
                    "burst", "16kb", "latency", "50ms")
            except subprocess.CalledProcessError:
                raise denied("the tbf queueing discipline")
        return leader, [node for node in nodes if node is not leader]

    def encrypt_peers(self, nodes):
        authority = Authority(self.folder, "peers")
        for node in nodes:
            crt, key = authority.issue(f"{node.id}-peer", node.id, f"DNS:{node.id}")
            node.config |= {"replication.options.tls_cert": str(crt),
                            "replication.options.tls_key": str(key),
                            "replication.options.tls_ca": str(authority.crt)}

    @staticmethod
    def port_of(node):
        return node.id.replace("node", "port")

    def bytes_to(self, node):
        return json.loads(run("tc", "-s", "-j", "qdisc", "show", "dev",
                              self.port_of(node)))[0]["bytes"]

    def put_large(self, node):
        """Writes from the node's own machine, whose link to the node is not slow."""
        subprocess.run([*node.wrapper, BUILD / "bin/kvctl", "--endpoint", "127.0.0.1:19090",
                        "--timeout", f"{PATIENCE_S}s", "put", "large", "-"], check=True,
                       input=random.randbytes(VALUE_BYTES), stdout=subprocess.DEVNULL,
                       timeout=2 * PATIENCE_S)

    def check_reads_during_a_put(self, writer):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            put = pool.submit(self.put_large, writer)
            while not put.done():
                for node in self.nodes:
                    for target in ("/v1/ready?for=reads&verbose",
                                   "/v1/kv/small?consistency=linearizable",
                                   "/v1/kv/small?consistency=leader"):
                        reply = node.request("GET", target)
                        self.assertEqual(reply.status, 200, f"{node.id} {target}: {reply.body}")
                time.sleep(0.2)
            put.result()
        for node in self.nodes:
            node.put("after")
        for node in self.nodes:
            node.settle()
            self.assertLess(self.bytes_to(node), 1.5 * VALUE_BYTES, f"{node.id} got it twice")


class LargeValue:
    def test_a_value_from_the_leader(self):
        leader, _ = self.slow_cluster()
        self.check_reads_during_a_put(leader)

    def test_a_value_that_a_follower_forwards_under_tls(self):
        _, followers = self.slow_cluster(uses_tls=True)
        self.check_reads_during_a_put(followers[0])


class Raft(LargeValue, SlowLinkFieldTest):
    strategy = "raft"
    # On a busy machine, copying the value can stall the leader for more than a second.
    config = {"replication.options.election_timeout": "3s"}


class LeaderFollower(LargeValue, SlowLinkFieldTest):
    strategy = "leader-follower"
