"""Watches that resume from the history's files, and what a node reports about those files."""
import json
import threading

from nodes import FieldTest, flip_bytes, wait_until
from watch_test import Stream, batch, plain_put

HISTORY = {"history.retention": "1h", "watch.history": "64KiB"}


def changes_until(stream, version):
    events = []
    while stream.version < version:
        event = stream.event()
        assert event["type"] != "error", event
        if event["type"] != "progress":
            events.append(event)
    return events


class Standalone(FieldTest):
    def test_a_watch_resumes_after_each_kill(self):
        for sync in ("always", "interval"):
            node = self.node(HISTORY | {"engine.wal_sync": sync}).start().wait_ready()
            position = 0
            for run in range(3):
                versions = [plain_put(node, f"{run}-{i}") for i in range(20)]
                node.kill()
                stream = Stream(self, node.start().wait_ready(), f"from={position}")
                seen = changes_until(stream, versions[-1])
                self.assertEqual([event["version"] for event in seen], versions)
                position = versions[-1]
            self.assertEqual(node.metric("kvhost_history_gaps_total"), 0)

    def test_a_slow_watcher_reads_the_files_and_then_keeps_up(self):
        node = self.node(HISTORY).start().wait_ready()
        slow = Stream(self, node, "prefix=k")
        for number in range(200):
            node.put(f"k{number}", "v" * 100_000)
        self.assertEqual(slow.keys(200), [f"k{number}" for number in range(200)])
        before_ms = node.status()["engine"]["now_ms"]
        node.put("k-new")
        event = slow.change()
        self.assertEqual(event["key"], "k-new")
        self.assertTrue(before_ms <= event["time_ms"] <= node.status()["engine"]["now_ms"])

    def test_previous_values_follow_each_other_under_load(self):
        node = self.node(HISTORY).start().wait_ready()
        batch(node, *[{"op": "put", "key": "k", "value": value} for value in ("first", "second")])
        writer = threading.Thread(
            target=lambda: [node.put("k", f"{i:0500}") for i in range(300)])
        writer.start()
        stream, previous = Stream(self, node, "prefix=k&from=0&previous=true"), None
        for _ in range(302):
            event = stream.change()
            self.assertEqual(event.get("previous"), previous)
            previous = {"value": event["value"], "version": event["version"]}
        writer.join()

    def test_a_corrupt_file_is_a_gap_that_names_where_to_continue(self):
        node = self.node(HISTORY).start().wait_ready()
        node.put("old", "v" * 1000)
        node.stop()
        flip_bytes(next(node.data.glob("history/*-*.log")), 4500)
        new = node.start().wait_ready().put("new")
        refusal = node.request("GET", "/v1/watch?from=0")
        self.assertEqual((refusal.status, refusal.body["code"]), (410, "compacted"))
        history = node.status()["history"]
        self.assertEqual((history["gaps"], history["floor_version"]),
                         (1, refusal.body["oldest_version"]))
        self.assertEqual(Stream(self, node, f"from={history['floor_version']}").change()["version"],
                         new)
        self.assertEqual(node.get_all(), {"old": "v" * 1000, "new": "v"})

    def test_without_a_retention_events_are_as_they_were(self):
        node = self.node().start().wait_ready()
        version = plain_put(node, "k")
        self.assertEqual(Stream(self, node, "from=0").change(),
                         {"type": "put", "key": "k", "value": "v", "version": version})
        self.assertNotIn("history", node.status())
        self.assertFalse((node.data / "history").exists())


class LeaderFollower(FieldTest):
    strategy = "leader-follower"

    def test_a_watch_has_no_gap_across_restarts_of_all_members(self):
        nodes = self.cluster(3, HISTORY | {"engine.memtable_size": "1MiB"})
        start, written = nodes[0].put("start"), []
        for run, end in enumerate(("kill", "stop", "kill")):
            for number in range(30):
                key = f"k{run}-{number}"
                written.append((key, nodes[number % 3].put(key, "v" * 50_000)))
            for node in nodes:
                wait_until(lambda: node.status()["engine"]["version"] >= written[-1][1],
                           "the member has applied the writes")
            for node in nodes:
                getattr(node, end)()
            self.start(nodes)
        seen = [changes_until(Stream(self, node, f"prefix=k&from={start}"), written[-1][1])
                for node in nodes]
        self.assertEqual([(event["key"], event["version"]) for event in seen[0]], written)
        self.assertEqual({json.dumps(events) for events in seen}, {json.dumps(seen[0])})
        self.assertEqual([node.status()["history"]["gaps"] for node in nodes], [0, 0, 0])


class Raft(LeaderFollower, FieldTest):
    strategy = "raft"
