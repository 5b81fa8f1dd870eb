#!/usr/bin/env python3
"""Measures what a history retention costs a node in speed and space, and compares undo with import.

Run it with scripts/bench --history. bench/README.md describes the method.
"""

import json
import os
import random
import subprocess
import time
from pathlib import Path

from rounds import compare_rates, option_parser, workspace
from servers import measure, output_of, start_node

RETENTION = 'history.retention = "1h"'


def measure_writes(build: Path, rounds: int, sync: str) -> None:
    with workspace(build) as (stack, work):
        pair = [start_node(stack, build, work / name, f'engine.wal_sync = "{sync}"\n{options}')
                for name, options in (("history", RETENTION), ("no history", ""))]
        for pipeline, requests in ((1, 40_000), (16, 300_000)):
            compare_rates(f"SET, wal_sync {sync}, pipeline {pipeline}", pair,
                          lambda server: measure(server, "set", pipeline, requests)[0], rounds)


def run_kvctl(build: Path, port: int, *arguments: str | Path) -> tuple[float, int]:
    """Returns the seconds and the peak memory in MiB."""
    start = time.monotonic()
    with subprocess.Popen([build / "bin/kvctl", "--endpoint", f"127.0.0.1:{port}", *arguments],
                          stdout=subprocess.DEVNULL) as process:
        _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        raise SystemExit(f"kvctl {arguments[0]} failed")
    return time.monotonic() - start, usage.ru_maxrss // 1024


def megabytes_in(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.iterdir()) // 1_000_000


def measure_undo(build: Path, keys: int) -> None:
    with workspace(build) as (stack, work):
        rows, draw = work / "rows.jsonl", random.Random(1)
        with rows.open("w") as out:
            for number in range(keys):
                out.write(f'{{"key":"users/{number:010}","value":"{draw.randbytes(32).hex()}"}}\n')
        port = start_node(stack, build, work / "undo", RETENTION).ports["tcp"]
        data = work / "undo/data"

        def sizes() -> str:
            run_kvctl(build, port, "flush")
            return f"{megabytes_in(data / 'tables')} + {megabytes_in(data / 'history')}"

        imported, after_import = run_kvctl(build, port, "import", rows), sizes()
        status = output_of(build / "bin/kvctl", "--endpoint", f"127.0.0.1:{port}", "status",
                           "--output", "json")
        run_kvctl(build, port, "delete", "--prefix", "users/")
        undone = run_kvctl(build, port, "undo", "--prefix", "users/", "--since",
                           str(json.loads(status)["engine"]["version"]))
        print(f"| {keys:,} | {imported[0]:.1f} s | {undone[0]:.1f} s | {undone[1]} MiB "
              f"| {after_import} | {sizes()} |", flush=True)


def main() -> None:
    parser = option_parser(__doc__, rounds=9)
    parser.add_argument("--keys", type=int, default=1_000_000)
    arguments = parser.parse_args()
    print("| test | peer | per second, with/without | ratio (quartiles) |")
    for sync in ("always", "interval") if arguments.rounds else ():
        measure_writes(arguments.build, arguments.rounds, sync)
    print("| keys | import | undo | undo's memory | tables + history after the import, MB "
          "| after the undo, MB |")
    measure_undo(arguments.build, arguments.keys)


if __name__ == "__main__":
    main()
