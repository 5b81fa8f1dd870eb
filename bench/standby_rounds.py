#!/usr/bin/env python3
"""Measures the write latency of three raft voters while the link to their standby is slow or cut.

Run it with scripts/bench --standby. bench/README.md describes the method.
"""

import json
import statistics

from members import PEER_PORT, host_of, insist, kvctl_at, load_first_member, start_member
from rounds import medians, option_parser, print_row, take_turns, workspace
from servers import output_of, wait_until
from wan_link import WanLink

# Each has the delay in either direction, or None if the link is cut.
LINKS = {"no delay": 0.0, "100 ms of delay": 0.1, "cut": None}


def main() -> None:
    parser = option_parser(__doc__, rounds=9)
    parser.add_argument("--requests", type=int, default=2000)
    arguments = parser.parse_args()
    link = WanLink()

    def has_caught_up() -> bool:
        status = json.loads(output_of(*kvctl_at(arguments.build, 1), "--output", "json", "status"))
        peers = status["replication"]["view"]["peers"]
        return len(peers) == 3 and all(peer["connected"] and peer.get("lag") == 0 for peer in peers)

    def latencies_ms(name: str) -> tuple[float, float]:
        """Returns the median and the 99th percentile of one client's SETs."""
        wait_until(has_caught_up, "the standby has caught up")
        link.delay_s = LINKS[name] or 0
        if LINKS[name] is None:
            link.is_up.clear()
        row = load_first_member("-t", "set", "-c", 1, "-r", 100_000, "-n", arguments.requests)
        link.is_up.set()
        return float(row["p50_latency_ms"]), float(row["p99_latency_ms"])

    with workspace(arguments.build) as (stack, work):
        stack.callback(link.close)
        near = {n: f"{host_of(n)}:{PEER_PORT}" for n in (1, 2, 3)}
        far = {n: link.relay((host_of(n), 0), (host_of(n), PEER_PORT)) for n in (1, 2, 3, 4)}
        standby = far.pop(4)
        for n in (1, 2, 3, 4):
            start_member(stack, arguments.build, work, n, near if n in near else far,
                         near.get(n, standby))
        for words in (["form"], ["add", "node4", "--address", standby, "--learner"],
                      ["transfer-leader", "node1"]):
            insist(arguments.build, 1, "cluster", *words)
        results = take_turns(list(LINKS), latencies_ms, arguments.rounds)
    print("| link | median, ms | ratio | p99, ms | ratio |\n|---|--:|--:|--:|--:|")
    for name, rounds in zip(LINKS, results):
        cells = []
        for ours, base in zip(zip(*rounds), zip(*results[0])):
            ratio = statistics.median(one / other for one, other in zip(ours, base))
            cells += [medians([ours], ".2f"), f"{ratio:.2f}"]
        print_row(name, *cells)


if __name__ == "__main__":
    main()
