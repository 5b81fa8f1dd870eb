#!/usr/bin/env python3
"""Runs clang-tidy with warnings as errors, and skips the files that have passed before.

usage: cached_clang_tidy.py BUILD_DIR FILE…    (from the root of the checkout)

A pass is recorded under a hash of all that decides it: clang-tidy's version, its configuration,
the compiler flags, and the contents of the file and of everything that it includes. The records
are empty files in ~/.cache/kvhost-lint, which every checkout shares. A failure is not recorded.

Only findings in the file itself are reported, so a header is checked by naming it.
"""

import functools
import hashlib
import json
import os
import shlex
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path.cwd()
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kvhost-lint"
TIDY = ["clang-tidy", "--quiet", "--warnings-as-errors=*", "--header-filter="]


def run(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)


def read_flags(build_dir: Path) -> dict[Path, list[str]]:
    """Returns the compiler flags of each source in the build's compilation database."""
    flags = {}
    for entry in json.loads((build_dir / "compile_commands.json").read_text()):
        words = shlex.split(entry["command"])
        flags[Path(entry["file"]).resolve()] = words[1:words.index("-o")]
    return flags


def flags_for(file: Path, known: dict[Path, list[str]]) -> list[str]:
    """A header, or a source that the build does not compile, takes the nearest source's flags."""
    nearest = max(known, key=lambda other: (len(os.path.commonpath([file, other])), other == file))
    flags = [flag for flag in known[nearest] if not flag.startswith("-std=")]
    # Not "-x c++-header": with that, clang-tidy drops all the flags.
    language = ["-xc", "-std=c11"] if file.suffix in (".c", ".h") else ["-xc++", "-std=c++20"]
    if file.is_relative_to(ROOT / "examples"):
        flags += [f"-I{ROOT}/client/include", f"-I{ROOT}/core/include"]
    return [*flags, f"-I{ROOT}/sdk/include", *language]


@functools.cache
def digest_of(path: str) -> str:
    return hashlib.sha256(Path(path).read_bytes()).hexdigest()


def record_of(file: Path, flags: list[str]) -> Path | None:
    """Returns where a pass is recorded, or None if the file cannot be preprocessed."""
    rule = run(["clang", *flags, "-M", "-MT", "inputs", str(file)])
    if rule.returncode != 0:
        return None
    inputs = shlex.split(rule.stdout.replace("\\\n", " "))[1:]
    facts = [
        run([*TIDY, "--version"]).stdout,
        run([*TIDY, "--dump-config", str(file), "--"]).stdout,
        *flags,
        *(f"{path} {digest_of(path)}" for path in inputs),
    ]
    return CACHE / hashlib.sha256("\n".join(facts).replace(str(ROOT), "").encode()).hexdigest()


def check(file: Path, flags: list[str]) -> str:
    """Returns "cached", "passed" or "failed", and prints the findings."""
    record = record_of(file, flags)
    if record and record.exists():
        return "cached"
    result = run([*TIDY, str(file), "--", *flags])
    if result.returncode != 0:
        print(result.stdout + result.stderr, end="", flush=True)
        return "failed"
    if record:
        record.touch()
    return "passed"


def main(build_dir: str, *names: str) -> int:
    CACHE.mkdir(parents=True, exist_ok=True)
    known = read_flags(Path(build_dir))
    files = [ROOT / name for name in names]
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(lambda file: check(file, flags_for(file, known)), files))
    counts = (f"{results.count(result)} {result}" for result in ("cached", "passed", "failed"))
    print("lint: clang-tidy:", ", ".join(counts))
    return 1 if "failed" in results else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
