"""Stock Sentinel clients follow the leader through each change of a cluster."""
import time

from changes import change
from nodes import BUILD, wait_until
from secure import RESP, Authority, Redis, SecureFieldTest, bearer, token
from sentinels import Writers, as_map


class Failovers:
    def test_clients_follow_each_change(self):
        nodes = self.cluster(3)
        writers = Writers(self, "field", [f"{node.host}:{RESP}" for node in nodes])

        began = time.time()
        old, others = self.replace_leader(nodes, lambda node: node.kill())
        writers.await_writes("the leader's death", began)

        began = time.time()
        old.wipe()
        old.config["replication.options.bootstrap"] = "existing"
        old.start()
        others[0].kvctl("cluster", "replace", old.id, "--address", old.peer_address)
        old.wait_ready()
        writers.await_writes("a replaced member", began)

        began = time.time()
        self.make_leader(old, nodes)
        writers.await_writes("a transfer", began)

        if not (BUILD / "lib/kvhost/plugins/replication-raft.so").exists():
            self.assertLessEqual(writers.stop(), nodes[0].get_all().keys())
            self.skipTest("this build has no raft plugin")
        began = time.time()
        self.strategy = "raft" if self.strategy != "raft" else "leader-follower"
        for node in nodes:
            node.config.pop("replication.options.leader", None)
            self.make_member(node, nodes).write_config()
        change(nodes)
        writers.await_writes("a change of strategy", began)
        self.assertLessEqual(writers.stop(), nodes[0].get_all().keys())

    def test_the_first_sentinel_outlives_the_leader(self):
        nodes = self.cluster(3)
        self.make_leader(nodes[1], nodes)
        writers = Writers(self, "field", [f"{node.host}:{RESP}" for node in nodes])
        began = time.time()
        self.replace_leader(nodes, lambda node: node.kill())
        writers.await_writes("the leader's death", began)
        self.assertLessEqual(writers.stop(), nodes[0].get_all().keys())

    def test_a_client_that_insists_on_replicas_reads(self):
        nodes = self.cluster(3)
        writers = Writers(self, "field", [f"{node.host}:{RESP}" for node in nodes], ["node-redis"],
                          REPLICA_POOL="1")
        self.assertLessEqual(writers.stop(), nodes[0].get_all().keys())

    def test_clients_leave_a_removed_leader(self):
        removed, heir, _ = nodes = self.cluster(3)
        self.make_leader(removed, nodes)
        writers = Writers(self, "field", [f"{node.host}:{RESP}" for node in nodes])
        began = time.time()
        self.make_leader(heir, nodes)
        heir.kvctl("cluster", "remove", removed.id)
        writers.await_writes("a removed member", began)
        self.assertLessEqual(writers.stop(), heir.get_all().keys())

    def test_a_follower_names_only_a_master_that_answers(self):
        leader, follower, _ = nodes = self.cluster(3)
        self.make_leader(leader, nodes)
        client = self.keep(Redis(follower.host))
        wait_until(lambda: leader.host in client("SENTINEL", "MASTER", "field"), "it has a master")
        leader.pause()
        self.assertNotIn(leader.host, client("SENTINEL", "MASTER", "field"))
        self.assertEqual(client("PING"), "PONG")


class RaftFailovers(Failovers, SecureFieldTest):
    strategy = "raft"


class LeaderFollowerFailovers(Failovers, SecureFieldTest):
    strategy = "leader-follower"


class RaftSentinels(SecureFieldTest):
    strategy = "raft"

    def test_tls_and_a_login_without_rights(self):
        nodes = [self.secure(node) for node in self.members(3)]
        authority = Authority(self.folder, "ca")
        for node in nodes:
            crt, key = authority.issue(node.id, "server", f"IP:{node.host}")
            node.config |= {"security.tls.cert": str(crt), "security.tls.key": str(key)}
            node.tls, node.headers = authority.client(), bearer(token("root"))
        self.start(nodes)
        stranger = self.keep(Redis(nodes[0].host, tls=nodes[0].tls))
        for command in ("SENTINEL", "MASTERS"), ("SUBSCRIBE", "+switch-master"):
            self.assertIn("NOAUTH", stranger(*command))
        alice = self.keep(Redis(nodes[0].host, token("alice"), nodes[0].tls))
        self.assertEqual(as_map(alice("SENTINEL", "MASTERS")[0])["name"], "field")
        writers = Writers(self, "field", [f"{node.host}:{RESP}" for node in nodes],
                          ("redis-py", "ioredis"), SECRET=token("root"), CA=authority.crt)
        began = time.time()
        _, others = self.replace_leader(nodes, lambda node: node.kill())
        writers.await_writes("the leader's death", began)
        self.assertLessEqual(writers.stop(), others[0].get_all().keys())

    def test_addresses_events_and_a_lost_quorum(self):
        first, second, third = nodes = self.members(3)
        third.config["transport"][2]["options.advertise"] = "db3.example:7000"
        self.start(nodes)
        self.make_leader(first, nodes)
        client, listener = self.keep(Redis(second.host)), self.keep(Redis(second.host))
        ask = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "field")
        wait_until(lambda: client(*ask) == [first.host, str(RESP)]
                   and len(client("SENTINEL", "SENTINELS", "field")) == 2, "it knows the members")
        self.assertEqual({as_map(one)["ip"] for one in client("SENTINEL", "SENTINELS", "field")},
                         {first.host, "db3.example"})
        self.assertIn("is named field", client("SENTINEL", "MASTER", "mymaster"))
        self.assertIn("does not support pub/sub", client("SUBSCRIBE", "news"))
        self.assertEqual(listener("SUBSCRIBE", "+switch-master"),
                         ["subscribe", "+switch-master", 1])
        self.assertEqual(listener("PING"), ["pong", ""])
        self.assertIn("Can't execute 'get'", listener("GET", "k"))
        self.make_leader(third, nodes)
        while not (event := listener.reply())[2].endswith("db3.example 7000"):
            pass
        self.assertEqual(event[:2], ["message", "+switch-master"])
        self.assertEqual(listener("UNSUBSCRIBE"), ["unsubscribe", "+switch-master", 0])
        first.kill()
        third.kill()
        wait_until(lambda: not client(*ask), "it names no master")
        self.assertIn("s_down", as_map(client("SENTINEL", "MASTERS")[0])["flags"])
        self.assertIn("MASTERDOWN", client("SENTINEL", "MASTER", "field"))

    def test_a_follower_stands_in_for_a_leader_without_a_redis_port(self):
        leader, follower, _ = nodes = self.members(3)
        del leader.config["transport"][2]
        self.start(nodes)
        self.make_leader(leader, nodes)
        client = self.keep(Redis(follower.host))
        wait_until(lambda: client("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "field")
                   == [follower.host, str(RESP)], "it names itself")
        self.assertEqual(client("SET", "k", "v"), "OK")

    def test_the_leader_reports_a_lost_follower(self):
        leader, follower, _ = nodes = self.cluster(3)
        self.make_leader(leader, nodes)
        listener = self.keep(Redis(leader.host))
        wait_until(lambda: [as_map(one)["flags"] for one in
                            listener("SENTINEL", "REPLICAS", "field")] == ["slave"] * 2,
                   "both followers are up")
        listener("PSUBSCRIBE", "[-+]sdown")
        for event, channel in (follower.kill, "+sdown"), (follower.start, "-sdown"):
            event()
            for role in "slave", "sentinel":
                message = listener.reply()
                self.assertEqual(message[2], channel)
                self.assertRegex(message[3], f"^{role} .* {follower.host} {RESP} @ field ")

    def test_a_standalone_node_on_a_wildcard_address(self):
        node = self.node()
        node.config["transport"][2] |= {"options.listen": ":0", "options.sentinel_name": "mine"}
        address = node.start().wait_ready().status()["transports"][2]["addresses"][0]
        port = int(address.split(":")[1])
        client = self.keep(Redis(node.host, port=port))
        self.assertEqual(client("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mine"),
                         [node.host, str(port)])
