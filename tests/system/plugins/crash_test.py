"""The log names the plugin that crashes or hangs a node."""
import json
import os
import re
import signal
import socket
import subprocess
from pathlib import Path

from nodes import BUILD, FieldTest, wait_until
from requirements import denied

PLUGIN = r"the plugin org\.example\.crashing 1\.0\.0"
FRAME = r"  at /\S+/crashing\.so\+0x[0-9a-f]+"


class FaultyFieldTest(FieldTest):
    def faulty_node(self, config):
        node = self.node({"node.plugin_path": [str(BUILD / "tests/plugins/crashing")],
                          "node.drain_timeout": "1s"} | config)
        node.wrapper = ["prlimit", "--core=0"]
        for name in ("ASAN_OPTIONS", "TSAN_OPTIONS"):
            node.environment[name] = os.environ.get(name, "") + ":handle_segv=0"
        return self.make_member(node, [node]) if self.strategy else node

    def node_with_policy(self, fault, config=None):
        return self.faulty_node({"compaction.plugin": "crashing",
                                 "compaction.options.fault": fault} | (config or {}))

    @staticmethod
    def let_plan(node, **more):
        node.start(**more).wait_ready().put("key")
        node.kvctl("flush", check=False)
        return node

    def check_crashes(self):
        for fault, number in {"null": signal.SIGSEGV, "call": signal.SIGSEGV,
                              "overflow": signal.SIGSEGV, "abort": signal.SIGABRT,
                              "throw": signal.SIGABRT, "exit": signal.SIGABRT}.items():
            with self.subTest(fault):
                node = self.let_plan(self.node_with_policy(fault))
                self.assertEqual(node.exit_code(), -number)
                node.wait_for_log_match(rf"(?s)Z error   node: fatal signal {number.name}.*"
                                        rf"{FRAME}.*the node crashed in {PLUGIN}")


class Crashes(FaultyFieldTest):
    def test_each_kind_of_crash(self):
        self.check_crashes()

    def test_a_plugin_that_exits_keeps_its_code(self):
        node = self.let_plan(self.node_with_policy("exit 78"))
        self.assertEqual(node.exit_code(), 78)
        node.wait_for_log_match(rf"(?s)exit\(\) was called.*{FRAME}")
        node.wait_for_log("a buffered reason")

    def test_the_options_of_a_service_do_not_make_it_the_sharding_service(self):
        node = self.faulty_node({"service": [{"plugin": "crashing-service", "options": {
            "fault": "none", "shard": "tenant-7", "tls_cert": "a name in a vault"}}]})
        node.start().wait_ready().stop()

    def test_an_exception_in_a_log_of_json(self):
        node = self.let_plan(self.node_with_policy("throw", {"node.log_format": "json"}))
        node.exit_code()
        lines = [json.loads(line) for line in node.log().splitlines() if line.startswith("{")]
        self.assertIn('uncaught exception: a "bad"?day', [line["text"] for line in lines])
        self.assertLessEqual(lines[0]["time"], lines[-1]["time"])
        self.assertEqual(list(lines[0]), list(lines[-1]))

    def test_a_crash_while_the_file_is_loaded(self):
        node = self.node_with_policy("none")
        node.environment["CRASH_AT_LOAD"] = "1"
        self.assertEqual(node.start().exit_code(), -signal.SIGSEGV)
        node.wait_for_log_match(f"the node crashed in {PLUGIN}")

    def test_a_signal_from_outside_blames_no_plugin(self):
        node = self.faulty_node({"service": [{"plugin": "crashing-service",
                                              "options.fault": "hang"}]}).start().wait_ready()
        node.process.terminate()
        wait_until(lambda: "hanging in stop" in node.log(), "the control thread is in the plugin")
        node.process.send_signal(signal.SIGABRT)
        self.assertEqual(node.exit_code(), -signal.SIGABRT)
        node.wait_for_log("another process has sent the signal")
        self.assertNotRegex(node.log(), "in a call of|crashed in")

    def test_the_first_process_of_a_container_ends_too(self):
        node = self.node_with_policy("abort")
        node.wrapper += ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
        if subprocess.run([*node.wrapper, "true"], timeout=60).returncode != 0:
            raise denied("a PID namespace")
        self.assertEqual(self.let_plan(node).exit_code(), 128 + signal.SIGABRT)

    def test_the_first_process_of_a_container_dumps_core(self):
        if re.match("[|/]", Path("/proc/sys/kernel/core_pattern").read_text()):
            raise denied("a core file in the working directory")
        # The limit cuts the file short.
        wrapper = ["prlimit", "--core=1000000", "unshare", "--pid", "--fork", "--kill-child",
                   "--mount-proc"]
        if subprocess.run([*wrapper, "true"], timeout=60).returncode != 0:
            raise denied("a PID namespace that can dump core")
        for fault in "null", "abort":
            node = self.node_with_policy(fault)
            (cwd := self.folder / fault).mkdir()
            node.wrapper = wrapper
            for name in ("ASAN_OPTIONS", "TSAN_OPTIONS"):
                node.environment[name] += ":disable_coredump=0"
            node.launch("--config", node.write_config(), cwd=cwd).wait_ready().put("key")
            node.kvctl("flush", check=False)
            self.assertNotEqual(node.exit_code(), 0)
            # unshare ends by the same signal, and may overwrite the file with its own core.
            self.assertTrue(any(cwd.iterdir()), fault)

    def test_a_blocked_log_does_not_keep_the_node_alive(self):
        reading, writing = os.pipe()
        with open(reading, "rb"), open(writing, "wb") as full:
            os.write(writing, bytes(65536))
            node = self.let_plan(self.node_with_policy("null"), stderr=full)
            self.assertEqual(node.exit_code(), -signal.SIGSEGV)


class RaftCrashes(FaultyFieldTest):
    """The Go runtime has its own handlers, and threads that are not the host's."""
    strategy = "raft"

    def test_each_kind_of_crash(self):
        self.check_crashes()

    def test_a_hung_shutdown(self):
        # One node hangs on the control thread, and the other on a thread that it waits for.
        _, busy = self.start([
            self.faulty_node({"service": [{"plugin": "crashing-service", "options.fault": fault}]})
            for fault in ("hang", "none")])
        with socket.create_connection((busy.host, 18080)) as client:
            client.sendall(b"POST /v1/admin/service/crashing-service/hang HTTP/1.0\r\n\r\n")
            wait_until(lambda: "causing the fault" in busy.log(), "the command hangs")
        for node in self.nodes:
            node.process.terminate()
        for node in self.nodes:
            self.assertEqual(node.exit_code(), 70)
            node.wait_for_log_match(f"(?s)has not returned from {PLUGIN}.*{FRAME}")
