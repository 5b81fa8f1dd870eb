"""Point-in-time recovery after a wrong clock, a rolled-back directory or a corrupt remote."""
import json
import os
import shutil
import subprocess

import live
from backups import listed, now, refusal, with_backups
from disk.full_disk_test import SMALL, SmallDisks, fill, wait_for_alarm
from nodes import PATIENCE_S, FieldTest, flip_bytes, kvctl, wait_until
from object_store import HOST, isolate
from history.past_reads_test import quiet_time, time_text
from point_in_time_test import HISTORY, copy_history, files_in, put, restore
from requirements import program

YEAR_S = 365 * 86400


class ArchiveFieldTest(FieldTest):
    def setUp(self):
        super().setUp()
        self.place = self.folder / "offsite"
        self.one = with_backups(self.node(HISTORY), directory=self.place)
        self.copy = self.node()

    def restored_version(self, *options):
        return restore(self.place, self.copy, *options)["restored_version"]

    def refused(self, *options):
        return refusal(kvctl("backup", "restore", self.place, self.folder / "refused", *options,
                             check=False))


class Targets(ArchiveFieldTest):
    def test_a_time_before_the_database_does_not_restore_an_empty_one(self):
        node = self.one.start().wait_ready()
        now(node)
        empty = copy_history(node)
        put(node, "a")
        copy_history(node)
        self.assertIn("precedes the oldest", self.refused("--before", "2020-01-01T00:00:00Z"))
        self.assertEqual(self.restored_version("--before", empty), 0)

    def test_errors_name_the_way_out(self):
        node = self.one.start().wait_ready()
        self.assertIn("kvctl service backup now",
                      refusal(node.kvctl("service", "backup", "copy-history", check=False)))
        now(node)
        copy_history(node)
        self.assertIn("add --latest or --before", self.refused())


class WrongClock(ArchiveFieldTest):
    def run_a_year_ahead(self):
        """Returns a time before the jump."""
        node = self.one
        node.shift_clock(0)
        node.start().wait_ready().kvctl("put", "expiring", "v", "--ttl", "1d")
        now(node)
        before = copy_history(node)
        node.stop()
        node.shift_clock(YEAR_S)
        now(node.start().wait_ready())
        put(node, "ahead")
        copy_history(node)
        node.stop()
        node.shift_clock(0)
        return before

    def check_later_writes_are_restored(self):
        now(self.one)
        first = put(self.one, "first")
        between = time_text(quiet_time([self.one]))
        second = put(self.one, "second")
        copy_history(self.one)
        self.assertEqual(self.restored_version("--before", between), first)
        self.assertEqual(self.restored_version("--latest"), second)

    def test_a_restore_returns_to_the_time_before_the_jump(self):
        restore(self.place, self.one, "--before", self.run_a_year_ahead())
        self.assertEqual(self.one.start().wait_ready().get_all(), {"expiring": "v"})
        self.check_later_writes_are_restored()

    def test_writes_after_a_rewind_are_found_by_their_time(self):
        self.run_a_year_ahead()
        kvctl("clock", "rewind", self.one.data)
        node = self.one.start().wait_ready()
        self.check_later_writes_are_restored()

        # Only the file in which the clock jumped spans the time after the archive's end.
        later = time_text(quiet_time([node]) + 3_600_000)
        self.assertIn("available", self.refused("--before", later))

    def test_a_rewind_is_not_taken_for_a_rollback_when_the_clock_has_caught_up(self):
        self.run_a_year_ahead()
        kvctl("clock", "rewind", self.one.data)
        now(node := self.one.start().wait_ready())
        node.stop()
        node.shift_clock(2 * YEAR_S)
        last = put(node.start().wait_ready(), "later")
        copy_history(node)
        self.assertEqual(self.restored_version("--latest"), last)


class RolledBack(ArchiveFieldTest):
    def roll_back(self, with_backup=True, with_file=True):
        """Leaves a backup and a file with versions 2 to 4, which the node then uses again."""
        node = self.one.start().wait_ready()
        put(node, "kept")
        now(node)
        copy_history(node)
        node.stop()
        shutil.copytree(node.data, self.folder / "snapshot")
        copy_history(node.start().wait_ready())
        for key in "abc":
            put(node, key, "abandoned")
        self.abandoned = with_backup and now(node)
        if with_file:
            copy_history(node)
        node.stop()
        node.wipe()
        (self.folder / "snapshot").rename(node.data)
        node.start().wait_ready()
        wait_until(lambda: node.kvctl("service", "backup", "status", check=False).returncode == 0,
                   "the service runs")
        node.kvctl("service", "backup", "copy-history", check=False)
        return node

    def check_the_node_reports_it(self):
        """The node copies its files nevertheless."""
        self.assertIn("rolled back",
                      refusal(self.one.kvctl("service", "backup", "copy-history", check=False)))

    def check_the_archive_is_refused(self):
        self.assertIn("rolled back", self.refused("--latest"))
        checked = kvctl("backup", "verify", self.place, check=False)
        self.assertEqual(checked.returncode, 5)
        self.assertIn("rolled back", checked.stdout)

    def test_abandoned_files_do_not_continue_a_new_backup(self):
        node = self.roll_back(with_backup=False)
        put(node, "a", "other")
        put(node, "b", "abandoned")
        name = now(node)
        node.stop()
        self.check_the_archive_is_refused()
        restore(self.place / name, node)
        self.assertEqual(set(node.start().wait_ready().get_all()), {"kept", "a", "b"})

    def test_an_abandoned_backup_is_not_the_latest_state(self):
        node = self.roll_back(with_file=False)
        put(node, "u")
        now(node)
        self.check_the_archive_is_refused()

    def test_the_checks_fail_until_the_abandoned_backup_is_removed(self):
        node = self.roll_back(with_file=False)
        last = [put(node, key) for key in "uvwxy"][-1]
        node.stop()
        node.start().wait_ready()
        self.check_the_node_reports_it()
        self.assertIn(self.abandoned, live.ask(node, "backup", "status")["problems"][0])
        self.check_the_archive_is_refused()
        kvctl("backup", "remove", self.place / self.abandoned)
        copy_history(node)
        kvctl("backup", "verify", self.place)
        self.assertEqual(self.restored_version("--latest"), last)

    def test_a_crash_that_makes_the_versions_jump_is_not_a_rollback(self):
        self.one.config["engine.wal_sync"] = "never"
        for key in ("a", None, "b", None):
            node = self.one.start().wait_ready()
            if key:
                put(node, key)
            now(node)
            copy_history(node)
            node.kill()
        kvctl("backup", "verify", self.place)

    def test_files_do_not_continue_a_backup_of_other_writes(self):
        node = self.roll_back()
        old_files = files_in(self.place)
        for key in "uvwxy":
            put(node, key)
        self.check_the_node_reports_it()
        self.assertIn("rolled back", self.refused("--latest"))
        for file in old_files:
            file.unlink(missing_ok=True)
        self.assertIn("rolled back", self.refused("--latest"))
        kvctl("backup", "remove", self.place / self.abandoned)
        restore(self.place, node, "--latest")
        self.assertEqual(set(node.start().wait_ready().get_all()), {"kept", *"uvwxy"})

    def test_a_file_that_begins_at_the_backup_does_not_continue_it(self):
        node = self.roll_back()
        old_files = files_in(self.place)
        for keys in ("uvw", "x"):
            for key in keys:
                put(node, key)
            self.check_the_node_reports_it()
        self.assertIn("rolled back", self.refused("--latest"))
        for file in old_files:
            file.unlink(missing_ok=True)
        self.assertIn("rolled back", self.refused("--latest"))

    def test_the_node_reports_it_and_a_new_incarnation_ends_it(self):
        node = self.roll_back()
        put(node, "u")
        self.check_the_node_reports_it()
        node.stop()
        kvctl("backup", "create", self.folder / "other", "--from", node.data, "--name", "own")
        node.wipe()
        kvctl("backup", "restore", self.folder / "other/own", node.data)
        now(node.start().wait_ready())
        put(node, "v")
        copy_history(node)
        restore(self.place, node, "--latest")
        self.assertEqual(set(node.start().wait_ready().get_all()), {"kept", "u", "v"})


class CorruptBackup(ArchiveFieldTest):
    def back_up(self):
        self.one.start().wait_ready()
        for key in "abc":
            self.last = put(self.one, key)
            name = now(self.one)
            copy_history(self.one)
        return name

    def notes(self):
        shutil.rmtree(self.copy.data, ignore_errors=True)
        return kvctl("backup", "restore", self.place, self.copy.data, "--latest").stderr

    def test_a_restore_starts_from_an_earlier_backup(self):
        newest = self.place / self.back_up()
        for path in (max(newest.glob("tables/*")), *newest.glob("[A-Z]*")):
            intact = path.read_bytes()
            os.truncate(path, len(intact) // 2)
            self.assertEqual(self.restored_version("--latest"), self.last)
            self.assertIn(f"kvctl backup list {self.place}", refusal(kvctl(
                "backup", "restore", newest, self.folder / "refused", check=False)))
            path.unlink()
            self.assertEqual(self.restored_version("--before", self.last + 1), self.last)
            path.write_bytes(intact)
        self.assertEqual(set(self.copy.start().wait_ready().get_all()), set("abc"))

    def test_a_remote_has_the_same_way_out(self):
        isolate(self, program("rclone"), f"http://{HOST}:1")
        far, self.place = self.place, f":local:{self.place}"
        with_backups(self.one, remote=self.place)
        name = self.back_up()
        files = json.loads((far / name / "BACKUP").read_text().splitlines()[1])["files"]
        table = max(files, key=lambda file: file["name"])
        os.truncate(next(far.glob(f".files/*/{int(table['checksum']):016x}-*")), 10)
        done = restore(self.place, self.copy, "--latest")
        self.assertEqual((done["restored_version"], done["skipped_backups"]), (self.last, [name]))

    def test_lost_writes_are_named_and_no_intact_backup_is_an_error(self):
        self.back_up()
        put(self.one, "not-archived")
        newest = self.place / now(self.one)
        self.one.kill()
        os.truncate(max(newest.glob("tables/*")), 10)
        self.assertIn(f"after version {self.last} and up to {self.last + 1} are lost", self.notes())
        os.truncate(next(newest.glob("MANIFEST*")), 10)
        self.assertIn("may have had later writes", self.notes())
        for table in self.place.glob("*/tables/*"):
            os.truncate(table, 10)
        self.assertIn("no backup is available", self.refused("--latest"))


class EncryptedRemote(ArchiveFieldTest):
    def test_a_corrupt_file_is_named(self):
        node = self.one.start().wait_ready()
        now(node)
        intact = put(node, "a")
        copy_history(node)
        put(node, "b")
        copy_history(node)
        name = files_in(self.place)[-1].name

        def rclone(*arguments):
            return subprocess.run(["rclone", *arguments], check=True, capture_output=True,
                                  text=True, timeout=PATIENCE_S).stdout
        isolate(self, program("rclone"), f"http://{HOST}:1")
        os.environ.update(RCLONE_CONFIG_VAULT_TYPE="crypt",
                          RCLONE_CONFIG_VAULT_REMOTE=str(self.folder / "stored"),
                          RCLONE_CONFIG_VAULT_FILENAME_ENCRYPTION="off",
                          RCLONE_CONFIG_VAULT_PASSWORD=rclone("obscure", "dummy").strip())
        backup, = listed(self.place)
        kvctl("backup", "create", "vault:kv", "--from", self.place / backup, "--name", "base")
        rclone("copy", self.place / ".history", "vault:kv/.history")
        flip_bytes(next((self.folder / "stored").rglob(f"{name}.bin")), 100)
        self.place = "vault:kv"
        self.assertRegex(self.refused("--latest"), f"{name} is corrupt.*--before {intact + 1} ")
        checked = kvctl("backup", "verify", self.place, check=False)
        self.assertEqual(checked.returncode, 5)
        self.assertIn(f"{name} is corrupt", checked.stdout)


class FullDisk(SmallDisks, FieldTest):
    def test_a_delete_does_not_promise_an_undo(self):
        node, = self.start(self.mount([self.node(HISTORY | SMALL)]))
        node.put_all({f"{prefix}/1": "v" for prefix in "abc"})
        fill(node)
        wait_for_alarm(node)
        node.write("DELETE", "/v1/kv/other")
        for prefix in "abc":
            self.assertIn("cannot confirm that this can be undone",
                          node.kvctl("delete", "--prefix", prefix).stderr)
