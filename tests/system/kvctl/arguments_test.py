"""Paths that could be taken for something else, and commands that are printed for pasting."""
import os
import re
import subprocess

from backups import listed, now, refusal, with_backups
from nodes import BUILD, PATIENCE_S, FieldTest, flip_bytes
from object_store import HOST, isolate
from requirements import object_store_program


class ArgumentsFieldTest(FieldTest):
    def setUp(self):
        super().setUp()
        self.cwd = self.folder / "cwd"
        self.cwd.mkdir()
        self.one = self.node()

    def run_here(self, *command):
        return subprocess.run(command, cwd=self.cwd, text=True, capture_output=True,
                              timeout=PATIENCE_S)

    def kvctl(self, *words):
        return self.run_here(BUILD / "bin/kvctl", "--endpoint", self.one.endpoint, *words)


class Remotes(ArgumentsFieldTest):
    NAMES = ("my drive", "büro", "me@work", ".far")

    def setUp(self):
        super().setUp()
        isolate(self, object_store_program("rclone"), f"http://{HOST}:1")
        (self.folder / "rclone.conf").write_text("".join(
            f"[{name}]\ntype = alias\nremote = {self.folder}/{name}\n" for name in self.NAMES))

    def test_every_name_that_rclone_allows_is_a_remote(self):
        self.one.start().wait_ready()
        for name in self.NAMES:
            done = self.kvctl("backup", "create", f"{name}:kv", "--name", "b")
            self.assertTrue((self.folder / name / "kv/b/BACKUP").exists(), done)
        node = with_backups(self.node(), remote="my drive:kv").start().wait_ready()
        self.assertEqual([now(node), "b"], list(listed("my drive:kv")))

    def test_no_command_writes_a_local_file_for_a_remote(self):
        self.one.start().wait_ready().kvctl("backup", "create", self.folder, "--name", "b")
        for place in ("root@host:/srv/kv", "nas01:2026", "[host]:/srv/kv", "no drive:kv"):
            self.assertIn("rclone config", refusal(self.kvctl("backup", "create", place)))
        for words in ("backup restore ../b", "export", "init", "checkpoint", "repair ../b --to"):
            for place in ("root@host:kv", "host:/srv/kv", "büro:kv"):
                self.assertIn("like a remote", refusal(self.kvctl(*words.split(), place)))
        self.assertEqual(os.listdir(self.cwd), [])
        self.assertEqual(self.kvctl("export", "orders:1.jsonl").returncode, 0)

    def test_no_option_takes_a_remote_for_a_directory(self):
        for place in ("my drive:kv", ".far:kv", "nas01:2026"):
            for node in (self.node({"node.backup_dir": place}),
                         with_backups(self.node(), directory=place)):
                self.assertEqual(node.start("--check-config").exit_code(), 78)
                node.wait_for_log("like a remote")


class PrintedCommands(ArgumentsFieldTest):
    def pasted(self, pattern, text):
        """The words that a shell makes of the match. Like zsh, it refuses unmatched wildcards."""
        script = r"printf '%s\0' " + re.search(pattern, text)[0]
        return self.run_here("bash", "-O", "failglob", "-c", script).stdout.split("\0")[:-1]

    def test_a_repair_gets_the_data_directory(self):
        data = self.cwd / "-Ann's data (1)"
        node = self.node({"node.data_dir": str(data)}).start().wait_ready()
        node.stop()
        flip_bytes(next(data.glob("MANIFEST*")), 4)
        self.assertEqual(node.start().exit_code(), 65)
        for text, path in ((node.log(), str(data)),
                           (self.kvctl("verify", "--", data.name).stderr, f"./{data.name}")):
            self.assertEqual(self.pasted("kvctl repair [^`]+", text), ["kvctl", "repair", path])

    def test_ipv6_addresses_are_not_wildcards(self):
        for options, pattern in (("--shards=1", "curl .*"), ("--add-shard", "kvctl shard add .*"),
                                 ("--add-node --shard=shard1", "kvctl cluster add .*")):
            steps = self.kvctl("init", "cluster", "--hosts", "::1", *options.split()).stdout
            self.assertIn("[::1]:", " ".join(self.pasted(pattern, steps)))
        self.assertIn("host name", refusal(self.kvctl("init", "other", "--hosts=-x")))
