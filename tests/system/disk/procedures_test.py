"""The manual's procedures for lost data lose no more, and say when they cannot work."""
import json
import shutil
import struct
from concurrent.futures import ThreadPoolExecutor

from backups import now, with_backups
from bad_disks import KEYS, DiskFieldTest, disk, doctor
from nodes import find, flip_bytes, kvctl, overwrite, wait_until


def last_index(node):
    return node.status()["replication"]["view"]["last_index"]


class LostQuorum:
    def test_a_deposed_leader_with_the_longest_log_is_not_the_survivor(self):
        old, *others = nodes = self.filled_cluster(config={"node.request_timeout": "1s"})
        for node in others:
            node.pause()
        before = last_index(old)
        with ThreadPoolExecutor(40) as pool:
            pool.map(lambda i: old.request("PUT", f"/v1/kv/lost{i}", json.dumps({"value": "v"})),
                     range(40))
        self.assertGreater(last_index(old), before + 10)
        for node in nodes:
            node.kill()
        for node in others:
            wait_until(node.start().status, f"{node.id} runs")
        if self.strategy == "leader-follower":
            wait_until(lambda: others[0].kvctl("cluster", "promote", others[0].id,
                                               check=False).returncode == 0, "it is promoted")
        survivor, lost = others
        survivor.put("acknowledged")
        self.check_replicas(others)
        lost.kill()
        survivor.stop()
        # The two must not meet, or they would form a quorum.
        survivor.config["replication.options.listen"] = f"{survivor.host}:20002"
        old.config["replication.options.listen"] = f"{old.host}:20002"
        for node in old, survivor:
            node.config["replication.options.peers"] = [
                peer | {"address": peer["address"].replace(":20001", ":20003")}
                for peer in node.config["replication.options.peers"]]
            wait_until(node.start().status, f"{node.id} runs")
        self.assertGreater(last_index(old), last_index(survivor))
        self.assertIn(f"{survivor.id} has the newest data of the members that answer:",
                      doctor(old, survivor)[1]["newest data"])

    def test_recover_refuses_corrupt_tables_and_names_repair(self):
        survivor, *others = nodes = self.filled_cluster()
        survivor.kvctl("flush")
        table, = survivor.settle().tables()
        for node in nodes:
            node.stop()
        flip_bytes(table, 100)
        refused = kvctl("cluster", "recover", survivor.data, check=False)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("kvctl repair --in-place", refused.stderr)
        self.assertFalse((survivor.data / "SEED").exists())
        kvctl("repair", "--in-place", survivor.data, check=False)
        for node in others:
            node.wipe()
        self.start(nodes)[1].put("after")

    def test_members_that_a_repair_has_kept_whole_are_accepted(self):
        nodes = self.filled_cluster()
        for node in nodes:
            node.stop()
        for node in nodes[:2]:
            self.assertIn("no data was lost", kvctl("repair", "--in-place", node.data).stdout)
        self.assertEqual(self.start(nodes)[1].get_all(), KEYS)
        self.assert_no_alarm(nodes)

    def test_doctor_warns_about_an_even_number_of_voters(self):
        code, found = doctor(*self.filled_cluster(4))
        self.assertEqual(code, 0)
        self.assertIn("4 voters", found["members"])

    def test_doctor_warns_that_a_former_size_cap_has_ended_the_comparisons(self):
        # A member forgets what it has heard before it joins, so the cluster must form first.
        nodes = self.filled_cluster()
        nodes[2].stop()
        nodes[2].config["compaction.allow_lossy_drop"] = True
        nodes[2].start().wait_ready()
        wait_until(lambda: disk(nodes[0])["skips_comparisons"], "the others have learned of it")
        nodes[2].stop()
        del nodes[2].config["compaction.allow_lossy_drop"]
        nodes[2].start().wait_ready()
        wait_until(lambda: "never compared" in doctor(*nodes)[1].get("comparison", ""), "it warns")
        wait_until(lambda: doctor(*nodes)[0] == 0, "doctor does not fail")


class RaftLostQuorum(LostQuorum, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerLostQuorum(LostQuorum, DiskFieldTest):
    strategy = "leader-follower"

    def test_force_makes_no_second_leader(self):
        leader, follower, other = self.filled_cluster()
        refused = follower.kvctl("cluster", "promote", follower.id, "--force", check=False)
        self.assertIn(f"{leader.id} is the leader and has a quorum", refused.stderr)
        refused = follower.request("POST", "/v1/admin/cluster-promote",
                                   json.dumps({"node": follower.id, "force": True}))
        self.assertIn(f"hears the leader {leader.id}", str(refused.body))
        self.assertNotIn("lost", leader.kvctl("cluster", "promote", leader.id, "--force").stdout)
        follower.put("after")
        # A leader that has only just failed does not prevent it.
        other.kill()
        leader.pause()
        follower.kvctl("cluster", "promote", follower.id, "--force")


class NewerFormats(DiskFieldTest):
    def killed_node(self, config=None):
        node = self.node(config).start().wait_ready()
        node.put_all(KEYS)
        node.settle().kill()
        return node

    def test_verify_and_repair_leave_a_newer_file_alone(self):
        for pattern in "wal/*", "MANIFEST-*":
            node = self.killed_node()
            path = next(path for path in sorted(find(node.data, pattern))
                        if path.read_bytes()[:8] in (b"KVHOSTWL", b"kvhmanif"))
            overwrite(path, 8, struct.pack("<I", 3))
            for command in ["verify"], ["repair", "--in-place"]:
                failed = kvctl(*command, node.data, check=False)
                self.assertNotEqual(failed.returncode, 0)
                self.assertIn("format-unsupported", failed.stderr)
                self.assertIn("move it aside", failed.stderr)
            self.assertFalse(node.data.with_suffix(".damaged").exists())
            overwrite(path, 8, struct.pack("<I", 1))
            self.assertEqual(node.start().wait_ready().get_all(), KEYS)


class Backups(DiskFieldTest):
    def test_verify_fails_when_all_backups_are_gone(self):
        node = with_backups(self.node(), directory=str(self.folder / "b")).start().wait_ready()
        node.put("key")
        shutil.rmtree(self.folder / "b" / now(node))
        self.assertIn("are gone", node.kvctl("service", "backup", "verify", check=False).stderr)
        now(node)
        node.kvctl("service", "backup", "verify")

    def test_doctor_warns_about_an_empty_node_beside_backups(self):
        node = with_backups(self.node(), directory=str(self.folder / "b"), interval="1h")
        node.start().wait_ready().put("key")
        now(node)
        node.stop()
        node.wipe()
        node.start().wait_ready()
        wait_until(lambda: "this node is empty" in doctor(node)[1].get("backups", ""), "it warns")
        self.assertEqual(doctor(node)[0], 0)
