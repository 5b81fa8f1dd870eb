"""Reads of the past, and events with their times, over HTTP and with kvctl."""
import json
import struct
from contextlib import closing
from datetime import datetime, timedelta, timezone
from urllib.parse import quote

from upgrade.mixed_releases_test import SECOND, use_release
from nodes import FieldTest, wait_until
from secure import OK, Tcp, counted
from shards import ShardedFieldTest, many

HISTORY = {"history.retention": "1h"}
USAGE = 64


def time_text(time_ms, zone=timezone.utc):
    time = datetime.fromtimestamp(0, zone) + timedelta(milliseconds=time_ms)
    return time.isoformat(timespec="milliseconds")


def json_lines(done):
    return [json.loads(line) for line in done.stdout.splitlines()]


def version_of(node):
    return node.request("GET", "/v1/kv?limit=1").body["version"]


def quiet_time(nodes):
    """A time that follows all earlier writes and precedes all later ones, on every node."""
    def clocks():
        return [node.status()["engine"]["now_ms"] for node in nodes]
    time_ms = max(clocks()) + 1
    wait_until(lambda: min(clocks()) > time_ms, "the clocks have advanced")
    return time_ms


def exported(node, *options):
    return {row["key"]: row["value"] for row in json_lines(node.kvctl("export", "-", *options))}


class Standalone(FieldTest):
    def test_every_read_sees_the_state_at_a_version_or_a_time(self):
        node = self.node(HISTORY).start().wait_ready()
        values = many(1200)
        node.put_all(values)
        version, time_ms = version_of(node), quiet_time([node])
        node.kvctl("delete", "--prefix", "key")
        node.put("key00001", "new")
        node.kvctl("compact")
        for at in (version, time_text(time_ms), time_text(time_ms, timezone(timedelta(hours=2)))):
            self.assertEqual(node.request("GET", f"/key00001?at={at}").body["value"],
                             values["key00001"])
            self.assertEqual(node.request("GET", f"/v1/count?at={at}").body["keys"], 1200)
            self.assertEqual(node.kvctl("get", "key00001", "--raw", "--at", at).stdout,
                             values["key00001"])
            self.assertEqual(node.kvctl("count", "--at", at).stdout, "1200\n")
            self.assertEqual(node.kvctl("scan", "--keys-only", "--at", at).stdout.split(),
                             list(values))
            self.assertEqual(exported(node, "--at", at), values)

            first = node.request("GET", f"/v1/kv?limit=700&at={quote(str(at))}").body
            rest = node.request("GET", f"/v1/kv?limit=700&cursor={first['next_cursor']}").body
            self.assertEqual([row["key"] for row in first["items"] + rest["items"]], list(values))
            self.assertEqual((first["version"], rest["version"]), (version, version))
        self.assertEqual(node.get_all(), {"key00001": "new"})

    def test_the_version_of_a_write_shows_that_write(self):
        node = self.node(HISTORY).start().wait_ready()
        versions = {value: node.put("k", value) for value in "abc"}
        for value, version in versions.items():
            self.assertEqual(node.request("GET", f"/k?at={version}").body.get("value"), value)
        node.put_all({"k": "d", "other": "d"})
        inside = node.request("GET", "/k").body["version"]
        self.assertEqual(node.request("GET", f"/k?at={inside}").body["value"], "c")

    def test_a_duration_counts_back_from_the_clock_of_the_node(self):
        node = self.node(HISTORY | {"node.max_clock_leap": "1h"})
        node.shift_clock(-86400)
        node.start().wait_ready().put("k", "old")
        node.shift_clock(-86400 + 1200)
        node.put("k", "new")
        self.assertEqual(node.kvctl("get", "k", "--at", "10m").stdout, "old\n")
        self.assertEqual(node.kvctl("get", "k", "--at", "0s").stdout, "new\n")
        self.assertEqual([event["value"] for event in json_lines(
            node.kvctl("history", "--since", "10m", "--output", "json"))], ["new"])

    def test_events_have_their_time_and_previous_value(self):
        node = self.node(HISTORY).start().wait_ready()
        before = quiet_time([node])
        first = node.put("k", "a")
        node.put("k", "b")
        node.kvctl("delete", "k")
        after = quiet_time([node])
        node.kill()
        node.start().wait_ready()
        events = json_lines(node.kvctl("watch", "--from", 0, "--count", 3, "--previous",
                                       "--output", "json"))
        self.assertEqual([event.get("previous", {}).get("value") for event in events],
                         [None, "a", "b"])
        self.assertEqual(events[0]["version"], first)
        self.assertEqual(events[1]["previous"]["version"], first)
        self.assertTrue(all(before < event["time_ms"] < after for event in events), events)
        self.assertEqual(json_lines(node.kvctl("history", "k", "--previous", "--output", "json")),
                         events)
        # A client that has not requested the feature gets events without times.
        expected = b"".join(struct.pack("<BBQQ", kind, 0, event["version"], 0)
                            + counted("k") + counted(value)
                            for event, kind, value in zip(events, (1, 1, 2), ("a", "b", "")))
        with closing(Tcp(node.host)) as old:
            handle = old(0x30, Tcp.range("", None) + bytes(8))[1][:8]
            # A reply can end after any event, such as the last one of a history file.
            received = b""
            while len(received) < len(expected):
                code, payload = old(0x31, handle)
                self.assertEqual(code, OK, payload)
                received += payload
            self.assertEqual(received[:len(expected)], expected)

    def test_bad_moments_are_refused(self):
        node = self.node().start().wait_ready()
        version = node.put("k")
        node.kvctl("flush")
        node.stop()
        node.config |= HISTORY
        node.start().wait_ready()
        history = node.status()["history"]
        floor = {name: str(history[name]) for name in ("floor_version", "floor_ms")}
        for at, status, details, exit_code in (
                (version + 1000, 400, {"reason": "future"}, 1),
                ("2999-01-01T00:00:00Z", 400, {"reason": "future"}, 1),
                ("2001-01-01T00:00:00Z", 410, floor, 1), (0, 410, floor, 1),
                ("2026-03-01T12:00:05", 400, {}, USAGE), ("", 400, {}, USAGE),
                ("yesterday", 400, {}, USAGE), ("-1", 400, {}, USAGE)):
            for path in ("/k", "/v1/kv", "/v1/count"):
                reply = node.request("GET", f"{path}?at={at}")
                self.assertEqual(reply.status, status, reply)
                self.assertLessEqual(details.items(), reply.body.get("details", {}).items())
            for command in (["get", "k", "--at"], ["scan", "--output=json", "--at"],
                            ["count", "--at"], ["export", "-", "--at"], ["history", "--since"],
                            ["undo", "k", "--since"],
                            ["undo", "k", "--since=0s", "--until"]):
                done = node.kvctl(*command, at, check=False)
                self.assertEqual((done.returncode, done.stdout), (exit_code, ""), done)
        self.assertEqual(node.request("GET", f"/k?at={version}&wait=1s").status, 400)
        self.assertEqual(node.request("DELETE", f"/k?at={version}").status, 400)
        self.assertEqual(node.get("k"), "v")


class NoHistory:
    def test_a_node_without_a_history_never_answers_with_the_present(self):
        node = self.node_without_history().start().wait_ready()
        version = node.put("k")
        for target in (f"/k?at={version}", f"/v1/kv?at={version}", "/v1/watch?previous"):
            self.assertEqual(node.request("GET", target).status, 400)
        for command in (["get", "k", "--at", version], ["get", "k", "--at", "1s"],
                        ["scan", "--at", version], ["count", "--at", version],
                        ["export", "-", "--at", version], ["watch", "--previous"],
                        ["history"], ["undo", "k", "--since", 0]):
            done = node.kvctl(*command, check=False)
            self.assertEqual((done.returncode, done.stdout), (1, ""), done)
            self.assertIn("kvctl: not-supported:", done.stderr)
        deleted = json.loads(node.kvctl("delete", "--prefix", "k", "--output=json").stdout)
        self.assertEqual(set(deleted), {"prefix", "version", "keys", "exact"})


class WithoutHistory(NoHistory, FieldTest):
    def node_without_history(self):
        return self.node()


class OlderReleases(NoHistory, FieldTest):
    def node_without_history(self):
        return use_release(self.node(), SECOND)


class RaftShards(ShardedFieldTest):
    def test_a_time_covers_all_shards_and_a_version_only_one(self):
        nodes = self.shards(2, config=HISTORY)
        first = nodes[0]
        tagged = many(3, "{user}")
        values = self.load(many(50) | tagged)
        version = self.follow("GET", "/v1/kv/{user}00002").body["version"]
        at = time_text(quiet_time(nodes))
        self.load(dict.fromkeys(values, "new"))
        self.assertEqual(exported(first, "--at", at), values)
        self.assertEqual(first.kvctl("count", "--at", at).stdout, "53\n")
        self.assertEqual(exported(first, "--prefix", "{user}", "--at", version), tagged)
        for command in (["scan"], ["count"], ["export", "-"]):
            done = first.kvctl(*command, "--at", version, check=False)
            self.assertEqual((done.returncode, done.stdout), (1, ""))
        events = json_lines(first.kvctl("history", "--since", at, "--output", "json"))
        self.assertEqual(sorted(event["key"] for event in events), sorted(values))
        self.assertEqual(events, sorted(events, key=lambda event: event["time_ms"]))
        self.assertEqual({event["shard"] for event in events}, {"shard1", "shard2"})
