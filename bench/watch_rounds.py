#!/usr/bin/env python3
"""Measures what watches cost writers, and compares their delivery with etcd's.

Run it with scripts/bench --watch. bench/README.md describes the method.
"""

import json
import resource
import socket
from pathlib import Path

from rounds import medians, option_parser, print_row, ratio_with_quartiles, take_turns, workspace
from servers import build_load, free_port, measure, output_of, spawn, start_node

IDLE_WATCHERS = 1000


def measure_cost(build: Path, rounds: int, sync: str) -> None:
    with workspace(build) as (stack, work):
        servers = []
        for name, options in (("off", 'watch.history = "0B"'), ("history", ""), ("watchers", "")):
            servers.append(start_node(stack, build, work / name,
                                      f'engine.wal_sync = "{sync}"\n{options}'))
            measure(servers[-1], "set", 64, 600_000)
        address = ("127.0.0.1", servers[-1].ports["http"])
        for number in range(IDLE_WATCHERS):
            watcher = stack.enter_context(socket.create_connection(address))
            watcher.sendall(f"GET /v1/watch?prefix={'az'[number % 2]}{number}/ HTTP/1.1\r\n"
                            "Host: bench\r\n\r\n".encode())
            if not watcher.recv(4096).startswith(b"HTTP/1.1 200"):
                raise SystemExit("the node refused a watch")
        off, *others = take_turns(servers, lambda one: measure(one, "set", 16, 400_000)[0], rounds)
        print_row(sync, medians([off]), *(ratio_with_quartiles(rates, off) for rates in others))


def measure_delivery(build: Path, rounds: int) -> None:
    with workspace(build) as (stack, work):
        build_load("watchload", work)
        ports = {"kvhost": start_node(stack, build, work / "node", "").ports["tcp"],
                 "etcd": free_port()}
        url = f"http://127.0.0.1:{ports['etcd']}"
        spawn(stack, "etcd", "--data-dir", work / "etcd", "--listen-client-urls", url,
              "--advertise-client-urls", url, "--listen-peer-urls",
              f"http://127.0.0.1:{free_port()}")
        for watchers, writers in ((1, 1), (1000, 1), (1000, 16)):
            runs = take_turns(list(ports), lambda name: dict(json.loads(output_of(
                work / "watchload", "-target", name, "-endpoint", f"127.0.0.1:{ports[name]}",
                "-watchers", str(watchers), "-writers", str(writers), "-writes", "800"))), rounds)
            print_row(watchers, writers, *(
                medians(([run[column] for run in each] for each in runs), form) for column, form in
                (("events_per_s", ",.0f"), ("p50_ms", ".2f"), ("p99_ms", ".2f"))))


def main() -> None:
    arguments = option_parser(__doc__, rounds=15).parse_args()
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    print("| `wal_sync` | SETs/s without a history | with the history "
          "| with 1,000 idle watchers |\n|---|--:|---|---|")
    for sync in ("always", "interval"):
        measure_cost(arguments.build, arguments.rounds, sync)
    print("\n| watchers | writers | events/s, kvhost/etcd | median latency, ms | p99, ms |")
    print("|--:|--:|--:|--:|--:|")
    measure_delivery(arguments.build, 3)


if __name__ == "__main__":
    main()
