"""One command swaps a policy or reloads the plugins on all members and shards."""
import json

import live
from nodes import FieldTest, wait_until
from shards import ShardedFieldTest


def policies(nodes):
    return [node.status()["engine"]["compaction_policy"] for node in nodes]


def differences(node):
    report = json.loads(node.kvctl("--output", "json", "doctor", check=False).stdout)
    return "\n".join(one["found"] for one in report["findings"] if one["check"] == "differences")


def wait_for_addresses(node, count):
    wait_until(lambda: len(node.status()["replication"]["member_endpoints"].keys() - {node.id})
               == count, "the members have reported their addresses")


class Members(FieldTest):
    strategy = "leader-follower"

    def test_a_policy_on_one_member_and_on_all(self):
        nodes = self.cluster(3, {"compaction.plugin": "leveled"})
        first = nodes[0]
        wait_for_addresses(first, 2)
        self.assertRegex(first.kvctl("compaction", "use", "tiered").stdout,
                         r"(?s)^OK\n.*only to node1\. Add --all.*after a restart")
        self.assertEqual(differences(first),
                         "the compaction policy differs: leveled on node2, node3; tiered on node1")

        first.config["compaction.plugin"] = "tiered"
        first.write_config()
        lines = first.kvctl("compaction", "use", "tiered", "--all").stdout.splitlines()
        self.assertIn("node2: uses tiered until it restarts", lines)
        self.assertEqual(lines[2], "node1: uses tiered")
        self.assertEqual(policies(nodes), ["tiered"] * 3)
        self.assertEqual(differences(first), "")
        self.assertIn("after a restart",
                      first.kvctl("compaction", "use", "tiered", "--options", "fanout=7").stdout)

        done = first.kvctl("compaction", "use", "levelled", "--all", check=False)
        self.assertIn("No other node was changed", done.stderr)
        nodes[2].stop()
        done = first.kvctl("compaction", "use", "leveled", "--all", check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("nothing was changed, because node3 does not answer", done.stderr)
        self.assertEqual(policies(nodes[:2]), ["tiered"] * 2)

    def test_a_reload_stops_at_the_member_that_fails(self):
        nodes = self.members(2, {"service": [{"plugin": "live"}]})
        files = [live.install(node) for node in nodes]
        first = self.start(nodes)[0]
        wait_for_addresses(first, 1)
        newer = live.edition(1).replace(b"1.0.0", b"1.0.1")
        files[0].write_bytes(live.edition("-START"))
        files[1].write_bytes(newer)
        done = first.kvctl("plugin", "reload", "--all", check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertRegex(done.stderr, "(?s)node1: .*broken.*has run only on node2")
        self.assertIn("org.example.live differs: 1.0.0 on node1; 1.0.1 on node2",
                      differences(first))
        files[0].write_bytes(newer)
        first.kvctl("plugin", "reload", "--all")
        for node in nodes:
            self.assertEqual(live.ask(node, "live", "facts")["edition"], "000001")


class RaftShards(ShardedFieldTest):
    def test_a_policy_on_all_shards(self):
        nodes = self.shards(2, 2)
        for node in nodes:
            wait_for_addresses(node, 1)
        nodes[0].kvctl("compaction", "use", "tiered")
        wait_until(lambda: "tiered on node1 of shard1" in differences(nodes[3]), "it is reported")
        done = nodes[3].kvctl("--output", "json", "compaction", "use", "time-window", "--all")
        self.assertCountEqual([one["node"] for one in json.loads(done.stdout)["nodes"]],
                              [node.id for node in nodes])
        self.assertEqual(policies(nodes), ["time-window"] * 4)
