"""The current build opens what the release KVHOST_RELEASE stored, and finds all its contents."""
import json
import os
import shutil
import subprocess
import time
from pathlib import Path

import live
from disk.bad_disks import read_pulse
from fixture_nodes import (BACKUP_ROUNDS, LEASE_AGE_S, PASSWORD, SHARDED_VALUES, VERSION_FLOOR,
                           WRITTEN_AT_S, FixtureTest, lease_age_s)
from nodes import PATIENCE_S, kvctl, wait_until
from secure import basic, bearer
from shards import MOVING, key_in, slot_of
from strategy_change.changes import OTHER, change

RELEASE = os.environ["KVHOST_RELEASE"]
FIXTURES = Path(__file__).parents[2] / "data/released" / RELEASE


def unpack(name, folder):
    subprocess.run(["tar", "--extract", "--no-same-owner", "--file", FIXTURES / f"{name}.tar.gz",
                    "--directory", folder], check=True, timeout=PATIENCE_S)


def backed_up(rounds):
    return {"orders/listed": "v"} | {key: value for values in BACKUP_ROUNDS[:rounds]
                                     for key, value in values.items()}


class Standalone(FixtureTest):
    def setUp(self):
        super().setUp()
        unpack("standalone", self.folder)

    def test_the_changelog_continues_without_a_gap(self):
        node = self.node_with_services().start().wait_ready()
        self.assertEqual(node.get_all(), backed_up(3) | {"orders/expiring": "v"})
        version = node.put("log/new")
        wait_until(lambda: live.ask(node, "changelog", "status")["version"] >= version,
                   "the changelog has caught up")
        records = [json.loads(line) for file in sorted(self.folder.glob("changes/*.jsonl"))
                   for line in file.read_text().splitlines()]
        self.assertEqual([(record["type"], record.get("key")) for record in records], [
            ("put", "orders/listed"), ("listing_end", None), ("put", "log/a"), ("put", "log/b"),
            ("delete", "log/a"), ("delete_range", "log/"), ("put", "orders/expiring"),
            ("put", "log/new")])

    def test_each_incremental_backup_restores_by_itself(self):
        backups = sorted(self.folder.glob("backups/*Z-node1"))
        self.assertEqual(len(backups), 3)
        self.assertEqual(min(backups[0].glob("tables/*")).stat().st_nlink, 3)
        shutil.rmtree(self.folder / "data1")
        for rounds, backup in enumerate(backups, 1):
            node = self.node()
            kvctl("backup", "verify", backup)
            kvctl("backup", "restore", backup, node.data)
            shutil.rmtree(backup)
            self.assertEqual(node.start().wait_ready().get_all(), backed_up(rounds))

    def test_the_backup_service_continues_the_chain(self):
        old = sorted(self.folder.glob("backups/*Z-node1"))
        node = self.node_with_services()
        # A compaction would replace the tables that the backups share.
        node.config["compaction"] = {"plugin": "leveled", "options.level0_trigger": 64}
        node.start().wait_ready()
        new = Path(live.ask(node, "backup", "now")["path"])
        self.assertEqual(live.ask(node, "backup", "list")["backups"],
                         [backup.name for backup in [*old, new]])
        table = min(old[-1].glob("tables/*"))
        self.assertTrue(table.samefile(new / "tables" / table.name))
        kvctl("backup", "verify", new)

    def test_the_users_log_in(self):
        node = self.node_with_users()
        node.config["node.request_timeout"] = f"{PATIENCE_S}s"  # Hashing a password is slow.
        node.start().wait_ready()
        token = (self.folder / "alice.token").read_text().strip()
        for login, statuses in [(bearer(token), [200, 403]), (basic("carol", PASSWORD), [200, 403]),
                                (basic("carol", "wrong"), [401, 401]),
                                (basic("billing service", token), [401, 401])]:
            self.assertEqual([node.request("GET", f"/v1/kv/{key}", headers=login).status
                              for key in ("orders/listed", "round0/00000")], statuses)
        self.assertRegex(kvctl("user", "list", "--file", self.folder / "users.toml").stdout,
                         "billing service +root")


class History(FixtureTest):
    def restored(self, place, *moment):
        node = self.node()
        kvctl("backup", "restore", place, node.data, *moment)
        return node.start().wait_ready().get_all()

    def check_continues(self, fixture, **target):
        unpack(fixture, self.folder)
        facts = json.loads((self.folder / "facts.json").read_text())
        node = self.node_with_history(**target)
        node.shift_clock(WRITTEN_AT_S + 86400 - time.time())  # within the retention
        place, = target.values()
        kvctl("backup", "verify", place)
        self.assertEqual(self.restored(place, "--before", facts["brown"]),
                         {"apple": "red", "leased": "v"})
        node.start().wait_ready()
        for colour in ("green", "red", "brown"):
            self.assertEqual(node.kvctl("get", "apple", "--at", facts[colour]).stdout.strip(),
                             colour)
        self.assertIn("leased", node.kvctl("lease", "show", facts["lease"], "--keys").stdout)
        node.kvctl("lease", "revoke", facts["lease"])
        live.ask(node, "backup", "copy-history")
        self.assertEqual(self.restored(place, "--latest"), {"apple": "brown"})

    def test_an_archive_in_a_directory(self):
        self.check_continues("history", directory=self.folder / "archive")

    def test_an_archive_on_a_remote(self):
        self.check_continues("remote", remote="vault:kv")


class StoredUsers(FixtureTest):
    def test_a_stored_user_keeps_its_grants_and_roles(self):
        unpack("stored-users", self.folder)
        node = self.require_logins(self.node()).start().wait_ready()
        login = bearer((self.folder / "shop.token").read_text().strip())
        self.assertEqual([node.request("GET", f"/v1/kv/{key}", headers=login).status
                          for key in ("shop/1", "team/1", "other")], [404, 404, 403])


class RaftLog(FixtureTest):
    def test_batches_of_all_formats_are_replayed(self):
        unpack(self.strategy, self.folder)
        node, = self.cluster(1)
        leased = {} if RELEASE == "0.2.0" else {"leased": "format 5"}
        self.assertEqual(node.get_all(), {"plain": "format 1", "counter": "1",
                                          "expiring": "format 3", "floor": "format 4"} | leased)
        self.assertGreater(node.request("GET", "/v1/kv/expiring").body["ttl"], 0)
        floor = node.request("GET", "/v1/kv/floor").body["version"]
        self.assertGreater(floor, VERSION_FLOOR)
        self.assertGreater(node.put("new"), floor)
        node.stop()
        kvctl("verify", node.data)


class LeaderFollowerJournal(RaftLog):
    strategy = "leader-follower"


class LeaseUptime(FixtureTest):
    def test_a_lease_keeps_its_age_and_does_not_count_the_downtime(self):
        unpack("uptime", self.folder)
        node = self.node().start().wait_ready()
        self.assertGreater(lease_age_s(node, (self.folder / "lease").read_text()), LEASE_AGE_S)
        self.assertEqual(node.get("leased"), "v")


class RaftChange(FixtureTest):
    def start_during_the_change(self, last_step):
        """Returns the members, and the strategy that their files name."""
        unpack(f"{self.strategy}-{last_step}", self.folder)
        new = OTHER[self.strategy]
        return self.start(self.edit(self.pair(new), new)), new

    def check_changes(self, nodes, strategy, count):
        self.check_serves(nodes, strategy)
        self.assertEqual([node.status()["replication"]["strategy_changes"] for node in nodes],
                         [count] * 2)
        self.assertGreater(nodes[0].put("new"), VERSION_FLOOR)

    def test_a_sealed_change_is_aborted_and_can_be_repeated(self):
        nodes, new = self.start_during_the_change("seal")
        self.check_changes(nodes, OTHER[new], 1)
        change(nodes)
        self.check_changes(nodes, new, 2)

    def test_a_committed_change_is_completed(self):
        self.check_changes(*self.start_during_the_change("commit"), 2)


class LeaderFollowerChange(RaftChange):
    strategy = "leader-follower"


class RaftReplacement(FixtureTest):
    def test_the_replacement_ends_and_no_member_is_refused(self):
        unpack(f"{self.strategy}-rejoin", self.folder)
        *intact, victim = nodes = self.trio(self.strategy)
        counts = [read_pulse(node.data)[0] for node in intact]
        self.start(nodes)
        wait_until(lambda: not (victim.data / "REJOIN").exists(), "the replacement has ended")
        for node in nodes:
            self.assertEqual(node.get_all(), SHARDED_VALUES)
            self.assertEqual(node.settle().status()["replication"]["feature_level"], 7)
            self.assertNotIn("rolled back", node.log())
        for node, count in zip(intact, counts):
            self.assertGreater(read_pulse(node.data)[0], count)
        self.check_replicas(nodes)


class LeaderFollowerReplacement(RaftReplacement):
    strategy = "leader-follower"


class RaftShards(FixtureTest):
    def check_that_the_move_ends(self, fixture):
        unpack(fixture, self.folder)
        one, two = self.shards()
        self.wait_for_moves([one, two])
        slots = {"shard1": [[4096, 8191], [16000, 16383]], "shard2": [[0, 4095], [8192, 15999]]}
        wait_until(lambda: self.slots(one) == self.slots(two) == slots, "the maps show both moves")
        values = SHARDED_VALUES | {MOVING: "expiring"}
        self.assertEqual(self.contents(), values)
        self.assertEqual(two.get_all(), {key: value for key, value in values.items() if any(
            first <= slot_of(key) <= last for first, last in slots["shard2"])})
        self.assertGreater(two.request("GET", f"/v1/kv/{MOVING}").body["ttl"], 0)
        self.assertEqual(two.request("GET", f"/v1/kv/{key_in(16383)}").status, 307)
        self.move("0-16383", "shard1")
        self.assertEqual(one.get_all(), values)

    def test_a_move_before_its_commit_point(self):
        self.check_that_the_move_ends("shards-seal")

    def test_a_move_after_its_commit_point(self):
        self.check_that_the_move_ends("shards-activate")
