"""The table of memory_table.py for the three forms of etcd's API."""
import base64
import functools
import json
import struct

from etcd_api import ETCD, EVERYTHING, EtcdFieldTest, as_dict, message
from etcd_limits_test import Http2, framed, h2
from memory_table import VALUE, MemoryTable, Pipelining, SlowSenders, read_http_reply
from secure import Client

HEADERS, PING, END_HEADERS = 1, 6, 4


def call_of(kind, key=b"", value=b""):
    return {"get": ("Range", {"key": key}), "put": ("Put", {"key": key, "value": value}),
            "scan": ("Range", EVERYTHING)}[kind]


@functools.cache
def json_call_of(*request):
    method, fields = call_of(*request)
    body = {name: base64.b64encode(value).decode() for name, value in fields.items()}
    return f"/v3/kv/{method.lower()}".encode(), json.dumps(body).encode()


class Grpc(MemoryTable, EtcdFieldTest):
    def exchange(self, requests):
        client = self.client(self.one)
        calls = [client.start(method, **fields)
                 for method, fields in (call_of(*request) for request in requests)]
        return [None if call.exception() else call.result().ByteSize() for call in calls]

    def abandon(self, requests):
        connection = Http2(self, self.one)
        for method, fields in (call_of(*request) for request in requests):
            connection.call(method, framed(message("RangeRequest")(**fields).SerializeToString()))
        connection.socket.sendall(connection.state.data_to_send())

    def test_flow_control_refuses_no_put(self):
        self.assert_sizes(self.exchange([("put", b"k", VALUE), ("put", b"k", b"v")] * 60), 1)

    def test_open_streams_do_not_keep_their_large_headers(self):
        # The frames are built here, because h2 takes minutes for so many streams.
        def frame(kind, flags, stream, payload):
            return struct.pack(">IBBI", len(payload), kind, flags, stream)[1:] + payload
        for _ in range(5):
            connection = Http2(self, self.one)
            head = connection.state.encoder.encode([
                (":method", "POST"), (":scheme", "http"), (":path", "/etcdserverpb.Watch/Watch"),
                ("content-type", "application/grpc"), ("token", "x" * 16_000)], huffman=False)
            connection.socket.sendall(connection.state.data_to_send())
            for stream in range(1, 4000, 2):
                connection.socket.sendall(frame(HEADERS, END_HEADERS, stream, head))
            connection.socket.sendall(frame(PING, 0, 0, b"all open"))
            received = b""
            while b"all open" not in received:
                received += (piece := connection.socket.recv(1 << 16))
                self.assertTrue(piece)
        self.assertLess(self.one.memory_mib(), 128)

    def test_a_range_larger_than_the_memory(self):
        self.store(80)
        client = self.client(self.one)
        keys = sorted(b"k%d" % number for number in range(80))
        reply = client.Range(**EVERYTHING)
        self.assertEqual([row.key for row in reply.kvs if row.value == VALUE], keys)
        self.assertEqual((reply.count, reply.more), (80, False))
        reply = client.Range(**EVERYTHING, limit=12, sort_order="DESCEND")
        self.assertEqual([row.key for row in reply.kvs], keys[:-13:-1])
        self.assertEqual((reply.count, reply.more), (80, True))
        request = {"key": "AA==", "range_end": "AA==", "limit": 12, "sort_order": "DESCEND"}
        self.assertTrue(self.post(self.one, "/v3/kv/range", request).body == as_dict(reply))
        self.assert_fails("RESOURCE_EXHAUSTED", "[engine] memory",
                          client.Range, **EVERYTHING, sort_target="MOD")


class JsonOverHttp1(Pipelining, EtcdFieldTest):
    read_reply = staticmethod(read_http_reply)

    def connect(self):
        return Client(self.one.host, ETCD)

    @staticmethod
    def encode(_, *request):
        path, body = json_call_of(*request)
        return b"POST %s HTTP/1.1\r\nContent-Length: %d\r\n\r\n%s" % (path, len(body), body)

    def test_an_oversized_body_is_refused_before_it_is_sent(self):
        client = self.connect()
        self.addCleanup(client.close)
        client.socket.sendall(b"POST /v3/kv/put HTTP/1.1\r\nContent-Length: 9000000\r\n\r\n")
        self.assertEqual(client.input.readline(), b"HTTP/1.1 400 Bad Request\r\n")


class Interleaving(Http2):
    """Sends one frame of each body in turn, without announcing their lengths."""

    def __init__(self, test, node, requests):
        super().__init__(test, node)
        self.bodies, self.sizes, self.failed = {}, {}, set()
        for path, body in (json_call_of(*request) for request in requests):
            stream = self.state.get_next_available_stream_id()
            self.state.send_headers(stream, [(":method", "POST"), (":scheme", "http"),
                                             (":authority", "test"), (":path", path)])
            self.bodies[stream], self.sizes[stream] = memoryview(body), 0
        self.send_bodies()

    def send_bodies(self):
        ready = list(self.bodies)
        while ready and self.state.outbound_flow_control_window:
            stream = ready.pop(0)
            if (size := min(self.state.local_flow_control_window(stream), 1 << 14)) > 0:
                body = self.bodies.pop(stream)
                self.state.send_data(stream, bytes(body[:size]), end_stream=len(body) <= size)
                if len(body) > size:
                    self.bodies[stream] = body[size:]
                    ready.append(stream)
        self.socket.sendall(self.state.data_to_send())

    def read_replies(self):
        self.state.increment_flow_control_window(1 << 30)
        self.state.update_settings({h2.settings.SettingCodes.INITIAL_WINDOW_SIZE: 1 << 30})
        unanswered = len(self.sizes)
        while unanswered:
            event = self.next(h2.events.Event)
            if isinstance(event, h2.events.ResponseReceived):
                self.bodies.pop(event.stream_id, None)
                if dict(event.headers)[b":status"] != b"200":
                    self.failed.add(event.stream_id)
            elif isinstance(event, h2.events.DataReceived):
                self.sizes[event.stream_id] += len(event.data)
            unanswered -= isinstance(event, h2.events.StreamEnded)
            if not self.pending:
                self.send_bodies()
        return [None if stream in self.failed else size for stream, size in self.sizes.items()]


class JsonOverHttp2(SlowSenders, MemoryTable, EtcdFieldTest):
    def exchange(self, requests, wrap=lambda inner: inner):
        connection = Interleaving(self, self.one, requests)
        connection.socket = wrap(connection.socket)
        return connection.read_replies()

    def abandon(self, requests):
        Interleaving(self, self.one, requests)
