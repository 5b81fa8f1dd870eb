"""A node of another cluster has the id and the address of a member that is down."""
from nodes import FieldTest, kvctl, wait_until


class OtherCluster:
    def replace_member(self, strategy, cluster_id):
        """Returns the leader, and the only node of another cluster in a follower's place."""
        nodes = self.cluster(3)
        leader = self.leader(nodes)
        leader.put("k", "ours")
        self.check_replicas([leader])
        stranger = next(node for node in nodes if node is not leader)
        stranger.kill()
        stranger.wipe()
        stranger.config.pop("replication.options.leader", None)
        stranger.config |= {"replication.plugin": strategy,
                            "replication.options.cluster_id": cluster_id,
                            "replication.options.listen": f"{stranger.host}:20002",
                            "replication.options.peers": []}
        if strategy == "leader-follower":
            stranger.config["replication.options.leader"] = stranger.id
        stranger.start().wait_ready().put("k", "theirs")
        return leader, stranger

    def check_is_no_member(self, leader, stranger):
        check = leader.kvctl("cluster", "check", check=False)
        self.assertRegex(check.stdout, f"{stranger.id} .*a node of another cluster")
        self.assertEqual(check.returncode, 7, check.stderr)
        self.assertRegex(leader.kvctl("cluster", "status", check=False).stdout,
                         f"{stranger.id} .*a node of another cluster")
        listed = ("--endpoint", f"{leader.endpoint},{stranger.endpoint}")
        for command in ("check", f"remove {stranger.id}", f"transfer-leader {stranger.id}",
                        f"promote {stranger.id}", f"add node4 --address {stranger.peer_address}",
                        f"replace {stranger.id} --address {stranger.peer_address}"):
            with self.subTest(command):
                done = kvctl(*listed, "cluster", *command.split(), check=False)
                self.assertIn("belong to different clusters", done.stderr)
                self.assertEqual(done.returncode, 1)
        self.assertIn("belong to different clusters", kvctl(*listed, "cluster", "status").stderr)
        self.assertRegex(kvctl(*listed, "doctor", check=False).stdout,
                         r"\?\? +endpoints .* belong to different clusters")
        leader.kvctl("cluster", "remove", stranger.id)
        wait_until(lambda: stranger.id not in leader.kvctl("cluster", "status").stdout,
                   "the member is removed from its own cluster")

    def test_another_cluster_id(self):
        self.check_is_no_member(*self.replace_member(self.strategy, "other"))


class Raft(OtherCluster, FieldTest):
    strategy = "raft"

    def test_another_strategy(self):
        self.check_is_no_member(*self.replace_member("leader-follower", "field"))


class LeaderFollower(OtherCluster, FieldTest):
    strategy = "leader-follower"
