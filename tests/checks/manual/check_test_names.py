#!/usr/bin/env python3
"""Checks tests/GUARANTEES.md and tests/gate/tests.txt against the tests.

Usage: check_test_names.py ROOT BUILD_DIR

Each name must stand for a test. A name in the tables is followed by "(gate)" if and only if the
landing tier runs none of its tests. "(partly gate)" needs tests in both tiers.
"""
import json
import re
import subprocess
import sys
from collections import namedtuple
from pathlib import Path

Test = namedtuple("Test", "name folder labels")


def list_tests(build):
    listing = subprocess.run(["ctest", "--test-dir", build / "tests", "--show-only=json-v1"],
                             check=True, stdout=subprocess.PIPE, timeout=600).stdout
    for test in json.loads(listing)["tests"]:
        properties = {one["name"]: one["value"] for one in test["properties"]}
        folder = properties["WORKING_DIRECTORY"].rpartition("/tests/")[2]
        yield Test(test["name"], folder, set(properties.get("LABELS", ())))


def tests_named(name, tests):
    if name.partition(".")[0].endswith("_test"):
        return [test for test in tests if re.search(rf" {re.escape(name)}(\.|$)", test.name)]
    return [test for test in tests if re.match(rf"(unit/|system/)?{name}(/|$)", test.folder)]


def faults_of_name(name, mark, tests):
    has_left = {bool(test.labels & {"gate", "release"}) for test in tests_named(name, tests)}
    if not has_left:
        yield f"there is no test {name}"
    elif has_left == {True} and mark != "gate":
        yield f"the landing tier runs no test of {name}, so mark it with (gate)"
    elif has_left != {True} and mark == "gate":
        yield f"{name} is marked (gate), but the landing tier runs some of its tests"
    elif has_left == {False} and mark:
        yield f"{name} is marked ({mark}), but the landing tier runs all of its tests"


def main():
    root, tests = Path(sys.argv[1]), list(list_tests(Path(sys.argv[2])))
    tables = (root / "tests/GUARANTEES.md").read_text()
    rows = [row for row in re.findall(r"^\| (.*) \| (.*) \|$", tables, re.MULTILINE)
            if row != ("guarantee", "tests")]
    faults = []
    for guarantee, cell in rows:
        names = re.findall(r"`([^`]+)`(?: \((gate|partly gate)\))?", cell)
        faults += [fault for name, mark in names for fault in faults_of_name(name, mark, tests)]
        if not names:
            faults.append(f"no test is named for: {guarantee}")

    # Catch2 2 drops the space after a program's name.
    moved = {re.sub(r": ?", ": ", test.name, count=1): test
             for test in tests if "gate" in test.labels}
    for name in re.findall(r"(?m)^[^#\n].*", (root / "tests/gate/tests.txt").read_text()):
        if name not in moved:
            faults.append(f"tests/gate/tests.txt names no test: {name}")
        elif re.match(r"unit/|model|fuzz|system/released", moved[name].folder):
            faults.append(f"in-process tests and fixtures stay in the landing tier: {name}")
    print(*faults, f"{len(rows)} guarantees, {len(faults)} faults", sep="\n")
    return 1 if faults or not rows else 0


if __name__ == "__main__":
    sys.exit(main())
