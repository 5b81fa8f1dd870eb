#!/usr/bin/env python3
"""Compares the engine's table sizes and reads with RocksDB's, on Debian's package index.

Run it with scripts/bench --records. bench/README.md describes the method.
"""

import argparse
import json
import statistics
import tempfile
from pathlib import Path

from security_rounds import output_of

ENGINES = ("kvhost", "rocksdb_newest")
# The records have about 60 MB.
MEMORY_MIB = {"small": 8, "large": 1024}


def run(build: Path, work: Path, engine: str, kind: str, *memory: str) -> dict[str, float]:
    return dict(json.loads(output_of(build / f"bin/kvbench_records_{engine}", work / "index",
                                     work / f"{engine}-{kind}", kind, *memory)))


def compare_reads(build: Path, work: Path, kind: str, cache: str, rounds: int) -> None:
    runs: dict[str, list[dict[str, float]]] = {engine: [] for engine in ENGINES}
    for number in range(rounds):
        for engine in ENGINES[::-1] if number % 2 else ENGINES:
            runs[engine].append(run(build, work, engine, kind, str(MEMORY_MIB[cache])))
    for read in ("get", "seek20"):
        rates = [[one[read] for one in each] for each in runs.values()]
        ratios = [ours / theirs for ours, theirs in zip(*rates)]
        medians = "/".join(f"{statistics.median(each):,.0f}" for each in rates)
        print(f"| {kind} | {read}, {cache} cache | {medians} | **{statistics.median(ratios):.2f}** "
              f"({min(ratios):.2f}–{max(ratios):.2f}) |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=5, help="0 measures only the sizes")
    arguments = parser.parse_args()
    print("| records | figure | kvhost/RocksDB | ratio (lowest–highest) |\n|---|---|--:|---|")
    with tempfile.TemporaryDirectory(dir=arguments.build) as folder:
        work = Path(folder)
        (work / "index").write_text(output_of("apt-cache", "dumpavail"))
        for kind in ("fields", "packages"):
            ours, theirs = (run(arguments.build, work, engine, kind)["table_bytes"] / 1e6
                            for engine in ENGINES)
            print(f"| {kind} | tables, MB | {ours:.1f}/{theirs:.1f} | **{ours / theirs:.2f}** |")
            for cache in MEMORY_MIB if arguments.rounds else ():
                compare_reads(arguments.build, work, kind, cache, arguments.rounds)


if __name__ == "__main__":
    main()
