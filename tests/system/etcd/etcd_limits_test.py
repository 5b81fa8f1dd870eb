"""Bad and greedy clients of the etcd transport get errors or back pressure, and harm no other."""
import contextlib
import socket
import struct
import unittest
from concurrent.futures import ThreadPoolExecutor

from etcd_api import ETCD, EVERYTHING, PATHS, EtcdFieldTest, message, prefix, put_op
from nodes import PATIENCE_S, SANITIZED, wait_until
from requirements import INSTALL

try:
    import h2.connection
    import h2.events
except ImportError:
    h2 = None


def framed(payload, flag=0):
    return struct.pack(">BI", flag, len(payload)) + payload


def field(number, payload):
    """A protobuf field with bytes or a message."""
    size, length = len(payload), b""
    while size >= 0x80:
        size, length = size >> 7, length + bytes([size & 0x7F | 0x80])
    return bytes([number << 3 | 2]) + length + bytes([size]) + payload


class Http2:
    """A connection that sends what it is told, and reopens its windows only on request."""

    def __init__(self, test, node):
        if h2 is None:
            raise unittest.SkipTest(f"python3-h2 is not installed; {INSTALL}")
        self.socket = socket.create_connection((node.host, ETCD), PATIENCE_S)
        test.addCleanup(self.socket.close)
        self.state = h2.connection.H2Connection()
        self.state.initiate_connection()
        self.pending = []

    def call(self, method, body, headers=(), ends=True, authority="test"):
        stream = self.state.get_next_available_stream_id()
        self.state.send_headers(stream, [
            (":method", "POST"), (":scheme", "http"), (":authority", authority),
            (":path", PATHS[method]), ("content-type", "application/grpc"), *headers])
        self.state.send_data(stream, body, end_stream=ends)
        return stream

    def next(self, *kinds):
        while True:
            while self.pending:
                if isinstance(event := self.pending.pop(0), kinds):
                    return event
            self.socket.sendall(self.state.data_to_send())
            if not (received := self.socket.recv(1 << 16)):
                raise ConnectionError("the node closed the connection")
            self.pending = self.state.receive_data(received)

    def fetch(self, method, body):
        """Reads a whole response, as the windows allow, and returns its size."""
        stream, size = self.call(method, body), 0
        kinds = h2.events.DataReceived, h2.events.StreamEnded
        while isinstance(event := self.next(*kinds), h2.events.DataReceived):
            size += len(event.data)
            self.state.acknowledge_received_data(len(event.data), stream)
        return size

    def status(self):
        kinds = h2.events.ResponseReceived, h2.events.TrailersReceived, h2.events.StreamReset
        while True:
            if isinstance(event := self.next(*kinds), h2.events.StreamReset):
                assert event.error_code == 0, event
                continue
            headers = dict(event.headers)
            if b"grpc-status" in headers:
                return int(headers[b"grpc-status"])


class BadRequests(EtcdFieldTest):
    def test_malformed_and_oversized_messages(self):
        node, client = self.serve(max_response_size="2MiB")
        self.assert_fails("INVALID_ARGUMENT", "", client.raw, PATHS["Put"], b"\x0a\x7fshort")
        self.assert_fails("INVALID_ARGUMENT", "etcdserver: request is too large",
                          client.Put, key=b"k", value=b"v" * (1537 << 10))
        self.assert_fails("INVALID_ARGUMENT", "etcdserver: request is too large",
                          client.Put, key=b"k" * 70_000)
        self.assert_fails("RESOURCE_EXHAUSTED", "grpc: received message larger than max",
                          client.Put, key=b"k", value=b"v" * (9 << 20))
        self.assert_fails("INVALID_ARGUMENT", "etcdserver: invalid sort option",
                          client.Range, key=b"k", sort_target=9)
        self.assertEqual(self.post(node, "/v3/kv/put", {"value": "A" * (4 << 20)}).status, 400)
        for key in (b"a", b"b", b"c"):
            client.Put(key=key, value=b"v" * (1 << 20))
        self.assert_fails("RESOURCE_EXHAUSTED", "max_response_size", client.Range, **EVERYTHING)
        self.assertTrue(client.Range(**EVERYTHING, limit=1, sort_target="MOD").more)

    def test_long_and_deeply_nested_transactions(self):
        _, client = self.serve()

        def nested(depth):
            txn = message("TxnRequest")(success=[put_op(b"deep")]).SerializeToString()
            for _ in range(depth - 1):
                txn = field(2, field(4, txn))
            return txn

        client.raw(PATHS["Txn"], nested(128))
        too_many = "etcdserver: too many operations in txn request"
        self.assert_fails("INVALID_ARGUMENT", too_many, client.raw, PATHS["Txn"], nested(129))
        self.assert_fails("INVALID_ARGUMENT", "nested", client.raw, PATHS["Txn"], nested(20_000))
        self.assert_fails("INVALID_ARGUMENT", too_many,
                          client.Txn, success=[put_op(b"%d" % n) for n in range(129)])
        self.assertEqual([(row.key, row.version) for row in client.Range(**EVERYTHING).kvs],
                         [(b"deep", 1)])

    def test_bad_calls_leave_their_connection_usable(self):
        node, _ = self.serve(send_timeout="2s")
        connection = Http2(self, node)
        valid = framed(field(1, b"k"))
        for expected, body, options in (
                (3, b"", {}), (3, valid[:-1], {}), (12, framed(b"x", flag=1), {}),
                (3, valid, {"headers": [("grpc-timeout", "soon")]}),
                (4, valid[:2], {"headers": [("grpc-timeout", "20m")], "ends": False}),
                (4, valid[:2], {"ends": False}), (8, b"\0\xff\xff\xff\xff", {"ends": False}),
                (0, valid, {})):
            connection.call("Range", body, **options)
            self.assertEqual(connection.status(), expected, (body, options))
        large = connection.call("Range", valid, [(f"header{n}", "x" * 1000) for n in range(40)])
        self.assertEqual(connection.next(h2.events.StreamReset).stream_id, large)

    def test_headers_need_not_follow_the_grammar_of_http(self):
        connection = Http2(self, self.serve()[0])
        connection.state.config.validate_outbound_headers = False
        valid = framed(field(1, b"k"))
        # The Go client 3.5.0, which CoreDNS 1.8 contains, sends the first one.
        for authority in ("#initially=[http://a:2379;http://b:2379]", "/run/etcd.sock", ""):
            connection.call("Range", valid, authority=authority)
            self.assertEqual(connection.status(), 0, authority)
        for headers, expected in (([], 0), ([(":path", "/a\r\n\0b")], 12), ([(":path", "")], 12)):
            stream = connection.state.get_next_available_stream_id()
            connection.state.send_headers(stream, [
                (":method", "POST"), (":path", PATHS["Range"]), *headers,
                ("content-type", "application/grpc")])
            connection.state.send_data(stream, valid, end_stream=True)
            self.assertEqual(connection.status(), expected, headers)

    def test_malformed_frames_and_resets_end_only_their_connection(self):
        node, client = self.serve(max_streams=4)
        connection = Http2(self, node)
        connection.next(h2.events.RemoteSettingsChanged)
        self.assertEqual(connection.state.remote_settings.max_concurrent_streams, 4)
        for _ in range(300):
            connection.state.reset_stream(connection.call("Watch", b"", ends=False))
        connection.socket.sendall(connection.state.data_to_send() + b"\xff\xff\xff\0\0\0\0\0\1")
        self.assertEqual(connection.next(h2.events.ConnectionTerminated).error_code, 6)
        client.Put(key=b"k")
        node.stop()


class GreedyClients(EtcdFieldTest):
    def test_a_watcher_that_does_not_read_is_paused_and_loses_nothing(self):
        node, client = self.serve({"engine.memory": "64MiB"})
        connection = Http2(self, node)
        create = message("WatchRequest")(create_request={"key": b"k"}).SerializeToString()
        streams = [connection.call("Watch", framed(create), ends=False) for _ in range(50)]
        wait_until(lambda: connection.next(h2.events.DataReceived).stream_id == streams[-1],
                   "all watches exist")
        written = [client.Put(key=b"k", value=b"v" * 100_000).header.revision for _ in range(120)]
        reader = self.stream(client)
        reader.watch(key=b"k", start_revision=written[0])
        self.assertEqual(len(reader.events(120)), 120)
        # Without back pressure, the streams would hold 570 MiB.
        self.assertTrue(SANITIZED or node.memory_mib() < 300, node.memory_mib())
        connection.state.increment_flow_control_window(1 << 30)
        connection.state.increment_flow_control_window(1 << 30, streams[0])
        received, seen = b"", []
        while len(seen) < len(written):
            if (event := connection.next(h2.events.DataReceived)).stream_id == streams[0]:
                received += event.data
            while len(received) >= (end := 5 + int.from_bytes(received[1:5], "big")):
                reply = message("WatchResponse").FromString(received[5:end])
                received = received[end:]
                seen += [event.kv.mod_revision for event in reply.events]
        self.assertEqual(seen, written)
        with contextlib.closing(connection.socket):
            self.assertEqual(node.metric("kvhost_etcd_watches"), 51)
        wait_until(lambda: node.metric("kvhost_etcd_watches") == 1, "the watches are closed")


class LargeLease(EtcdFieldTest):
    def test_a_lease_with_100_000_keys(self):
        _, client = self.serve({"node.request_timeout": f"{PATIENCE_S}s"}, max_txn_ops=2000)
        lease = client.LeaseGrant(ID=1, TTL=3600).ID
        for first in range(0, 100_000, 2000):
            client.raw(PATHS["Txn"], b"".join(
                field(2, field(2, field(1, b"k%06d" % number) + b"\x18\x01"))
                for number in range(first, first + 2000)))
        self.assertEqual(len(client.LeaseTimeToLive(ID=lease, keys=True).keys), 100_000)
        revoke = client.start("LeaseRevoke", ID=lease)
        client.Put(key=b"other")
        revoke.result()
        self.assertEqual(client.Range(**prefix(b"k"), count_only=True).count, 0)


class LargeReplies(EtcdFieldTest):
    def test_replies_beyond_the_memory_budget_reach_clients_that_read_them(self):
        """HTTP/2 can send only while the node reads the clients' window updates."""
        node, client = self.serve({"engine.memory": "64MiB"})
        for number in range(10):
            client.Put(key=b"k%d" % number, value=b"v" * (1 << 20))
        connections = [Http2(self, node) for _ in range(3)]
        request = framed(message("RangeRequest")(**EVERYTHING).SerializeToString())
        with ThreadPoolExecutor(len(connections)) as pool:
            sizes = list(pool.map(lambda one: one.fetch("Range", request), connections))
        self.assertGreater(min(sizes), 10 << 20)
