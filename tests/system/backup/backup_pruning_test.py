"""Commands that read a target while the service replaces its backup and prunes the history."""
import fcntl
import json
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor

from backups import now, with_backups
from nodes import FieldTest, kvctl, wait_until
from object_store import HOST, isolate
from point_in_time_test import HISTORY, copy_history, files_in, put
from requirements import program


def run_interrupted(path, action, *arguments):
    """Runs kvctl. If it opens `path`, a file lease holds it there until `action` is done."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    with ThreadPoolExecutor() as pool, open(path) as leased:
        fcntl.fcntl(leased, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        command = pool.submit(kvctl, "--output", "json", "backup", *arguments, check=False)
        wait_until(lambda: command.done() or fcntl.fcntl(leased, fcntl.F_GETLEASE) != fcntl.F_WRLCK,
                   "kvctl opens the file or exits")
        action()
    return command.result()


class Pruning:
    def setUp(self):
        super().setUp()
        self.far, self.restored = self.folder / "offsite", self.folder / "restored"
        node = self.configure(self.node(HISTORY))
        self.old, self.old_version = self.record(node, "before")
        self.record(node, "after")

    def record(self, node, state):
        put(node.start().wait_ready(), state)
        name = now(node)
        for key in "abc":
            version = put(node, key)
            copy_history(node)
        node.stop()
        shutil.copytree(self.far, self.folder / state)
        return name, version

    def prune(self):
        after = self.folder / "after"
        shutil.copytree(after, self.far, dirs_exist_ok=True, ignore=lambda folder, names: [
            name for name in names
            if (self.far / (after / folder / name).relative_to(after)).is_file()])
        for path in sorted(self.far.rglob("*"), reverse=True):
            if not (after / path.relative_to(self.far)).exists():
                (path.rmdir if path.is_dir() else path.unlink)()

    def outcomes(self, *arguments):
        """Yields the command's result for each file at which the pruning may happen."""
        before = self.folder / "before"
        for path in sorted(before.rglob("*")):
            if path.is_file() and path.stat().st_size and path not in files_in(before)[1:]:
                shutil.rmtree(self.far)
                shutil.rmtree(self.restored, ignore_errors=True)
                shutil.copytree(before, self.far)
                yield run_interrupted(self.far / path.relative_to(before), self.prune, *arguments)

    def check_a_lost_backup_is_reported(self, *arguments):
        for done in self.outcomes(*arguments):
            if done.returncode == 0:
                continue
            self.assertFalse(self.restored.exists())
            self.assertNotIn("corrupt", done.stdout + done.stderr)
            if f"{self.place}/{self.old} was removed" not in done.stderr:
                afterwards = kvctl(*done.args[1:], check=False)
                self.assertEqual(done.stderr, afterwards.stderr)


class NamedBackup(Pruning):
    def test_a_command_that_loses_the_named_backup_says_so(self):
        self.check_a_lost_backup_is_reported("verify", f"{self.place}/{self.old}")
        self.check_a_lost_backup_is_reported("restore", f"{self.place}/{self.old}", self.restored)


class PointInTime(Pruning):
    def test_a_restore_that_loses_its_backup_says_so(self):
        for point in (["--latest"], ["--before", self.old_version]):
            self.check_a_lost_backup_is_reported("restore", self.place, self.restored, *point)


class Target(Pruning):
    def test_the_target_is_whole(self):
        for done in self.outcomes("verify", self.place):
            self.assertEqual(done.returncode, 0, done)


class Listing(Pruning):
    def test_the_list_has_a_backup_with_its_history(self):
        for done in self.outcomes("list", self.place):
            self.assertEqual(["restorable_to" in one for one in json.loads(done.stdout)], [True],
                             done)

    def test_a_file_that_arrives_after_its_successor_is_no_gap(self):
        first, late, _ = files_in(self.far)
        aside = late.rename(self.folder / "late")
        self.assertIn("chain is broken", kvctl("backup", "verify", self.place, check=False).stdout)
        done = run_interrupted(first, lambda: aside.rename(late), "verify", self.place)
        self.assertEqual(done.returncode, 0, done)


class Directory(NamedBackup, PointInTime, Target, Listing, FieldTest):
    def configure(self, node):
        self.place = self.far
        return with_backups(node, directory=self.place, keep=1)

    def test_a_target_that_disappears_is_not_whole(self):
        done = run_interrupted(min(self.far.rglob("*.sst")), lambda: shutil.rmtree(self.far),
                               "verify", self.place)
        self.assertNotEqual(done.returncode, 0, done)


class OnRemote:
    """Each command starts rclone many times, so these tests run as several classes."""

    def configure(self, node):
        isolate(self, program("rclone"), f"http://{HOST}:1")
        self.place = f":local:{self.far}"
        return with_backups(node, remote=self.place, keep=1)


class Remote(OnRemote, Target, FieldTest):
    pass


class RemoteListing(OnRemote, Listing, FieldTest):
    pass


class RemoteNamedBackup(OnRemote, NamedBackup, FieldTest):
    pass


class RemotePointInTime(OnRemote, PointInTime, FieldTest):
    pass
