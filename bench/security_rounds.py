#!/usr/bin/env python3
"""Measures the cost of grants, and compares TLS throughput with redis-server's.

Run it with scripts/bench --security. bench/README.md describes the method.
"""

import argparse
import contextlib
import csv
import socket
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

ROLES = 1000
KEYS = 100_000
TIME_LIMIT_S = 120
COMPARISONS = (("grants", "open"), ("tls", "redis-tls"))


@dataclass
class Server:
    name: str
    port: int
    client_flags: list[str]
    process: subprocess.Popen[bytes]

    def cpu_seconds(self) -> float:
        tasks = Path(f"/proc/{self.process.pid}/task").glob("*/schedstat")
        return sum(int(task.read_text().split()[0]) for task in tasks) / 1e9


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True,
                          timeout=TIME_LIMIT_S).stdout


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return int(probe.getsockname()[1])


@contextlib.contextmanager
def running(name: str, port: int, flags: list[str], *command: str | Path) -> Iterator[Server]:
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        deadline = time.monotonic() + TIME_LIMIT_S
        probe = ["redis-cli", "-p", str(port), *flags, "set", "key:probe", "1"]
        while subprocess.run(probe, capture_output=True, timeout=TIME_LIMIT_S).stdout != b"OK\n":
            if process.poll() is not None or time.monotonic() > deadline:
                raise SystemExit(f"the server {name} did not start")
            time.sleep(0.1)
        yield Server(name, port, flags, process)
    finally:
        process.kill()
        process.wait()


def role_tables() -> str:
    """The last role grants the benchmark's keys. The other prefixes sort on both sides of it."""
    prefixes = [f"{'az'[i % 2]}{i:04}/" for i in range(ROLES - 1)] + ["key:"]
    return "".join(f'[[security.role]]\nname = "r{i}"\n'
                   f'grants = [{{ prefix = "{prefix}", access = "write" }}]\n'
                   for i, prefix in enumerate(prefixes))


def start_servers(stack: contextlib.ExitStack, programs: Path, work: Path) -> list[Server]:
    output_of(programs / "kvctl", "init", work / "pki")
    cert, key = work / "pki/node1/server.crt", work / "pki/node1/server.key"
    token = output_of(programs / "kvctl", "user", "add", "bench", "--file", work / "users.toml",
                      "--role", ",".join(f"r{i}" for i in range(ROLES))).strip()
    login = ('[[security.authenticator]]\nplugin = "static"\noptions.file = "users.toml"\n'
             + role_tables())
    tls_flags = ["-a", token, "--tls", "--cacert", str(work / "pki/ca.crt")]
    servers = []
    nodes: list[tuple[str, str, list[str]]] = [
        ("open", "", []), ("grants", login, ["-a", token]),
        ("tls", f'{login}[security.tls]\ncert = "{cert}"\nkey = "{key}"\n', tls_flags)]
    for name, security, flags in nodes:
        port = free_port()
        config = work / f"{name}.toml"
        config.write_text(f'node.data_dir = "{name}"\nengine.wal_sync = "interval"\n'
                          'metrics.plugin = "none"\n[[transport]]\nplugin = "resp"\n'
                          f'options.listen = "127.0.0.1:{port}"\n{security}')
        servers.append(stack.enter_context(
            running(name, port, flags, programs / "kvhost", "--config", config)))
    port = free_port()
    servers.append(stack.enter_context(running(
        "redis-tls", port, tls_flags, "redis-server", "--bind", "127.0.0.1", "--port", "0",
        "--tls-port", str(port), "--tls-cert-file", cert, "--tls-key-file", key,
        "--tls-auth-clients", "no", "--requirepass", token, "--dir", work, "--save", "",
        "--appendonly", "yes", "--appendfsync", "everysec")))
    return servers


def measure(server: Server, test: str, pipeline: int, requests: int, value_bytes: int = 100,
            keys: int = KEYS) -> tuple[float, float]:
    """Returns the requests per second, and the server's CPU time per request in microseconds."""
    before = server.cpu_seconds()
    report = subprocess.run(
        ["redis-benchmark", "-p", str(server.port), *server.client_flags, "-t", test, "-c", "50",
         "-d", str(value_bytes), "-P", str(pipeline), "-n", str(requests), "-r", str(keys),
         "--csv"],
        check=True, capture_output=True, text=True, timeout=TIME_LIMIT_S).stdout
    rate = float(list(csv.reader(report.splitlines()))[-1][1])
    return rate, (server.cpu_seconds() - before) * 1e6 / requests


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=9)
    arguments = parser.parse_args()
    print("| comparison | test | pipeline | requests/s | ratio (quartiles) | CPU, µs |")
    print("|---|---|--:|---|---|---|")
    with tempfile.TemporaryDirectory() as work, contextlib.ExitStack() as stack:
        servers = {server.name: server
                   for server in start_servers(stack, arguments.build / "bin", Path(work))}
        for server in servers.values():
            measure(server, "set", 64, 5 * KEYS)
        for pair in COMPARISONS:
            for test, pipeline in (("get", 1), ("get", 16), ("set", 1), ("set", 16)):
                rounds: dict[str, list[tuple[float, float]]] = {name: [] for name in pair}
                for number in range(arguments.rounds):
                    for name in pair[::-1] if number % 2 else pair:
                        rounds[name].append(measure(servers[name], test, pipeline,
                                                    40_000 if pipeline == 1 else 400_000))
                low, middle, high = statistics.quantiles(
                    ours[0] / theirs[0] for ours, theirs in zip(*rounds.values()))
                rates, cpu = ([statistics.median(one[column] for one in rounds[name])
                               for name in pair] for column in (0, 1))
                print(f"| {' / '.join(pair)} | {test.upper()} | {pipeline} "
                      f"| {rates[0]:,.0f}/{rates[1]:,.0f} | **{middle:.2f}** "
                      f"({low:.2f}–{high:.2f}) | {cpu[0]:.2f}/{cpu[1]:.2f} |", flush=True)


if __name__ == "__main__":
    main()
