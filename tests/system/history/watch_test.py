"""The guarantees of a watch, over HTTP, TCP and kvctl."""
import http.client
import json
import signal
import socket
import struct
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from nodes import BUILD, PATIENCE_S, FieldTest, wait_until
from secure import FORBIDDEN, OK, ROLES, Redis, SecureFieldTest, Tcp, bearer, token

OPEN, CREDIT = 0x30, 0x31
SMALL_HISTORY = {"watch.history": "1MiB"}


class Stream:
    """An open GET /v1/watch. It checks that versions never fall and marks never overtake."""

    def __init__(self, test, node, query="", headers=None, accept="application/x-ndjson"):
        self.connection = http.client.HTTPConnection(node.host, 18080, timeout=PATIENCE_S)
        test.addCleanup(self.connection.close)
        self.connection.request("GET", f"/v1/watch?{query}", None,
                                {"Accept": accept} | (headers or {}))
        self.reply = self.connection.getresponse()
        self.version = 0

    def event(self):
        event = json.loads(self.reply.readline())
        if event["type"] != "error":
            assert event["version"] >= self.version + (event["type"] != "progress"), event
            self.version = event["version"]
        return event

    def change(self):
        while (event := self.event())["type"] == "progress":
            pass
        return event

    def keys(self, count):
        return [self.change().get("key") for _ in range(count)]

    def end(self):
        while (event := self.event())["type"] != "error":
            pass
        return event["error"]["code"]


def batch(node, *ops):
    reply = node.write("POST", "/v1/batch", json.dumps({"ops": ops}))
    assert reply.status == 200, reply
    return reply.body


def plain_put(node, key):
    """Node.put() sends an idempotency key, whose record takes a version too."""
    return node.request("PUT", f"/{key}", '{"value": "v"}').body["version"]


def start_kvctl(test, nodes, *arguments):
    process = subprocess.Popen(
        [BUILD / "bin/kvctl", "--endpoint", ",".join(node.endpoint for node in nodes), "watch",
         *map(str, arguments)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    test.addCleanup(process.__exit__, None, None, None)
    test.addCleanup(process.kill)
    return process


def wait_for_watches(node, count):
    wait_until(lambda: node.metric("kvhost_store_watches") == count, f"{count} watches are open")


class Events(FieldTest):
    def test_each_kind_of_write_becomes_its_event(self):
        node = self.node().start().wait_ready()
        stream = Stream(self, node, "prefix=p/")
        node.put("other")
        node.redis("SELECT 1\r\nSET p/other-database 1")
        version = batch(node, {"op": "put", "key": "p/a", "value_base64": "/w=="},
                        {"op": "incr", "key": "p/n", "by": 5},
                        {"op": "expire", "key": "p/absent", "ttl": 9},
                        {"op": "expire", "key": "p/n", "ttl": 100},
                        {"op": "delete", "key": "p/a"},
                        {"op": "delete_range", "start": "a"})["version"]
        events = [stream.change() for _ in range(5)]
        self.assertAlmostEqual(events[2].pop("expires_at_ms") / 1000, time.time() + 100, delta=60)
        self.assertEqual([event.pop("version") for event in events][-1], version)
        self.assertEqual(events, [
            {"type": "put", "key": "p/a", "value_base64": "/w==", "more": True},
            {"type": "put", "key": "p/n", "value": "5", "more": True},
            {"type": "put", "key": "p/n", "value": "5", "more": True},
            {"type": "delete", "key": "p/a", "more": True},
            {"type": "delete_range", "key": "p/", "end": "p0"}])
        later = plain_put(node, "other")
        self.assertEqual(stream.event(), {"type": "progress", "version": later})

    def test_a_listing_continues_as_server_sent_events(self):
        node = self.node().start().wait_ready()
        node.put("listed")
        version = node.request("GET", "/v1/kv").body["version"]
        node.put_all({"a": "1", "b": "2"})
        node.put("c")
        reply = Stream(self, node, f"from={version}", accept="*/*").reply
        self.assertEqual(reply.getheader("Content-Type"), "text/event-stream")
        self.assertRegex(b"".join(reply.readline() for _ in range(5)).decode(),
                         rf'^data: .*"a".*\n\nid: {version + 2}\ndata: .*"b".*\n\n$')
        resumed = Stream(self, node, "from=0", {"Last-Event-ID": str(version + 2)})
        self.assertEqual(resumed.keys(1), ["c"])

    def test_a_future_version_is_waited_for(self):
        node = self.node().start().wait_ready()
        stream = Stream(self, node, f"from={plain_put(node, 'now') + 2}")
        for key in "abc":
            plain_put(node, key)
        self.assertEqual(stream.event()["key"], "c")

    def test_bad_requests_name_their_cause(self):
        node = self.node().start().wait_ready()
        for target, cause in [("/v1/watch?from=-1", "from"), ("/v1/watch?start=b&end=a", "empty"),
                              ("/v1/watch?limit=1", "limit"), ("/key?wait=soon", "wait"),
                              ("/key?wait=1s", "If-None-Match")]:
            reply = node.request("GET", target)
            self.assertEqual(reply.status, 400)
            self.assertIn(cause, reply.body["detail"])

    def test_a_read_waits_for_a_change(self):
        node = self.node().start().wait_ready()

        def wait(version, duration="50s"):
            return node.request("GET", f"/key?wait={duration}",
                                headers={"If-None-Match": f'"{version}"'})

        def during_wait(version, action):
            wait_for_watches(node, 0)
            with ThreadPoolExecutor() as pool:
                reply = pool.submit(wait, version)
                wait_for_watches(node, 1)
                action()
            return reply.result()
        self.assertEqual(wait(0, "10ms").status, 404)
        version = during_wait(0, lambda: node.put("key", "first")).body["version"]
        self.assertEqual([wait(version, "10ms").status, wait(version - 1).status], [304, 200])
        self.assertEqual(during_wait(version, lambda: node.redis("DEL", "key")).status, 404)
        self.assertEqual(wait(node.put("key", ttl=0.3), "1h").status, 404)
        self.assertEqual(during_wait(node.put("key"), node.stop).status, 304)

    def test_a_ttl_changes_alone_and_keys_are_counted(self):
        node = self.node({"node.request_timeout": f"{PATIENCE_S}s"}).start().wait_ready()
        node.put_all({f"key/{i}": "v" for i in range(120_000)})
        node.kvctl("expire", "key/7", "1h")
        self.assertEqual(node.request("GET", "/v1/count?prefix=key/7&end=key/71").body,
                         {"keys": 1112, "keys_with_ttl": 1, "exact": True})
        node.kvctl("expire", "key/7", "never")
        self.assertEqual([node.redis("TTL", "key/7"), node.get("key/7")], [":-1", "v"])
        self.assertEqual(node.kvctl("expire", "absent", "1h", check=False).returncode, 3)
        self.assertAlmostEqual(int(node.kvctl("count").stdout), 120_000, delta=12_000)
        node.put_all({f"more/{i}": "v" for i in range(80_000)})
        keys = node.redis("INFO", "keyspace").split("keys=")[1].split(",")[0]
        self.assertAlmostEqual(int(keys), 200_000, delta=20_000)


class History(FieldTest):
    def test_a_delete_at_the_edge_of_the_history_is_delivered(self):
        node = self.node(SMALL_HISTORY).start().wait_ready()
        for _ in range(40):
            batch(node, *[{"op": "delete", "key": f"{i:01000}"} for i in range(50)])
        refusal = node.request("GET", "/v1/watch?from=0")
        self.assertEqual((refusal.status, refusal.body["code"]), (410, "compacted"))
        oldest = refusal.body["oldest_version"]
        self.assertEqual(Stream(self, node, f"from={oldest - 1}").reply.status, 410)
        first = Stream(self, node, f"from={oldest}").change()
        self.assertEqual((first["type"], first["version"]), ("delete", oldest + 1))
        self.assertIn(str(oldest), node.kvctl("watch", "--from", 0, check=False).stderr)

    def test_a_starved_watcher_gets_no_gap_and_harms_nobody(self):
        node = self.node(SMALL_HISTORY)
        transport = next(one for one in node.config["transport"] if one["plugin"] == "http")
        transport["options.write_timeout"] = "1h"
        node.start().wait_ready()
        slow, fast = Stream(self, node), Stream(self, node)
        for number in range(400):
            node.put(str(number), "v" * 100_000)
            self.assertEqual(fast.keys(1), [str(number)])
        seen = 0
        while (event := slow.change())["type"] == "put":
            self.assertEqual(event["key"], str(seen))
            seen += 1
        self.assertEqual(event["error"]["code"], "compacted")
        self.assertGreater(event["error"]["oldest_version"], slow.version)

    def test_only_a_watcher_that_was_current_survives_a_restart(self):
        node = self.node().start().wait_ready()
        early = node.put("early")
        command = start_kvctl(self, [node], "--prefix", "p/", "--count", 1)
        stream = Stream(self, node, "prefix=p/")
        wait_for_watches(node, 2)
        last = plain_put(node, "unwatched")
        node.stop()
        self.assertEqual((stream.end(), stream.version), ("draining", last))
        version = node.start().wait_ready().put("p/new")
        self.assertEqual(Stream(self, node, f"from={early}").reply.status, 410)
        self.assertEqual(Stream(self, node, f"from={last}").keys(1), ["p/new"])
        self.assertEqual(command.communicate(timeout=PATIENCE_S),
                         (f"{version}\tput\tp/new\tv\n", ""))

    def test_clients_that_leave_free_their_watches(self):
        node = self.node().start().wait_ready()
        stream, client = Stream(self, node, "from=999999"), Tcp(node.host)
        handle = client(OPEN, Tcp.range("", None) + struct.pack("<Q", 999999))[1][:8]
        client.send(CREDIT, handle)
        wait_for_watches(node, 2)
        stream.connection.sock.shutdown(socket.SHUT_RDWR)
        client.close()
        wait_for_watches(node, 0)

    def test_a_batch_that_exceeds_the_credit_arrives_whole(self):
        node = self.node().start().wait_ready()
        for number in range(8):
            version = node.put(str(number), "v" * 100_000)
        batch(node, *[{"op": "expire", "key": str(number), "ttl": 99} for number in range(8)])
        lines = node.kvctl("--output", "json", "watch", "--from", version, "--count", 8).stdout
        self.assertEqual([(len(event["value"]), "more" in event)
                          for event in map(json.loads, lines.splitlines())],
                         [(100_000, number < 7) for number in range(8)])


class Grants(SecureFieldTest):
    def test_a_watch_needs_a_grant_for_as_long_as_it_lasts(self):
        node = self.secure_node()
        alice, root = bearer(token("alice")), self.keep(Redis(node.host, token("root")))
        client = self.keep(Tcp(node.host, token("alice")))
        for start, end, allowed in [("catalog/", "catalog0", True), ("catalog/", "d", False)]:
            stream = Stream(self, node, f"start={start}&end={end}", alice)
            self.assertEqual(stream.reply.status, 200 if allowed else 403)
            self.assertEqual(client(OPEN, Tcp.range(start, end) + bytes(8))[0],
                             OK if allowed else FORBIDDEN)
        stream = Stream(self, node, "prefix=catalog/", alice)
        root("SET", "catalog/1", "v")
        self.assertEqual(stream.keys(1), ["catalog/1"])
        node.config["security.role"] = [ROLES[0] | {"grants": ROLES[0]["grants"][:1]}, *ROLES[1:]]
        self.assertTrue(self.reload(node))
        root("SET", "catalog/2", "secret")
        self.assertEqual(stream.change()["error"]["code"], "forbidden")


class LeaderFollower(FieldTest):
    strategy = "leader-follower"

    def test_every_replica_sends_the_same_events(self):
        nodes = self.cluster(3)
        start = nodes[0].put("start")
        streams = [Stream(self, node, f"from={start}") for node in nodes]
        versions = [nodes[number % 3].put(str(number)) for number in range(30)]
        wait_until(lambda: nodes[1].kvctl("expire", "0", "1h", check=False).returncode == 0,
                   "all members have reported their level")
        first, *others = [[stream.change() for _ in range(31)] for stream in streams]
        self.assertEqual([event["version"] for event in first[:30]], versions)
        self.assertEqual(others, [first, first])

    def test_a_client_resumes_on_a_lagging_node_without_going_back(self):
        nodes = self.cluster(3)
        leader = self.leader(nodes)
        watched, lagging = [node for node in nodes if node is not leader]
        command = start_kvctl(self, [watched, lagging], "--from", leader.put("start"),
                              "--count", 20)
        wait_for_watches(watched, 1)
        lagging.pause()
        lines = [f"{leader.put(str(number))}\tput\t{number}\tv\n" for number in range(10)]
        self.assertEqual([command.stdout.readline() for _ in lines], lines)
        watched.kill()
        lagging.process.send_signal(signal.SIGCONT)
        lines = [f"{leader.put(str(number))}\tput\t{number}\tv\n" for number in range(10)]
        self.assertEqual(command.communicate(timeout=PATIENCE_S), ("".join(lines), ""))

    def test_a_watch_ends_on_a_node_without_a_quorum(self):
        for is_leader in (True, False):
            self.nodes[:] = []
            nodes = self.cluster(3)
            leader = self.leader(nodes)
            left = next(node for node in nodes if (node is leader) == is_leader)
            stream = Stream(self, left)
            for node in nodes:
                if node is not left:
                    node.kill()
            self.assertEqual(stream.end(), "no-quorum")
            left.kill()
            for node in nodes:
                node.wipe()


class Raft(LeaderFollower, FieldTest):
    strategy = "raft"
