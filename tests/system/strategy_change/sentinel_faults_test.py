"""Every stock Sentinel client writes again after the loss of the leader, which it asks first."""
import sys
import time

from secure import RESP, SecureFieldTest
from sentinels import SENTINEL, Writers, commands, with_sentinel_port

# An operator needs longer for a promotion than clients wait before they slow their retries down.
PROMOTION_DELAY_S = 8


class Faults:
    port = RESP

    def check(self, event, cause, config=None, clients=None):
        nodes = self.members(3, config)
        if self.port == SENTINEL:
            nodes = [with_sentinel_port(node) for node in nodes]
        self.make_leader(self.start(nodes)[0], nodes)
        writers = Writers(self, "field", [f"{node.host}:{self.port}" for node in nodes],
                          clients)
        began = time.time()
        cause(nodes)
        pauses = writers.await_writes(event, began)
        print(f"{type(self).__name__}, {event}:", *(f"{client} {pause:.1f} s"
              for client, pause in pauses.items()), file=sys.__stdout__)
        self.assertLessEqual(writers.stop(), self.leader(nodes[1:]).get_all().keys())
        nodes[0].kill()

    def lose_leader(self, nodes, stop):
        def stop_and_wait(node):
            stop(node)
            time.sleep(PROMOTION_DELAY_S if self.strategy == "leader-follower" else 0)
        self.replace_leader(nodes, stop_and_wait)

    def test_a_killed_leader(self):
        self.check("killed", lambda nodes: self.lose_leader(nodes, lambda node: node.kill()))

    def test_a_frozen_leader(self):
        self.check("frozen", lambda nodes: self.lose_leader(nodes, lambda node: node.pause()))

    def test_a_removed_leader(self):
        def remove(nodes):
            self.make_leader(nodes[1], nodes)
            nodes[1].kvctl("cluster", "remove", nodes[0].id)
            time.sleep(4)  # The removed member names the last leader for three seconds.
        self.check("removed", remove)

    def test_a_demoted_leader_that_does_not_forward(self):
        self.check("demoted", lambda nodes: self.make_leader(nodes[1], nodes),
                   {"replication.options.forward": False}, commands())


class RaftDataPort(Faults, SecureFieldTest):
    strategy = "raft"


class LeaderFollowerDataPort(Faults, SecureFieldTest):
    strategy = "leader-follower"


class RaftSentinelPort(Faults, SecureFieldTest):
    strategy, port = "raft", SENTINEL


class LeaderFollowerSentinelPort(Faults, SecureFieldTest):
    strategy, port = "leader-follower", SENTINEL
