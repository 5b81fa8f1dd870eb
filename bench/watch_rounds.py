#!/usr/bin/env python3
"""Measures what watches cost writers, and compares their delivery with etcd's.

Run it with scripts/bench --watch. bench/README.md describes the method.
"""

import argparse
import contextlib
import json
import resource
import socket
import statistics
import subprocess
import tempfile
from pathlib import Path

from security_rounds import Server, free_port, measure, output_of, running

IDLE_WATCHERS = 1000


def start_node(stack: contextlib.ExitStack, build: Path, folder: Path,
               options: str) -> tuple[Server, dict[str, int]]:
    ports = {name: free_port() for name in ("resp", "http", "tcp")}
    folder.mkdir()
    (folder / "node.toml").write_text(f'metrics.plugin = "none"\n{options}\n' + "".join(
        f'[[transport]]\nplugin = "{name}"\noptions.listen = "127.0.0.1:{port}"\n'
        for name, port in ports.items()) + "[node]\ndata_dir = 'data'\n")
    return stack.enter_context(running(folder.name, ports["resp"], [], build / "bin/kvhost",
                                       "--config", folder / "node.toml")), ports


def measure_cost(build: Path, work: Path, rounds: int, sync: str) -> None:
    with contextlib.ExitStack() as stack:
        servers = []
        for name, options in (("off", 'watch.history = "0B"'), ("history", ""), ("watchers", "")):
            server, ports = start_node(stack, build, work / name,
                                       f'engine.wal_sync = "{sync}"\n{options}')
            servers.append(server)
            measure(server, "set", 64, 600_000)
        for number in range(IDLE_WATCHERS):
            watcher = stack.enter_context(socket.create_connection(("127.0.0.1", ports["http"])))
            watcher.sendall(f"GET /v1/watch?prefix={'az'[number % 2]}{number}/ HTTP/1.1\r\n"
                            "Host: bench\r\n\r\n".encode())
            if not watcher.recv(4096).startswith(b"HTTP/1.1 200"):
                raise SystemExit("the node refused a watch")
        rates: dict[str, list[float]] = {server.name: [] for server in servers}
        for number in range(rounds):
            for server in servers[number % 3:] + servers[:number % 3]:
                rates[server.name].append(measure(server, "set", 16, 400_000)[0])
        cells = []
        for name in ("history", "watchers"):
            low, middle, high = statistics.quantiles(
                ours / off for ours, off in zip(rates[name], rates["off"]))
            cells.append(f"**{middle:.2f}** ({low:.2f}–{high:.2f})")
        print(f"| {sync} | {statistics.median(rates['off']):,.0f} | {' | '.join(cells)} |")


def build_load(name: str, work: Path) -> None:
    with_go = Path(__file__).resolve().parents[1] / "scripts/with-go"
    subprocess.run([with_go, "go", "build", "-o", work / name, name], check=True, timeout=600)


def measure_delivery(build: Path, work: Path, rounds: int) -> None:
    build_load("watchload", work)
    with contextlib.ExitStack() as stack:
        endpoints = {"kvhost": start_node(stack, build, work / "node", "")[1]["tcp"],
                     "etcd": free_port()}
        url = f"http://127.0.0.1:{endpoints['etcd']}"
        etcd = stack.enter_context(subprocess.Popen(
            ["etcd", "--data-dir", work / "etcd", "--listen-client-urls", url,
             "--advertise-client-urls", url, "--listen-peer-urls",
             f"http://127.0.0.1:{free_port()}"], stderr=subprocess.DEVNULL))
        stack.callback(etcd.kill)
        for watchers, writers in ((1, 1), (1000, 1), (1000, 16)):
            runs: dict[str, list[dict[str, float]]] = {name: [] for name in endpoints}
            for _ in range(rounds):
                for name, port in endpoints.items():
                    runs[name].append(json.loads(output_of(
                        work / "watchload", "-target", name, "-endpoint", f"127.0.0.1:{port}",
                        "-watchers", str(watchers), "-writers", str(writers), "-writes", "800")))
            cells = ["/".join(form.format(statistics.median(run[column] for run in runs[name]))
                              for name in endpoints) for column, form in
                     (("events_per_s", "{:,.0f}"), ("p50_ms", "{:.2f}"), ("p99_ms", "{:.2f}"))]
            print(f"| {watchers} | {writers} | {' | '.join(cells)} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=15)
    arguments = parser.parse_args()
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    with tempfile.TemporaryDirectory(dir=arguments.build) as work:
        print("| `wal_sync` | SETs/s without a history | with the history "
              "| with 1,000 idle watchers |\n|---|--:|---|---|")
        for sync in ("always", "interval"):
            Path(work, sync).mkdir()
            measure_cost(arguments.build, Path(work, sync), arguments.rounds, sync)
        print("\n| watchers | writers | events/s, kvhost/etcd | median latency, ms | p99, ms |")
        print("|--:|--:|--:|--:|--:|")
        measure_delivery(arguments.build, Path(work), 3)


if __name__ == "__main__":
    main()
