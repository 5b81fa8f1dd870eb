"""Scripts list every member with --endpoint, and feed kvctl from slow producers."""
import signal
import subprocess
import threading

from nodes import BUILD, PATIENCE_S, FieldTest, kvctl, wait_until


def listing(nodes):
    return "--endpoint", ",".join(node.endpoint for node in nodes)


class Input(FieldTest):
    def test_the_node_may_start_while_the_input_is_produced(self):
        node = self.node()
        put = subprocess.Popen([BUILD / "bin/kvctl", *listing([node]), "put", "k", "-"],
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(put.kill)
        # A pipe holds less than this, so kvctl is reading when the call returns.
        put.stdin.write("v" * 200_000)
        put.stdin.flush()
        node.start().wait_ready()
        self.assertEqual(put.communicate("end", timeout=PATIENCE_S)[0], "OK\n")
        self.assertEqual(len(node.get("k")), 200_003)


class RaftHungMember(FieldTest):
    strategy = "raft"

    def test_a_listed_member_that_hangs_does_not_use_up_the_timeout(self):
        *others, hung = nodes = self.cluster(3)
        self.make_leader(others[0], nodes)
        new = self.joiner(others)
        wait_until(new.start().status, "the new node runs")
        hung.pause()
        wait_until(lambda: not all(peer["connected"] for peer in
                                   others[0].status()["replication"]["view"]["peers"]),
                   "the leader has lost the member")
        # The harness ends a command after two minutes.
        for command in (["status"], ["transfer-leader", others[1].id],
                        ["replace", hung.id, "--with", new.id, "--address", new.peer_address]):
            kvctl(*listing(nodes), "--timeout", "20m", "cluster", *command)
        self.check_replicas([*others, new])


class LeaderFollowerSlowLeader(FieldTest):
    strategy = "leader-follower"

    def test_the_command_waits_for_it(self):
        leader, follower, _ = nodes = self.cluster(3)
        leader.pause()
        # One attempt to connect lasts for two seconds.
        resume = threading.Timer(3, leader.process.send_signal, [signal.SIGCONT])
        resume.start()
        self.addCleanup(resume.join)
        kvctl(*listing(nodes), "--timeout", "2m", "cluster", "transfer-leader", follower.id)
        self.assertIs(self.leader(nodes), follower)


class LeaderFollowerStaleMember(FieldTest):
    strategy = "leader-follower"

    def test_a_member_from_before_a_forced_promotion_can_be_removed(self):
        old, promoted, stale = nodes = self.cluster(3)
        old.put("before")
        old.stop()
        stale.stop()
        wait_until(lambda: promoted.kvctl("cluster", "promote", promoted.id, "--force",
                                          check=False).returncode == 0, "the promotion succeeds")
        old.wipe()
        old.config["replication.options.bootstrap"] = "existing"
        old.start().wait_ready().put("after")
        wait_until(stale.start().status, "the stale member runs")
        kvctl(*listing(nodes), "cluster", "remove", stale.id)
        self.assertEqual([peer["id"] for peer in promoted.status()["replication"]["view"]["peers"]],
                         [old.id])
