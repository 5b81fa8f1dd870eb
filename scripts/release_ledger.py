"""The latest result of each step of scripts/check-release, in a file that is committed."""
import hashlib
import re
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

from release_plan import ROOT, Part

RESULTS = "tests/checks/results.tsv"
AFTER_FAILURE = " (after a failure on these sources)"
# The Markdown files of the project templates are compiled into kvctl.
DOCS = re.compile(r"docs/.*|[^/]*\.md|(?!kvctl/templates/).*/README\.md")


def git(*arguments: str) -> str:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True).strip()


def has_uncommitted_changes(part: Part) -> bool:
    """Only the files on which the part's results depend count."""
    paths = (git("diff", "--name-only", "--no-renames", "-z", "HEAD")
             + git("ls-files", "--others", "--exclude-standard", "-z")).split("\0")
    return any(path not in ("", RESULTS) and (part.reads_docs or not DOCS.fullmatch(path))
               for path in paths)


class Sources:
    """What HEAD contains. Unlike its commit id, the hashes survive a rebase and a new result."""

    def __init__(self) -> None:
        self.commit = git("rev-parse", "--short=10", "HEAD")
        code, everything = hashlib.sha256(), hashlib.sha256()
        for entry in git("ls-tree", "-r", "-z", "HEAD").split("\0"):
            if (path := entry.partition("\t")[2]) != RESULTS:
                everything.update(entry.encode())
                code.update(b"" if DOCS.fullmatch(path) else entry.encode())
        self.code, self.everything = code.hexdigest()[:10], everything.hexdigest()[:10]

    def hash_for(self, part: Part) -> str:
        return self.everything if part.reads_docs else self.code


class Result(NamedTuple):
    outcome: str = "not run"
    commit: str = ""
    sources: str = ""  # Sources.hash_for() of the step's part
    finished: str = ""  # ISO 8601 in UTC, which sorts by time
    seconds: int = 0
    summary: str = ""


def prevailing(one: Result, other: Result) -> Result:
    """Decides between two results of a step, as a merge leaves them. No pass hides a failure."""
    older, newer = sorted((one, other), key=lambda result: result.finished)
    is_hidden = (older.outcome == "failed" and older.sources == newer.sources
                 and not newer.summary.endswith(AFTER_FAILURE))
    return older if is_hidden else newer


class Ledger:
    """Replaces its file atomically, so an interruption cannot lose an earlier result."""

    HEADER = "\t".join(("part", "step", *Result._fields))

    def __init__(self, plan: dict[str, Part], scratch: Path) -> None:
        self.plan, self.scratch = plan, scratch
        self.load()

    def load(self) -> None:
        self.results: dict[tuple[str, str], Result] = {}
        path = ROOT / RESULTS
        for number, line in enumerate(path.read_text().splitlines() if path.exists() else (), 1):
            if line == self.HEADER or not line:
                continue
            try:
                part, step, outcome, commit, sources, finished, seconds, summary = line.split("\t")
                result = Result(outcome, commit, sources, finished, int(seconds), summary)
                self.results[part, step] = prevailing(self.get(part, step), result)
            except ValueError:
                sys.exit(f"check-release: {RESULTS}:{number} is not a result; fix or delete that "
                         f"line: {line}")

    def get(self, part: str, step: str) -> Result:
        return self.results.get((part, step), Result())

    def record(self, part: str, step: str, result: Result) -> None:
        """Also drops the results of steps that the plan does not have."""
        self.load()  # A pull may have changed the file.
        self.results[part, step] = result
        lines = ["\t".join(map(str, (name, its_step, *self.results[name, its_step])))
                 for name in sorted(self.plan) for its_step in self.plan[name].steps
                 if (name, its_step) in self.results]
        self.scratch.write_text("\n".join((self.HEADER, *lines, "")))
        self.scratch.replace(ROOT / RESULTS)
