"""The tasks that read every table need few descriptors, and do not hold up a shutdown."""
import os
import subprocess

from backups import with_backups
from nodes import BUILD, PATIENCE_S, FieldTest, wait_until
from requirements import denied, program

DESCRIPTORS = 64


class ManyTablesFieldTest(FieldTest):
    def node(self, config=None):
        return super().node({"compaction": {"plugin": "leveled", "options.target_file": "64KiB"},
                             "engine.wal_segment_size": "1MiB"} | (config or {}))

    def fill(self, node):
        """Leaves several runs that overlap, and more tables than a process may open."""
        values = {f"key{number:04}": os.urandom(8192).hex() for number in range(800)}
        for part in (list(values)[::2], list(values)[1::2]):
            node.put_all({key: values[key] for key in part})
            node.kvctl("flush")
        node.kvctl("compact")
        node.kvctl("delete", "--prefix", "key01")
        values = {key: value for key, value in values.items() if not key.startswith("key01")}
        node.put_all(newer := {key: "newer" for key in list(values)[::50]})
        node.kvctl("flush")
        self.assertGreater(len(node.settle().tables()), 2 * DESCRIPTORS)
        return values | newer


class Descriptors(ManyTablesFieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node().start().wait_ready()
        self.values = self.fill(self.one)

    def limited_kvctl(self, *arguments):
        done = subprocess.run(["prlimit", f"--nofile={DESCRIPTORS}", BUILD / "bin/kvctl",
                               "--endpoint", self.one.endpoint, *arguments],
                              capture_output=True, text=True, timeout=2 * PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_backups_are_made_verified_and_restored(self):
        self.limited_kvctl("backup", "create", self.folder / "offsite", "--name", "one")
        self.limited_kvctl("backup", "verify", self.folder / "offsite/one")
        copy = self.node()
        self.limited_kvctl("backup", "restore", self.folder / "offsite/one", copy.data)
        self.limited_kvctl("verify", copy.data)

    def test_repair_merges_all_tables_without_a_manifest(self):
        self.one.stop()
        (self.one.data / "CURRENT").unlink()
        copy = self.node()
        self.limited_kvctl("repair", self.one.data, "--to", copy.data)
        self.assertEqual(copy.start().wait_ready().get_all(), self.values)


class Shutdown(ManyTablesFieldTest):
    strategy = "leader-follower"

    def node(self, config=None):
        return super().node({"node.drain_timeout": "1s"} | (config or {}))

    def background(self, *command, **options):
        process = subprocess.Popen(command, **options)
        self.addCleanup(process.communicate, timeout=PATIENCE_S)
        self.addCleanup(process.kill)
        return process

    def slow_down_reads(self, node, *filters, first=1):
        """Reading all tables then takes more than a minute, as it does in a large database."""
        tracer = self.background(
            program("strace"), "-f", "-o", "/dev/null", "-e", "trace=pread64", "-e",
            f"inject=pread64:delay_enter=100ms:when={first}+", *filters,
            "-p", str(node.process.pid), stderr=subprocess.PIPE, text=True)
        if not any("attached" in line for line in tracer.stderr):
            raise denied("ptrace")
        return tracer

    def slow_down_tables(self, node, folder, tables):
        return self.slow_down_reads(node, *(
            f"--trace-path={node.data / folder / 'tables' / table.name}" for table in tables))

    def stop_when(self, node, tracer, is_reading):
        wait_until(is_reading, f"{node.id} reads the tables")
        node.process.terminate()
        wait_until(lambda: "node: stopped" in node.log() or not node.is_running(), "it has stopped")
        tracer.kill()  # LeakSanitizer cannot run in a traced process.
        self.assertEqual(node.exit_code(), 0)

    def test_during_a_backup_by_kvctl(self):
        self.fill(node := self.node().start().wait_ready())
        tracer = self.slow_down_tables(node, ".backup-source-1", node.tables())
        self.background(BUILD / "bin/kvctl", "--endpoint", node.endpoint, "backup", "create",
                        self.folder / "offsite")
        self.stop_when(node, tracer, (node.data / ".backup-source-1").exists)

    def test_while_the_service_verifies_its_backup(self):
        node = with_backups(self.node(), directory=self.folder / "offsite")
        self.fill(node.start().wait_ready())
        # The copy reads each table once.
        tracer = self.slow_down_reads(node, first=len(node.tables()) + 50)
        self.background(BUILD / "bin/kvctl", "--endpoint", node.endpoint, "service", "backup",
                        "now")
        self.stop_when(node, tracer, lambda: any(self.folder.glob("offsite/.*/CURRENT")))

    def check_stops_during_a_join(self, stops_the_sender, folder):
        leader, = self.cluster(1)
        self.fill(leader)
        new = self.joiner([leader])
        wait_until(new.start().status, "the new node answers")
        stopped = leader if stops_the_sender else new
        tracer = self.slow_down_tables(stopped, folder, leader.tables())
        self.background(BUILD / "bin/kvctl", "--endpoint", leader.endpoint, "cluster", "add",
                        new.id, "--address", new.peer_address)
        self.stop_when(stopped, tracer, (stopped.data / folder).exists)

    def test_while_a_checkpoint_is_created(self):
        self.check_stops_during_a_join(True, "transfer-1")

    def test_while_a_received_checkpoint_is_verified(self):
        self.check_stops_during_a_join(False, "state-000002")


class RaftShutdown(Shutdown, FieldTest):
    strategy = "raft"
    test_during_a_backup_by_kvctl = test_while_the_service_verifies_its_backup = None
