#!/usr/bin/env python3
"""Measures the cost of grants, and compares TLS throughput with redis-server's.

Run it with scripts/bench --security. bench/README.md describes the method.
"""

import contextlib
from pathlib import Path

from rounds import compare_costs, option_parser, workspace
from servers import KEYS, Server, free_port, measure, output_of, start_node, start_server

ROLES = 1000
COMPARISONS = (("grants", "open"), ("tls", "redis-tls"))


def role_tables() -> str:
    """The last role grants the benchmark's keys. The other prefixes sort on both sides of it."""
    prefixes = [f"{'az'[i % 2]}{i:04}/" for i in range(ROLES - 1)] + ["key:"]
    return "".join(f'[[security.role]]\nname = "r{i}"\n'
                   f'grants = [{{ prefix = "{prefix}", access = "write" }}]\n'
                   for i, prefix in enumerate(prefixes))


def start_servers(stack: contextlib.ExitStack, build: Path, work: Path) -> list[Server]:
    output_of(build / "bin/kvctl", "init", work / "pki")
    cert, key = work / "pki/node1/server.crt", work / "pki/node1/server.key"
    token = output_of(build / "bin/kvctl", "user", "add", "bench", "--file", work / "users.toml",
                      "--role", ",".join(f"r{i}" for i in range(ROLES))).strip()
    login = ('[[security.authenticator]]\nplugin = "static"\noptions.file = "../users.toml"\n'
             + role_tables())
    tls_flags = ["-a", token, "--tls", "--cacert", str(work / "pki/ca.crt")]
    nodes: list[tuple[str, str, list[str]]] = [
        ("open", "", []), ("grants", login, ["-a", token]),
        ("tls", f'{login}[security.tls]\ncert = "{cert}"\nkey = "{key}"\n', tls_flags)]
    servers = [start_node(stack, build, work / name, f'engine.wal_sync = "interval"\n{text}', flags,
                          ["resp"])
               for name, text, flags in nodes]
    port = free_port()
    return [*servers, start_server(
        stack, "redis-tls", port, tls_flags, "redis-server", "--bind", "127.0.0.1", "--port", "0",
        "--tls-port", str(port), "--tls-cert-file", cert, "--tls-key-file", key,
        "--tls-auth-clients", "no", "--requirepass", token, "--dir", work, "--save", "",
        "--appendonly", "yes", "--appendfsync", "everysec")]


def main() -> None:
    arguments = option_parser(__doc__, rounds=9).parse_args()
    print("| comparison | test | pipeline | requests/s | ratio (quartiles) | CPU, µs |")
    print("|---|---|--:|---|---|---|")
    with workspace(None) as (stack, work):
        servers = {server.name: server for server in start_servers(stack, arguments.build, work)}
        for server in servers.values():
            measure(server, "set", 64, 5 * KEYS)
        for pair in COMPARISONS:
            for test, pipeline in (("get", 1), ("get", 16), ("set", 1), ("set", 16)):
                requests = 40_000 if pipeline == 1 else 400_000
                compare_costs(f"{' / '.join(pair)} | {test.upper()} | {pipeline}", pair,
                              lambda name: measure(servers[name], test, pipeline, requests),
                              arguments.rounds)


if __name__ == "__main__":
    main()
