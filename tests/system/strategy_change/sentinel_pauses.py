"""Prints the pauses and lost writes of Sentinel clients, with kvhost and with Valkey.

Run it with scripts/bench --failover. bench/README.md describes the method.
"""
import sys
import time

from nodes import SUBNET, wait_until
from programs import Program
from requirements import TOOLS
from secure import RESP, Redis, SecureFieldTest
from sentinels import Writers, as_map

VALKEY = TOOLS / "valkey/bin"
SERVER, SENTINEL = 7001, 7002
# Valkey's old master accepts writes for about ten seconds after a transfer.
SETTLING_S = 15


class Pauses(SecureFieldTest):
    strategy = "raft"

    def measure(self, server, sentinels, events, stored_keys):
        writers = Writers(self, "field", sentinels)
        lost_before = set()
        for event, cause in events.items():
            began = time.time()
            cause()
            time.sleep(SETTLING_S)
            pauses = writers.await_writes(event, began)
            written = {key for client in pauses for key in writers.written(client)}
            lost = written - set(stored_keys()) - lost_before
            lost_before |= lost
            for client, pause in pauses.items():
                count = sum(key.startswith(client + "/") for key in lost)
                print(f"| {server} | {event} | {client} | {pause:.2f} | {count} |",
                      file=sys.__stdout__, flush=True)

    def test_kvhost(self):
        first, second, third = nodes = self.cluster(3)
        self.make_leader(first, nodes)
        self.measure("kvhost", [f"{node.host}:{RESP}" for node in nodes],
                     {"transfer": lambda: self.make_leader(second, nodes), "death": second.kill},
                     third.get_all)

    def test_valkey(self):
        hosts = [f"{SUBNET}.{number}" for number in (11, 12, 13)]
        servers = {host: self.start_valkey(host, hosts[0]) for host in hosts}
        sentinels = [self.keep(wait_until(lambda: Redis(host, port=SENTINEL), "it listens"))
                     for host in hosts]

        def is_watching(sentinel):
            master = as_map(sentinel("SENTINEL", "MASTER", "field"))
            return master["num-slaves"] == master["num-other-sentinels"] == "2"

        def master():
            return sentinels[1]("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "field")[0]

        wait_until(lambda: all(map(is_watching, sentinels)), "the sentinels know all servers")
        self.measure("Valkey", [f"{host}:{SENTINEL}" for host in hosts],
                     {"transfer": lambda: sentinels[1]("SENTINEL", "FAILOVER", "field"),
                      "death": lambda: servers[master()].kill()},
                     lambda: self.keep(Redis(master(), port=SERVER))("KEYS", "*"))

    def start_valkey(self, host, master):
        folder = self.folder / host
        folder.mkdir()
        server = Program(self, VALKEY / "valkey-server", "--bind", host, "--bind-source-addr", host,
                         "--port", SERVER, "--dir", folder, "--appendonly", "yes", "--appendfsync",
                         "always", "--protected-mode", "no", "--repl-diskless-sync-delay", 0,
                         *(["--replicaof", master, SERVER] if host != master else []))
        config = folder / "sentinel.conf"
        config.write_text(f"bind {host}\nport {SENTINEL}\nsentinel announce-ip {host}\n"
                          f"sentinel monitor field {master} {SERVER} 2\n"
                          "sentinel down-after-milliseconds field 1000\n"
                          "sentinel failover-timeout field 5000\n")
        Program(self, VALKEY / "valkey-sentinel", config)
        return server


def setUpModule():
    print("| server | event | client | longest pause, s | lost writes |\n|---|---|---|--:|--:|",
          file=sys.__stdout__)
