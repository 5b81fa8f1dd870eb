"""One table of large and concurrent requests and replies, for every transport.

A request is ("put", key, value), ("get", key) or ("scan",). A transport's test class provides:

    exchange(requests)  sends them concurrently on a new connection, and returns the size of each
                        reply, or None for an error
    abandon(requests)   sends them on a new connection, and reads nothing
"""
import contextlib
import os
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

from nodes import PATIENCE_S, SANITIZED, wait_until

MIB = 1 << 20
VALUE = os.urandom(MIB // 2).hex().encode()
RAW = {"Content-Type": "application/octet-stream"}


class MemoryTable:
    least_scan_bytes = 24 * MIB

    def setUp(self):
        if SANITIZED:
            self.skipTest("a sanitizer multiplies the memory")
        super().setUp()
        self.one = self.node({"engine.memory": "64MiB", "engine.max_value_size": "1MiB",
                              "node.request_timeout": f"{PATIENCE_S}s"}).start().wait_ready()

    def tearDown(self):
        peak = self.one.memory_mib()
        super().tearDown()
        print(f"the peak was {peak:.0f} MiB")
        self.assertLess(peak, 2 * 64 + 2 * 1)

    def store(self, count, value=VALUE):
        for number in range(count):
            self.assertEqual(self.one.write("PUT", f"/k{number}", value, RAW).status, 200)

    def run_clients(self, connections, requests):
        with ThreadPoolExecutor(connections) as pool:
            return sum(pool.map(self.exchange, [requests] * connections), [])

    def assert_sizes(self, sizes, least):
        self.assertNotIn(None, sizes)
        self.assertGreaterEqual(min(sizes), least)

    def check_puts(self, connections, count, value):
        sizes = self.run_clients(connections, [("put", b"k", value)] * count)
        # A write may be refused as overloaded, but it is always answered.
        self.assertEqual(len(sizes), connections * count)
        self.assertTrue(self.one.get("k") == value.decode())

    def check_abandoned(self, connections, requests):
        self.one.put("small")
        for _ in range(connections):
            self.abandon(requests)
        buffered = []

        # A transport that stops early enough never exceeds the budget.
        def has_settled():
            buffered.append(self.one.metric('kvhost_request_memory_bytes{use="connections"}'))
            return "slow client" in self.one.log() or buffered[-20:].count(buffered[-1] or -1) == 20
        wait_until(has_settled, "the node has stopped buffering")
        self.assert_sizes(self.exchange([("get", b"small")]), 1)

    def test_large_puts_on_one_connection(self):
        self.check_puts(1, 160, VALUE)

    def test_medium_puts_on_one_connection(self):
        self.check_puts(1, 800, VALUE[:200_000])

    def test_large_puts_on_many_connections(self):
        self.check_puts(50, 3, VALUE)

    def test_oversized_puts(self):
        self.assertEqual(set(self.run_clients(2, [("put", b"k", VALUE * 3)] * 30)), {None})

    def test_large_gets_on_one_connection(self):
        self.store(1)
        self.assert_sizes(self.exchange([("get", b"k0")] * 160), MIB)

    def test_concurrent_scans(self):
        self.store(24)
        self.assert_sizes(self.run_clients(2, [("scan",)] * 3), self.least_scan_bytes)

    def test_unread_large_values_from_the_disk(self):
        self.store(16)
        self.one.kvctl("flush")
        self.check_abandoned(30, [("get", b"k%d" % number) for number in range(16)])

    def test_unread_medium_values(self):
        self.store(1, VALUE[:50_000])
        self.check_abandoned(30, [("get", b"k0")] * 400)

    def test_unread_scans(self):
        self.store(12)
        self.check_abandoned(30, [("scan",)] * 2)


class Trickle:
    """A socket that sends `quick_bytes` immediately, and then a few at a time until `hurry`."""

    def __init__(self, inner, quick_bytes, hurry):
        self.inner, self.quick_bytes, self.hurry = inner, quick_bytes, hurry

    def __getattr__(self, name):
        return getattr(self.inner, name)

    def sendall(self, data):
        data = memoryview(data)
        while data:
            size = self.quick_bytes or (len(data) if self.hurry.wait(0.1) else 16)
            self.inner.sendall(data[:size])
            self.quick_bytes -= min(self.quick_bytes, len(data))
            data = data[size:]


class SlowSenders:
    """For a table whose exchange() takes a function that wraps its socket."""

    def test_slow_senders_let_others_pass_and_finish_later(self):
        hurry, put, slow = threading.Event(), [("put", b"k", VALUE)], []

        def buffered():
            return self.one.metric("kvhost_net_buffered_bytes")
        with ThreadPoolExecutor(64) as pool:
            try:
                while (before := buffered()) <= 16 * MIB:
                    slow.append(pool.submit(self.exchange, put,
                                            lambda inner: Trickle(inner, 900_000, hurry)))
                    wait_until(lambda: buffered() > min(before + 800_000, 16 * MIB),
                               "the node has the beginning of the request")
                self.assert_sizes(self.exchange(put), 0)
            finally:
                hurry.set()
        self.assert_sizes([one.result()[0] for one in slow], 0)
        self.assertNotIn("slow client", self.one.settle().log())


class Pipelining(SlowSenders, MemoryTable):
    """For a protocol on a plain socket. It needs connect(), encode() and read_reply()."""

    def send(self, client, requests):
        # The node may close the connection of an oversized request.
        with contextlib.suppress(OSError):
            for number, request in enumerate(requests, 1):
                client.socket.sendall(self.encode(number, *request))

    def exchange(self, requests, wrap=lambda inner: inner):
        sizes = []
        with contextlib.closing(self.connect()) as client:
            client.socket = wrap(client.socket)
            threading.Thread(target=self.send, args=(client, requests), daemon=True).start()
            with contextlib.suppress(ConnectionError):
                while len(sizes) < len(requests) and client.input.peek(1):
                    sizes.append(self.read_reply(client))
        return sizes if len(sizes) == len(requests) else [None]

    def abandon(self, requests):
        client = self.connect()
        self.addCleanup(client.close)
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        self.send(client, requests)


def read_http_reply(client):
    status = client.input.readline().split()[1]
    head = dict(line.lower().split(b":", 1) for line in iter(client.input.readline, b"\r\n"))
    size = len(client.input.read(int(head.get(b"content-length", 0))))
    if b"transfer-encoding" in head:
        while length := int(client.input.readline(), 16):
            size += len(client.input.read(length + 2)) - 2
        client.input.readline()
    return size if status == b"200" else None
