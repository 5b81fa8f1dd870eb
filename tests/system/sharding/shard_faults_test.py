"""Moves under kills, pauses and partitions, with a history that must be linearizable."""
import contextlib
import http.client
import itertools
import json
import random
import signal
import subprocess
import threading
import time

from nodes import BUILD, PATIENCE_S, wait_until
from secure import Http, RedisError
from shards import ClusterClient, ShardedFieldTest, key_in

MOVING_SLOTS = "0-4095,16383"
KEYS = [key_in(0), key_in(1, 4095), key_in(16383), key_in(4096, 8191), key_in(8192, 16382)]
COUNTER = key_in(0, 4095, "counter")
# The first copy after the seal is the one during the freeze.
STEPS = [{"op": op, "after": after, "holds_reply": holds_reply}
         for op, after in (("import", None), ("copy", None), ("seal", None), ("copy", "seal"),
                           ("activate", None))
         for holds_reply in (False, True)]


class Workload:
    """Clients of a few registers, and one that repeats each increment until it is acknowledged."""

    def __init__(self, nodes):
        self.nodes = nodes
        self.history = []
        self.sums = []
        self.is_over = threading.Event()
        self.threads = [threading.Thread(target=self.use_registers, args=[number], daemon=True)
                        for number in range(4)] + [threading.Thread(target=self.count, daemon=True)]
        for thread in self.threads:
            thread.start()

    def use_registers(self, number):
        choose = random.Random(number).choice
        nodes = self.nodes[number:] + self.nodes[:number]
        with contextlib.closing(ClusterClient(nodes, 1)) as redis:
            for serial in itertools.count():
                key, value, is_write = choose(KEYS), f"{number}.{serial}", choose((False, True))
                begin = time.monotonic_ns()
                reply = redis("SET", key, value) if is_write else redis("GET", key)
                end = 0 if isinstance(reply, RedisError) else time.monotonic_ns()
                if is_write and not reply.startswith("CLUSTERDOWN"):
                    self.history.append(f"put {key} {value} {begin} {end}")
                elif not is_write and end:
                    self.history.append(f"get {key} {reply or '-'} {begin} {end}")
                if self.is_over.wait(0.002):
                    return

    def count(self):
        nodes = itertools.cycle(self.nodes)
        node = next(nodes)
        while True:
            with contextlib.suppress(OSError, http.client.HTTPException), \
                    contextlib.closing(Http(node.host)) as client:
                client.connection.timeout = 1
                reply = client("POST", f"/v1/kv/{COUNTER}/incr",
                               {"Idempotency-Key": str(len(self.sums))})
                if reply.status == 200:
                    self.sums.append(json.loads(reply.body)["value"])
                    if self.is_over.wait(0.002):
                        return
                    continue
            node = next(nodes)

    def finish(self):
        self.is_over.set()
        for thread in self.threads:
            thread.join(PATIENCE_S)
            assert not thread.is_alive(), "a client gets no answer"
        checked = subprocess.run([BUILD / "tests/system/harness/kvhost_check_history"], text=True,
                                 input="\n".join(self.history), capture_output=True,
                                 timeout=2 * PATIENCE_S)
        assert checked.returncode == 0, checked.stdout[:5000]
        assert self.sums == list(range(1, len(self.sums) + 1)), "an increment was lost or repeated"
        assert len(self.history) > 500 and len(self.sums) > 20, "the clients got too little done"


class Faults:
    """Moves slots back and forth. Each move meets `disturb` at another step."""

    def disturb(self, trap, source, target):
        raise NotImplementedError

    def test_a_fault_at_every_step(self):
        self.shards(2, 3)
        values = self.load({f"key{i}": "v" for i in range(1000)})
        self.move(MOVING_SLOTS, "shard1")
        workload = Workload(self.nodes)
        self.addCleanup(workload.is_over.set)
        # Each step is tried in turn. The direction changes so that both groups have both roles.
        for number, step in enumerate(STEPS):
            source, target = self.groups if number % 2 == 0 else reversed(self.groups)
            to = self.info(target[0])["shard"]
            trap = self.network.set_trap(**step)
            wait_until(lambda: self.move(MOVING_SLOTS, to, "--no-wait", check=False).returncode == 0
                       or trap.caught.is_set(), "the move has started")
            trap.wait()
            self.disturb(trap, source, target)
            for node in self.nodes:
                node.wait_ready()
            self.wait_for_moves(self.nodes)
            wait_until(lambda: all(self.slots(node)[to][0][0] == 0 for node in self.nodes),
                       f"the slots have moved after {step}")
        workload.finish()
        contents = self.contents()
        self.assertEqual(contents.pop(COUNTER), str(len(workload.sums)))
        self.assertEqual({key: contents[key] for key in contents if key not in KEYS}, values)
        for group in self.groups:
            self.check_replicas(group)

    def finish_without(self, node):
        others = [other for other in self.nodes if other is not node]
        self.wait_for_moves(others)


class RaftSourceKilled(Faults, ShardedFieldTest):
    """The source's leader runs the mover."""

    def disturb(self, trap, source, target):
        victim = self.leader(source)
        victim.kill()
        trap.release()
        self.leader(source)
        victim.start()


class RaftTargetKilled(Faults, ShardedFieldTest):
    def disturb(self, trap, source, target):
        victim = self.leader(target)
        victim.kill()
        trap.release()
        self.leader(target)
        victim.start()


class RaftMoverPaused(Faults, ShardedFieldTest):
    """Another node finishes the move. Then the old mover wakes, and its last message arrives."""

    def disturb(self, trap, source, target):
        victim = self.leader(source)
        victim.pause()
        self.network.trap = None  # for the messages of the next mover
        self.finish_without(victim)
        trap.release()
        victim.process.send_signal(signal.SIGCONT)


class RaftPartitions(Faults, ShardedFieldTest):
    """A leader loses its group but keeps its clients. The source's can still reach the target."""
    relays_raft = True
    victims = itertools.cycle((0, 0, 1, 0, 1, 1))

    def disturb(self, trap, source, target):
        victim = self.leader((source, target)[next(self.victims)])
        self.network.set_cut([victim])
        trap.release()
        self.finish_without(victim)
        self.network.set_cut([])


class RaftEverythingKilled(ShardedFieldTest):
    def test_a_move_resumes_after_all_nodes_have_crashed(self):
        one, two = self.shards()
        values = self.load({f"key{i}": "v" * 100 for i in range(2000)})
        for number, step in enumerate(STEPS):
            trap = self.network.set_trap(**step)
            self.move("0-4095", f"shard{2 - number % 2}", "--no-wait")
            trap.wait()
            for node in self.nodes:
                node.kill()
            trap.release()
            self.start(self.nodes)
            # A node that still replays its log may not show the move yet.
            wait_until(lambda: self.slots()[f"shard{2 - number % 2}"][0][0] == 0,
                       f"the slots have moved after {step}")
            self.wait_for_moves(self.nodes)
            self.assertEqual(self.contents(), values, step)
