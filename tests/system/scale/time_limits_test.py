"""kvctl sets no time limit of its own for work that grows with the database."""
import contextlib
import os
import socket
import struct
import subprocess
import threading
import unittest

from backups import with_backups
from nodes import BUILD, PATIENCE_S, FieldTest, kvctl, wait_until

COMMAND, HAS_CONTEXT, HAS_DEADLINE = 0x20, 1, 1
MONTH_MS = 30 * 86400 * 1000
LEAP = BUILD / "tests/system/scale/libkvhost_steady_leap.so"


class DeadlineRelay:
    """Forwards kvctl's connections to a node, and records the deadline of each command."""

    def __init__(self, node):
        self.node = node
        self.listener = socket.create_server((node.host, 19091))
        self.endpoint = f"{node.host}:19091"
        self.deadlines_ms = {}
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client = self.listener.accept()[0]
                server = socket.create_connection((self.node.host, 19090))
                for forward in self.forward_requests, self.forward_replies:
                    threading.Thread(target=forward, args=(client, server), daemon=True).start()

    @staticmethod
    def forward_replies(client, server):
        with contextlib.suppress(OSError), client, server:
            while data := server.recv(65536):
                client.sendall(data)

    def forward_requests(self, client, server):
        with contextlib.suppress(OSError), client.makefile("rb") as requests:
            greeting = requests.read(18)
            server.sendall(greeting + requests.read(int.from_bytes(greeting[16:], "little")))
            while head := requests.read(16):
                length, opcode, flags = struct.unpack_from("<IHB", head)
                payload = requests.read(length - 12)
                if (opcode, flags) == (COMMAND, HAS_CONTEXT) and payload[0] == HAS_DEADLINE:
                    deadline_ms, size = struct.unpack_from("<II", payload, 1)
                    self.deadlines_ms[payload[9:9 + size].decode()] = deadline_ms
                server.sendall(head + payload)
            server.shutdown(socket.SHUT_WR)


class Deadlines(FieldTest):
    strategy = "leader-follower"

    def test_only_the_option_limits_a_command_that_reads_all_data(self):
        node = with_backups(self.members(1)[0], directory=self.folder / "scheduled")
        node.config["node.backup_dir"] = str(self.folder / "checkpoints")
        node.start().wait_ready().put("key")
        relay = DeadlineRelay(node)
        self.addCleanup(relay.close)
        for name, words in {"compact": ["compact"], "scrub": ["scrub"],
                            "checkpoint": ["checkpoint", "one"],
                            "backup-open": ["backup", "create", self.folder / "offsite"],
                            "service/backup/now": ["service", "backup", "now"],
                            "cluster-digest": ["cluster", "check"]}.items():
            with self.subTest(name):
                kvctl("--endpoint", relay.endpoint, *words)
                self.assertGreater(relay.deadlines_ms[name], MONTH_MS)
        kvctl("--endpoint", relay.endpoint, "--timeout", "100s", "compact")
        self.assertLessEqual(relay.deadlines_ms["compact"], 100_000)


class SlowCopy:
    """For kvctl, three days pass while a new member receives its copy."""

    def setUp(self):
        if not LEAP.exists():
            raise unittest.SkipTest("this build cannot move kvctl's clock")
        super().setUp()
        self.leap = self.folder / "leap"
        self.environment = os.environ | {"LD_PRELOAD": str(LEAP), "KVHOST_LEAP": str(self.leap)}
        self.group = self.cluster(3, {"replication.options.checkpoint_rate": "256KiB",
                                      "engine.wal_segment_size": "1MiB"})
        self.group[0].put_all({f"key{number}": os.urandom(8192).hex() for number in range(200)})

    def run_slowly(self, *words):
        new = self.joiner(self.group)
        wait_until(new.start().status, "the new node answers")
        with subprocess.Popen([BUILD / "bin/kvctl", "--endpoint", self.leader(self.group).endpoint,
                               "cluster", *words, new.id, "--address", new.peer_address],
                              env=self.environment, stderr=subprocess.PIPE, text=True) as command:
            try:
                wait_until(lambda: any(new.data.glob("state-*/tables/*")), "the copy has begun")
                self.leap.touch()
                errors = command.communicate(timeout=2 * PATIENCE_S)[1]
            finally:
                command.kill()
        self.assertEqual(command.returncode, 0, errors)
        self.assertIsNotNone(new.get("key199", "local"))

    def test_replace_waits_for_the_copy(self):
        old = next(node for node in self.group if node is not self.leader(self.group))
        old.kill()
        self.environment["KVHOST_LEAP_IN_SLEEP"] = "1"
        self.run_slowly("replace", old.id, "--with")


class RaftSlowCopy(SlowCopy, FieldTest):
    strategy = "raft"


class LeaderFollowerSlowCopy(SlowCopy, FieldTest):
    strategy = "leader-follower"

    def test_add_waits_for_the_copy(self):
        self.run_slowly("add")
