"""An operator's slips are found before the commit, and a failed start deletes nothing."""
import json
import shutil
import socket
import subprocess
import tempfile

from change_refusals_test import RefusalFieldTest
from changes import LEADER_FOLLOWER, NONE, OTHER, RAFT, change, command
from nodes import BUILD, wait_until
from shards import ShardedFieldTest


class Slips:
    def test_a_directory_cannot_be_written(self):
        nodes = self.running(self.strategy, 2)
        new = OTHER[self.strategy]
        (file := self.folder / "file").touch()
        for plugin, directory in (("backup", "/proc/backups"), ("changelog", f"{file}/changes")):
            nodes[1].config["service"] = [{"plugin": plugin, "options.directory": directory}]
            self.refused(self.edit(nodes, new), directory)
        nodes[1].config["service"][0]["options.directory"] = str(self.folder / "a/b")
        change(self.edit(nodes, new))
        self.assertFalse(list(self.folder.glob(".kvhost-probe*")))

    def test_peers_has_a_wrong_host(self):
        nodes = self.running(self.strategy, 2)
        new = OTHER[self.strategy]

        def list_second_at(host):
            first, second = self.edit(nodes, new)
            first.config["replication.options.peers"][0]["address"] = f"{host}:20001"
            first.write_config()
        list_second_at("node2.invalid")
        self.refused(nodes, "peers lists node2 at node2.invalid:20001, but this member cannot")
        list_second_at("localhost")
        self.refused(nodes, "localhost:20001, which is not an address on which that member")
        change(self.edit(nodes, new))
        self.check_serves(nodes, new)

    def test_a_finished_change_is_repeated(self):
        nodes = self.running(self.strategy, 2)
        old, new = self.strategy, OTHER[self.strategy]
        self.refused(nodes, "already runs")
        change(self.edit(nodes, new))
        self.assertRegex(change(nodes).stdout, r"had already finished at 20\d\d-")
        self.refused(nodes, "already runs", "--keep", nodes[0].id)
        self.edit(nodes[:1], old)[0].config["replication.options.peers"] = [
            {"id": nodes[1].id, "address": nodes[1].peer_address}]
        nodes[0].write_config()
        self.refused(nodes, "already runs")
        for node in self.edit(nodes, new):
            record = json.loads((node.data / "CHANGED").read_text())
            record["finished_ms"] -= 16 * 60 * 1000
            (node.data / "CHANGED").write_text(json.dumps(record))
        self.refused(nodes, "The last change finished at")
        change(self.edit(nodes, NONE), "--keep", nodes[0].id)
        done = command(nodes, "--keep", nodes[0].id)
        self.assertEqual((done.returncode, "already finished" in done.stdout), (0, True), done)

    def test_a_member_returns_after_a_failed_start(self):
        nodes = self.running(self.strategy, 3, {"history.retention": "1h"})
        old, node = self.strategy, nodes[2]
        version = node.put("second")
        good = dict(node.config)
        failing = {"node.plugin_path": [str(BUILD / "tests/plugins/fickle")],
                   "filter": [{"plugin": "fickle", "options.fails_to_start": True}]}
        with socket.create_server((node.host, 12113)):
            for new, slip in ((NONE, {"metrics.options.listen": f"{node.host}:12113"}),
                              (NONE, failing), (OTHER[old], failing)):
                node.stop()
                (node.data / "SECTION").unlink(missing_ok=True)
                self.configure([node], new)[0].config |= slip
                if new != NONE:  # It waits for its peers, as it would in the procedure.
                    self.make_member(node, nodes)
                    node.config["replication.options.bootstrap"] = "existing"
                self.assertNotEqual(node.start().exit_code(), 0)
                nodes[0].put("meanwhile")
                node.config = dict(good)
                node.start()
                self.check_serves(nodes, old)
                wait_until(lambda: not (node.data / "strategy.old").exists(), "the copy is gone")
                self.assertLess(node.status()["history"]["floor_version"], version)

    def test_the_other_members_were_not_emptied(self):
        nodes = self.running(self.strategy, 3)
        old, node = self.strategy, nodes[2]
        node.stop()
        (node.data / "SECTION").unlink(missing_ok=True)
        good = dict(node.config)
        self.edit(nodes, OTHER[old])
        wait_until(node.start().status, "the converted node waits for its peers")
        nodes[0].put("newer")
        node.stop()
        node.config = good
        self.assertEqual(node.start().wait_ready().get("newer"), "v")

    def test_the_tables_are_on_another_file_system(self):
        node, = self.running(self.strategy, 1)
        node.stop()
        with tempfile.TemporaryDirectory(dir=BUILD) as elsewhere:
            moved = shutil.move(node.data / "tables", elsewhere)
            (node.data / "tables").symlink_to(moved)
            self.check_serves(self.start(self.configure([node], NONE)), NONE)
            node.stop()


class FromRaft(Slips, RefusalFieldTest):
    strategy = RAFT


class ToRaft(Slips, RefusalFieldTest):
    strategy = LEADER_FOLLOWER


class RaftShard(RefusalFieldTest, ShardedFieldTest):
    def test_a_stopped_shard_keeps_its_log(self):
        node, = self.start(self.plan_shards(1))
        node.put("k")
        node.stop()
        good = dict(node.config)
        for strategy in (LEADER_FOLLOWER, NONE):
            self.configure([node], strategy)
            checked = subprocess.run([BUILD / "bin/kvhost", "--config", node.config_file,
                                      "--check-config"], capture_output=True, text=True)
            self.assertIn("a shard must be a raft group", checked.stderr)
            self.assertEqual((checked.returncode, node.start().exit_code()), (78, 78))
            self.assertTrue((node.data / "raft/member.json").exists())
        node.config = good
        self.assertEqual(node.start().wait_ready().get("k"), "v")
