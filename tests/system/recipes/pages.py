"""Takes files from the manual's pages, and gives a test the addresses that they name."""
import contextlib
import ctypes
import http.client
import os
import signal
import socket
import subprocess
import sys
import tomllib
from pathlib import Path

from nodes import PATIENCE_S, FieldTest, Reply, wait_until
from requirements import denied

ROOT = Path(__file__).resolve().parents[3]
CLONE_NEWNET = 0x40000000


def connect(port, source="127.0.0.7", timeout_s=PATIENCE_S):
    return contextlib.closing(http.client.HTTPConnection(
        "127.0.0.1", port, timeout=timeout_s, source_address=(source, 0)))


def ask(port, method, target, body=None, headers=None, **options):
    """Sends one request on a new connection. The reply's body is bytes."""
    with connect(port, **options) as connection:
        connection.request(method, target, body, headers or {})
        reply = connection.getresponse()
        return Reply(reply.status, reply.read(), reply.headers)


class PageFieldTest(FieldTest):
    """Each test has a private network, so the files of `page` run with their own addresses."""

    page = "docs/operating/PROXIES.md"

    def setUp(self):
        if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
            raise denied("network namespaces")
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        super().setUp()
        self.servers = []

    def tearDown(self):
        for server in self.servers:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(server.pid, signal.SIGKILL)
            server.wait(PATIENCE_S)
        if self.servers:
            print((self.folder / "servers.log").read_text(errors="replace")[-4000:])
        super().tearDown()

    def extract(self, name):
        """Writes the page's file of this name into the test's folder, and returns its path."""
        subprocess.run([sys.executable, ROOT / "tests/checks/manual/run_page.py", ".",
                        ROOT / self.page, "--extract", self.folder / name], check=True)
        return self.folder / name

    def add_transports(self, node, **http_options):
        """Adds the transports of the page's node.toml to those that the harness uses."""
        number = node.id.removeprefix("node")
        text = self.extract("node.toml").read_text().replace("${N}", number)
        for transport in tomllib.loads(text)["transport"]:
            if transport["plugin"] == "http":
                transport["options"] |= http_options
            node.config["transport"].append(transport)
        return node

    def serve(self, port, *command):
        """Starts a server that stays in the foreground, and waits until the port is open."""
        with open(self.folder / "servers.log", "ab") as log:
            self.servers.append(subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log,
                                                 start_new_session=True))

        def is_listening():
            self.assertIsNone(self.servers[-1].poll(), f"{command[0]} has exited")
            with socket.create_connection(("127.0.0.1", port), PATIENCE_S):
                return True
        wait_until(is_listening, f"{command[0]} listens")
