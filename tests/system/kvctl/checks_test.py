"""doctor, cluster status and cluster check, given the endpoint of only one member."""
import json
import signal
import time
from pathlib import Path

from nodes import FieldTest, kvctl, wait_until


def ask(node, *command, timeout="5s"):
    return kvctl("--endpoint", node.endpoint, "--timeout", timeout, *command, check=False)


class FirstCheck(FieldTest):
    def test_listing_the_plugins_does_not_read_their_files_again(self):
        node = self.node().start().wait_ready()

        def bytes_read():
            return int(Path(f"/proc/{node.process.pid}/io").read_text().split()[1])
        before = bytes_read()
        plugins = node.request("GET", "/v1/plugins").body["plugins"]
        sizes = [Path(one["file"]).stat().st_size for one in plugins if one["state"] == "loaded"]
        self.assertLess(bytes_read() - before, min(sizes))


class OneEndpoint:
    def healthy_cluster(self):
        nodes = self.members(3)
        # A member that listens on all addresses is found through its replication address.
        nodes[2].config["transport"][0]["options.listen"] = "0.0.0.0:0"
        leader = self.leader(self.start(nodes))
        leader.put("k")
        # Two followers may connect to each other after the cluster has begun to serve.
        wait_until(lambda: all(peer.get("connected", True) for node in nodes
                               for peer in node.status()["replication"]["status"]["peers"]),
                   "all members are connected")
        follower = next(node for node in nodes[:2] if node is not leader)
        wait_until(lambda: ask(follower, "cluster", "check").returncode == 0, "the check passes")
        return nodes, leader, follower

    def test_a_follower_finds_all_members_and_names_the_leader(self):
        nodes, leader, follower = self.healthy_cluster()
        status = ask(follower, "cluster", "status")
        self.assertEqual(status.returncode, 0, status.stderr)
        for node in nodes:
            self.assertRegex(status.stdout, rf"{node.id} +(leader|follower) .* {leader.id}\n")
        twice = f"{follower.endpoint},{follower.endpoint}"
        digests = json.loads(kvctl("--endpoint", twice, "cluster", "check", "--output",
                                   "json").stdout)["nodes"]
        self.assertEqual(sorted(one["node"] for one in digests), [node.id for node in nodes])
        doctor = ask(follower, "doctor")
        self.assertRegex(doctor.stdout, rf"ok +leader +{leader.id}")
        self.assertRegex(doctor.stdout, r"-- +damage +not examined")
        self.assertEqual(doctor.stdout.count("found no problem"), 2)

    def test_doctor_warns_until_no_member_can_form_a_new_cluster(self):
        nodes, _, follower = self.healthy_cluster()

        def warnings():
            doctor = ask(follower, "doctor", "--output", "json")
            self.assertEqual(doctor.returncode, 0, doctor.stdout)
            return [one for one in json.loads(doctor.stdout)["findings"] if one["warning"]]
        self.assertRegex(ask(follower, "doctor").stdout,
                         r'\?\? +bootstrap +node1, node2, node3 .*\n.*bootstrap = "existing"')
        for node in nodes:
            self.assertIn(node.id, warnings()[0]["found"])
            node.config["replication.options.bootstrap"] = "existing"
            node.write_config()
            node.process.send_signal(signal.SIGHUP)
            wait_until(lambda: node.id not in str(warnings()), f"{node.id} is not named")
        self.assertEqual(warnings(), [])
        follower.stop()
        follower.start().wait_ready()
        self.assertNotIn("??", ask(follower, "doctor").stdout)

    def test_the_members_are_known_as_soon_as_the_cluster_is_ready(self):
        status = ask(self.cluster(3)[1], "cluster", "status")
        self.assertNotIn("add its tcp transport", status.stdout)

    def test_a_restarted_follower_shows_its_term(self):
        _, _, follower = self.healthy_cluster()
        follower.stop()
        follower.start().wait_ready()
        self.assertGreater(follower.status()["replication"]["status"]["term"], 0)

    def test_a_member_that_hangs_fails_the_check_and_delays_no_command(self):
        nodes, leader, follower = self.healthy_cluster()
        asked, frozen = (follower, nodes[2]) if leader is not nodes[2] else nodes[:2]
        frozen.pause()
        started = time.monotonic()
        check = ask(asked, "cluster", "check", timeout="1s")
        self.assertEqual(check.returncode, 7, check.stdout)
        self.assertIn("2 of 3 members", check.stderr)
        self.assertRegex(ask(asked, "cluster", "status", timeout="1s").stdout, f"{frozen.id} +- ")
        doctor = ask(asked, "doctor", timeout="2s")
        self.assertRegex(doctor.stdout, f"-- +{frozen.id} +not exam", doctor.stderr)
        self.assertLess(time.monotonic() - started, 30, "a command ignored its timeout")

    def test_a_lost_quorum_is_named(self):
        nodes, leader, _ = self.healthy_cluster()
        for node in set(nodes) - {leader}:
            node.kill()
        wait_until(lambda: not leader.is_ready(), "the node notices")
        for command in ("put k v", "get k", "scan", "delete k", "export -", "cluster status",
                        "cluster check", "doctor", "health", f"cluster remove {nodes[1].id}"):
            with self.subTest(command):
                done = ask(leader, *command.split(), timeout="1s")
                self.assertNotEqual(done.returncode, 0, done.stdout)
                self.assertRegex(done.stdout + done.stderr, "quorum|majority")

    def test_peers_that_never_started_are_not_reported_as_connected(self):
        node = self.members(3)[0].start()
        wait_until(node.status, "the node answers")
        doctor = ask(node, "doctor")
        self.assertEqual(doctor.returncode, 1)
        self.assertNotRegex(doctor.stdout, "ok +peers")
        self.assertEqual(ask(node, "cluster", "check").returncode, 7)

    def test_doctor_reports_a_problem_of_another_member(self):
        nodes = self.members(3)
        nodes[2].shift_clock(3600)
        self.start(nodes)
        wait_until(lambda: "!!  node3 clock" in ask(nodes[1], "doctor").stdout, "doctor sees it")


class RaftOneEndpoint(OneEndpoint, FieldTest):
    strategy = "raft"


class LeaderFollowerOneEndpoint(OneEndpoint, FieldTest):
    strategy = "leader-follower"
