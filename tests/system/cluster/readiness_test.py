"""A member is ready only when it has caught up, so a rolling restart keeps the quorum."""
import http.client
import time

from disk.full_disk_test import noise
from nodes import PATIENCE_S, FieldTest, wait_until


def snapshots_received(node):
    return node.status()["replication"]["status"]["snapshots_received"]


class CatchingUp:
    def restart_behind(self, config):
        """Returns a member that has missed many writes, as it first becomes ready."""
        nodes = self.cluster(3, config)
        late = next(node for node in nodes if node is not self.leader(nodes))
        late.put("early")
        late.stop()
        leader = self.leader(nodes)
        for number in range(60):
            leader.put(f"key{number}", noise(number))
            if config and number % 10 == 9:
                leader.kvctl("flush")
        if config:
            wait_until(lambda: leader.status()["replication"]["status"]["first_index"] > 15,
                       "the log has lost entries that the member needs")
        goal = leader.status()["replication"]["applied_index"]
        late.start()
        # Without a pause between the probes, even a short false answer is seen.
        deadline = time.monotonic() + PATIENCE_S
        while time.monotonic() < deadline:
            try:
                answer = late.request("GET", "/v1/ready?verbose").body
            except (OSError, http.client.HTTPException):
                time.sleep(0.01)
                continue
            if answer["ready"] or answer.get("ready_for_reads"):
                break
        self.assertGreaterEqual(late.status()["replication"]["applied_index"], goal)
        return late.wait_ready()

    def test_a_member_that_receives_the_log(self):
        self.assertEqual(snapshots_received(self.restart_behind({})), 0)

    def test_a_member_that_copies_a_checkpoint(self):
        late = self.restart_behind(self.short_log)
        # The member serves the installed state before its strategy counts the checkpoint.
        wait_until(lambda: snapshots_received(late) > 0, "it has counted a checkpoint")

    def test_a_member_without_a_quorum_is_not_ready_for_reads(self):
        nodes = self.cluster(4)
        leader = self.leader(nodes)
        second, *lost = (node for node in nodes if node is not leader)
        self.assertEqual(second.request("GET", "/v1/ready?for=read").status, 400)
        for node in lost:
            node.kill()
        wait_until(lambda: second.request("GET", "/v1/ready?for=reads").status == 503,
                   "the probe fails")
        self.assertEqual(second.kvctl("health", "--reads", check=False).returncode, 1)


class Raft(CatchingUp, FieldTest):
    strategy = "raft"
    short_log = {"replication.options.log_retention": "1MiB"}


class LeaderFollower(CatchingUp, FieldTest):
    strategy = "leader-follower"
    short_log = Raft.short_log | {"replication.options.retain_log_max": "1MiB"}
