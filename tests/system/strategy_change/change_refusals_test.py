"""A change that cannot succeed names the cause, and the cluster serves as before."""
import socket
from concurrent.futures import ThreadPoolExecutor

from changes import (EXAMPLE, LEADER_FOLLOWER, NONE, PASSING, RAFT, ChangeFieldTest, change,
                     command, state, step, strategy_of)
from disk.full_disk_test import SMALL, SmallDisks, fill
from nodes import BUILD, wait_until
from secure import Authority, SecureFieldTest, bearer, token
from shards import ShardedFieldTest
from upgrade.mixed_releases_test import THIRD, use_release


class RefusalFieldTest(ChangeFieldTest):
    def refused(self, nodes, words, *options):
        def attempt():
            done = command(nodes, *options)
            self.assertTrue(done.returncode != 0 and not done.stdout, done)
            self.assertIn("Nothing was changed", done.stderr)
            self.assertTrue(words in done.stderr or PASSING.search(done.stderr), done.stderr)
            return words in done.stderr and done.stderr
        print(wait_until(attempt, f"the command says: {words}"), end="")


class BadInputWithRaft(RefusalFieldTest):
    def test_a_member_is_misconfigured_or_down(self):
        nodes = self.running(LEADER_FOLLOWER, 3)
        self.refused(nodes, "already runs")
        odd = nodes[2]
        taken = socket.create_server((odd.host, 20002))
        self.addCleanup(taken.close)
        peers = odd.config["replication.options.peers"]
        for name, value, words in [
                ("replication.plugin", "paxos", "paxos"),
                ("replication.plugin", LEADER_FOLLOWER, "already runs"),
                ("replication.options.typo", 1, "typo"),
                ("replication.options.cluster_id", "other", "sections differ: cluster_id"),
                ("replication.options.peers", peers[:1], "does not list the member node2"),
                ("replication.options.peers", [*peers, {"id": "x", "address": f"{odd.host}:1"}],
                 "x, which is not a member"),
                ("replication.options.listen", f"{odd.host}:20002", "options] listen"),
                ("replication.options.listen", f"{odd.host}:20003", "node1 lists node3 at"),
                ("metrics.options.listen", f"{odd.host}:20002", "[metrics.options] listen"),
                ("engine.max_key_size", "4B", "at least 32B"),
                ("node.data_dir", str(self.folder / "moved"), "data_dir cannot change")]:
            self.edit(nodes, RAFT)
            good, odd.config = odd.config, odd.config | {name: value}
            odd.write_config()
            odd.config = good
            self.refused(nodes, words)
        self.refused(self.edit(nodes, EXAMPLE), "--keep NODE")
        self.refused(self.edit(nodes, NONE), "--keep NODE")
        self.refused(nodes, "node9 is not a member", "--keep", "node9")
        del odd.config["replication.plugin"]
        odd.write_config()
        self.refused(nodes, "explicitly", "--keep", odd.id)
        self.refused(self.edit(nodes, RAFT), "leave out --keep", "--keep", odd.id)
        self.refused(nodes + self.running(NONE, 1), "exactly the members")
        odd.kill()
        self.refused(nodes[:1], "node3")
        odd.start()
        self.check_serves(nodes, LEADER_FOLLOWER)

    def test_the_members_would_reject_a_certificate(self):
        nodes = self.edit(self.running(LEADER_FOLLOWER, 2), RAFT)
        common, other = Authority(self.folder, "common"), Authority(self.folder, "other")

        def certify(node, authority, host):
            certificate, key = authority.issue(node.id, node.id, f"DNS:{node.id},IP:{host}")
            for name, path in (("ca", authority.crt), ("cert", certificate), ("key", key)):
                node.config[f"replication.options.tls_{name}"] = str(path)
            node.write_config()
        certify(nodes[0], common, nodes[0].host)
        for authority, host in ((other, nodes[1].host), (common, nodes[0].host)):
            certify(nodes[1], authority, host)
            self.refused(nodes, "node1 would reject the tls_cert of node2")
        certify(nodes[1], common, nodes[1].host)
        change(nodes)
        self.check_serves(nodes, RAFT)

    def test_a_new_plugin_that_crashes_costs_one_follower(self):
        nodes = self.configure([self.node() for _ in range(3)], LEADER_FOLLOWER)
        for node in nodes:
            node.environment["CRASH_AT_LOAD"] = "1"
            node.wrapper = ["prlimit", "--core=0", "env", "ASAN_OPTIONS=handle_segv=0",
                            "TSAN_OPTIONS=handle_segv=0"]
        for node in self.edit(self.start(nodes), RAFT):
            node.config |= {"node.plugin_path": [str(BUILD / "tests/plugins/crashing")],
                            "compaction.plugin": "crashing"}
            node.write_config()
        wait_until(lambda: command(nodes) and not nodes[1].is_running(), "a follower crashes")
        nodes[2].put("k")

    def test_concurrent_commands(self):
        nodes = self.edit(self.running(LEADER_FOLLOWER, 3), RAFT)
        leader, first = self.drive(nodes, "prepare")
        self.drive(nodes, "prepare")
        self.assertIn("another command", step(leader, "seal", **first).body["detail"])
        with ThreadPoolExecutor() as pool:
            results = list(pool.map(command, [nodes, nodes[::-1]]))
        print(results)
        for done in results:
            self.assertRegex(done.stdout + done.stderr, "is now raft" if done.returncode == 0
                             else f"Nothing was changed|{PASSING.pattern}")
        if all(done.returncode for done in results):
            change(nodes, earlier=results)
        self.check_serves(nodes, RAFT)
        self.assertEqual(leader.status()["replication"]["strategy_changes"], 1)

    def test_a_learner_would_get_a_vote(self):
        nodes = self.running(RAFT, 1)
        wait_until((joiner := self.joiner(nodes)).start().status, "the new node answers")
        nodes[0].kvctl("cluster", "add", joiner.id, "--address", joiner.peer_address, "--learner")
        self.refused(self.edit([*nodes, joiner.wait_ready()], LEADER_FOLLOWER), "node2 has no vote")


class ReleasedMember(RefusalFieldTest):
    strategy = LEADER_FOLLOWER

    def test_it_is_too_old(self):
        nodes = self.members(2)
        use_release(nodes[1], THIRD)
        self.refused(self.edit(self.start(nodes), NONE), "node2 is too old", "--keep", "node1")
        nodes[1].put("k")


class RaftShard(RefusalFieldTest, ShardedFieldTest):
    def test_it_is_refused(self):
        node, = self.start(self.plan_shards(1))
        self.refused(self.edit([node], LEADER_FOLLOWER), "a sharded node")
        node.put("k")


class FullDisk(SmallDisks, RefusalFieldTest):  # release check
    strategy = LEADER_FOLLOWER

    def test_it_is_refused(self):
        nodes = self.start(self.mount(self.members(3, SMALL)))
        fill(nodes[2])
        self.refused(self.edit(nodes, NONE), "node3 is not ready", "--keep", "node1")
        nodes[0].put("k")


class Access(ChangeFieldTest, SecureFieldTest):
    def test_it_needs_the_right_admin_and_is_audited(self):
        node, = self.edit([self.secure_node()], LEADER_FOLLOWER)
        self.assertEqual(step(node, "status").status, 401)
        node.headers = bearer(token("mona"))
        self.assertEqual(step(node, "prepare", id=1, leader=node.id).status, 403)
        self.assertIn("change-strategy", str(self.audit(node, event="denial", user="mona")))
        node.headers = bearer(token("root"))
        for name in ("seal", "confirm", "commit", "abort", "leave"):
            self.assertEqual([step(node, name).status, step(node, name, id=1).status], [400, 409])
        self.assertEqual(step(node, "prepare", id=1, leader=node.id).status, 200)
        for name in ("seal", "confirm", "commit", "abort"):
            self.assertEqual(step(node, name, id=1).status, 409)
        self.assertEqual((step(node, "jump", id=1).status, strategy_of(node)), (400, NONE))
        self.assertEqual(step(node, "leave", id=1).status, 200)
        wait_until(lambda: state(node)["completed"] == 1, "the node has restarted")
        self.assertRegex(str(self.audit(node, user="root")), "change-strategy.*leave")
