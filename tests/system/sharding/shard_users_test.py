"""The stored users of a sharded cluster survive the loss and the restore of any one shard."""
import json
import os
import re
import shutil
from unittest import mock

from nodes import kvctl, wait_until
from secure import bearer, token
from shard_replace_test import HIGH, LOW, ReplacingFieldTest
from security.stored_users_test import STORED, StoredFieldTest


class UsersFieldTest(ReplacingFieldTest, StoredFieldTest):
    def setUp(self):
        super().setUp()
        login = mock.patch.dict(os.environ, KVCTL_TOKEN=token("root"))
        login.start()
        self.addCleanup(login.stop)

    def node(self, config=None):
        node = self.secure(super().node(STORED | (config or {})))
        node.headers = bearer(token("root"))
        return node

    def make_shard(self, nodes, **options):
        return super().make_shard(nodes, token=token("root"), **options)

    @staticmethod
    def names(node):
        stored = node.write("POST", "/v1/admin/users", json.dumps({})).body
        return [one["name"] for one in stored["users"] + stored["roles"]]

    def begin(self):
        one, two = self.shards()
        one.kvctl("role", "add", "old", "--read-all")
        self.revoked = self.add(one, "revoked", "--role", "old")
        return one, two

    def change_users(self, node):
        node.kvctl("user", "remove", "revoked", "--stored")
        node.kvctl("role", "remove", "old")
        node.kvctl("role", "add", "new", "--read-all")
        self.added = self.add(node, "added", "--role", "new")

    def check_users(self, one, two):
        for node, key in ((one, LOW), (two, HIGH)):
            node.wait_ready()
            self.assertEqual(self.status_for(self.revoked, node, key), 401)
            self.assertEqual(self.status_for(self.added, node, key), 404)
        # A later change reaches all shards, and builds on the right users.
        self.wait_until_healthy(one)
        self.assertEqual(one.kvctl("role", "add", "later", "--read-all").stderr, "")
        self.assertEqual([self.names(one), self.names(two)], [["added", "later", "new"]] * 2)


class RaftRestores(UsersFieldTest):
    def test_a_restored_first_shard_takes_the_users_of_the_others(self):
        one, two = self.begin()
        backup = self.back_up(one, "monday")
        self.change_users(one)
        two.stop()
        self.restore_in_place(one, backup).start()
        refusal = wait_until(
            lambda: (reply := one.request("POST", "/v1/admin/users", json.dumps(
                {"action": "add-role", "name": "early"}))).status == 200
            or "until it serves" in str(reply.body) and reply.status, "the change is answered")
        self.assertEqual(refusal, 503)
        two.start()
        self.check_users(one, two)

    def test_another_restored_shard_serves_only_with_the_current_users(self):
        one, two = self.begin()
        backup = self.back_up(two, "monday")
        self.change_users(one)
        self.restore_in_place(two, backup).start()
        self.check_users(one, two)

    def test_a_first_shard_whose_disk_was_rolled_back_catches_up(self):
        one, two = self.begin()
        one.stop()
        snapshot = shutil.copytree(one.data, self.folder / "snapshot")
        self.change_users(one.start().wait_ready())
        snapshot.rename(self.restore_in_place(one).data)
        one.start()
        wait_until(lambda: self.status_for(self.added, one, LOW) == 404, "it has caught up")
        self.check_users(one, two)


class RaftReplacements(UsersFieldTest):
    def test_an_empty_first_shard_inherits_the_users(self):
        one, two = self.begin()
        self.change_users(one)
        self.restore_in_place(one).start()
        one.kvctl(*self.advised(one), "--yes")
        self.check_users(one, two)

    def test_a_first_shard_that_has_served_as_a_new_cluster_inherits_them_too(self):
        one, two = self.begin()
        self.change_users(one)
        two.stop()
        del one.config["service"][0]["options"]["initial_shards"]
        self.restore_in_place(one).start().wait_ready()
        wait_until(self.slots, "it serves as a new cluster")
        for number in range(8):
            one.kvctl("role", "add", f"stray{number}", "--read-all")
        two.start()
        unconfirmed = [word for word in self.advised(one) if word != "--accept-data-loss"]
        self.assertIn("stored users would replace the group's own",
                      one.kvctl(*unconfirmed, "--yes", check=False).stderr)
        one.kvctl(*self.advised(one), "--yes")
        self.check_users(one, two)

    def test_a_group_with_users_of_its_own_does_not_become_another_shard(self):
        self.add(self.shards(1)[0], "first", "--read-all")
        node, = self.start(self.new_group())
        self.add(node, "own", "--read-all")
        node.stop()
        self.make_shard([node])[0].start()
        wait_until(lambda: "this group has stored users" in node.log()
                   or self.names(node) != ["own"], "the service has decided")
        self.assertEqual(self.names(node), ["own"])


class RaftDivergence(UsersFieldTest):
    def diverge(self, changes):
        """Shard 2 has two changes that the first shard has lost, and misses `changes` others."""
        one, two = self.begin()
        self.late = self.add(one, "late", "--read-all")
        one.stop()
        snapshot = shutil.copytree(one.data, self.folder / "snapshot")
        one.start().wait_ready().kvctl("user", "remove", "revoked", "--stored")
        self.added = self.add(one, "added", "--read-all")
        self.backup = self.back_up(two, "monday")
        two.stop()
        snapshot.rename(self.restore_in_place(one).data)
        one.start().wait_ready().kvctl("user", "remove", "late", "--stored")
        for number in range(1, changes):
            one.kvctl("role", "update", "old", "--read", str(number))
        return one, two

    def check_both_are_kept_until_resolved(self, one, two):
        def advice():
            status = one.kvctl("shard", "status", check=False).stdout
            return re.search(r"have diverged.*`kvctl ([^`]*take-users)`", status)

        two.start()
        wait_until(lambda: "have diverged" in two.log() or two.request(
            "GET", "/v1/ready").status == 200 and self.names(one) == self.names(two),
            "the shards have compared their users")
        self.assertEqual([self.names(one), self.names(two)],
                         [["revoked", "old"], ["added", "late", "old"]])
        self.assertEqual(self.status_for(self.late, one, LOW), 401)
        self.assertEqual(self.status_for(self.revoked, two, HIGH), 401)
        command = wait_until(advice, "the status names the way out")[1].split()
        self.assertEqual(one.kvctl("shard", "status", "--check", check=False).returncode, 1)
        self.assertIn("is the first shard", one.kvctl(*command[2:], check=False).stderr)

        self.assertIn("is not in force",
                      one.kvctl("--timeout", "2s", "user", "remove", "revoked", "--stored").stderr)
        kvctl(*command)
        self.wait_until_healthy(one)
        for revoked in (self.revoked, self.late):
            wait_until(lambda: self.status_for(revoked, two, HIGH) == 401, "the token is refused")
        self.assertEqual(one.kvctl("role", "add", "later", "--read-all").stderr, "")
        self.assertEqual([self.names(one), self.names(two)], [["later", "old"]] * 2)

    def test_the_first_shard_has_a_lower_revision(self):
        self.check_both_are_kept_until_resolved(*self.diverge(1))

    def test_the_revisions_are_equal(self):
        self.check_both_are_kept_until_resolved(*self.diverge(2))

    def test_the_first_shard_has_a_higher_revision(self):
        self.check_both_are_kept_until_resolved(*self.diverge(3))

    def test_the_other_shard_is_restored(self):
        one, two = self.diverge(2)
        self.check_both_are_kept_until_resolved(one, self.restore_in_place(two, self.backup))

    def test_a_shard_that_has_only_missed_changes_follows_a_restored_first_shard(self):
        one, two, three = self.shards(3)
        backup = self.back_up(one, "monday")
        one.kvctl("role", "add", "a", "--read-all")
        three.stop()
        for name in "bc":
            one.kvctl("role", "add", name, "--read-all")
        self.restore_in_place(one, backup).start()
        three.start().wait_ready()
        wait_until(lambda: self.names(three) == list("abc"), "it has caught up")
        self.wait_until_healthy(one)
