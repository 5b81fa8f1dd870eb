"""The manual waits for a new member's role `follower`, so only a member that votes may show it."""
from nodes import FieldTest, wait_until


def shown_role(node):
    rows = node.kvctl("--timeout", "2s", "cluster", "status", check=False).stdout.splitlines()
    return next((row.split()[2] for row in rows if row.startswith(node.endpoint)), None)


class LeaderFollower(FieldTest):
    strategy = "leader-follower"

    def test_a_node_is_a_learner_until_it_votes(self):
        nodes = self.cluster(1)
        joiner = self.joiner(nodes).start()
        self.assertEqual(wait_until(lambda: shown_role(joiner), "it answers"), "learner")
        nodes[0].kvctl("cluster", "add", joiner.id, "--address", joiner.peer_address)
        wait_until(lambda: shown_role(joiner) == "follower", "it is a follower")


class Raft(LeaderFollower):
    strategy = "raft"
