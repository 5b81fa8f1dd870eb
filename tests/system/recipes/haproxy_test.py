"""The manual's haproxy.cfg, in front of three members."""
import csv
import json
import re
import signal
import socket

import redis

from nodes import PATIENCE_S, wait_until
from pages import PageFieldTest, ask, connect
from requirements import program

KEYS = {f"key{i:02}": "v" for i in range(30)}
HTTP, REDIS = 9080, 9380


class Pool:
    """Sends each command on the next of its connections, and replaces those that were closed."""

    def __init__(self):
        self.connections = []

    def grow(self):
        for _ in range(4):
            self.connections.append(redis.Connection(
                "127.0.0.1", REDIS, socket_timeout=PATIENCE_S, decode_responses=True))

    def run(self, *command):
        self.connections.append(connection := self.connections.pop(0))
        connection.send_command(*command)
        return connection.read_response()

    def members(self):
        """The address of the member behind each connection, or None if one has failed."""
        try:
            return {self.run("CLIENT", "INFO").partition(" laddr=")[2].partition(":")[0]
                    for _ in list(self.connections)}
        except redis.RedisError:
            return None

    def scan(self):
        cursor, keys = "0", []
        while True:
            cursor, page = self.run("SCAN", cursor, "COUNT", 4)
            keys += page
            if cursor == "0":
                return keys


class Recipe:
    def setUp(self):
        super().setUp()
        self.start([self.add_transports(node) for node in self.members(3)])
        self.nodes[0].put_all(KEYS)
        # The second file only lets the test see the results of the health checks.
        (self.folder / "stats.cfg").write_text("global\n  stats socket ipv4@127.0.0.1:9999\n")
        self.command = [program("haproxy"), "-db", "-f", self.extract("haproxy.cfg"),
                        "-f", "stats.cfg"]
        self.serve(9999, *self.command)
        self.wait_until_up(self.nodes)

    @staticmethod
    def show(what):
        with socket.create_connection(("127.0.0.1", 9999), PATIENCE_S) as connection:
            connection.sendall(f"show {what}\n".encode())
            return connection.makefile().read()

    def wait_until_up(self, nodes):
        def is_up():
            rows = csv.DictReader(self.show("stat -1 4 -1").splitlines())
            return all((row["status"], row["check_status"]) == ("UP", "L7OK")
                       if row["svname"] in {node.id for node in nodes} else
                       row["status"] == "DOWN" for row in rows)
        wait_until(is_up, f"HAProxy uses only {[node.id for node in nodes]}")

    def check_pool(self, pool):
        """Adds connections, uses all of them as one server, and returns their member."""
        pool.grow()
        members = wait_until(pool.members, "all connections work")
        self.assertEqual(pool.scan(), list(KEYS))
        script = pool.run("SCRIPT", "LOAD", f"return {len(pool.connections)}")
        for _ in list(pool.connections):
            self.assertEqual(pool.run("EVALSHA", script, 0), len(pool.connections))
        self.assertEqual(len(members), 1)
        return self.nodes[int(members.pop().rpartition(".")[2]) - 1]

    def without(self, member):
        """Returns the other members, one of which leads."""
        others = [node for node in self.nodes if node is not member]
        self.make_leader(others[0], self.nodes)
        return others

    def test_a_pool_stays_together_through_a_kill_a_return_and_a_reload(self):
        pool = Pool()
        first = self.check_pool(pool)
        self.make_leader(first, self.nodes)
        _, others = self.replace_leader(self.nodes, lambda node: node.kill())
        self.wait_until_up(others)
        second = self.check_pool(pool)
        first.start().wait_ready()
        self.wait_until_up(self.nodes)
        self.assertIs(self.check_pool(pool), second)

        # HAProxy hands its tables over only after it has waited for its other peers.
        wait_until(lambda: not re.search(r"resync_timeout=\d", self.show("peers")),
                   "HAProxy has started")
        self.serve(9999, *self.command, "-sf", str(self.servers[0].pid))
        wait_until(lambda: f"Pid: {self.servers[1].pid}\n" in self.show("info"), "it has reloaded")
        self.wait_until_up(self.nodes)
        self.assertIs(self.check_pool(pool), second)

    def test_a_pool_leaves_a_frozen_member(self):
        pool = Pool()
        first = self.check_pool(pool)
        others = self.without(first)
        first.pause()
        self.wait_until_up(others)
        second = self.check_pool(pool)
        self.assertIsNot(second, first)
        first.process.send_signal(signal.SIGCONT)
        self.wait_until_up(self.nodes)
        self.assertIs(self.check_pool(pool), second)

    def test_an_http_client_has_one_member_and_continues_on_the_next(self):
        def member():
            name, = {json.loads(ask(HTTP, "POST", "/v1/admin/flush").body)["node"]
                     for _ in range(6)}
            return next(node for node in self.nodes if node.id == name)
        first = member()
        others = self.without(first)
        wait_until(lambda: ask(HTTP, "GET", "/key00").status == 200, "the member reads")
        page = json.loads(ask(HTTP, "GET", "/v1/kv?limit=20").body)
        first.kill()
        self.wait_until_up(others)
        self.assertIn(member(), others)
        rest = json.loads(ask(HTTP, "GET", f"/v1/kv?cursor={page['next_cursor']}").body)
        self.assertEqual([item["key"] for item in page["items"] + rest["items"]], list(KEYS))
        version = others[0].put("new")
        with connect(HTTP) as watch:
            watch.request("GET", f"/v1/watch?prefix=new&from={page['version']}",
                          headers={"Accept": "application/x-ndjson"})
            events = map(json.loads, watch.getresponse())
            self.assertEqual(next(one for one in events if one["type"] == "put")["version"],
                             version)


class Raft(Recipe, PageFieldTest):
    strategy = "raft"


class LeaderFollower(Recipe, PageFieldTest):
    strategy = "leader-follower"
