"""Sharded clusters for the system tests, with relays that hold back or cut traffic."""
import binascii
import contextlib
import itertools
import json
import os
import re
import socket
import struct
import threading
from urllib.parse import urlsplit

from nodes import PATIENCE_S, FieldTest, wait_until
from secure import RESP, Redis, RedisError

RELAYED_TCP, RELAYED_RAFT = 19091, 20002


def slot_of(key):
    tag = re.match(r"[^{]*\{([^}]+)\}", key)
    return binascii.crc_hqx((tag[1] if tag else key).encode(), 0) % 16384


def key_in(first, last=None, prefix="k"):
    """A key whose slot lies in the range."""
    keys = (f"{prefix}{i}" for i in itertools.count())
    return next(key for key in keys if first <= slot_of(key) <= (last or first))


def many(count, prefix="key", size=10):
    return {f"{prefix}{i:05}": str(i).ljust(size, ".") for i in range(count)}


MOVING = key_in(0, 4095)


class Trap:
    """Holds back a message between shards and its retries, or the replies, until release()."""

    def __init__(self, op, holds_reply=False, after=None):
        self.op, self.holds_reply, self.after = op, holds_reply, after
        self.caught, self.released = threading.Event(), threading.Event()

    def matches(self, op):
        if self.after == op:
            self.after = None
        elif self.after is None and self.op == op:
            return True
        return False

    def hold(self):
        self.caught.set()
        self.released.wait(2 * PATIENCE_S)

    def wait(self):
        assert self.caught.wait(PATIENCE_S), f"no message {self.op} was sent"

    def release(self):
        self.released.set()


class Network:
    """Relays connections. The traffic of the nodes in `cut` waits until they leave that set."""

    def __init__(self):
        self.trap = None
        self.messages = []  # the arguments of the steps of moves
        self.cut = set()
        self.changed = threading.Condition()
        self.sockets = []

    def set_trap(self, *arguments, **more):
        self.trap = Trap(*arguments, **more)
        return self.trap

    def set_cut(self, nodes):
        with self.changed:
            self.cut = {node.id for node in nodes}
            self.changed.notify_all()

    def close(self):
        self.set_cut([])
        if self.trap:
            self.trap.release()
        for one in self.sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)
            one.close()

    def relay(self, node, port, to_port):
        server = socket.create_server((node.host, port))
        self.sockets.append(server)

        def accept():
            while True:
                self.spawn(self.serve, node, server.accept()[0], to_port)
        self.spawn(accept)

    @staticmethod
    def spawn(function, *arguments):
        def run():
            with contextlib.suppress(OSError):
                function(*arguments)
        threading.Thread(target=run, daemon=True).start()

    def serve(self, node, client, to_port):
        with client, socket.create_connection((node.host, to_port), PATIENCE_S) as server:
            server.settimeout(None)
            for one in (client, server):
                one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            ends, reply_traps = {node.id}, []
            self.spawn(self.pump, self.replies(server, reply_traps), client, ends)
            is_tcp = to_port == 19090
            self.pump(self.requests(client, reply_traps) if is_tcp else self.raft(client, ends),
                      server, ends)
            # The node executes what it has received, even if the sender has gone.
            threading.Event().wait(1)

    def pump(self, pieces, to, ends):
        for piece in pieces:
            with self.changed:
                self.changed.wait_for(lambda: not ends & self.cut)
            to.sendall(piece)
        to.shutdown(socket.SHUT_WR)

    @staticmethod
    def raft(client, ends):
        greeting = client.recv(65536)
        # A stream names its sender only by its address, whose last number is that of the node.
        sender = rb"(?:X-Kvhost-Node: node|X-Peerurls: http://[0-9.]+\.)(\d)"
        ends.update(f"node{number.decode()}" for number in re.findall(sender, greeting))
        yield greeting
        yield from iter(lambda: client.recv(65536), b"")

    @staticmethod
    def replies(server, traps):
        for piece in iter(lambda: server.recv(65536), b""):
            if traps:
                traps.pop().hold()
            yield piece

    def requests(self, client, reply_traps):
        with client.makefile("rb") as stream:
            if len(hello := stream.read(18)) < 18:
                return
            yield hello + stream.read(struct.unpack("<H", hello[16:])[0])
            while len(head := stream.read(4)) == 4:
                frame = head + stream.read(struct.unpack("<I", head)[0])
                found = re.search(rb'\{"op":"(\w+)"', frame[:100])
                if found and found[1] in (b"import", b"restart", b"copy", b"seal", b"activate"):
                    self.messages.append(frame[found.start():].decode())
                    if (trap := self.trap) and trap.matches(found[1].decode()):
                        reply_traps.append(trap) if trap.holds_reply else trap.hold()
                yield frame


class ClusterClient:
    """A Redis client that follows MOVED, and tries another node after a failure."""

    def __init__(self, nodes, timeout_s=PATIENCE_S):
        self.hosts = itertools.cycle([node.host for node in nodes])
        self.timeout_s = timeout_s
        self.connections = {}
        self.owners = {}

    def close(self):
        while self.connections:
            self.connections.popitem()[1].close()

    def __call__(self, *command):
        key = command[1]
        for _ in range(16):
            host = self.owners.pop(key, None) or next(self.hosts)
            try:
                if host not in self.connections:
                    self.connections[host] = Redis(host)
                    self.connections[host].socket.settimeout(self.timeout_s)
            except OSError:
                return RedisError("CLUSTERDOWN the node cannot be reached")
            try:
                reply = self.connections[host](*command)
            except OSError:
                self.connections.pop(host).close()
                return RedisError("TIMEOUT the connection was lost")
            if not isinstance(reply, RedisError):
                self.owners[key] = host
                return reply
            if not reply.startswith("MOVED"):
                return reply
            self.owners[key] = reply.split()[2].removesuffix(f":{RESP}")
        return RedisError("CLUSTERDOWN too many redirects")


class ShardedFieldTest(FieldTest):
    """`self.groups` holds the nodes of shard1, shard2 and so on."""
    strategy = os.environ.get("KVHOST_SHARD_STRATEGY", "raft")
    relays_raft = False

    def setUp(self):
        super().setUp()
        self.groups = []
        self.network = Network()
        self.addCleanup(self.network.close)

    def keep(self, client):
        self.addCleanup(client.close)
        return client

    def make_shard(self, nodes, **options):
        """Adds the service to the nodes of a raft group."""
        self.groups.append(nodes)
        options = {"cluster": "field", "shard": f"shard{len(self.groups)}"} | options
        if nodes is not self.groups[0]:
            options.setdefault("first_shard", [node.endpoint for node in self.groups[0]])
        for node in nodes:
            self.network.relay(node, RELAYED_TCP, 19090)
            node.config["service"] = [{"plugin": "sharding", "options": options | {
                "advertise": [f"tcp={node.host}:{RELAYED_TCP}"]}}]
        return nodes

    def new_group(self, count=1, config=None):
        nodes = self.members(count, config)
        for node in nodes:
            node.config["replication.options.cluster_id"] = f"group-{nodes[0].id}"
            if self.relays_raft:
                self.network.relay(node, RELAYED_RAFT, 20001)
                node.config["replication.options.address"] = f"{node.host}:{RELAYED_RAFT}"
                for peer in node.config["replication.options.peers"]:
                    peer["address"] = peer["address"].replace(":20001", f":{RELAYED_RAFT}")
        return nodes

    def plan_shards(self, shards=2, count=1, config=None):
        others = [f"shard{number}" for number in range(2, shards + 1)]
        self.make_shard(self.new_group(count, config), initial_shards=others)
        for _ in others:
            self.make_shard(self.new_group(count, config))
        return self.nodes

    def shards(self, *arguments, **more):
        """Starts a new cluster, and returns all its nodes."""
        nodes = self.start(self.plan_shards(*arguments, **more))
        # A cluster's only shard is ready before it has created the map.
        wait_until(self.slots, "the first shard has a map")
        return nodes

    def add_shard(self, count=1):
        """Starts another group, adds it to the cluster, and returns its nodes."""
        nodes = [node.start() for node in self.make_shard(self.new_group(count))]
        wait_until(lambda: self.nodes[0].kvctl("shard", "add", nodes[0].endpoint,
                                               check=False).returncode == 0, "the shard is added")
        return nodes

    @staticmethod
    def info(node):
        return node.request("GET", "/v1/shards").body

    def slots(self, node=None):
        return {shard["id"]: shard["slots"] for shard in self.info(node or self.nodes[0])["shards"]}

    def move(self, slots, to, *options, check=True):
        return self.nodes[0].kvctl("shard", "move", "--slots", slots, "--to", to, *options,
                                   check=check)

    def wait_for_moves(self, nodes):
        wait_until(lambda: all(not info["moves"] and info["stage"] == "idle"
                               for info in map(self.info, nodes)), "the moves have ended")

    def follow(self, method, target, body=None, headers=None):
        """Sends an HTTP request to the first node, and follows redirects."""
        node = self.nodes[0]
        for _ in range(10):
            reply = node.request(method, target, body, headers)
            if reply.status != 307:
                return reply
            host = urlsplit(reply.headers["Location"]).hostname
            node = next(other for other in self.nodes if other.host == host)
        raise AssertionError(f"too many redirects for {target}")

    def load(self, values):
        path = self.folder / "rows.jsonl"
        path.write_text("".join(json.dumps({"key": key, "value": value}) + "\n"
                                for key, value in values.items()))
        self.nodes[0].kvctl("import", path)
        return dict(values)

    def contents(self):
        rows = [json.loads(line) for line in self.nodes[0].kvctl("export", "-").stdout.splitlines()]
        keys = [row["key"] for row in rows]
        self.assertEqual(keys, sorted(set(keys)))
        return {row["key"]: row["value"] for row in rows}
