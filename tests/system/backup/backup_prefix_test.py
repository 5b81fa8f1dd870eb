"""Backups with an S3 key that is limited to bucket/team/*."""
import contextlib
import http.client
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

import live
from backups import listed, now, refusal, with_backups
from nodes import PATIENCE_S, FieldTest, kvctl
from object_store import HOST, isolate, rclone, s3_server
from point_in_time_test import HISTORY, put, restore
from requirements import object_store_program, program


class PrefixPolicy(BaseHTTPRequestHandler):
    """A proxy that denies everything outside the prefix, and hides which objects are missing."""

    protocol_version = "HTTP/1.1"

    def forward(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        url = urlsplit(self.path)
        key = url.path.partition("/bucket/")[2] or parse_qs(url.query).get("prefix", [""])[0]
        status, headers, content = 403, [("Content-Length", "0")], b""
        if key.startswith("team/"):
            store = http.client.HTTPConnection(self.server.store, timeout=PATIENCE_S)
            with contextlib.closing(store):
                store.request(self.command, self.path, body or None, dict(self.headers))
                if (reply := store.getresponse()).status != 404:
                    status, headers, content = reply.status, reply.getheaders(), reply.read()
        self.send_response_only(status)
        for name, value in [*headers, ("Connection", "close")]:
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward


class LimitedKey:
    def test_backups_work_within_the_prefix(self):
        found = self.find_rclone()
        with s3_server() as store, ThreadingHTTPServer((HOST, 0), PrefixPolicy) as proxy:
            proxy.store = urlsplit(store).netloc
            threading.Thread(target=proxy.serve_forever).start()
            try:
                isolate(self, found, f"http://{HOST}:{proxy.server_port}")
                self.check_commands()
            finally:
                proxy.shutdown()

    def check_commands(self):
        with open(self.folder / "rclone.conf", "a") as file:
            file.write("[vault]\ntype = crypt\nremote = store:bucket/team\n"
                       f"password = {rclone('obscure', 'dummy')}")
        url = "s3://bucket/team"
        node = with_backups(self.node(HISTORY), remote=url).start().wait_ready()
        for place in (url, "vault:"):
            node.kvctl("backup", "create", place, "--name", "b")
        for backup in (f"{url}/b", "vault:b"):
            kvctl("backup", "verify", backup)
        kvctl("backup", "remove", f"{url}/b")
        self.assertEqual([now(node)], list(listed(url)))
        version = put(node, "key")
        live.ask(node, "backup", "copy-history")
        kvctl("backup", "verify", url)
        self.assertIn("403", refusal(node.kvctl("backup", "create", url + "2", check=False)))
        self.assertEqual(restore(url, node, "--latest")["restored_version"], version)


class DebiansRclone(LimitedKey, FieldTest):
    find_rclone = staticmethod(lambda: program("rclone"))


class RecentRclone(LimitedKey, FieldTest):
    find_rclone = staticmethod(lambda: object_store_program("rclone"))
