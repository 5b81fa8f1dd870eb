"""The service backup finds and repairs the files that its backups share."""
import os
import shutil
from concurrent.futures import ThreadPoolExecutor

import live
from backups import now, refusal, with_backups
from nodes import FieldTest, kvctl, wait_until
from object_store import HOST, intercept, isolate, rclone
from requirements import program

FOUND = "kvhost_backup_corruptions_total"
CORRUPT = "kvhost_backup_corrupt_files"
FAILING = "kvhost_backup_verification_failing"
VERIFIED = "kvhost_backup_last_verification_timestamp_seconds"


def corrupt(path):
    content = bytearray(path.read_bytes())
    content[len(content) // 2] ^= 1
    path.write_bytes(content)


class RepairFieldTest(FieldTest):
    kind = "remote"

    def setUp(self):
        super().setUp()
        self.place = self.folder / "offsite"
        if self.kind == "remote":
            isolate(self, program("rclone"), f"http://{HOST}:1")
        self.target = self.make_target()
        self.one = with_backups(self.node(), **{self.kind: self.target}).start().wait_ready()
        self.one.put("key", os.urandom(100_000).hex())

    def restart(self, **options):
        self.one.kill()
        with_backups(self.one, **{self.kind: self.target}, **options).start().wait_ready()

    def tables(self):
        return sorted(path for path in self.place.rglob("*") if path.stat().st_size > 50_000)

    def verify(self):
        return live.ask(self.one, "backup", "verify")["verification"][self.kind]

    def refused(self):
        return refusal(self.one.kvctl("service", "backup", "verify", check=False))

    def problems(self):
        return live.ask(self.one, "backup", "status")["problems"]

    def assert_metrics(self, found, bad, failing):
        self.assertEqual([self.one.metric(name) for name in (FOUND, CORRUPT, FAILING)],
                         [found, bad, failing])

    def assert_whole(self, *names):
        for name in names:
            kvctl("backup", "verify", f"{self.target}/{name}")


class Repairs:
    def test_a_shared_file_is_repaired_on_command_and_on_schedule(self):
        names = now(self.one), now(self.one)
        for path in self.tables():
            path.unlink()
        self.assertIn("is missing", self.verify()["last_repair"])
        self.assert_whole(*names)
        self.assertEqual(len({path.stat().st_ino for path in self.tables()}), 1)
        corrupt(self.tables()[0])
        self.restart(verify_interval="1s")
        wait_until(lambda: self.one.metric(FOUND) and "repaired a backup" in self.one.log()
                   and live.ask(self.one, "backup", "status")["verification"][self.kind]
                   ["repaired_files"] == 2, "the file is repaired")
        self.assert_whole(*names)
        self.assert_metrics(1, 0, 0)

    def test_a_lost_file_is_reported_until_its_backup_is_removed(self):
        name = now(self.one)
        corrupt(self.tables()[0])
        self.one.put("key")
        self.one.kvctl("compact")
        self.assertRegex(self.refused(), f"{name}.*no intact copy")
        self.restart(verify_interval="0s")
        self.assertIn(name, self.problems()[0])
        self.assert_metrics(0, 1, 0)
        kvctl("backup", "remove", f"{self.target}/{name}")
        self.restart()
        wait_until(lambda: not self.problems(), "the finding is dropped")

    def test_an_absent_target_is_not_corrupt(self):
        now(self.one)
        away = self.place.rename(self.folder / "away")
        self.assertIn("cannot verify", self.refused())
        self.assert_metrics(0, 0, 1)
        away.rename(self.place)
        self.verify()
        self.assert_metrics(0, 0, 0)
        self.assertGreater(verified := self.one.metric(VERIFIED), 0)
        self.restart()
        self.assertEqual(self.one.metric(VERIFIED), verified)


class Directory(Repairs, RepairFieldTest):
    kind = "directory"

    def make_target(self):
        return self.place

    def test_a_new_backup_avoids_a_corrupt_table_and_can_repair_it(self):
        old = now(self.one)
        corrupt(self.tables()[0])
        self.assert_whole(now(self.one))
        self.one.put("key")
        self.one.kvctl("compact")
        self.verify()
        self.assert_whole(old)
        shutil.rmtree(self.place / old / "tables")
        self.verify()
        self.assert_whole(old)
        corrupt(self.place / old / "BACKUP")
        self.assertIn("truncated or corrupt", self.refused())


class Remote(Repairs, RepairFieldTest):
    def make_target(self):
        return f":local:{self.place}"

    def test_a_removal_during_the_verification_is_not_corruption(self):
        name = now(self.one)
        intercept(self, f'[ "$1" != cat ] || rm -rf {self.place}/{name} {self.place}/.files')
        self.verify()
        self.assert_metrics(0, 0, 0)

    def test_a_failed_download_is_not_corruption(self):
        now(self.one)
        for action in ("echo part; exit 1", "exit 0"):
            intercept(self, f'case "$*" in cat*{self.tables()[0].name}) {action};; esac')
            self.assertIn("cannot verify", self.refused())
            self.assert_metrics(0, 0, 1)
        self.assertEqual(self.one.metric(VERIFIED), 0)


class Encrypted(RepairFieldTest):
    def make_target(self):
        os.environ.update(RCLONE_CONFIG_VAULT_TYPE="crypt",
                          RCLONE_CONFIG_VAULT_REMOTE=str(self.place),
                          RCLONE_CONFIG_VAULT_PASSWORD=rclone("obscure", "dummy").strip())
        return "vault:kv"

    def test_no_backup_builds_on_a_file_whose_repair_has_failed(self):
        old = now(self.one)
        corrupt(self.tables()[0])
        intercept(self, '[ "$2" != --ignore-times ] || exit 7')
        self.assertRegex(self.refused(), "cannot repair.*cannot be decrypted")
        self.assert_metrics(1, 1, 0)
        intercept(self, "")
        self.restart(verify_interval="0s")
        self.assert_whole(now(self.one), old)

    def test_a_slow_verification_gives_way_to_a_backup(self):
        old = now(self.one)
        gate, reading = self.folder / "gate", self.folder / "reading"
        gate.touch()
        intercept(self, f'case "$*" in cat*.files/*) touch {reading}; '
                        f'while [ -e {gate} ]; do sleep 0.1; done; esac')
        with ThreadPoolExecutor() as pool:
            try:
                verified = pool.submit(self.verify)
                wait_until(reading.exists, "the verification reads a table")
                now(self.one)
            finally:
                gate.unlink()
        self.assertEqual(verified.result()["pending_files"], 0)
        self.assert_metrics(0, 0, 0)
        self.assert_whole(old)

    def test_kvctl_shares_no_corrupt_object(self):
        self.one.kvctl("backup", "create", self.target, "--name", "old")
        corrupt(self.tables()[0])
        self.one.kvctl("backup", "create", self.target, "--name", "new")
        self.assert_whole("new", "old")

    def test_an_object_that_cannot_be_read_does_not_fail_kvctl(self):
        self.one.kvctl("backup", "create", self.target, "--name", "old")
        reads = self.folder / "reads"
        intercept(self, f'case "$*" in cat*.files/*) echo >>{reads}; '
                        'echo archived >&2; exit 1; esac')
        done = self.one.kvctl("backup", "create", self.target, "--name", "new")
        self.assertRegex(done.stderr, "without checking.*archived")
        self.assertRegex(done.stdout, r"uploaded_bytes\W+\d{1,4}\n")
        reads.unlink()
        trusting = "--name", "trusting", "--trust-remote"
        self.assertIn("needs a remote", self.one.kvctl("backup", "create", self.folder / "vault",
                                                       *trusting, check=False).stderr)
        self.one.kvctl("backup", "create", self.target, *trusting)
        self.assertFalse(reads.exists())
        intercept(self, "")
        self.assert_whole("new", "trusting")
