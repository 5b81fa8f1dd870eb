"""Faults of single objects, competing writers, and paths that could be taken for something else."""
import fcntl
import json
import os
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from backups import UPLOAD, listed, now, refusal, refused_now, with_backups
from nodes import BUILD, PATIENCE_S, FieldTest, find, flip_bytes, kvctl, wait_until
from object_store import HOST, intercept, isolate, rclone
from requirements import object_store_program, program
from secure import SecureFieldTest
from shards import ShardedFieldTest

ENDPOINT = f"http://{HOST}:1"


def failed(*words):
    return refusal(kvctl("backup", *words, check=False))


class Encrypted:
    """The remote "vault" is a local folder, and encrypts only the contents of its objects."""

    def setUp(self):
        super().setUp()
        isolate(self, self.find_rclone(), ENDPOINT)
        (self.folder / "rclone.conf").write_text(
            f"[vault]\ntype = crypt\nremote = {self.folder}/far\nfilename_encryption = off\n"
            f"password = {rclone('obscure', 'dummy')}")
        self.far = self.folder / "far/kv"
        self.one = with_backups(self.node(), remote="vault:kv").start().wait_ready()
        self.one.put("key")

    def create(self, name):
        self.one.kvctl("backup", "create", "vault:kv", "--name", name)

    def test_an_unreadable_list_affects_only_its_backup(self):
        self.create("bad")
        self.create("good")
        os.truncate(self.far / "bad/BACKUP.bin", 100)
        self.assertIn("vault:kv/bad/BACKUP", listed("vault:kv")["bad"]["problem"])
        self.assertIn("vault:kv/bad/BACKUP", failed("verify", "vault:kv/bad"))
        kvctl("backup", "restore", "vault:kv/good", self.folder / "restored")
        new = now(self.one)
        kvctl("backup", "remove", "vault:kv/bad")
        self.assertEqual(list(listed("vault:kv")), [new, "good"])

    def test_a_corrupt_object_is_named_and_can_be_replaced(self):
        self.create("first")
        table = max(self.far.glob(".files/*/*"), key=lambda path: path.stat().st_size)
        flip_bytes(table, 100)
        done = kvctl("--output", "json", "backup", "verify", "vault:kv/first", check=False)
        self.assertEqual(done.returncode, 5, done.stderr)
        named, = (one["file"] for one in json.loads(done.stdout)["damage"])
        self.assertEqual(named, f"vault:kv/{table.relative_to(self.far).with_suffix('')}")
        rclone("deletefile", named)
        self.create("second")
        kvctl("backup", "verify", "vault:kv/second")


class EncryptedDebiansRclone(Encrypted, FieldTest):
    find_rclone = staticmethod(lambda: program("rclone"))


class EncryptedRecentRclone(Encrypted, FieldTest):
    find_rclone = staticmethod(lambda: object_store_program("rclone"))


class LocalRemote:
    def setUp(self):
        super().setUp()
        isolate(self, program("rclone"), ENDPOINT)
        self.place = self.folder / "remote"
        self.remote = f":local:{self.place}"
        self.one = self.node().start().wait_ready()
        self.one.put("key")

    def create(self, place, *options, check=True):
        return self.one.kvctl("backup", "create", place, *options, check=check)


class Names(LocalRemote, SecureFieldTest):
    def together(self, *options):
        """Two databases make a backup, and each stops before it writes its first small object."""
        nodes = [self.one, self.node().start().wait_ready()]
        (gate := self.folder / "gate").mkdir()
        intercept(self, f'''[ $1 != copyto ] || for i in $(seq 300); do
            touch {gate}/$PPID; [ $(ls {gate} | wc -l) = 2 ] && break; sleep 0.1; done''')
        time.sleep(1 - time.time() % 1)
        with ThreadPoolExecutor() as pool:
            return list(pool.map(lambda node: node.kvctl(
                "backup", "create", self.remote, *options, check=False), nodes))

    def test_two_databases_get_different_default_names(self):
        self.assertEqual([done.returncode for done in self.together()], [0, 0])
        self.assertEqual(len({one["database"] for one in listed(self.remote).values()}), 2)

    def test_at_most_one_writer_of_a_name_succeeds(self):
        both = self.together("--name", "b")
        refused = [done for done in both if done.returncode != 0]
        self.assertTrue(refused)
        for done in refused:
            self.assertIn("choose another name", done.stderr)
        self.assertEqual(os.listdir(self.place / "b"), ["BACKUP"] * (2 - len(refused)))

    def test_a_claim_holds_a_name_for_an_hour(self):
        (self.place / "b").mkdir(parents=True)
        (claim := self.place / f"b/claim-{int(time.time())}-0").touch()
        self.assertIn("wait an hour", refusal(self.create(self.remote, "--name", "b", check=False)))
        claim.rename(claim.with_name(f"claim-{int(time.time()) - 3700}-0"))
        self.create(self.remote, "--name", "b")

    def test_a_second_writer_leaves_the_files_of_the_first_in_a_directory(self):
        (first := self.place / ".b.unfinished/tables").mkdir(parents=True)
        with open(self.place / ".b.lock.unfinished", "w") as lock:
            fcntl.lockf(lock, fcntl.LOCK_EX)
            self.assertIn("being written",
                          refusal(self.create(self.place, "--name", "b", check=False)))
            self.assertTrue(first.exists())
        self.create(self.place, "--name", "b")
        self.assertEqual(os.listdir(self.place), ["b"])


class Paths(LocalRemote, SecureFieldTest):
    def test_a_folder_does_not_hide_a_remote(self):
        def create(place):
            return subprocess.run(
                [BUILD / "bin/kvctl", "--endpoint", self.one.endpoint, "backup", "create", place],
                cwd=self.folder, text=True, capture_output=True, timeout=PATIENCE_S)
        for name in ("far", "dc01"):
            os.environ.update({f"RCLONE_CONFIG_{name.upper()}_TYPE": "alias",
                               f"RCLONE_CONFIG_{name.upper()}_REMOTE": str(self.place)})
        for name in ("far:kv", "old:kv"):
            (self.folder / name).mkdir()
        self.assertIn("./far:kv", refusal(create("far:kv")))
        for path in ("./far:kv", "old:kv", "12:30", "backups/12:30"):
            self.assertEqual(create(path).returncode, 0, path)
            self.assertEqual(len(listed(self.folder / path)), 1)
        self.assertEqual(create("dc01:2026").returncode, 0)
        self.assertEqual(len(listed(f"{self.remote}/2026")), 1)

    def test_the_service_takes_no_remote_for_a_directory(self):
        node = with_backups(self.node(), directory="far:kv")
        self.assertFalse(self.reload(with_backups(self.one, directory="far:kv")))
        self.one.wait_for_log("the option remote")
        self.assertFalse((self.folder / "far:kv").exists())
        for path in ("./far:kv", "far:kv", "12:30", "backups/12:30"):
            name = now(with_backups(node, directory=path).start().wait_ready())
            node.stop()
            self.assertIn(name, listed(self.folder / path))
        self.assertEqual(node.log().count("is used as a local folder"), 1)

    def test_a_remotes_folder_is_not_read_as_a_directory(self):
        self.create(self.remote, "--name", "b")
        hint = f"{self.remote}/b"
        self.assertIn(hint, listed(self.place)["b"]["problem"])
        for command, *rest in (["verify"], ["restore", self.folder / "new"], ["remove"]):
            self.assertIn(hint, failed(command, self.place / "b", *rest))
        kvctl("backup", "verify", hint)

    def test_a_killed_restore_can_be_repeated_after_a_node_has_refused_it(self):
        self.create(self.remote, "--name", "b")
        (node := self.node()).data.mkdir()
        intercept(self, 'case "$*" in *wanted*) kill -KILL $PPID; exit 1; esac')
        failed("restore", f"{self.remote}/b", node.data)
        self.assertNotEqual(node.start().exit_code(), 0)
        node.wait_for_log("run the restore again")
        self.assertNotIn("kvctl repair", node.log())
        intercept(self, "")
        kvctl("backup", "restore", f"{self.remote}/b", node.data)
        self.assertEqual(node.start().wait_ready().get_all(), {"key": "v"})


class Removal(LocalRemote, SecureFieldTest):
    def files(self):
        return [path for path in find(self.place, "*") if path.is_file()]

    def test_a_corrupt_list_only_postpones_the_removal_of_files(self):
        for name in "ab":
            self.one.put(name)
            self.create(self.remote, "--name", name)
        (self.place / "a/BACKUP").write_text("junk")
        self.assertIn(f"kvctl backup remove {self.remote}/a",
                      kvctl("backup", "remove", f"{self.remote}/b").stderr)
        self.assertEqual(list(listed(self.remote)), ["a"])
        kvctl("backup", "remove", f"{self.remote}/a")
        self.assertEqual(self.files(), [])

    def test_a_copy_of_a_local_backup_is_removed_with_its_files(self):
        self.create(self.place, "--name", "b")
        kvctl("backup", "remove", f"{self.remote}/b")
        self.assertEqual(self.files(), [])

    def test_a_failed_download_does_not_make_an_object_corrupt(self):
        self.create(self.remote, "--name", "b")
        intercept(self, 'case "$*" in *wanted*) echo no space left >&2; exit 7; esac')
        done = kvctl("backup", "verify", f"{self.remote}/b", check=False)
        self.assertIn("no space left", refusal(done))
        self.assertNotIn("corrupt", done.stdout)


class Variables(LocalRemote, SecureFieldTest):
    def test_variables_for_rclones_output_and_filters_are_ignored(self):
        os.environ.update(RCLONE_PROGRESS="true", RCLONE_CSV="true", RCLONE_HEAD="1",
                          RCLONE_EXCLUDE="*", RCLONE_MAX_SIZE="1B", RCLONE_VERBOSE="2",
                          RCLONE_ERROR_ON_NO_TRANSFER="true", RCLONE_HUMAN_READABLE="true")
        self.create(self.remote, "--name", "b")
        kvctl("backup", "verify", f"{self.remote}/b")

    def test_a_named_remote_gets_the_endpoint_and_the_region_unless_it_has_its_own(self):
        with open(self.folder / "rclone.conf", "a") as file:
            file.write("[vault]\ntype = crypt\nremote = :s3:bucket/kv\n"
                       "[plain]\ntype = s3\n[regional]\ntype = s3\nregion = own\n"
                       "[wrapped]\ntype = crypt\nremote = store:bucket\n")
        os.environ["AWS_REGION"] = "here"
        # Nothing connects to a server.
        intercept(self, '[ $1 = config ] || '
                        '{ echo "<$RCLONE_S3_ENDPOINT,$RCLONE_S3_REGION>" >&2; exit 1; }')
        for name, seen in dict(vault=f"{ENDPOINT},here", plain=f"{ENDPOINT},here",
                               regional=f"{ENDPOINT},", store=",", wrapped=",").items():
            self.assertIn(f"<{seen}>", failed("list", f"{name}:kv"))


class Service(LocalRemote, SecureFieldTest):
    def test_a_restored_node_misses_the_marker(self):
        node = self.one
        for target in ({"directory": self.folder / "offsite"}, {"remote": self.remote}):
            place, = target.values()
            folder = self.folder / os.path.basename(place)
            self.assertTrue(self.reload(with_backups(node, **target)))
            name = now(node)
            node.kill()
            node.wipe()
            kvctl("backup", "restore", f"{place}/{name}", node.data)
            folder.rename(away := self.folder / "unmounted")
            self.assertIn("accept-target", refused_now(node.start().wait_ready()))
            self.assertFalse(folder.exists())
            folder.mkdir()
            node.stop()
            self.assertIn("accept-target", refused_now(node.start().wait_ready()))
            away.rename(folder)
            now(node)

    def test_doctor_reports_failing_backups(self):
        self.assertTrue(self.reload(with_backups(self.one, directory=self.place)))
        now(self.one)
        shutil.rmtree(self.place)
        refused_now(self.one)
        self.assertRegex(self.one.kvctl("doctor", check=False).stdout, "!! +backups .*marker")
        self.one.kvctl("service", "backup", "accept-target")
        now(self.one)
        self.assertRegex(self.one.kvctl("doctor", check=False).stdout, "ok +backups")

    def test_the_upload_metric_lasts_as_long_as_a_remote(self):
        self.assertTrue(self.reload(with_backups(self.one, remote=self.remote)))
        self.assertTrue(self.reload(with_backups(self.one, remote=self.remote, keep=2)))
        now(self.one)
        self.assertGreater(self.one.metric(UPLOAD), 0)
        self.assertTrue(self.reload(with_backups(self.one, directory=self.folder / "offsite")))
        wait_until(lambda: self.one.metric(UPLOAD) is None, "the metric is gone", 10)

    def test_only_a_reload_that_replaces_the_service_cancels_its_backup(self):
        self.assertTrue(self.reload(with_backups(self.one, remote=self.remote)))
        gate = self.folder / "gate"
        intercept(self, f'''[ "$2" != --checksum ] || {{ touch {gate}
            for i in $(seq 300); do [ -e {gate} ] || break; sleep 0.1; done; }}''')

        def reload_during_backup(**options):
            with ThreadPoolExecutor() as pool:
                backup = pool.submit(self.one.kvctl, "service", "backup", "now", check=False)
                wait_until(gate.exists, "the upload has begun")
                self.assertTrue(self.reload(with_backups(self.one, remote=self.remote, **options)))
                if not options:
                    gate.unlink()
                return backup.result()
        self.assertEqual(reload_during_backup().returncode, 0)
        self.assertIn("run the command again", refusal(reload_during_backup(keep=2)))


class RaftSetMembers(ShardedFieldTest):
    def test_a_set_knows_its_members(self):
        one, _ = self.shards()
        isolate(self, program("rclone"), ENDPOINT)
        for place in (self.folder / "offsite", f":local:{self.folder}/remote"):
            one.kvctl("backup", "create", place, "--name", "s", "--all-shards")
            kvctl("backup", "remove", f"{place}/s.shard2")
            one.kvctl("backup", "create", place, "--name", "s.shard2")
            self.assertIn("another backup", listed(place)["s"].get("problem", ""))
            self.assertEqual(kvctl("backup", "verify", f"{place}/s", check=False).returncode, 5)
            self.assertIn("another backup",
                          failed("restore", f"{place}/s", self.folder / "new", "--shard", "shard2"))
            kvctl("backup", "remove", f"{place}/s")
            self.assertEqual(list(listed(place)), ["s.shard2"])
            self.assertIn("by its name: s.shard2", failed("remove", f"{place}/s"))
