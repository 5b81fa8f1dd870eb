"""The nodes and the keys that make_fixtures.py and data_test.py have in common."""
import json
import socket

import nodes
from backups import with_backups
from object_store import isolate
from requirements import program
from secure import ROLES
from shards import ShardedFieldTest, many
from strategy_change.changes import ChangeFieldTest

# Members store their addresses, so these nodes always use the same ones. No other test uses them.
nodes.SUBNET = "127.255.0"

# The store's clock never goes back, so the fixtures are dated before any machine's present.
WRITTEN_AT_S = 1_700_000_000
PASSWORD = "correct horse"
TTL_S = 50 * 365 * 86400
VERSION_FLOOR = 1_000_000
LEASE_TTL_S, LEASE_AGE_S = 3600, 30
BACKUP_ROUNDS = [many(20, f"round{number}/") for number in range(3)]
SHARDED_VALUES = many(200)


def lease_age_s(node, lease):
    shown = json.loads(node.kvctl("--output", "json", "lease", "show", lease).stdout)
    return shown["ttl"] - shown["remaining"]


class FixtureTest(ShardedFieldTest, ChangeFieldTest):
    def setUp(self):
        # This port is a lock, because the tests of another build may run at the same time.
        self.keep(nodes.wait_until(lambda: socket.create_server((f"{nodes.SUBNET}.254", 19090)),
                                   "the addresses of the fixtures are free"))
        super().setUp()

    def node_with_services(self):
        return self.node({"service": [
            {"plugin": "backup", "options": {"directory": str(self.folder / "backups"),
                                             "interval": "0s"}},
            {"plugin": "changelog", "options": {"directory": str(self.folder / "changes"),
                                                "prefixes": ["log/", "orders/"]}}]})

    def node_with_users(self):
        return self.node({"security.role": ROLES, "security.authenticator": [
            {"plugin": "static", "options.file": str(self.folder / "users.toml")}]})

    def node_with_history(self, **target):
        """Its backups go to a directory, or to the folder `far` as the remote `vault:`."""
        if not (self.folder / "rclone.conf").exists():
            isolate(self, program("rclone"), "")
            (self.folder / "rclone.conf").write_text(
                f"[vault]\ntype = alias\nremote = {self.folder / 'far'}\n")
        return with_backups(self.node({"history.retention": "3650d"}), **target)

    def pair(self, strategy):
        """Two members for a change of the strategy, not started yet."""
        return self.configure([self.node({"engine.wal_segment_size": "1MiB"}) for _ in range(2)],
                              strategy)

    def trio(self, strategy):
        """Three members that can replace one of them, not started yet."""
        self.strategy = strategy
        return self.members(3, {"engine.wal_segment_size": "1MiB"})

    def require_logins(self, node):
        node.config |= {"security.stored_users": True, "security.authenticator": [
            {"plugin": "static", "options.file": str(self.folder / "users.toml")}]}
        return node
