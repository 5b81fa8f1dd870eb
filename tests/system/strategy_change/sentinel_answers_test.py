"""A member's answers as a Sentinel agree with its other answers, and with Redis's."""
import time

from nodes import wait_until
from secure import RESP, Redis, SecureFieldTest, token
from sentinels import SENTINEL, as_map, with_sentinel_port

NO_FORWARDING = {"replication.options.forward": False}
ASK = ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "field")


def hosts(sentinel, question):
    return sorted(as_map(one)["ip"] for one in sentinel("SENTINEL", question, "field"))


def is_closed(client, *command):
    try:
        return client(*command or ["PING"]).startswith("IDONTKNOW")
    except ConnectionError:
        return True


class LeaderFollower(SecureFieldTest):
    strategy = "leader-follower"

    def lead(self, nodes):
        self.make_leader(self.start(nodes)[0], nodes)
        return nodes

    def test_a_sentinel_port_lists_only_the_members_whose_role_says_replica(self):
        _, _, replica = nodes = [with_sentinel_port(node) for node in self.members(3)]
        replica.config |= NO_FORWARDING
        for sentinel in map(self.connect, self.lead(nodes)):
            wait_until(lambda: hosts(sentinel, "REPLICAS") == [replica.host], "it lists that one")
            self.assertEqual(as_map(sentinel("SENTINEL", "MASTER", "field"))["num-slaves"], "1")

    def test_a_data_port_lists_every_follower_and_a_replica_serves_reads(self):
        leader, follower, replica = nodes = self.members(3)
        replica.config |= NO_FORWARDING
        leader.config["transport"][2]["options.advertise"] = "db1.example:7000"
        self.lead(nodes)
        clients = [self.keep(Redis(node.host)) for node in nodes]
        for client in clients:
            wait_until(lambda: client(*ASK) == ["db1.example", "7000"]
                       and hosts(client, "REPLICAS") == [follower.host, replica.host],
                       "it lists both followers")
            master = as_map(client("SENTINEL", "MASTER", "field"))
            self.assertEqual((master["flags"], master["num-slaves"]), ("master", "2"))
        self.assertEqual([client("ROLE")[0] for client in clients], ["master", "master", "slave"])
        wait_until(lambda: clients[2]("ROLE")[1:4] == ["db1.example", 7000, "connected"],
                   "the replica is ready")
        self.assertIn("master_host:db1.example\r\nmaster_port:7000",
                      clients[2]("INFO", "replication"))
        for number in range(50):
            clients[0]("SET", "k", number)
            self.assertEqual(
                clients[2].pipeline(("GET", "k"), ("STRLEN", "k"), ("KEYS", "*"),
                                    ("EVAL", "return redis.call('get', 'k')", 0)),
                [str(number), len(str(number)), ["k"], str(number)])
        self.assertEqual(replica.request("GET", "/v1/kv/k").status, 307)

    def test_a_demoted_leader_sends_only_its_own_clients_away(self):
        old, new, _ = nodes = self.members(3, NO_FORWARDING)
        for node in nodes:
            del node.config["replication.options.advertise"]
        writer = self.keep(Redis(self.lead(nodes)[0].host))
        self.assertEqual(writer.pipeline(("ROLE",), ("SET", "k", "v"))[1], "OK")
        self.make_leader(new, nodes)
        wait_until(lambda: writer(*ASK) == [new.host, str(RESP)], "it knows the new leader")
        # A client that arrives now may have asked a member that had not yet noticed the change.
        late = self.keep(Redis(old.host))
        self.assertRegex(late("SET", "k", "w"), "^READONLY")
        self.assertEqual(late.rest(), b"")
        time.sleep(3)
        reader = self.keep(Redis(old.host))
        for client in reader, writer:
            self.assertRegex(client("SET", "k", "w"), f"^READONLY .*the leader is {new.id}")
        self.assertEqual(writer.rest(), b"")
        # The node looks at its connections once a second.
        time.sleep(1.5)
        self.assertEqual(reader("GET", "k"), "v")

    def test_a_restarted_leader_sends_away_the_clients_that_took_it_for_the_master(self):
        old, *others = self.lead(self.members(3, NO_FORWARDING))
        old.kill()
        self.elect(others)
        old.start()
        writer = wait_until(lambda: self.keep(Redis(old.host)), "it accepts a client")
        wait_until(lambda: is_closed(writer, "SET", "k", "v"), "it closes the connection")

    def test_a_subscription_outlasts_a_long_time_without_a_leader(self):
        first, second, third = self.lead(self.members(3))
        listener = self.keep(Redis(second.host))
        wait_until(lambda: listener(*ASK) == [first.host, str(RESP)], "it knows the leader")
        listener("PSUBSCRIBE", "*")
        third.kill()
        first.kill()
        while listener.reply()[2:] != ["+sdown", f"master field {first.host} {RESP}"]:
            pass
        time.sleep(4)
        third.start()
        self.elect([second, third])
        while (event := listener.reply())[2] != "+switch-master":
            pass
        self.assertRegex(event[3], f"^field {first.host} {RESP} ({second.host}|{third.host}) ")

    def elect(self, nodes):
        wait_until(lambda: any(node.kvctl("cluster", "promote", node.id, check=False).returncode
                               == 0 for node in nodes), "a follower is promoted")

    def test_a_sentinel_port_lists_its_peers_and_a_removed_member_refuses_clients(self):
        first, second, third = self.lead([with_sentinel_port(node) for node in self.members(3)])
        sentinel, listener = (self.connect(third) for _ in range(2))
        wait_until(lambda: hosts(sentinel, "SENTINELS") == [first.host, second.host],
                   "it knows the others")
        others = sentinel("SENTINEL", "SENTINELS", "field")
        self.assertEqual({as_map(one)["port"] for one in others}, {str(SENTINEL)})
        wait_until(lambda: sentinel(*ASK) == [first.host, str(RESP)], "it names the leader")
        self.assertRegex(sentinel("SENTINEL", "CKQUORUM", "field"), "^OK")
        listener("SUBSCRIBE", "+switch-master")
        first.kvctl("cluster", "remove", third.id)
        self.assertEqual(listener.rest(), b"")
        self.assertRegex(sentinel(*ASK), "^IDONTKNOW")
        newcomer = self.keep(Redis(third.host, port=SENTINEL))
        self.assertRegex(newcomer("PING"), "^IDONTKNOW")
        self.assertEqual(newcomer.rest(), b"")
        self.assertEqual(self.keep(Redis(third.host, port=SENTINEL)).rest(), b"")
        # Jedis 2.9.0 subscribes again after a disconnect, but never after an error.
        with self.assertRaises(ConnectionError):
            self.keep(Redis(third.host, port=SENTINEL))("SUBSCRIBE", "+switch-master")
        wait_until(lambda: hosts(self.connect(first), "SENTINELS") == [second.host],
                   "the others forget it")

    def test_a_data_port_lists_the_sentinel_ports_of_the_members_that_have_one(self):
        first, second, third = self.members(3)
        self.lead([with_sentinel_port(first), second, third])
        client = self.keep(Redis(third.host))
        wait_until(lambda: sorted((as_map(one)["ip"], int(as_map(one)["port"]))
                                  for one in client("SENTINEL", "SENTINELS", "field"))
                   == [(first.host, SENTINEL), (second.host, RESP)], "it lists both")

    def test_a_new_sentinel_is_announced(self):
        first, second, _ = nodes = self.members(3)
        with_sentinel_port(first)
        listener = self.connect(self.lead(nodes)[0])
        listener("SUBSCRIBE", "+sentinel")
        second.stop()
        with_sentinel_port(second).start()
        self.assertRegex(listener.reply()[2],
                         f"^sentinel {second.host}:{SENTINEL} {second.host} {SENTINEL} @ field ")

    def connect(self, node):
        def attempt():
            client = self.keep(Redis(node.host, port=SENTINEL))
            return not is_closed(client) and client
        return wait_until(attempt, "the sentinel accepts a client")


class Raft(LeaderFollower):
    strategy = "raft"

    def elect(self, nodes):
        self.leader(nodes)


class LeaderFollowerOutage(SecureFieldTest):
    strategy = "leader-follower"

    def test_a_sentinel_port_names_the_last_leader_until_a_promotion(self):
        leader, follower, _ = self.start([with_sentinel_port(node) for node in self.members(3)])
        wait_until(lambda: not is_closed(self.keep(Redis(follower.host, port=SENTINEL))),
                   "it knows the leader")
        leader.kill()
        time.sleep(4)
        sentinel = self.keep(Redis(follower.host, port=SENTINEL))
        self.assertEqual(sentinel(*ASK), [leader.host, str(RESP)])
        for master in sentinel("SENTINEL", "MASTER", "field"), sentinel("SENTINEL", "MASTERS")[0]:
            self.assertEqual(as_map(master)["ip"], leader.host)
            self.assertIn("s_down", as_map(master)["flags"])
        self.assertIn(f"status=sdown,address={leader.host}:{RESP},", sentinel("INFO", "sentinel"))


class Standalone(SecureFieldTest):  # also under TSan
    def test_a_sentinel_port_says_what_it_is_and_serves_no_data(self):
        node = with_sentinel_port(self.secure(self.node()))
        node.config["transport"][2]["options.sentinel_name"] = "mine"
        node.start().wait_ready()
        stranger = self.keep(Redis(node.host, port=SENTINEL))
        for command in ("INFO",), ("ROLE",), ("SENTINEL", "MASTERS"), ("SUBSCRIBE", "any"):
            self.assertRegex(stranger(*command), "^NOAUTH")
        sentinel = self.keep(Redis(node.host, token("root"), port=SENTINEL))
        self.assertEqual(sentinel("ROLE"), ["sentinel", ["mine"]])
        hello = as_map(sentinel("HELLO", 2))
        self.assertEqual((hello["mode"], "role" in hello), ("sentinel", False))
        info = sentinel("INFO")
        self.assertIn("redis_mode:sentinel\r\n", info)
        self.assertIn(f"master0:name=mine,status=ok,address={node.host}:{RESP},slaves=0,"
                      "sentinels=1\r\n", info)
        self.assertNotIn("role:", info)
        self.assertEqual(sentinel("INFO", "replication"), "")
        self.assertEqual(sentinel("SENTINEL", "MYID"), node.id)
        self.assertEqual(sentinel("CLIENT", "SETNAME", "app"), "OK")
        for command in ("SET", "k", "v"), ("GET", "k"), ("MULTI",), ("FLUSHALL",), ("SHUTDOWN",):
            self.assertRegex(sentinel(*command), "^ERR unknown command .* Sentinel port")
        self.assertRegex(sentinel("SUBSCRIBE"), "^ERR wrong number of arguments")
        self.assertEqual(sentinel("SUBSCRIBE", "any"), ["subscribe", "any", 1])
        data = self.keep(Redis(node.host, token("root")))
        self.assertRegex(data("SENTINEL", "MASTERS"), "^ERR unknown command")
        self.assertIn("redis_mode:standalone", data("INFO", "server"))
