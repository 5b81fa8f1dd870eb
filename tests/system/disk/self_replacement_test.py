"""A member with corrupt files replaces itself, but only when the cluster can do without them."""
import os
import shutil

from bad_disks import KEYS, DiskFieldTest, disk, doctor, failing_reads, file_contents
from fatal_sync import arm, with_fatal_sync
from nodes import find, flip_bytes, kvctl, wait_until


def flip_middle(path):
    # Logs are mostly preallocated zeros, so aim at the middle of what was written.
    with open(path, "rb") as file:
        flip_bytes(path, len(file.read(1 << 20).rstrip(b"\0")) // 2)


def own_files(node, pattern):
    return [path for path in find(node.data, pattern) if "damaged" not in path.parts]


def corrupt_manifest(node):
    for path in own_files(node, "MANIFEST-*"):
        flip_bytes(path, 20)


def corrupt_log(node):
    for path in own_files(node, "raft/wal/*.wal") + own_files(node, "journals/*/*.log"):
        if b"fresh" in path.read_bytes():
            flip_bytes(path, path.read_bytes().index(b"fresh"))


def corrupt_identity(node):
    for path in own_files(node, "member.json") + own_files(node, "META"):
        flip_middle(path)


def lose_log(node):
    for name in "raft", "journals":
        shutil.rmtree(node.data / name, ignore_errors=True)


def lose_current(node):
    for path in own_files(node, "CURRENT"):
        path.unlink()


class OneMember:
    def test_each_kind_of_file(self):
        leader, victim, _ = nodes = self.filled_cluster()
        (victim.data / "audit.log").write_text("kept")
        for fault in corrupt_manifest, corrupt_log, corrupt_identity, lose_log, lose_current:
            # The kill must leave a table to compare, and none that the next start deletes.
            victim.kvctl("compact")
            self.assertEqual(len(own_files(victim.settle(), "*.sst")), 1)
            for key in "fresh", "later", "last":
                leader.put(key)
                victim.get(key)
            victim.kill()
            fault(victim)
            tables = file_contents(victim.data)
            victim.start()
            self.await_replacement(victim, nodes)
            self.assertEqual(file_contents(victim.data / "damaged"), tables)
            self.assertIn("delete that directory", doctor(victim)[1]["old files"])
            self.assertEqual(victim.metric("kvhost_disk_damaged_directory"), 1)
            shutil.rmtree(victim.data / "damaged")
        self.assertEqual((victim.data / "audit.log").read_text(), "kept")
        # The new member votes, and has everything.
        self.replace_leader(nodes, lambda node: node.kill())
        self.assertLessEqual(KEYS.items(), victim.get_all().items())

    def test_a_log_on_another_disk_stays_there(self):
        _, victim, _ = nodes = self.filled_cluster()
        victim.stop()
        link = victim.data / ("raft" if self.strategy == "raft" else "journals")
        link.rename(self.folder / "unmounted")
        link.symlink_to(self.folder / "fast")
        self.assertNotEqual(victim.start().exit_code(), 0)
        (self.folder / "fast").mkdir()
        self.assertNotEqual(victim.start().exit_code(), 0)
        victim.wait_for_log("mount its disk")
        self.assertFalse((victim.data / "damaged").exists())
        shutil.rmtree(self.folder / "fast")
        (self.folder / "unmounted").rename(self.folder / "fast")
        corrupt_manifest(victim)
        victim.start()
        self.await_replacement(victim, nodes)
        self.assertTrue(link.is_symlink())
        self.assertTrue(any((self.folder / "fast").iterdir()))
        self.assertTrue(any((victim.data / "damaged" / link.name).iterdir()))

    def test_a_corrupt_table_is_rebuilt_in_each_role(self):
        nodes = self.filled_cluster()
        for victim, finds in (nodes[0], "a read"), (nodes[2], "a scrub"):
            victim.kvctl("flush")
            for table in victim.settle().tables():
                flip_bytes(table, 100)
            if finds == "a read":
                victim.kill()
                victim.start().wait_ready()
                self.make_leader(victim, nodes)
                wait_until(lambda: victim.request("GET", "/v1/kv/key0").status == 500
                           or disk(victim)["rebuilds"], "a read fails")
            else:
                victim.kvctl("scrub", check=False)
            wait_until(lambda: victim.metric("kvhost_disk_rebuilds_total") == 1, "it is rebuilt")
            self.assertEqual(victim.get_all(), KEYS)
            wait_until(lambda: doctor(*nodes)[0] == 0, "the cluster is healthy")
            self.assertFalse((victim.data / "damaged").exists())

    def test_a_table_whose_reads_fail_is_rebuilt(self):
        _, victim, _ = nodes = self.filled_cluster()
        victim.kvctl("flush")
        with failing_reads(victim, victim.settle().tables()[0]):
            victim.kvctl("scrub", check=False)
            wait_until(lambda: victim.metric("kvhost_disk_rebuilds_total") == 1, "it is rebuilt")
        self.assertEqual(victim.get_all(), KEYS)
        self.check_replicas(nodes)

    def test_a_table_that_vanishes_is_rebuilt(self):
        _, victim, _ = nodes = self.filled_cluster()
        victim.kvctl("flush")
        victim.settle().tables()[0].unlink()
        victim.kvctl("scrub", check=False)
        wait_until(lambda: victim.metric("kvhost_disk_rebuilds_total") == 1, "it is rebuilt")
        self.assertEqual(victim.get_all(), KEYS)
        self.check_replicas(nodes)


class Refusals:
    def expect_exit(self, node, why):
        before = file_contents(node.data)
        self.assertEqual(node.start().exit_code(), 65)
        node.wait_for_log(why)
        self.assertEqual(file_contents(node.data), before)
        self.assertFalse((node.data / "REJOIN").exists() or (node.data / "rejoin.tmp").exists())

    def expect_wait(self, node, why):
        wait_until(lambda: why in disk(node)["replacement"], f"{node.id} says why it waits")
        self.assertIn(why, doctor(node)[1]["replacement"])
        self.assertEqual(node.metric("kvhost_disk_replacing"), 1)
        self.assertFalse(node.is_ready())
        self.assertEqual(node.request("GET", "/v1/kv/key0?consistency=local").status, 503)
        self.assertFalse((node.data / "damaged").exists())

    def test_the_node_exits_if_it_must_keep_its_files(self):
        *_, victim = self.filled_cluster()
        victim.stop()
        corrupt_manifest(victim)
        victim.config["node.auto_replace"] = False
        self.expect_exit(victim, "auto_replace is false")
        del victim.config["node.auto_replace"]
        (victim.data / "damaged").mkdir()
        self.expect_exit(victim, "from an earlier replacement")

    def test_a_corrupt_majority_changes_nothing(self):
        first, *victims = nodes = self.filled_cluster()
        for node in victims:
            node.stop()
            corrupt_manifest(node)
        for node in victims:
            self.expect_wait(node.start(), "no leader")
        first.stop()
        corrupt_manifest(first)
        self.expect_wait(first.start(), "no leader")
        self.assertNotEqual(kvctl("--endpoint", first.endpoint, "--timeout", "3s", "cluster",
                                  "form", check=False).returncode, 0)
        for node in nodes:
            self.expect_wait(node, "no leader")
            node.stop()
            self.assertFalse((node.data / "rejoin.tmp").exists())

    def test_an_even_number_of_voters_waits_for_the_operator(self):
        leader, *_, victim = nodes = self.filled_cluster(4)
        victim.stop()
        corrupt_manifest(victim)
        self.expect_wait(victim.start(), "even")
        # A removed member does not bring itself back.
        leader.kvctl("cluster", "remove", victim.id)
        self.expect_wait(victim, "not a member")
        added = leader.kvctl("cluster", "add", victim.id, "--address", victim.peer_address,
                             check=False)
        self.assertIn("moved aside", added.stderr)
        victim.stop()
        victim.wipe()
        victim.config["replication.options.bootstrap"] = "existing"
        wait_until(victim.start().status, "it runs")
        leader.kvctl("cluster", "add", victim.id, "--address", victim.peer_address)
        victim.wait_ready()
        wait_until(lambda: doctor(*nodes)[0] == 0, "the cluster is healthy")

    def test_two_of_five_take_turns(self):
        nodes = self.filled_cluster(5)
        for node in nodes[3:]:
            node.stop()
            corrupt_manifest(node)
        for node in nodes[3:]:
            node.start()
        for node in nodes[3:]:
            self.await_replacement(node, nodes)


class Kills:
    def test_the_member_dies_at_its_syncs(self):
        _, victim, _ = nodes = self.filled_cluster()
        victim.stop()
        corrupt_manifest(victim)
        tables = file_contents(victim.data)
        with_fatal_sync(victim)

        def is_replaced():
            return (victim.data / "damaged").exists() and not (victim.data / "REJOIN").exists()

        # A run repeats the syncs of the step in which the last one died, so it needs more. Each
        # start also adds a segment to a journal, which the next one syncs.
        marker, syncs, kills = None, 0, 0
        while not is_replaced():
            step = (victim.data / "REJOIN").exists() and (victim.data / "REJOIN").read_text()
            syncs = syncs + 1 + syncs // 12 if step == marker else 1
            marker, kills = step, kills + 1
            self.assertLess(kills, 200)
            arm(victim, syncs)
            victim.start()
            wait_until(lambda: not victim.is_running() or is_replaced(), "it dies or finishes")
            self.assertIn(victim.process.poll(), (None, -9))
        print(f"the member was killed {kills} times")
        arm(victim, 0)
        if victim.is_running():
            victim.kill()
        victim.start()
        self.await_replacement(victim, nodes)
        self.assertEqual(file_contents(victim.data / "damaged"), tables)

    def test_the_leader_dies_at_each_step(self):
        _, victim, other = nodes = self.filled_cluster()
        for step in "may replace itself", f"removing {victim.id}", f"adding {victim.id}":
            if (leader := self.leader(nodes)) is victim:
                self.make_leader(leader := other, nodes)
            seen = leader.log().count(step)
            victim.stop()
            corrupt_manifest(victim)
            victim.start()
            wait_until(lambda: leader.log().count(step) > seen, f"the leader logs {step}")
            leader.kill()
            leader.start()
            self.await_replacement(victim, nodes)
            shutil.rmtree(victim.data / "damaged")
        self.assertEqual(victim.get_all(), KEYS)


class RaftOneMember(OneMember, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerOneMember(OneMember, DiskFieldTest):
    strategy = "leader-follower"


class RaftRefusals(Refusals, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerRefusals(Refusals, DiskFieldTest):
    strategy = "leader-follower"


class RaftKills(Kills, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerKills(Kills, DiskFieldTest):
    strategy = "leader-follower"


class RaftOnly(DiskFieldTest):
    strategy = "raft"

    def test_a_learner_returns_as_a_learner(self):
        nodes = self.filled_cluster()
        learner = self.joiner(nodes).start()
        wait_until(learner.status, "the learner runs")
        nodes[0].kvctl("cluster", "add", learner.id, "--address", learner.peer_address, "--learner")
        learner.wait_ready().settle()
        self.assertGreaterEqual(learner.status()["replication"]["feature_level"], 7)
        learner.stop()
        corrupt_manifest(learner)
        learner.start()
        self.await_replacement(learner, nodes + [learner])
        votes = {peer["id"]: peer["vote"]
                 for peer in nodes[0].status()["replication"]["view"]["peers"]}
        self.assertEqual(votes[learner.id], "never")

    def test_a_log_that_was_rolled_back_alone(self):
        leader, victim, _ = nodes = self.filled_cluster()
        old = self.snapshot(victim, "old")
        leader.put("late")
        victim.get("late")
        wait_until(lambda: not any(peer["lag"] for peer in
                                   leader.status()["replication"]["view"]["peers"]),
                   "the leader has the acknowledgement")
        victim.kill()
        shutil.rmtree(victim.data / "raft")
        shutil.copytree(old / "raft", victim.data / "raft")
        victim.start()
        self.await_replacement(victim, nodes)
        victim.wait_for_log_match("had already acknowledged|has had index")

    def test_a_log_that_cannot_be_opened_is_not_corruption(self):
        _, victim, _ = self.filled_cluster()
        victim.stop()
        for path in own_files(victim, "raft/wal/*.wal"):
            path.chmod(0o400)
        if os.geteuid() == 0:
            victim.wrapper = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override"]
        self.assertEqual(victim.start().exit_code(), 74)
        self.assertNotIn("cannot use its data", victim.log())

    def test_a_newer_file_is_not_corruption(self):
        _, victim, _ = self.filled_cluster()
        victim.stop()
        (victim.data / "raft/member.json").write_text('{"format": 99}')
        self.assertEqual(victim.start().exit_code(), 65)
        self.assertNotIn("cannot use its data", victim.log())


class LeaderFollowerOnly(DiskFieldTest):
    strategy = "leader-follower"
    expect_wait = Refusals.expect_wait

    def test_a_small_write_quorum_keeps_the_files(self):
        _, victim, _ = self.filled_cluster(config={"replication.options.write_quorum": 1,
                                                   "replication.options.read_quorum": 3})
        victim.stop()
        corrupt_manifest(victim)
        self.expect_wait(victim.start(), "write_quorum is below a majority")
