#!/usr/bin/env python3
"""Measures what routing costs on one shard, and how long a move pauses writes.

Run it with scripts/bench --shards. bench/README.md describes the method.
"""

import contextlib
import json
import socket
import statistics
import threading
import time
from pathlib import Path

from rounds import compare_costs, option_parser, workspace
from servers import (KEYS, TIME_LIMIT_S, Cost, Server, free_port, measure, output_of, spawn,
                     start_node, succeeds, wait_until)

MOVED_KEYS = 100_000
WRITERS = 8
TCP_PIPELINE = 64


def measure_tcp(build: Path, server: Server, test: str) -> Cost:
    """Like measure(), with the asynchronous calls of the C++ client."""
    before = server.cpu_seconds()
    report = json.loads(output_of(
        build / "bin/kvctl", "--endpoint", f"127.0.0.1:{server.ports['tcp']}", "--output", "json",
        "bench", "--seconds", "1", "--in-flight", str(TCP_PIPELINE), "--reads",
        "100" if test == "tcp get" else "0"))
    requests = report["reads"]["operations"] + report["writes"]["operations"]
    return requests / report["seconds"], (server.cpu_seconds() - before) * 1e6 / requests


def measure_routing(build: Path, rounds: int) -> None:
    print("| test | pipeline | requests/s, sharded/not | ratio (quartiles) | CPU, µs |")
    print("|---|--:|--:|---|--:|")
    service = 'service = [{ plugin = "sharding", options = { cluster = "c", shard = "s" } }]'
    with workspace(build) as (stack, work):
        servers: list[Server] = []
        for name, options in (("sharded", service), ("plain", "")):
            listen = f"127.0.0.1:{free_port()}"
            raft = f'replication = {{ plugin = "raft", options.listen = "{listen}" }}'
            servers.append(start_node(stack, build, work / name, f"{raft}\n{options}"))
            measure(servers[-1], "set", 64, 5 * KEYS)
        for test, pipeline in (("get", 1), ("get", 16), ("set", 1), ("set", 16)):
            requests = 30_000 if pipeline == 1 else 200_000
            compare_costs(f"{test.upper()} | {pipeline}", servers,
                          lambda server: measure(server, test, pipeline, requests), rounds)
        for test in ("tcp get", "tcp put"):
            compare_costs(f"{test.upper()} | {TCP_PIPELINE}", servers,
                          lambda server: measure_tcp(build, server, test), rounds)


class Writer(threading.Thread):
    """Increments one key, follows redirects, and records how long each increment took."""

    def __init__(self, address: str, key: str) -> None:
        super().__init__(daemon=True)
        self.address, self.key = address, key
        self.longest_s = 0.0
        self.failures = 0
        self.is_over = False

    def run(self) -> None:
        began = time.monotonic()
        while not self.is_over:
            host, port = self.address.rsplit(":", 1)
            with socket.create_connection((host, int(port)), TIME_LIMIT_S) as connection:
                while not self.is_over:
                    connection.sendall(f"INCR {self.key}\r\n".encode())
                    reply = connection.recv(4096).decode()
                    if reply.startswith("-MOVED"):
                        self.address = reply.split()[2]
                        break
                    self.failures += not reply.startswith(":")
                    self.longest_s = max(self.longest_s, time.monotonic() - began)
                    began = time.monotonic()


def longest_ms(writers: list[Writer]) -> float:
    """The slowest write since the last call."""
    longest = max(writer.longest_s for writer in writers)
    for writer in writers:
        writer.longest_s = 0
    return 1000 * longest


def start_shards(stack: contextlib.ExitStack, build: Path, work: Path) -> list[dict[str, str]]:
    nodes: list[dict[str, str]] = json.loads(output_of(
        build / "bin/kvctl", "--output", "json", "init", work / "cluster", "--shards", "2",
        "--nodes", "3", "--no-security", "--base-port", "24000"))["nodes"]
    for node in nodes:
        spawn(stack, build / "bin/kvhost", "--config", node["config"])
    wait_until(lambda: all(succeeds(build / "bin/kvctl", "--endpoint", node["tcp"], "health")
                           for node in nodes), "the cluster has formed")
    return nodes


def measure_moves(build: Path, rounds: int) -> None:
    with workspace(build) as (stack, work):
        first = start_shards(stack, build, work)[0]
        kvctl: list[str | Path] = [build / "bin/kvctl", "--endpoint", first["tcp"]]
        (work / "rows").write_text(
            json.dumps([{"key": f"key:{i}", "value": f"{i:0100}"} for i in range(MOVED_KEYS)]))
        output_of(*kvctl, "import", work / "rows")
        output_of(*kvctl, "shard", "move", "--slots", "0-16383", "--to", "shard1")
        writers = [Writer(first["resp"], f"counter{i}") for i in range(WRITERS)]
        for writer in writers:
            writer.start()
        quiet, moving, seconds = [], [], []
        for number in range(rounds):
            longest_ms(writers)
            time.sleep(1)
            quiet.append(longest_ms(writers))
            began = time.monotonic()
            target = f"shard{2 - number % 2}"
            output_of(*kvctl, "shard", "move", "--slots", "0-16383", "--to", target)
            seconds.append(time.monotonic() - began)
            moving.append(longest_ms(writers))
        for writer in writers:
            writer.is_over = True
            writer.join(TIME_LIMIT_S)
    print("\n| slowest write, ms | median of the rounds | worst round |\n|---|--:|--:|")
    for title, times in (("during a move", moving), ("in one second without a move", quiet)):
        print(f"| {title} | {statistics.median(times):.0f} | {max(times):.0f} |")
    print(f"\nA move took {statistics.median(seconds):.1f} s, and "
          f"{sum(writer.failures for writer in writers)} writes failed.")


def main() -> None:
    arguments = option_parser(__doc__, rounds=15).parse_args()
    measure_routing(arguments.build, arguments.rounds)
    measure_moves(arguments.build, arguments.rounds)


if __name__ == "__main__":
    main()
