"""Caches keep no response of a node, and pages of other origins cannot embed one."""
import http.server
import json
import socket
import subprocess
import tempfile
import threading
from pathlib import Path

from console.browser import Browser
from nodes import BUILD, PATIENCE_S, FieldTest
from pages import PageFieldTest, ask
from requirements import program

# A GIF of one pixel.
PIXEL = bytes.fromhex("47494638396101000100800000000000ffffff2c00000000010001000002024401003b")


def add_etcd(test, node):
    if not (BUILD / "lib/kvhost/plugins/transport-etcd.so").exists():
        test.skipTest("this build has no etcd plugin")
    node.config["history.retention"] = "1h"
    node.config["transport"].append({"plugin": "etcd", "options.listen": f"{node.host}:12379"})
    return node


class Headers(FieldTest):
    def check(self, node, port, targets):
        for target in targets:
            with self.subTest(target):
                reply = node.request("GET", target, port=port)
                self.assertEqual(reply.headers.get_all("Cache-Control"), ["no-store"])

    def test_every_route(self):
        node = self.node().start().wait_ready()
        node.put("1")
        paths = node.request("GET", "/v1/openapi.json").body["paths"]
        # A watch does not end, but it fails with a parameter that it does not know.
        targets = [path.partition("{")[0] + "1" * ("{" in path) + "?x" * (path == "/v1/watch")
                   for path in paths]
        self.assertIn("/v1/raw/1", targets)
        self.check(node, 18080, targets + ["/absent", "/v1/console", "/v1/console/", "/%"])


class EtcdHeaders(FieldTest):
    def test_both_versions_of_http(self):
        node = add_etcd(self, self.node()).start().wait_ready()
        for version in "--http1.1", "--http2-prior-knowledge":
            for path in "/health", "/readyz", "/livez", "/version", "/v3/kv/range", "/absent":
                with self.subTest(version=version, path=path):
                    self.assertIn("\ncache-control: no-store\n", subprocess.run(
                        [program("curl"), "--silent", "--include", "--noproxy", "*", version,
                         f"http://{node.host}:12379{path}"], check=True, text=True,
                        capture_output=True, timeout=PATIENCE_S).stdout.lower())


class Varnish(PageFieldTest):
    def varnish(self, port, *backend):
        self.serve(port, program("varnishd"), "-F", "-j", "none", "-T", "none", "-a",
                   f"127.0.0.1:{port}", "-n", self.workspace / str(port), *backend)

    def setUp(self):
        super().setUp()
        # Varnish loads a library from its directory, which /dev/shm may forbid.
        self.workspace = Path(self.enterContext(tempfile.TemporaryDirectory(dir=BUILD)))

    def test_reads_are_current(self):
        node = self.node().start().wait_ready()
        self.varnish(6081, "-b", f"{node.host}:18080")
        targets = ["/k", "/v1/kv/k", "/v1/raw/k", "/v1/kv?prefix=k", "/v1/count?bytes"]
        for value in None, b"a", b"bb", None:
            if value:
                self.assertEqual(ask(6081, "PUT", "/v1/raw/k", value).status, 200)
            else:
                ask(6081, "DELETE", "/k")
            for target in targets:
                with self.subTest(value=value, target=target):
                    cached, direct = ask(6081, "GET", target), node.request("GET", target)
                    body = cached.body if direct.body == value else json.loads(cached.body)
                    self.assertEqual((cached.status, body), (direct.status, direct.body))

    def test_a_stopped_node_does_not_look_healthy(self):
        node = add_etcd(self, self.node()).start().wait_ready()
        probes = [(18080, "/v1/health"), (18080, "/v1/ready"), (18080, "/v1/status"),
                  (12379, "/livez"), (12379, "/version")]
        for port in dict(probes):
            self.varnish(port, "-b", f"{node.host}:{port}")
        self.assertEqual({ask(port, "GET", path).status for port, path in probes}, {200})
        node.stop()
        self.assertEqual([(path, ask(port, "GET", path).status) for port, path in probes],
                         [(path, 503) for _, path in probes])

    def test_conditional_requests(self):
        node = self.node().start().wait_ready()
        self.varnish(6081, "-b", f"{node.host}:18080")
        tag = ask(6081, "PUT", "/v1/raw/k", b"a").headers["ETag"]
        self.assertEqual(ask(6081, "GET", "/k", None, {"If-None-Match": tag}).status, 304)
        self.assertEqual(ask(6081, "PUT", "/v1/raw/k", b"b", {"If-Match": tag}).status, 200)
        self.assertEqual(ask(6081, "PUT", "/v1/raw/k", b"c", {"If-Match": tag}).status, 412)
        self.assertEqual(ask(6081, "GET", "/v1/raw/k", None, {"If-None-Match": tag}).body, b"b")

    def test_the_recipe_does_not_claim_that_a_lost_write_had_no_effect(self):
        listener = self.enterContext(socket.create_server(("127.0.0.1", 8080)))

        def die_after_the_request():
            with listener.accept()[0] as connection:
                connection.recv(4096)
        threading.Thread(target=die_after_the_request, daemon=True).start()
        self.varnish(6081, "-f", self.extract("default.vcl"))
        self.assertEqual(ask(6081, "POST", "/v1/kv/k/incr", b"{}").status, 502)

    def test_the_recipe_passes_conditions_and_waits(self):
        node = self.node()
        node.config["transport"].append({"plugin": "http", "options.listen": "127.0.0.1:8080"})
        tag = f'"{node.start().wait_ready().put("k")}"'
        self.varnish(6081, "-f", self.extract("default.vcl"))
        self.assertEqual(ask(6081, "GET", "/k", None, {"If-Match": '"999"'}).status, 412)
        # Varnish's own limit is 60 s.
        waited = ask(6081, "GET", "/k?wait=62s", None, {"If-None-Match": tag},
                     timeout_s=62 + PATIENCE_S)
        self.assertEqual(waited.status, 304)


class BlankPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<!doctype html><title>Another origin</title>")


class Embedding(FieldTest):
    LOAD = """new Promise((resolve) => document.body.append(Object.assign(
        document.createElement(arguments[0]),
        {src: arguments[1], onload: () => resolve(true), onerror: () => resolve(false)})))"""
    FETCH = "fetch(arguments[0], {mode: 'no-cors'}).then(() => true, () => false)"

    def start_node(self, **options):
        node = self.node()
        node.config["transport"][1] |= {f"options.{name}": value for name, value in options.items()}
        node.start().wait_ready()
        node.request("PUT", "/v1/raw/image", PIXEL)
        node.request("PUT", "/v1/raw/script", b"document.title = 'ran'")
        return f"http://{node.host}:18080"

    def open_foreign_page(self):
        """The page is on the host of the latest node, but on another port."""
        server = http.server.ThreadingHTTPServer((self.nodes[-1].host, 0), BlankPage)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        browser = Browser(self)
        browser.open("http://%s:%d/" % server.server_address)
        return browser

    def test_the_option_lets_only_the_own_origin_embed_a_value(self):
        url = self.start_node(allow_embedding=False)
        browser = self.open_foreign_page()
        self.assertFalse(browser.evaluate(self.LOAD, "img", f"{url}/v1/raw/image"))
        self.assertFalse(browser.evaluate(self.LOAD, "script", f"{url}/v1/raw/script"))
        # The page must not learn which keys exist.
        for path in "/v1/raw/image", "/v1/raw/absent", "/image", "/absent":
            self.assertFalse(browser.evaluate(self.FETCH, url + path), path)
        self.assertTrue(browser.evaluate(self.FETCH, f"{url}/v1/health"))
        self.assertTrue(browser.evaluate(self.LOAD, "img", f"{url}/v1/console/icon.svg"))
        browser.open(f"{url}/v1/console/")
        self.assertTrue(browser.evaluate(self.LOAD, "img", f"{url}/v1/raw/image"))

    def test_by_default_any_page_can_show_an_image(self):
        url = self.start_node()
        browser = self.open_foreign_page()
        self.assertTrue(browser.evaluate(self.LOAD, "img", f"{url}/v1/raw/image"))
        self.assertFalse(browser.evaluate(self.LOAD, "script", f"{url}/v1/raw/script"))
