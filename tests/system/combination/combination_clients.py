"""One client for each transport, with the same methods, for combination_load.py.

put() and get() use a register. watch() yields (position, batch) for each whole batch after a
version, and an empty batch for a progress mark. An error that a healthy cluster may return during
maintenance raises one of FAILURES. Any other error raises AssertionError.
"""
import base64
import http.client
import io
import itertools
import json
import struct
from collections import namedtuple

from etcd_api import ETCD
from secure import OK, Http, Redis, RedisError, Tcp, bearer, counted
from history.watch_test import CREDIT, OPEN

START, END = "app/", "app0"

# The value of a range delete is its end.
Event = namedtuple("Event", "version type key value")


class Refused(Exception):
    """The node guarantees that the request had no effect."""


class Unknown(Exception):
    """The request may take effect."""


FAILURES = (Refused, Unknown, OSError, http.client.HTTPException)

# A member rejects a stored user until it has caught up.
REFUSALS = {6: "unauthenticated", 13: "compacted", 15: "overloaded", 17: "not-leader",
            18: "no-quorum", 19: "stalled", 20: "starting", 21: "draining", 23: "deadline-exceeded",
            24: "no-space", 27: "read-only", 28: "cancelled"}


def fail(code, refusals, unknown, reply):
    assert code in refusals or code in unknown, f"unexpected error: {reply}"
    raise (Unknown if code in unknown else Refused)(code)


class JsonClient(Http):
    def lines(self, method, target, body=None):
        """Yields the objects of a streamed reply."""
        self.connection.request(method, target, body,
                                self.headers | {"Accept": "application/x-ndjson"})
        with self.connection.getresponse() as reply:
            if reply.status != 200:
                self.fail(json.loads(reply.read()))
            while (line := reply.readline()).endswith(b"\n"):
                yield json.loads(line)


class HttpClient(JsonClient):
    def __init__(self, node, user, secret):
        super().__init__(node.host, node.tls)
        self.headers = bearer(secret)

    @staticmethod
    def fail(error):
        fail(error["code"], REFUSALS.values(), ["outcome-unknown"], error)

    def call(self, method, key, body=None):
        reply = self(method, f"/v1/kv/{key}", self.headers, body)
        content = json.loads(reply.body)
        if reply.status != 200 and content["code"] != "key-absent":
            self.fail(content)
        return content

    def put(self, key, value):
        self.call("PUT", key, json.dumps({"value": value}))

    def get(self, key):
        return self.call("GET", key).get("value")

    def watch(self, position):
        batch = []
        for line in self.lines("GET", f"/v1/watch?prefix={START}&from={position}"):
            if line["type"] == "error":
                self.fail(line["error"])
            if line["type"] != "progress":
                batch.append(Event(line["version"], line["type"], line["key"],
                                   line.get("value", line.get("end", ""))))
            if not line.get("more"):
                yield line["version"], batch
                batch = []


class Payload(io.BytesIO):
    def take(self, count):
        if len(data := self.read(count)) < count:
            raise ConnectionError("the reply is incomplete")
        return data

    def numbers(self, layout):
        return struct.unpack(layout, self.take(struct.calcsize(layout)))

    def text(self):
        return self.take(*self.numbers("<I")).decode()


class TcpClient(Tcp):
    READ, WRITE, AUTHENTICATE = 0x10, 0x11, 0x02
    TYPES = {1: "put", 2: "delete", 3: "delete_range"}

    def __init__(self, node, user, secret):
        try:
            super().__init__(node.host, tls=node.tls)
        except IndexError as error:
            raise ConnectionError("the node sent no greeting") from error
        self.check(*self.greeting)
        self.call(self.AUTHENTICATE, counted(user) + counted(secret))

    @staticmethod
    def check(code, payload):
        # The codes 11, 15 and 21 also occur in frames that answer no request.
        if code != OK:
            fail(code, REFUSALS, [11, 15, 21, 22], payload)
        return Payload(payload)

    def call(self, opcode, payload):
        try:
            return self.check(*self(opcode, payload))
        except struct.error as error:
            raise ConnectionError("the node closed the connection") from error

    def put(self, key, value):
        self.call(self.WRITE, struct.pack("<IBB", 1, 1, 0) + counted(key) + counted(value)
                  + struct.pack("<I", 0))

    def get(self, key):
        rows = self.call(self.READ, struct.pack("<I", 1) + counted(key))
        if not rows.numbers("<BIB")[2]:
            return None
        rows.numbers("<Q")
        return rows.text()

    def watch(self, position):
        watch = self.call(OPEN, self.range(START, END) + struct.pack("<Q", position)).take(8)
        batch = []
        while True:
            events = self.call(CREDIT, watch)
            while events.tell() < len(events.getvalue()):
                kind, has_more, version, _ = events.numbers("<BBQQ")
                key, value = events.text(), events.text()
                if kind in self.TYPES:
                    batch.append(Event(version, self.TYPES[kind], key, value))
                if not has_more:
                    yield version, batch
                    batch = []


class RedisClient(Redis):
    def __init__(self, node, user, secret):
        super().__init__(node.host, tls=node.tls)
        self.call("AUTH", user, secret)

    def call(self, *command):
        if isinstance(reply := self(*command), RedisError):
            fail(reply.split()[0], ["WRONGPASS", "NOREPLICAS", "READONLY", "OOM", "LOADING",
                                    "MISCONF"], ["TIMEOUT", "ERR"], reply)
        return reply

    def put(self, key, value):
        self.call("SET", key, value)

    def get(self, key):
        return self.call("GET", key)


def encode(text):
    return base64.b64encode(text.encode()).decode()


def decode(text):
    return base64.b64decode(text).decode()


class EtcdClient(JsonClient):
    """Uses the JSON gateway. An event's version is its revision."""

    def __init__(self, node, user, secret):
        super().__init__(node.host, node.tls, ETCD)
        self.headers = {}
        ticket = self.call("auth/authenticate", name=user, password=secret)["token"]
        self.headers = {"Authorization": ticket}

    @staticmethod
    def fail(error):
        # These are gRPC's InvalidArgument (a failed login), ResourceExhausted and Unauthenticated,
        # and then Cancelled, DeadlineExceeded and Unavailable.
        fail(error["code"], [3, 8, 16], [1, 4, 14], error)

    def call(self, method, **fields):
        reply = self("POST", f"/v3/{method}", self.headers, json.dumps(fields))
        if reply.status != 200:
            self.fail(json.loads(reply.body))
        return json.loads(reply.body)

    def put(self, key, value):
        self.call("kv/put", key=encode(key), value=encode(value))

    def get(self, key):
        rows = self.call("kv/range", key=encode(key)).get("kvs")
        return rows and decode(rows[0]["value"])

    def watch(self, position):
        request = {"key": encode(START), "range_end": encode(END), "start_revision": position + 1}
        for line in self.lines("POST", "/v3/watch", json.dumps({"create_request": request})):
            if "error" in line or line["result"].get("canceled"):
                raise Refused(str(line)[-150:])
            events = [Event(int(one["kv"]["mod_revision"]), one.get("type", "put").lower(),
                            decode(one["kv"]["key"]), decode(one["kv"].get("value", "")))
                      for one in line["result"].get("events", [])]
            for revision, batch in itertools.groupby(events, lambda event: event.version):
                yield revision, list(batch)


CLIENTS = {"http": HttpClient, "tcp": TcpClient, "resp": RedisClient, "etcd": EtcdClient}
