"""A learner at another site, behind a slow link: the procedures of docs/operating/STANDBY.md."""
import itertools
import json
import sys
import threading
from pathlib import Path

from nodes import FieldTest, kvctl, wait_until
from shards import ShardedFieldTest

sys.path.append(str(Path(__file__).parents[3] / "bench"))
from wan_link import WanLink  # noqa: E402

PEERS, CLUSTER_ID = "replication.options.peers", "replication.options.cluster_id"


class Raft(FieldTest):
    strategy = "raft"

    def setUp(self):
        super().setUp()
        self.link = WanLink()
        self.link.delay_s = 0.1
        self.addCleanup(self.link.close)
        self.voters = self.cluster(3)
        self.voters[0].put("before")
        far = {node.id: self.link.relay((node.host, 20002), (node.host, 20001))
               for node in [*self.voters, self.joiner(self.voters)]}
        self.standby = self.nodes[3]
        address = self.standby.config["replication.options.address"] = far.pop(self.standby.id)
        self.standby.config[PEERS] = [{"id": id, "address": at} for id, at in far.items()]
        wait_until(self.standby.start().status, "the standby runs")
        self.add(self.voters[0], self.standby.id, "--address", address, "--learner")
        self.standby.wait_ready()

    def add(self, member, *arguments):
        wait_until(lambda: (done := member.kvctl("cluster", "add", *arguments, check=False))
                   .returncode == 0 or "already a member" in done.stderr, "the node is added")

    def lag(self):
        return self.leader(self.voters).metric(
            f'kvhost_replication_peer_lag_entries{{peer="{self.standby.id}"}}')

    def test_the_voters_do_not_need_it(self):
        self.link.is_up.clear()
        for number in range(20):
            self.voters[0].put(f"k{number}")
        wait_until(lambda: (self.lag() or 0) >= 20, "the lag shows")
        # Two of three voters are a quorum, also after a restart of all of them.
        for node in self.voters:
            node.kill()
        self.start(self.voters[:2])[0].put("alone", ttl=3600)
        self.assertIsNone(self.standby.get("k0", "local"))
        self.link.is_up.set()
        wait_until(lambda: self.standby.get("alone", "local") == "v", "the standby catches up")
        wait_until(lambda: self.lag() == 0, "the lag has gone")

    def test_advice_about_it_can_be_followed(self):
        leader, standby = self.leader(self.voters), self.standby
        dead = next(node for node in self.voters if node is not leader)
        dead.kill()
        address = standby.config["replication.options.address"]
        self.assertIn("never gets a vote", leader.kvctl(
            "cluster", "replace", dead.id, "--with", standby.id, "--address", address,
            check=False).stderr)
        standby.kill()
        standby.wipe()
        self.assertEqual(standby.start().exit_code(), 78)
        standby.wait_for_log(f"kvctl cluster remove {standby.id}")
        leader.kvctl("cluster", "remove", standby.id)
        wait_until(standby.start().status, "the empty standby runs")
        # A refused recovery leaves it empty.
        standby.stop()
        self.assertIn("never joined", kvctl("cluster", "recover", standby.data, check=False).stderr)
        wait_until(standby.start().status, "the empty standby runs")
        self.add(leader, standby.id, "--address", address, "--learner")
        self.assertEqual(standby.get("before", "local"), "v")

    def test_it_is_no_rival_of_a_recovered_voter(self):
        for node in self.voters:
            node.kill()
        self.link.is_up.clear()
        kvctl("cluster", "recover", (recovered := self.voters[0]).data)
        recovered.config[PEERS] = []
        recovered.start().wait_ready()
        self.link.is_up.set()
        wait_until(lambda: recovered.status()["replication"]["status"].get("rivals") ==
                   [{"id": self.standby.id, "has_leader": False}], "the standby has no leader")

    def test_a_failover_keeps_a_prefix_and_the_site_moves_back(self):
        versions, stop = [], threading.Event()

        def write():
            for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                versions.append(self.voters[0].put(f"k{number:06}"))
        (writer := threading.Thread(target=write)).start()
        try:
            wait_until(lambda: self.standby.get("k000020", "local"), "the standby follows")
            self.link.is_up.clear()
            count = len(versions)
            wait_until(lambda: len(versions) > count + 20, "the old site continues")
        finally:
            stop.set()
            writer.join()
        for node in self.voters:
            node.kill()

        standby = self.standby
        standby.stop()
        kvctl("cluster", "recover", standby.data)
        standby.config[PEERS] = []
        del standby.config["replication.options.address"]
        keys = [key for key in standby.start().wait_ready().get_all() if key != "before"]
        self.assertTrue(20 < len(keys) < len(versions))
        self.assertEqual(keys, [f"k{number:06}" for number in range(len(keys))])
        self.assertGreater(standby.put("after"), max(versions))

        for node in self.voters:
            node.wipe()
            node.config["replication.options.bootstrap"] = "existing"
            self.make_member(node, self.nodes)
            wait_until(node.start().status, "the empty node runs")
            self.add(standby, node.id, "--address", node.peer_address)
            wait_until(lambda: node.status()["replication"]["status"]["role"] == "follower",
                       f"{node.id} votes")
        self.make_leader(self.voters[0], self.nodes)
        self.voters[0].kvctl("cluster", "remove", standby.id)
        standby.stop()
        standby.wipe()
        wait_until(self.make_member(standby, self.voters).start().status, "the standby runs")
        self.add(self.voters[0], standby.id, "--address", standby.peer_address, "--learner")
        self.assertEqual(standby.wait_ready().get("after", "local"), "v")
        self.check_replicas(self.nodes)
        wait_until(lambda: json.loads(standby.kvctl("--output", "json", "doctor", check=False)
                                      .stdout)["healthy"], "doctor passes")


class RaftShard(ShardedFieldTest):
    def test_the_map_does_not_list_a_standby(self):
        node, = self.start(self.plan_shards(1))
        service = [{"plugin": "sharding", "options": {"cluster": "field", "shard": "shard1"}}]
        standby, voter = (self.joiner([node], {"service": service}) for _ in range(2))
        for new, options in ((standby, ["--learner"]), (voter, [])):
            new.config[CLUSTER_ID] = node.config[CLUSTER_ID]
            wait_until(new.start().status, "the new node runs")
            node.kvctl("cluster", "add", new.id, "--address", new.peer_address, *options)
            new.wait_ready()
        listed = wait_until(lambda: voter.endpoint in (
            text := node.kvctl("--output", "json", "shard", "status").stdout) and text,
            "the map lists the later voter")
        self.assertNotIn(standby.endpoint, listed)
