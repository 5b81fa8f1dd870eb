"""What the package's systemd unit does to a node, reproduced without systemd."""
import re
import signal
import subprocess
from pathlib import Path

from backups import now, refused_now, with_backups
from nodes import BUILD, PATIENCE_S, wait_until
from object_store import HOST, isolate
from requirements import denied, program
from secure import USERS, SecureFieldTest, bearer, token, users_text

UNIT = Path(__file__).resolve().parents[3] / "deploy/debian/kvhost.service"


def systemctl_reload(node):
    script = " && ".join(re.findall("^ExecReload=(.*)", UNIT.read_text(), re.MULTILINE))
    script = script.replace("/usr/bin/kvhost", '"$1"').replace("/etc/kvhost/node.toml", '"$2"')
    return subprocess.run(["sh", "-c", script.replace("$MAINPID", str(node.process.pid)), "sh",
                           BUILD / "bin/kvhost", node.write_config()],
                          text=True, capture_output=True, timeout=PATIENCE_S)


class Reload(SecureFieldTest):
    def test_it_succeeds_only_when_the_node_has_applied_the_files(self):
        def login():
            return node.request("GET", "/v1/status", headers=bearer(token("mona"))).status
        node = self.secure_node()
        node.users_file.write_text(users_text({name: user for name, user in USERS.items()
                                               if name != "mona"}))
        # --check-config does not try to create the directory.
        with_backups(node, directory=node.users_file / "offsite")
        done = systemctl_reload(node)
        self.assertEqual((done.returncode, login()), (78, 200))
        self.assertRegex(done.stderr, "nothing was changed.*cannot write backups")

        del node.config["service"]
        node.config["engine.memory"] = "256MiB"
        done = systemctl_reload(node)
        self.assertEqual((done.returncode, login()), (0, 401))
        self.assertIn("only after a restart: [engine] memory", done.stdout)

    def test_another_program_gets_no_signal(self):
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as other:
            done = subprocess.run([BUILD / "bin/kvhost", "--reload", str(other.pid)], text=True,
                                  capture_output=True, timeout=PATIENCE_S)
        self.assertEqual((done.returncode, other.returncode), (74, 0))
        self.assertIn("is not a kvhost node", done.stderr)

    def test_a_signal_ends_the_wait(self):
        node = self.node().start().wait_ready().process
        node.send_signal(signal.SIGSTOP)
        waiting = subprocess.Popen([BUILD / "bin/kvhost", "--reload", str(node.pid)])
        try:
            wait_until(lambda: re.search(r"ShdPnd:\s0*1\n",
                                         Path(f"/proc/{node.pid}/status").read_text()), "it asks")
            waiting.terminate()
            self.assertEqual(waiting.wait(PATIENCE_S), -signal.SIGTERM)
        finally:
            node.send_signal(signal.SIGCONT)


class Logs(SecureFieldTest):
    def log_with(self, stream):
        node = self.node({"node.log_level": "info"})
        node.wrapper = ["sh", "-c", f'JOURNAL_STREAM={stream} exec "$@"', "sh"]
        node.start().wait_ready().config["engine.memory"] = "256MiB"
        systemctl_reload(node)
        node.config["engine.memory"] = "much"
        systemctl_reload(node)
        node.stop()
        return set(re.findall(r"^(<\d>)?[-\d]+T\S+Z (\w+)", node.log(), re.MULTILINE))

    def test_lines_have_priorities_only_in_the_journal(self):
        self.assertEqual(self.log_with("$(stat -Lc %d:%i /dev/stderr)"),
                         {("<6>", "info"), ("<4>", "warning"), ("<3>", "error")})
        self.assertEqual(self.log_with("1:1"), {("", "info"), ("", "warning"), ("", "error")})

    def test_logrotate_loses_no_line_of_the_audit_log(self):
        (logs := self.folder / "logs").mkdir(0o750)
        rule = UNIT.with_name("logrotate").read_text().replace("/var/log/kvhost", str(logs))
        (rules := self.folder / "rules").write_text(rule.replace("su kvhost kvhost", ""))
        rules.chmod(0o644)
        node = self.secure_node({"security.audit.file": str(audit := logs / "audit.jsonl")})
        for _ in range(2):
            node.request("GET", "/v1/status", headers=bearer("wrong"))
            wait_until(lambda: audit.exists() and "login" in audit.read_text(), "it is logged")
            subprocess.run([program("logrotate"), "--force", "--state", self.folder / "state",
                            rules], check=True, timeout=PATIENCE_S)
        self.assertLessEqual({"audit.jsonl.1", "audit.jsonl.2.gz"},
                             {file.name for file in logs.iterdir()})


class RaftReload(SecureFieldTest):
    strategy = "raft"

    def test_a_member_without_a_quorum_answers(self):
        node, other = self.cluster(2)
        other.kill()
        for _ in range(5):
            self.assertIn("reloaded", systemctl_reload(node).stdout)


class PrivateTmp(SecureFieldTest):
    def setUp(self):
        if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode != 0:
            raise denied("mounts")
        super().setUp()
        self.private = self.folder / "systemd-private-0-kvhost.service-x/tmp"
        self.private.mkdir(parents=True)
        self.tmp = self.folder / "var-tmp"
        self.tmp.mkdir()

    def service(self, config=None):
        node = self.node(config)
        node.wrapper = ["unshare", "--mount", "sh", "-c", f"mount --bind {self.private} {self.tmp}"
                        ' && SYSTEMD_EXEC_PID=$$ exec "$@"', "sh"]
        return node

    def test_no_option_may_lead_there(self):
        (link := self.folder / "link").symlink_to(self.tmp)
        for config in [{"node.data_dir": f"{self.tmp}/data"}, {"node.backup_dir": f"{link}/b"},
                       {"security.audit.file": f"{self.tmp}/audit.jsonl"},
                       *({"service": [{"plugin": name, "options.directory": str(self.tmp)}]}
                         for name in ("backup", "changelog"))]:
            node = self.service(config).start("--check-config")
            self.assertEqual(node.exit_code(), 78, config)
            node.wait_for_log("PrivateTmp")
        node = with_backups(self.service(), directory=f"{self.tmp}-beside").start().wait_ready()
        now(node)
        self.assertFalse(self.reload(with_backups(node, directory=self.tmp)))

    def test_no_remote_may_lead_there(self):
        isolate(self, program("rclone"), f"http://{HOST}:1")
        (self.folder / "rclone.conf").write_text(f"[far]\ntype = alias\nremote = {self.folder}\n")
        for remote in (f":local:{self.tmp}/kv", "far:var-tmp/kv"):
            node = with_backups(self.service(), remote=remote).start().wait_ready()
            self.assertIn("PrivateTmp", refused_now(node))
