"""The parts of scripts/check-release and their steps. docs/TESTING.md describes them."""
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
CHECKS = "tests/checks/release"
STRATEGIES = ("leader-follower", "raft")
# The system tests that run the manual, package it or compare it with the product.
MANUAL = "'^manual:|^recipes:|^package: (lintian|the first hour)| (prometheus|version)_test[.]'"
# Of the tests with the label `release`, these need no outside program.
LONG_TESTS = "'^(combination|encryption|strategy_change):'"


class Part(NamedTuple):
    steps: dict[str, str]  # maps the name of each step to a shell command
    is_gate: bool = False
    reads_docs: bool = False  # a change to the docs voids its results
    is_single_core: bool = False  # one step runs on each core


def stems(pattern: str) -> list[str]:
    return sorted(path.stem for path in ROOT.glob(pattern))


def shares(count: int, command: str) -> dict[str, str]:
    """Divides the tests of a scripts/test command into steps, so that each is short."""
    return {f"{number}-of-{count}": f"{command} -I {number},,{count}"
            for number in range(1, count + 1)}


def plan() -> dict[str, Part]:
    """The parts are ordered by the cost of their first step, including its build."""
    targets = [stem.removesuffix("_fuzz") for stem in stems("tests/fuzz/*_fuzz.cpp")]
    return {
        "network-faults": Part({strategy: f"scripts/soak --clusters 3 {strategy}"
                                for strategy in STRATEGIES}, is_gate=True),
        "manual": Part({"pages": f"scripts/test --full -R {MANUAL}"},
                       is_gate=True, reads_docs=True),
        "tests": Part(shares(3, f"scripts/test --gate -E {MANUAL}"), is_gate=True),
        "programs": Part({"conda-forge": f"{CHECKS}/programs.sh -E {LONG_TESTS}"}, is_gate=True),
        "redis-suite": Part({"resp2": f"{CHECKS}/redis_suite.sh",
                             "resp3": f"{CHECKS}/redis_suite.sh --resp3"}),
        "upgrades": Part({"releases": "scripts/test --full -R "
                                      "'^released:|mixed_releases|shard_upgrade|table_format'"}),
        "mutants": Part({name: f"scripts/test --mutants {name}"
                         for name in stems("tests/checks/mutants/*.patch")}),
        "fuzz": Part({target: f"scripts/fuzz 60 {target}" for target in targets},
                     is_gate=True, is_single_core=True),
        "combination": Part({
            f"seed-{seed}": f"KVHOST_COMBINATION_SEED={seed} KVHOST_COMBINATION_SECONDS=300 "
                            "scripts/test --full -R combination_test" for seed in (1, 2, 3)
        } | {"strategy-changes": f"scripts/test --release -R {LONG_TESTS}"}),
        "packages": Part({"clean-root": "tests/system/package/clean_root.sh",
                          "container": "tests/system/deploy/container.sh"}, is_gate=True),
        "lint": Part({"each-file": "scripts/lint --each-file"}, is_gate=True),
        "soak": Part({"node": "scripts/soak 10"}, is_gate=True),
        "healing": Part({"simulation": "KVHOST_SIMULATION_MINUTES=10 scripts/test --ci "
                                       "-R ^healing_simulation:"}, is_gate=True),
        "tsan": Part(shares(2, "scripts/test --tsan --in-process"), is_gate=True),
        "long-runs": Part({strategy: f"scripts/soak --clusters 10 {strategy}"
                           for strategy in STRATEGIES} | {"soak": "scripts/soak 30"}),
        "newest-libraries": Part({"conda-forge": f"{CHECKS}/newest_libraries.sh"}),
        "asan": Part(shares(24, "scripts/test --asan")),
        "tsan-system": Part(shares(12, "scripts/test --tsan --system")),
        "readme": Part({f"debian-{release}": f"{CHECKS}/fresh_debian.sh both {release}"
                        for release in (12, 13)}),
        "distributions": Part({step: f"{CHECKS}/distributions.sh {step}"
                               for step in ("archive", "mixed")}),
        "under-load": Part({"all-tests": "scripts/test --full -j $((8 * $(nproc)))"}),
        "scale": Part({"operator": f"{CHECKS}/scale.sh"}),
    }
