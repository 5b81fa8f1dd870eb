"""Runs stock Sentinel clients that write numbered keys."""
import re
import time
import unittest
from pathlib import Path

from nodes import BUILD
from programs import Program
from requirements import INSTALL, TOOLS, node_modules, program

SENTINEL = 26380
SOURCES = Path(__file__).resolve().parents[2] / "support/sentinel_clients"


def commands():
    python, go = TOOLS / "redis-py/bin/python", BUILD / "tests/support/sentinel_writer"
    if not python.exists() or not go.exists():
        raise unittest.SkipTest(f"redis-py or go-redis is not installed; {INSTALL}")
    node = (program("node"), SOURCES / "writer.js")
    return {"redis-py": (python, SOURCES / "writer.py"), "ioredis": node, "node-redis": node,
            "go-redis": (go,), "predis": (program("php"), SOURCES / "writer.php")}


def as_map(fields):
    return dict(zip(fields[::2], fields[1::2]))


def with_sentinel_port(node):
    """Moves the Sentinel commands of a node to a port of their own."""
    node.config["transport"][2]["options.enable_sentinel"] = False
    node.config["transport"].append({"plugin": "sentinel",
                                     "options.listen": f"{node.host}:{SENTINEL}"})
    return node


class Writers:
    def __init__(self, test, name, addresses, clients=None, **environment):
        """By default, Predis runs only on sentinel ports, which list no follower that forwards."""
        if clients is None and not addresses[0].endswith(f":{SENTINEL}"):
            clients = commands().keys() - {"predis"}
        self.programs = {
            client: Program(test, *command, name, f"{client}/", *addresses,
                            NODE_PATH=node_modules(), **environment)
            for client, command in commands().items() if clients is None or client in clients}
        self.await_writes("the start", time.time())

    def written(self, client):
        found = re.findall(r"written (\d+) ([\d.]+)\n", self.programs[client].output())
        return {f"{client}/{number}": float(at) for number, at in found}

    def await_writes(self, event, since):
        """Waits until each client has gone on writing, and returns its longest pause."""
        now, pauses = time.time(), {}
        for client, running in self.programs.items():
            running.wait_until(lambda: sum(at > now for at in self.written(client).values()) > 20,
                               f"{client} writes after {event}")
            times = [since] + [at for at in self.written(client).values() if at > since]
            pauses[client] = max(later - earlier for earlier, later in zip(times, times[1:]))
        return pauses

    def stop(self):
        """Returns the acknowledged keys."""
        for running in self.programs.values():
            running.kill()
        return {key for client in self.programs for key in self.written(client)}
