"""Each kind of plugin makes each mistake, and the operator can see it."""
import contextlib
import re
import signal
import socket
import subprocess
import time

from etcd_api import ETCD, EtcdFieldTest
from nodes import BUILD, PATIENCE_S, kvctl, wait_until
from secure import Client, Redis, RedisError, SecureFieldTest, bearer, token

PORT = 17070
KINDS = ("policy", "transport", "service", "filter", "exporter", "authenticator", "strategy")
BLOCK_CLIENTS = ("transport", "filter", "authenticator", "strategy")
FRAME = r"  at /\S+/careless\.so\+0x[0-9a-f]+ \(build id [0-9a-f]+\)"


class MistakeFieldTest(SecureFieldTest):
    def careless(self, kind, mistake, config=None, **options):
        """Returns a running node, whose plugin makes the mistake once the node's trigger exists."""
        node = self.node({"node.plugin_path": [str(BUILD / "tests/plugins/careless")],
                          "node.drain_timeout": "1s", "node.io_threads": 3} | (config or {}))
        node.kind, node.trigger = kind, self.folder / f"{node.id}.trigger"
        node.wrapper = ["prlimit", "--core=0"]
        for name in ("ASAN_OPTIONS", "TSAN_OPTIONS"):
            node.environment[name] = "handle_segv=0"
        options |= {"mistake": mistake, "trigger": str(node.trigger)}
        if kind == "transport":
            options["listen"] = f"{node.host}:{PORT}"
        section = {"plugin": f"careless-{kind}", "options": options}
        if kind in ("policy", "strategy"):
            node.config["compaction" if kind == "policy" else "replication"] = section
        elif kind == "keys":
            node.config["encryption"] = section
        elif kind == "exporter":
            del node.config["metrics.options.listen"]
            node.config["metrics"] = section
        elif kind == "authenticator":
            self.secure(node).config["security.authenticator"].append(section)
            node.headers = bearer(token("root"))
        else:
            node.config.setdefault(kind, []).append(section)
        return node.start().wait_ready()

    def provoke(self, node, line=b"later\n"):
        """Arms the mistake, and sends the request that meets it. Returns that client."""
        node.trigger.touch()
        if node.kind == "transport":
            client = self.keep(Client(node.host, PORT))
            client.socket.sendall(line)
            return client
        client = self.keep(Redis(node.host))
        with contextlib.suppress(OSError):  # after a crash
            if node.kind == "authenticator":
                client.send(("AUTH", "stranger", "secret"))
            elif node.kind == "service":
                node.request("POST", "/v1/admin/service/careless-service/later")
            elif node.kind != "exporter":
                client.send(("SET", "k", "v"), *[("SAVE",)] * (node.kind == "policy"))
        if node.kind == "policy":
            node.kvctl("flush", check=False)
        return client

    def expect_line(self, node, pattern):
        line = wait_until(lambda: re.search(f".*{pattern}.*", node.log()), f"the log has {pattern}")
        print(f"{self.id().split('.')[1]}, {node.kind}: {line[0]}")

    @staticmethod
    def doctor(node):
        secret = node.config_file.with_suffix(".token")
        secret.write_text(token("root"))
        login = ("--token-file", secret) if node.headers else ()
        return node.kvctl(*login, "doctor", check=False)

    def expect_fault(self, node):
        if node.kind != "exporter":
            wait_until(lambda: node.metric('kvhost_plugin_faults_total{plugin="org.test.careless"'),
                       "the fault is counted")
        wait_until(lambda: f"careless-{node.kind}" in self.doctor(node).stdout, "doctor names it")

    def expect_service(self, node):
        node.trigger.unlink()
        node.wait_ready().put("after")


class Throws(MistakeFieldTest):
    def test_each_kind(self):
        for kind in KINDS:
            with self.subTest(kind):
                node = self.careless(kind, "throws")
                client = self.provoke(node)
                self.expect_line(node, "threw an exception: as requested")
                if kind == "transport":
                    self.assertIn(b"plugin-error", client.input.readline())
                    client.socket.sendall(b"next\n")
                    self.assertEqual(client.input.readline(), b"next\n")
                elif kind in BLOCK_CLIENTS:
                    self.assertIsInstance(client.reply(), RedisError)
                self.expect_fault(node)
                self.expect_service(node)
                node.stop()

    def test_on_request_answers_the_earlier_requests(self):
        node = self.careless("transport", "throws")
        replies = self.provoke(node, b"first\nnow\nlast\n").rest().splitlines()
        self.assertEqual(replies[0], b"first")
        self.assertIn(b"plugin-error", replies[1])
        self.assertEqual(len(replies), 2)
        self.expect_line(node, "on_request threw an exception")
        self.expect_fault(node)

    def test_a_connection_without_replies_is_closed(self):
        node = self.careless("transport", "throws", bare=True)
        self.assertEqual(self.provoke(node).rest(), b"")
        self.expect_line(node, "a callback of the store threw an exception")


class Hangs(MistakeFieldTest):
    def test_each_kind(self):
        nodes = [self.careless(kind, "hangs", {"node.hang_timeout": "7s"}) for kind in KINDS]
        for node in nodes:
            self.provoke(node)
        for node in nodes:
            self.expect_line(node, rf"careless-{node.kind} \(org.test.careless\) has not returned")
            wait_until(lambda: re.search(FRAME, node.log()), f"the {node.kind} has a backtrace")
        for node in nodes:
            if node.kind in BLOCK_CLIENTS:
                wait_until(lambda: node.request("GET", "/v1/health").status == 503, "it is dead")
        for node in nodes:
            with self.subTest(node.kind):
                wait_until(lambda: re.search(r"has not returned from .* for (8|9|\d\d+) s",
                                             self.doctor(node).stdout), "doctor names the call")
                self.assertNotEqual(self.doctor(node).returncode, 0)
                code = 503 if node.kind in BLOCK_CLIENTS else 200
                self.assertEqual(node.request("GET", "/v1/ready?for=reads").status, code)
                self.assertEqual(node.request("GET", "/v1/health").status, code)
                self.expect_fault(node)
                self.expect_service(node)
                wait_until(lambda: node.request("GET", "/v1/health").status == 200, "it is live")

    def test_a_reload_says_that_the_call_still_hangs(self):
        node = self.careless("filter", "hangs")
        self.provoke(node)
        self.expect_line(node, "has not returned from check_write")
        del node.config["filter"]
        self.assertTrue(self.reload(node))
        self.expect_line(node, "only after a restart: the end of the filter plugin careless-filter")
        self.assertIn("has not returned from check_write", self.doctor(node).stdout)

    def test_a_reload_does_not_wait_for_an_authenticator(self):
        node = self.careless("authenticator", "hangs")
        self.provoke(node)
        self.expect_line(node, "has not returned from authenticate")
        self.assertTrue(self.reload(node))
        self.assertTrue(self.reload(node))

    def test_a_reload_that_hangs_is_reported(self):
        node = self.careless("filter", "hangs")
        node.config["filter"][0]["options"]["mistake"] = "hangs in create"
        node.trigger.touch()
        node.write_config()
        node.process.send_signal(signal.SIGHUP)
        self.expect_line(node, "has not returned from create")
        wait_until(lambda: "has not returned from create" in self.doctor(node).stdout,
                   "doctor names the call")
        self.assertTrue(node.is_ready())
        self.expect_service(node)


class RaftHangs(MistakeFieldTest):
    strategy = "raft"

    def test_a_leader_hands_over(self):
        nodes = self.members(3)
        leader = nodes[0]
        leader.kind, leader.trigger = "filter", self.folder / "trigger"
        leader.config |= {
            "node.plugin_path": [str(BUILD / "tests/plugins/careless")], "node.io_threads": 3,
            "filter": [{"plugin": "careless-filter",
                        "options": {"mistake": "hangs", "trigger": str(leader.trigger)}}]}
        self.start(nodes)
        self.make_leader(leader, nodes)
        self.provoke(leader)
        self.expect_line(leader, "a plugin hangs, so this node transfers the leadership")
        wait_until(lambda: any(node.status()["replication"]["role"] == "leader"
                               for node in nodes[1:]), "another member leads")
        self.expect_service(leader)


class Watchdog(MistakeFieldTest, EtcdFieldTest):
    def test_a_spinning_call_triggers_systemd_and_fails_etcds_probe(self):
        manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(manager.close)
        manager.bind(str(self.folder / "notify"))
        manager.settimeout(PATIENCE_S)
        node = self.careless("filter", "spins", {"node.hang_timeout": "5s"})
        node.stop()
        node.environment |= {"NOTIFY_SOCKET": manager.getsockname(), "WATCHDOG_USEC": "30000000"}
        node.start()
        awaited = {b"READY=1", b"WATCHDOG=1"}
        while awaited:
            awaited.discard(manager.recv(100))
        self.assertEqual(node.request("GET", "/livez", port=ETCD).status, 200)
        self.provoke(node)
        wait_until(lambda: manager.recv(100) == b"WATCHDOG=trigger", "the watchdog is triggered",
                   3 * PATIENCE_S)
        self.assertEqual(manager.recv(100), b"WATCHDOG=trigger")
        self.assertEqual(node.request("GET", "/livez", port=ETCD).status, 503)

    def test_a_pause_of_the_process_does_not_count(self):
        node = self.careless("filter", "hangs", {"node.hang_timeout": "5s"})
        client = self.provoke(node)
        time.sleep(1)
        node.pause()
        time.sleep(8)
        node.process.send_signal(signal.SIGCONT)
        time.sleep(1)
        node.trigger.unlink()
        client.reply()
        self.assertNotIn("has not returned", node.settle().log())


class CompletionFieldTest(MistakeFieldTest):
    """A filter, a service and an exporter complete only their drain asynchronously."""

    def drain(self, node):
        node.trigger.touch()
        node.stop()

    def expect_no_completion_from_a_policy(self, mistake):
        node = self.careless("policy", mistake)
        self.provoke(node)
        node.kvctl("compaction", "use", "leveled")
        self.assertEqual(self.doctor(node).returncode, 0)
        node.stop()
        self.assertNotRegex(node.log(), "twice|did not finish")


class Twice(CompletionFieldTest):
    def test_each_kind(self):
        self.expect_no_completion_from_a_policy("twice")
        for kind in sorted(set(KINDS) - {"policy"}):
            with self.subTest(kind):
                node = self.careless(kind, "twice")
                self.provoke(node) if kind in ("transport", "authenticator", "strategy") \
                    else self.drain(node)
                self.expect_line(node, f"careless-{kind}: .*(completed a call|was called) twice")
                if node.is_running():
                    self.expect_service(node)
                    node.stop()

    def test_a_reply_answers_only_its_own_request(self):
        node = self.careless("transport", "twice")
        lines = [b"later\n"] + [b"%d\n" % number for number in range(100)]
        client = self.provoke(node, b"".join(lines))
        self.assertEqual([client.input.readline() for _ in lines], lines)
        self.expect_fault(node)


class Never(CompletionFieldTest):
    def test_the_kinds_with_requests(self):
        nodes = [self.careless(kind, "never", {"node.request_timeout": "2s"})
                 for kind in ("transport", "authenticator", "strategy")]
        for node, client in [(node, self.provoke(node)) for node in nodes]:
            with self.subTest(node.kind):
                self.assertRegex(client.input.readline(), b"^(-|plugin-error)")
                self.expect_line(node, f"careless-{node.kind}: .*(dropped|still not completed)")
                self.expect_fault(node)
                node.stop()

    def test_the_other_kinds(self):
        self.expect_no_completion_from_a_policy("never")
        for kind in ("service", "filter", "exporter"):
            with self.subTest(kind):
                node = self.careless(kind, "never")
                self.drain(node)
                self.expect_line(node, f"careless-{kind}.*drain did not finish")


class Crashes(MistakeFieldTest):
    def test_each_kind_leaves_frames_that_can_be_decoded(self):
        for kind in KINDS:
            with self.subTest(kind):
                node = self.careless(kind, "crashes")
                self.provoke(node)
                self.assertEqual(node.exit_code(), -signal.SIGSEGV)
                self.expect_line(node, "the node crashed in the plugin org.test.careless")
                functions = [
                    subprocess.check_output(["addr2line", "-Cfie", file, offset], text=True)
                    for file, offset in re.findall(r"  at (\S+)\+(0x\w+) ", node.log())]
                self.assertRegex(functions[0], r"make.*\n.*careless.cpp:\d+")
                node.wait_for_log_match(r"  at /\S+/bin/kvhost\+0x")


class KeyProvider(MistakeFieldTest):
    """A provider is called only at startup and at a reload."""

    def expect_rejection(self, mistake, text):
        node = self.careless("keys", mistake)
        node.put("before")
        node.trigger.touch()
        self.assertFalse(self.reload(node))
        self.expect_line(node, f"careless-keys .*{text}")
        node.put("during")
        node.stop()
        self.assertEqual(node.start().exit_code(), 70)
        node.trigger.unlink()
        node.start().wait_ready().put("after")

    def arm_and_reload(self, mistake):
        node = self.careless("keys", mistake)
        node.trigger.touch()
        node.process.send_signal(signal.SIGHUP)
        return node

    def test_throws(self):
        self.expect_rejection("throws", "threw an exception: as requested")

    def test_returns_no_key(self):
        self.expect_rejection("never", "load returned no key")

    def test_returns_an_encoded_key(self):
        self.expect_rejection("encodes", "key 1 has 44 bytes; .* not their encoding")

    def test_hangs(self):
        node = self.arm_and_reload("hangs")
        self.expect_line(node, r"careless-keys \(org.test.careless\) has not returned from load")
        wait_until(lambda: "has not returned from load" in self.doctor(node).stdout,
                   "doctor names the call")
        self.assertTrue(node.is_ready())
        self.expect_service(node)

    def test_crashes(self):
        node = self.arm_and_reload("crashes")
        self.assertEqual(node.exit_code(), -signal.SIGSEGV)
        self.expect_line(node, "the node crashed in the plugin org.test.careless")
        self.assertRegex(node.log(), FRAME)

    def test_returns_a_key_twice(self):
        options = self.folder / "options.toml"
        options.write_text(f'mistake = "twice"\ntrigger = "{options}"\n')
        done = kvctl("plugin", "validate", BUILD / "tests/plugins/careless/careless.so",
                     "--component", "careless-keys", "--check", "keys", "--options", options,
                     check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("key 2 repeats an earlier key", done.stdout)
