"""What an operator sees on a terminal, and the forms in which operators write configurations."""
import re
import socket
import subprocess
import tomllib

from nodes import BUILD, PATIENCE_S, FieldTest, kvctl, on_terminal

HOSTILE = "\x1b]0;title\x07\x9b31m\u202e\r"


class Terminal(FieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node().start().wait_ready()

    def test_status_and_stats_fit_one_screen_but_pipes_get_every_field(self):
        self.one.put("k", "v" * 5000)
        for command, expected in (("status", "KiB in the memtable"), ("stats", "4.9 KiB by client"),
                                  ("top --count 1 --interval 10ms", "0/s failed")):
            screen = on_terminal(self.one, *command.split()).replace("\x1b[H\x1b[J", "")
            print(screen)
            self.assertIn(expected, screen)
            self.assertLessEqual(len(screen.splitlines()), 24)
            self.assertLessEqual(max(map(len, screen.splitlines())), 80)
        self.assertIn("\nengine.memtable_bytes: ", self.one.kvctl("status").stdout)

    def test_control_characters_reach_only_a_pipe(self):
        self.one.kvctl("put", HOSTILE, HOSTILE + "é")
        for command in (["get", HOSTILE], ["get", HOSTILE, "--raw"], ["scan"], ["export", "-"],
                        ["scan", "--output", "json"], ["export", "-", "--format", "csv"],
                        ["scan", "--output", "table"], [HOSTILE], ["import", HOSTILE]):
            with self.subTest(command):
                self.assertNotRegex(on_terminal(self.one, *command), "[\x1b\x07\x9b\u202e\r]")
        self.assertIn("\\x0dé", on_terminal(self.one, "get", HOSTILE))
        self.assertIn(HOSTILE[:-1], self.one.kvctl("get", HOSTILE, "--raw").stdout)

    def test_tables_have_a_bounded_width(self):
        self.one.put("k" * 500, "é" * 100_000)
        piped = self.one.kvctl("scan", "--output", "table").stdout
        for text, width in ((on_terminal(self.one, "scan", "--output", "table"), 80), (piped, 160)):
            self.assertLessEqual(max(map(len, text.splitlines())), width)
            self.assertLessEqual(len(text.splitlines()), 6)
            self.assertIn("…", text)


class Configuration(FieldTest):
    def print_config(self, node, *arguments):
        return subprocess.run(
            [BUILD / "bin/kvhost", "--print-config", "--config", node.write_config(), *arguments],
            capture_output=True, text=True, env=node.environment, timeout=PATIENCE_S)

    def test_the_effective_configuration_is_printed_without_secrets(self):
        node = self.node({"engine.memory": "512Mi", "node.request_timeout": "1m30s",
                          "node.data_dir": "~/data", "node.backup_dir": "${SPARE}/backups",
                          "node.plugin_path": ["$SPARE/plugins"],
                          "security.tls.key_password": "hunter2"})
        node.environment = {"HOME": "/home/me", "SPARE": "/spare"}
        text = self.print_config(node, "--set", "engine.memtable_size=64mb").stdout
        self.assertNotIn("hunter2", text)
        values = tomllib.loads(text)
        self.assertEqual([values["node"][name] for name in (
            "data_dir", "backup_dir", "plugin_path", "request_timeout")],
            ["/home/me/data", "/spare/backups", ["/spare/plugins"], "90s"])
        self.assertEqual([values["engine"][name] for name in ("memory", "memtable_size")],
                         ["512MiB", "64MB"])
        self.assertEqual(values["transport"][0]["options"]["listen"], node.endpoint)

        del node.environment["SPARE"]
        refused = self.print_config(node)
        self.assertEqual(refused.returncode, 78)
        self.assertRegex(refused.stderr, "backup_dir: .*SPARE is not set")

    def test_the_error_for_a_second_exporter_shows_the_lines_to_write(self):
        def check(lines):
            path.write_text("\n".join(lines))
            return subprocess.run([BUILD / "bin/kvhost", "--check-config", "--config", path],
                                  capture_output=True, text=True, timeout=PATIENCE_S)
        kvctl("init", self.folder / "made", "--no-security")
        path, = (self.folder / "made").rglob("*.toml")
        written = path.read_text().splitlines()
        for header in ("[metrics]", "[[metrics]]"):
            lines = [*written, header, 'plugin = "prometheus"', 'options.listen = "127.0.0.1:1"']
            advice = re.findall(r"Replace line (\d+) with:((?:\n +\S.*)+)", check(lines).stderr)
            self.assertTrue(advice)
            for number, replacement in advice:
                lines[int(number) - 1] = replacement
            self.assertEqual(check(lines).returncode, 0, lines)
        unnamed = [line.replace("[metrics]", "[[metrics]]") for line in written]
        second = ["[[metrics]]", 'plugin = "prometheus"']
        for lines in (unnamed, ["\ufeff[metrics]", *second], ["[metrics.options]", *second],
                      ['metrics.options.listen = "127.0.0.1:1"', *second]):
            self.assertRegex(check(lines).stderr, r'\[\[metrics\]\]\n +plugin = "prometheus"')

    def test_a_database_in_a_folder_named_tilde_stays_in_use(self):
        node = self.node({"node.data_dir": str(self.folder / "~/data")})
        node.environment["HOME"] = str(self.folder / "home")
        node.start().wait_ready().put("k", "old")
        node.stop()
        node.config["node.data_dir"] = "~/data"
        self.assertEqual(node.start().wait_ready().get("k"), "old")
        node.wait_for_log("was not expanded")
        self.assertFalse((self.folder / "home").exists())

    def test_the_supervisor_hears_when_the_node_is_ready(self):
        node = self.node()
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor:
            node.environment["NOTIFY_SOCKET"] = str(self.folder / "notify")
            supervisor.bind(node.environment["NOTIFY_SOCKET"])
            supervisor.settimeout(PATIENCE_S)
            node.start()
            messages = list(iter(lambda: supervisor.recv(100), b"READY=1"))
            self.assertEqual(set(messages), {b"EXTEND_TIMEOUT_USEC=300000000"})
            self.assertTrue(node.is_ready())
            node.stop()
            self.assertEqual(supervisor.recv(100), b"STOPPING=1")

    def test_the_time_of_the_last_backup_survives_a_restart(self):
        node = self.node().start().wait_ready()
        metric = "kvhost_backup_last_success_timestamp_seconds"
        self.assertEqual(node.metric(metric), 0)
        node.kvctl("backup", "create", self.folder / "saved")
        self.assertGreater(noted := node.metric(metric), 0)
        node.stop()
        self.assertEqual(node.start().wait_ready().metric(metric), noted)
