"""The nodes and the keys that make_fixtures.py and data_test.py have in common."""
import socket

import nodes
from secure import ROLES
from shards import ShardedFieldTest, many

# Members store their addresses, so these nodes always use the same ones. No other test uses them.
nodes.SUBNET = "127.255.0"

PASSWORD = "correct horse"
TTL_S = 50 * 365 * 86400
VERSION_FLOOR = 1_000_000
BACKUP_ROUNDS = [many(20, f"round{number}/") for number in range(3)]
SHARDED_VALUES = many(200)


class FixtureTest(ShardedFieldTest):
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
