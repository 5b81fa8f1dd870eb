"""Every pair of strategies, and what continues across the change."""
import contextlib
import itertools
import json
import os
import pty
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from changes import (EXAMPLE, LEADER_FOLLOWER, NONE, OTHER, RAFT, ChangeFieldTest, change,
                     strategy_of)
from history.watch_test import Stream
from leases.lease_test import grant
from nodes import BUILD, PATIENCE_S, kvctl, wait_until


def increment(node, request_id):
    reply = node.write("POST", "/v1/batch", '{"ops": [{"op": "incr", "key": "n", "by": 1}]}',
                       {"Idempotency-Key": request_id})
    return reply.body["version"]


class PairFieldTest(ChangeFieldTest):
    def check_change(self, nodes, strategy, keep=None):
        kept = [keep] if keep else nodes
        first, request_id = kept[0], os.urandom(8).hex()
        lease = grant(first, 3600)
        first.put("leased", lease=lease)
        first.put("expiring", ttl=3600)
        version, data = increment(first, request_id), first.get_all()
        before, installed = first.status(), self.installed_checkpoints()
        watches = [Stream(self, node, "prefix=after") for node in kept]

        self.edit(nodes, strategy)
        done = change(nodes[:1], *(["--keep", keep.id] if keep else []))
        self.assertNotIn("[y/N]", done.stderr)
        for node in kept:
            self.assertTrue(node.is_running())
            status = node.status()
            self.assertEqual(status["replication"]["strategy"], strategy)
            self.assertEqual(status["replication"]["strategy_changes"],
                             before["replication"].get("strategy_changes", 0) + 1)
            self.assertEqual(status["database"], before["database"])
            self.assertEqual(increment(node, request_id), version)
            self.assertEqual(node.get_all(), data)
            self.assertEqual((node.data / RAFT).exists(), strategy == RAFT)
            self.assertFalse((node.data / "CHANGE").exists())
        self.assertTrue(3000 < int(first.redis("TTL expiring")[1:]) <= 3600)
        later = first.put("after")
        self.assertTrue(version < later < version + 1000)
        # These nodes keep no history on disk, and each watch moves to another member.
        for watch, node in zip(watches, kept[1:] + kept[:1]):
            if watch.end() == "draining":  # or else the watch has ended during a long election
                resumed = Stream(self, node, f"prefix=after&from={watch.version}")
                self.assertEqual((resumed.reply.status, resumed.keys(1)), (200, ["after"]))
        self.assertEqual(first.write("POST", f"/v1/leases/{lease}/renew").status, 200)
        first.write("DELETE", f"/v1/leases/{lease}")
        wait_until(lambda: first.get("leased") is None, "the lease's key is deleted")
        self.check_serves(kept, strategy)
        self.assertEqual(self.installed_checkpoints(), installed)

    def check_survives_a_crash(self, nodes):
        data = nodes[0].get_all()
        for node in nodes:
            node.kill()
        self.assertEqual(self.start(nodes)[0].get_all(), data)


class SoleNodeWithRaft(PairFieldTest):
    def test_all_pairs(self):
        names = [NONE, RAFT, LEADER_FOLLOWER, EXAMPLE]
        tour = [names[int(digit)] for digit in "0102031213230"]
        self.assertCountEqual(zip(tour, tour[1:]), itertools.permutations(names, 2))
        nodes = self.running(NONE, 1)
        for strategy in tour[1:]:
            self.check_change(nodes, strategy)
        self.check_survives_a_crash(nodes)

    def test_a_watch_resumes_although_clients_keep_writing(self):
        node, = self.running(NONE, 1)
        is_done = threading.Event()

        def write():
            while not is_done.wait(0.01):
                with contextlib.suppress(OSError):
                    node.redis("\r\n".join(["INCRBYFLOAT other 1"] * 20))
        with ThreadPoolExecutor() as pool, contextlib.ExitStack() as stack:
            stack.callback(is_done.set)
            for _ in range(3):
                pool.submit(write)
            for strategy in (EXAMPLE, LEADER_FOLLOWER, NONE, EXAMPLE, NONE):
                watch = Stream(self, node, "prefix=after")
                change(self.edit([node], strategy))
                node.put("after")
                self.assertEqual(watch.end(), "draining")
                resumed = Stream(self, node, f"prefix=after&from={watch.version}")
                self.assertEqual(resumed.reply.status, 200)
                self.assertEqual(resumed.keys(1), ["after"])

    def test_a_standalone_node_grows(self):
        for strategy in OTHER:
            change(nodes := self.edit(self.running(NONE, 1), strategy))
            wait_until((joiner := self.joiner(nodes)).start().status, "the new node answers")
            nodes[0].kvctl("cluster", "add", joiner.id, "--address", joiner.peer_address)
            self.check_serves([*nodes, joiner], strategy)
            self.assertEqual(joiner.status()["replication"]["strategy_changes"], 1)


class ThreeMembersWithRaft(PairFieldTest):
    def test_both_directions(self):
        nodes = self.running(LEADER_FOLLOWER, 3)
        for strategy in (RAFT, LEADER_FOLLOWER):
            self.check_change(nodes, strategy)
            self.check_survives_a_crash(nodes)

    def test_one_member_is_kept(self):
        for (old, new), index in zip(itertools.product(OTHER, (NONE, EXAMPLE)), (0, 1, 2, 0)):
            nodes = self.running(old, 3)
            self.check_change(nodes, new, keep=nodes[index])
            nodes.pop(index).stop()
            self.assertEqual([node.exit_code() for node in nodes], [0, 0])
            self.assertEqual(nodes[0].start().exit_code(), 78)
            nodes[0].wait_for_log("this node has retired")
        kvctl("cluster", "recover", nodes[0].data)
        self.assertEqual(nodes[0].start().wait_ready().get("kept"), "v")


class OddClustersWithRaft(PairFieldTest):  # release check
    def test_small_quorums_and_skewed_clocks(self):
        nodes = self.configure([self.node() for _ in range(3)], LEADER_FOLLOWER, write_quorum=1,
                               read_quorum=3)
        for node, seconds in zip(nodes, (0, 20, -20)):
            node.shift_clock(seconds)
        self.start(nodes)[0].put("kept")
        self.check_change(nodes, RAFT)
        self.check_change(nodes, LEADER_FOLLOWER)


class Process(ChangeFieldTest):
    def test_it_keeps_its_arguments_and_notifies_its_service_manager(self):
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(manager.close)
        manager.bind(str(self.folder / "notify"))
        manager.settimeout(PATIENCE_S)

        def next_state():
            while (message := manager.recv(100).decode()).startswith("EXTEND"):
                pass
            return message.split()[0]
        node = self.node()
        node.environment["NOTIFY_SOCKET"] = manager.getsockname()
        node.launch("--config", node.write_config().name, "--set", "node.data_dir=other data",
                    cwd=self.folder).wait_ready().put("kept")
        self.assertEqual(next_state(), "READY=1")
        done = change(self.edit([node], LEADER_FOLLOWER), "--output", "json")
        self.assertEqual(json.loads(done.stdout),
                         {"strategy": LEADER_FOLLOWER, "members": [node.id], "retired": []})
        self.assertEqual([next_state(), next_state()], ["RELOADING=1", "READY=1"])
        self.check_serves([node], LEADER_FOLLOWER)
        node.stop()
        self.assertEqual(next_state(), "STOPPING=1")

    def test_a_terminal_is_asked(self):
        node, = self.edit(self.running(NONE, 1), LEADER_FOLLOWER)
        for answer, code, strategy in ((b"n\n", 1, NONE), (b"y\n", 0, LEADER_FOLLOWER)):
            ends = pty.openpty()
            for end in ends:
                self.addCleanup(os.close, end)
            os.write(ends[0], answer)
            done = subprocess.run(
                [BUILD / "bin/kvctl", "--endpoint", node.endpoint, "cluster", "change-strategy"],
                stdin=ends[1], capture_output=True, text=True, timeout=2 * PATIENCE_S)
            self.assertIn("Change node1 from none to leader-follower?", done.stderr)
            self.assertEqual((done.returncode, strategy_of(node)), (code, strategy), done.stderr)
