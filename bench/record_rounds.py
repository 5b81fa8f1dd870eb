#!/usr/bin/env python3
"""Compares the engine's table sizes and reads with RocksDB's, on Debian's package index.

Run it with scripts/bench --records; --rounds 0 measures only the sizes.
bench/README.md describes the method.
"""

import json
from pathlib import Path

from rounds import medians, option_parser, print_row, ratio_with_range, take_turns, workspace
from servers import output_of

ENGINES = ("kvhost", "rocksdb_newest")
# The records have about 60 MB.
MEMORY_MIB = {"small": 8, "large": 1024}


def run(build: Path, work: Path, engine: str, kind: str, *memory: str) -> dict[str, float]:
    return dict(json.loads(output_of(build / f"bin/kvbench_records_{engine}", work / "index",
                                     work / f"{engine}-{kind}", kind, *memory)))


def compare_reads(build: Path, work: Path, kind: str, cache: str, rounds: int) -> None:
    memory = str(MEMORY_MIB[cache])
    runs = take_turns(ENGINES, lambda engine: run(build, work, engine, kind, memory), rounds)
    for read in ("get", "seek20"):
        rates = [[one[read] for one in each] for each in runs]
        print_row(kind, f"{read}, {cache} cache", medians(rates), ratio_with_range(*rates))


def main() -> None:
    arguments = option_parser(__doc__, rounds=5).parse_args()
    print("| records | figure | kvhost/RocksDB | ratio (lowest–highest) |\n|---|---|--:|---|")
    with workspace(arguments.build) as (_, work):
        (work / "index").write_text(output_of("apt-cache", "dumpavail"))
        for kind in ("fields", "packages"):
            ours, theirs = (run(arguments.build, work, engine, kind)["table_bytes"] / 1e6
                            for engine in ENGINES)
            print(f"| {kind} | tables, MB | {ours:.1f}/{theirs:.1f} | **{ours / theirs:.2f}** |")
            for cache in MEMORY_MIB if arguments.rounds else ():
                compare_reads(arguments.build, work, kind, cache, arguments.rounds)


if __name__ == "__main__":
    main()
