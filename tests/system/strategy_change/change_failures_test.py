"""Restarts before the change, and failures in the middle of it."""
import contextlib
import json
import shutil
import signal
import socket
from pathlib import Path

from changes import (LEADER_FOLLOWER, NONE, OTHER, RAFT, ChangeFieldTest, change, command, commit,
                     state, step, wait_for_strategy)
from nodes import kvctl, wait_until

FIXTURES = Path(__file__).parents[2] / "data/strategy_change"


class Failures:
    def setUp(self):
        super().setUp()
        self.old, self.new = self.strategy, OTHER[self.strategy]
        self.group = self.edit(self.running(self.old, 3), self.new)

    def others(self, node):
        return [other for other in self.group if other is not node]

    def test_an_edited_member_restarts_with_the_saved_section(self):
        node = self.others(self.leader(self.group))[0]
        wait_until((node.data / "SECTION").exists, "the section is saved")
        self.assertEqual((node.data / "SECTION").stat().st_mode & 0o777, 0o600)
        for stop, bootstrap in ((node.kill, "new"), (node.stop, "new"), (node.stop, "existing")):
            stop()
            node.config["replication.options.bootstrap"] = bootstrap
            node.start()
            self.check_serves(self.group, self.old)
        node.wait_for_log_match(f"keeps running {self.old}.*kvctl cluster change-strategy")
        self.assertNotIn("differs", node.kvctl("doctor", check=False).stdout)
        change(self.group)
        self.check_serves(self.group, self.new)

    def test_a_follower_that_stopped_first_does_not_found_a_cluster(self):
        def stop_a_follower():
            (node := self.others(self.leader(self.group))[0]).stop()
            if "was_follower" in (node.data / "SECTION").read_text():
                return node
            node.start().wait_ready()  # It had just been elected.
        stale = wait_until(stop_a_follower, "a follower has stopped")
        leader, other = self.others(stale)
        leader.put("late")
        other.stop()
        leader.stop()
        stale.config["replication.options.bootstrap"] = "new"
        self.assertEqual(stale.start().exit_code(), 78)
        stale.wait_for_log("may lack later writes")
        self.start(self.edit(self.group, self.new))
        self.assertEqual(stale.get("late"), "v")

    def test_the_procedure_for_a_stopped_cluster_still_works(self):
        leader = self.leader(self.group)
        for node in self.others(leader):
            node.stop()
            node.wipe()
        leader.stop()
        self.configure([leader, *self.others(leader)], self.new)
        for node in self.others(leader):
            wait_until(node.start().status, "the empty node listens")
        leader.start()
        self.check_serves(self.group, self.new)

    def test_kvctl_dies_before_and_after_the_commit(self):
        leader, seal = self.drive(self.group, "confirm")
        wait_until(lambda: not state(leader)["sealed"], "the leader aborts")
        self.assertNotEqual(step(leader, "commit", **seal).status, 200)
        self.check_serves(self.group, self.old)
        wait_until(lambda: not list(self.folder.glob("*/CHANGE")), "the records are deleted")
        leader, seal = self.drive(self.group, "commit")
        late = wait_until(lambda: step(leader, "abort", **seal), "the leader answers")
        self.assertNotEqual(late.status, 200)
        wait_until(lambda: state(leader)["strategy"] == self.new, "the leader continues by itself")
        command(self.group)  # for a member that was too slow to learn of the commit
        self.check_serves(self.group, self.new)

    def test_a_sealed_cluster_serves_only_local_reads(self):
        def observe():
            leader, seal = self.drive(self.group, "confirm")
            key = f"/v1/kv/{seal['id']}"
            replies = [node.request(*request) for node in self.group for request in [
                ("PUT", key, '{"value": "v"}'), ("GET", key),
                ("POST", "/v1/admin/cluster-remove", '{"node": "node9"}'),
                ("POST", "/v1/admin/cluster-promote", '{"node": "node9", "force": true}')]]
            local, is_ready = leader.get("kept", "local"), leader.is_ready()
            # The abort succeeds only if the seal has lasted until now.
            if step(leader, "abort", **seal).status != 200:
                return False
            self.assertEqual({reply.status for reply in replies} - {504}, {503})
            self.assertEqual((local, is_ready, leader.get(seal["id"])), ("v", False, None))
            return {reply.body["code"] for reply in replies} == {"draining"}
        wait_until(observe, "a sealed cluster refuses")
        self.check_serves(self.group, self.old)

    def commit_without_a_follower(self):
        def attempt():
            leader, seal = self.drive(self.group, "confirm")
            (absent := self.others(leader)[0]).pause()
            if commit(leader, seal):
                for node in self.others(absent):
                    wait_until(lambda: step(node, "leave", **seal), "the commit is relayed")
                absent.kill()
                return absent
            absent.process.send_signal(signal.SIGCONT)
        return wait_until(attempt, "the change is committed")

    def test_a_member_misses_the_commit(self):
        absent = self.commit_without_a_follower()
        wait_for_strategy(self.others(absent), self.new)
        self.others(absent)[0].put("meanwhile", ttl=3600)
        copy = self.node({"replication.plugin": NONE})
        shutil.copytree(absent.data, copy.data)
        kvctl("verify", absent.data)
        kvctl("repair", "--in-place", absent.data)
        self.assertTrue(state(absent.start())["sealed"])
        self.assertIn("repeat `kvctl cluster change-strategy`",
                      str(absent.request("GET", "/v1/ready?verbose").body))
        self.assertEqual(absent.request("GET", "/v1/kv/meanwhile").status, 503)
        self.assertIn("no reachable member has its commit", command([absent]).stderr)
        change(self.group)
        self.check_serves(self.group, self.new)
        # A seal does not bind the cluster that is recovered from it.
        kvctl("cluster", "recover", copy.data)
        self.check_serves(self.start(self.edit([copy], self.old)), self.old)

    def test_the_new_strategy_cannot_start(self):
        for node in self.group:
            node.config["replication.options.listen"] = f"{node.host}:20002"
            node.write_config()

        def attempt():
            leader, seal = self.drive(self.group, "confirm")
            taken = [socket.create_server((node.host, 20002)) for node in self.group]
            if is_committed := commit(leader, seal):
                for node in self.group:
                    with contextlib.suppress(OSError):  # It may have left by itself.
                        step(node, "leave", **seal)
                self.assertNotIn(0, [node.exit_code() for node in self.group])
            for port in taken:
                port.close()
            return is_committed and [leader, *self.others(leader)]
        first, second, third = wait_until(attempt, "the change is committed")
        self.edit(self.group, self.old)
        self.assertEqual(third.start().exit_code(), 78)
        third.wait_for_log(f"has changed its strategy to {self.new}")
        kvctl("cluster", "recover", third.data)
        self.check_serves(self.start(self.edit([third], self.old)), self.old)
        third.stop()
        self.edit(self.group, self.new)
        self.check_serves(self.start([first, second]), self.new)


class FromRaft(Failures, ChangeFieldTest):
    strategy = RAFT


class ToRaft(Failures, ChangeFieldTest):
    strategy = LEADER_FOLLOWER


class StoredFiles(ChangeFieldTest):
    def test_a_change_of_format_1_is_continued(self):
        node, = self.edit(self.running(NONE, 1), LEADER_FOLLOWER)
        node.stop()
        for text in ("{", '{"format": 1}', '{"format": 2}'):
            (node.data / "CHANGE").write_text(text)
            self.assertEqual(node.start().exit_code(), 65)
        shutil.copy(FIXTURES / "CHANGE", node.data)
        self.check_serves([node.start()], LEADER_FOLLOWER)
        self.assertEqual(state(node)["completed"], 7)

    def test_a_section_of_format_1_keeps_the_command_line(self):
        first, second = nodes = self.configure([self.node(), self.node()], LEADER_FOLLOWER)
        first.start()
        second.start("--set", "replication.options.heartbeat_interval=40ms",
                     "--set", "replication.options.write_quorum=2").wait_ready().put("kept")
        path = second.data / "SECTION"
        saved = wait_until(path.read_text, "the section is saved")
        fixture = (FIXTURES / "SECTION").read_text().replace("127.0.0.", first.host[:-1])
        self.assertEqual(json.loads(saved), json.loads(fixture))
        second.kill()
        self.edit(nodes, NONE)
        path.write_text("{")
        self.assertEqual(second.start().exit_code(), 78)
        second.wait_for_log("Start it with its previous [replication] section")
        path.write_text(f" {fixture}")
        second.start()
        self.check_serves(nodes, LEADER_FOLLOWER)
        wait_until(lambda: path.read_text() == saved, "the running section is the saved one")
