"""kvctl and the node wait as long as they should, and read no more than they can use."""
import contextlib
import re
import signal
import socket
import subprocess
import threading
import time

from nodes import BUILD, PATIENCE_S, SUBNET, FieldTest, kvctl, wait_until


class Input(FieldTest):
    def test_endless_input_is_refused_at_the_limit(self):
        node = self.node({"engine.max_value_size": "1MiB"})
        node.start().wait_ready()
        for words in ("put", "key", "-"), ("batch", "-"), ("batch", "/dev/zero"):
            with open("/dev/zero", "rb") as endless:
                done = subprocess.run([BUILD / "bin/kvctl", "--endpoint", node.endpoint, *words],
                                      stdin=endless, capture_output=True, text=True,
                                      timeout=PATIENCE_S)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("exceeds the limit of", done.stderr)

    def test_a_printed_undo_names_the_same_key(self):
        node = self.node({"history.retention": "1h"}).start().wait_ready()
        for mark in "\u202e", "\u200f", "\u2066", "\u0085":
            key = f"a{mark}b"
            node.kvctl("put", key, "old")
            version = node.status()["engine"]["version"]
            node.kvctl("put", key, "new")
            done = node.kvctl("undo", key, "--since", version)
            command = re.search("kvctl undo [^`\n]*", done.stdout + done.stderr)[0]
            self.assertTrue(command.isascii(), command)
            words = subprocess.check_output(["bash", "-c", r"printf '%s\0' " + command], text=True)
            self.assertIn(key, words.split("\0"))


class Connections(FieldTest):
    def test_a_slow_node_gets_the_whole_timeout(self):
        node = self.node().start().wait_ready()
        for endpoints, words in ((node.endpoint, ("put", "k", "v")),
                                 (f"{SUBNET}.99:1,{node.endpoint}", ("get", "k")),
                                 (node.endpoint, ("doctor",))):
            node.pause()
            threading.Timer(3, node.process.send_signal, [signal.SIGCONT]).start()
            kvctl("--endpoint", endpoints, "--timeout", "50s", *words)

    def test_ready_waits_for_a_full_queue(self):
        node = self.node()
        with (socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager,
              contextlib.ExitStack() as fillers):
            node.environment["NOTIFY_SOCKET"] = str(self.folder / "notify")
            manager.bind(node.environment["NOTIFY_SOCKET"])
            manager.settimeout(PATIENCE_S)
            # One sender's buffer may be smaller than the queue.
            for _ in range(8):
                filler = fillers.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
                with contextlib.suppress(BlockingIOError):
                    while filler.sendto(b"x", socket.MSG_DONTWAIT, manager.getsockname()):
                        pass
            node.start()
            wait_until(lambda: "ready:" in node.log(), "the node is ready")
            time.sleep(1)
            self.assertEqual(next(one for one in iter(lambda: manager.recv(100), None)
                                  if one.startswith(b"READY")), b"READY=1")
