"""Starts and drives raft members, each on a loopback address of its own."""

import contextlib
import subprocess
from pathlib import Path

from servers import redis_benchmark, spawn, succeeds, wait_until

PEER_PORT, TCP_PORT, RESP_PORT = 21001, 21090, 21379


def host_of(number: int) -> str:
    return f"127.0.85.{number}"


def start_member(stack: contextlib.ExitStack, build: Path, folder: Path, number: int,
                 peers: dict[int, str], address: str, *flags: str) -> subprocess.Popen[bytes]:
    host = host_of(number)
    listed = ", ".join(f'{{ id = "node{n}", address = "{at}" }}' for n, at in peers.items())
    config = folder / f"node{number}.toml"
    config.write_text(f"""node = {{ id = "node{number}", data_dir = "data{number}" }}
transport = [{{ plugin = "tcp", options.listen = "{host}:{TCP_PORT}" }},
             {{ plugin = "resp", options.listen = "{host}:{RESP_PORT}" }}]
metrics.plugin = "none"
replication.plugin = "raft"
[replication.options]
cluster_id = "bench"
bootstrap = "existing"
listen = "{host}:{PEER_PORT}"
address = "{address}"
peers = [{listed}]
""")
    return spawn(stack, build / "bin/kvhost", "--config", config, *flags)


def kvctl_at(build: Path, number: int) -> list[str | Path]:
    return [build / "bin/kvctl", "--endpoint", f"{host_of(number)}:{TCP_PORT}"]


def insist(build: Path, number: int, *words: str) -> None:
    """Repeats a command of kvctl until it succeeds."""
    wait_until(lambda: succeeds(*kvctl_at(build, number), *words),
               f"kvctl {' '.join(words)} succeeds")


def load_first_member(*arguments: str | int) -> dict[str, str]:
    return redis_benchmark("-h", host_of(1), "-p", RESP_PORT, "-d", 100, *arguments, limit_s=600)
