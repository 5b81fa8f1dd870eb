"""Each test reaches a stuck state, reads the advice, follows it, and finds a working cluster."""
import json
import signal

from cluster.only_copy_test import BOOTSTRAP, wait_for_reason
from nodes import FieldTest, kvctl, wait_until
from shards import ShardedFieldTest

PEERS = "replication.options.peers"


def report(node):
    return json.loads(node.kvctl("--output", "json", "doctor", check=False).stdout or "{}")


def finding(node, check, words=""):
    """Waits for a finding with a remedy, whose text or remedy has these words."""
    return wait_until(lambda: next(
        (one for one in report(node).get("findings", []) if one["check"].endswith(check)
         and one["remedy"] and words in one["found"] + one["remedy"]), None),
        f"doctor on {node.id} reports {check}: {words}")


def wait_healthy(node):
    wait_until(lambda: report(node).get("healthy"), f"doctor passes on {node.id}")


def restart_empty(node):
    if node.is_running():
        node.kill()
    node.wipe()
    node.config[BOOTSTRAP] = "existing"
    wait_until(node.start().status, f"{node.id} runs")


def quota(size):
    return [{"plugin": "quota", "options.prefixes": [{"prefix": "shop/", "max_size": size}]}]


def reload(node, **sections):
    node.config |= sections
    node.write_config()
    node.process.send_signal(signal.SIGHUP)


class Advice:
    def lost_cluster(self):
        nodes = self.cluster(3)
        nodes[0].put("old")
        self.check_replicas(nodes)
        for node in nodes:
            node.kill()
        kvctl("cluster", "recover", nodes[0].data)
        return nodes

    def test_old_members_return_after_a_recovery(self):
        recovered, first, second = self.lost_cluster()
        recovered.config[PEERS] = []
        recovered.start().wait_ready().put("new")
        recovered.kill()
        recovered.start().wait_ready()

        first.start()
        self.assertTrue(finding(recovered, "split", f"stop {first.id}")["warning"])
        recovered.wait_for_log(first.id)
        recovered.put("newer")
        self.assertTrue(report(recovered)["healthy"])
        finding(first, "split", "restart this node with its data directory moved aside")
        finding(first, "leader", 'follow the advice under "split"')

        wait_until(second.start().status, "the second old member runs")
        if self.strategy == "leader-follower":
            wait_until(lambda: first.kvctl("cluster", "promote", first.id, check=False)
                       .returncode == 0, "the old cluster has a leader")
        for node in (recovered, first):
            finding(node, "split", "both clusters have a leader")
            self.assertEqual(node.kvctl("doctor", check=False).returncode, 1)
        mixed = kvctl("--endpoint", f"{recovered.endpoint},{first.endpoint}", "cluster", "remove",
                      second.id, check=False)
        self.assertIn("belong to different clusters", mixed.stderr)

        second.kill()
        restart_empty(first)
        restart_empty(second)
        wait_healthy(recovered)
        wait_until(lambda: recovered.kvctl("cluster", "add", first.id, "--address",
                                           first.peer_address, check=False).returncode == 0,
                   "the emptied node is added")
        self.assertEqual(list(first.wait_ready().get_all()), ["new", "newer", "old"])

    def test_a_seed_waits_for_a_peer_that_was_not_emptied(self):
        seed, stale, empty = self.lost_cluster()
        for node in (stale, seed):
            wait_until(node.start().status, f"{node.id} runs")
        restart_empty(empty)
        wait_for_reason(seed, f"start {stale.id} with an empty data directory")
        if self.strategy == "raft":
            wait_for_reason(empty, f"restart {stale.id} with its data directory moved aside")
            self.assertNotIn("cluster replace", empty.log())
        restart_empty(stale)
        self.assertEqual([node.wait_ready().get("old") for node in self.nodes], ["v"] * 3)

    def test_a_member_runs_another_strategy_than_its_file_names(self):
        nodes = self.cluster(3)
        (kept := self.leader(nodes)).put("k")
        wait_until((kept.data / "SECTION").exists, "the section is saved")
        others = [node for node in nodes if node is not kept]
        for node in [*others, kept]:
            node.stop()
        old, self.strategy = self.strategy, ({"raft", "leader-follower"} - {self.strategy}).pop()
        for node in nodes:
            node.config.pop("replication.options.leader", None)
            self.make_member(node, nodes).config[BOOTSTRAP] = "existing"
        for node in others:
            restart_empty(node)
        kept.start()
        cause = f"the node runs {old}, but its configuration names {self.strategy}"
        self.assertFalse(finding(kept, "strategy", cause)["ok"])
        wait_for_reason(kept, cause)
        for listed in ([kept], nodes):
            for command in (["form"], ["change-strategy"], ["promote", kept.id]):
                done = kvctl("--endpoint", ",".join(node.endpoint for node in listed),
                             "--timeout", "3s", "cluster", *command, check=False)
                self.assertNotEqual(done.returncode, 0, command)
                self.assertIn(cause, done.stderr)
                self.assertIn("kvctl cluster recover DATA_DIR", done.stderr)
        kept.stop()
        kvctl("cluster", "recover", kept.data)
        kept.start()
        self.assertEqual([node.wait_ready().get("k") for node in nodes], ["v"] * 3)
        wait_healthy(kept)

    def test_members_have_different_filters(self):
        first, second = self.cluster(2)
        reload(first, filter=quota("1MiB"))
        finding(second, "differences", "send them SIGHUP")
        reload(second, filter=quota("2MiB"))
        finding(second, "differences", "1048576 on node1; 2097152 on node2")
        reload(second, filter=quota("1MiB"))
        wait_until(lambda: "differences" not in str(report(first)), "the members agree")

        # A warning on another member is still only a warning.
        reload(first, filter=quota("1KiB"))
        first.put("shop/a", "x" * 1000)
        self.assertTrue(finding(second, "node1 filter")["warning"])
        wait_healthy(second)

    def test_a_node_that_has_not_joined_does_not_look_empty(self):
        member, = self.cluster(1)
        member.put("k")
        node = self.joiner([member], {"node.backup_dir": str(self.folder / "checkpoints")})
        wait_until(node.start().status, "the node runs")
        for command in (["get", "k", "--consistency", "local"], ["scan", "--consistency", "local"],
                        ["count"], ["watch", "--prefix", "k"], ["checkpoint", "c"],
                        ["export", self.folder / "out.jsonl", "--consistency", "local"],
                        ["backup", "create", self.folder / "backups"], ["cluster", "check"]):
            done = kvctl("--endpoint", node.endpoint, "--timeout", "1s", *command, check=False)
            self.assertNotIn(done.returncode, (0, 3, 64), (command, done))
        for target in ("/v1/kv/k?consistency=local", "/v1/kv?consistency=local"):
            self.assertEqual(node.request("GET", target).status, 503)
        for command in ("DBSIZE", "GET k", "KEYS *", "RANDOMKEY"):
            self.assertRegex(node.redis(command), "^-")
        self.assertFalse(list(self.folder.glob("checkpoints/c")))
        member.kvctl("cluster", "add", node.id, "--address", node.peer_address)
        self.assertEqual(node.get("k", "local"), "v")


class Raft(Advice, FieldTest):
    strategy = "raft"

    def test_an_empty_node_starts_before_the_seed(self):
        seed, stale, empty = self.lost_cluster()
        wait_until(stale.start().status, "the old member runs")
        empty.wipe()
        self.assertEqual(empty.start().exit_code(), 78)
        empty.wait_for_log(f"restart {stale.id} with its data directory moved aside")
        restart_empty(stale)
        self.assertEqual(self.start([seed, empty])[1].get("old"), "v")


class LeaderFollower(Advice, FieldTest):
    strategy = "leader-follower"


class RaftShards(ShardedFieldTest):
    def test_doctor_examines_the_nodes_of_other_shards(self):
        first, second = self.start(self.plan_shards(2))
        wait_healthy(first)
        reload(second, **{"engine.typo": 1})
        self.assertFalse(finding(first, "of shard2 reload", "send SIGHUP again")["ok"])
        del second.config["engine.typo"]
        reload(second)
        wait_healthy(first)
