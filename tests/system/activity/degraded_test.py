"""Slow syncs, a log that does not advance, a broken link, and a configuration not in force."""
import json

from days import DayFieldTest, repeated, report
from disk.bad_disks import doctor, slow_syncs
from nodes import wait_until
from secure import Redis


def finding(nodes, check):
    """Waits until `doctor` reports the check. Returns the exit code and the text."""
    def find():
        code, found = doctor(*nodes)
        text = "".join(text for name, text in found.items() if check in name + text)
        return text and (code, text)
    return wait_until(find, f"doctor reports {check}")


class LeaderFollower(DayFieldTest):
    strategy = "leader-follower"

    def test_slow_syncs_of_a_follower_are_a_warning(self):
        nodes = self.cluster(3)
        self.make_leader(nodes[0], nodes)
        with slow_syncs(nodes[2], 0.7), repeated(lambda: nodes[0].put("secret")):
            _, text = finding(nodes[:1], "syncs")
        self.assertRegex(text, r"on node3 took about [4-9]\d\d ms")
        self.assertNotRegex(text, "on node[12]")
        wait_until(lambda: doctor(nodes[0])[0] == 0, "only the warning remains")
        self.assertNotRegex(nodes[2].kvctl("stats").stdout, r"\b0 syncs")

    def test_slow_requests_name_the_sync(self):
        node = self.cluster(1)[0]
        with slow_syncs(node, 0.7):
            for _ in range(3):
                node.put("secret")
        self.assert_syncs_are_blamed(node)

    def assert_syncs_are_blamed(self, node):
        write = next(one for one in report(node, "slow")["requests"] if one["key"] == "secret")
        self.assertGreater(write["sync_seconds"], write["seconds"] / 2)
        self.assertIn(f"syncs of the log on {node.id}", node.kvctl("slow").stdout)
        node.wait_for_log("mostly for sync")
        self.assertEqual(node.log().count("see `kvctl slow`"), 1)
        self.assertNotIn("secret", node.log())
        self.assertEqual(finding([node], "syncs")[0], 0)

    def test_a_member_that_is_cut_off_from_the_leader_gets_the_link_as_its_cause(self):
        (leader, cut, _), links = self.relayed_cluster()
        links.broken = {leader.id, cut.id}
        for first in cut, leader:
            finding([first], f"the link between {cut.id} and {leader.id} does not work")
            self.assertNotRegex("".join(doctor(first)[1].values()),
                                r"(?<!needs to be )recover|promote|\bstart them")
        # Under raft, the member may hear the leader again, while its writes still do not arrive.
        first = cut.status()["node"]["uptime_seconds"]
        while cut.status()["node"]["uptime_seconds"] < first + 8:
            self.assertFalse(cut.is_ready())
        leader.put("second")

    def test_a_cluster_under_load_raises_nothing(self):
        nodes = self.cluster(3)
        leader = self.leader(nodes)
        client = self.keep(Redis(leader.host))
        batch = [("SET", f"key{i}", "v" * 100) for i in range(500)]
        with repeated(lambda: client.pipeline(*batch)) as has_failed:
            first = leader.status()["node"]["uptime_seconds"]
            while leader.status()["node"]["uptime_seconds"] < first + 8:
                self.assertEqual([node.status()["pace"]["stuck_log_seconds"] for node in nodes],
                                 [0, 0, 0])
                self.assertNotIn("commits", doctor(leader)[1])
            self.assertFalse(has_failed.is_set())


class Raft(LeaderFollower):
    strategy = "raft"

    def test_a_log_that_does_not_advance_fails_the_readiness_for_writes(self):
        nodes, links = self.relayed_cluster()
        leader = nodes[0]
        links.largest_packet = 1400
        with repeated(lambda: leader.request("PUT", "/v1/kv/k", json.dumps({"value": "v" * 5000}))):
            wait_until(lambda: not leader.is_ready(), "the leader is not ready")
            code, text = finding(nodes[1:], "no write has been committed")
            self.assertEqual(code, 1)
            self.assertRegex(text, "have not reached node[23], node[23].*large packets")
            self.assertNotRegex("".join(doctor(leader)[1].values()),
                                r"Keep the members|\bstart them")
            self.assertGreater(leader.metric("kvhost_replication_stuck_seconds"), 0)
            links.heal()
            leader.wait_ready()
        wait_until(lambda: doctor(leader)[0] == 0, "doctor passes")


class Standalone(DayFieldTest):  # also under TSan
    def test_slow_syncs_of_the_wal(self):
        node = self.node().start().wait_ready()
        with slow_syncs(node, 0.7):
            for _ in range(3):
                node.put("secret")
        LeaderFollower.assert_syncs_are_blamed(self, node)

    def test_a_file_that_is_not_in_force(self):
        node = self.node().start().wait_ready()
        self.assertEqual(node.metric("kvhost_config_last_reload_successful"), 1)
        node.config["engine.memtable_size"] = "4MiB"
        node.write_config()
        self.assertEqual(finding([node], "the configuration file has changed")[0], 0)
        self.assertEqual(node.metric("kvhost_config_file_changed"), 1)

        self.assertTrue(self.reload(node))
        self.assertIn("[engine] memtable_size", finding([node], "not in force")[1])
        self.assertEqual(node.metric("kvhost_config_pending_restart_options"), 1)
        self.assertEqual(node.metric("kvhost_config_file_changed"), 0)

        node.config["node.slow_request"] = "soon"
        self.assertFalse(self.reload(node))
        finding([node], "reload")
        self.assertEqual(node.metric("kvhost_config_last_reload_successful"), 0)

        node.config |= {"engine.memtable_size": "8MiB", "node.slow_request": "0s"}
        self.assertTrue(self.reload(node))
        self.assertFalse({"config", "restart", "reload"} & set(doctor(node)[1]))
        self.assertIn("not recorded", node.kvctl("slow").stdout)
