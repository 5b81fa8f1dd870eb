"""The operator's actions in combination_test.py. They draw every choice from `self.random`."""
import contextlib
import json
import time
from concurrent.futures import ThreadPoolExecutor

from backups import listed
from combination_clients import START
from combination_cluster import ClusterFieldTest, ask, empty, insist
from combination_load import assert_same, listing
from etcd_api import ETCD
from disk.full_disk_test import delete, fill, try_put
from keys import Key, fingerprint, summary, use_keys, with_keys
from nodes import Node, kvctl, wait_until
from plugins.reload_test import change
from secure import HTTP, RESP, TCP, Client, Redis, token

REPLACEABLE = ["transport-http", "transport-tcp", "transport-resp", "transport-etcd",
               "service-backup", "metrics-prometheus", "leveled"]


def certificates(node):
    """The serial numbers that the node's transports present."""
    serials = set()
    for port in (HTTP, TCP, RESP, ETCD):
        with contextlib.closing(Client(node.host, port, node.tls)) as client:
            serials.add(client.socket.getpeercert()["serialNumber"])
    return serials


class ActionsFieldTest(ClusterFieldTest):
    def any_member(self):
        return self.random.choice(self.group)

    def in_any_order(self):
        return self.random.sample(self.group, len(self.group))

    def run_action(self, action):
        self.steps.append(action)
        print(f"{time.monotonic() - self.began:6.1f} s: {action}")
        getattr(self, action)()

    def meanwhile(self, *actions):
        self.run_action(self.random.choice(actions))

    def stop_and_verify(self, node):
        self.random.choice((Node.stop, Node.kill))(node)
        kvctl("verify", node.data, *self.key_options())

    def restart_all(self, reconfigure):
        for node in self.in_any_order():
            self.stop_and_verify(node)
            reconfigure(node)
            node.start().wait_ready()
            self.load.wait_for_progress()

    def upgrade_release(self):
        self.restart_all(self.use_this_release)

    def restart_members(self):
        self.restart_all(lambda node: None)

    def restart_one(self):
        self.stop_and_verify(node := self.any_member())
        node.start()
        wait_until(lambda: node.request("GET", "/v1/status").status == 200, f"{node.id} answers")

    def transfer_leadership(self):
        self.make_leader(self.any_member(), self.group)

    def reload_files(self):
        for node in self.in_any_order():
            old = wait_until(lambda: certificates(node), f"{node.id} presents its certificate")
            connection = wait_until(lambda: self.keep(Redis(node.host, token("root"), self.tls)),
                                    f"{node.id} accepts a login")
            self.issue_certificates(node)
            node.audit_file.rename(self.folder / f"{node.id}-audit.{len(self.steps)}")
            self.assertTrue(self.reload(node))
            wait_until(lambda: not certificates(node) & old, f"{node.id} has a new certificate")
            self.audit(node, event="reload", ok=True)
            self.assertEqual(connection("PING"), "PONG")
            connection.close()

    def upgrade_plugins(self):
        for name in REPLACEABLE:
            change(self.plugins / f"{name}.so")
        for node in self.in_any_order():
            self.assertEqual(len(ask(node, "plugin", "reload")["changes"]), len(REPLACEABLE))
            self.assertNotIn("changed", node.kvctl("plugin", "list").stdout)

    def rotate_key(self):
        """The first call turns encryption on. The backups need every key, so none is removed."""
        self.keys.insert(0, Key())
        first, *others = self.in_any_order()
        use_keys([first], *self.keys)
        self.load.wait_for_progress()
        use_keys(others, *self.keys)
        self.meanwhile("restart_one", "compact", "transfer_leadership", "back_up")
        for node in self.group:
            wait_until(lambda: summary(node).get("write_key") == self.keys[0].id,
                       f"{node.id} writes with the new key")

    def start_without_key(self):
        if not self.keys:
            self.rotate_key()
        self.stop_and_verify(node := self.any_member())
        before = fingerprint(node.data)
        self.assertEqual(with_keys(node, Key()).start().exit_code(), 78)
        self.assertEqual(fingerprint(node.data), before)
        with_keys(node, *self.keys).start().wait_ready()

    def compact(self):
        ask(self.any_member(), "compact")

    def back_up(self):
        """A backup must hold the state at its version, and every write that preceded it."""
        ask(self.any_member(), "service", "backup", "now")
        before = listing(self.any_member())[0]
        path = ask(self.any_member(), "backup", "create", self.folder / "backups")["path"]
        kvctl("backup", "verify", path, *self.key_options())
        version = listed(self.folder / "backups")[path.rpartition("/")[2]]["last_sequence"]
        self.assertGreaterEqual(version, before)
        self.backups.append((path, self.load.state_at(version)))

    def restore(self, state, place, *options):
        for node in self.group:
            empty(node)
        insist("cluster", "restore", place, self.any_member().data, *options, *self.key_options())
        for node in self.start(self.group):
            version, restored = listing(node)
            assert_same(sorted(restored.items()), sorted(state.items()), f"the restored {node.id}")
            for load in self.loads:
                self.assertFalse(load.first_version <= version <= load.end, "a version is reused")
        self.start_load()

    def restore_backup(self):
        if not self.backups:
            self.back_up()
        path, state = self.random.choice(self.backups)
        self.add_stored_user("late")
        self.shut_down()
        self.restore(state, path)
        self.assertEqual(self.stored_users(), ["shop"])

    def restore_point_in_time(self):
        self.shut_down()
        end = self.load.end
        intervals = [(one["last_sequence"], one["restorable_to"]["version"])
                     for one in listed(self.archive).values() if one.get("restorable_to")]
        oldest = min((first for first, last in intervals if last >= end), default=end)
        # The load's user was stored before the etcd watcher began.
        oldest = max(oldest, self.load.watchers["etcd"].start)
        # The scheduled backups may have displaced all those that precede the end.
        if batches := self.load.watchers["http"].between(oldest, end):
            version = batches[int(self.random.random() * len(batches))][0].version
            self.restore(self.load.state_at(version - 1), self.archive, "--before", version)
        else:
            self.restore(self.load.state_at(end), self.archive, "--latest")

    def replace_member(self):
        old = self.any_member()
        others = [node for node in self.group if node is not old]
        if self.strategy == "leader-follower" and self.leader(self.group) is old:
            self.replace_leader(self.group, Node.kill)
        else:
            old.kill()
        empty(old)
        new = self.use_this_release(self.joiner(others)) if self.random.random() < 0.5 else old
        self.group[self.group.index(old)] = new
        for node in self.group:
            self.make_member(node, self.group)
        via = self.random.choice(others)

        def keep_running():
            # An empty node with the old id exits until the command has removed the old member.
            if not new.is_running():
                new.start()

        def is_replaced():
            with ThreadPoolExecutor() as pool:
                command = pool.submit(via.kvctl, "cluster", "replace", old.id, "--with", new.id,
                                      "--address", new.peer_address, check=False)
                wait_until(lambda: keep_running() or command.done(), "the command ends")
            print(command.result().stderr, end="")
            return command.result().returncode == 0
        wait_until(is_replaced, f"{new.id} replaces {old.id}")
        new.wait_ready()
        if new is old:
            # Otherwise the member keeps the backups of its former directory, and a gap after them.
            ask(new, "service", "backup", "accept-target")

    def undo(self):
        prefix = f"{START}undo/"

        def values():
            return {key: row[0] for key, row in listing(self.any_member())[1].items()
                    if key.startswith(prefix)}
        node = self.any_member()
        node.put_all({f"{prefix}{number}": f"step{len(self.steps)}" for number in range(50)})
        since, good = listing(node)[0], values()
        reply = node.write("POST", "/v1/batch", json.dumps({"ops": [
            {"op": "delete_range", "start": f"{prefix}1", "end": f"{prefix}4"},
            {"op": "put", "key": f"{prefix}40", "value": "wrong"},
            {"op": "put", "key": f"{prefix}new", "value": "wrong"}]}))
        self.assertEqual(reply.status, 200, reply)
        until = listing(node)[0]
        self.audit(node, event="range-delete", user="root")
        node.put(f"{prefix}2", "later")
        self.meanwhile("restart_one", "compact", "upgrade_plugins", "transfer_leadership")
        ask(self.any_member(), "undo", "--prefix", prefix, "--since", since, "--until", until)
        self.assertEqual(values(), good | {f"{prefix}2": "later"})

    def fill_disk(self):
        if not self.has_small_disks:
            return
        node, key = self.any_member(), f"{START}doomed"
        node.put(key)
        fill(node)
        wait_until(lambda: try_put(node, "refused") == 507, f"{node.id} refuses new data")
        self.meanwhile("restart_one", "reload_files", "upgrade_plugins", "compare_replicas")
        self.assertEqual(node.get(key), "v")
        delete(node, {"op": "delete", "key": key})
        self.assertIsNone(node.get(key))
        (node.data / "filler").unlink()
        node.wait_ready()


ACTIONS = ["restart_members", "transfer_leadership", "reload_files", "upgrade_plugins", "compact",
           "back_up", "restore_backup", "restore_point_in_time", "replace_member", "undo",
           "fill_disk", "compare_replicas", "rotate_key", "start_without_key"]
