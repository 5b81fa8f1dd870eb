"""The table that scripts/check-release prints: one row for each part."""
import re
from collections import Counter

from release_ledger import Ledger, Sources
from release_plan import Part

# A part has the first of these outcomes that one of its steps has.
OUTCOMES = ("failed", "not run", "skipped", "outdated", "passed")
MOST_DETAILS = 5


def row(name: str, part: Part, ledger: Ledger, sources: Sources) -> tuple[str, ...]:
    results = {step: ledger.get(name, step) for step in part.steps}
    counts = Counter(
        "outdated" if result.outcome == "passed" and result.sources != sources.hash_for(part)
        else result.outcome for result in results.values())
    outcome = next((outcome for outcome in OUTCOMES if counts[outcome]), "not run")
    ran = [result for result in results.values() if result.commit]
    details = [f"{step}: {result.summary}" for wanted in ("failed", "skipped")
               for step, result in results.items() if result.outcome == wanted]
    if len(details) > MOST_DETAILS:
        details[MOST_DETAILS:] = [f"{counts['failed']} failed and {counts['skipped']} skipped"]
    if len(results) > 1:
        details.insert(0, f"{counts['passed'] + counts['outdated']} of {len(results)} steps passed")
        if skips := sum(int(count) for result in ran if result.outcome == "passed"
                        for count in re.findall(r"(\d+) skipped", result.summary)):
            details.insert(1, f"{skips} of their tests skipped")
    elif not details:
        details = [result.summary for result in ran]
    oldest = min(ran, key=lambda result: result.finished, default=None)
    return (name, "gate" if part.is_gate else "slices", outcome, oldest.commit if oldest else "-",
            oldest.finished[:10] if oldest else "-",
            f"{sum(result.seconds for result in ran) / 60:.0f}", "; ".join(details))


def report(parts: dict[str, Part], ledger: Ledger, sources: Sources) -> bool:
    """Prints the table. Returns whether all steps have passed on these sources."""
    rows = [("part", "tier", "result", "oldest", "date", "minutes", "details"),
            *(row(name, part, ledger, sources) for name, part in parts.items())]
    widths = [max(map(len, column)) for column in zip(*rows)]
    for cells in rows:
        print("  ".join(cell.ljust(width) for cell, width in zip(cells, widths)).rstrip())
    return all(cells[2] == "passed" for cells in rows[1:])
