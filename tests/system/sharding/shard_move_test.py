"""What a move of slots preserves, hides and refuses."""
import json
import random
import signal
import subprocess
import threading

from nodes import PATIENCE_S, wait_until
from requirements import denied
from secure import Http, Redis, Tcp, counted
from shards import MOVING, ClusterClient, ShardedFieldTest, key_in, many, slot_of


class RaftPreserves(ShardedFieldTest):  # also under TSan
    def test_values_ttls_versions_and_request_ids(self):
        one, two = self.shards()
        values = self.load(many(3000))
        first, last = key_in(0), key_in(16383)
        for key in (first, last):
            self.follow("PUT", f"/{key}", '{"value": "edge", "ttl": 1000}')
        # The source's versions are far above the target's.
        self.keep(Redis(one.host)).pipeline(*[("SET", MOVING, i) for i in range(5000)])
        gone = key_in(0, 4095, "gone")
        versions = {key: self.follow("GET", f"/{key}").body["version"] for key in (first, last)}
        versions[gone] = one.put(gone)
        one.write("DELETE", f"/{gone}")
        requests = [("POST", f"/v1/kv/{MOVING}/incr", None, {"Idempotency-Key": "count"}),
                    ("PUT", f"/{first}", '{"value": "edge", "ttl": 1000}',
                     {"Idempotency-Key": "put"})]
        answers = [self.follow(*request).body for request in requests]

        for slots, to in (("0-4095", "shard2"), ("16383", "shard1"), ("0-16383", "shard1")):
            self.move(slots, to)
            self.assertEqual([self.follow(*request).body for request in requests], answers)
            self.follow("PUT", f"/{gone}", '{"value": "back"}')
            for key in (first, gone) if slots != "16383" else (last,):
                entry = self.follow("GET", f"/{key}").body
                self.assertGreater(entry["version"], versions[key], key)
                self.assertTrue(key == gone or 800 < entry["ttl"] < 1000, entry)
                versions[key] = entry["version"]
        self.assertEqual(self.slots(two), {"shard1": [[0, 16383]], "shard2": []})
        self.assertEqual(self.contents(),
                         values | {first: "edge", last: "edge", MOVING: "5000", gone: "back"})

    def test_a_value_that_is_larger_than_the_history(self):
        self.shards(config={"watch.history": "1MiB"})
        values = self.load(many(100) | {MOVING: "x" * 5_000_000})
        self.move("0-4095", "shard2")
        self.assertEqual(self.contents(), values)

    def test_the_copy_starts_again_if_the_history_is_too_short(self):
        one, two = self.shards(config={"watch.history": "1MiB"})
        values = self.load(many(2000) | {MOVING: "deleted during the move"})
        trap = self.network.set_trap("seal")
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        one.write("DELETE", f"/{MOVING}")
        del values[MOVING]
        values[key_in(4096, 8191)] = "x" * 2_000_000
        one.put(key_in(4096, 8191), "x" * 2_000_000)
        trap.release()
        one.kvctl("shard", "wait")
        one.wait_for_log("the copy starts again")
        self.assertEqual(self.contents(), values)

    def test_an_expired_key_does_not_return_on_a_target_whose_clock_is_behind(self):
        one, two = self.plan_shards()
        two.shift_clock(-2)
        self.start(self.nodes)
        trap = self.network.set_trap("seal")
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        one.put(MOVING, ttl=0.1)
        wait_until(lambda: one.get(MOVING) is None, "the key has expired")
        trap.release()
        wait_until(lambda: self.info(one)["stage"] in ("cleaning", "idle"), "the target serves")
        self.assertIsNone(two.get(MOVING))

    def test_a_move_waits_while_the_clock_of_its_target_is_ahead(self):
        one, two = self.plan_shards()
        one.shift_clock(-20)
        self.start(self.nodes)
        one.put(MOVING, ttl=3600)
        self.move("0-4095", "shard2", "--no-wait")
        wait_until(lambda: "ahead" in str(self.info(one)["problem"]), "the move waits")
        self.assertEqual(self.info(one)["copied_keys"], 0)
        self.assertEqual(one.get(MOVING), "v")
        one.shift_clock(0)
        self.wait_for_moves(self.nodes)
        self.assertEqual(two.get(MOVING), "v")

    def test_pipelined_writes_keep_their_order_and_none_fails(self):
        one, two = self.shards()
        staying = key_in(4096, 8191)
        is_over = threading.Event()
        failures = []

        def append_numbers():
            redis = self.keep(Redis(one.host))
            while not is_over.is_set():
                replies = redis.pipeline(*[("SET", staying, i) for i in range(50)],
                                         ("GET", staying))
                if replies != ["OK"] * 50 + ["49"]:
                    failures.append(replies)

        def count(key):
            client = self.keep(ClusterClient(self.nodes))
            for expected in range(1, 10**9):
                if (reply := client("INCR", key)) != expected:
                    failures.append((expected, reply))
                if is_over.is_set() or failures:
                    return
        threads = [threading.Thread(target=append_numbers)] + [
            threading.Thread(target=count, args=[key_in(0, 4095, prefix)]) for prefix in "abc"]
        for thread in threads:
            thread.start()
        try:
            for to in ("shard2", "shard1") * 2:
                self.move("0-4095", to)
        finally:
            is_over.set()
            for thread in threads:
                thread.join()
        self.assertEqual(failures, [])


class RaftHides(ShardedFieldTest):  # also under TSan
    def test_an_import_is_invisible_and_watches_end_at_the_handover(self):
        one, two = self.shards()
        values = self.load(many(2000))
        before = [node.get_all() for node in self.nodes]
        watches = [self.keep(Http(node.host)).connection for node in self.nodes]
        for watch in watches:
            watch.request("GET", "/v1/watch", headers={"Accept": "application/x-ndjson"})
        streams = [watch.getresponse() for watch in watches]
        trap = self.network.set_trap("seal")
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        self.assertEqual([node.get_all() for node in self.nodes], before)
        self.assertEqual(two.request("GET", "/v1/count").body["keys"], len(before[1]))
        self.assertEqual(two.redis("DBSIZE"), f":{len(before[1])}")
        self.assertEqual(two.request("GET", f"/{MOVING}").status, 307)
        self.assertEqual(self.contents(), values)
        trap.release()
        one.kvctl("shard", "wait")
        for node, stream in zip(self.nodes, streams):
            events = [json.loads(line) for line in stream.read().splitlines()]
            self.assertEqual({event["type"] for event in events[:-1]}, {"progress"})
            self.assertEqual(events[-1]["error"]["code"], "compacted")
            # The clean-up that follows is hidden too.
            key = key_in(4096, 8191) if node is one else MOVING
            node.put(key)
            watched = node.kvctl("watch", "--shard", self.info(node)["shard"], "--count", 1,
                                 "--from", events[-1]["error"]["oldest_version"])
            self.assertIn(f"put\t{key}", watched.stdout)

    def test_kvctl_watch_does_not_stay_silent(self):
        one, _ = self.shards()
        tagged = ("--prefix", f"{{{key_in(8192, 16383)}}}")
        refused = one.kvctl("watch", "--shard", "shard1", *tagged, check=False)
        self.assertIn("does not serve", refused.stderr)
        one.put(MOVING)
        version = one.request("GET", f"/{MOVING}").body["version"]
        self.move("0", "shard2")
        ended = one.kvctl("watch", "--shard", "shard1", "--from", version - 1, check=False)
        self.assertIn(f"put\t{MOVING}", ended.stdout)
        self.assertRegex(ended.stderr, "compacted: .*slots have moved")

    def test_the_count_stays_exact_during_a_move(self):
        one, two = self.shards()
        self.load(many(30000))
        counts = [node.redis("DBSIZE") for node in self.nodes]
        trap = self.network.set_trap("seal")
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        self.assertEqual(f":{two.request('GET', '/v1/count').body['keys']}", counts[1])
        trap.release()
        one.kvctl("shard", "wait")

    def test_a_range_delete_affects_only_the_slots_of_its_shard(self):
        one, two = self.shards()
        values = self.load(many(1000, "a") | many(1000, "b"))
        trap = self.network.set_trap("seal")
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        self.assertEqual(two.redis("FLUSHDB"), "+OK")
        counter = key_in(8192, 16383, "n")
        request = ("POST", "/v1/batch", json.dumps({"ops": [
            {"op": "delete_range", "start": "a", "end": "c"},
            {"op": "incr", "key": counter, "by": 7}]}), {"Idempotency-Key": "mixed"})
        answer = two.request(*request).body
        self.assertEqual((len(answer["results"]), two.request(*request).body), (2, answer))
        one.write("POST", "/v1/batch",
                  '{"ops": [{"op": "delete_range", "start": "a", "end": "b"}]}')
        again = key_in(0, 4095, "a")
        one.put(again)
        trap.release()
        one.kvctl("shard", "wait")
        kept = {key: value for key, value in values.items() if key >= "b" and slot_of(key) < 8192}
        self.assertEqual(self.contents(), kept | {again: "v", counter: "7"})

    def test_requests_are_held_until_the_target_serves(self):
        one, two = self.shards()
        one.put(MOVING, "1")
        trap = self.network.set_trap("activate")
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        two.pause()
        for method, target in (("GET", f"/{MOVING}"), ("POST", f"/v1/kv/{MOVING}/incr")):
            reply = one.request(method, target, headers={"Request-Timeout": "0.2"})
            self.assertEqual(reply.body["code"], "deadline-exceeded")
        clients = [self.keep(Redis(one.host)) for _ in range(2)]
        clients[0].send(("GET", MOVING))
        clients[1].send(("INCR", MOVING))
        one.put(key_in(4096, 8191))
        two.process.send_signal(signal.SIGCONT)
        trap.release()
        for client in clients:
            self.assertEqual(client.reply(), f"MOVED {slot_of(MOVING)} {two.host}:16380")
        self.assertEqual(two.get(MOVING), "1")


class RaftRefuses(ShardedFieldTest):
    def refused(self, *arguments):
        done = self.nodes[1].kvctl("shard", *arguments, check=False)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return done.stderr

    def test_bad_commands_change_nothing(self):
        one, two, three = self.shards(3)
        values = self.load(many(500))
        before = self.slots()
        for slots in ("16384", "5-4", "", "1-", "a", "1,,2", "-1"):
            self.assertIn("expected slots from 0 to 16383",
                          self.refused("move", "--slots", slots, "--to", "shard2"))
        self.assertIn('no shard "nine"; its shards are shard1, shard2, shard3',
                      self.refused("move", "--slots", "1", "--to", "nine"))
        self.assertIn("no shard", self.refused("rebalance", "--without", "nine"))
        self.assertIn("--without is given twice",
                      self.refused("rebalance", "--without", "shard2", "--without", "shard3"))
        self.assertIn("--slots is given twice",
                      self.refused("move", "--slots", 1, "--slots", 2, "--to", "shard2"))
        self.assertIn("--rate", self.refused("rebalance", "--rate", "fast"))
        self.assertIn("shard2 owns 5461 slots", self.refused("remove", "shard2"))
        self.assertIn("holds the map", self.refused("remove", "shard1"))
        self.assertIn("no slots are moving", self.refused("cancel"))
        self.assertIn("no slot has to move", self.move("1", "shard1").stdout)
        three.stop()
        self.assertIn("shard3 is unreachable",
                      self.refused("move", "--slots", "1", "--to", "shard3"))
        self.assertIn("Connection refused", self.refused("add", three.endpoint))
        three.start().wait_ready()
        self.assertEqual((self.slots(), self.contents()), (before, values))

    def test_groups_of_other_clusters_are_refused(self):
        self.shards()
        plain, = self.start(self.new_group())
        self.assertIn("is not sharded", plain.kvctl("shard", "status", check=False).stderr)
        self.assertIn('no service named "sharding"', self.refused("add", plain.endpoint))
        for options, message in (
                ({"cluster": "other", "first_shard": []}, 'belongs to the cluster "other"'),
                ({"first_shard": []}, "lacks the option first_shard"),
                ({"shard": "shard2"}, "already has another group with the id shard2")):
            node, = self.make_shard(self.new_group(), **options)
            node.start()
            wait_until(lambda: message in self.refused("add", node.endpoint), message)
        self.assertEqual(list(self.slots()), ["shard1", "shard2"])

    def test_a_second_move_is_refused_and_a_cancelled_move_leaves_nothing(self):
        one, two = self.shards()
        values = self.load(many(2000, size=1000))
        self.move("0-4095", "shard2", "--rate", "2KiB", "--no-wait")
        for command in (["move", "--slots", "9000", "--to", "shard1"], ["rebalance"]):
            self.assertIn("0-4095 are already moving", self.refused(*command))
        self.assertIn("slots are moving", self.refused("checkpoint", "now"))
        wait_until(lambda: 0 < self.info(one)["copied_keys"] < self.info(one)["total_keys"] / 2,
                   "the copy shows its progress")
        two.kill()
        wait_until(lambda: "waiting for shard2" in self.info(one)["problem"], "it is reported")
        self.assertIn("stay on shard1", one.kvctl("shard", "cancel").stdout)
        # The target has the first of the moving keys. It must not come back with the next move.
        deleted = min(key for key in values if slot_of(key) < 4096)
        one.write("DELETE", f"/{deleted}")
        del values[deleted]
        two.start().wait_ready()
        self.move("0-4095", "shard2")
        self.assertEqual(self.contents(), values)


class RaftLateMessages(ShardedFieldTest):  # also under TSan
    def replay(self, node, messages):
        tcp = self.keep(Tcp(node.host))
        for message in messages:
            tcp(0x20, counted("service/sharding/peer") + counted(message))

    def test_repeated_steps_have_no_effect(self):
        one, two = self.shards()
        values = self.load(many(200) | {MOVING: "old"})
        trap = self.network.set_trap("activate")
        self.move("0-4095", "shard2", "--no-wait")
        wait_until(lambda: self.info(one)["copied_keys"], "the keys are copied")
        early = list(self.network.messages)
        self.assertGreater(len(early), 1)
        self.follow("PUT", f"/{MOVING}", '{"value": "new"}', {"Request-Timeout": "0.2"})
        trap.wait()
        self.replay(two, early)
        trap.release()
        one.kvctl("shard", "wait")
        two.put(MOVING, "newer")
        self.replay(two, early)
        self.assertEqual(self.info(two)["stage"], "idle")
        self.assertEqual(self.contents(), values | {MOVING: "newer"})
        # Once the slots have moved back, only the epoch shows that the messages are old.
        self.move("0-4095", "shard1")
        wait_until(lambda: self.info(two)["stage"] == "idle", "the source has cleaned up")
        self.replay(two, early[:1])
        self.assertEqual(self.info(two)["stage"], "idle")
        self.assertEqual(self.contents(), values | {MOVING: "newer"})

    def test_a_copy_that_arrives_after_a_later_one_is_refused(self):
        one, two = self.shards()
        one.put(MOVING, "old")
        trap = self.network.set_trap("seal")
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        early = list(self.network.messages[:-1])
        one.put(MOVING, "new")
        last = self.network.set_trap("copy", holds_reply=True)
        trap.release()
        last.wait()
        self.replay(two, early)
        last.release()
        self.wait_for_moves(self.nodes)
        self.assertEqual(two.get(MOVING), "new")

    def test_the_target_waits_for_a_release_that_a_cancel_has_missed(self):
        one, two = self.shards()
        values = self.load(many(500))
        trap = self.network.set_trap("activate")
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        self.assertEqual(self.info(one)["stage"], "released")
        self.network.set_cut([two])
        one.kvctl("service", "sharding", "cancel")
        wait_until(lambda: "waiting for shard2" in self.info(one)["problem"], "time has passed")
        self.assertEqual(self.info(two)["stage"], "sealed")
        self.network.set_cut([])
        trap.release()
        self.wait_for_moves(self.nodes)
        self.assertEqual(self.slots()["shard2"], [[0, 4095], [8192, 16383]])
        self.assertEqual(self.contents(), values)

    def test_a_write_that_a_stale_follower_has_admitted_is_not_lost(self):
        self.make_shard(self.new_group(3), initial_shards=["shard2"])
        self.make_shard(self.new_group())
        self.start(self.nodes)
        self.make_leader(self.nodes[0], self.groups[0])
        follower = self.nodes[1]
        follower.put(MOVING)
        keys = [f"{{{MOVING}}}{i}" for i in range(20)]
        clients = [self.keep(Redis(follower.host)) for _ in keys]
        self.assertEqual({client("PING") for client in clients}, {"PONG"})
        follower.pause()
        for client, key in zip(clients, keys):
            client.send(("SET", key, "v"))
        self.move("0-4095", "shard2")
        follower.process.send_signal(signal.SIGCONT)
        self.assertNotIn("OK", [client.reply() for client in clients])
        self.assertEqual(self.contents(), {MOVING: "v"})


class RaftCapacity(ShardedFieldTest):
    def test_the_cluster_holds_more_than_the_disk_of_one_group(self):
        disk_mib, shards = 384, 8
        small = {"engine.memtable_size": "4MiB", "replication.options.log_retention": "1MiB"}
        for node in self.plan_shards(shards, config=small):
            node.data.mkdir()
            mount = ["mount", "-t", "tmpfs", "-o", f"size={disk_mib}m", "disk", str(node.data)]
            if subprocess.run(["unshare", "--mount", *mount], capture_output=True,
                              timeout=PATIENCE_S).returncode != 0:
                raise denied("mounts")
            script = " ".join(mount) + ' && exec "$@"'
            node.wrapper = ["unshare", "--mount", "sh", "-c", script, "-"]
        self.start(self.nodes)
        client = self.keep(ClusterClient(self.nodes))
        count = (disk_mib + 8) * 16

        def value(number):
            return random.Random(number).randbytes(64 << 10)
        for number in range(count):
            self.assertEqual(client("SET", f"key{number}", value(number)), "OK", number)
        for number in range(count):
            self.assertEqual(client("GET", f"key{number}").encode("latin-1"), value(number))
