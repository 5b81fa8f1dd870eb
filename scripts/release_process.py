"""Runs the commands of scripts/check-release so that none of their processes outlives the check."""
import contextlib
import fcntl
import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from release_plan import ROOT


def lock_checkout(path: Path) -> int:
    """Returns the lock's descriptor. The steps inherit it, because they outlive a killed check."""
    lock = os.open(path, os.O_RDWR | os.O_CREAT, 0o644)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        sys.exit("check-release: another check or one of its steps runs in this checkout. Wait for "
                 f"it, or end it with: fuser -k -TERM {path.relative_to(ROOT)}")
    return lock


def end_group(leader: subprocess.Popen[bytes]) -> None:
    """Sends SIGTERM to the group, and SIGKILL if a process still cleans up after 30 s."""
    with contextlib.suppress(ProcessLookupError):
        os.killpg(leader.pid, signal.SIGTERM)
        for _ in range(300):
            leader.poll()  # A zombie would count as a member of the group.
            os.killpg(leader.pid, 0)
            time.sleep(0.1)
        os.killpg(leader.pid, signal.SIGKILL)


@contextlib.contextmanager
def interruptions_delayed() -> Iterator[None]:
    """Delays an interruption to the end of the block.

    It replaces the handlers instead of blocking the signals, because a child inherits the mask.
    """
    arrived: list[int] = []
    handlers = {number: signal.signal(number, lambda one, _: arrived.append(one))
                for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for one in arrived:
            signal.raise_signal(one)


@contextlib.contextmanager
def started(command: str, log: Path, lock: int) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a shell command in a process group of its own, which ends with the block."""
    with contextlib.ExitStack() as cleanup:
        with log.open("wb") as output, interruptions_delayed():
            process = subprocess.Popen(command, shell=True, cwd=ROOT, stdin=subprocess.DEVNULL,
                                       stdout=output, stderr=output, start_new_session=True,
                                       pass_fds=[lock])
            cleanup.callback(end_group, process)
        yield process
