"""What a cluster stores during the round trip of round_trip_test.py.

A release that adds a file or a record adds a class here. use() runs once under each release, and
check() must then find everything that the earlier calls of use() have stored.
"""
import json
import shutil

import live
from backups import now, with_backups
from nodes import kvctl, wait_until
from secure import bearer


class Use:
    def __init__(self, test):
        self.test = test
        self.stored = {}  # by the name of the stage

    def configure(self, node):
        pass


class Ttls(Use):
    def use(self, node, stage):
        self.test.put(f"lasting/{stage}", ttl=3600)
        self.test.put(f"brief/{stage}", ttl=1)
        self.stored[stage] = True

    def check(self, node):
        for stage in self.stored:
            self.test.assertGreater(self.test.read(f"/v1/kv/lasting/{stage}").body["ttl"], 0)
            wait_until(lambda: self.test.read(f"/v1/kv/brief/{stage}").status == 404, "it expires")


class Leases(Use):
    def use(self, node, stage):
        self.stored[stage] = node.kvctl("lease", "grant", "1h").stdout.strip()
        node.kvctl("put", f"leased/{stage}", "v", "--lease", self.stored[stage])

    def check(self, node):
        for stage, lease in self.stored.items():
            self.test.assertIn(f"leased/{stage}",
                               node.kvctl("lease", "show", lease, "--keys").stdout)
            node.kvctl("lease", "renew", lease)


class History(Use):
    def configure(self, node):
        node.config["history.retention"] = "1h"

    def use(self, node, stage):
        self.stored[stage] = self.test.put("changing", stage)
        self.test.put("changing", "later")

    def check(self, node):
        for stage, version in self.stored.items():
            self.test.assertEqual(node.kvctl("get", "changing", "--at", version).stdout.strip(),
                                  stage)


class Users(Use):
    def configure(self, node):
        node.config["security.stored_users"] = True

    def use(self, node, stage):
        self.stored[stage] = node.kvctl("user", "add", stage, "--stored", "--write",
                                        f"{stage}/").stdout.strip()

    def check(self, node):
        for stage, secret in self.stored.items():
            def statuses():
                return [self.test.read(f"/v1/kv/{key}", bearer(secret)).status
                        for key in (f"{stage}/key", "changing")]
            wait_until(lambda: statuses() == [404, 403], f"the user {stage} has its grants")


class Backups(Use):
    def configure(self, node):
        with_backups(node, directory=self.test.folder / f"backups-{node.id}", keep=10)

    def use(self, node, stage):
        self.stored[stage] = now(node)
        live.ask(node, "backup", "copy-history")

    def check(self, node):
        """The kvctl of the node's release must be able to restore each backup."""
        self.test.assertEqual(live.ask(node, "backup", "list")["backups"],
                              list(self.stored.values()))
        live.ask(node, "backup", "verify")
        restored = self.test.folder / "restored"
        command = "cluster" if self.test.strategy else "backup"
        for name in self.stored.values():
            kvctl(command, "restore", self.test.folder / f"backups-{node.id}" / name, restored,
                  build=node.build)
            kvctl("verify", restored, build=node.build)
            shutil.rmtree(restored)


class Compactions(Use):
    def use(self, node, stage):
        for one in self.test.nodes:
            one.kvctl("compact")

    def check(self, node):
        for one in self.test.nodes:
            report = json.loads(one.kvctl("--output", "json", "scrub").stdout)
            self.test.assertGreater(report["tables"], 0)
