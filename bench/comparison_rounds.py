#!/usr/bin/env python3
"""Measures what a comparison in the background costs the clients of three raft nodes.

Run it with scripts/bench --comparison. bench/README.md describes the method.
"""

import contextlib
import time
from collections.abc import Iterator
from pathlib import Path

from members import PEER_PORT, host_of, insist, load_first_member, start_member
from rounds import medians, option_parser, print_row, ratio_with_range, take_turns, workspace
from servers import wait_until

KEYS = 2_000_000
COMMANDS = {"set": 40_000, "get": 60_000}


def rate(command: str, requests: int, pipeline: int = 1) -> float:
    row = load_first_member("-t", command, "-r", KEYS, "-n", requests, "-P", pipeline)
    return float(row["rps"])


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
    peers = {n: f"{host_of(n)}:{PEER_PORT}" for n in (1, 2, 3)}
    with contextlib.ExitStack() as stack:
        nodes = [start_member(stack, build, folder, n, peers, peers[n], *flags) for n in peers]
        if is_new:
            insist(build, 1, "cluster", "form")
        insist(build, 1, "cluster", "transfer-leader", "node1")
        if is_new:
            rate("set", KEYS, pipeline=32)
        for n in peers:
            insist(build, n, "compact" if is_new else "health")
        yield [node.pid for node in nodes]
        for node in nodes:
            node.terminate()
        for node in nodes:
            node.wait(60)


def main() -> None:
    parser = option_parser(__doc__, rounds=9)
    parser.add_argument("--beside", type=Path, help="a build without comparisons")
    arguments = parser.parse_args()
    setups = {name: (arguments.build, ["--set", f"node.check_interval={interval}"])
              for name, interval in (("no comparison", "0s"), ("comparing", "1s"))}
    if arguments.beside:
        setups["the other build"] = (arguments.beside, [])

    def trial(name: str) -> list[float]:
        build, flags = setups[name]
        with cluster(build, work / name, flags) as nodes:
            if name == "comparing":
                wait_until(lambda: are_comparing(nodes), "the members compare their data")
            rates = [rate(*command) for command in COMMANDS.items()]
            if name == "comparing" and not are_comparing(nodes):
                print("the comparison of one round ended before its measurement")
            return rates

    with workspace(arguments.build) as (_, work):
        results = take_turns(list(setups), trial, arguments.rounds)
    print("| members | SET/s | ratio | GET/s | ratio |\n|---|--:|--:|--:|--:|")
    for name, rounds in zip(setups, results):
        print_row(name, *(f"{medians([ours])} | {ratio_with_range(ours, base)}"
                          for ours, base in zip(zip(*rounds), zip(*results[0]))))


if __name__ == "__main__":
    main()
