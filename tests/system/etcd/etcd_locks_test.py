"""The locks and elections of etcd's clients have one holder at a time."""
import signal
import unittest

from etcd_api import ETCD, EtcdFieldTest
from nodes import BUILD, PATIENCE_S, Node, wait_until
from programs import Program
from requirements import program

GO_CLIENT = BUILD / "tests/support/etcd_client"


class Contention:
    def wait_for_turns(self, contenders):
        def turns():
            lines = contenders.output().splitlines()
            return lines.count("mutex"), lines.count("election")
        before = turns()
        contenders.wait_until(lambda: all(now >= then + 6 for now, then in zip(turns(), before)),
                              "both recipes have had further holders", 2 * PATIENCE_S)

    def test_a_mutex_and_an_election_survive_killed_and_paused_leaders(self):
        if not GO_CLIENT.exists():
            raise unittest.SkipTest("this build has no Go client of etcd")
        nodes = self.cluster(3)
        for node in nodes:
            self.wait_healthy(node.settle())  # Leases need the feature level to have risen.
        contenders = Program(self, GO_CLIENT, "contend", *(f"{node.host}:{ETCD}" for node in nodes))
        self.wait_for_turns(contenders)
        for stop in (Node.kill, Node.pause, Node.kill):
            old, _ = self.replace_leader(nodes, stop)
            self.wait_for_turns(contenders)
            if stop is Node.pause:
                old.process.send_signal(signal.SIGCONT)
            else:
                old.start()
            old.wait_ready()
            self.wait_for_turns(contenders)
        contenders.process.terminate()
        self.assertIn("done", contenders.finish().splitlines())
        self.assertEqual(sorted(nodes[0].get_all()), ["turns/election", "turns/mutex"])
        self.check_replicas(nodes)


class Raft(Contention, EtcdFieldTest):
    strategy = "raft"


class LeaderFollower(Contention, EtcdFieldTest):
    strategy = "leader-follower"


class BothTools(EtcdFieldTest):
    def test_etcdctl_and_kvctl_wait_for_each_other_in_the_order_of_arrival(self):
        node, _ = self.serve()
        tools = [[program("etcdctl"), f"--endpoints={node.host}:{ETCD}"],
                 [BUILD / "bin/kvctl", "--endpoint", node.endpoint]]
        log, holders = self.folder / "log", []
        for number in range(4):
            script = (f"mkdir inside && echo {number} >> log && "
                      f"until [ -e go{number} ]; do sleep 0.05; done && rmdir inside")
            holders.append(Program(self, *tools[number % 2], "lock", "job", "--ttl", 600, "--",
                                   "sh", "-c", script))
            holders[-1].wait_until(lambda: len(node.get_all()) == number + 1, "it has queued")
        for number, holder in enumerate(holders):
            wait_until(lambda: str(number) in log.read_text(), f"{number} holds the lock")
            self.assertEqual(log.read_text().split(), [str(one) for one in range(number + 1)])
            self.assertEqual({one.process.poll() for one in holders[number:]}, {None})
            (self.folder / f"go{number}").touch()
            holder.finish()
        self.assertEqual(node.get_all(), {})
