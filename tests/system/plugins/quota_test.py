"""Quotas are reached and freed again through every transport, in clusters and on shards."""
import json
import subprocess
import time

from etcd_api import ETCD, EtcdFieldTest, put_op
from nodes import PATIENCE_S, FieldTest, on_terminal, wait_until
from secure import Redis, RedisError, SecureFieldTest, bearer, token
from shards import ShardedFieldTest, many

LIMIT = 'the filter quota refused the write: the prefix "shop/" held'
LARGE = "x" * 20_000


def quota(max_size="16KiB", **options):
    prefixes = [{"prefix": "shop/", "max_size": max_size}]
    return {"filter": [{"plugin": "quota",
                        "options": {"prefixes": prefixes, "measure_interval": "50ms"} | options}]}


def limits(node):
    return node.status()["filters"][0]["limits"]


def wait_for_use(node, is_full):
    def is_measured():
        limit = limits(node)[0]
        return "used" in limit and (limit["used"] >= limit["limit"]) == is_full
    wait_until(is_measured, f"the prefix is {'full' if is_full else 'free'} on {node.id}")


class TransportsFieldTest(EtcdFieldTest):
    def transports(self, node):
        """For each: a put that returns its error or None, a delete, and how its refusal begins."""
        redis, etcd = Redis(node.host), self.client(node)
        self.addCleanup(redis.close)

        def http(key, value):
            reply = node.request("PUT", f"/v1/kv/{key}", json.dumps({"value": value}))
            return reply.status != 200 and f"{reply.status} {reply.body['detail']}"

        def tcp(key, value):
            done = node.kvctl("put", key, value, check=False)
            return done.returncode and f"{done.returncode} {done.stderr}"

        def grpc(key, value):
            error = etcd.start("Put", key=key.encode(), value=value.encode()).exception()
            return error and f"{error.code().name} {error.details()}"

        def resp(*command):
            return lambda *words: isinstance(reply := redis(*command, *words), RedisError) and reply
        return {
            "http": (http, lambda key: node.request("DELETE", f"/v1/kv/{key}"), "507"),
            "tcp": (tcp, lambda key: node.kvctl("delete", key), "5"),
            "etcd": (grpc, lambda key: etcd.DeleteRange(key=key.encode()), "RESOURCE_EXHAUSTED"),
            "resp": (resp("SET"), resp("DEL"), "OOM"),
            "script": (resp("EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", 1),
                       resp("EVAL", "return redis.call('DEL', KEYS[1])", 1), "OOM"),
        }

    def reach_and_free(self, node):
        for name, (put, delete, code) in self.transports(node).items():
            with self.subTest(name):
                wait_until(lambda: not put("shop/large", LARGE), "the large value is written")
                wait_for_use(node, True)
                self.assertRegex(put("shop/small", "v"), f"^{code} .*{LIMIT}.* limit is 16 KiB")
                self.assertIsNone(node.get("shop/small"))
                wait_until(lambda: not put("other", name), "another prefix is written")
                wait_until(lambda: (delete("shop/large"), node.get("shop/large") is None)[1],
                           "the large value is deleted")
                wait_for_use(node, False)
                wait_until(lambda: not put("shop/again", name), "the prefix is written again")


class OneNode(TransportsFieldTest):
    def test_a_prefix_is_filled_and_freed_through_each_transport(self):
        self.reach_and_free(self.node(quota()).start().wait_ready())

    def test_a_rate_is_reached_through_each_transport_and_leases_go_on(self):
        node, etcd = self.serve(quota(users=[{"user": "*", "write_rate": "1B"}]))
        lease = etcd.LeaseGrant(TTL=600).ID
        # The debt of this write lasts for hours.
        etcd.Put(key=b"leased", value=LARGE.encode(), lease=lease)
        codes = {"http": "429", "tcp": "1", "etcd": "RESOURCE_EXHAUSTED"}
        for name, (put, _, _) in self.transports(node).items():
            self.assertRegex(put("key", "v"), f"^{codes.get(name, 'ERR')} .*the filter quota "
                                              r"refused.* 1 byte a second \(write_rate\)")
        refusal = node.request("PUT", "/key", '{"value": "v"}')
        self.assertIn(f"retry in {refusal.headers['Retry-After']} s", refusal.body["detail"])
        gateway = node.request("POST", "/v3/kv/put", '{"key": "aw=="}', port=ETCD)
        trailers = dict(etcd.start("Put", key=b"key").exception().trailing_metadata())
        for wait_s in (refusal.headers["Retry-After"], gateway.headers["Retry-After"],
                       int(refusal.body["details"]["retry_after_ms"]) / 1000):
            self.assertGreater(float(wait_s), 3600)
        self.assertGreater(int(trailers["grpc-retry-pushback-ms"]), 3_600_000)
        renewals = self.stream(etcd, "LeaseKeepAlive")
        renewals.send(ID=lease)
        self.assertEqual(renewals.next().TTL, 600)
        etcd.LeaseRevoke(ID=lease)
        self.assertEqual(node.get_all(), {})

    def test_the_use_is_shown_and_a_restart_or_a_reload_keeps_the_prefix_full(self):
        node = self.node(quota("21000B")).start().wait_ready()
        node.put("shop/large", LARGE)
        wait_until(lambda: limits(node)[0].get("used") == 20_010, "the prefix is measured")
        text = 'prefix "shop/" uses 19.5 KiB of 20.5 KiB (95 %)'
        self.assertIn(text, on_terminal(node, "status"))
        self.assertIn(text, node.kvctl("doctor").stdout)
        self.assertEqual([node.metric(f"kvhost_filter_{name}{{")
                          for name in ("used_bytes", "limit_bytes")], [20_010, 21_000])
        self.assertAlmostEqual(node.metric("kvhost_filter_usage_ratio{"), 0.953, 3)
        node.config |= quota(measure_interval="1h")
        self.assertTrue(SecureFieldTest.reload(node))
        wait_for_use(node, True)
        node.stop()
        wait_for_use(node.start().wait_ready(), True)
        error = node.request("PUT", "/v1/kv/shop/a", '{"value": "v"}').body
        self.assertEqual(error["details"], {"reason": "filtered", "filter": "quota"})
        self.assertNotIn("disk", json.dumps(error))
        self.assertTrue(node.is_ready())

    def test_an_undo_and_an_import_stop_at_a_full_prefix(self):
        node = self.node(quota()).start().wait_ready()
        version = node.put("shop/old")
        node.kvctl("delete", "shop/old")
        node.put("shop/large", LARGE)
        wait_for_use(node, True)
        (self.folder / "rows.jsonl").write_text('{"key": "shop/new", "value": "v"}\n')
        for command in (("undo", "shop/old", "--since", version),
                        ("import", self.folder / "rows.jsonl")):
            done = node.kvctl(*command, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(LIMIT, done.stderr)
        self.assertEqual(list(node.get_all()), ["shop/large"])


class FullPrefix(EtcdFieldTest):
    def setUp(self):
        super().setUp()
        self.one, self.etcd = self.serve(quota())
        self.one.put_all({"shop/lock": "mine", "shop/large": LARGE})
        wait_for_use(self.one, True)

    def test_a_transaction_is_refused_only_for_the_branch_that_it_takes(self):
        def transaction(value):
            return self.etcd.Txn(
                compare=[{"key": b"shop/lock", "target": "VALUE", "value": value}],
                success=[put_op(b"shop/new")],
                failure=[{"request_delete_range": {"key": b"shop/lock"}}])
        self.assert_fails("RESOURCE_EXHAUSTED", LIMIT, transaction, b"mine")
        self.assertFalse(transaction(b"theirs").succeeded)
        self.assertEqual(list(self.one.get_all()), ["shop/large"])

    def test_redis_clients_can_change_a_ttl(self):
        client = Redis(self.one.host)
        self.addCleanup(client.close)
        extend = "return redis.call('PEXPIRE', KEYS[1], 900000)"
        for command, reply, has_ttl in ((("EXPIRE", "shop/lock", 600), 1, True),
                                        (("PERSIST", "shop/lock"), 1, False),
                                        (("GETEX", "shop/lock", "EX", 600), "mine", True),
                                        (("EVAL", extend, 1, "shop/lock"), 1, True)):
            self.assertEqual(client(*command), reply)
            self.assertEqual(client("TTL", "shop/lock") > 0, has_ttl)
        replies = client.pipeline(("MULTI",), ("APPEND", "shop/lock", "!"),
                                  ("EXPIRE", "shop/lock", 600), ("EXEC",))
        self.assertIn(LIMIT, replies[3])
        self.assertEqual(client("GET", "shop/lock"), "mine")

    def test_a_lock_fails_instead_of_waiting_for_space(self):
        self.one.patience_s = 10
        self.assertIn(LIMIT, self.one.kvctl("lock", "shop/job", "--", "true", check=False).stderr)


class Cluster:
    def test_every_member_enforces_the_quota(self):
        nodes = self.cluster(3, quota())
        leader = self.leader(nodes)
        self.reach_and_free(next(node for node in nodes if node is not leader))
        # Each member measures at its own time, so another may still regard the prefix as full.
        left = len("shop/again" + leader.get("shop/again"))
        wait_until(lambda: all(limits(node)[0].get("used") == left for node in nodes),
                   "every member has measured the last write")
        leader.put("shop/large", LARGE)
        _, others = self.replace_leader(nodes, lambda node: node.stop())
        for node in others:
            wait_for_use(node, True)
            self.assertIn(LIMIT, node.redis("SET", "shop/a", "v"))
        self.check_replicas(others)

    def test_a_member_measures_again_when_it_has_caught_up(self):
        nodes = self.cluster(3, quota(measure_interval="1h"))
        leader = self.leader(nodes)
        late = next(node for node in nodes if node is not leader)
        late.stop()
        leader.put("shop/large", LARGE)
        wait_for_use(late.start().wait_ready(), True)


class Raft(Cluster, TransportsFieldTest):
    strategy = "raft"


class LeaderFollower(Cluster, TransportsFieldTest):
    strategy = "leader-follower"


class RaftShards(ShardedFieldTest):  # also under TSan
    def test_slots_move_into_a_full_prefix_and_each_shard_counts_its_own_keys(self):
        first, second = self.shards(2, config=quota("1MiB"))
        values = self.load(many(400, "shop/", 100))
        for node in self.nodes:
            node.config |= quota()
            self.assertTrue(SecureFieldTest.reload(node))
            wait_for_use(node, True)
        second.config |= quota(measure_interval="1h")
        second.stop()
        wait_for_use(second.start().wait_ready(), True)
        second.config |= quota()
        self.assertTrue(SecureFieldTest.reload(second))
        refused = self.follow("PUT", "/v1/kv/shop/new", '{"value": "v"}')
        self.assertEqual(refused.status, 507)
        self.assertIn(LIMIT, first.kvctl("put", "shop/new", "v", check=False).stderr)
        replies = sorted(node.redis("SET", "shop/new", "v").split()[0] for node in self.nodes)
        self.assertEqual(replies, ["-MOVED", "-OOM"])
        self.move("0-8191", "shard2")
        self.wait_for_moves(self.nodes)
        self.assertEqual(self.contents(), values)
        wait_until(lambda: [limits(node)[0].get("used") for node in self.nodes] == [0, 400 * 110],
                   "the second shard counts all keys")
        first.kvctl("delete", "--prefix", "shop/")
        wait_for_use(second, False)
        first.kvctl("put", "shop/new", "v")


class Users(SecureFieldTest):
    def test_a_rate_binds_its_user_on_all_connections_and_no_one_else(self):
        users = [{"user": "alice", "writes_per_second": 50}, {"user": "root", "write_rate": "1B"}]
        node = self.secure_node(quota(users=users))
        began, admitted = time.monotonic(), 0
        for name in ("alice", "alice", "bob", "root"):
            client = self.keep(Redis(node.host, token(name)))
            replies = client.pipeline(*[("INCR", f"orders/{name}")] * 1000, ("DEL", "orders/x"))
            refused = [reply for reply in replies if isinstance(reply, RedisError)]
            self.assertEqual((bool(refused), replies[-1]), (name == "alice", 0))
            if name == "alice":
                self.assertIn('"alice" has reached its limit of 50 writes a second', refused[0])
                admitted += 1000 - len(refused)
                self.assertEqual(client("GET", "orders/alice"), str(admitted))
                self.assertLessEqual(admitted, 50 * (1 + time.monotonic() - began))
        self.assertGreaterEqual(admitted, 50)
        node.settle(bearer(token("root")))
        self.assertIn('the limit of the user "root" has no effect', node.log())
        self.assertEqual(node.log().count('"root" has no effect'), 1)
        node.headers = bearer(token("mona"))
        alice = self.keep(Redis(node.host, token("alice")))
        wait_until(lambda: alice("SET", "orders/a", "v") and limits(node)[1]["used"] > 0,
                   "the rate is shown")

    def test_a_refusal_for_a_rate_is_delayed(self):
        node = self.secure_node(quota(users=[{"user": "alice", "write_rate": "1B"}]))
        client = self.keep(Redis(node.host, token("alice")))
        self.assertEqual(client("SET", "orders/a", LARGE), "OK")
        began = time.monotonic()
        self.assertRegex(client("SET", "orders/a", "v"), r"write_rate\); retry in \d{5} s")
        self.assertGreaterEqual(time.monotonic() - began, 0.1)
        node.headers = bearer(token("mona"))
        wait_until(lambda: time.monotonic() > began + 2, "the write is not in the last second")
        self.assertGreater(limits(node)[1]["used"], 10_000)
        client.send(*[("SET", "orders/a", "v")] * 100)
        node.stop()

    def test_delayed_refusals_do_not_hold_a_key_against_other_users(self):
        node = self.secure_node(quota(users=[{"user": "alice", "write_rate": "1B"}]))
        throttled = [self.keep(Redis(node.host, token("alice"))) for _ in range(200)]
        other = self.keep(Redis(node.host, token("bob")))
        self.assertEqual(throttled[0]("SET", "orders/debt", LARGE), "OK")
        began = time.monotonic()
        for client in throttled:
            client.send(("APPEND", "orders/shared", "a"))
        self.assertEqual(other("APPEND", "orders/shared", "b"), 1)
        self.assertTrue(all("write_rate" in client.reply() for client in throttled))
        # If each delay held the key, they would follow each other.
        self.assertLess(time.monotonic() - began, 0.1 * len(throttled))

    def test_an_unknown_user_gets_a_warning(self):
        node = self.secure(self.node(quota(users=[{"user": "alcie", "writes_per_second": 5}])))
        code, output = self.check_config(node)
        self.assertEqual(code, 0)
        self.assertRegex(output, 'user "alcie", which has no effect.*Did you mean "alice"')
        node.config["security.stored_users"] = True
        node.start().wait_ready()
        node.settle(bearer(token("root")))
        self.assertEqual(node.log().count('"alcie"'), 1)
        done = subprocess.run([node.build / "bin/kvhost", "--reload", str(node.process.pid)],
                              capture_output=True, text=True, timeout=PATIENCE_S, check=True)
        self.assertIn('Did you mean "alice"', done.stdout + done.stderr)
        wait_until(lambda: node.log().count('"alcie"') == 2, "the log has the warning again")
        (self.folder / "token").write_text(token("root"))
        node.kvctl("--token-file", self.folder / "token", "user", "add", "alcie", "--stored",
                   "--role", "orders")
        self.assertTrue(self.reload(node))
        node.settle(bearer(token("root")))
        self.assertEqual(node.log().count('limit for the user "alcie"'), 2)


class Options(FieldTest):
    def test_a_wrong_limit_is_named_with_its_place(self):
        nested = [{"prefix": one, "max_size": "1MiB"} for one in ("shop/", "shop/a/")]
        for config, code, text in (
                (quota("0B"), 78, "max_size.* 1B"), (quota(prefixes=nested), 78, "overlaps"),
                (quota(prefixes=[{"prefix": "a"}]), 78, "max_size"),
                (quota(users=[{"user": "*", "writes_per_second": 0}]), 78, "writes_per_second"),
                (quota(users=[{"user": "*", "write_rate": "0B"}]), 78, "write_rate"),
                (quota(users=[{"user": "a", "write_rate": "1MiB"}]), 0, "has no .*authenticator")):
            done = SecureFieldTest.check_config(self.node(config))
            self.assertEqual(done[0], code, done[1])
            self.assertRegex(done[1], rf"\.toml:\d+:\d+: .*{text}")

    def test_a_section_that_limits_nothing_gets_a_warning(self):
        for prefixes, text in (([], "neither prefixes nor users"),
                               ([{"prefix": "shop/*", "max_size": "1MiB"}], "not a wildcard")):
            node = self.node(quota(prefixes=prefixes)).start().wait_ready()
            wait_until(lambda: text in node.log(), f"the log says {text}")

    def test_an_import_waits_for_its_rate(self):
        users = [{"user": "*", "writes_per_second": 1000}]
        node = self.node(quota(users=users)).start().wait_ready()
        node.patience_s = 2 * PATIENCE_S
        values = many(5000)
        (self.folder / "rows.jsonl").write_text("".join(
            json.dumps({"key": key, "value": value}) + "\n" for key, value in values.items()))
        node.kvctl("import", self.folder / "rows.jsonl")
        self.assertEqual(node.get_all(), values)
