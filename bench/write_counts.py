#!/usr/bin/env python3
"""Counts the system calls, wake-ups and allocations of a synced SET, beside Valkey's, and what
an idle server costs.

Run it with scripts/bench --counts. It needs perf with access to tracepoints, and servers that use
jemalloc. bench/README.md describes the method.
"""

import argparse
import contextlib
import json
import os
import re
import shutil
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from rounds import workspace
from servers import TIME_LIMIT_S, ask, free_port, output_of, spawn

EVENTS = ("raw_syscalls:sys_enter", "syscalls:sys_enter_fdatasync", "sched:sched_switch")
# jemalloc prints its totals when the process exits. Valkey's copy reads the second variable.
STATISTICS = dict.fromkeys(("MALLOC_CONF", "JE_MALLOC_CONF"),
                           "stats_print:true,stats_print_opts:gablxe")
WARM_UP = 1000
IDLE_S = 10

# The command line and the Redis port of each server.
Servers = list[tuple[list[str | Path], int]]


def kvhost(build: Path, work: Path, count: int) -> Servers:
    nodes = json.loads(output_of(
        build / "bin/kvctl", "--output", "json", "init", work / "nodes", "--nodes", str(count),
        "--no-security", "--base-port", "24000"))["nodes"]
    return [([build / "bin/kvhost", "--config", node["config"]], int(node["resp"].split(":")[1]))
            for node in nodes]


def valkey(work: Path) -> Servers:
    port = free_port()
    return [(["valkey-server", "--bind", "127.0.0.1", "--port", str(port), "--dir", work,
              "--save", "", "--appendonly", "yes", "--appendfsync", "always"], port)]


def find_leader(servers: Servers) -> int:
    deadline = time.monotonic() + TIME_LIMIT_S
    while time.monotonic() < deadline:
        for _, port in servers:
            if ask(port, "set", "k", "v") == b"OK\n" and b"role:master" in ask(port, "info"):
                return port
        time.sleep(0.1)
    raise SystemExit("the servers did not start")


def start(stack: contextlib.ExitStack, servers: Servers,
          work: Path) -> list[subprocess.Popen[bytes]]:
    log = stack.enter_context((work / "log").open("ab"))
    return [spawn(stack, *command, log=log, env=os.environ | STATISTICS) for command, _ in servers]


def idle_cost(describe: Callable[[Path], Servers], parent: Path) -> list[float]:
    """Returns the mean of the servers: percent of one core, and wake-ups per second."""
    with workspace(parent) as (stack, work):
        servers = describe(work)
        processes = start(stack, servers, work)
        find_leader(servers)

        def totals() -> list[float]:
            time.sleep(IDLE_S)
            tasks = [task for one in processes for task in Path(f"/proc/{one.pid}/task").iterdir()]
            statuses = "".join((task / "status").read_text() for task in tasks)
            return [sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e7,
                    sum(map(int, re.findall(r"\nvoluntary_ctxt_switches:\s+(\d+)", statuses)))]

        before, after = totals(), totals()
    return [(high - low) / IDLE_S / len(servers) for low, high in zip(before, after)]


def count(describe: Callable[[Path], Servers], parent: Path, clients: int,
          requests: int) -> list[float]:
    """Returns the totals of new servers: system calls, syncs, wake-ups and allocations."""
    with workspace(parent) as (stack, work):
        servers = describe(work)
        processes = start(stack, servers, work)
        # The filter keeps the last event only for a thread that sleeps, and so must be woken.
        output_of("perf", "stat", "-x,", "-o", work / "counts",
                  *(f"--event={one}" for one in EVENTS),
                  "--filter", "prev_state & 3", "-p", ",".join(str(one.pid) for one in processes),
                  "--", "redis-benchmark", "-p", str(find_leader(servers)), "-t", "set", "-q",
                  "-c", str(clients), "-d", "100", "-r", "100000", "-n", str(requests))
        for process in processes:
            process.terminate()
            process.wait(TIME_LIMIT_S)
        events = re.findall(r"^(\d+),", (work / "counts").read_text(), re.MULTILINE)
        # The columns are bytes, and then nmalloc, ndalloc and nrequests, each with its rate.
        totals = re.findall(r"^total:(?: +\d+){5} +(\d+)", (work / "log").read_text(), re.MULTILINE)
    if len(events) != len(EVENTS) or len(totals) != len(servers):
        raise SystemExit("perf or jemalloc did not report its counts")
    return [*map(int, events), sum(map(int, totals))]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    build = parser.parse_args().build.resolve()
    kinds: dict[str, Callable[[Path], Servers]] = {
        "one node": lambda work: kvhost(build, work, 1),
        "three nodes": lambda work: kvhost(build, work, 3)}
    if shutil.which("valkey-server"):
        kinds["Valkey"] = valkey
    print("| server | clients | system calls | syncs | wake-ups | allocations |")
    print("|---|--:|--:|--:|--:|--:|")
    for clients, requests in ((1, 5000), (50, 100_000)):
        for name, describe in kinds.items():
            # The difference of two runs leaves out the start and the shutdown.
            few, many = (count(describe, build, clients, WARM_UP + more) for more in (0, requests))
            cells = " | ".join(f"{(high - low) / requests:.2f}" for low, high in zip(few, many))
            print(f"| {name} | {clients} | {cells} |", flush=True)
    print("\n| idle server | CPU time of each, % | wake-ups per second |\n|---|--:|--:|")
    for name, describe in kinds.items():
        percent, wake_ups = idle_cost(describe, build)
        print(f"| {name} | {percent:.2f} | {wake_ups:.0f} |", flush=True)


if __name__ == "__main__":
    main()
