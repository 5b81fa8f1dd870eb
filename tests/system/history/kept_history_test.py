"""An operator's error neither deletes the history nor passes for an undo."""
import socket

from nodes import FieldTest, kvctl
from past_reads_test import HISTORY


class OperatorErrors(FieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node(HISTORY).start().wait_ready()
        self.good, self.bad = (str(self.one.put("key", value)) for value in ("good", "bad"))

    def restart_without_file(self, *flags):
        node = self.one
        return node.launch("--set", f"node.data_dir={node.data}", "--tcp-addr", node.endpoint,
                           "--http-addr", f"{node.host}:18080",
                           "--metrics-addr", f"{node.host}:12112",
                           "--set", f"transport.resp.options.listen={node.host}:16380",
                           *flags).wait_ready()

    def test_a_start_without_the_configuration_file_keeps_the_history(self):
        node = self.one
        node.kvctl("flush")
        node.stop()
        self.restart_without_file().put("key", "worse")
        node.wait_for_log_match(r"warning .*has a history.* 4\.0 GiB.*--config")
        node.kvctl("compact")
        node.stop()
        node.start().wait_ready().kvctl("undo", "key", "--since", self.good)
        self.assertEqual(node.get("key"), "good")
        for flags in (("--set", "history.retention=0s"), ()):
            node.stop()
            self.restart_without_file(*flags)
            self.assertFalse((node.data / "history").exists())

    def test_a_file_without_a_retention_keeps_it_also_if_the_start_fails(self):
        node = self.one
        node.stop()
        del node.config["history.retention"]
        with socket.create_server((node.host, 18080)):
            self.assertNotEqual(node.start().exit_code(), 0)
        kvctl("clock", "rewind", node.data)
        node.start().wait_ready().kvctl("undo", "key", "--since", self.good)
        self.assertEqual(node.get("key"), "good")
        node.wait_for_log_match(r"warning .*has a history")
        node.stop()
        node.config["history.retention"] = "0s"
        node.start().wait_ready()
        self.assertFalse((node.data / "history").exists())

    def test_a_change_of_strategy_and_a_recovery_keep_it(self):
        node = self.one
        del node.config["history.retention"]
        self.strategy = "leader-follower"
        self.make_member(node, [node]).write_config()
        node.kvctl("cluster", "change-strategy", "--yes")
        node.wait_ready().put("other")
        node.kill()
        kvctl("cluster", "recover", node.data)
        node.start().wait_ready().kvctl("undo", "key", "--since", self.good)
        self.assertEqual(node.get("key"), "good")

    def test_the_default_size_limit_does_not_apply_to_a_larger_history(self):
        self.one.stop()
        with (self.one.data / "history/sparse").open("wb") as file:
            file.truncate(6 << 30)
        self.restart_without_file().wait_for_log_match(r"has a history.* 6\.0 GiB")

    def test_an_undo_that_finds_nothing_names_the_likely_cause(self):
        undo = self.one.kvctl("undo", "key", "--since", self.bad, "--until", self.bad)
        self.assertIn("--since must be before", undo.stderr)
        undo = self.one.kvctl("undo", "--prefix", "k*", "--since", self.good)
        self.assertIn("no wildcards", undo.stderr)
        for _ in range(2):
            undo = self.one.kvctl("undo", "key", "--since", self.good, "--until", self.bad)
            self.assertNotIn("nothing to undo", undo.stderr)
