#!/usr/bin/env python3
"""Compares synced writes and locks over the network with redis-server, Valkey and Kvrocks.

Run it with scripts/bench --synced. bench/README.md describes the method.
"""

import contextlib
import shutil
from collections.abc import Callable
from pathlib import Path

from rounds import compare_rates, option_parser, workspace
from servers import (Server, build_load, free_port, measure, output_of, redis_benchmark, start_node,
                     start_server)

READ_KEYS = 2000
LIMITER = ("local n = redis.call('incr', KEYS[1]) "
           "if n == 1 then redis.call('expire', KEYS[1], 1) end return n")
# The commands that read a value before they write it.
CHANGES = {
    "APPEND, pipelined": "-r 100000 -P 16 -n 100000 append log:__rand_int__ x".split(),
    "GETSET, one key": "-r 100000 -n 30000 getset busy __rand_int__".split(),
    "rate limiter, one key": ["-n", "30000", "eval", LIMITER, "1", "limit"],
}


def start_redis(stack: contextlib.ExitStack, name: str, work: Path) -> Server:
    port = free_port()
    return start_server(
        stack, name, port, [], name, "--bind", "127.0.0.1", "--port", str(port), "--dir", work,
        "--save", "", "--appendonly", "yes", "--appendfsync", "always", "--appenddirname", name)


def start_kvrocks(stack: contextlib.ExitStack, work: Path) -> Server:
    """Its cache and its four memtables of 64 MiB add up to kvhost's default memory of 1 GiB."""
    port = free_port()
    return start_server(
        stack, "kvrocks", port, [], "kvrocks", "--bind", "127.0.0.1", "--port", str(port), "--dir",
        work / "kvrocks", "--rocksdb.write_options.sync", "yes", "--rocksdb.block_cache_size",
        "768")


def main() -> None:
    parser = option_parser(__doc__, rounds=9)
    parser.add_argument("--beside", type=Path, metavar="BUILD",
                        help="compare with another build of kvhost instead")
    arguments = parser.parse_args()
    print("| test | peer | per second, kvhost/peer | ratio (quartiles) |\n|---|---|--:|---|")
    with workspace(arguments.build) as (stack, work):
        build_load("lockload", work)
        node = start_node(stack, arguments.build, work / "kvhost", "")
        if arguments.beside:
            peers = [start_node(stack, arguments.beside, work / "beside", "")]
        else:
            peers = [start_redis(stack, name, work)
                     for name in filter(shutil.which, ("redis-server", "valkey-server"))]
            if shutil.which("kvrocks"):
                peers.append(start_kvrocks(stack, work))

        def compare(title: str, peer: Server, rate: Callable[[Server], float | str]) -> None:
            compare_rates(title, [node, peer], lambda server: float(rate(server)), arguments.rounds)

        for peer in peers:
            compare("SET", peer, lambda server: measure(server, "set", 1, 60_000)[0])
            compare("lock and unlock", peer, lambda server: output_of(
                work / "lockload", "-endpoint", f"127.0.0.1:{server.port}"))
            for title, words in CHANGES.items():
                compare(title, peer, lambda one: redis_benchmark("-p", one.port, *words)["rps"])
        for title, value_bytes in (("GET, 100 B", 100), ("GET, 16 KiB", 16 << 10)):
            # The keys are random, so ten writes for each leave hardly any of them out.
            for server in (node, *peers):
                measure(server, "set", 1, 10 * READ_KEYS, value_bytes, READ_KEYS)
            for peer in peers:
                compare(title, peer,
                        lambda one: measure(one, "get", 1, 30_000, value_bytes, READ_KEYS)[0])
        endpoints = ",".join(f"{name}://127.0.0.1:{each.ports[name]}"
                             for name in ("tcp", "resp") for each in (node, *peers) if each.ports)
        for workload in ("put", "get"):
            print(output_of(arguments.build / "bin/kvbench", "server", "--endpoint", endpoints,
                            "--workload", workload, "--connections", "50", "--seconds", "1",
                            "--rounds", str(arguments.rounds)))


if __name__ == "__main__":
    main()
