"""Fixed slots: how a sharded cluster forms, redirects and merges ranges."""
import json
import os
import signal
import struct
import subprocess

from nodes import PATIENCE_S, kvctl, wait_until
from secure import Redis, Tcp
from shards import ShardedFieldTest, key_in, slot_of

LOW, HIGH = key_in(0, 8191), key_in(8192, 16383)
WRONG_SHARD = 39


class RaftRedirects(ShardedFieldTest):  # also under TSan
    def test_resp_follows_the_rules_of_redis_cluster(self):
        one, two = self.shards()
        redis = self.keep(Redis(one.host))
        moved = f"MOVED {slot_of(HIGH)} {two.host}:16380"
        self.assertEqual(
            redis.pipeline(("SET", LOW, 1), ("SET", HIGH, 2), ("INCR", LOW), ("INCR", HIGH),
                           ("GET", LOW), ("GET", HIGH), ("GET", LOW), ("APPEND", HIGH, 1),
                           ("WATCH", HIGH), ("EVAL", "return 1", 1, HIGH)),
            ["OK", moved, 2, moved, "2", moved, "2", moved, moved, moved])
        other = key_in(0, 8191, "other")
        for command in (("MSET", LOW, 1, other, 2), ("MGET", LOW, other), ("DEL", LOW, HIGH),
                        ("RENAME", LOW, other), ("EVAL", "return 1", 2, LOW, other)):
            self.assertRegex(redis(*command), "^CROSSSLOT", command)
        self.assertRegex(redis.pipeline(("MULTI",), ("SET", LOW, 9), ("SET", other, 9),
                                        ("EXEC",))[-1], "^CROSSSLOT")
        self.assertIn("same slot", redis("EVAL", "redis.call('set', KEYS[1], 9) "
                                         "redis.call('set', ARGV[1], 9)", 1, LOW, other))
        # A redirect for a key that the client does not know would be followed forever.
        for script in ("return redis.call('get', ARGV[1])", "redis.pcall('set', ARGV[1], 9)"):
            for keys in ((1, LOW), (0,)):
                call = ("EVAL", script, *keys, HIGH)
                self.assertRegex(redis(*call), "^ERR .*has not declared")
                self.assertRegex(redis.pipeline(("MULTI",), call, ("EXEC",))[-1],
                                 "^ERR .*has not declared")
        self.assertEqual(redis.pipeline(("GET", LOW), ("GET", other)), ["2", None])
        self.assertEqual(redis("MSET", f"{{{LOW}}}a", 1, f"{{{LOW}}}b", 2), "OK")
        self.assertEqual(redis("SELECT", 1), "ERR SELECT is not allowed in cluster mode")
        self.assertEqual(redis("MOVE", LOW, 1), "ERR a sharded cluster has only key space 0")
        self.assertEqual(redis.pipeline(("READONLY",), ("FLUSHALL",), ("DBSIZE",)), ["OK", "OK", 0])

        slots = redis("CLUSTER", "SLOTS")
        self.assertEqual([[first, last, *node[:2]] for first, last, node in slots],
                         [[0, 8191, one.host, 16380], [8192, 16383, two.host, 16380]])
        self.assertEqual(redis("CLUSTER", "MYID"), slots[0][2][2])
        self.assertEqual([shard[1] for shard in redis("CLUSTER", "SHARDS")],
                         [[0, 8191], [8192, 16383]])
        self.assertRegex(redis("CLUSTER", "NODES"), r"myself,master - 0 0 1 connected 0-8191\n")
        self.assertIn("cluster_state:ok", redis("CLUSTER", "INFO"))
        self.assertIn("cluster_enabled:1", redis("INFO", "cluster"))
        self.assertEqual(redis("CLUSTER", "KEYSLOT", "123456789"), 12739)
        self.assertIn("kvctl shard", redis("CLUSTER", "MEET", "127.0.0.1", 1))

    def test_http_and_tcp_name_the_owner(self):
        one, two = self.shards()
        for method, target in (("PUT", f"/v1/kv/{HIGH}"), ("GET", f"/{HIGH}?consistency=local"),
                               ("DELETE", f"/{HIGH}"), ("POST", f"/v1/kv/{HIGH}/incr")):
            reply = one.request(method, target, '{"value": "v"}' if method == "PUT" else None)
            self.assertEqual((reply.status, reply.body["code"], reply.headers["Location"]),
                             (307, "wrong-shard", f"http://{two.host}:18080{target}"))
        ops = [{"op": "put", "key": key, "value": "v"} for key in (LOW, key_in(0, 8191, "other"))]
        reply = one.request("POST", "/v1/batch", json.dumps({"ops": ops}))
        self.assertEqual(reply.status, 400)
        self.assertIn("must have the same slot", reply.body["detail"])
        one.put(LOW)
        two.put(HIGH)
        page = one.request("GET", "/v1/kv")
        self.assertEqual(([row["key"] for row in page.body["items"]], page.body["shard"],
                          page.headers["Kvhost-Shard"]), ([LOW], "shard1", "shard1"))
        self.assertEqual(two.request("GET", "/v1/count").body["shard"], "shard2")
        failed = one.request("PUT", f"/{LOW}", '{"value": "v"}', {"If-None-Match": "*"})
        self.assertEqual(failed.status, 412)

        tcp = self.keep(Tcp(one.host))
        code, message = tcp.get(HIGH)
        self.assertEqual(code, WRONG_SHARD)
        self.assertIn(f"tcp={two.host}:".encode(), message)
        keys = b"".join(struct.pack("<I", len(key)) + key.encode() for key in (LOW, HIGH))
        self.assertIn(b"same slot", tcp(0x10, struct.pack("<I", 2) + keys)[1])

    def test_kvctl_routes_and_merges(self):
        one, two, three = self.shards(3)
        values = self.load({f"{kind}/{i:04}": str(i) for kind in "ab" for i in range(1500)})
        self.assertEqual(self.contents(), values)
        self.assertEqual(three.kvctl("count").stdout, "3000\n")
        self.assertTrue(all(800 < len(node.get_all()) < 1200 for node in self.nodes))
        self.assertEqual(two.kvctl("scan", "--keys-only").stdout.split(), sorted(values))
        self.assertEqual(
            two.kvctl("scan", "--keys-only", "--reverse", "--prefix", "a/", "--limit",
                      1100).stdout.split(), [f"a/{i:04}" for i in range(1499, 399, -1)])
        two.kvctl("delete", "--prefix", "a/")
        self.assertEqual(one.kvctl("count").stdout, "1500\n")
        for node in self.nodes:
            node.kvctl("incr", "counter")
        self.assertEqual(one.kvctl("get", "counter").stdout, "3\n")

        batch = self.folder / "batch.json"
        for second, message in (({"op": "delete", "key": HIGH}, "same slot"),
                                ({"op": "delete_range", "start": "b"}, "spans all shards")):
            batch.write_text(json.dumps({"ops": [{"op": "delete", "key": LOW}, second]}))
            self.assertIn(message, one.kvctl("batch", batch, check=False).stderr)
        self.assertIn("--shard is missing", one.kvctl("watch", check=False).stderr)
        version = json.loads(one.kvctl("--output", "json", "put", "{t}a", "v").stdout)["version"]
        for node in self.nodes:
            watched = node.kvctl("watch", "--prefix", "{t}", "--from", version - 1, "--count", 1)
            self.assertEqual(watched.stdout, f"{version}\tput\t{{t}}a\tv\n")

        self.check_replicas(self.nodes)
        group = kvctl("--endpoint", f"{two.endpoint},{one.endpoint}", "--output", "json", "cluster",
                      "status")
        self.assertEqual([member["node"] for member in json.loads(group.stdout)], [two.id])

        three.kill()
        for command in (["scan"], ["count"], ["export", "-"]):
            failed = one.kvctl(*command, check=False)
            self.assertEqual((failed.returncode, failed.stdout), (2, ""))
            self.assertIn("shard shard3", failed.stderr)
        status = json.loads(one.kvctl("--output", "json", "shard", "status").stdout)["shards"]
        self.assertEqual([(shard["id"], shard["slots"], shard["reachable"]) for shard in status],
                         [("shard1", [[0, 5461]], True), ("shard2", [[5462, 10922]], True),
                          ("shard3", [[10923, 16383]], False)])


class RaftFailures(ShardedFieldTest):
    def test_shards_serve_and_redirect_while_the_first_is_down(self):
        one, two, three = self.shards(3)
        one.kill()
        two.kill()
        two.start().wait_ready()
        two.put(key_in(5462, 10922))
        self.assertIn(f"{three.host}:16380", two.redis("GET", key_in(16383)))
        wait_until(lambda: two.metric("kvhost_shard_problem") == 1, "the metric shows the problem")
        self.assertIn("cannot report to the first shard", self.info(two)["problem"])
        one.start()
        wait_until(lambda: two.metric("kvhost_shard_problem") == 0, "the problem has ended")

    def test_redirects_follow_a_new_leader_and_a_lost_quorum_is_clusterdown(self):
        self.shards(2, 3, {"node.request_timeout": "1s"})
        first, second = self.groups
        self.leader(second).kill()
        leader = self.leader(second)
        wait_until(lambda: leader.host in first[0].redis("GET", HIGH), "the redirect is current")
        wait_until(lambda: "slave,fail" in first[0].redis("CLUSTER", "NODES"), "the node is marked")
        next(node for node in second if node.is_running() and node is not leader).kill()
        wait_until(lambda: not leader.is_ready()
                   and not leader.status()["replication"]["status"].get("leader"),
                   "the node knows no leader")
        for command in (("GET", HIGH), ("SET", HIGH, 1), ("APPEND", HIGH, 1), ("DBSIZE",)):
            self.assertRegex(leader.redis(*command), "^-CLUSTERDOWN", command)

    def test_a_group_that_has_lost_its_data_does_not_take_its_slots_again(self):
        one, two = self.shards()
        two.put(HIGH)
        two.kill()
        two.wipe()
        two.start()
        wait_until(lambda: "restore its backup" in two.log(), "the first shard refuses the group")
        self.assertRegex(two.redis("GET", HIGH), "^-CLUSTERDOWN .*has not joined")
        self.assertIn("nothing was moved", self.move("0", "shard2", check=False).stderr)

    def test_a_member_without_the_service_still_routes(self):
        one, two = self.shards()
        one.stop()
        service = one.config.pop("service")
        self.assertRegex(one.start().wait_ready().redis("SET", HIGH, 1), "^-MOVED")
        self.assertIn("service sharding is not running", two.kvctl("shard", "status").stdout)
        one.stop()
        service[0]["options"]["shard"] = "other"
        one.config["service"] = service
        self.assertEqual(one.start().exit_code(), 78)
        one.wait_for_log("data belongs to shard1")


class RaftMistakes(ShardedFieldTest):
    def wait_for_report(self, node, text):
        wait_until(lambda: text in node.kvctl("shard", "status").stdout, text)
        self.assertIn(text, node.kvctl("doctor", check=False).stdout)

    def test_a_follower_with_a_wrong_section_is_reported(self):
        nodes = self.shards(1, 3)
        wait_until(lambda: all(map(self.slots, nodes)), "the shard exists")
        leader = self.leader(nodes)
        follower = next(node for node in nodes if node is not leader)
        service = follower.config.pop("service")
        follower.write_config()
        follower.process.send_signal(signal.SIGHUP)
        self.wait_for_report(follower, "service sharding is not running")
        self.assertIn(f"shard1: {follower.id}: ", leader.kvctl("shard", "status").stdout)

        follower.stop()
        follower.config["service"] = service
        self.start([follower])
        wait_until(lambda: follower.id + ":" not in leader.kvctl("shard", "status").stdout,
                   "the problem is gone")

    def test_a_member_with_another_shard_id_is_reported(self):
        nodes = self.start(self.new_group(3))
        self.make_shard(nodes)
        nodes[2].config["service"][0]["options"]["shard"] = "shard11"
        for node in nodes:
            node.stop()
            node.start().wait_ready()
            if node is nodes[0]:
                self.wait_for_report(node, "to run the service sharding")
        wait_until(lambda: self.slots(), "the shard exists")
        odd = nodes[2] if "shard1" in self.slots() else nodes[0]
        self.wait_for_report(odd, "but this node's data belongs to shard1")

    def test_adding_a_group_that_cannot_reach_the_first_shard_fails(self):
        first, = self.shards(1)
        wait_until(self.slots, "the shard exists")
        new, = self.make_shard(self.new_group(), first_shard=[f"{first.host}:19099"])
        new.start()

        def add():
            return kvctl("--endpoint", first.endpoint, "shard", "add", new.endpoint, check=False)
        wait_until(lambda: "cannot report to the first shard" in add().stderr, "the cause is named")
        new.stop()
        new.config["service"][0]["options"]["first_shard"] = [first.endpoint]
        self.start([new])
        self.assertIn("already a member", add().stdout)


class RaftInPlace(ShardedFieldTest):
    def test_a_group_becomes_the_first_shard_one_node_at_a_time(self):
        old = self.start(self.new_group(3))
        values = {f"key{i}": "old" for i in range(300)}
        old[0].put_all(values)
        self.keep(Redis(old[0].host)).pipeline(("SELECT", 3), ("SET", "in", "three"))
        request = ("POST", f"/v1/kv/{HIGH}/incr", None, {"Idempotency-Key": "before"})
        answer = old[0].write(*request).body
        values[HIGH] = "1"

        self.make_shard(old)
        old[0].write_config()
        old[0].process.send_signal(signal.SIGHUP)
        wait_until(lambda: "restart the node" in old[0].log(), "the reload is refused")
        for node in old:
            self.assertFalse(any(self.info(one)["shards"] for one in old))
            node.stop()
            node.start().wait_ready().put(node.id, "new")
            values[node.id] = "new"
        wait_until(lambda: self.slots() == {"shard1": [[0, 16383]]}, "the shard exists")

        new, = self.make_shard(self.new_group())
        new.start()
        wait_until(lambda: old[0].kvctl("shard", "add", new.endpoint, check=False).returncode == 0,
                   "the shard is added")
        old[1].kvctl("shard", "rebalance")
        self.assertEqual(self.slots(new), {"shard1": [[0, 8191]], "shard2": [[8192, 16383]]})
        self.assertEqual(self.follow(*request).body, answer)
        self.assertEqual(self.contents(), values)
        self.assertEqual(self.keep(Redis(old[1].host)).pipeline(("SELECT", 3), ("GET", "in")),
                         ["OK", "three"])
        self.check_replicas(old)

    def test_only_raft_groups_can_be_shards_and_only_the_first_may_have_keys(self):
        first, = self.shards(1)
        alone = self.node({"service": first.config["service"]})
        self.assertEqual(alone.start().exit_code(), 78)
        alone.wait_for_log("must be a raft group")

        used, = self.start(self.new_group())
        used.put("mine")
        used.stop()
        self.make_shard([used])[0].start()
        wait_until(lambda: "this group has keys" in used.log(), "the group refuses to join")
        self.assertIn("must have no keys",
                      first.kvctl("shard", "add", used.endpoint, check=False).stderr)
        used.stop()
        del used.config["service"]
        self.assertEqual(used.start().wait_ready().get("mine"), "v")


class RaftInit(ShardedFieldTest):
    def run_nodes(self, described):
        for one in described:
            self.node().launch("--config", one["config"])

    def test_a_secure_cluster_forms_grows_and_shrinks(self):
        folder = self.folder / "cluster"
        host = self.node().host
        base_port = 21000 + os.getpid() % 100 * 100
        made = json.loads(kvctl("--output", "json", "init", folder, "--shards", 2, "--hosts",
                                f"{host},{host}", "--base-port", base_port).stdout)
        self.assertEqual([node["shard"] for node in made["nodes"]], ["shard1", "shard2"])
        self.run_nodes(made["nodes"])
        tls = ["--cacert", made["cacert"], "--timeout", f"{PATIENCE_S}s"]

        def root(*arguments, check=True, token=made["token_file"], node=made["nodes"][0]):
            return kvctl("--endpoint", node["tcp"], *tls, "--token-file", token, *arguments,
                         check=check)
        for node in made["nodes"]:
            wait_until(lambda: root("health", check=False, node=node).returncode == 0, "it formed")
        for key in (LOW, HIGH):
            root("put", key, key)
        redirected = subprocess.run(
            ["curl", "-sS", "--location-trusted", "--cacert", made["cacert"], "--oauth2-bearer",
             (folder / "root.token").read_text().strip(),
             f"https://{made['nodes'][0]['http']}/{HIGH}"],
            capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertIn(f'"value":"{HIGH}"', redirected.stdout)
        for command in (["get", LOW], ["shard", "rebalance"]):
            refused = root(*command, check=False, token=folder / "node1/shard.token")
            self.assertIn("forbidden", refused.stderr)

        added = json.loads(kvctl("--output", "json", "init", folder, "--add-shard", "--hosts",
                                 host).stdout)["nodes"]
        self.run_nodes(added)
        wait_until(lambda: root("shard", "add", added[0]["tcp"], check=False).returncode == 0,
                   "the shard is added")
        root("shard", "rebalance", node=added[0])
        self.assertIn("shard2 owns 5461 slots",
                      root("shard", "remove", "shard2", check=False).stderr)
        root("shard", "rebalance", "--without", "shard2")
        root("shard", "remove", "shard2")
        status = json.loads(root("--output", "json", "shard", "status").stdout)["shards"]
        self.assertEqual({shard["id"]: shard["slot_count"] for shard in status},
                         {"shard1": 8192, "shard3": 8192})
        self.assertEqual(root("scan", "--keys-only").stdout.split(), sorted([LOW, HIGH]))
        self.assertNotIn("sharding/peer", (folder / "node1/audit.jsonl").read_text())

    def test_bad_layouts_write_nothing(self):
        folder = self.folder / "cluster"
        for options, message in ((["--shards", 0], "expected 1 to 100"),
                                 (["--shards", 2, "--hosts", "a,b,c"], "3 hosts for 2 nodes"),
                                 (["--add-shard"], "layout.json cannot be read")):
            self.assertIn(message, kvctl("init", folder, *options, check=False).stderr)
            self.assertFalse(folder.exists())
