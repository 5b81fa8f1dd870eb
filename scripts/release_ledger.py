"""The latest result of each step of scripts/check-release, and their table."""
import json
import time
from collections import Counter
from collections.abc import Collection, Mapping
from pathlib import Path
from typing import NamedTuple

# A part has the first of these outcomes that one of its steps has.
OUTCOMES = ("failed", "not run", "skipped", "passed")
MOST_DETAILS = 5


class Result(NamedTuple):
    outcome: str = "not run"
    commit: str = ""
    seconds: float = 0
    summary: str = ""
    finished: float = 0  # Unix time


def age_text(finished: float) -> str:
    hours = (time.time() - finished) / 3600
    return f"{hours:.0f} h" if hours < 48 else f"{hours / 24:.0f} d"


class Ledger:
    """Only appends to its file, so an interruption cannot lose an earlier result."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.results: dict[tuple[str, str], Result] = {}
        for line in path.read_text().splitlines() if path.exists() else ():
            try:
                part, step, fields = json.loads(line)
                self.results[part, step] = Result(**fields)
            except (ValueError, TypeError):
                continue  # The step of a torn line runs again.

    def get(self, part: str, step: str) -> Result:
        return self.results.get((part, step), Result())

    def record(self, part: str, step: str, result: Result) -> None:
        self.results[part, step] = result = result._replace(finished=time.time())
        with self.path.open("a") as file:
            file.write("\n" + json.dumps([part, step, result._asdict()]))

    def row(self, part: str, steps: Collection[str], commit: str) -> tuple[str, ...]:
        results = {step: self.get(part, step) for step in steps}
        counts = Counter(result.outcome for result in results.values())
        outcome = next((outcome for outcome in OUTCOMES if counts[outcome]), "not run")
        ran = [result for result in results.values() if result.commit]
        if outcome == "passed" and any(result.commit != commit for result in ran):
            outcome = "outdated"
        details = [f"{step}: {result.summary}" for wanted in ("failed", "skipped")
                   for step, result in results.items() if result.outcome == wanted]
        if len(details) > MOST_DETAILS:
            details[MOST_DETAILS:] = [f"{counts['failed']} failed and {counts['skipped']} skipped"]
        if len(steps) > 1:
            details.insert(0, f"{counts['passed']} of {len(steps)} steps passed")
        elif not details:
            details = [result.summary for result in ran]
        oldest = min(ran, key=lambda result: result.finished, default=None)
        return (part, outcome, oldest.commit[:8] if oldest else "-",
                age_text(oldest.finished) if oldest else "-",
                f"{sum(result.seconds for result in ran) / 60:.0f}", "; ".join(details))

    def report(self, parts: Mapping[str, Collection[str]], commit: str) -> bool:
        """Prints the table. Returns whether all steps have passed on `commit`."""
        rows = [("part", "result", "oldest", "age", "minutes", "details"),
                *(self.row(part, steps, commit) for part, steps in parts.items())]
        widths = [max(map(len, column)) for column in zip(*rows)]
        for row in rows:
            print("  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip())
        return all(row[1] == "passed" for row in rows[1:])
