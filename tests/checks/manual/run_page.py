#!/usr/bin/env python3
"""Runs the commands of one page of the manual, in a private network and a temporary directory.

All `sh` blocks of the page run in order in one shell, and any failing command fails the test.
README.md in this folder describes the annotations that a page can use.
"""
import argparse
import contextlib
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ITEM = re.compile(
    r"^ *<!-- test: (?P<verb>\w+) ?(?P<argument>.*?) -->$"
    r"|^(?P<indent> *)```(?P<language>\w*)\n(?P<body>(?s:.*?))^(?P=indent)```$", re.MULTILINE)
EXPECTATION = re.compile(r"(?P<command>.*?)\s+# (?:=> (?P<text>.*)|exit code (?P<code>\d+).*)")

PROLOGUE = r"""
set -euo pipefail
trap 'echo "exit code $? from: $BASH_COMMAND" >&2' ERR
expect_output() {
  local output
  output=$(set -e; eval "$2")
  echo "$output"
  if [[ $output != *"$1"* ]]; then echo "expected '$1' from: $2" >&2; exit 1; fi
}
expect_code() {
  local code=0
  eval "$2" || code=$?
  if [[ $code != "$1" ]]; then echo "exit code $code, not $1, from: $2" >&2; exit 1; fi
}
ip link set lo up
"""
# Nodes that the page leaves running must stop cleanly too.
EPILOGUE = """
for job in $(jobs -pr); do kill "$job"; wait "$job"; done
"""


def with_check(line):
    """Turns a trailing `# => text` or `# exit code N` into a check of that command."""
    if "&&" in line:
        raise ValueError(f"set -e ignores a failure before &&, so use two lines: {line}")
    match = EXPECTATION.fullmatch(line)
    if not match:
        return line
    if match["code"]:
        return shlex.join(["expect_code", match["code"], match["command"]])
    return shlex.join(["expect_output", match["text"], match["command"]])


def read_steps(page, variant):
    """Yields (place, file name or None, content) for each file and command block of the page."""
    text = page.read_text(encoding="utf-8")
    selected, skip, file_name = True, False, None
    for item in ITEM.finditer(text):
        line_number = text.count("\n", 0, item.start()) + 1
        place = f"{page.name}:{line_number}"
        verb, argument = item["verb"], item["argument"]
        if verb == "variant":
            selected = argument in ("all", variant)
        elif not selected:
            continue
        elif verb == "after":
            yield from read_steps(page.parent / argument, variant)
        elif verb == "run":
            yield place, None, with_check(argument)
        elif verb == "machines":
            yield place, None, Path(__file__).with_name("machines.sh").read_text(encoding="utf-8")
        elif verb == "skip":
            skip = True
        elif verb == "file":
            file_name = argument
        elif verb:
            raise ValueError(f"{place}: unknown annotation '{verb}'")
        else:
            lines = [line.removeprefix(item["indent"]) for line in item["body"].splitlines()]
            if file_name:
                yield place, file_name, "\n".join(lines) + "\n"
            elif item["language"] == "sh" and not skip:
                yield place, None, "\n".join(map(with_check, lines))
            skip, file_name = False, None


def make_script(steps, progress):
    """Returns a shell script that records in the file `progress` which step it has reached."""
    parts = [PROLOGUE]
    for place, file_name, content in steps:
        parts.append(f"echo {shlex.quote(place)} >>{shlex.quote(str(progress))}")
        if file_name:
            parts.append(shlex.join(["mkdir", "-p", str(Path(file_name).parent)]))
            content = f"printf %s {shlex.quote(content)} >{shlex.quote(file_name)}"
        parts.append(content)
    return "\n".join(parts + [EPILOGUE])


def namespace_command():
    """Returns the command prefix that creates a private network, or None if none is allowed."""
    for flags in (["--net"], ["--user", "--map-root-user", "--net"]):
        command = ["unshare", *flags, "--"]
        if subprocess.run(command + ["true"], stderr=subprocess.DEVNULL).returncode == 0:
            return command
    return None


def make_home(home, build):
    """Makes `home` look like a checkout with a release build, and returns the environment."""
    (home / "build").mkdir(parents=True)
    (home / "build/release").symlink_to(build)
    (home / "bin").symlink_to(build / "bin")
    # Without this file, curl exits with 0 after an HTTP error.
    (home / ".curlrc").write_text("silent\nshow-error\nfail-with-body\n")
    environment = {name: value for name, value in os.environ.items()
                   if not name.lower().endswith("_proxy") and name != "KVCTL_ENDPOINT"}
    tools = Path(__file__).resolve().parents[3] / "build/tools"
    (home / "node_modules").symlink_to(tools / "npm/node_modules")
    path = f"{build / 'bin'}:{os.environ['PATH']}:{tools / 'usr/bin'}:{tools / 'usr/sbin'}"
    return environment | {"HOME": str(home), "CURL_HOME": str(home), "PATH": path}


def wait_for(shell, progress, deadline_s):
    """Returns why the shell failed, or None. Each step may take `deadline_s` seconds."""
    reached, since = "", time.monotonic()
    while True:
        with contextlib.suppress(subprocess.TimeoutExpired):
            code = shell.wait(timeout=0.5)
            return f"exit code {code}" if code else None
        if (now_reached := progress.read_text()) != reached:
            reached, since = now_reached, time.monotonic()
        elif time.monotonic() - since > deadline_s:
            return f"not finished after {deadline_s} s"


def run(steps, build, deadline_s):
    unshare = namespace_command()
    if not unshare:
        print("SKIPPED: root is needed for network namespaces" if os.geteuid() != 0 else
              "SKIPPED: [kernel] the kernel does not allow network namespaces")
        return 77
    with tempfile.TemporaryDirectory(prefix="kvhost-manual-") as folder:
        home, script, progress = (Path(folder) / name for name in ("home", "page.sh", "progress"))
        environment = make_home(home, build)
        progress.write_text("setup\n")
        script.write_text(make_script(steps, progress), encoding="utf-8")
        shell = subprocess.Popen(unshare + ["bash", script], cwd=home, env=environment,
                                 stdin=subprocess.DEVNULL, start_new_session=True)
        try:
            failure = wait_for(shell, progress, deadline_s)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
            shell.wait()
        if not failure:
            print(f"passed: {len(steps)} steps")
            return 0
        for log in sorted(home.glob("*.log")):
            print(f"--- {log.name}\n{log.read_text(errors='replace')[-4000:]}")
        print(f"FAILED: {progress.read_text().split()[-1]}: {failure}")
        return 1


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the build directory")
    parser.add_argument("page", type=Path)
    parser.add_argument("--variant", default="all", help="which alternative of the page to follow")
    parser.add_argument("--deadline", type=int, default=60, help="seconds allowed for each step")
    parser.add_argument("--extract", type=Path, metavar="FILE",
                        help="write the page's file of this name and run nothing")
    options = parser.parse_args()
    steps = list(read_steps(options.page, options.variant))
    if options.extract:
        files = {name: content for _, name, content in steps}
        options.extract.write_text(files[options.extract.name], encoding="utf-8")
        return 0
    if not steps:
        sys.exit(f"FAILED: {options.page} has no commands")
    # Exit through the cleanup in run(), which kills the page's processes.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    return run(steps, options.build.resolve(), options.deadline)


if __name__ == "__main__":
    sys.exit(main())
