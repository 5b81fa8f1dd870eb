"""The duties that the host takes over from a strategy that knows nothing of ABI 1.3."""
import contextlib
import http.client
import os
from unittest import mock

from backups import listed, now, with_backups
from nodes import BUILD, FieldTest, wait_until
from secure import SecureFieldTest, bearer, token


def solo(**options):
    return {"node.plugin_path": [str(BUILD / "tests/plugins/solo")],
            "replication": {"plugin": "solo", "options": options}}


class Identity(FieldTest):
    def test_a_node_with_an_empty_disk_prunes_no_backup_of_the_lost_data(self):
        for incarnation in 0, 1, 42:
            place = self.folder / f"backups{incarnation}"
            node = self.node(solo(incarnation=incarnation))
            with_backups(node, directory=place, keep=2).start().wait_ready()
            good = [node.put(key) and now(node) for key in "ab"]
            database = node.status()["database"]
            node.kill()
            self.assertEqual(node.start().wait_ready().status()["database"], database)
            node.kill()
            node.wipe()
            node.start().wait_ready()
            for key in "cde":
                node.put(key)
                now(node)
            self.assertNotEqual(node.status()["database"]["id"], database["id"])
            self.assertLessEqual(set(good), set(listed(place)))
            node.stop()

    def test_backups_stay_out_of_the_folder_that_a_change_of_strategy_deletes(self):
        node = self.node(solo())
        node.config["node.backup_dir"] = str(node.data / "solo/backups")
        self.assertEqual(node.start("--check-config").exit_code(), 78)
        node.wait_for_log("the database's own directory")


class SoleLeader(SecureFieldTest):
    def test_leases_locks_and_tracking_work(self):
        for options in {"own_log": False}, {}, {"quirk": "mute"}:
            node = self.node(solo(**options)).start().wait_ready()
            node.kvctl("track")
            node.kvctl("lock", "job", "--ttl", "10m", "--", "true")
            node.kvctl("lease", "grant", "1h", "--id", 7)
            node.kvctl("lease", "grant", "1s", "--id", 8)
            wait_until(lambda: node.kvctl("lease", "show", 8, check=False).returncode != 0,
                       "the short lease has ended")
            node.kvctl("lease", "show", 7)
            node.stop()

    def test_stored_users_work(self):
        node = self.secure_node(solo(own_log=False) | {"security.stored_users": True})
        with mock.patch.dict(os.environ, KVCTL_TOKEN=token("root")):
            secret = node.kvctl("user", "add", "shop", "--stored", "--read-all").stdout.strip()
        self.assertEqual(node.request("GET", "/v1/kv/absent", headers=bearer(secret)).status, 404)

    def test_the_data_is_checked_without_a_log_of_the_strategy(self):
        node = self.node(solo(own_log=False)).start().wait_ready()
        node.put("a")
        self.assertRegex(node.kvctl("cluster", "check").stdout, "[0-9a-f]{32}")

    def test_a_node_that_has_been_a_follower_is_not_alone(self):
        node = self.node(solo(quirk="follows")).start().wait_ready()
        self.assertIn("exchanges no member reports",
                      node.kvctl("lease", "grant", "1h", check=False).stderr)
        self.assertEqual(node.status()["replication"]["feature_level"], 1)


class CleanStop(FieldTest):
    def leave(self, node):
        node.stop()
        node.config["replication"] = {"plugin": "none"}
        self.assertEqual(node.start().wait_ready().get("a"), "v")

    def test_a_strategy_that_reports_no_applied_index_can_be_left(self):
        node = self.node(solo(quirk="indexes")).start().wait_ready()
        node.put("a")
        self.leave(node)

    def test_a_strategy_without_a_status_can_be_left_after_a_crash(self):
        node = self.node(solo(quirk="mute")).start().wait_ready()
        node.put("a")
        node.kill()
        self.leave(node.start().wait_ready())

    def test_a_batch_of_an_unknown_version_ends_the_node(self):
        for own_log in True, False:
            node = self.node(solo(quirk="newer-batches", own_log=own_log)).start().wait_ready()
            with contextlib.suppress(OSError, http.client.HTTPException):
                node.request("PUT", "/v1/kv/a", '{"value":"v"}')
            self.assertEqual(node.exit_code(), 65)
            node.wait_for_log("needs a newer kvhost")


class Hangs(FieldTest):
    def test_a_node_with_an_overdue_call_is_not_ready(self):
        idle = self.node(solo(quirk="loses-reads")).start()
        busy = self.node(solo(quirk="loses-writes")).start().wait_ready()
        self.assertEqual(busy.request("PUT", "/v1/kv/a", '{"value":"v"}').status, 504)
        for node, call in (busy, "a write"), (idle, "a read"):
            wait_until(lambda: f"{call} is overdue" in str(node.kvctl("health", check=False)),
                       f"{call} is overdue")
            self.assertFalse(node.is_ready())
            self.assertIn(f"refused: {call} is overdue", node.kvctl("doctor", check=False).stdout)
            node.stop()
