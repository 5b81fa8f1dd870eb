"""The kind service, and the services backup and changelog."""
import json
import os
import shutil
import signal
from pathlib import Path

import live
from nodes import FieldTest, flip_bytes, kvctl, wait_until
from secure import SecureFieldTest

FIXTURE = Path(__file__).parents[2] / "data/changelog/v1"


def with_live_service(node):
    live.install(node)
    node.config["service"] = [{"plugin": "live"}]
    return node


class Commands(FieldTest):
    def test_commands_are_described_checked_and_contained(self):
        node = with_live_service(self.node()).start().wait_ready()
        self.assertIn("key=VALUE: a private key", node.kvctl("service").stdout)
        for words, cause in [(["throw"], "thrown on request"), (["add"], "key"),
                             (["add", "key=live/n", "by=10"], "by"), (["nothing"], "facts"),
                             (["add", "key=backup/n"], "its name"), (["add", "key"], "=VALUE")]:
            done = node.kvctl("service", "live", *words, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(cause, done.stderr)
        self.assertEqual(live.ask(node, "live", "add", "key=live/n", "by=2"), {"sum": 2})
        self.assertEqual((node.get_all(), node.redis("FLUSHALL")), ({}, "+OK"))
        reply = node.request("POST", "/v1/admin/service/live/add", '{"key": "live/n", "by": 3}')
        self.assertEqual(reply.body, {"sum": 5})


class LeaderFollowerServices(FieldTest):
    strategy = "leader-follower"

    def test_private_keys_are_replicated_and_the_leadership_is_announced(self):
        nodes = self.start([with_live_service(node) for node in self.members(3)])
        for number, leader in enumerate(nodes):
            self.make_leader(leader, nodes)
            wait_until(lambda: all(live.ask(node, "live", "facts")["leader"] == (node is leader)
                                   for node in nodes), "the services know the leader")
            self.assertEqual(live.ask(leader, "live", "add", "key=live/n"), {"sum": number + 1})
        self.check_replicas(nodes)


class RaftServices(LeaderFollowerServices, FieldTest):
    strategy = "raft"


class Backup(FieldTest):
    def backup_node(self, **options):
        self.backups = self.folder / "offsite"
        return self.node({"service": [{"plugin": "backup", "options": {
            "directory": str(self.backups)} | options}]}).start().wait_ready()

    def test_each_retained_backup_restores_by_itself(self):
        node = self.backup_node(interval="0s", keep=2)
        (self.backups / "by-hand").mkdir()
        values, made = {}, []
        for number in range(3):
            values |= {f"{number}/{i}": os.urandom(50).hex() for i in range(2000)}
            node.put_all({key: values[key] for key in values if key.startswith(f"{number}/")})
            made.append((live.ask(node, "backup", "now"), dict(values)))
        self.assertLess(made[-1][0]["copied_bytes"], made[-1][0]["bytes"] * 0.7)
        names = [Path(answer["path"]).name for answer, _ in made[1:]]
        self.assertEqual(live.ask(node, "backup", "list")["backups"], names)
        self.assertEqual(sorted(os.listdir(self.backups)),
                         [".kvhost-target-node1", *names, "by-hand"])
        self.assertGreater(node.metric("kvhost_backup_last_success_timestamp_seconds"), 0)
        for answer, expected in made[1:]:
            restored = self.node()
            kvctl("backup", "restore", answer["path"], restored.data)
            shutil.rmtree(answer["path"])
            self.assertEqual(restored.start().wait_ready().get_all(), expected)

    def test_a_corrupt_table_is_not_passed_on(self):
        node = self.backup_node(interval="0s")
        node.put("key")
        node.kvctl("flush")
        flip_bytes(next(Path(live.ask(node, "backup", "now")["path"]).glob("tables/*")), 4)
        kvctl("backup", "verify", live.ask(node, "backup", "now")["path"])

    def test_the_schedule_survives_a_failure(self):
        node = self.backup_node(interval="100ms", keep=2)
        wait_until(lambda: len(live.ask(node, "backup", "list")["backups"]) >= 2, "two exist")
        node.pause()
        self.backups.rename(self.folder / "moved")
        self.backups.write_text("a file in the directory's place")
        node.process.send_signal(signal.SIGCONT)
        wait_until(lambda: node.metric("kvhost_backup_failures_total"), "a failure is counted")
        node.pause()
        self.backups.unlink()
        before = max(os.listdir(self.folder / "moved"))
        (self.folder / "moved").rename(self.backups)
        node.process.send_signal(signal.SIGCONT)
        wait_until(lambda: live.ask(node, "backup", "list")["backups"][-1] > before,
                   "backups continue")
        node.stop()


class Changelog(SecureFieldTest):
    def changelog_node(self, **options):
        self.log = self.folder / "changes"
        self.options = {"directory": str(self.log)} | options
        return self.node({"service": [{"plugin": "changelog", "options": self.options}]})

    def records(self):
        return [json.loads(line) for file in sorted(self.log.glob("*.jsonl"))
                for line in file.read_text().splitlines()]

    def summary(self):
        return [record.get("key", record["type"]) + "*" * ("listing" in record)
                for record in self.records()]

    def catch_up(self, node):
        version = node.put("~")
        wait_until(lambda: live.ask(node, "changelog", "status")["version"] >= version,
                   "the changelog has caught up")

    def test_the_chosen_prefixes_are_recorded_once_across_restarts_and_reloads(self):
        node = self.changelog_node(prefixes=["c/", "a/", "a/b"], file_size="1KiB")
        self.catch_up(node.start().wait_ready())
        expected = []
        for round_number in range(6):
            keys = [f"{prefix}/{round_number}-{i}" for i in range(20) for prefix in "acb"]
            node.put_all(dict.fromkeys(keys, "v"))
            expected += [key for key in keys if key[0] != "b"]
            if round_number % 2:
                node.stop()
                node.start().wait_ready()
            else:
                self.options["file_size"] = f"{round_number + 2}KiB"
                self.assertTrue(self.reload(node))
        node.redis("FLUSHALL")
        node.stop()
        self.assertEqual(self.summary(), expected + ["a/", "c/"])
        self.assertEqual(sum("more" not in record for record in self.records()), 7)
        self.assertEqual([record["end"] for record in self.records()[-2:]], ["a0", "c0"])
        self.assertGreater(len(list(self.log.glob("*.jsonl"))), 3)

    def test_missed_changes_give_a_gap_and_a_listing(self):
        node = self.changelog_node(prefixes=["k"])
        self.catch_up(node.start().wait_ready())
        node.put("k-deleted")
        service = node.config.pop("service")
        self.assertTrue(self.reload(node))
        wait_until(lambda: node.metric("kvhost_store_watches") == 0, "the service has stopped")
        node.redis("DEL", "k-deleted")
        node.put("k-missed")
        node.kill()
        with open(next(self.log.glob("*.jsonl")), "a") as file:
            file.write('{"type":"put","ke')
        node.config["service"] = service
        self.catch_up(node.start().wait_ready())
        self.assertEqual(self.summary(), ["k-deleted", "gap", "k-missed*", "listing_end"])
        node.stop()
        node.wipe()
        self.catch_up(node.start().wait_ready())
        self.assertEqual(self.summary()[4:], ["gap", "listing_end"])

    def test_records_follow_a_removed_file_or_directory(self):
        node = self.changelog_node(prefixes=["k"])
        self.catch_up(node.start().wait_ready())
        (self.log / "changes-0000000001.jsonl").unlink()
        node.put("k1")
        self.catch_up(node)
        self.assertEqual(self.summary(), ["k1"])
        self.log.rename(self.folder / "moved")
        node.put("k2")
        self.catch_up(node)
        self.assertEqual(self.summary(), ["k1*", "k2*", "listing_end"])

    def test_format_1_is_continued_and_old_files_are_removed(self):
        node = self.changelog_node(prefixes=["k"], file_size="1KiB", keep_files=2)
        shutil.copytree(FIXTURE, self.log)
        node.start().wait_ready().put("k-new")
        self.catch_up(node)
        self.assertEqual(self.summary(), ["k-old", "k-new"])
        node.put_all({f"k{i}": "v" for i in range(100)})
        self.catch_up(node)
        self.assertEqual((len(list(self.log.glob("*.jsonl"))), self.summary()[-1]), (2, "k99"))
