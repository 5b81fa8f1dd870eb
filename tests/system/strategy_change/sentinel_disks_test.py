"""Sentinel sends no client to a member whose disk hangs."""
from disk.bad_disks import slow_syncs
from nodes import wait_until
from secure import Redis, SecureFieldTest
from sentinels import SENTINEL, Writers, as_map, with_sentinel_port

FOR_EVER_S = 600


class LeaderFollower(SecureFieldTest):
    strategy = "leader-follower"

    def sentinel_cluster(self):
        nodes = [with_sentinel_port(node)
                 for node in self.members(3, {"replication.options.forward": False})]
        self.make_leader(self.start(nodes)[0], nodes)
        return nodes

    def ask(self, node, *command):
        return self.keep(Redis(node.host, port=SENTINEL))(*command)

    def test_clients_leave_a_leader_that_hangs(self):
        leader, successor, _ = nodes = self.sentinel_cluster()
        writers = Writers(self, "field", [f"{node.host}:{SENTINEL}" for node in nodes])
        with slow_syncs(leader, FOR_EVER_S):
            wait_until(lambda: self.ask(leader, "PING").startswith("IDONTKNOW"), "it refuses")
            if self.strategy == "leader-follower":
                wait_until(lambda: successor.kvctl("cluster", "promote", successor.id, check=False)
                           .returncode == 0, "a follower is promoted")
            writers.await_writes("the hang", 0)
        self.assertLessEqual(writers.stop(), self.leader(nodes).get_all().keys())
        wait_until(lambda: self.ask(leader, "PING") == "PONG", "it accepts clients again")

    def test_a_replica_that_cannot_serve_reads_is_down(self):
        leader, healthy, hung = self.sentinel_cluster()

        def links():
            listed = self.ask(healthy, "SENTINEL", "REPLICAS", "field")
            return isinstance(listed, list) and {
                one["ip"]: (one["flags"], one["master-link-status"]) for one in map(as_map, listed)}
        up = {healthy.host: ("slave", "ok"), hung.host: ("slave", "ok")}
        wait_until(lambda: links() == up, "both replicas are up")
        with slow_syncs(hung, FOR_EVER_S):
            leader.put("meanwhile")
            wait_until(lambda: links() == up | {hung.host: ("s_down,slave,disconnected", "err")},
                       "one is down")
            self.assertIn("master_link_status:down",
                          self.keep(Redis(hung.host))("INFO", "replication"))
        wait_until(lambda: links() == up, "it is up again")


class Raft(LeaderFollower):
    strategy = "raft"
