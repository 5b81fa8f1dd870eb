"""The members compare their data on a schedule, and one that is outvoted twice withdraws."""
import shutil
import subprocess

from bad_disks import KEYS, DiskFieldTest, disk, doctor
from nodes import BUILD, PATIENCE_S, flip_bytes, wait_until

OFTEN = {"node.check_interval": "1s"}


class Comparisons:
    def diverge(self, count, config=None):
        """Returns stopped members, the last of which has another value although its log agrees."""
        nodes = self.filled_cluster(count, config)

        def write_and_stop(values):
            self.start(nodes)
            for value in values:
                nodes[0].put(value[0], value[1])
            self.check_replicas(nodes)
            for node in reversed(nodes):
                node.stop()

        for node in reversed(nodes):
            node.stop()
        snapshots = [self.snapshot(node, "common") for node in nodes]
        write_and_stop([("disputed", "minority")])
        other_past = self.snapshot(nodes[-1], "other")
        for node, snapshot in zip(nodes, snapshots):
            self.restore(node, snapshot)
        write_and_stop([("disputed", "majority")] + [("filler", "v")] * 20)
        for path in list(nodes[-1].data.iterdir()):
            if path.name not in ("raft", "journals", "PULSE"):
                shutil.rmtree(path) if path.is_dir() else path.unlink()
        shutil.copytree(other_past, nodes[-1].data, dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("raft", "journals", "PULSE"))
        return nodes

    def test_an_outvoted_member_withdraws_and_keeps_its_data(self):
        # No comparison is due while the members diverge. The restart then asks for one.
        *majority, odd = nodes = self.diverge(3, {"node.check_interval": "0s"})
        for node in nodes:
            del node.config["node.check_interval"]
            node.start()
        wait_until(lambda: odd.metric("kvhost_comparison_withdrawn") == 1, "it withdraws")
        majority[0].wait_for_log(f"differs from that of {odd.id}")
        odd.kill()
        wait_until(odd.start().status, "it runs again")
        wait_until(lambda: disk(majority[0])["withdrawn_members"] == [odd.id], "it stays out")
        self.assertFalse(odd.is_ready())
        for level in "local", "leader", "linearizable":
            self.assertEqual(odd.request("GET", f"/v1/kv/disputed?consistency={level}").status, 503)
        self.assertEqual(odd.request("GET", "/v1/count").status, 503)
        self.assertIn("only copy", doctor(odd)[1]["comparison"])
        self.assertFalse((odd.data / "damaged").exists())
        self.assertEqual(majority[0].get("disputed"), "majority")

        command = [BUILD / "bin/kvctl", "--endpoint", majority[0].endpoint, "cluster", "replace",
                   odd.id, "--address", odd.peer_address]
        with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as replace:
            self.assertTrue(any("Adding" in line for line in replace.stderr))
            odd.stop()
            odd.wipe()
            odd.config["replication.options.bootstrap"] = "existing"
            odd.start()
            self.assertEqual(replace.wait(PATIENCE_S), 0)
        self.assertEqual(odd.wait_ready().get("disputed", "local"), "majority")
        wait_until(lambda: doctor(*nodes)[0] == 0, "the cluster is healthy")

    def test_without_a_majority_the_difference_is_only_reported(self):
        nodes = self.diverge(2, {"node.check_interval": "0s"})
        for node in nodes:
            node.config |= OFTEN
        first, second = self.start(nodes)
        wait_until(lambda: disk(first)["differing_members"] == [second.id], "the alarm is raised")
        for _ in range(2):
            last = disk(second)["last_comparison_ms"]
            wait_until(lambda: disk(second)["last_comparison_ms"] > last, "it is repeated")
        for node in nodes:
            self.assertTrue(node.is_ready())
            self.assertEqual(node.metric("kvhost_comparison_differing_members"), 1)
            self.assertIn("cluster check", doctor(node)[1]["comparison"])


class EqualReplicas:
    def test_expiry_and_compaction_cause_no_difference(self):
        nodes = self.filled_cluster(config=OFTEN)
        seen = set()

        def churn():
            for number in range(20):
                nodes[0].put(f"brief{number}", "x" * 100_000, ttl=(number + 1) / 20)
            nodes[len(seen) % 3].kvctl("compact")
            seen.add(min(disk(node)["last_comparison_ms"] for node in nodes))
            return len(seen) > 3
        wait_until(churn, "three comparisons have ended")
        self.assert_no_alarm(nodes)

    def test_a_comparison_takes_no_version_and_finds_a_corrupt_table(self):
        _, victim, _ = nodes = self.filled_cluster(config=OFTEN)
        self.check_replicas(nodes)
        version = victim.status()["engine"]["version"]
        victim.kvctl("flush")
        for table in victim.settle().tables():
            flip_bytes(table, 100)
        victim.kill()
        victim.start()
        wait_until(lambda: disk(victim)["rebuilds"] == 1, "the member is rebuilt")
        self.assertEqual(victim.get_all(), KEYS)
        self.assertEqual(victim.status()["engine"]["version"], version)

    def test_a_cluster_that_may_drop_keys_only_scrubs(self):
        nodes = self.members(3, OFTEN)
        nodes[2].config["compaction.allow_lossy_drop"] = True
        for node in self.start(nodes):
            wait_until(lambda: node.log().count("the scheduled scrub") > 6, f"{node.id} scrubs")
        self.assertEqual([disk(node)["last_comparison_ms"] for node in nodes], [0] * 3)


class RaftComparisons(Comparisons, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerComparisons(Comparisons, DiskFieldTest):
    strategy = "leader-follower"


class RaftEqualReplicas(EqualReplicas, DiskFieldTest):
    strategy = "raft"


class LeaderFollowerEqualReplicas(EqualReplicas, DiskFieldTest):
    strategy = "leader-follower"


class Standalone(DiskFieldTest):
    def test_a_scheduled_scrub_finds_a_corrupt_table(self):
        node = self.node(OFTEN).start().wait_ready()
        node.put_all(KEYS)
        node.kvctl("flush")
        table, = node.settle().tables()
        flip_bytes(table, 100)
        wait_until(lambda: node.metric("kvhost_disk_corrupt_table") == 1, "the scrub finds it")
        self.assertIn(table.name, doctor(node)[1]["corruption"])
