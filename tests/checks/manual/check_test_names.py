#!/usr/bin/env python3
"""Checks that the tables of guarantees in docs/TESTING.md name tests that exist.

Usage: check_test_names.py ROOT
"""
import re
import sys
from pathlib import Path


def exists(tests, name):
    module, _, test_class = name.partition(".")
    if module.endswith("_test"):
        return any(f"\nclass {test_class}{'(' * bool(test_class)}" in file.read_text()
                   for file in tests.glob(f"system/*/{module}.py"))
    folders = (tests / "unit" / name, tests / "system" / name, tests / name)
    return any(any(folder.glob("**/CMakeLists.txt")) for folder in folders)


def main():
    root = Path(sys.argv[1])
    tables = (root / "docs/TESTING.md").read_text().split("## Guarantees and their tests")[1]
    rows = [row for row in re.findall(r"^\| (.*) \| (.*) \|$", tables, re.MULTILINE)
            if row != ("guarantee", "tests")]
    faults = []
    for guarantee, cell in rows:
        names = re.findall("`([^`]+)`", cell)
        faults += [f"there is no test {name}" for name in names if not exists(root / "tests", name)]
        if not names:
            faults.append(f"no test is named for: {guarantee}")
    print(*faults, f"{len(rows)} guarantees, {len(faults)} faults", sep="\n")
    return 1 if faults or not rows else 0


if __name__ == "__main__":
    sys.exit(main())
