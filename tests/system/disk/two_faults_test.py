"""Healing makes nothing worse where two faults meet.

tests/unit/healing_simulation has these stories for leader-follower. Here that strategy gets only
those that depend on its sockets, its transfers or the real tables.
"""
import json
import shutil
import struct
import time
import zlib

from bad_disks import KEYS, DiskFieldTest, disk, doctor, failing_reads, file_contents
from comparison_test import OFTEN, Comparisons
from full_disk_test import MIB, SmallDisks, free_bytes, grow, noise
from nodes import BUILD, flip_bytes, kvctl, wait_until
from self_replacement_test import corrupt_manifest

LATE = {f"late{i}": "v" for i in range(20)}


def recorded_index(node):
    """The log index in HEALING; see docs/formats/pulse.md."""
    content = (node.data / "HEALING").read_bytes()
    indexes = [0]
    for slot in content[:16384], content[16384:]:
        end = 16 + struct.unpack_from("<I", slot, 12)[0]
        if slot[end:end + 4] == struct.pack("<I", zlib.crc32(slot[:end])):
            indexes.append(struct.unpack_from("<Q", slot, 40)[0])
    return max(indexes)


def break_cold_block(node, free_mib=None):
    """Corrupts a block that no write needs, optionally fills the disk, and scrubs."""
    node.kvctl("flush")
    if node.build == BUILD:  # An earlier release has no command to settle it.
        node.settle()
    flip_bytes(max(node.tables(), key=lambda table: table.stat().st_size), 100)
    if free_mib:
        grow(node.data / "filler", free_bytes(node) - free_mib * MIB)
    node.kvctl("scrub", check=False)
    wait_until(lambda: disk(node)["corrupt_table"] or disk(node)["rebuilds"], "it is found")


def try_write(node, key="probe"):
    return node.request("PUT", f"/v1/kv/{key}", json.dumps({"value": "v"})).status


class Stories:
    def log_folder(self, data):
        return data / ("raft" if self.strategy == "raft" else "journals")

    def assert_no_quorum(self, nodes):
        """For longer than an election takes."""
        for node in nodes:
            wait_until(node.status, f"{node.id} runs")
        end = time.monotonic() + 4
        while time.monotonic() < end:
            for node in nodes:
                self.assertEqual(try_write(node), 503)

    def assert_all_have(self, nodes, keys):
        for node in nodes:
            self.assertLessEqual(keys.items(), node.get_all().items())


class RaftRollbacks(Stories, DiskFieldTest):
    strategy = "raft"

    def test_a_refused_member_forms_no_quorum_with_a_third(self):
        a, b, c = nodes = self.filled_cluster()
        c.kill()
        old = self.snapshot(b, "old")
        for key in LATE:
            a.put(key)
        self.await_witness(a, b, old)
        b.kill()
        self.restore(b, old)
        b.start()
        b.wait_for_log("has stopped voting")
        self.assertIn("node1 has the newest data", doctor(a, b)[1]["newest data"])
        a.kill()
        b.stop()
        self.assert_no_quorum([b.start(), c.start()])
        a.start()
        self.await_replacement(b, nodes)
        self.assert_all_have(nodes, LATE)

    def test_a_sole_voter_that_has_stopped_takes_no_writes(self):
        voter, = self.cluster(1)
        learner = self.joiner([voter]).start()
        wait_until(learner.status, "it runs")
        voter.kvctl("cluster", "add", learner.id, "--address", learner.peer_address, "--learner")
        voter.settle()
        old = self.snapshot(voter, "old")
        self.await_witness(learner.wait_ready(), voter, old)
        voter.kill()
        self.restore(voter, old)
        voter.start().wait_for_log("has stopped voting")
        self.assertEqual(try_write(voter), 503)

    def test_recover_accepts_a_member_that_has_stopped(self):
        a, b, c = nodes = self.filled_cluster()
        c.kill()
        old = self.snapshot(b, "old")
        self.await_witness(a, b, old)
        b.kill()
        self.restore(b, old)
        b.start().wait_for_log("has stopped voting")
        a.kill()
        b.stop()
        a.wipe()
        c.wipe()
        kvctl("cluster", "recover", b.data)
        self.assert_all_have(self.start(nodes), KEYS)


class LogAlone:
    def test_a_log_that_was_rolled_back_beside_a_lagging_peer(self):
        a, b, c = nodes = self.filled_cluster()
        c.kill()
        self.roll_back_log(b, [a, b])
        self.assert_no_quorum([b.start(), c.start()])
        self.assertIn("rolled back", doctor(b)[1]["rollback"])
        a.start()
        self.await_replacement(b, nodes)
        self.assert_all_have(nodes, LATE)

    def roll_back_log(self, node, nodes):
        """Leaves all members stopped."""
        old = self.snapshot(node, "old")
        for key in LATE:
            nodes[0].put(key)
        last = nodes[0].status()["replication"]["applied_index"]
        wait_until(lambda: recorded_index(node) >= last, "the index is recorded")
        for one in nodes:
            one.kill()
        shutil.rmtree(self.log_folder(node.data))
        shutil.copytree(self.log_folder(old), self.log_folder(node.data))

    def test_the_other_of_two_voters_refills_the_log(self):
        a, b = nodes = self.filled_cluster(2)
        self.roll_back_log(b, nodes)
        b.start().wait_for_log("its disk was rolled back")
        b.stop()
        self.assert_all_have(self.start(nodes), LATE)
        self.assertEqual(try_write(a), 200)


class RaftLogAlone(LogAlone, Stories, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerLogAlone(LogAlone, Stories, DiskFieldTest):
    strategy = "leader-follower"


class RaftDifferences(Stories, DiskFieldTest):
    strategy = "raft"
    diverge = Comparisons.diverge

    def test_the_correct_one_of_two_keeps_its_corrupt_tables(self):
        correct, odd = nodes = self.diverge(2, {"node.check_interval": "0s"})
        for node in nodes:
            node.config |= OFTEN
        self.start(nodes)
        wait_until(lambda: disk(correct)["differing_members"], "the alarm is raised")
        break_cold_block(correct)
        tables = file_contents(correct.data)
        for _ in "before", "after a restart of both":
            wait_until(lambda: "the replicas differ" in doctor(correct)[1].get("corruption", ""),
                       "doctor says why the rebuild waits")
            self.assertEqual(disk(correct)["rebuilds"], 0)
            self.assertNotEqual(doctor(*nodes)[0], 0)
            for node in nodes:
                node.stop()
            for node in nodes:
                wait_until(node.start().status, f"{node.id} runs")
        self.assertLessEqual(tables.items(), file_contents(correct.data).items())
        self.assertEqual(odd.get("disputed", "local"), "minority")

    def test_no_replacement_copies_a_leader_that_is_known_to_differ(self):
        correct, third, odd = self.diverge(3, {"node.check_interval": "0s"})
        for node in correct, odd:
            node.config |= OFTEN
        self.make_leader(odd, self.start([correct, odd]))
        wait_until(lambda: disk(odd)["differing_members"], "the alarm is raised")
        corrupt_manifest(third)
        third.start()
        wait_until(lambda: "the replicas differ" in disk(third)["replacement"], "it waits")
        self.assertFalse((third.data / "damaged").exists())
        self.assertTrue(correct.is_ready())


class Rebuilds:
    def test_a_member_without_space_waits_and_keeps_its_vote(self):
        leader, victim, other = nodes = self.members(3, {"engine.memtable_size": "8MiB"})
        self.mount([victim], 600)
        self.make_leader(leader, self.start(nodes))
        # It is more than the node's reserve.
        for number in range(200):
            leader.put(f"noise{number}", noise(number))
        for node in nodes:
            node.kvctl("flush")
            node.settle()
        break_cold_block(victim, free_mib=12)
        wait_until(lambda: "free some space" in doctor(victim)[1].get("corruption", ""),
                   "doctor names the cause")
        other.stop()
        for key in LATE:
            self.assertEqual(try_write(leader, key), 200)
        self.assertNotRegex(victim.log().partition("is corrupt")[2], "receiving a|not installed")
        (victim.data / "filler").unlink()
        wait_until(lambda: disk(victim)["rebuilds"] == 1, "it is rebuilt")
        self.assertEqual(victim.get("noise0"), noise(0))

    def test_two_followers_take_turns_while_the_writes_go_on(self):
        leader, *victims = nodes = self.filled_cluster(
            config={"replication.options.checkpoint_rate": "4MiB"})
        for number in range(40):
            leader.put(f"noise{number}", noise(number))
        for node in victims:
            break_cold_block(node)
        longest = 0

        def writes_until_both_are_rebuilt():
            nonlocal longest
            began = time.monotonic()
            leader.put("probe")
            longest = max(longest, time.monotonic() - began)
            return all(disk(node)["rebuilds"] == 1 for node in victims)
        wait_until(writes_until_both_are_rebuilt, "both are rebuilt")
        print(f"the longest write took {longest:.2f} s")
        self.assertIn("heals first", victims[1].log())
        self.check_replicas(nodes)

    def test_a_read_error_that_passes_marks_nothing(self):
        _, victim, _ = nodes = self.filled_cluster()
        victim.kvctl("flush")
        with failing_reads(victim, victim.settle().tables()[0]):
            self.assertNotEqual(victim.kvctl("scrub", check=False).returncode, 0)
        victim.kvctl("scrub")
        self.assertEqual(doctor(*nodes)[0], 0)
        self.assertEqual(disk(victim)["rebuilds"], 0)
        self.assertNotIn("is corrupt; see", victim.log())


class RaftRebuilds(Rebuilds, SmallDisks, Stories, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerRebuilds(Rebuilds, SmallDisks, Stories, DiskFieldTest):
    strategy = "leader-follower"


class Membership:
    def test_the_old_machine_does_not_get_the_place_of_a_member_that_has_moved(self):
        leader, other, old = self.filled_cluster()
        old.stop()
        moved = self.node()
        moved.id = moved.config["node.id"] = old.id
        shutil.copytree(old.data, moved.data, ignore=shutil.ignore_patterns("RESERVE"))
        nodes = [leader, other, moved]
        for node in nodes:
            self.make_member(node, nodes)
        moved.start()
        for node in other, leader:
            node.stop()
            node.start()
        self.make_leader(leader, [node.wait_ready() for node in nodes])
        self.await_witness(leader, moved, old.data)
        moved.stop()
        old.start()
        wait_until(lambda: "not at the address" in disk(old)["replacement"], "it is refused")
        self.assertFalse((old.data / "damaged").exists())
        moved.start().wait_ready()
        old.stop()
        wait_until(lambda: doctor(*nodes)[0] == 0, "the cluster is healthy")
        self.assertFalse((moved.data / "damaged").exists())

    def test_a_member_that_the_operator_has_removed_stays_out(self):
        leader, victim, _ = self.filled_cluster()
        victim.stop()
        (victim.data / "REJOIN").write_text(
            f"kvhost-rejoin 1\nmoving {self.strategy} 0 voter {victim.peer_address}\n")
        leader.kvctl("cluster", "remove", victim.id)
        leader.stop()
        leader.start().wait_ready()
        victim.start()
        wait_until(lambda: "an operator has removed" in disk(victim)["replacement"], "it learns it")
        self.assertEqual(len(leader.status()["replication"]["view"]["peers"]), 1)
        leader.kvctl("cluster", "add", victim.id, "--address", victim.peer_address)
        self.assertEqual(victim.wait_ready().get_all(), KEYS)

    def test_a_corrupt_member_waits_for_peers_that_start_later(self):
        *others, victim = nodes = self.filled_cluster()
        for node in nodes:
            node.kill()
        corrupt_manifest(victim)
        victim.start()
        wait_until(lambda: "no leader" in disk(victim)["replacement"], "it waits")
        self.start(others)
        self.await_replacement(victim, nodes)


class RaftMembership(Membership, Stories, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerMembership(Membership, Stories, DiskFieldTest):
    strategy = "leader-follower"
