"""Backups that must not count, must not be pruned, or must not go where they would be lost."""
import contextlib
import ctypes
import json
import os
import shutil
import subprocess
import time

from backups import FAILURES, SUCCESS, listed, now, refusal, refused_now, with_backups
from nodes import BUILD, PATIENCE_S, FieldTest, find, kvctl, wait_until
from object_store import HOST, isolate
from requirements import denied, program, release
from secure import Http, SecureFieldTest, bearer, token
from shards import ShardedFieldTest, many

CLONE_NEWNS = 0x20000


class CurrentData:
    def setUp(self):
        super().setUp()
        self.place = self.folder / "offsite"
        nodes = self.members(3, {"node.request_timeout": "2s"})
        for node in nodes:
            node.config["node.backup_dir"] = str(self.folder / node.id)
            with_backups(node, directory=self.place, keep=1)
        self.first = self.leader(self.start(nodes))
        self.others = [node for node in nodes if node is not self.first]
        self.first.put("key")
        self.good = {now(node) for node in nodes}

    def test_a_removed_member_makes_no_backups_that_count(self):
        self.first.kvctl("cluster", "remove", self.others[0].id)
        wait_until(lambda: not self.others[0].is_ready(), "the node knows that it was removed")
        self.check_does_not_count(self.others[0])

    def test_a_leader_without_a_quorum_makes_no_backups_that_count(self):
        for node in self.others:
            node.kill()
        self.check_does_not_count(self.first)

    def check_does_not_count(self, node):
        before = node.metric(SUCCESS)
        self.assertIn("may be outdated", refused_now(node))
        self.assertEqual(node.metric(FAILURES), 1)
        by_hand = node.kvctl("backup", "create", self.folder / "by-hand", "--name", node.id)
        self.assertIn("does not count", by_hand.stderr)
        kvctl("backup", "verify", self.folder / "by-hand" / node.id)
        self.assertNotEqual(node.request("POST", "/v1/admin/backup-done").status, 200)
        node.kvctl("checkpoint", "c")
        self.assertNotIn(".last-backup", os.listdir(self.folder / node.id / "c"))
        self.assertEqual(node.metric(SUCCESS), before)
        self.assertEqual(set(found := listed(self.place)), self.good)
        self.assertEqual(len({(one["database"], one["incarnation"]) for one in found.values()}), 1)


class RaftTimeout(FieldTest):
    strategy = "raft"

    def test_the_timeout_limits_the_wait_for_a_quorum(self):
        nodes = self.members(2, {"node.request_timeout": "20s"})
        first = self.leader(self.start(nodes))
        next(node for node in nodes if node is not first).kill()
        start = time.monotonic()
        done = first.kvctl("--timeout", "1s", "backup", "create", self.folder / "copy")
        self.assertIn("does not count", done.stderr)
        self.assertLess(time.monotonic() - start, 15)


class RaftCurrentData(CurrentData, FieldTest):
    strategy = "raft"


class LeaderFollowerCurrentData(CurrentData, FieldTest):
    strategy = "leader-follower"


class RaftShards(ShardedFieldTest):
    def test_a_shard_with_an_empty_disk_keeps_its_backups(self):
        place = self.folder / "offsite"
        _, two = self.plan_shards()
        with_backups(two, directory=place, keep=1)
        self.start(self.nodes)
        self.load(many(100))
        good = now(two)
        two.kill()
        two.wipe()
        self.leader([two.start()])
        before = two.metric(SUCCESS)
        self.assertIn("may be outdated", refused_now(two))
        self.assertEqual((list(listed(place)), two.metric(SUCCESS)), ([good], before))

    def test_a_copied_checkpoint_counts_as_a_backup(self):
        for node in self.plan_shards():
            node.config["node.backup_dir"] = str(self.folder / node.id)
        made = self.start(self.nodes)[0].kvctl("--output", "json", "shard", "checkpoint", "monday")
        for node, one in zip(self.nodes, json.loads(made.stdout)["checkpoints"]):
            self.assertEqual(node.metric(SUCCESS), 0)
            kvctl("backup", "create", self.folder / "offsite", "--name", one["shard"], "--from",
                  one["path"])
            shutil.rmtree(one["path"])
            wait_until(lambda: node.metric(SUCCESS), "the node shows the backup", 20)


class PruningFieldTest(FieldTest):
    def setUp(self):
        super().setUp()
        self.place = self.folder / "offsite"
        self.one = with_backups(self.node(), directory=self.place, keep=2)


class Pruning(PruningFieldTest):
    def assert_kept_after_accepting_the_target(self, names):
        """The node then counts all backups as its own, so only their origin protects them."""
        self.one.kvctl("service", "backup", "accept-target")
        new = [now(self.one) for _ in range(2)]
        self.assertEqual(list(listed(self.place)), names + new)

    def test_an_empty_database_does_not_prune_the_backups_of_the_lost_one(self):
        node = self.one.start().wait_ready()
        node.put("key")
        good = [now(node), now(node)]
        node.kill()
        node.wipe()
        node.start().wait_ready()
        new = [now(node) for _ in range(3)]
        found = listed(self.place)
        self.assertEqual(list(found), good + new[1:])
        self.assertNotEqual(found[good[0]]["database"], found[new[1]]["database"])
        self.assertRegex(kvctl("backup", "list", self.place).stdout,
                         "{name}.* {database} +{incarnation}".format(**found[good[0]]))
        self.assert_kept_after_accepting_the_target(good)

    def test_the_backups_before_a_restore_stay_until_they_are_removed(self):
        node = self.one.start().wait_ready()
        node.put("key")
        restored, last = now(node), now(node)
        node.kill()
        node.wipe()
        kvctl("backup", "restore", self.place / restored, node.data)
        node.start().wait_ready()
        new = [now(node) for _ in range(3)]
        found = listed(self.place)
        self.assertEqual(list(found), [restored, last, *new[1:]])
        self.assertEqual(found[last]["database"], found[new[1]]["database"])
        self.assertNotEqual(found[last]["incarnation"], found[new[1]]["incarnation"])
        kvctl("backup", "remove", self.place / last)
        self.assertEqual(list(listed(self.place)), [restored, *new[1:]])
        self.assertIn("not a backup", refusal(kvctl("backup", "remove", node.data, check=False)))
        self.assert_kept_after_accepting_the_target([restored])


class PruningOlderReleases(PruningFieldTest):
    def test_only_a_database_that_is_older_than_ids_prunes_backups_without_one(self):
        old = self.node({"metrics.plugin": "none"})
        old.build = release("0.2.0")
        del old.config["metrics.options.listen"], old.config["transport"][2]
        old.start().wait_ready().put("key")
        without_id = "20200101T000000.000Z-node1"
        old.kvctl("backup", "create", self.place, "--name", without_id)
        old.stop()
        node = self.one.start().wait_ready()
        others = [now(node) for _ in range(3)][1:]
        self.assertEqual(list(listed(self.place)), [without_id, *others])
        node.stop()
        node.wipe()
        old.data.rename(node.data)
        node.start().wait_ready()
        own = [now(node), now(node)]
        self.assertEqual(list(listed(self.place)), others + own)


class Targets(FieldTest):
    def test_a_directory_that_lost_its_marker_gets_no_backups(self):
        place = self.folder / "mount/offsite"
        node = with_backups(self.node(), directory=place).start().wait_ready()
        now(node)
        place.parent.rename(self.folder / "unmounted")
        self.assertIn("mounted", refused_now(node))
        node.stop()
        self.assertIn("accept-target", refused_now(node.start().wait_ready()))
        self.assertFalse(place.parent.exists())
        node.kvctl("service", "backup", "accept-target")
        self.assertEqual([now(node)], list(listed(place)))

    def test_the_files_of_interrupted_backups_are_removed(self):
        place = self.folder / "offsite"
        stem = "20200101T000000.000Z-node"
        left = [place / f".{stem}1.unfinished", place / f"{stem}1.tmp",
                place / f".{stem}2.unfinished", self.folder / "data1/.backup-source-7"]
        node = with_backups(self.node(), directory=place).start().wait_ready()
        node.kill()
        for path in left:
            (path / "tables").mkdir(parents=True)
        now(node.start().wait_ready())
        self.assertEqual([path.exists() for path in left], [False, False, True, False])

    def test_a_url_is_never_a_local_folder(self):
        node = self.node().start().wait_ready()
        node.kvctl("backup", "create", self.folder / "good", "--name", "b")
        (cwd := self.folder / "cwd").mkdir()
        for words, cause in [
                ("backup create s3://bucket/kv", "apt-get install rclone"),
                ("backup create offsite:bucket/kv", "apt-get install rclone"),
                ("backup create gs://bucket/kv", "rclone config"),
                ("backup create s3://", "bucket is missing"),
                ("backup create s3://key:hush@bucket/kv", "AWS_SECRET_ACCESS_KEY"),
                ("backup create :s3,secret_access_key=hush:bucket", "list of processes"),
                ("backup list https://host/kv", "not supported"),
                ("backup verify s3://bucket", "does not name a backup"),
                ("backup create here --from s3://bucket/kv", "URL"),
                ("backup restore ../good/b s3://bucket/kv", "URL"),
                ("cluster restore ../good/b s3://bucket/kv", "URL"),
                ("checkpoint s3://bucket/kv", "URL")]:
            # Without a PATH, nothing can reach a remote.
            message = refusal(subprocess.run(
                [BUILD / "bin/kvctl", "--endpoint", node.endpoint, *words.split()], cwd=cwd,
                env={"PATH": str(cwd)}, text=True, capture_output=True, timeout=PATIENCE_S))
            self.assertIn(cause, message)
            self.assertNotIn("hush", message)
        for wrong, cause in [
                (self.node({"node.backup_dir": "s3://bucket/kv"}), "found a URL"),
                (with_backups(self.node(), directory="s3://bucket/kv"), "the option remote"),
                (with_backups(self.node(), remote=cwd), "the option directory"),
                (with_backups(self.node(), remote="s3://bucket/kv"), "apt-get install rclone"),
                (with_backups(self.node()), "directory, remote or both")]:
            wrong.environment["PATH"] = str(cwd)
            self.assertEqual(wrong.start().exit_code(), 78)
            wrong.wait_for_log(cause)
        self.assertEqual((os.listdir(cwd), find(self.folder, "s3:")), ([], []))


class FullTarget(SecureFieldTest):
    def test_lowering_keep_frees_space_in_a_directory(self):
        self.fill_and_lower_keep("directory", self.folder / "offsite", "no-space")

    def test_lowering_keep_frees_space_on_a_remote(self):
        isolate(self, program("rclone"), f"http://{HOST}:1")
        self.fill_and_lower_keep("remote", f":local:{self.folder}/offsite", " space")

    def fill_and_lower_keep(self, option, place, cause):
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
            raise denied("mounts")
        subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        (disk := self.folder / "offsite").mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=3500k", "none", disk], check=True)
        node = with_backups(self.node(), **{option: place}).start().wait_ready()

        def replace_the_data():
            node.put_all({f"key{i}": os.urandom(500).hex() for i in range(1000)})
            node.kvctl("compact")
        try:
            for _ in range(10):
                replace_the_data()
                if (done := node.kvctl("service", "backup", "now", check=False)).returncode != 0:
                    break
            self.assertIn(cause, done.stderr)
            good = list(listed(place))
            self.assertTrue(self.reload(with_backups(node, **{option: place}, keep=2)))
            new = now(node)
            self.assertEqual(list(listed(place)), [good[-1], new])
            kvctl("backup", "verify", f"{place}/{good[-1]}")
        finally:
            subprocess.run(["umount", "--lazy", disk], check=True)


class OtherMachineFieldTest(SecureFieldTest):
    def node_with_private_files(self):
        if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode != 0:
            raise denied("mounts")
        (private := self.folder / "private").mkdir()
        node = self.node({"node.data_dir": f"{private}/data", "node.backup_dir": f"{private}/b"})
        node.wrapper = ["unshare", "--mount", "sh", "-c",
                        f'mount -t tmpfs none {private} && exec "$@"', "sh"]
        return node


class OtherMachineOlderReleases(OtherMachineFieldTest):
    def test_a_node_that_cannot_send_its_files_is_named(self):
        old = self.node_with_private_files()
        old.build, old.config["metrics.plugin"] = release("0.2.0"), "none"
        del old.config["metrics.options.listen"], old.config["transport"][2]
        self.assertIn("Upgrade the node", refusal(old.start().wait_ready().kvctl(
            "backup", "create", self.folder / "offsite", check=False)))


class OtherMachine(OtherMachineFieldTest):
    def test_a_backup_needs_no_access_to_the_nodes_files(self):
        node = self.node_with_private_files()
        values = {f"key{i}": os.urandom(1000).hex() for i in range(2000)}
        node.start().wait_ready().put_all(values)
        node.kvctl("backup", "create", self.folder / "offsite", "--name", "b")
        self.assertGreater(node.metric(SUCCESS), 0)
        copy = self.node()
        kvctl("backup", "restore", self.folder / "offsite/b", copy.data)
        self.assertEqual(copy.start().wait_ready().get_all(), values)

    def test_a_backup_needs_the_right_admin(self):
        node = self.secure_node()
        for user in ("mona", "oscar"):
            (self.folder / user).write_text(token(user))
        words = ("backup", "create", self.folder / "offsite", "--token-file")
        self.assertIn("admin", refusal(node.kvctl(*words, self.folder / "mona", check=False)))
        for command in ("backup-read", "backup-list"):
            reply = node.request("POST", f"/v1/admin/{command}", "{}", bearer(token("mona")))
            self.assertEqual(reply.status, 403)
        node.kvctl(*words, self.folder / "oscar")
        wait_until(lambda: "backup-close" in node.audit_file.read_text(), "the backup is audited")
        self.assertEqual([one["event"] for one in self.audit(node, action="backup-read")],
                         ["denial"])

    def test_an_open_backup_belongs_to_its_connection(self):
        node = self.node().start().wait_ready()
        with contextlib.closing(Http(node.host)) as client:
            def read(name):
                return client("POST", "/v1/admin/backup-read", body=json.dumps({"file": name}))[0]
            client("POST", "/v1/admin/backup-open", body='{"name": "b"}')
            self.assertEqual([read("CURRENT"), read("../CURRENT")], [200, 400])
            other = node.request("POST", "/v1/admin/backup-read", '{"file": "CURRENT"}')
            self.assertIn("no backup is open", str(other.body))
            self.assertTrue(list(node.data.glob(".backup-source*")))
        wait_until(lambda: not list(node.data.glob(".backup-source*")), "the checkpoint is gone")
