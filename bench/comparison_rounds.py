#!/usr/bin/env python3
"""Measures what a comparison in the background costs the clients of three raft nodes.

Run it with scripts/bench --comparison. bench/README.md describes the method.
"""

import argparse
import contextlib
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from standby_rounds import PEER_PORT, RESP_PORT, TCP_PORT, host_of, start_node, wait_until

KEYS = 2_000_000
COMMANDS = {"set": 40_000, "get": 60_000}


def rate(command: str, requests: int, pipeline: int = 1) -> float:
    return float(subprocess.check_output(
        ["redis-benchmark", "-h", host_of(1), "-p", str(RESP_PORT), "-t", command, "-d", "100",
         "-r", str(KEYS), "-n", str(requests), "-P", str(pipeline), "--csv"],
        text=True, stderr=subprocess.DEVNULL, timeout=600).splitlines()[-1].split('"')[3])


def are_comparing(nodes: list[int]) -> bool:
    def run_times() -> list[str]:
        return [(task / "schedstat").read_text() for pid in nodes
                for task in Path(f"/proc/{pid}/task").iterdir()
                if (task / "comm").read_text() == "kvhost-compare\n"]
    before = run_times()
    time.sleep(0.5)
    return all(old != new for old, new in zip(before, run_times()))


@contextlib.contextmanager
def cluster(build: Path, folder: Path, flags: list[str]) -> Iterator[list[int]]:
    """Yields the ids of the processes. The first call for a folder loads the data."""
    is_new = not folder.exists()
    folder.mkdir(exist_ok=True)

    def run(number: int, *words: str) -> None:
        wait_until(lambda: subprocess.run(
            [build / "bin/kvctl", "--endpoint", f"{host_of(number)}:{TCP_PORT}", *words],
            capture_output=True, timeout=90).returncode == 0)

    peers = {n: f"{host_of(n)}:{PEER_PORT}" for n in (1, 2, 3)}
    nodes = [start_node(build, folder, n, peers, peers[n], *flags) for n in peers]
    try:
        if is_new:
            run(1, "cluster", "form")
        run(1, "cluster", "transfer-leader", "node1")
        if is_new:
            rate("set", KEYS, pipeline=32)
        for n in peers:
            run(n, "compact" if is_new else "health")
        yield [node.pid for node in nodes]
    finally:
        for node in nodes:
            node.terminate()
        for node in nodes:
            node.wait(60)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--beside", type=Path, help="a build without comparisons")
    arguments = parser.parse_args()
    setups = {name: (arguments.build, ["--set", f"node.check_interval={interval}"])
              for name, interval in (("no comparison", "0s"), ("comparing", "1s"))}
    if arguments.beside:
        setups["the other build"] = (arguments.beside, [])
    results: dict[str, list[list[float]]] = {name: [] for name in setups}
    with tempfile.TemporaryDirectory(dir=arguments.build) as folder:
        for _ in range(arguments.rounds):
            for name, (build, flags) in setups.items():
                with cluster(build, Path(folder, name), flags) as nodes:
                    if name == "comparing":
                        wait_until(lambda: are_comparing(nodes))
                    results[name].append([rate(*command) for command in COMMANDS.items()])
                    if name == "comparing" and not are_comparing(nodes):
                        print("the comparison of one round ended before its measurement")
    print("| members | SET/s | ratio | GET/s | ratio |\n|---|--:|--:|--:|--:|")
    for name, rounds in results.items():
        line = f"| {name} |"
        for ours, base in zip(zip(*rounds), zip(*results["no comparison"])):
            ratios = [one / other for one, other in zip(ours, base)]
            line += (f" {statistics.median(ours):,.0f} | {statistics.median(ratios):.2f} "
                     f"({min(ratios):.2f} to {max(ratios):.2f}) |")
        print(line)


if __name__ == "__main__":
    main()
