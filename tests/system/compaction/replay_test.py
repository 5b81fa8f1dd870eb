"""`kvctl compaction compare --backup` replays the archive of the service backup."""
import json
import os
import re
import shutil

from backup.point_in_time_test import copy_history, files_in
from backups import now, refusal, with_backups
from comparisons import ComparisonFieldTest
from nodes import find, flip_bytes
from object_store import HOST, isolate
from requirements import program


class ReplayFieldTest(ComparisonFieldTest):
    def setUp(self):
        super().setUp()
        self.place = self.folder / "archive"

    def archiving(self, node=None, **options):
        node = node or self.node()
        node.config |= {"history.retention": "1h", "engine.memtable_size": "1MiB"}
        return with_backups(node, **(options or {"directory": self.place}))

    @staticmethod
    def fill(node, prefix, mebibytes):
        for first in range(0, 256 * mebibytes, 32):
            ops = [{"op": "put", "key": f"{prefix}{i * 7919 % 10007}",
                    "value": os.urandom(2048).hex()} for i in range(first, first + 32)]
            assert node.request("POST", "/v1/batch", json.dumps({"ops": ops})).status == 200

    def replay(self, node, *arguments, place=None):
        done = self.compare("--output", "json", "--backup", place or self.place,
                            "--config", node.config_file, *(arguments or ["leveled"]))
        return json.loads(done.stdout)

    def check_source(self, node, place=None):
        self.fill(node, "old", 1)
        now(node)
        self.fill(node, "new", 2)
        copy_history(node)
        last = self.replay(node, place=place)["policies"][0]["series"][-1]
        self.assertAlmostEqual(last["data_bytes"], 2 << 20, delta=1 << 18)

    def refused(self, *arguments):
        return refusal(self.compare("--backup", self.place, *arguments, check=False))


class Replay(ReplayFieldTest):
    def test_the_replay_writes_what_the_node_wrote_and_changes_no_file(self):
        def written():
            return sum(node.settle().metric(f"kvhost_{one}_written_bytes_total")
                       for one in ("flush", "compaction"))

        def archive():
            return {path: path.is_file() and (path.stat().st_mtime_ns, path.read_bytes())
                    for path in find(self.place, "*")}
        node = self.archiving().start().wait_ready()
        self.fill(node, "old", 3)
        oldest = now(node)
        before = written()
        self.fill(node, "new", 12)
        real = written() - before
        now(node)
        copy_history(node)
        node.kill()
        files = archive()
        result = self.replay(node, "leveled", "tiered")
        self.assertEqual(archive(), files)
        self.assertIn(oldest, result["workload"])
        self.assertTrue(result["has_enough_writes"])
        series = result["policies"][0]["series"]
        self.assertAlmostEqual(series[0]["space_bytes"], 3 << 20, delta=1 << 19)
        self.assertAlmostEqual(series[-1]["data_bytes"], 12 << 20, delta=1 << 19)
        self.assertAlmostEqual(series[-1]["written_bytes"], real, delta=real / 4)
        again = self.replay(node)["policies"][0]["series"][-1]["written_bytes"]
        self.assertAlmostEqual(series[-1]["written_bytes"], again, delta=again / 100)
        cut = self.replay(node, "--size", "3MiB", "leveled")
        self.assertFalse(cut["has_enough_writes"])
        self.assertIn("--size leaves out", cut["notes"][0])

    def test_keys_expire_at_their_original_times(self):
        node = self.archiving()
        node.shift_clock(-40 * 3600)
        node.start().wait_ready()
        now(node)
        node.put("session", ttl=3600)
        self.fill(node, "early", 2)
        node.stop()
        node.shift_clock(-30 * 3600)
        node.start().wait_ready()
        node.put("late")
        copy_history(node)
        row = self.replay(node)["policies"][0]
        self.assertAlmostEqual(row["series"][-1]["time_ms"] / 3_600_000, 10, delta=0.1)
        self.assertAlmostEqual(row["expiry_lag_ms"] / 3_600_000, 9, delta=0.1)
        self.assertTrue(row["expiry_lag_is_lower_bound"])

    def test_leases_tracking_and_range_deletes_are_replayed(self):
        node = self.archiving().start().wait_ready()
        node.kvctl("track", "--space", 1)
        node.kvctl("put", "--space", 1, "tracked", "v")
        self.fill(node, "old", 2)
        now(node)
        lease = json.loads(node.kvctl("--output", "json", "lease", "grant", "1h").stdout)["id"]
        node.kvctl("put", "--lease", lease, "held", "v")
        node.redis("INCR", "counter")
        self.fill(node, "new", 4)
        node.kvctl("lease", "revoke", lease)
        node.kvctl("put", "--space", 1, "tracked", "again")
        node.redis("FLUSHDB")
        copy_history(node)
        result = json.loads(self.compare(
            "--output", "json", "--backup", self.place, "leveled",
            *self.config('engine.memtable_size = "1MiB"')).stdout)
        self.assertIn("Pass the node's file with --config", result["notes"][0])
        row = result["policies"][0]
        self.assertGreater(row["peak_bytes"], 5 << 20)
        self.assertLess(row["final_bytes"], row["peak_bytes"] * 0.7)

    def test_a_missing_history_is_explained(self):
        self.assertIn("archive", self.refused())
        self.place.mkdir()
        self.assertIn("is not a directory of backups", self.refused())
        node = with_backups(self.node(), directory=self.place).start().wait_ready()
        node.put("a")
        now(node)
        self.assertRegex(self.refused(), r"no history files.*\[history\] retention")

    def test_a_gap_or_a_corrupt_backup_moves_the_start_to_a_later_backup(self):
        node = self.archiving().start().wait_ready()
        names = []
        for prefix in "abc":
            self.fill(node, prefix, 1)
            names.append(now(node))
            copy_history(node)
        self.fill(node, "d", 1)
        copy_history(node)
        node.kill()
        table = find(self.place / names[0], "*.sst")[0]
        table.unlink()  # the backups share their tables
        table.write_text("corrupt")
        result = self.replay(node)
        self.assertIn(names[1], result["workload"])
        self.assertIn(f"{names[0]} is corrupt", result["notes"][0])
        shutil.rmtree(self.place / names[0])
        files_in(self.place)[-2].unlink()
        result = self.replay(node)
        self.assertIn(names[2], result["workload"])
        self.assertIn(f"{names[1]} has no continuous history", result["notes"][0])
        newest = files_in(self.place)[-1]
        flip_bytes(newest, newest.stat().st_size - 100)
        self.assertIn(newest.name, self.refused())

    def test_writes_behind_a_gap_are_named(self):
        node = self.archiving().start().wait_ready()
        now(node)
        for prefix in "abc":
            self.fill(node, prefix, 1)
            copy_history(node)
        node.kill()
        self.assertEqual(self.replay(node)["notes"], [])
        second = files_in(self.place)[1]
        flip_bytes(second, second.stat().st_size - 100)
        size = re.search(r"add --size (\d+B)", self.refused())[1]
        self.assertIn("--size leaves out", self.replay(node, "--size", size, "leveled")["notes"][0])
        second.unlink()
        self.assertIn("has a gap, so the writes after version 256", self.replay(node)["notes"][0])


class Cluster(ReplayFieldTest):
    strategy = "leader-follower"

    def test_the_archive_of_a_cluster(self):
        self.check_source(self.leader(self.start([self.archiving(one) for one in self.members(2)])))


class Remote(ReplayFieldTest):
    def test_an_archive_on_a_remote(self):
        isolate(self, program("rclone"), f"http://{HOST}:1")
        place = f":local:{self.place}"
        self.check_source(self.archiving(remote=place).start().wait_ready(), place)
