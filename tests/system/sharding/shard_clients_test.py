"""Stock Redis Cluster clients and the C++ client through a rebalance."""
import itertools
import json
import re
import subprocess
import time
from pathlib import Path

from nodes import BUILD, PATIENCE_S, SANITIZED, wait_until
from requirements import node_modules, program
from shards import ShardedFieldTest

HERE = Path(__file__).parent


class RaftStockClients(ShardedFieldTest):
    def rebalance_under(self, command, environment=None):
        """The client prints a line when it works, and checks its data when stdin ends."""
        self.shards(2, 3)
        self.add_shard()
        first = self.nodes[0]
        client = subprocess.Popen([*command, first.host, "16380"], text=True, env=environment,
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT)
        self.addCleanup(client.kill)
        # communicate() would miss the further lines that a buffered read has taken.
        greeting = client.stdout.buffer.raw.readline().decode()
        first.kvctl("shard", "rebalance")
        first.kvctl("shard", "rebalance", "--without", "shard2")
        output = greeting + client.communicate(timeout=PATIENCE_S)[0]
        self.assertEqual((client.returncode, output), (0, "running\nok\n"))

    def test_redis_py(self):
        python = "/usr/bin/python3"
        if subprocess.run([python, "-c", "import redis.cluster"], timeout=PATIENCE_S).returncode:
            self.skipTest("python3-redis is not installed")
        self.rebalance_under([python, HERE / "cluster_client.py"])

    def run_node_client(self, name):
        self.rebalance_under([program("node"), HERE / "cluster_client.js", name],
                             {"NODE_PATH": str(node_modules())})

    def test_ioredis(self):
        self.run_node_client("ioredis")

    def test_node_redis(self):
        self.run_node_client("redis")

    def test_redis_cli(self):
        first = self.shards(3)[0]
        cli = subprocess.Popen(["redis-cli", "-c", "-h", first.host, "-p", "16380"], text=True,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(cli.kill)
        check = ["redis-cli", "--cluster", "check", f"{first.host}:16380"]
        first.kvctl("shard", "rebalance", "--without", "shard2", "--no-wait")
        rounds = 0
        while self.info(first)["moves"]:
            rounds += 1
            for key in range(20):
                print(f"INCR key{key}", file=cli.stdin, flush=True)
                lines = (line for line in cli.stdout if not line.startswith("-> Redirected"))
                self.assertEqual(next(lines), f"{rounds}\n")
        cli.communicate(timeout=PATIENCE_S)
        first.kvctl("shard", "wait")
        checked = subprocess.run(check, capture_output=True, text=True, timeout=PATIENCE_S)
        self.assertEqual(checked.returncode, 0, checked.stdout)
        self.assertEqual(re.findall(r"\[(?:OK|ERR|WARNING)\] [\w ]+", checked.stdout), [
            "[OK] 20 keys in 3 masters", "[OK] All nodes agree about slots configuration",
            "[OK] All 16384 slots covered"])


class RaftAsynchronousCalls(ShardedFieldTest):  # also under TSan
    """`kvctl bench` and `kvctl import` use the asynchronous calls of the C++ client."""

    def start_kvctl(self, *arguments):
        process = subprocess.Popen(
            [BUILD / "bin/kvctl", "--endpoint", self.nodes[0].endpoint, "--timeout",
             f"{PATIENCE_S}s", *arguments], text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(process.kill)
        return process

    def test_no_call_fails_while_slots_move(self):
        one = self.shards()[0]
        bench = self.start_kvctl("--output", "json", "bench", "--seconds", "4", "--keys", "500")
        wait_until(lambda: self.contents() or bench.poll() is not None, "the load has begun")
        for to in itertools.cycle(("shard2", "shard1")):
            self.move("0-4095", to)
            if bench.poll() is not None:
                break
        output, errors = bench.communicate(timeout=PATIENCE_S)
        self.assertEqual((json.loads(output)["failures"], errors), (0, ""))
        self.assertGreater(one.metric("kvhost_shard_pause_seconds_count"), 0)

    def test_the_last_row_of_a_key_wins_while_slots_move(self):
        self.shards()
        importer = self.start_kvctl("import", "-")
        expected = {}
        rounds = itertools.count()
        for to in ("shard2", "shard1") * 2:
            self.move("0-4095", to, "--no-wait")
            begun = time.monotonic()
            while self.info(self.nodes[0])["moves"]:
                elapsed = time.monotonic() - begun
                self.assertLess(elapsed, 3 * PATIENCE_S, "the move does not end")
                if SANITIZED:
                    # The handover waits for as long as the import overloads the target.
                    time.sleep(elapsed / 10)
                number = next(rounds)
                for row in range(600):
                    key = f"key{number}-{row % 20}"
                    expected[key] = str(row)
                    print(json.dumps({"key": key, "value": str(row)}), file=importer.stdin)
        errors = importer.communicate(timeout=PATIENCE_S)[1]
        self.assertEqual(importer.returncode, 0, errors)
        self.assertEqual(self.contents(), expected)
