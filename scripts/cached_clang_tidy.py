#!/usr/bin/env python3
"""Runs clang-tidy with warnings as errors, and skips the files that have passed before.

usage: cached_clang_tidy.py [--each-file] BUILD_DIR FILE…    (from the root of the checkout)

A pass is recorded under a hash of all that decides it: clang-tidy's version, its configuration,
the compiler flags, and the contents of the file and of everything that it includes. The records
are empty files in ~/.cache/kvhost-lint, which every checkout shares. A failure is not recorded.

Only findings in the file itself are reported, so a header is checked by naming it. clang-tidy
runs on a single file only if tidy_units.py suspects that file. --each-file adds the slow search
for what a unit hides, and its passes have records of their own.
"""

import functools
import hashlib
import json
import os
import shlex
import sys
import tempfile
from concurrent.futures import Executor, ThreadPoolExecutor
from pathlib import Path

from tidy_units import Source, passes_alone, run, suspects_in_unit

ROOT = Path.cwd()
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kvhost-lint"
TIDY = ["clang-tidy", "--quiet", "--warnings-as-errors=*", "--header-filter="]
EACH_FILE = sys.argv[1:2] == ["--each-file"]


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
    # clang-tidy reports a compiler warning only if the flags enable it too.
    return [*flags, "-Wthread-safety", f"-I{ROOT}/sdk/include", *language]


@functools.cache
def digest_of(path: str) -> str:
    return hashlib.sha256(Path(path).read_bytes()).hexdigest()


@functools.cache
def linter_version() -> str:
    """A change to these scripts can reveal new findings, as can a new clang-tidy."""
    scripts = (digest_of(__file__), digest_of(str(Path(__file__).with_name("tidy_units.py"))))
    return " ".join([run([*TIDY, "--version"]).stdout, *scripts])


@functools.cache
def config_of(folder: Path) -> str:
    return run([*TIDY, "--dump-config", str(folder / "file"), "--"]).stdout


def describe(file: Path, flags: list[str]) -> Source:
    rule = run(["clang", *flags, "-M", "-MT", "inputs", str(file)])
    inputs = shlex.split(rule.stdout.replace("\\\n", " "))[1:] if rule.returncode == 0 else []
    return Source(file, tuple(flags), config_of(file.parent), tuple(inputs))


def record_of(source: Source) -> Path:
    """Returns where a pass is recorded."""
    facts = [linter_version(), str(EACH_FILE), source.config, *source.flags,
             *(f"{path} {digest_of(path)}" for path in source.inputs)]
    return CACHE / hashlib.sha256("\n".join(facts).replace(str(ROOT), "").encode()).hexdigest()


def passes(source: Source) -> bool:
    """Runs all checks on one file, and prints the findings."""
    result = run([*TIDY, str(source.path), "--", *source.flags])
    if result.returncode != 0:
        print(result.stdout + result.stderr, end="", flush=True)
    return result.returncode == 0


def check_unit(unit: list[Source], scratch: Path) -> int:
    """Records the files that pass, and returns the number of the others."""
    suspects = suspects_in_unit(unit, scratch)
    failures = 0
    for source in unit:
        is_suspect = source in suspects or (EACH_FILE and not passes_alone(source, scratch))
        if not is_suspect or passes(source):
            record_of(source).touch()
        else:
            failures += 1
    return failures


def check_all(sources: list[Source], pool: Executor) -> int:
    """Returns the number of files that fail."""
    units: dict[tuple[str, ...], list[Source]] = {}
    for source in sources:
        units.setdefault((source.config, *source.flags), []).append(source)
    largest_first = sorted(units.values(), key=len, reverse=True)
    with tempfile.TemporaryDirectory() as scratch:
        return sum(pool.map(lambda unit: check_unit(unit, Path(scratch)), largest_first))


def main(build_dir: str, *names: str) -> int:
    CACHE.mkdir(parents=True, exist_ok=True)
    known = read_flags(Path(build_dir))
    files = [ROOT / name for name in names]
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        sources = pool.map(lambda file: describe(file, flags_for(file, known)), files)
        stale = [source for source in sources if not (source.inputs and record_of(source).exists())]
        failed = check_all(stale, pool)
    print(f"lint: clang-tidy: {len(files) - len(stale)} cached, {len(stale) - failed} passed, "
          f"{failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1 + EACH_FILE:]))
