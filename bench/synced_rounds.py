#!/usr/bin/env python3
"""Compares synced writes and locks over the network with redis-server, Valkey and Kvrocks.

Run it with scripts/bench --synced. bench/README.md describes the method.
"""

import argparse
import contextlib
import functools
import shutil
import statistics
import tempfile
from collections.abc import Callable
from pathlib import Path

from security_rounds import Server, free_port, measure, output_of, running
from watch_rounds import build_load, start_node

READ_KEYS = 2000
LIMITER = ("local n = redis.call('incr', KEYS[1]) "
           "if n == 1 then redis.call('expire', KEYS[1], 1) end return n")
# The commands that read a value before they write it.
CHANGES = {
    "APPEND, pipelined": "-r 100000 -P 16 -n 100000 append log:__rand_int__ x".split(),
    "GETSET, one key": "-r 100000 -n 30000 getset busy __rand_int__".split(),
    "rate limiter, one key": ["-n", "30000", "eval", LIMITER, "1", "limit"],
}


def compare(title: str, pair: list[Server], rate: Callable[[Server], float], rounds: int) -> None:
    rates: dict[str, list[float]] = {server.name: [] for server in pair}
    for number in range(rounds):
        for server in pair[::-1] if number % 2 else pair:
            rates[server.name].append(rate(server))
    low, middle, high = statistics.quantiles(ours / theirs for ours, theirs in zip(*rates.values()))
    medians = "/".join(f"{statistics.median(each):,.0f}" for each in rates.values())
    print(f"| {title} | {pair[1].name} | {medians} | **{middle:.2f}** ({low:.2f}–{high:.2f}) |",
          flush=True)


def start_redis(stack: contextlib.ExitStack, name: str, work: Path) -> Server:
    port = free_port()
    return stack.enter_context(running(
        name, port, [], name, "--bind", "127.0.0.1", "--port", str(port), "--dir", work,
        "--save", "", "--appendonly", "yes", "--appendfsync", "always", "--appenddirname", name))


def start_kvrocks(stack: contextlib.ExitStack, work: Path) -> Server:
    """Its cache and its four memtables of 64 MiB add up to kvhost's default memory of 1 GiB."""
    port = free_port()
    return stack.enter_context(running(
        "kvrocks", port, [], "kvrocks", "--bind", "127.0.0.1", "--port", str(port), "--dir",
        work / "kvrocks", "--rocksdb.write_options.sync", "yes", "--rocksdb.block_cache_size",
        "768"))


def get_rate(value_bytes: int, server: Server) -> float:
    return measure(server, "get", 1, 30_000, value_bytes, READ_KEYS)[0]


def command_rate(arguments: list[str], server: Server) -> float:
    report = output_of("redis-benchmark", "-p", str(server.port), "--csv", *arguments)
    return float(report.splitlines()[-1].split('","')[1])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--beside", type=Path, metavar="BUILD",
                        help="compare with another build of kvhost instead")
    arguments = parser.parse_args()
    print("| test | peer | per second, kvhost/peer | ratio (quartiles) |\n|---|---|--:|---|")
    with (tempfile.TemporaryDirectory(dir=arguments.build) as folder,
          contextlib.ExitStack() as stack):
        work = Path(folder)
        build_load("lockload", work)
        node, ports = start_node(stack, arguments.build, work / "kvhost", "")
        all_ports = [ports]
        if arguments.beside:
            other, other_ports = start_node(stack, arguments.beside, work / "beside", "")
            peers = [other]
            all_ports.append(other_ports)
        else:
            peers = [start_redis(stack, name, work)
                     for name in filter(shutil.which, ("redis-server", "valkey-server"))]
            if shutil.which("kvrocks"):
                peers.append(start_kvrocks(stack, work))
        for peer in peers:
            pair = [node, peer]
            compare("SET", pair, lambda server: measure(server, "set", 1, 60_000)[0],
                    arguments.rounds)
            compare("lock and unlock", pair, lambda server: float(output_of(
                work / "lockload", "-endpoint", f"127.0.0.1:{server.port}")), arguments.rounds)
            for title, words in CHANGES.items():
                compare(title, pair, functools.partial(command_rate, words), arguments.rounds)
        for title, value_bytes in (("GET, 100 B", 100), ("GET, 16 KiB", 16 << 10)):
            # The keys are random, so ten writes for each leave hardly any of them out.
            for server in (node, *peers):
                measure(server, "set", 1, 10 * READ_KEYS, value_bytes, READ_KEYS)
            for peer in peers:
                compare(title, [node, peer], functools.partial(get_rate, value_bytes),
                        arguments.rounds)
        endpoints = ",".join(f"{name}://127.0.0.1:{each[name]}"
                             for name in ("tcp", "resp") for each in all_ports)
        for workload in ("put", "get"):
            print(output_of(arguments.build / "bin/kvbench", "server", "--endpoint", endpoints,
                            "--workload", workload, "--connections", "50", "--seconds", "1",
                            "--rounds", str(arguments.rounds)))


if __name__ == "__main__":
    main()
