"""Finds the files in which clang-tidy may have a finding, without running it on each of them.

clang-tidy spends most of its time matching its checks against the standard and Boost headers, so
files with the same flags are checked as one unit. A unit hides two kinds of error: a missing
#include, and the findings of PER_FILE_CHECKS. passes_alone() finds those, for the release gate.

The functions here only raise suspicion. The caller checks a suspect by itself for the verdict.
"""

import functools
import re
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

# These checks look only at the main file, or depend on what else the translation unit declares.
# Each has a pattern that matches all code that it could report.
PER_FILE_CHECKS = {
    "bugprone-forward-declaration-namespace": r"\b(class|struct|union)\b[^;{(]*;",
    "misc-unused-alias-decls": r"\bnamespace\b[^;{]*=",
    "misc-unused-using-decls": r"\busing\s+(?!namespace\b|\w+\s*=)",
    "readability-redundant-preprocessor": r"#\s*if",
}
SLOW_HEADER = re.compile(r"/c\+\+/\w+/(algorithm|chrono|functional|memory|string|vector)$")
DIAGNOSTIC = re.compile(r"^(.+?):\d+:\d+: (error|warning|note): ", re.MULTILINE)


@dataclass(frozen=True)
class Source:
    path: Path
    flags: tuple[str, ...]
    config: str  # clang-tidy's configuration for this file
    inputs: tuple[str, ...]  # the file and all that it includes; empty if it does not preprocess


def run(command: list[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, capture_output=True, text=True, errors="replace", check=False)


def write_includes(names: list[str], scratch: Path) -> str:
    """Returns the path of a new file that includes the named files."""
    with tempfile.NamedTemporaryFile("w", dir=scratch, suffix=".cpp", delete=False) as file:
        file.writelines(f'#include "{name}"\n' for name in names)
    return file.name


@functools.cache
def precompile(headers: tuple[str, ...], scratch: Path) -> list[str]:
    """Returns the flags that load these standard headers in precompiled form."""
    if not headers:
        return []
    path = write_includes(list(headers), scratch)
    run(["clang", "-xc++-header", "-std=c++20", "-fpch-instantiate-templates", path, "-o",
         f"{path}.pch"])
    return ["-include-pch", f"{path}.pch"]


def passes_alone(source: Source, scratch: Path) -> bool:
    """Returns whether the file compiles by itself and passes PER_FILE_CHECKS."""
    text = source.path.read_text(errors="replace")
    if checks := [check for check, pattern in PER_FILE_CHECKS.items() if re.search(pattern, text)]:
        return run(["clang-tidy", f"--checks=-*,{','.join(checks)}", "--warnings-as-errors=*",
                    "--header-filter=", str(source.path), "--", *source.flags]).returncode == 0
    # Only headers that the file includes anyway are precompiled, so no missing one is supplied.
    headers = sorted({match[1] for match in map(SLOW_HEADER.search, source.inputs) if match})
    # The options for code generation would have to equal those of the precompiled header.
    flags = [flag for flag in source.flags if not flag.startswith(("-O", "-f", "-pthread"))]
    return run(["clang", "-fsyntax-only", "-w", *flags, *precompile(tuple(headers), scratch),
                str(source.path)]).returncode == 0


def suspects_in_unit(unit: list[Source], scratch: Path) -> list[Source]:
    """Runs all checks on files that have the same flags and configuration."""
    if len(unit) < 2:
        return unit
    path = write_includes([str(source.path) for source in unit], scratch)
    result = run(["clang-tidy", f"--config={unit[0].config}", "--warnings-as-errors=-*",
                  "--header-filter=.*", path, "--", *unit[0].flags, "-ferror-limit=0"])
    compiles = result.returncode == 0
    named = {Path(name).resolve() for name, level in DIAGNOSTIC.findall(result.stdout)
             if compiles or level == "error"}
    suspects = [source for source in unit if source.path.resolve() in named]
    if compiles:
        return suspects
    # Two files may define the same file-local name. The checks skip code that has errors, so the
    # other files are checked again.
    # If the errors are only in a header, the files that include it are the suspects.
    includers = [source for source in unit
                 if named & {Path(name).resolve() for name in source.inputs}]
    suspects = suspects or includers or unit
    print("lint: clang-tidy: checked separately, because their unit does not compile:",
          *(source.path.name for source in suspects), flush=True)
    return suspects + suspects_in_unit([other for other in unit if other not in suspects], scratch)
