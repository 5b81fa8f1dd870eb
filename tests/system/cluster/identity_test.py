"""All members share one database id, and every loss of writes begins a new incarnation."""
import shutil

from upgrade.mixed_releases_test import SECOND, use_release
from nodes import BUILD, FieldTest, kvctl, wait_until


def database(node):
    node.get("read-barrier")
    return node.status()["database"]


def restore_with_kvctl(backup, data):
    kvctl("cluster", "restore", backup, data)


def restore_without_ids(backup, data):
    """Makes a seed whose MANIFEST has no identity, as the kvctl of earlier releases does."""
    shutil.copytree(backup, data, ignore=shutil.ignore_patterns("BACKUP"))
    (data / "SEED").write_text("kvhost-seed 1\n")


class IdentityFieldTest(FieldTest):
    def shared_identity(self, nodes):
        identity = database(nodes[0])
        self.assertEqual([database(node) for node in nodes], [identity] * len(nodes))
        return identity

    def check_continues(self, before, nodes, old_version):
        after = self.shared_identity(nodes)
        self.assertEqual(after["id"], before["id"])
        self.assertEqual(after["ancestors"], before["ancestors"] + [before["incarnation"]])
        self.assertNotIn(after["incarnation"], after["ancestors"])
        self.assertTrue(old_version < after["first_version"] <= nodes[0].put("new"))
        return after

    def add(self, joiner, nodes):
        wait_until(joiner.status, "the new node answers")
        self.leader(nodes).kvctl("cluster", "add", joiner.id, "--address", joiner.peer_address)
        joiner.wait_ready()


class Identity:
    def test_members_share_it_and_an_empty_start_makes_a_new_one(self):
        nodes = self.cluster(3)
        self.assertEqual(nodes[0].put("first"), 1)
        identity = self.shared_identity(nodes)
        self.assertEqual((identity["ancestors"], identity["first_version"],
                          identity["predates_ids"]), ([], 0, False))
        self.assertIn(f"database.id: {identity['id']}", nodes[0].kvctl("status").stdout)
        joiner = self.joiner(nodes).start()
        self.add(joiner, nodes)
        nodes.append(joiner)
        for node in nodes:
            node.kill()
        self.assertEqual(self.shared_identity(self.start(nodes)), identity)
        for node in nodes:
            node.kill()
            node.wipe()
        self.assertNotEqual(self.shared_identity(self.start(nodes[:3]))["id"], identity["id"])

    def test_standalone_data_keeps_it_in_a_cluster_and_back(self):
        nodes = [self.node() for _ in range(3)]
        standalone = dict(nodes[0].config)
        nodes[0].start().wait_ready().put("k")
        identity = database(nodes[0])
        nodes[0].stop()
        self.start([self.make_member(node, nodes) for node in nodes])
        self.assertEqual(self.shared_identity(nodes), identity)
        for node in reversed(nodes):
            node.stop()
        nodes[0].config = standalone | {"replication.plugin": "none"}
        self.assertEqual(database(nodes[0].start().wait_ready()), identity)

    def test_restore_and_recover_begin_incarnations(self):
        nodes = self.cluster(3)
        version = nodes[0].put("k")
        identity = self.shared_identity(nodes)
        nodes[0].kvctl("backup", "create", self.folder / "offsite", "--name", "b")
        for node in nodes:
            node.kill()
            node.wipe()
        kvctl("cluster", "restore", self.folder / "offsite/b", nodes[1].data)
        identity = self.check_continues(identity, self.start(nodes), version)
        version = nodes[2].put("k")
        for node in nodes:
            node.kill()
        for node in nodes[:2]:
            node.wipe()
        kvctl("cluster", "recover", nodes[2].data)
        self.check_continues(identity, self.start(nodes), version)


class Raft(Identity, IdentityFieldTest):
    strategy = "raft"


class LeaderFollower(Identity, IdentityFieldTest):
    strategy = "leader-follower"

    def test_only_a_forced_promotion_begins_an_incarnation(self):
        nodes = self.cluster(3)
        version = nodes[0].put("k")
        identity = self.shared_identity(nodes)
        nodes[0].kill()
        nodes[1].kvctl("cluster", "promote", nodes[1].id)
        self.assertEqual(self.shared_identity(nodes[1:]), identity)
        nodes[1].kill()
        nodes[2].kvctl("cluster", "promote", nodes[2].id, "--force")
        for node in nodes[:2]:
            node.wipe()
            node.config["replication.options.bootstrap"] = "existing"
        self.start(nodes[:2])
        self.check_continues(identity, nodes, version)


class OlderReleases:
    def test_a_rolling_upgrade_ends_with_one_identity(self):
        nodes = self.start([use_release(node, SECOND) for node in self.members(3)])
        version = nodes[0].put("k")
        self.make_leader(nodes[0], nodes)
        nodes[2].get("k")
        nodes[2].stop()
        kvctl("backup", "create", self.folder / "offsite", "--name", "b", "--from", nodes[2].data)
        nodes[2].start().wait_ready()
        joiner = self.joiner(nodes).start()
        self.add(joiner, nodes)
        for node in nodes:
            node.kill()
            node.build = BUILD
            node.start().wait_ready().put(node.id)
        identity = self.shared_identity(nodes + [joiner])
        self.assertTrue(identity["predates_ids"])
        for restore in (restore_with_kvctl, restore_without_ids):
            for node in self.nodes:
                if node.is_running():
                    node.kill()
                    node.wipe()
            restore(self.folder / "offsite/b", nodes[0].data)
            self.check_continues(identity, self.start(nodes), version)

    def test_doctor_reports_a_member_whose_identity_an_old_release_has_dropped(self):
        nodes = [self.node() for _ in range(3)]
        nodes[0].start().wait_ready().put("k")
        nodes[0].stop()
        use_release(nodes[2], SECOND)
        self.start([self.make_member(node, nodes) for node in nodes])
        self.assertNotRegex(nodes[0].kvctl("doctor", check=False).stdout, "!! +database")
        nodes[2].get("k")
        nodes[2].stop()
        nodes[2].build = BUILD
        nodes[2].start().wait_ready()
        doctor = nodes[0].kvctl("doctor", check=False)
        self.assertEqual(doctor.returncode, 1)
        self.assertRegex(doctor.stdout, f"!! +database .*node3 has {database(nodes[2])['id']}")


class RaftOlderReleases(OlderReleases, IdentityFieldTest):
    strategy = "raft"


class LeaderFollowerOlderReleases(OlderReleases, IdentityFieldTest):
    strategy = "leader-follower"
