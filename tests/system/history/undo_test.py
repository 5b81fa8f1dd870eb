"""`kvctl undo`, and the `kvctl delete` that prints it."""
import json
import os
import pty
import subprocess

from nodes import BUILD, PATIENCE_S, FieldTest
from past_reads_test import HISTORY, USAGE, exported, json_lines, quiet_time, time_text, version_of
from secure import SecureFieldTest, token
from shards import ShardedFieldTest, many


def run_printed(command, *options):
    """Runs a command that kvctl has printed in a shell, and returns its JSON output."""
    done = subprocess.run(["bash", "-c", " ".join([
        command.replace("kvctl", f"kvctl --timeout {PATIENCE_S}s --output json", 1), *options])],
        env={"PATH": f"{BUILD}/bin:{os.environ['PATH']}"}, capture_output=True, text=True,
        timeout=2 * PATIENCE_S)
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def answer(node, *arguments):
    return json.loads(node.kvctl("--output", "json", *arguments).stdout)


def counts(report):
    return [report[name] for name in ("restored", "deleted", "left_alone", "already_undone")]


class Undoes:
    def check_undo_of_a_delete(self, node):
        """`node` has the keys of many(1200)."""
        values = many(1200)
        node.kvctl("put", "key-with-ttl", "v", "--ttl", "1h")
        node.kvctl("put", "other", "v")
        before = json_lines(node.kvctl("export", "-", "--prefix", "key-"))[0]
        self.assertEqual(answer(node, "delete", "--prefix", "key", "--dry-run")["keys"], 1201)
        deleted = answer(node, "delete", "--prefix", "key")
        self.assertEqual((deleted["keys"], exported(node)), (1201, {"other": "v"}))
        node.kvctl("put", "key00007", "later")
        node.kvctl("delete", "key00008", check=False)
        later = {"key00007": "later", "other": "v"}

        self.assertEqual(counts(run_printed(deleted["undo"], "--dry-run")), [1199, 0, 2, 0])
        self.assertEqual(exported(node), later)
        report = run_printed(deleted["undo"])
        self.assertEqual(counts(report), [1199, 0, 2, 0])
        self.assertEqual(sorted(row["key"] for row in report["keys"]), ["key00007", "key00008"])
        del values["key00008"]
        self.assertEqual(exported(node), values | later | {"key-with-ttl": "v"})
        self.assertEqual(json_lines(node.kvctl("export", "-", "--prefix", "key-"))[0]
                         ["expires_at_ms"], before["expires_at_ms"])
        self.assertEqual(counts(run_printed(deleted["undo"])), [0, 0, 2, 1199])
        self.assertEqual(counts(run_printed(report["undo"])), [0, 1199, 0, 0])
        self.assertEqual(exported(node), later)


class Standalone(Undoes, FieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node(HISTORY).start().wait_ready()

    def test_a_delete_is_undone(self):
        self.one.put_all(many(1200))
        self.check_undo_of_a_delete(self.one)

    def test_each_kind_of_change_is_undone_after_a_crash(self):
        node = self.one
        values = dict.fromkeys(["changed", "deleted", "expiring", "same"], "1")
        node.put_all(values)
        since = time_text(quiet_time([node]))
        node.kvctl("incr", "changed")
        node.kvctl("delete", "deleted")
        node.kvctl("expire", "expiring", "1ms")
        node.put("created")
        node.kill()
        node.start().wait_ready()
        self.assertEqual(counts(answer(node, "undo", "--all", "--since", since)), [3, 1, 0, 0])
        self.assertEqual(node.get_all(), values)

    def test_the_printed_command_quotes_any_prefix(self):
        for prefix in ("it's $HOME", "--a\\b\n'", "-"):
            self.one.put_all({prefix + "1": "v"})
            report = run_printed(answer(self.one, "delete", f"--prefix={prefix}")["undo"])
            self.assertEqual(self.one.get_all(), {prefix + "1": "v"})
            run_printed(report["undo"])

    def test_an_interrupted_undo_is_completed_by_a_second_one(self):
        node, values = self.one, many(20000)
        node.put_all(values)
        command = answer(node, "delete", "--start", "key", "--end", "kez")["undo"]
        version = version_of(node)
        with subprocess.Popen([BUILD / "bin/kvctl", *command.split()[1:]]) as undo:
            node.kvctl("watch", "--from", version, "--count", 1)
            undo.kill()
        # The node may still be executing batches of the first run, which count as later writes.
        self.assertEqual(sum(counts(run_printed(command))), len(values))
        self.assertEqual(node.get_all(), values)

    def test_a_delete_asks_only_on_a_terminal(self):
        def delete(typed, *options):
            ours, theirs = pty.openpty()
            self.addCleanup(os.close, ours)
            self.addCleanup(os.close, theirs)
            os.write(ours, typed)
            return subprocess.run(
                [BUILD / "bin/kvctl", "--endpoint", self.one.endpoint, "--timeout",
                 f"{PATIENCE_S}s", "delete", "--prefix", "k", *options],
                stdin=theirs, stdout=theirs, stderr=theirs, timeout=PATIENCE_S).returncode
        for typed, options, outcome in ((b"\n", [], (1, "v")), (b"n\n", [], (1, "v")),
                                        (b"y\n", [], (0, None)), (b"", ["--yes"], (0, None))):
            self.one.put("k")
            self.assertEqual((delete(typed, *options), self.one.get("k")), outcome)


class Grants(SecureFieldTest):
    def test_an_undo_needs_only_write_access_to_its_range(self):
        node = self.secure(self.node(HISTORY), {"writer": ["writer"], "reader": ["reader"]}, [
            {"name": name, "grants": [{"prefix": "a/", "access": access}]}
            for name, access in (("writer", "write"), ("reader", "read"))]).start().wait_ready()

        def run(user, *arguments):
            (path := self.folder / f"{user}.token").write_text(token(user))
            return node.kvctl("--token-file", path, "--output", "json", *arguments, check=False)
        version = json.loads(run("writer", "put", "a/1", "v").stdout)["version"]
        command = json.loads(run("writer", "delete", "--prefix", "a/").stdout)["undo"]
        self.assertEqual(len(json_lines(run("reader", "history", "--prefix", "a/"))), 2)
        self.assertEqual(run("reader", "get", "a/1", "--at", version, "--raw").stdout, "v")
        refused = run("reader", "undo", "--prefix", "a/", "--since", version)
        self.assertEqual((refused.returncode, json.loads(refused.stdout)["restored"]), (1, 0))
        for forbidden in (["history"], ["get", "b", "--at", version], ["scan", "--at", "0s"],
                          ["undo", "--prefix", "a", "--since", version]):
            self.assertIn("kvctl: forbidden:", run("writer", *forbidden).stderr)
        self.assertEqual(counts(run_printed(command)), [1, 0, 0, 0])


class Replicated(Undoes):
    def test_a_delete_is_undone_through_a_follower(self):
        nodes = self.cluster(3, HISTORY)
        leader = self.leader(nodes)
        leader.put_all(many(1200))
        self.check_undo_of_a_delete(next(node for node in nodes if node is not leader))


class Raft(Replicated, FieldTest):
    strategy = "raft"


class LeaderFollower(Replicated, FieldTest):
    strategy = "leader-follower"


class RaftShards(Undoes, ShardedFieldTest):
    def test_a_delete_is_undone_on_all_shards_unless_slots_have_moved(self):
        nodes = self.shards(2, config=HISTORY)
        first = nodes[0]
        self.load(many(1200))
        self.check_undo_of_a_delete(first)
        self.assertEqual(first.kvctl("undo", "--all", "--since", 1, check=False).returncode, USAGE)

        since = time_text(quiet_time(nodes))
        first.kvctl("delete", "--prefix", "key")
        self.move("0-99", "shard2")
        self.wait_for_moves(nodes)
        refused = first.kvctl("undo", "--all", "--since", since, check=False)
        self.assertIn("kvctl: compacted:", refused.stderr)
        self.assertEqual(exported(first), {"other": "v"})
        first.kvctl("put", "other", "moved")
        self.assertEqual([event["value"] for event in json_lines(
            first.kvctl("history", "--output", "json"))], ["moved"])
