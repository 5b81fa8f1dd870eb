"""A plain gRPC client of etcd's API, and nodes that serve that API."""
import functools
import json
import queue
import subprocess
import sys
import threading
import unittest

from nodes import BUILD, PATIENCE_S, SUBNET, FieldTest, wait_until
from programs import Program
from requirements import INSTALL, program

# Debian's packages, for a Python that comes from elsewhere.
sys.path.append("/usr/lib/python3/dist-packages")
try:
    import grpc
    from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
except ImportError:
    grpc = None

ETCD = 12379
EVERYTHING = {"key": b"\0", "range_end": b"\0"}
SERVICES = {"KV": "Range Put DeleteRange Txn Compact", "Watch": "Watch", "Cluster": "MemberList",
            "Lease": "LeaseGrant LeaseRevoke LeaseKeepAlive LeaseTimeToLive LeaseLeases",
            "Maintenance": "Status Alarm Defragment HashKV", "Auth": "Authenticate AuthStatus"}
PATHS = {method: f"/etcdserverpb.{service}/{method}"
         for service, methods in SERVICES.items() for method in methods.split()}
PATHS |= {method: f"/v3lockpb.Lock/{method}" for method in ("Lock", "Unlock")}
PATHS |= {method: f"/v3electionpb.Election/{method}"
          for method in ("Campaign", "Proclaim", "Leader", "Observe", "Resign")}
PATHS["HealthCheck"] = "/grpc.health.v1.Health/Check"


@functools.cache
def factory():
    pool = descriptor_pool.DescriptorPool()
    files = (BUILD / "plugins/transport-etcd/generated/descriptors").read_bytes()
    for file in descriptor_pb2.FileDescriptorSet.FromString(files).file:
        pool.Add(file)
    return message_factory.MessageFactory(pool)


@functools.cache
def message(name):
    name = name.replace("Compact", "Compaction").replace("Observe", "Leader")
    return factory().GetPrototype(factory().pool.FindMessageTypeByName(f"etcdserverpb.{name}"))


def as_dict(reply):
    return json_format.MessageToDict(reply, preserving_proto_field_name=True)


def prefix(start):
    return {"key": start, "range_end": start[:-1] + bytes([start[-1] + 1])}


def put_op(key, value=b"v", **fields):
    return {"request_put": {"key": key, "value": value} | fields}


class Stream:
    """A call in both directions."""

    def __init__(self, client, method):
        self.type = message(f"{method}Request")
        self.requests, self.replies = queue.SimpleQueue(), queue.SimpleQueue()
        self.call = client.channel.stream_stream(
            PATHS[method], self.type.SerializeToString, message(f"{method}Response").FromString)(
                iter(self.requests.get, None), metadata=client.metadata, wait_for_ready=True)
        threading.Thread(target=self.read_all, daemon=True).start()

    def read_all(self):
        try:
            for reply in self.call:
                self.replies.put(reply)
        except grpc.RpcError as error:
            self.replies.put(error)

    def send(self, **fields):
        self.requests.put(self.type(**fields))

    def next(self):
        reply = self.replies.get(timeout=PATIENCE_S)
        if isinstance(reply, Exception):
            raise reply
        return reply

    def watch(self, **fields):
        """Returns the response that confirms or refuses the watch."""
        self.send(create_request=fields)
        return self.next()

    def events(self, count):
        """Reads responses until they have at least `count` events."""
        events = []
        while len(events) < count:
            reply = self.next()
            assert not reply.canceled, reply
            events += reply.events
        return events

    def until_progress(self):
        """Asks for progress, and returns the responses up to the answer."""
        self.send(progress_request={})
        replies = [self.next()]
        while replies[-1].watch_id != -1:
            replies.append(self.next())
        return replies

    def close(self):
        self.requests.put(None)
        self.call.cancel()


class Etcd:
    """`client.Put(key=b"k")` calls a method. A failure raises grpc.RpcError."""

    def __init__(self, host, credentials=None, **metadata):
        options = [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1),
                   ("grpc.use_local_subchannel_pool", 1), ("grpc.max_reconnect_backoff_ms", 100),
                   ("grpc.initial_reconnect_backoff_ms", 100)]
        target = f"ipv4:{host}:{ETCD}"
        self.channel = (grpc.secure_channel(target, credentials, options) if credentials
                        else grpc.insecure_channel(target, options))
        self.metadata = tuple(metadata.items())

    def start(self, method, timeout=PATIENCE_S, **fields):
        """Returns a future."""
        request = message(f"{method}Request")(**fields)
        return self.channel.unary_unary(
            PATHS[method], type(request).SerializeToString, message(f"{method}Response").FromString
        ).future(request, timeout, self.metadata, wait_for_ready=True)

    def __getattr__(self, method):
        return lambda **fields: self.start(method, **fields).result()

    def raw(self, path, payload):
        return self.channel.unary_unary(path)(payload, PATIENCE_S, self.metadata)

    def serves(self, method="Range", **fields):
        return self.start(method, **(fields or {"key": b"probe"})).exception() is None

    def pages(self, limit, **fields):
        """Lists a range at one revision, as Kubernetes does."""
        while True:
            yield (page := self.Range(limit=limit, **fields))
            if not page.more:
                return
            fields.setdefault("revision", page.header.revision)
            last = page.kvs[-1].key
            fields |= {"range_end": last} if fields.get("sort_order") else {"key": last + b"\0"}

    def stream(self, method="Watch"):
        return Stream(self, method)


class EtcdFieldTest(FieldTest):
    """Its nodes serve etcd's API on the port ETCD."""

    def setUp(self):
        if not (BUILD / "lib/kvhost/plugins/transport-etcd.so").exists():
            raise unittest.SkipTest("this build has no etcd plugin")
        if grpc is None:
            raise unittest.SkipTest(f"python3-grpcio is not installed; {INSTALL}")
        super().setUp()

    def node(self, config=None, **options):
        node = super().node({"history.retention": "1h"} | (config or {}))
        node.config["transport"].append(
            {"plugin": "etcd", "options": {"listen": f"{node.host}:{ETCD}"} | options})
        return node

    def client(self, node, credentials=None, **metadata):
        client = Etcd(node.host, credentials, **metadata)
        self.addCleanup(client.channel.close)
        return client

    def real_etcd(self, host):
        """Starts etcd, always on the same data, and returns it with a client."""
        url, peer = f"http://{host}:{ETCD}", f"http://{SUBNET}.200:12380"
        server = Program(
            self, program("etcd"), "--data-dir", self.folder / "etcd", "--listen-client-urls", url,
            "--advertise-client-urls", url, "--listen-peer-urls", peer,
            "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}",
            "--heartbeat-interval", "20", "--election-timeout", "200")
        client = Etcd(host)
        self.addCleanup(client.channel.close)
        server.wait_until(client.serves, "etcd serves")
        return server, client

    def dump_of_etcd(self, server):
        """Stops the writes as the manual does, by moving etcd to an address that nobody knows."""
        server.kill()
        hidden, _ = self.real_etcd(f"{SUBNET}.201")
        with open(self.folder / "dump.json", "wb") as dump:
            subprocess.run([program("etcdctl"), f"--endpoints={SUBNET}.201:{ETCD}", "get",
                            "--prefix", "", "-w", "json", "--command-timeout=1m",
                            "--dial-timeout=1m"], stdout=dump, env={}, check=True,
                           timeout=2 * PATIENCE_S)
        hidden.kill()
        return self.folder / "dump.json"

    def serve(self, config=None, **options):
        """Starts a standalone node, and returns it with a client."""
        node = self.node(config, **options).start().wait_ready()
        return node, self.client(node)

    def stream(self, client, method="Watch"):
        stream = client.stream(method)
        self.addCleanup(stream.close)
        return stream

    @staticmethod
    def post(node, path, body, headers=None):
        return node.request("POST", path, json.dumps(body), headers, port=ETCD)

    @staticmethod
    def wait_healthy(node):
        wait_until(lambda: node.request("GET", "/health", port=ETCD).status == 200,
                   f"{node.id} serves etcd's API")

    def assert_fails(self, code, text, call, *arguments, **fields):
        """Clients match the texts of etcd's errors, so they are part of the protocol."""
        with self.assertRaises(grpc.RpcError) as raised:
            call(*arguments, **fields)
        self.assertEqual(raised.exception.code().name, code, raised.exception)
        self.assertIn(text, raised.exception.details())
