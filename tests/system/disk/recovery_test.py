"""Repair, restore and recovery must not make things worse, and one bad disk stays one node's."""
import json
import shutil

from nodes import FieldTest, flip_bytes, kvctl, overwrite, wait_until

KEYS = {f"key{i:04}": f"{i:04}" * 150 for i in range(4000)}
FAR = 1 << 32


def corrupt_largest_table(node, share=0.5):
    table = max(node.tables(), key=lambda path: path.stat().st_size)
    flip_bytes(table, int(table.stat().st_size * share))


def repair(node):
    report = json.loads(kvctl("--output", "json", "repair", "--in-place", node.data).stdout)
    shutil.rmtree(report["damaged_directory"])
    return report


def delete_all():
    """One write that reads every key, and so every block."""
    ops = [{"op": "delete", "key": key} for key in KEYS]
    return json.dumps({"ops": ops})


class Standalone(FieldTest):
    def test_repair_keeps_every_intact_block(self):
        node = self.node({"engine.wal_segment_size": "4MiB"}).start().wait_ready()
        node.put_all(KEYS)
        node.kvctl("flush")
        node.stop()
        sound = self.folder / "sound"
        shutil.copytree(node.data, sound)
        size = node.tables()[0].stat().st_size
        # The table ends with its filter, fences, properties and footer.
        places = {"data": [size // 2], "header": [20], "footer": [size - 60],
                  "properties": [size - 170], "fences": [size - 600],
                  "footer and data": [size - 60, size // 2]}
        for name, offsets in places.items():
            with self.subTest(name):
                node.wipe()
                shutil.copytree(sound, node.data)
                for offset in offsets:
                    flip_bytes(node.tables()[0], offset)
                lost = repair(node)["lost"]
                kept = node.start().wait_ready().get_all()
                self.assertGreater(node.put("new"), FAR)
                node.stop()
                self.assertLessEqual(kept.items(), KEYS.items())
                missing = sorted(set(KEYS) - set(kept))
                self.assertEqual(len(lost), 1 if "data" in name else 0, lost)
                self.assertEqual(bool(missing), bool(lost))
                self.assertLessEqual(len(missing), 14)
                if missing:
                    before, after = int(missing[0][3:]) - 1, int(missing[-1][3:]) + 1
                    self.assertIn(f'between "key{before:04}" and "key{after:04}"', lost[0])

    def test_doctor_reports_corruption_that_a_read_has_met(self):
        node = self.node().start().wait_ready()
        node.put_all(KEYS)
        node.kvctl("flush")
        node.stop()
        flip_bytes(node.tables()[0], 100)
        self.assertEqual(node.start().wait_ready().request("GET", "/key0000").status, 500)
        self.assertRegex(node.kvctl("doctor", check=False).stdout, "!! +requests +1 request failed")

    def test_a_restore_never_reuses_a_version(self):
        node = self.node().start().wait_ready()
        node.put("k", "backed up")
        node.kvctl("backup", "create", self.folder / "offsite", "--name", "b")
        for _ in range(2):
            stale = node.put("k", "lost")
            node.stop()
            node.wipe()
            kvctl("backup", "restore", self.folder / "offsite/b", node.data)
            self.assertTrue(stale + 1000 < node.start().wait_ready().put("k") < 1 << 53)
            reply = node.request("PUT", "/k", '{"value":"x"}', {"If-Match": f'"{stale}"'})
            self.assertEqual(reply.status, 412)


class Procedures:
    def test_a_member_is_converted_only_on_request(self):
        node, = self.cluster(1)
        node.put("k")
        node.stop()
        member = node.config
        node.config = {k: v for k, v in member.items() if not k.startswith("replication")}
        self.assertEqual(node.start().exit_code(), 78)
        node.wait_for_log_match(r'its \[replication\] section.*plugin = "none"')
        node.config, standalone = member, node.config
        self.assertEqual(node.start().wait_ready().get("k"), "v")
        node.stop()
        node.config = standalone
        self.assertEqual(node.start("--set", "replication.plugin=none").wait_ready().get("k"), "v")
        wait_until(lambda: "changing the replication strategy" in node.log(), "it is logged")

    def restart_from(self, seed, nodes, value, stale_version):
        for node in nodes:
            node.config["replication.options.bootstrap"] = "existing"
            if node is not seed:
                node.wipe()
        self.start(nodes)
        self.assertEqual([node.get("k") for node in nodes], [value] * 3)
        self.assertGreater(nodes[0].put("k"), stale_version + FAR)
        self.check_replicas(nodes)

    def test_recover_after_the_majority_is_lost(self):
        nodes = self.cluster(3)
        version = nodes[0].put("k", "only in the log")
        self.check_replicas(nodes)
        self.assertNotEqual(kvctl("cluster", "recover", nodes[2].data, check=False).returncode, 0)
        for node in nodes:
            node.kill()
        kvctl("cluster", "recover", nodes[2].data)
        self.assertIn("already the seed", kvctl("cluster", "recover", nodes[2].data).stdout)
        self.restart_from(nodes[2], nodes, "only in the log", version)

    def test_a_node_that_never_joined_is_not_recovered(self):
        node = self.members(3, {"replication.options.bootstrap": "existing"})[1]
        node.start()
        wait_until(lambda: "ready" in node.log().splitlines(), "it listens")
        node.kill()
        refused = kvctl("cluster", "recover", node.data, check=False)
        self.assertNotEqual(refused.returncode, 0)
        self.assertFalse((node.data / "SEED").exists())

    def test_restore_a_cluster(self):
        nodes = self.cluster(3)
        leader = self.leader(nodes)
        leader.put("k", "backed up")
        leader.kvctl("backup", "create", self.folder / "offsite", "--name", "b")
        version = leader.put("k", "lost")
        for node in nodes:
            node.kill()
        nodes[1].wipe()
        kvctl("cluster", "restore", self.folder / "offsite/b", nodes[1].data)
        self.restart_from(nodes[1], nodes, "backed up", version)

    def test_a_replica_that_lost_nothing_rejoins_with_its_versions(self):
        nodes = self.cluster(3)
        self.make_leader(nodes[0], nodes)
        nodes[0].put("k")
        nodes[2].kill()
        self.assertEqual(repair(nodes[2])["lost"], [])
        nodes[2].start().wait_ready()
        self.assertLess(nodes[2].put("k"), FAR)
        self.check_replicas(nodes)

    def test_a_removed_node_serves_no_local_read(self):
        nodes = self.cluster(3)
        self.make_leader(nodes[0], nodes)
        nodes[0].put("k")
        nodes[0].kvctl("cluster", "remove", nodes[2].id)
        wait_until(lambda: nodes[2].request("GET", "/k?consistency=local").status == 503,
                   "the removed node refuses reads")


class BadDisk:
    def test_verify_and_repair_read_the_log(self):
        node, = self.cluster(1)
        for i in range(300):
            node.put(f"key{i:03}")
        node.kill()
        self.assertEqual(kvctl("verify", node.data).returncode, 0)
        log, = (path for path in [*node.data.glob("raft/wal/*.wal"),
                                  *node.data.glob("journals/*/*.log")]
                if b"key150" in path.read_bytes())
        overwrite(log, log.read_bytes().index(b"key150") // 512 * 512, bytes(512))
        self.assertEqual(node.start().exit_code(), 65)
        self.assertEqual(kvctl("verify", node.data, check=False).returncode, 5)
        self.assertIn(f"the {self.strategy} log after index", repair(node)["lost"][0])
        kept = node.start().wait_ready().get_all()
        self.assertLessEqual({f"key{i:03}" for i in range(140)}, set(kept))
        self.assertGreater(node.put("new"), FAR)

    def test_repair_gets_a_sole_member_running_again(self):
        node, = self.cluster(1)
        node.put_all(KEYS)
        node.stop()
        corrupt_largest_table(node)
        node.start().wait_ready().put("logged")
        self.assertGreaterEqual(node.request("POST", "/v1/batch", delete_all()).status, 500)
        self.assertEqual(node.get("key0000"), KEYS["key0000"])
        node.kill()
        self.assertEqual(len(repair(node)["lost"]), 1)
        self.assertEqual(node.start().wait_ready().get("logged"), "v")
        self.assertGreater(node.put("new"), FAR)

    def corrupt_leader(self):
        nodes = self.cluster(3)
        self.make_leader(nodes[0], nodes)
        nodes[0].put_all(KEYS)
        nodes[0].kvctl("flush")
        corrupt_largest_table(nodes[0])
        return nodes

    def test_a_replica_that_cannot_apply_is_rebuilt(self):
        nodes = self.corrupt_leader()
        self.assertEqual(nodes[1].write("POST", "/v1/batch", delete_all()).status, 200)
        nodes[1].put("after")
        self.check_replicas(nodes)
        self.assertEqual(nodes[0].wait_ready().get_all(), {"after": "v"})

    def test_a_corrupt_table_is_not_copied_to_a_new_node(self):
        nodes = self.corrupt_leader()
        new = self.joiner(nodes).start()
        wait_until(new.status, "the new node answers")

        def add():
            self.leader(nodes).kvctl("cluster", "add", new.id, "--address", new.peer_address,
                                     check=False)
            return new.is_ready()
        wait_until(add, "the new node has joined")
        self.assertTrue(new.get_all() == KEYS)


class RaftProcedures(Procedures, FieldTest):
    strategy = "raft"


class LeaderFollowerProcedures(Procedures, FieldTest):
    strategy = "leader-follower"


class RaftBadDisk(BadDisk, FieldTest):
    strategy = "raft"


class LeaderFollowerBadDisk(BadDisk, FieldTest):
    strategy = "leader-follower"
