"""A member whose disk was rolled back is refused by the members that have seen it later."""
import contextlib
import itertools
import os
import random
import shutil
import time

from bad_disks import KEYS, DiskFieldTest, disk, doctor, slow_syncs
from nodes import kvctl, wait_until
from upgrade.mixed_releases_test import use_release

# KVHOST_KILLS raises it for a long run.
KILLS = int(os.environ.get("KVHOST_KILLS", 15))


class Witnessed:
    def test_a_lagging_peer_forms_no_quorum_with_it(self):
        leader, victim, witness = nodes = self.filled_cluster()
        old = self.snapshot(victim, "old")
        self.await_witness(witness, victim, old)
        witness.kill()
        acknowledged = {f"late{i}": "v" for i in range(20)}
        for key in acknowledged:
            leader.put(key)
        leader.kill()
        victim.kill()
        self.restore(victim, old)
        victim.start()
        witness.start()
        wait_until(lambda: disk(witness)["refused_members"] == [victim.id], "it is refused")
        witness.wait_for_log("rolled back")
        self.assertEqual(witness.metric("kvhost_disk_rolled_back_members"), 1)
        self.assertIn(victim.id, doctor(witness)[1]["rollback"])
        wait_until(lambda: disk(victim)["refused_by"] == [witness.id], "it learns of the refusal")
        for node in victim, witness:
            promoted = kvctl("--endpoint", node.endpoint, "--timeout", "3s", "cluster", "promote",
                             node.id, check=False)
            self.assertNotEqual(promoted.returncode, 0)
            self.assertEqual(node.request("PUT", "/v1/kv/lost", '{"value": "v"}').status, 503)
        self.assertFalse((victim.data / "damaged").exists())

        leader.start()
        self.await_replacement(victim, nodes)
        for node in nodes:
            self.assertEqual(node.get_all(), KEYS | acknowledged | {"filler": "v"})

    def test_without_auto_replace_it_exits_and_the_right_disk_is_accepted(self):
        leader, victim, _ = nodes = self.filled_cluster(config={"node.auto_replace": False})
        old = self.snapshot(victim, "old")
        self.await_witness(leader, victim, old)
        victim.stop()
        current = self.snapshot(victim, "current")
        self.restore(victim, old)
        # The fifth start has no run in common with the snapshot.
        for _ in range(5):
            self.assertEqual(victim.start().exit_code(), 65)
        victim.wait_for_log("auto_replace is false")
        self.restore(victim, current)
        victim.start().wait_ready()
        wait_until(lambda: doctor(*nodes)[0] == 0, "the cluster is healthy")

    def test_a_snapshot_from_before_the_pulse_is_refused(self):
        _, victim, _ = nodes = self.filled_cluster()
        victim.stop()
        (victim.data / "PULSE").unlink()
        victim.start()
        self.await_replacement(victim, nodes)


class AllRestored:
    def test_snapshots_of_different_moments_never_split_the_cluster(self):
        nodes = self.filled_cluster()
        snapshots = {}
        for number, node in enumerate(nodes):
            self.make_leader(node, nodes)
            node.put("moment", str(number))
            snapshots[node] = self.snapshot(node, "moment")
            for later in nodes[number + 1:]:
                self.await_witness(later, node, snapshots[node])
        for order in itertools.permutations(nodes):
            for node in nodes:
                node.kill()
            for node in order:
                self.restore(node, snapshots[node])
                node.start()
                wait_until(node.status, f"{node.id} runs")
            wait_until(lambda: "node3 has the newest data:" in doctor(*nodes)[1].get("newest data",
                                                                                     ""),
                       "doctor names the newest member")
            for node in nodes:
                self.assertFalse(node.is_ready())
            self.assertEqual(order[0].request("GET", "/v1/kv/moment").status, 503)

        for node in nodes:
            node.stop()
        kvctl("cluster", "recover", nodes[2].data)
        for node in nodes:
            node.start()
        wait_until(lambda: "node3 was recovered" in doctor(*nodes)[1].get("newest data", ""),
                   "doctor does not send the operator to older data")
        for node in nodes:
            node.stop()
        nodes[0].wipe()
        nodes[1].wipe()
        self.assertEqual([node.get("moment") for node in self.start(nodes)], ["2"] * 3)
        wait_until(lambda: doctor(*nodes)[0] == 0, "the cluster is healthy")


class NoFalseAlarm:
    def kill_repeatedly(self, nodes):
        draw = random.Random(1)
        for number in range(KILLS):
            nodes[0].put(f"round{number}", ttl=1)
            victims = draw.sample(nodes, draw.choice([1, 1, 2, 3]))
            for node in victims:
                node.kill()
            for node in victims:
                node.start()
            # Some starts end before the node has reported, or even written, its new run.
            time.sleep(draw.random() * 0.3)
            victims[0].kill()
            victims[0].start()
            for node in nodes:
                node.wait_ready()
        self.check_replicas(nodes)
        self.assert_no_alarm(nodes)

    def test_kills(self):
        self.kill_repeatedly(self.filled_cluster(config={"node.check_interval": "1s"}))

    def test_stopped_members_move_to_other_paths(self):
        nodes = self.filled_cluster()
        for node in nodes:
            node.stop()
            moved = node.data.with_suffix(".moved")
            shutil.copytree(node.data, moved, ignore=shutil.ignore_patterns("RESERVE"))
            node.wipe()
            node.data = moved
            node.config["node.data_dir"] = str(moved)
        self.start(nodes)[0].put("after")
        wait_until(lambda: all(disk(node)["last_comparison_ms"] for node in nodes),
                   "the restart has caused a comparison")
        self.assert_no_alarm(nodes)

    def test_slow_disks_and_a_pause(self):
        nodes = self.filled_cluster(config={"node.check_interval": "1s"})
        with contextlib.ExitStack() as stack:
            for node in nodes:
                stack.enter_context(slow_syncs(node, 0.3))
            for number in range(10):
                nodes[0].put(f"slow{number}")
        self.snapshot(nodes[1], "paused")
        wait_until(lambda: doctor(*nodes)[0] == 0, "the cluster is healthy")
        self.assert_no_alarm(nodes)


class BesideRelease(NoFalseAlarm):
    test_stopped_members_move_to_other_paths = test_slow_disks_and_a_pause = None

    def test_kills(self):
        nodes = self.members(3)
        current = nodes[2].build
        use_release(nodes[2], "0.4.0")
        self.kill_repeatedly(self.start(nodes))
        self.assertEqual(nodes[0].settle().status()["replication"]["feature_level"], 6)
        nodes[2].stop()
        nodes[2].build = current
        nodes[2].start().wait_ready()
        wait_until(lambda: all(disk(node)["last_comparison_ms"] for node in nodes),
                   "the upgraded cluster has compared its data")
        self.assert_no_alarm(nodes)


class RaftWitnessed(Witnessed, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerWitnessed(Witnessed, DiskFieldTest):
    strategy = "leader-follower"


class RaftAllRestored(AllRestored, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerAllRestored(AllRestored, DiskFieldTest):
    strategy = "leader-follower"


class RaftNoFalseAlarm(NoFalseAlarm, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerNoFalseAlarm(NoFalseAlarm, DiskFieldTest):
    strategy = "leader-follower"


class RaftBesideRelease(BesideRelease, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerBesideRelease(BesideRelease, DiskFieldTest):
    strategy = "leader-follower"
