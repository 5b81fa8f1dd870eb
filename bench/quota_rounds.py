#!/usr/bin/env python3
"""Measures the cost of quotas, and how a rate limit protects a user from a flooding neighbor.

Run it with scripts/bench --quotas. bench/README.md describes the method.
"""

import contextlib
import multiprocessing
import socket
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from rounds import compare_costs, option_parser, workspace
from servers import KEYS, TIME_LIMIT_S, Cost, Server, measure, output_of, start_node

NEIGHBOR_RATE = 1000
LOGINS = """security.authenticator = [{ plugin = "static", options.file = "../users.toml" }]
security.role = [{ name = "writer", grants = [{ prefix = "", access = "write" }] }]
"""

Trial = Callable[[], Cost]


def quotas() -> str:
    """50 prefixes and 50 users. The measured writes fall under one of each, below its limit."""
    prefixes = [f'{{ prefix = "{one}", max_size = "100GiB" }}'
                for one in ["key:", *(f"{'az'[i % 2]}{i}/" for i in range(49))]]
    rates = {"bench": 100_000_000, "neighbor": NEIGHBOR_RATE} | {f"u{i}": 10 for i in range(48)}
    users = [f'{{ user = "{name}", writes_per_second = {rate}, write_rate = "100GiB" }}'
             for name, rate in rates.items()]
    return (f'[[filter]]\nplugin = "quota"\noptions.prefixes = [{", ".join(prefixes)}]\n'
            f'options.users = [{", ".join(users)}]\n')


def write_as_neighbor(port: int, token: str, connections: int, depth: int, pause_s: float) -> None:
    """Sends a pipeline on each connection, reads all replies whatever they say, and repeats."""
    request = b"*3\r\n$3\r\nSET\r\n$8\r\nneighbor\r\n$100\r\n" + b"v" * 100 + b"\r\n"
    sockets = [socket.create_connection(("127.0.0.1", port), TIME_LIMIT_S)
               for _ in range(connections)]
    for one in sockets:
        one.sendall(f"AUTH {token}\r\n".encode())
        if one.recv(100) != b"+OK\r\n":
            raise SystemExit("the neighbor cannot log in")
    began, rounds = time.monotonic(), 0
    while time.monotonic() < began + TIME_LIMIT_S:
        for one in sockets:
            one.sendall(request * depth)
        for one in sockets:
            replies = 0
            while replies < depth:
                if not (data := one.recv(1 << 16)):
                    raise SystemExit("the node has disconnected the neighbor")
                replies += data.count(b"\n")
        rounds += 1
        time.sleep(max(0, began + rounds * pause_s - time.monotonic()))


@contextlib.contextmanager
def neighbor(port: int, token: str, connections: int, depth: int, pause_s: float) -> Iterator[None]:
    process = multiprocessing.Process(target=write_as_neighbor,
                                      args=(port, token, connections, depth, pause_s))
    process.start()
    try:
        time.sleep(0.2)
        yield
        if not process.is_alive():
            raise SystemExit("the neighbor has stopped early")
    finally:
        process.kill()
        process.join()


def main() -> None:
    parser = option_parser(__doc__, rounds=31)
    parser.add_argument("--beside", type=Path, metavar="BUILD",
                        help="also compare a node without filters with one of this build")
    arguments = parser.parse_args()
    print("| comparison | SETs/s | ratio (quartiles) | CPU, µs |\n|---|--:|---|--:|")
    with workspace(arguments.build) as (stack, work):
        tokens = {name: output_of(arguments.build / "bin/kvctl", "user", "add", name, "--file",
                                  work / "users.toml", "--role", "writer").strip()
                  for name in ("bench", "neighbor")}

        def start(name: str, build: Path, sections: str) -> Server:
            server = start_node(stack, build, work / name, LOGINS + sections,
                                ["-a", tokens["bench"]], ["resp"])
            measure(server, "set", 64, 5 * KEYS)
            return server

        def pipelined(server: Server) -> Trial:
            return lambda: measure(server, "set", 16, 100_000)

        def beside(connections: int, depth: int, pause_s: float = 0) -> Trial:
            def trial() -> Cost:
                with neighbor(limited.port, tokens["neighbor"], connections, depth, pause_s):
                    return pipelined(limited)()
            return trial

        def compare(title: str, *pair: Trial) -> None:
            compare_costs(title, pair, lambda trial: trial(), arguments.rounds)

        plain = start("plain", arguments.build, "")
        limited = start("limited", arguments.build, quotas())
        if arguments.beside:
            compare("no filter / the other build", pipelined(plain),
                    pipelined(start("beside", arguments.beside, "")))
        compare("100 quotas / no filter", pipelined(limited), pipelined(plain))
        for connections, depth in ((50, 16), (4, 1000)):
            compare(f"a neighbor with {connections} pipelines of {depth} / a polite one",
                    beside(connections, depth), beside(1, 10, 10 / NEIGHBOR_RATE))


if __name__ == "__main__":
    main()
