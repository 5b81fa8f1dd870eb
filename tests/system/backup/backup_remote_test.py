"""Backups off the machine: to a real S3 server, with Debian's rclone and with a recent one."""
import contextlib
import json
import os
import signal
import socket
import time
from pathlib import Path

import live
from backups import FAILURES, SUCCESS, UPLOAD, listed, now, refusal, refused_now, with_backups
from nodes import BUILD, FieldTest, kvctl, wait_until
from object_store import HOST, SECRET, intercept, isolate, rclone, s3_server
from requirements import object_store_program, program
from shards import ShardedFieldTest, many

FIXTURE = Path(__file__).resolve().parents[2] / "data/fixtures/v1/remote"


def random_values(prefix, count=500):
    return {f"{prefix}{i}": os.urandom(100).hex() for i in range(count)}


def create(node, *arguments):
    return json.loads(node.kvctl("--output", "json", "backup", "create", *arguments).stdout)


def restored(test, backup):
    node = test.node()
    kvctl("backup", "restore", backup, node.data)
    values = node.start().wait_ready().get_all()
    node.kill()
    return values


class OnS3:
    strategy = "raft"

    @classmethod
    def setUpClass(cls):
        cls.program = cls.find_rclone()
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.endpoint = stack.enter_context(s3_server())

    def setUp(self):
        super().setUp()
        isolate(self, self.program, self.endpoint)
        self.url = f"s3://bucket/{self.folder.name}"
        self.raw = f"store:bucket/{self.folder.name}"

    def objects(self):
        return set(rclone("lsf", "-R", "--files-only", self.raw).split())

    def test_a_cluster_is_restored_after_all_its_disks_were_deleted(self):
        nodes = self.start([with_backups(node, remote=self.url, interval="1s", keep=2,
                                         leader_only=True) for node in self.members(3)])
        leader = self.leader(nodes)
        leader.put_all(values := random_values("key"))
        version = leader.put("last", values.setdefault("last", "v"))
        wait_until(lambda: leader.metric(UPLOAD), "the first upload is complete")
        wait_until(lambda: any(one["last_sequence"] >= version
                               for one in listed(self.url).values()), "all writes are uploaded")
        for node in nodes:
            node.kill()
            node.wipe()
        newest = max(listed(self.url).values(), key=lambda one: one["last_sequence"])["name"]
        kvctl("cluster", "restore", f"{self.url}/{newest}", nodes[0].data)
        self.assertEqual([node.get_all() for node in self.start(nodes)], [values] * 3)
        self.check_replicas(nodes)

    def test_a_sharded_cluster_is_restored_from_a_set(self):
        one, two = self.shards()
        values = self.load(many(500))
        self.move("0-999", "shard2")
        self.assertEqual(create(two, self.url, "--all-shards", "--name", "set")["shards"],
                         ["shard1", "shard2"])
        self.assertEqual(list(listed(self.url)), ["set", "set.shard1", "set.shard2"])
        self.assertIn("whole: true", kvctl("backup", "verify", f"{self.url}/set").stdout)
        for number, node in enumerate(self.nodes, 1):
            node.kill()
            node.wipe()
            kvctl("cluster", "restore", f"{self.url}/set", node.data, "--shard", f"shard{number}")
        self.start(self.nodes)
        self.assertEqual(self.contents(), values)
        kvctl("backup", "remove", f"{self.url}/set")
        self.assertEqual(self.objects(), set())

    def test_uploads_are_incremental_and_pruned_and_spare_another_database(self):
        node = with_backups(self.node(), remote=self.url, keep=1)
        # rclone 1.60 fails on S3 if it sees this variable.
        node.environment["AWS_CA_BUNDLE"] = "/etc/ssl/certs/ca-certificates.crt"
        node.start().wait_ready().put_all(lost := random_values("lost"))
        foreign = now(node)
        node.kill()
        node.wipe()
        node.start().wait_ready().put_all(values := random_values("a", 2000))
        self.assertEqual(node.metric(UPLOAD), 0)
        now(node)
        node.put("b", values.setdefault("b", "v"))
        second = live.ask(node, "backup", "now")
        self.assertLess(second["copied_bytes"], second["bytes"] / 10)
        found = listed(self.url)
        self.assertEqual([f"{self.url}/{name}" for name in found],
                         [f"{self.url}/{foreign}", second["path"]])
        self.assertEqual(sum(path.startswith(".files/") for path in self.objects()),
                         sum(one["files"] for one in found.values()))
        self.assertEqual(restored(self, second["path"]), values)
        self.assertEqual(restored(self, f"{self.url}/{foreign}"), lost)
        self.assertGreater(uploaded := node.metric(UPLOAD), 0)
        node.stop()
        self.assertEqual(node.start().wait_ready().metric(UPLOAD), uploaded)

    def test_bad_input_is_named_and_harms_no_backup(self):
        node = with_backups(self.node(), remote="s3://no-bucket/kv").start().wait_ready()
        self.assertIn("create it first", refused_now(node))
        node.put_all(values := random_values("key"))
        create(node, self.url, "--name", "good")
        before, success = self.objects(), node.metric(SUCCESS)

        def failure(*words):
            return refusal(node.kvctl("backup", *words, check=False))
        self.assertIn("already exists", failure("create", self.url, "--name", "good"))
        self.assertIn("create it first", failure("create", "s3://no-bucket/kv"))
        self.assertIn("no such bucket", failure("list", "s3://no-bucket/kv"))
        self.assertIn("has no backups", failure("list", self.url + "-typo"))
        self.assertIn("is not a backup", failure("verify", self.url + "/typo"))
        self.assertIn("config file", failure("list", "typo:bucket"))
        os.environ["AWS_SECRET_ACCESS_KEY"] = "wrong-secret"
        self.assertRegex(message := failure("create", self.url), "403")
        self.assertNotIn("wrong-secret", message)
        os.environ["AWS_SECRET_ACCESS_KEY"] = SECRET
        self.assertEqual((self.objects(), node.metric(SUCCESS)), (before, success))

        table = max(before, key=lambda path: path.startswith(".files") and int(path.split("-")[-1]))
        target = self.folder / "restored"
        rclone("deletefile", f"{self.raw}/{table}")
        self.assertRegex(failure("restore", self.url + "/good", target), f"{table}.* is missing")
        self.assertFalse(target.exists())
        (self.folder / "other").write_text("x" * int(table.split("-")[-1]))
        rclone("copyto", self.folder / "other", f"{self.raw}/{table}")
        done = kvctl("backup", "verify", self.url + "/good", check=False)
        self.assertEqual(done.returncode, 5)
        self.assertRegex(done.stdout, f"(?s){table}.*wrong size or checksum")
        # The next upload replaces the object instead of sharing it.
        create(node, self.url, "--name", "next")
        self.assertEqual(restored(self, self.url + "/good"), values)

    def test_a_missing_bucket_gets_no_upload_and_an_empty_part_of_a_path_is_dropped(self):
        node = self.node().start().wait_ready()
        node.kvctl("backup", "create", f"s3://bucket//{self.folder.name}//new", "--name", "b")
        self.assertEqual(list(listed(f"{self.url}/new")), ["b"])
        # Some servers create a bucket at the first upload.
        intercept(self, f'[ "$1" != copyto -a "$2" != --checksum ] || touch {self.folder}/uploaded')
        for place in ("s3://nobucket/kv", "store:nobucket/kv"):
            self.assertIn("create it first",
                          refusal(node.kvctl("backup", "create", place, check=False)))
        self.assertFalse((self.folder / "uploaded").exists())

    def test_an_encrypted_remote_shows_nothing_and_needs_its_password(self):
        os.environ.update(RCLONE_CONFIG_VAULT_TYPE="crypt", RCLONE_CONFIG_VAULT_REMOTE=self.raw,
                          RCLONE_CONFIG_VAULT_PASSWORD=rclone("obscure", "dummy").strip())
        node = with_backups(self.node(), remote="vault:kv").start().wait_ready()
        node.put("visible-key")
        name = now(node)
        rclone("copy", self.raw, copy := self.folder / "copy")
        stored = b"".join(bytes(path) + path.read_bytes() for path in copy.rglob("*")
                          if path.is_file())
        self.assertGreater(len(stored), 500)
        self.assertNotRegex(stored, b"visible-key|BACKUP|MANIFEST")
        # The service repairs a missing object and one that cannot be decrypted.
        pool = sorted((path for path in copy.glob("*/*/*/*") if path.is_file()),
                      key=lambda path: path.stat().st_size)
        rclone("deletefile", f"{self.raw}/{pool[0].relative_to(copy)}")
        pool[-1].write_bytes(pool[-1].read_bytes()[:-16] + bytes(16))
        rclone("copyto", pool[-1], f"{self.raw}/{pool[-1].relative_to(copy)}")
        progress = live.ask(node, "backup", "verify")["verification"]["remote"]
        self.assertEqual(progress["repaired_files"], 2)
        self.assertEqual(restored(self, f"vault:kv/{name}"), {"visible-key": "v"})
        os.environ["RCLONE_CONFIG_VAULT_PASSWORD"] = rclone("obscure", "other").strip()
        self.assertIn("password", refusal(kvctl("backup", "list", "vault:kv", check=False)))
        node.stop()
        self.assertIn("password", refused_now(node.start().wait_ready()))


class RaftDebiansRclone(OnS3, ShardedFieldTest):
    find_rclone = staticmethod(lambda: program("rclone"))


class RaftRecentRclone(OnS3, ShardedFieldTest):
    find_rclone = staticmethod(lambda: object_store_program("rclone"))


class LocalRemoteFieldTest(FieldTest):
    """rclone's backend for local folders stands in for the remote, and a silent port for S3."""

    def setUp(self):
        super().setUp()
        self.silent = socket.create_server((HOST, 0))
        self.addCleanup(self.silent.close)
        isolate(self, program("rclone"), f"http://{HOST}:{self.silent.getsockname()[1]}")
        self.place = self.folder / "remote"
        self.remote = f":local:{self.place}"


class RemoteKills(LocalRemoteFieldTest):
    def test_a_kill_at_any_step_leaves_every_listed_backup_restorable(self):
        node = with_backups(self.node(), remote=self.remote, keep=1).start().wait_ready()
        node.put("key")
        now(node)
        countdown = self.folder / "countdown"
        intercept(self, f'''case $KILLS$1 in yescopyto | yesdelete | yeslsf)
            echo $((left = $(cat {countdown}) - 1)) >{countdown}
            if [ "$(cat {countdown})" = 0 ]; then kill -KILL $PPID; exit 1; fi
        esac''')
        node.environment["KILLS"] = "yes"
        node.kill()
        for step in range(1, 20):
            countdown.write_text(str(step))
            node.start().wait_ready().put(f"key{step}")
            node.kvctl("compact")
            if node.kvctl("service", "backup", "now", check=False).returncode == 0:
                break
            self.assertEqual(node.exit_code(), -signal.SIGKILL)
            self.assertTrue(names := listed(self.remote))
            for name in names:
                kvctl("backup", "verify", f"{self.remote}/{name}")
        self.assertIn(step, range(6, 19))
        newest, = listed(self.remote).values()
        self.assertEqual(len(list(self.place.glob(".files/*/*"))), newest["files"])


class RemoteFaults(LocalRemoteFieldTest):
    def test_an_upload_that_did_not_happen_is_not_a_success(self):
        node = with_backups(self.node(), remote=self.remote, keep=1).start().wait_ready()
        good = now(node)
        before = node.metric(UPLOAD), node.metric(SUCCESS)
        node.put("key")
        full = "echo no space left on device >&2; exit 7"
        for action, cause in ((full, "no space left"), ("exit 0", "missing or incomplete")):
            intercept(self, f'if [ "$2" = --checksum ]; then {action}; fi')
            self.assertIn(cause, refused_now(node))
        self.assertEqual((node.metric(UPLOAD), node.metric(SUCCESS)), before)
        self.assertEqual((list(listed(self.remote)), node.metric(FAILURES)), ([good], 2))
        kvctl("backup", "verify", f"{self.remote}/{good}")

    def test_a_corrupt_list_keeps_all_files_until_it_is_removed(self):
        node = with_backups(self.node(), remote=self.remote, keep=1).start().wait_ready()
        node.put("key")
        bad = now(node)
        files = set(self.place.glob(".files/*/*"))
        (self.place / bad / "BACKUP").write_text("kvhost backup list 1\n{")
        node.put("key", "new")
        node.kvctl("compact")
        now(node)
        self.assertIn("corrupt", listed(self.remote)[bad]["problem"])
        node.wait_for_log("kvctl backup remove")
        self.assertLess(files, set(self.place.glob(".files/*/*")))
        kvctl("backup", "remove", f"{self.remote}/{bad}")
        self.assertEqual([now(node)], list(listed(self.remote)))
        self.assertFalse(files < set(self.place.glob(".files/*/*")))

    def test_a_stalled_remote_holds_up_neither_the_directory_nor_the_shutdown(self):
        node = with_backups(self.node(), remote="s3://bucket/kv", interval="100ms",
                            directory=self.folder / "offsite")
        for end in (node.stop, node.kill):
            node.start().wait_ready()
            wait_until(lambda: node.metric(SUCCESS), "the directory gets a backup")
            tasks = Path(f"/proc/{node.process.pid}/task")
            child = Path("/proc", wait_until(lambda: "".join(
                path.read_text() for path in tasks.glob("*/children")).strip(), "rclone runs"))
            wait_until(lambda: "rclone" in (child / "cmdline").read_text(), "rclone has started")
            wait_until(lambda: "SigBlk:\t" + "0" * 16 in (child / "status").read_text(),
                       "rclone has no blocked signals")
            self.assertNotIn(SECRET, (child / "cmdline").read_text() + node.settle().log())
            started = time.monotonic()
            end()
            wait_until(lambda: not child.exists() or not (child / "cmdline").read_text(),
                       "rclone has ended", 10)
            self.assertLess(time.monotonic() - started, 10)
        os.environ.update(RCLONE_RETRIES="1", RCLONE_LOW_LEVEL_RETRIES="1")
        with_backups(node, remote="s3://bucket/kv", remote_timeout="200ms").start().wait_ready()
        self.assertIn("timeout", refused_now(node))

    def test_a_stopped_node_and_the_sample_of_format_1(self):
        node = self.node().start().wait_ready()
        node.put("key")
        node.kill()
        kvctl("backup", "create", self.remote, "--name", "b", "--from", node.data)
        self.assertEqual(restored(self, f"{self.remote}/b"), {"key": "v"})
        self.assertEqual(listed(f":local:{FIXTURE}")["sample"]["shards"], ["shard1"])
        kvctl("backup", "verify", f":local:{FIXTURE}/sample")
        self.assertEqual(restored(self, f":local:{FIXTURE}/monday"), {"apple": "red"})


class RaftSets(ShardedFieldTest):
    def test_backups_from_before_and_after_a_move_are_not_a_set(self):
        one, _ = self.shards()
        isolate(self, program("rclone"), f"http://{HOST}:1")
        intercept(self, f'[ "$2" != --checksum ] || {BUILD}/bin/kvctl --endpoint {one.endpoint} '
                        'shard move --slots 0-9 --to shard2 >&2')
        remote = f":local:{self.folder}/remote"
        self.assertIn("do not match", refusal(one.kvctl("backup", "create", remote, "--name", "set",
                                                        "--all-shards", check=False)))
        self.assertIn("has no backups", refusal(kvctl("backup", "list", remote, check=False)))
        self.assertEqual(one.metric(SUCCESS), 0)

    def test_a_set_is_complete_and_matching_or_it_is_refused(self):
        one, two = self.shards()
        values = self.load(many(2000, size=100))
        place = self.folder / "offsite"
        create(one, place, "--all-shards", "--name", "set")
        self.assertTrue(one.metric(SUCCESS) and two.metric(SUCCESS))
        self.assertIn("set is a matching set of shard1, shard2",
                      kvctl("backup", "list", place).stdout)
        kvctl("backup", "verify", place / "set")

        self.move("0-4095", "shard2", "--no-wait", "--rate", "1KiB")
        self.assertIn("shard wait", refusal(one.kvctl("backup", "create", place, "--all-shards",
                                                      check=False)))
        for number, node in enumerate(self.nodes, 1):
            node.kill()
            node.wipe()
            self.assertIn("shard1, shard2", refusal(kvctl("cluster", "restore", place / "set",
                                                          node.data, check=False)))
            kvctl("cluster", "restore", place / "set", node.data, "--shard", f"shard{number}")
        self.start(self.nodes)
        self.assertEqual(self.contents(), values)

        kvctl("backup", "remove", place / "set.shard2")
        self.assertIn("shard2 is missing", listed(place)["set"]["problem"])
        self.assertEqual(kvctl("backup", "verify", place / "set", check=False).returncode, 5)
        two.kill()
        self.assertIn("shard2", refusal(one.kvctl("backup", "create", place, "--all-shards",
                                                  check=False)))
        self.assertEqual(list(listed(place)), ["set", "set.shard1"])
