"""Point-in-time recovery from the history files that the service backup copies."""
import json
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta

import live
from backups import FAILURES, listed, now, refusal, with_backups
from nodes import FieldTest, flip_bytes, kvctl, wait_until
from object_store import HOST, isolate
from requirements import program
from shards import ShardedFieldTest, many

REACH = "kvhost_backup_history_timestamp_seconds"
HISTORY = {"history.retention": "1h"}


def copy_history(node):
    """Returns a time after all earlier writes and before all later ones."""
    def copy():
        done = node.kvctl("--output", "json", "service", "backup", "copy-history", check=False)
        return done.returncode == 0 and next(iter(json.loads(done.stdout)["history"].values()))
    first = wait_until(copy, "the history is copied")["time"]
    return wait_until(lambda: (time := copy()["time"]) > first and time, "the time has advanced")


def put(node, key, value="v"):
    """Unlike Node.put(), it writes no request id, so its version is the node's newest."""
    return node.request("PUT", f"/v1/kv/{key}", json.dumps({"value": value})).body["version"]


def restore(place, node, *options, command="backup"):
    if node.is_running():
        node.kill()
    shutil.rmtree(node.data, ignore_errors=True)
    return json.loads(kvctl("--output", "json", command, "restore", place, node.data,
                            *options).stdout)


def files_in(place):
    """The history files with writes, oldest first."""
    return sorted((path for path in place.glob(".history/*/*/*.log") if path.stat().st_size),
                  key=lambda path: int(path.name.split("-")[3]))


class Recovery:
    def setUp(self):
        super().setUp()
        self.far = self.folder / "offsite"
        self.one = self.node(HISTORY)

    def refused(self, *options):
        target = self.folder / "refused"
        message = refusal(kvctl("backup", "restore", self.place, target, *options, check=False))
        self.assertEqual(list(self.folder.glob("*refused*")), [])
        return message

    def test_a_mistake_is_undone_and_the_restored_node_is_restored_again(self):
        node = self.configure().start().wait_ready()
        put(node, "a")
        now(node)
        good = put(node, "b")
        before_mistake = copy_history(node)
        node.redis("FLUSHALL")
        lost = put(node, "abandoned")
        copy_history(node)
        self.assertGreater(node.metric(REACH), 0)
        self.assertRegex(kvctl("backup", "list", self.place).stdout,
                         f"is restorable from .* to {lost} of")
        self.assertEqual([one["restorable_to"]["version"] for one in listed(self.place).values()],
                         [lost])

        self.assertEqual(restore(self.place, node, "--before", before_mistake)["restored_version"],
                         good)
        self.assertEqual(node.start().wait_ready().get_all(), {"a": "v", "b": "v"})
        self.assertGreater(put(node, "c"), lost)
        second = put(node, "second-mistake")
        now(node)
        copy_history(node)
        self.assertIn("whole: true", kvctl("backup", "verify", self.place).stdout)
        restore(self.place, node, "--latest")
        self.assertEqual(set(node.start().wait_ready().get_all()),
                         {"a", "b", "c", "second-mistake"})
        self.assertGreater(put(node, "d"), second)

    def test_a_missing_or_corrupt_file_is_named(self):
        node = self.configure().start().wait_ready()
        now(node)
        versions = []
        for key in "abc":
            versions.append(put(node, key, key * 200))
            live.ask(node, "backup", "copy-history")
        node.kill()
        middle = files_in(self.far)[1]
        flip_bytes(middle, middle.stat().st_size - 100)
        self.assertRegex(self.refused("--latest"), f"{middle.name}.*--before {versions[0] + 1} ")
        checked = kvctl("backup", "verify", self.place, check=False)
        self.assertEqual(checked.returncode, 5)
        self.assertIn(middle.name, checked.stdout)
        middle.unlink()
        self.assertRegex(self.refused("--latest"), f"chain is broken.*versions 0 to {versions[0]} ")
        self.assertIn("chain is broken", kvctl("backup", "verify", self.place, check=False).stdout)
        # The node still has the file.
        live.ask(node.start().wait_ready(), "backup", "copy-history")
        self.assertEqual(restore(self.place, node, "--latest")["restored_version"], versions[2])


class Remote(Recovery, FieldTest):
    def configure(self):
        isolate(self, program("rclone"), f"http://{HOST}:1")
        self.place = f":local:{self.far}"
        return with_backups(self.one, remote=self.place)


class Directory(Recovery, FieldTest):
    def configure(self, **options):
        self.place = self.far
        return with_backups(self.one, directory=self.place, **options)

    def test_bad_targets_are_refused_with_what_is_available(self):
        node = self.configure().start().wait_ready()
        put(node, "a")
        name = now(node)
        version = put(node, "b")
        reach = datetime.fromisoformat(copy_history(node).replace("Z", "+00:00"))
        for command in ("backup-history", "backup-history-check"):
            self.assertEqual(node.request("POST", f"/v1/admin/{command}", "{}").status, 403)
        node.kill()
        available = f".*available: .*versions 1 to {version} "
        for target, cause in [("2999-01-01T00:00:00Z", "in the future" + available),
                              ("2020-01-01T00:00:00Z", "precedes the oldest backup" + available),
                              (1, "precedes the oldest backup" + available),
                              (version + 2, "beyond the end.*copy-history" + available),
                              ((reach + timedelta(milliseconds=1)).isoformat(),
                               "(beyond the end|in the future)" + available),
                              ("2026-03-01T12:00:00", "no time zone")]:
            self.assertRegex(self.refused("--before", target), cause)
        self.assertIn("exclude each other", self.refused("--latest", "--before", 2))

        lost = listed(self.place)[name]["database"]
        node.wipe()
        now(node.start().wait_ready())
        copy_history(node)
        self.assertRegex(self.refused("--latest"), f"--database.*{lost}")
        restore(self.place, node, "--latest", "--database", lost)
        self.assertEqual(set(node.start().wait_ready().get_all()), {"a", "b"})
        flip_bytes(self.place / name / "BACKUP", 30)
        self.assertIn(f"{name} cannot be read", self.refused("--latest", "--database", lost))
        self.place = self.place / name
        self.assertIn("has no history files", self.refused("--latest"))

    def test_pruning_keeps_what_continues_a_kept_backup(self):
        node = self.configure(keep=2).start().wait_ready()

        def step(key):
            now(node)
            version = put(node, key)
            copy_history(node)
            return version

        def archived():
            return [int(path.name.split("-")[3]) for path in files_in(self.far)]
        old = [step(key) for key in "abcd"]
        self.assertEqual(archived(), old[2:])
        self.assertEqual(len(list(self.far.glob(".history/*/*/*"))), 3)
        restore(self.place, node, "--before", old[3])
        node.start().wait_ready()
        new = [step(key) for key in "efg"]
        self.assertEqual(archived(), old[2:] + new[1:])
        kvctl("backup", "verify", self.place)
        for rest in (old[3:], []):
            kvctl("backup", "remove", self.place / min(listed(self.place)))
            copy_history(node)
            self.assertEqual(archived(), rest + new[1:])

    def test_what_is_pruned_during_a_verification_is_not_corrupt(self):
        node = self.configure(keep=1).start().wait_ready()

        def steps(count):
            for _ in range(count):
                node.put_all(many(500))
                now(node)
                live.ask(node, "backup", "copy-history")
        steps(1)
        with ThreadPoolExecutor() as pool:
            pruning = pool.submit(steps, 15)
            while not pruning.done():
                kvctl("backup", "verify", self.place)
        pruning.result()

    def test_history_that_awaits_pruning_after_a_restore_is_not_corrupt(self):
        node = self.configure(keep=1).start().wait_ready()
        put(node, "old")
        now(node)
        copy_history(node)
        restore(self.place, node, "--latest")
        node.start().wait_ready()
        for key in "ab":
            now(node)
            put(node, key)
            copy_history(node)
        put(node, "not-copied")
        now(node)
        kvctl("backup", "verify", self.place)

    def test_a_gap_triggers_one_backup_in_an_interval(self):
        node = self.configure(interval="1h").start().wait_ready()
        copy_history(node)

        def leave_gap(key):
            node.stop()
            node.config["history.retention"] = "0s"
            node.start().wait_ready().put(key)
            node.kvctl("flush")
            node.stop()
            node.config |= HISTORY
            node.start().wait_ready()
        leave_gap("unrecorded")
        copy_history(node)
        self.assertEqual(len(listed(self.place)), 2)

        put(node, "recorded")
        node.kvctl("service", "backup", "copy-history")
        for path in [*files_in(self.far), *node.data.glob("history/*-*.log")]:
            path.unlink()
        for _ in range(3):
            self.assertIn("needs a new backup",
                          refusal(node.kvctl("service", "backup", "copy-history", check=False)))
        self.assertEqual(len(listed(self.place)), 2)
        self.assertIn("has a gap", live.ask(node, "backup", "status")["problems"][0])
        now(node)
        put(node, "last")
        copy_history(node)
        restore(self.place, node, "--latest")
        self.assertEqual(set(node.start().wait_ready().get_all()),
                         {"unrecorded", "recorded", "last"})

    def test_a_corrupt_file_is_not_copied(self):
        node = self.configure(interval="1h").start().wait_ready()
        copy_history(node)
        put(node, "a", "a" * 200)
        node.stop()
        closed, = node.data.glob("history/*-*.log")
        flip_bytes(closed, closed.stat().st_size - 100)
        copy_history(node.start().wait_ready())
        self.assertEqual((files_in(self.far), len(listed(self.place))), ([], 2))

    def test_files_are_copied_without_a_command_but_not_without_the_marker(self):
        node = self.configure(interval="1h")
        node.config["history.retention"] = "4s"
        node.start().wait_ready()
        wait_until(lambda: self.far.exists() and listed(self.place), "there is a backup")
        version = put(node, "a")
        wait_until(lambda: live.ask(node, "backup", "status")["history"]["directory"]["version"]
                   == version, "the write is archived")
        self.far.rename(self.folder / "unmounted")
        self.assertIn("marker", refusal(node.kvctl("service", "backup", "copy-history",
                                                   check=False)))
        self.assertIn("marker", live.ask(node, "backup", "status")["problems"][0])
        self.assertGreater(node.metric(FAILURES), 0)
        self.assertFalse(self.far.exists())

    def test_without_a_retention_nothing_is_added(self):
        del self.one.config["history.retention"]
        node = self.configure().start().wait_ready()
        name = now(node)
        self.assertIn("retention", refusal(node.kvctl("service", "backup", "copy-history",
                                                      check=False)))
        self.assertEqual(live.ask(node, "backup", "status"), {"problems": []})
        self.assertIsNone(node.metric(REACH))
        self.assertEqual(set(os.listdir(self.far)), {name, ".kvhost-target-node1"})


class Failover:
    def test_the_chain_leads_through_the_files_of_two_leaders(self):
        place = self.folder / "offsite"
        nodes = self.start([with_backups(node, directory=place, leader_only=True)
                            for node in self.members(3, HISTORY)])
        first = self.leader(nodes)
        now(first)
        first.put_all(values := many(50, "first"))
        copy_history(first)
        first.put("unarchived", values.setdefault("unarchived", "v"))
        second = next(node for node in nodes if node is not first)
        self.make_leader(second, nodes)
        first.kill()
        second.put_all(more := many(50, "second"))
        live.ask(second, "backup", "accept-target")
        before_mistake = copy_history(second)
        second.put("mistake")
        copy_history(second)
        self.assertEqual({path.parent.name for path in files_in(place)}, {first.id, second.id})
        kvctl("backup", "verify", place)

        for node in nodes:
            node.kill()
            node.wipe()
        restore(place, nodes[0], "--before", before_mistake, command="cluster")
        self.assertEqual([node.get_all() for node in self.start(nodes)], [values | more] * 3)
        self.check_replicas(nodes)

    def test_the_backups_of_a_lost_member_do_not_break_the_chain(self):
        place = self.folder / "offsite"
        nodes = self.start([with_backups(node, directory=place, keep=2)
                            for node in self.members(3, HISTORY)])
        leader = self.leader(nodes)

        def step(node):
            now(node)
            for key in "ab":
                leader.put(key)
                copy_history(node)
        step(lost := next(node for node in nodes if node is not leader))
        lost.kill()
        for _ in range(4):
            step(leader)
        self.assertRegex(kvctl("backup", "verify", place).stdout,
                         f"no history continues .*{lost.id}")
        files_in(place)[-3].unlink()
        self.assertIn("chain is broken", kvctl("backup", "verify", place, check=False).stdout)


class RaftFailover(Failover, FieldTest):
    strategy = "raft"


class LeaderFollowerFailover(Failover, FieldTest):
    strategy = "leader-follower"


class RaftShards(ShardedFieldTest):
    def restore_all(self, place, time):
        for number, node in enumerate(self.nodes, 1):
            restore(place, node, "--before", time, "--shard", f"shard{number}", command="cluster")
        self.start(self.nodes)

    def test_all_shards_return_to_one_time_outside_a_move(self):
        place = self.folder / "offsite"
        for node in self.plan_shards(config=HISTORY):
            with_backups(node, directory=place)
        one, two = self.start(self.nodes)
        for node in self.nodes:
            now(node)
        early, early_slots = self.load(many(200, "early")), self.slots()
        trap = self.network.set_trap("seal")
        self.move("0-999", "shard2", "--no-wait")
        trap.wait()
        now(one)
        during = copy_history(one)
        trap.release()
        self.wait_for_moves(self.nodes)
        late, late_slots = early | self.load(many(200, "late")), self.slots()
        wait_until(lambda: self.slots(two) == late_slots, "the second shard has the new map")
        after = copy_history(one)
        self.load(many(200, "mistake"))
        for node in self.nodes:
            copy_history(node)

        def refused(*options):
            return refusal(kvctl("cluster", "restore", place, self.folder / "refused", "--before",
                                 during, *options, check=False))
        self.assertRegex(refused(), r"--shard.*\(shard1\)")
        self.assertIn("slots were moving", refused("--shard", "shard2"))
        suggested = re.search(r"--before (\S+),", refused("--shard", "shard1"))[1]
        self.assertEqual(list(self.folder.glob("*refused*")), [])

        self.restore_all(place, after)
        self.assertEqual((self.slots(), self.contents()), (late_slots, late))
        self.restore_all(place, suggested)
        self.assertEqual((self.slots(), self.contents()), (early_slots, early))
