"""A restored copy that runs beside its original, with the same configuration."""
import fcntl
import shutil

import live
from backups import listed, now, refusal, with_backups
from nodes import FieldTest, kvctl, wait_until
from object_store import HOST, isolate
from point_in_time_test import HISTORY, copy_history, files_in, put, restore
from requirements import program


def start_copy(test, original, backup):
    copy = test.node(HISTORY | {name: original.config[name] for name in ("node.id", "service")})
    copy.patience_s = original.patience_s
    kvctl("backup", "restore", backup, copy.data)
    return copy.start().wait_ready()


def record(node, key):
    now(node)
    put(node, key)
    live.ask(node, "backup", "copy-history")


class Drill:
    def setUp(self):
        super().setUp()
        self.far = self.folder / "offsite"
        self.one = self.configure(self.node(HISTORY)).start().wait_ready()

    def test_the_copy_removes_nothing_of_the_original(self):
        for key in "ab":
            record(self.one, key)
        backups, files = set(listed(self.place)), set(files_in(self.far))
        copy = start_copy(self, self.one, f"{self.place}/{max(backups)}")
        for key in "xy":
            record(copy, key)
        self.assertLess(backups, set(listed(self.place)))
        self.assertLess(files, set(files_in(self.far)))
        kvctl("backup", "verify", self.place)

    def test_a_copied_directory_prunes_only_its_own_backups_until_it_takes_over(self):
        self.check_copied_directory()

    def check_copied_directory(self, *ignored):
        originals = {now(self.one) for _ in range(2)}
        self.one.stop()
        copy = self.node(HISTORY | {name: self.one.config[name] for name in ("node.id", "service")})
        copy.patience_s = self.one.patience_s
        shutil.copytree(self.one.data, copy.data, ignore=shutil.ignore_patterns(*ignored))
        uploading = [pool / "in-flight" for pool in self.far.rglob("node-node1-*")]
        self.assertEqual(len(uploading), isinstance(self, Remote))
        for file in uploading:
            file.write_text("no backup lists this yet")
        copy.start().wait_ready()
        copies = [now(copy) for _ in range(3)]
        self.assertTrue(all(file.exists() for file in uploading))
        self.assertEqual(set(listed(self.place)), originals | set(copies[1:]))
        self.assertIn("accept-target", live.ask(copy, "backup", "status")["problems"][0])
        live.ask(copy, "backup", "accept-target")
        self.assertEqual({copies[-1], now(copy)}, set(listed(self.place)))


class Remote(Drill, FieldTest):
    def configure(self, node):
        isolate(self, program("rclone"), f"http://{HOST}:1")
        self.place = f":local:{self.far}"
        return with_backups(node, remote=self.place, keep=2)


class Directory(Drill, FieldTest):
    def configure(self, node):
        self.place = self.far
        return with_backups(node, directory=self.place, keep=2)

    def test_a_copy_without_the_hidden_files_prunes_only_its_own_backups(self):
        self.check_copied_directory(".*")

    def test_a_backup_that_the_other_is_writing_stays(self):
        stem = ".20200101T000000.000Z-node1"
        (partial := self.far / f"{stem}.unfinished").mkdir(parents=True)
        with open(self.far / f"{stem}.lock.unfinished", "w") as lock:
            fcntl.lockf(lock, fcntl.LOCK_EX)
            now(self.one)
            self.assertTrue(partial.exists())
        now(self.one)
        self.assertEqual(list(self.far.glob(".*unfinished")), [])

    def test_the_copys_state_is_restored_only_by_choice(self):
        copy = start_copy(self, self.one, self.place / now(self.one))
        record(copy, "drill")
        record(self.one, "real")
        copy_history(copy)
        new = self.node()
        message = refusal(kvctl("backup", "restore", self.place, new.data, "--latest", check=False))
        for node, role, key in ((self.one, "original", "real"), (copy, "copy", "drill")):
            incarnation = node.status()["database"]["incarnation"]
            self.assertIn(f"--incarnation {incarnation} for the {role}", message)
            restore(self.place, new, "--latest", "--incarnation", incarnation)
            self.assertEqual(new.start().wait_ready().get_all(), {key: "v"})


class Changelog(FieldTest):
    def test_the_copy_does_not_take_over_when_the_original_restarts(self):
        changes = self.folder / "changes"
        node = self.node({"service": [{"plugin": "changelog", "options.directory": str(changes)}]})
        node.start().wait_ready().kvctl("backup", "create", self.folder / "offsite", "--name", "b")
        wait_until((changes / "position").exists, "the original has the directory")
        copy = start_copy(self, node, self.folder / "offsite/b")
        copy.put("drill")
        error = wait_until(lambda: live.ask(copy, "changelog", "status").get("error"),
                           "the copy reports the lock")
        node.stop()
        copy.stop()  # a service that still tries makes a last attempt now
        self.assertNotIn("drill", "".join(path.read_text() for path in changes.glob("*.jsonl")))
        self.assertIn("another directory", error)
