"""The data directory as it really is, and a log that nobody reads."""
import base64
import json
import os
import shutil
import signal
import subprocess

from nodes import BUILD, FieldTest, wait_until
from requirements import denied


def refuses_writes(node):
    if not node.is_running():
        return node.process.returncode != 0
    return not node.is_ready() and node.request("PUT", "/k", '{"value":"v"}').status >= 500


def damage(node, fault, path):
    """Pauses the node meanwhile, because a file that it creates would make rmtree() fail."""
    node.pause()
    try:
        fault(path)
    finally:
        node.process.send_signal(signal.SIGCONT)


class Standalone(FieldTest):
    def test_a_new_volume_counts_as_empty(self):
        node = self.node()
        (node.data / "lost+found").mkdir(parents=True)
        self.assertEqual(node.start().wait_ready().put("k"), 1)

    def test_a_directory_that_disappears_is_noticed(self):
        def replace(data):
            data.rename(data.with_suffix(".old"))
            shutil.copytree(data.with_suffix(".old"), data)
        faults = {"removed": shutil.rmtree, "replaced": replace,
                  "wal": lambda data: shutil.rmtree(data / "wal"),
                  "segment": lambda data: min((data / "wal").glob("*.log")).unlink()}
        for name, fault in faults.items():
            with self.subTest(name):
                node = self.node({"engine.wal_segment_size": "1MiB"}).start().wait_ready()
                node.put("k")
                damage(node, fault, node.data)
                wait_until(lambda: refuses_writes(node), "writes are refused")
                resumed = node.kvctl("resume", check=False).returncode == 0
                self.assertEqual(resumed, name == "segment")

    def test_a_failing_mapping_is_an_error_and_no_crash(self):
        node = self.node({"engine.wal_sync": "never"}).start().wait_ready()
        node.put("k")
        os.truncate(min((node.data / "wal").glob("*.log")), 0)
        self.assertEqual(node.request("PUT", "/k", '{"value":"v"}').status, 500)
        self.assertEqual(node.get("k"), "v")

    def test_the_lock_holds_through_a_read_only_mount(self):
        node = self.node().start().wait_ready()
        script = 'mount --bind -o ro "$0" "$0" || exit 99; "$1" verify "$0"'
        done = subprocess.run(["unshare", "--mount", "sh", "-c", script, node.data,
                               BUILD / "bin/kvctl"], capture_output=True, text=True, timeout=120)
        if done.returncode == 99 or "unshare" in done.stderr:
            raise denied("mounts")
        self.assertIn("locked by another process", done.stderr)


class DeletedKeys(FieldTest):
    def test_an_idle_node_frees_their_space_under_every_policy(self):
        values = {f"key{i}": base64.b64encode(os.urandom(3000)).decode() for i in range(1500)}
        nodes = self.start([self.node({"compaction.plugin": policy})
                            for policy in ("leveled", "tiered", "lazy-leveled", "time-window")])
        deletes = json.dumps({"ops": [{"op": "delete", "key": key} for key in values]})
        for node in nodes:
            node.put_all(values)
            node.kvctl("flush")
            self.assertEqual(node.write("POST", "/v1/batch", deletes).status, 200)
        for node in nodes:
            wait_until(lambda: sum(table.stat().st_size for table in node.tables()) < 100_000,
                       f"{node.config['compaction.plugin']} has freed the space")


class Cluster:
    def test_a_log_directory_that_disappears_is_noticed(self):
        node, = self.cluster(1)
        node.put("k")
        # The thread that raises the level also watches the directory.
        self.assertGreater(node.settle().status()["replication"]["feature_level"], 1)
        damage(node, shutil.rmtree, node.data / ("raft" if self.strategy == "raft" else "journals"))
        wait_until(lambda: refuses_writes(node), "writes are refused")

    def test_replacing_the_state_does_not_follow_a_symbolic_link(self):
        nodes = self.members(2)
        elsewhere = self.folder / "elsewhere"
        elsewhere.mkdir()
        nodes[1].data.mkdir()
        (nodes[1].data / "wal").symlink_to(elsewhere)
        nodes[1].config["replication.options.bootstrap"] = "existing"
        wait_until(nodes[1].start().status, "the node answers")
        (elsewhere / "precious").touch()
        nodes[0].start().wait_ready()
        wait_until(lambda: not (nodes[1].data / "CURRENT").exists(), "the first state is removed")
        self.assertTrue((elsewhere / "precious").exists())

    def test_a_full_stderr_blocks_nothing(self):
        unread, full = os.pipe()
        self.addCleanup(os.close, unread)
        self.addCleanup(os.close, full)
        os.set_blocking(full, False)
        os.write(full, bytes(1 << 20))
        os.set_blocking(full, True)
        nodes = self.members(3)
        for node in nodes:
            node.start(stderr=full)
        self.make_leader(nodes[0].wait_ready(), [node.wait_ready() for node in nodes])
        nodes[2].kill()
        nodes[1].put("k")
        self.assertEqual(nodes[0].get("k"), "v")
        nodes[1].stop()


class Raft(Cluster, FieldTest):
    strategy = "raft"


class LeaderFollower(Cluster, FieldTest):
    strategy = "leader-follower"
