"""The manual's configuration of nginx."""
import contextlib
import json
import os
import socket
import threading
from urllib.parse import quote

from nodes import PATIENCE_S, wait_until
from pages import PageFieldTest, ask, connect
from requirements import program

PORT = 9081
# Like Debian's nginx.conf, with the compression that operators usually turn on.
MAIN = """daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http {
  access_log off; gzip on; gzip_types *; gzip_min_length 1;
  client_body_temp_path body; proxy_temp_path proxy;
  fastcgi_temp_path other; uwsgi_temp_path other; scgi_temp_path other;
  include kvhost.conf;
}"""


class NginxFieldTest(PageFieldTest):
    strategy = "leader-follower"

    def setUp(self):
        super().setUp()
        self.extract("kvhost.conf")
        (self.folder / "nginx.conf").write_text(MAIN)
        self.serve(PORT, program("nginx"), "-e", "stderr", "-p", self.folder, "-c", "nginx.conf")

    def start_members(self):
        return self.start([self.add_transports(node, forwarded_for=True)
                           for node in self.members(3, {"engine.memory": "1GiB",
                                                        "node.request_timeout": "60s"})])


class Requests(NginxFieldTest):
    def test_the_largest_values_and_keys(self):
        self.start_members()
        value = os.urandom(64 << 20)
        self.assertEqual(ask(PORT, "PUT", "/v1/raw/large", value).status, 200)
        self.assertTrue(ask(PORT, "GET", "/v1/raw/large").body == value)
        refusal = ask(PORT, "PUT", "/v1/raw/k", b"", {"Content-Length": str(1 << 40)})
        self.assertEqual(refusal.status, 413)
        escaped = b'{"value":"' + b"\\u0001" * (64 << 20) + b'"}'
        self.assertEqual(ask(PORT, "PUT", "/escaped", escaped).status, 200)
        for key in "#" * (64 << 10), "a//b/../c d?%+é":
            put = ask(PORT, "PUT", "/v1/raw/" + quote(key), b"v")
            self.assertEqual(json.loads(put.body)["key"], key)

    def test_etags_origins_and_addresses(self):
        self.start_members()
        ask(PORT, "PUT", "/v1/raw/k", b"v" * 1000)
        tag = ask(PORT, "GET", "/k", headers={"Accept-Encoding": "gzip"}).headers["ETag"]
        own_page = {"If-Match": tag, "Origin": f"http://127.0.0.1:{PORT}"}
        self.assertEqual(ask(PORT, "PUT", "/v1/raw/k", b"w", own_page).status, 200)
        # Protected mode would refuse the address that the client claims.
        claim = {"X-Forwarded-For": "192.0.2.1"}
        self.assertEqual(ask(PORT, "GET", "/v1/raw/k", headers=claim).body, b"w")
        wait_until(lambda: b"127.0.0.7" in ask(PORT, "GET", "/v1/activity").body,
                   "the node names the client")

    def test_a_wait_and_a_watch_outlast_a_minute(self):
        self.start_members()
        tag = ask(PORT, "PUT", "/v1/raw/k", b"v").headers["ETag"]
        with connect(PORT) as watch:
            watch.request("GET", "/v1/watch", headers={"Accept": "application/x-ndjson"})
            events = map(json.loads, watch.getresponse())
            self.assertEqual(next(events)["type"], "progress")
            waited = ask(PORT, "GET", "/k?wait=62s", None, {"If-None-Match": tag},
                         timeout_s=62 + PATIENCE_S)
            self.assertEqual(waited.status, 304)
            ask(PORT, "PUT", "/v1/raw/k", b"w")
            self.assertEqual(next(one for one in events if one["type"] == "put")["value"], "w")


class Failures(NginxFieldTest):
    def test_a_request_for_a_dead_member_goes_to_the_next(self):
        nodes = self.start_members()
        for dead in nodes:
            self.make_leader(next(node for node in nodes if node is not dead), nodes)
            dead.kill()
            for client in range(10, 30):
                value = os.urandom(100_000)
                put = ask(PORT, "PUT", "/v1/raw/a//b%3F", value, source=f"127.0.0.{client}")
                self.assertEqual(put.status, 200, put.body)
                self.assertEqual(json.loads(put.body)["key"], "a//b?")
                self.assertTrue(ask(PORT, "GET", "/v1/raw/a//b%3F").body == value)
            dead.start().wait_ready()
            self.reload()

    def reload(self):
        """Makes nginx forget which members have failed."""
        self.servers[-1].terminate()
        self.servers[-1].wait(PATIENCE_S)
        self.serve(PORT, *self.servers[-1].args)

    def test_a_write_that_may_have_been_applied_is_not_repeated(self):
        received = []

        def die_after_each_request(listener):
            with contextlib.suppress(OSError):
                while True:
                    with listener.accept()[0] as connection:
                        received.append(connection.recv(4096).split()[0].decode())
        for number in 1, 2, 3:
            listener = self.enterContext(socket.create_server((f"127.0.0.{number}", 8080)))
            threading.Thread(target=die_after_each_request, args=[listener], daemon=True).start()
        for method, body in ("PUT", b"v"), ("DELETE", None):
            self.assertEqual(ask(PORT, method, "/v1/raw/k", body, {"If-Match": '"1"'}).status, 502)
        self.assertEqual(received, ["PUT", "DELETE"])
