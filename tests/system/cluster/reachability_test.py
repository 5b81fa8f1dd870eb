"""Clients reach a node that can serve them, and commands end when none can."""
import json
import signal
import subprocess

from nodes import BUILD, PATIENCE_S, FieldTest, kvctl, wait_until
from secure import HTTP, RESP, TCP, Authority, Http, Redis
from shards import ShardedFieldTest, key_in


class AnyStrategy:
    def test_commands_without_a_quorum_end_within_their_default_timeout(self):
        nodes = self.cluster(3)
        survivor = self.leader(nodes)
        survivor.put("k")
        gone = [node for node in nodes if node is not survivor]
        for node in gone:
            node.kill()
        wait_until(lambda: survivor.status()["replication"]["status"]["lacks_quorum"],
                   "the quorum is lost")
        commands = [["cluster", "remove", gone[0].id], ["cluster", "transfer-leader", gone[0].id],
                    ["cluster", "add", "new", "--address", gone[0].peer_address],
                    ["cluster", "promote", survivor.id], ["clock", "accept"],
                    ["backup", "create", self.folder / "backups"]]
        running = [subprocess.Popen([BUILD / "bin/kvctl", "--endpoint", survivor.endpoint, *words],
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                   for words in commands]
        for process in running:
            self.addCleanup(process.kill)
        # The limits for a cluster that has a leader are 60 s and more.
        codes = [process.wait(PATIENCE_S * 2 / 3) for process in running]
        self.assertNotIn(0, codes[:3])

    def test_a_watch_leaves_a_frozen_node(self):
        nodes = self.cluster(3)
        leader = self.leader(nodes)
        frozen = next(node for node in nodes if node is not leader)
        output = self.folder / "events"
        with open(output, "w") as file:
            watch = subprocess.Popen([BUILD / "bin/kvctl", "watch", "--prefix", "k", "--endpoint",
                                      f"{frozen.endpoint},{leader.endpoint}"], stdout=file)
        self.addCleanup(watch.wait)
        self.addCleanup(watch.kill)
        wait_until(lambda: leader.put("k-before") and "k-before" in output.read_text(),
                   "the watch is open")
        frozen.pause()
        self.addCleanup(frozen.process.send_signal, signal.SIGCONT)
        leader.put("k-after")
        wait_until(lambda: "k-after" in output.read_text(), "the watch has moved")

    def test_an_address_that_is_not_up_is_no_configuration_error(self):
        # Binding sends nothing, and TEST-NET-1 is not an address of any machine.
        absent = "192.0.2.1:19000"
        changes = [{"transport": [{"plugin": name, "options.listen": absent}]}
                   for name in ("tcp", "http", "resp")]
        changes += [{"metrics.options.listen": absent}, {"replication.options.listen": absent}]
        for change in changes:
            with self.subTest(change):
                node, = self.members(1)
                node.config |= change
                self.assertEqual(node.start().exit_code(), 74, node.log())


class Raft(AnyStrategy, FieldTest):
    strategy = "raft"


class LeaderFollower(AnyStrategy, FieldTest):
    strategy = "leader-follower"


class ListsOfETags(FieldTest):
    def put(self, value, **headers):
        headers = {name.replace("_", "-"): text for name, text in headers.items()}
        return self.nodes[0].request("PUT", "/v1/kv/k", json.dumps({"value": value}), headers)

    def test_a_write_needs_one_of_the_versions_in_if_match(self):
        node = self.node().start().wait_ready()
        old, version = node.put("k", "old"), node.put("k")
        refused = self.put("no", If_Match=f'"{old}", W/"{version}", "{version + 99}"')
        self.assertEqual((refused.status, refused.body["version"]), (412, version))
        tags = f'"other", "{version}", "{old}"'
        first, repeated = (self.put("x" * 100, If_Match=tags, Idempotency_Key="once")
                           for _ in range(2))
        self.assertEqual((first.status, repeated.body), (200, first.body))
        self.assertEqual(node.get("k"), "x" * 100)
        self.assertEqual(self.put("another", If_Match=tags, Idempotency_Key="once").status, 409)
        tags = {"If-Match": f'"{old}", "{first.body["version"]}"'}
        self.assertEqual(node.request("DELETE", "/v1/kv/k", headers=tags).status, 200)
        self.assertEqual(node.request("POST", "/v1/kv/k/incr", headers=tags).status, 412)

    def test_a_write_needs_none_of_the_versions_in_if_none_match(self):
        node = self.node().start().wait_ready()
        self.assertEqual(self.put("no", If_Match="*", If_None_Match='"7"').status, 412)
        version = self.put("first", If_None_Match='"7"').body["version"]
        self.assertEqual(self.put("no", If_None_Match=f'"7", W/"{version}"').status, 412)
        self.assertEqual(self.put("no", If_None_Match='"7"', Idempotency_Key="k").status, 400)
        self.assertEqual(self.put("second", If_Match="*", If_None_Match='"7"').status, 200)
        self.assertEqual(node.get("k"), "second")


class RaftTwoKindsOfPorts(ShardedFieldTest):
    def test_clients_are_sent_to_the_kind_of_port_that_they_came_from(self):
        ca = Authority(self.folder, "ca")
        self.plan_shards(2, 2)
        for node in self.nodes:
            crt, key = ca.issue(node.id, "server", f"IP:{node.host}")
            node.config |= {"security.tls.cert": str(crt), "security.tls.key": str(key)}
            plain = [one | {"options.tls": False} for one in node.config["transport"]]
            secure = [{"plugin": name, "options.listen": f"{node.host}:{port + 500}"}
                      for name, port in (("tcp", TCP), ("http", HTTP), ("resp", RESP))]
            node.config["transport"] = [plain[0], *secure, *plain[1:]]
        first = self.start(self.nodes)[0]
        key = key_in(8192, 16383)
        for tls, offset in ((None, 0), (ca.client(), 500)):
            redis = self.keep(Redis(first.host, tls=tls, port=RESP + offset))
            ports = {node[1] for slots in redis("CLUSTER", "SLOTS") for node in slots[2:]}
            self.assertEqual(ports, {RESP + offset})
            for command in (["GET", key], ["SET", key, "v"], ["INCR", key], ["WATCH", key]):
                self.assertRegex(redis(*command), f"^MOVED .*:{RESP + offset}$")
            http = self.keep(Http(first.host, tls, port=HTTP + offset))
            self.assertRegex(http("GET", f"/v1/kv/{key}").headers["Location"],
                             f"^http{'s' if tls else ''}://.*:{HTTP + offset}/")
        secure = ["--cacert", ca.crt, "--endpoint", f"{first.host}:{TCP + 500}"]
        kvctl(*secure, "put", key, "v")
        self.assertEqual(first.kvctl("get", key).stdout.strip(), "v")
        kvctl(*secure, "shard", "status", "--check")
        self.assertEqual(kvctl(*secure, "cluster", "status").stdout.count(f":{TCP + 500}"), 2)
