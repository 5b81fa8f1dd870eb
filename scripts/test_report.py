#!/usr/bin/env python3
"""Summarizes the JUnit file of a ctest run, with its slowest tests and the reason for every skip.

A test reports a skip with a line "SKIPPED: reason" and exit code 77. The reason begins with
"[kernel]" if the kernel lacks a feature. docs/TESTING.md describes the rules.
"""
import argparse
import re
import sys
from collections import defaultdict
from pathlib import Path
from xml.etree import ElementTree

SKIP_LINE = re.compile(r"^\s*SKIPPED: (.+)$", re.MULTILINE)
KERNEL = "[kernel] "
SLOWEST = 15


def reasons_of(case: ElementTree.Element) -> set[str]:
    return set(SKIP_LINE.findall(case.findtext("system-out") or ""))


def last_lines_of(case: ElementTree.Element) -> list[str]:
    """A CI service often shows only the end of a log, which lacks the output of early tests."""
    lines = (case.findtext("system-out") or "").splitlines()
    return [line[:300] for line in lines if line.strip()][-25:]


def outcome_of(case: ElementTree.Element) -> str:
    if case.get("status") == "run":
        return "skipped" if reasons_of(case) else "passed"
    # ctest also lists a test that it could not start as skipped, and 77 is EX_NOPERM as well.
    exited_with_77 = case.find("skipped[@message='SKIP_RETURN_CODE=77']") is not None
    return "skipped" if exited_with_77 and reasons_of(case) else "failed"


def print_slowest(cases: list[ElementTree.Element]) -> None:
    times = sorted(((float(case.get("time", 0)), case.attrib["name"]) for case in cases),
                   reverse=True)
    print(f"\nThe slowest tests, of {sum(seconds for seconds, _ in times):.0f} s in all:",
          *(f"{seconds:5.0f} s  {name}" for seconds, name in times[:SLOWEST]), sep="\n  ")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("junit", type=Path)
    parser.add_argument("--ci", action="store_true",
                        help="fail on every skip that is not due to the kernel")
    options = parser.parse_args()

    names: dict[str, list[str]] = {"passed": [], "failed": [], "skipped": []}
    skipped_for: dict[str, list[str]] = defaultdict(list)
    cases = list(ElementTree.parse(options.junit).iter("testcase"))
    print_slowest(cases)
    for case in cases:
        name, outcome = case.attrib["name"], outcome_of(case)
        names[outcome].append(name)
        if outcome == "failed":
            print(f"\nThe end of the output of {name}:", *last_lines_of(case), sep="\n  ")
        if outcome == "skipped":
            for reason in reasons_of(case):
                skipped_for[reason].append(name)

    print()
    if names["failed"]:
        print("Failed:", *sorted(names["failed"]), sep="\n  ")
    for reason, tests in sorted(skipped_for.items()):
        print(f"Skipped ({len(tests)}): {reason}", *sorted(tests), sep="\n  ")
    is_refused = options.ci and not all(reason.startswith(KERNEL) for reason in skipped_for)
    if is_refused:
        print(f"The run fails, because CI allows only skips that are marked {KERNEL.strip()}.")
    print(", ".join(f"{len(tests)} {outcome}" for outcome, tests in names.items()))
    return 1 if names["failed"] or is_refused else 0


if __name__ == "__main__":
    sys.exit(main())
