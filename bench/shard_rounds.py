#!/usr/bin/env python3
"""Measures what routing costs on one shard, and how long a move pauses writes.

Run it with scripts/bench --shards. bench/README.md describes the method.
"""

import argparse
import contextlib
import json
import socket
import statistics
import subprocess
import tempfile
import threading
import time
from pathlib import Path

from security_rounds import KEYS, TIME_LIMIT_S, Server, free_port, measure, output_of
from watch_rounds import start_node

MOVED_KEYS = 100_000
WRITERS = 8
TCP_PIPELINE = 64


def measure_tcp(build: Path, server: Server, port: int, test: str) -> tuple[float, float]:
    """Like measure(), with the asynchronous calls of the C++ client."""
    before = server.cpu_seconds()
    report = json.loads(output_of(
        build / "bin/kvctl", "--endpoint", f"127.0.0.1:{port}", "--output", "json", "bench",
        "--seconds", "1", "--in-flight", str(TCP_PIPELINE), "--reads",
        "100" if test == "tcp get" else "0"))
    requests = report["reads"]["operations"] + report["writes"]["operations"]
    return requests / report["seconds"], (server.cpu_seconds() - before) * 1e6 / requests


def measure_routing(build: Path, work: Path, rounds: int) -> None:
    print("| test | pipeline | requests/s, sharded/not | ratio (quartiles) | CPU, µs |")
    print("|---|--:|--:|---|--:|")
    service = 'service = [{ plugin = "sharding", options = { cluster = "c", shard = "s" } }]'
    with contextlib.ExitStack() as stack:
        servers: list[Server] = []
        tcp_ports: dict[str, int] = {}
        for name, options in (("sharded", service), ("plain", "")):
            listen = f"127.0.0.1:{free_port()}"
            raft = f'replication = {{ plugin = "raft", options.listen = "{listen}" }}'
            server, ports = start_node(stack, build, work / name, f"{raft}\n{options}")
            servers.append(server)
            tcp_ports[name] = ports["tcp"]
            measure(servers[-1], "set", 64, 5 * KEYS)
        for test, pipeline in (("get", 1), ("get", 16), ("set", 1), ("set", 16),
                               ("tcp get", TCP_PIPELINE), ("tcp put", TCP_PIPELINE)):
            results: dict[str, list[tuple[float, float]]] = {"sharded": [], "plain": []}
            for number in range(rounds):
                for server in servers[::-1] if number % 2 else servers:
                    requests = 30_000 if pipeline == 1 else 200_000
                    results[server.name].append(
                        measure_tcp(build, server, tcp_ports[server.name], test)
                        if test.startswith("tcp") else measure(server, test, pipeline, requests))
            low, middle, high = statistics.quantiles(
                ours[0] / other[0] for ours, other in zip(*results.values()))
            rates, cpu = ([statistics.median(one[column] for one in each)
                           for each in results.values()] for column in (0, 1))
            print(f"| {test.upper()} | {pipeline} | {rates[0]:,.0f}/{rates[1]:,.0f} | "
                  f"**{middle:.2f}** ({low:.2f}–{high:.2f}) | {cpu[0]:.2f}/{cpu[1]:.2f} |",
                  flush=True)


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
        process = stack.enter_context(subprocess.Popen(
            [build / "bin/kvhost", "--config", node["config"]], stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL))
        stack.callback(process.kill)
    deadline = time.monotonic() + TIME_LIMIT_S
    for node in nodes:
        while subprocess.run([build / "bin/kvctl", "--endpoint", node["tcp"], "health"],
                             capture_output=True, timeout=TIME_LIMIT_S).returncode != 0:
            if time.monotonic() > deadline:
                raise SystemExit("the cluster did not form")
            time.sleep(0.1)
    return nodes


def measure_moves(build: Path, work: Path, rounds: int) -> None:
    with contextlib.ExitStack() as stack:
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
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=15)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=arguments.build) as folder:
        measure_routing(arguments.build, Path(folder), arguments.rounds)
        measure_moves(arguments.build, Path(folder), arguments.rounds)


if __name__ == "__main__":
    main()
