"""The secure cluster of combination_test.py."""
import json
import os
import shutil
import unittest
from unittest import mock

from backups import with_backups
from combination_clients import CLIENTS, START
from combination_load import Load
from etcd_api import ETCD
from disk.full_disk_test import SMALL, SmallDisks
from keys import with_keys
from nodes import BUILD, PATIENCE_S, kvctl, wait_until
from plugins.reload_test import install_copy
from secure import Authority, bearer, token
from security.tls_test import TlsFieldTest

CORRUPT = 5


def insist(*arguments):
    """Repeats a kvctl command, which an election can interrupt, and returns its JSON output."""
    failures = []

    def attempt():
        done = kvctl("--timeout", f"{PATIENCE_S // 3}s", "--output", "json", *arguments,
                     check=False)
        assert done.returncode != CORRUPT, done
        if done.returncode and done.stderr not in failures:
            failures.append(done.stderr)
            print("kvctl", *arguments, "is repeated after", done.stderr, end="")
        return done.returncode == 0 and done
    return json.loads(wait_until(attempt, f"kvctl {arguments} succeeds").stdout)


def ask(node, *arguments):
    return insist("--endpoint", node.endpoint, *arguments)


def empty(node):
    """Unlike Node.wipe(), it keeps the directory, which can be a mount point."""
    for path in node.data.iterdir():
        shutil.rmtree(path) if path.is_dir() else path.unlink()


class ClusterFieldTest(SmallDisks, TlsFieldTest):
    """`group` holds the current members, and `skips` the reasons for what cannot be tested."""

    def setUp(self):
        if not (BUILD / "lib/kvhost/plugins/transport-etcd.so").exists():
            raise unittest.SkipTest("this build has no etcd plugin")
        super().setUp()
        self.peer_ca = Authority(self.folder, "peer-ca")
        self.archive = self.folder / "archive"
        self.installed = None
        self.has_small_disks = True
        self.skips = []
        self.loads = []
        self.keys = []  # the preferred one first
        self.login = "early", token("early")
        environment = mock.patch.dict(os.environ, KVCTL_CACERT=str(self.ca.crt),
                                      KVCTL_TOKEN=token("root"))
        environment.start()
        self.addCleanup(environment.stop)
        self.group = self.members(3)

    def node(self, config=None):
        """A node whose configuration suits release 0.2.0 too."""
        node = self.secure(super().node(SMALL | {"metrics.plugin": "none"}),
                           {"root": ["root"], "early": ["app"]},
                           [{"name": "app", "grants": [{"prefix": START, "access": "write"}]}])
        del node.config["metrics.options.listen"]
        node.tls, node.headers = self.tls, bearer(token("root"))
        self.issue_certificates(with_backups(node, directory=self.archive, interval="3s", keep=3))
        if self.has_small_disks:
            try:
                self.mount([node])
            except unittest.SkipTest as skip:
                self.has_small_disks = False
                self.skips.append(skip)
        return node

    def issue_certificates(self, node):
        crt, key = self.peer_ca.issue(f"{node.id}-peer", node.id, f"DNS:{node.id},IP:{node.host}")
        self.encrypt(node).config |= {"replication.options.tls_cert": str(crt),
                                      "replication.options.tls_key": str(key),
                                      "replication.options.tls_ca": str(self.peer_ca.crt)}

    def use_this_release(self, node):
        """All members run from one copy of the build, so that the test can change its plugins."""
        if not self.installed:
            self.plugins = install_copy(node)
            self.installed = node.build
        node.build = self.installed
        del node.config["metrics.plugin"]
        node.config |= {"history.retention": "1h", "security.stored_users": True,
                        "metrics.options.listen": f"{node.host}:12112"}
        node.config["transport"].append({"plugin": "etcd", "options.listen": f"{node.host}:{ETCD}"})
        return with_keys(node, *self.keys)

    def key_options(self):
        """What an offline command needs in order to read the data."""
        return ("--config", self.group[0].config_file) if self.keys else ()

    def add_stored_user(self, name):
        """Returns the name and the token. A rotation, unlike an addition, can be repeated."""
        node = self.group[0]

        def exists():
            node.kvctl("user", "add", name, "--stored", "--write", START, check=False)
            return name in self.stored_users()
        wait_until(exists, f"the user {name} is stored")
        return name, ask(node, "user", "rotate", name, "--stored")["token"]

    def stored_users(self):
        return [user["name"] for user in ask(self.group[0], "user", "list", "--stored")["users"]]

    def start_load(self, transports=CLIENTS):
        self.load = Load(self.group, self.login, len(self.loads))
        self.loads.append(self.load)
        self.addCleanup(self.load.stop)
        for transport in transports:
            self.load.add(transport)

    def compare_replicas(self):
        insist("--endpoint", ",".join(node.endpoint for node in self.group), "cluster", "check")

    def is_archive_whole(self):
        for node in self.group:
            ask(node, "service", "backup", "copy-history")
        done = kvctl("--output", "json", "backup", "verify", self.archive, *self.key_options(),
                     check=False)
        self.assertIn(done.returncode, (0, CORRUPT), done)
        for damage in json.loads(done.stdout)["damage"]:
            print(damage)
            self.assertIn("the chain is broken", damage["problem"])
        return done.returncode == 0

    def shut_down(self):
        self.load.finish()
        self.compare_replicas()
        wait_until(self.is_archive_whole, "the backups before each gap are pruned")
        for node in self.group:
            node.stop()
        for node in self.group:
            kvctl("verify", node.data, *self.key_options())
