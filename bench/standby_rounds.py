#!/usr/bin/env python3
"""Measures the write latency of three raft voters while the link to their standby is slow or cut.

Run it with scripts/bench --standby. bench/README.md describes the method.
"""

import argparse
import contextlib
import json
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from wan_link import WanLink

PEER_PORT, TCP_PORT, RESP_PORT = 21001, 21090, 21379
# Each has the delay in either direction, or None if the link is cut.
LINKS = {"no delay": 0.0, "100 ms of delay": 0.1, "cut": None}


def host_of(number: int) -> str:
    return f"127.0.85.{number}"


def start_node(build: Path, folder: Path, number: int,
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
    with (folder / f"node{number}.log").open("wb") as log:
        return subprocess.Popen([build / "bin/kvhost", "--config", config, *flags],
                                stdout=log, stderr=log)


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit("the cluster did not reach the expected state within a minute")
        time.sleep(0.2)


def latencies_ms(requests: int) -> tuple[float, float]:
    """Returns the median and the 99th percentile of one client's SETs."""
    lines = subprocess.check_output(
        ["redis-benchmark", "-h", host_of(1), "-p", str(RESP_PORT), "-t", "set", "-c", "1",
         "-d", "100", "-r", "100000", "-n", str(requests), "--csv"],
        text=True, stderr=subprocess.DEVNULL, timeout=120).replace('"', "").splitlines()
    row = dict(zip(lines[-2].split(","), lines[-1].split(",")))
    return float(row["p50_latency_ms"]), float(row["p99_latency_ms"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--requests", type=int, default=2000)
    arguments = parser.parse_args()

    def kvctl(*words: str) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run([arguments.build / "bin/kvctl", "--endpoint",
                               f"{host_of(1)}:{TCP_PORT}", *words], capture_output=True, timeout=90)

    def has_caught_up() -> bool:
        status = json.loads(kvctl("--output", "json", "status").stdout)
        peers = status["replication"]["view"]["peers"]
        return len(peers) == 3 and all(peer["connected"] and peer.get("lag") == 0 for peer in peers)

    link = WanLink()
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=arguments.build)))
        stack.callback(link.close)
        near = {n: f"{host_of(n)}:{PEER_PORT}" for n in (1, 2, 3)}
        far = {n: link.relay((host_of(n), 0), (host_of(n), PEER_PORT)) for n in (1, 2, 3, 4)}
        standby = far.pop(4)
        for n in (1, 2, 3, 4):
            node = start_node(arguments.build, folder, n, near if n in near else far,
                              near.get(n, standby))
            stack.callback(node.wait, 60)
            stack.callback(node.kill)
        for words in (["form"], ["add", "node4", "--address", standby, "--learner"],
                      ["transfer-leader", "node1"]):
            wait_until(lambda: kvctl("cluster", *words).returncode == 0)
        results: dict[str, list[tuple[float, float]]] = {name: [] for name in LINKS}
        for _ in range(arguments.rounds):
            for name, delay_s in LINKS.items():
                wait_until(has_caught_up)
                link.delay_s = delay_s or 0
                if delay_s is None:
                    link.is_up.clear()
                results[name].append(latencies_ms(arguments.requests))
                link.is_up.set()
    print("| link | median, ms | ratio | p99, ms | ratio |\n|---|--:|--:|--:|--:|")
    for name, rounds in results.items():
        cells = []
        for i in (0, 1):
            ratios = [one[i] / base[i] for one, base in zip(rounds, results["no delay"])]
            cells += [f"{statistics.median(one[i] for one in rounds):.2f}",
                      f"{statistics.median(ratios):.2f}"]
        print(f"| {name} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
