"""`kvctl import --continue-revisions`, after which etcd's clients list again by themselves."""
import json

import live
from backups import now, with_backups
from etcd_api import EtcdFieldTest
from nodes import SUBNET, kvctl, wait_until
from requirements import release

REVISION = 7_000_000_000
DUMP = {"header": {"revision": REVISION}, "kvs": [{"key": "aw==", "value": "dg=="}]}


class MoveFieldTest(EtcdFieldTest):
    def load(self, node, text=json.dumps(DUMP)):
        (self.folder / "input").write_text(text)
        return node.kvctl("import", "--continue-revisions", self.folder / "input", check=False)

    def check_continues(self, node, seen=REVISION):
        client = self.client(node)
        self.assertEqual(node.get("k"), "v")
        listed = client.Range(key=b"k", serializable=True)
        self.assertIn(listed.kvs[0].mod_revision - seen, range(1000, 3_000_000))
        stream = self.stream(client)
        # Leases may have expired after the dump.
        for start in (seen, seen + 1, seen + 1000):
            stream.watch(key=b"k", start_revision=start)
            self.assertGreater(stream.next().compact_revision, start)
            self.assert_fails("OUT_OF_RANGE", "has been compacted", client.Range, key=b"k",
                              revision=start, serializable=True)
        stream.watch(key=b"next", start_revision=listed.header.revision + 1)
        node.put("next")
        self.assertEqual(len(stream.events(1)), 1)


class OneNode(MoveFieldTest):
    def test_a_dump_of_etcd(self):
        server, theirs = self.real_etcd(f"{SUBNET}.200")
        for _ in range(20):
            seen = theirs.Put(key=b"k", value=b"v").header.revision
        node, _ = self.serve()
        node.kvctl("import", "--continue-revisions", self.dump_of_etcd(server))
        self.check_continues(node, seen)
        node.kill()
        self.check_continues(node.start().wait_ready(), seen)

    def test_bad_input_changes_nothing(self):
        node, client = self.serve()
        before = client.Range(key=b"k").header.revision
        headers = ({}, {"revision": -1}, {"revision": 1.5e20}, {"revision": 2 ** 60})
        for text in ("", "key,value\nk,v\n", '{"key": "k", "value": "v"}',
                     *(json.dumps(DUMP | {"header": header}) for header in headers)):
            self.assertNotEqual(self.load(node, text).returncode, 0, text)
        node.put("k", "mine")
        self.assertIn("needs an empty store", self.load(node).stderr)
        self.assertEqual(node.get_all(), {"k": "mine"})
        self.assertLess(client.Range(key=b"k").header.revision, before + 10)

    def test_a_watch_that_has_arrived_before_the_import(self):
        node, client = self.serve()
        stream = self.stream(client)
        stream.watch(key=b"k", start_revision=REVISION + 1)
        self.assertEqual(self.load(node).returncode, 0)
        self.assertGreater(stream.next().compact_revision, REVISION)

    def test_the_transport_serves_another_space(self):
        node, _ = self.serve(space=1)
        self.assertIn("key space 0", self.load(node).stderr)
        self.assertEqual(node.get_all(), {})

    def test_an_empty_dump_and_the_form_of_the_gateway(self):
        node, client = self.serve()
        for _ in range(2):
            self.assertEqual(self.load(node, f'{{"header": {{"revision": "{REVISION}"}}}}')
                             .returncode, 0)
        self.assertGreater(client.Range(key=b"k").header.revision, REVISION)

    def test_a_recovery_passes_the_skip(self):
        place = self.folder / "place"
        node = with_backups(self.node(), directory=place)
        self.wait_healthy(node.start())
        now(node)
        self.assertEqual(self.load(node).returncode, 0)
        live.ask(node, "backup", "copy-history")
        node.kill()
        node.wipe()
        kvctl("backup", "verify", place)
        kvctl("backup", "restore", place, node.data, "--latest", "--bump-version", 1000)
        self.check_continues(node.start().wait_ready())
        self.assertLess(node.put("k"), REVISION + 3_000_000)


class Cluster:
    def test_members_that_replay_the_skip_stay_equal(self):
        nodes = self.cluster(3, {"node.request_timeout": "20s"})
        for node in nodes:
            self.assertGreaterEqual(node.settle().status()["replication"]["feature_level"], 6)
        nodes[2].kill()
        # An election can interrupt the command.
        wait_until(lambda: self.load(nodes[1]).returncode == 0 or nodes[1].get("k"), "it imports")
        for node in nodes[:2]:
            node.kill()
        for node in self.start(nodes):
            self.check_continues(node)
        self.check_replicas(nodes)


class Raft(Cluster, MoveFieldTest):
    strategy = "raft"


class LeaderFollower(Cluster, MoveFieldTest):
    strategy = "leader-follower"


class LeaderFollowerOlderReleases(MoveFieldTest):
    strategy = "leader-follower"

    def test_an_old_member(self):
        new, old = nodes = self.members(2)
        old.build = release("0.3.0")
        old.config["transport"].pop()
        old.config["metrics.plugin"] = "none"
        del old.config["metrics.options.listen"]
        self.start(nodes)
        self.assertIn("upgrade the node", self.load(old).stderr)
        wait_until(lambda: "requires feature level 6" in self.load(new).stderr, "it is refused")
        self.assertLess(old.put("k"), 1000)
