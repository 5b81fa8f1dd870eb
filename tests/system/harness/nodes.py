"""Real nodes and clusters for the system tests.

KVHOST_BUILD names the build directory. Each test process uses loopback addresses of its own, so
the tests can run concurrently. Every wait has a time limit.
"""
import contextlib
import http.client
import json
import os
import pty
import re
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import time
import unittest
from collections import namedtuple
from pathlib import Path

BUILD = Path(os.environ.get("KVHOST_BUILD", Path(__file__).parents[3] / "build/dev")).resolve()
SANITIZED = bool(os.environ.get("KVHOST_SANITIZED"))
PATIENCE_S = 180 if SANITIZED else 60
SUBNET = f"127.{1 + os.getpid() // 256 % 250}.{os.getpid() % 256}"
SHIFTED_CLOCK = BUILD / "tests/system/netns/libkvhost_shifted_clock.so"

Reply = namedtuple("Reply", "status body headers")


def wait_until(condition, what, patience_s=PATIENCE_S):
    """Returns the first true result of `condition`. A failed connection counts as false."""
    deadline = time.monotonic() + patience_s
    while True:
        with contextlib.suppress(OSError, http.client.HTTPException):
            if result := condition():
                return result
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting until {what}")
        time.sleep(0.05)


def find(root, pattern):
    """Like root.rglob(pattern), which fails if a running node removes a directory meanwhile."""
    paths = (Path(folder, name) for folder, folders, files in os.walk(root)
             for name in folders + files)
    return sorted(path for path in paths if path.match(pattern))


def kvctl(*arguments, check=True, build=BUILD, patience_s=PATIENCE_S):
    done = subprocess.run([build / "bin/kvctl", *map(str, arguments)], text=True, errors="replace",
                          capture_output=True, timeout=2 * patience_s)
    if check and done.returncode != 0:
        raise AssertionError(f"kvctl {arguments}: exit code {done.returncode}\n"
                             f"{done.stdout}{done.stderr}")
    return done


def on_terminal(node, *arguments):
    """Runs kvctl on a terminal of 80 columns, and returns what the terminal receives."""
    screen, device = pty.openpty()
    process = subprocess.Popen([BUILD / "bin/kvctl", "--endpoint", node.endpoint, *arguments],
                               stdout=device, stderr=device, env=os.environ | {"NO_COLOR": "1"})
    os.close(device)
    received = b""
    with contextlib.suppress(OSError):  # Linux reports the end as an error.
        while part := os.read(screen, 65536):
            received += part
    os.close(screen)
    process.wait(PATIENCE_S)
    return received.decode().replace("\r\n", "\n")


def overwrite(path, offset, data):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(data)


def flip_bytes(path, offset, count=4):
    """Corrupts `count` bytes of a file in place."""
    old = Path(path).read_bytes()[offset:offset + count]
    overwrite(path, offset, bytes(byte ^ 0xFF for byte in old))


def toml_value(value):
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key} = {toml_value(item)}" for key, item in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml_value, value)) + "]"
    return json.dumps(value)


class Node:
    """One kvhost process. `config` maps dotted option names to values and is read by start()."""

    def __init__(self, folder, number):
        self.id = f"node{number}"
        self.host = f"{SUBNET}.{number}"
        self.endpoint = f"{self.host}:19090"
        self.peer_address = f"{self.host}:20001"
        self.data = folder / f"data{number}"
        self.build = BUILD
        self.environment = {}
        self.wrapper = []  # a command that executes its arguments
        self.tls = None  # the SSL context of request()
        self.headers = {}  # sent with every request()
        self.patience_s = PATIENCE_S  # of request(), write(), wait_ready() and kvctl()
        self.process = None
        self.config_file = folder / f"{self.id}.toml"
        self.log_file = folder / f"{self.id}.log"
        self.config = {
            "node.id": self.id,
            "node.data_dir": str(self.data),
            "engine.memory": "128MiB",
            "engine.memtable_size": "8MiB",
            "transport": [{"plugin": "tcp", "options.listen": self.endpoint},
                          {"plugin": "http", "options.listen": f"{self.host}:18080"},
                          {"plugin": "resp", "options.listen": f"{self.host}:16380"}],
            "metrics.options.listen": f"{self.host}:12112",
        }

    def write_config(self):
        self.config_file.write_text("".join(
            f"{name} = {toml_value(value)}\n" for name, value in self.config.items()))
        return self.config_file

    def start(self, *arguments, stderr=None):
        return self.launch("--config", self.write_config(), *arguments, stderr=stderr)

    def launch(self, *arguments, stderr=None, cwd=None):
        """Starts the node with these arguments instead of `config`."""
        command = [self.build / "bin/kvhost", *arguments]
        with open(self.log_file, "ab") as log:
            self.process = subprocess.Popen(self.wrapper + command, cwd=cwd, stdout=log,
                                            stderr=stderr or log, env=os.environ | self.environment)
        return self

    def is_running(self):
        return self.process is not None and self.process.poll() is None

    def exit_code(self):
        return self.process.wait(timeout=PATIENCE_S)

    def terminate(self):
        self.process.terminate()
        return self.exit_code()

    def stop(self):
        assert self.terminate() == 0, f"{self.id} exited with {self.process.returncode}"

    def kill(self):
        self.process.kill()
        self.exit_code()

    def pause(self):
        """Returns when all threads have stopped. SIGCONT resumes them."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)

    def reload(self):
        """Sends SIGHUP, and returns whether the node accepted its files."""
        def outcomes():
            return self.log().count("reloaded: "), self.log().count("nothing was changed")
        before = outcomes()
        self.write_config()
        self.process.send_signal(signal.SIGHUP)
        wait_until(lambda: outcomes() != before, f"{self.id} has reloaded")
        return outcomes()[0] > before[0]

    def wipe(self):
        shutil.rmtree(self.data)

    def log(self):
        return self.log_file.read_text(errors="replace") if self.log_file.exists() else ""

    def wait_for_log(self, text):
        """A thread of its own writes the log, so a line can appear after a request's reply."""
        wait_until(lambda: text in self.log(), f"{self.id} logs {text!r}")

    def wait_for_log_match(self, pattern):
        wait_until(lambda: re.search(pattern, self.log()), f"{self.id} logs {pattern!r}")

    def settle(self, headers=None):
        """Waits for the background work that is due, as README.md describes. Returns the node."""
        # The node's error names what it was waiting for, so it must precede the socket's timeout.
        limit = {"Request-Timeout": str(self.patience_s * 9 // 10)}
        reply = self.request("POST", "/v1/admin/settle", headers=limit | (headers or {}))
        assert reply.status != 404, f"{self.id} runs a release without the command settle"
        assert reply.status == 200, f"{self.id} has not settled: {reply.body}"
        return self

    def shift_clock(self, seconds):
        """Sets the offset of the node's wall clock. The first call must precede start()."""
        if not SHIFTED_CLOCK.exists():
            raise unittest.SkipTest("this build cannot shift a node's clock")
        path = self.config_file.with_suffix(".clock")
        path.touch()
        overwrite(path, 0, struct.pack("q", int(seconds * 1000)))
        self.environment |= {"LD_PRELOAD": str(SHIFTED_CLOCK), "KVHOST_CLOCK_SHIFT": str(path)}

    def request(self, method, target, body=None, headers=None, port=18080):
        connection = (
            http.client.HTTPSConnection(self.host, port, timeout=self.patience_s, context=self.tls)
            if self.tls else http.client.HTTPConnection(self.host, port, timeout=self.patience_s))
        with contextlib.closing(connection):
            connection.request(method, target, body, self.headers | (headers or {}))
            reply = connection.getresponse()
            content = reply.read()
        is_json = "json" in reply.getheader("Content-Type", "").replace("ndjson", "")
        return Reply(reply.status, json.loads(content) if content and is_json else content,
                     reply.headers)

    def redis(self, *arguments):
        """Returns the reply to one command, with spaces between its lines."""
        with socket.create_connection((self.host, 16380), PATIENCE_S) as connection:
            connection.sendall(" ".join(map(str, arguments)).encode() + b"\r\nQUIT\r\n")
            return " ".join(connection.makefile().read().splitlines()[:-1])

    def is_ready(self):
        return self.request("GET", "/v1/ready").status == 200

    def wait_ready(self):
        def is_ready():
            assert self.is_running(), f"{self.id} exited with {self.process.returncode}"
            return self.is_ready()
        wait_until(is_ready, f"{self.id} is ready", self.patience_s)
        return self

    def write(self, method, target, body=None, headers=None):
        """Repeats a write until the cluster executes it, once, and returns the reply."""
        headers = {"Idempotency-Key": os.urandom(8).hex()} | (headers or {})

        def attempt():
            reply = self.request(method, target, body, headers)
            return reply.status not in (307, 429, 503, 504) and reply
        return wait_until(attempt, f"{self.id} accepts {method} {target}", self.patience_s)

    def put(self, key, value="v", **members):
        """Returns the key's new version."""
        reply = self.write("PUT", f"/v1/kv/{key}", json.dumps({"value": value} | members))
        assert reply.status == 200, reply
        return reply.body["version"]

    def put_all(self, values):
        items = list(values.items())
        for first in range(0, len(items), 500):
            ops = [{"op": "put", "key": key, "value": value}
                   for key, value in items[first:first + 500]]
            reply = self.write("POST", "/v1/batch", json.dumps({"ops": ops}))
            assert reply.status == 200, reply

    def get(self, key, consistency=None):
        """Returns the value or None, and waits while the node cannot serve the read."""
        query = f"?consistency={consistency}" if consistency else ""

        def attempt():
            reply = self.request("GET", f"/v1/kv/{key}{query}")
            return reply.status not in (307, 503, 504) and reply
        reply = wait_until(attempt, f"{self.id} reads {key}")
        assert reply.status in (200, 404), reply
        return reply.body["value"] if reply.status == 200 else None

    def get_all(self):
        def attempt():
            reply = self.request("GET", "/v1/kv", headers={"Accept": "application/x-ndjson"})
            return reply.status not in (307, 503, 504) and reply
        reply = wait_until(attempt, f"{self.id} lists its keys")
        assert reply.status == 200, reply
        return {row["key"]: row["value"] for row in map(json.loads, reply.body.splitlines())}

    def status(self):
        return self.request("GET", "/v1/status").body

    def metric(self, name):
        """The first sample whose name and labels begin with `name`, or None."""
        page = self.request("GET", "/metrics", port=12112).body.decode()
        return next((float(line.split()[-1]) for line in page.splitlines()
                     if line.startswith(name)), None)

    def memory_mib(self, field="VmHWM"):
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.split(field + ":")[1].split()[0]) / 1024

    def kvctl(self, *arguments, check=True):
        return kvctl("--endpoint", self.endpoint, "--timeout", f"{self.patience_s}s", *arguments,
                     check=check, patience_s=self.patience_s)

    def tables(self):
        return find(self.data, "tables/*.sst")


class FieldTest(unittest.TestCase):
    """Owns a folder and the nodes in it. A cluster test sets `strategy`."""

    strategy = None

    def setUp(self):
        self.folder = Path(tempfile.mkdtemp(prefix="kvhost-field-"))
        self.nodes = []

    def tearDown(self):
        for node in self.nodes:
            if node.is_running():
                node.kill()
        # ctest shows this only if the test has failed.
        for node in self.nodes:
            print(f"---- {node.id}", *node.log().splitlines()[-25:], sep="\n")
        logs = "".join(node.log() for node in self.nodes)
        shutil.rmtree(self.folder)
        self.assertNotRegex(logs, r"(ERROR|WARNING): \w+Sanitizer|runtime error:")

    def node(self, config=None):
        """A new standalone node that is not started yet."""
        node = Node(self.folder, len(self.nodes) + 1)
        node.config |= config or {}
        self.nodes.append(node)
        return node

    def make_member(self, node, members):
        """Configures `node` for a cluster whose first leader, if it names one, is members[0]."""
        node.config |= {
            "replication.plugin": self.strategy,
            "replication.options.cluster_id": "field",
            "replication.options.listen": node.peer_address,
            "replication.options.advertise": f"http://{node.host}:18080",
            "replication.options.peers": [{"id": peer.id, "address": peer.peer_address}
                                          for peer in members if peer is not node],
        }
        if self.strategy == "leader-follower":
            node.config["replication.options.leader"] = members[0].id
        return node

    def members(self, count, config=None):
        """The members of a new cluster, not started yet."""
        nodes = [self.node(config) for _ in range(count)]
        return [self.make_member(node, nodes) for node in nodes]

    def joiner(self, members, config=None):
        """A node for `kvctl cluster add`, not started yet."""
        node = self.make_member(self.node(config), members)
        node.config["replication.options.bootstrap"] = "existing"
        return node

    @staticmethod
    def start(nodes):
        for node in nodes:
            node.start()
        return [node.wait_ready() for node in nodes]

    def cluster(self, count, config=None):
        return self.start(self.members(count, config))

    @staticmethod
    def leader(nodes):
        def find():
            leaders = [node for node in nodes if node.is_running()
                       and node.status()["replication"].get("role") == "leader"]
            return len(leaders) == 1 and leaders[0]
        return wait_until(find, "there is one leader")

    def make_leader(self, node, nodes):
        """Transfers the leadership of a running cluster to `node`."""
        def transfer():
            if (leader := self.leader(nodes)) is not node:
                leader.kvctl("cluster", "transfer-leader", node.id, check=False)
            return leader is node
        wait_until(transfer, f"{node.id} leads")

    def replace_leader(self, nodes, stop):
        """Stops the leader with `stop`. Returns it and the others when one of those leads."""
        old = self.leader(nodes)
        others = [node for node in nodes if node is not old]
        stop(old)
        if self.strategy == "leader-follower":
            wait_until(lambda: any(node.kvctl("cluster", "promote", node.id, check=False)
                                   .returncode == 0 for node in others), "a follower is promoted")
        self.leader(others)
        return old, others

    @staticmethod
    def check_replicas(nodes):
        """Waits until `kvctl cluster check` finds that the replicas are equal."""
        endpoints = ",".join(node.endpoint for node in nodes)
        wait_until(lambda: kvctl("--endpoint", endpoints, "cluster", "check",
                                 check=False).returncode == 0, "the replicas are equal")
