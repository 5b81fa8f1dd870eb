"""Shards that are lost, restored elsewhere or copied for a drill, and `kvctl shard replace`."""
import json
import re
import shlex

from nodes import PATIENCE_S, kvctl, wait_until
from shards import MOVING, ShardedFieldTest, key_in, many, slot_of

LOW, HIGH = key_in(4096, 8191), key_in(8192, 16383)


class ReplacingFieldTest(ShardedFieldTest):
    def back_up(self, node, name):
        """Works during a move too, unlike `kvctl shard checkpoint`."""
        node.kvctl("checkpoint", f"{name}-{node.id}")
        path = node.data.parent / "backups" / f"{name}-{node.id}"
        kvctl("backup", "create", self.folder / "offsite", "--name", path.name, "--from", path)
        return self.folder / "offsite" / path.name

    @staticmethod
    def restore_in_place(node, backup=None):
        node.kill()
        node.wipe()
        if backup:
            kvctl("cluster", "restore", backup, node.data)
        return node

    def spare(self, like, backup=None, count=1, **options):
        """A group at other addresses with the service section of `like`. It is not started yet."""
        nodes = self.new_group(count)
        options = like.config["service"][0]["options"] | options
        del options["advertise"]
        for node in nodes:
            node.config["service"] = [{"plugin": "sharding", "options": dict(options)}]
        if backup:
            kvctl("cluster", "restore", backup, nodes[0].data)
        return nodes if count > 1 else nodes[0]

    @staticmethod
    def status(node):
        return json.loads(node.kvctl("--output", "json", "shard", "status").stdout)["shards"]

    def advised(self, node):
        """Waits until the status names a command, and returns its arguments."""
        def find():
            done = node.kvctl("--output", "json", "shard", "status", check=False)
            shards = json.loads(done.stdout)["shards"] if done.returncode == 0 else []
            return next((shard["command"] for shard in shards if shard["command"]), None)
        return shlex.split(wait_until(find, "the status names a command"))[1:]

    @staticmethod
    def wait_until_healthy(node):
        wait_until(lambda: node.kvctl("shard", "status", "--check", check=False).returncode == 0,
                   "no shard has a problem")

    @staticmethod
    def export(node):
        rows = map(json.loads, node.kvctl("export", "-").stdout.splitlines())
        return {row["key"]: row["value"] for row in rows}


class RaftForks(ReplacingFieldTest):
    def test_a_shard_is_restored_elsewhere_and_its_old_machine_boots_again(self):
        one, two = self.shards()
        values = self.load(many(100))
        self.assertIn("all serve their slots", two.kvctl("doctor").stdout)
        copy = self.spare(two, self.back_up(two, "monday")).start()
        wait_until(lambda: "CLUSTERDOWN" in copy.redis("SET", HIGH, "forked"), "the copy answers")
        replace = ("shard", "replace", "shard2", "--with", copy.endpoint)
        wait_until(lambda: "still answers" in one.kvctl(*replace, "--yes", check=False).stderr,
                   "the old group is noticed")
        two.put(HIGH, "after the backup")
        two.kill()

        examined = one.kvctl("doctor", check=False)
        self.assertEqual(examined.returncode, 1)
        self.assertRegex(examined.stdout, "!! +shards +shard2: ")
        self.assertEqual(self.advised(one), list(replace))
        self.assertIn("start its nodes", one.kvctl("shard", "status").stdout)
        self.assertEqual(one.kvctl("shard", "status", "--check", check=False).returncode, 1)
        self.assertIn("add --yes", one.kvctl(*replace, check=False).stderr)
        self.assertIn("CLUSTERDOWN", copy.redis("GET", HIGH))
        self.assertIn("The slots 8192-16383 will have", one.kvctl(*replace, "--yes").stdout)
        self.assertIn("already serves", one.kvctl(*replace, "--yes", check=False).stderr)

        two.start()
        for number in range(40):
            key = key_in(8192, 16383, f"fork{number}-")
            reply = wait_until(lambda: two.redis("SET", key, "old"), "a reply")
            self.assertIn("CLUSTERDOWN", reply)
            copy.put(key)
            values[key] = "v"
        self.assertEqual(self.contents(), values)
        wait_until(lambda: "has replaced it" in self.info(two)["problem"], "the old group knows")
        self.assertEqual(self.export(two), values)
        self.assertEqual(two.kvctl("doctor", check=False).returncode, 1)

        copy.kill()
        wait_until(lambda: one.kvctl("shard", "replace", "shard2", "--with", two.endpoint, "--yes",
                                     check=False).returncode == 0, "the old group is back")
        self.assertEqual(two.get(HIGH), "after the backup")

    def test_the_first_shard_is_replaced_by_three_nodes_elsewhere(self):
        one, two = self.shards()
        values = self.load(many(100))
        copies = self.spare(one, self.back_up(one, "monday"), 3)
        one.kill()
        for node in copies:
            node.start()
        self.assertIn("kvctl shard replace shard1", two.kvctl("shard", "status").stdout)
        wait_until(lambda: two.kvctl("shard", "replace", "shard1", "--with", copies[2].endpoint,
                                     "--yes", check=False).returncode == 0, "it is replaced")
        self.wait_until_healthy(two)
        one.start()
        self.assertIn("CLUSTERDOWN", wait_until(lambda: one.redis("SET", LOW, 1), "a reply"))
        wait_until(lambda: "is suspended" in one.log(), "the old first shard gives way")
        # The option first_shard still names the old machine.
        two.stop()
        two.start().wait_ready()
        two.kvctl("shard", "move", "--slots", "0-4095", "--to", "shard2")
        self.assertEqual(self.export(two), values)


class RaftDrills(ReplacingFieldTest):
    def test_a_drill_cannot_reach_the_live_cluster(self):
        one, two = self.shards()
        values = self.load(many(200))
        own = {key: value for key, value in values.items() if slot_of(key) < 8192}
        backup = self.back_up(one, "monday")
        fenced, drill = self.spare(one, backup), self.spare(one, backup, drill=True)
        plain = self.spare(one, backup)
        del plain.config["service"]
        for copy in (fenced, drill, plain):
            copy.start()
            wait_until(lambda: "shard" in copy.status(), "the copy knows that it is a shard")
            self.assertIn("CLUSTERDOWN", copy.redis("GET", HIGH))
        self.assertEqual(self.export(drill.wait_ready()), own)
        self.assertEqual(self.export(plain), own)
        for copy in (fenced, drill, plain):
            timeout = "2s" if copy is fenced else f"{PATIENCE_S}s"
            done = kvctl("--endpoint", copy.endpoint, "--timeout", timeout, "delete", "--prefix",
                         "key", check=False)
            self.assertEqual(done.returncode == 0, copy is not fenced, done.stderr)
        self.assertEqual(self.export(drill), {})
        refused = fenced.kvctl("shard", "replace", "shard1", "--with", fenced.endpoint, "--yes",
                               check=False)
        self.assertIn("still answers", refused.stderr)
        self.assertEqual(self.contents(), values)
        self.wait_until_healthy(two)

        two.stop()
        two.config["service"][0]["options"]["drill"] = True
        self.assertEqual(two.start().exit_code(), 78)


class RaftEmptyShards(ReplacingFieldTest):
    def lose(self, lost, other, is_lost):
        values = self.load(many(200))
        old_version = lost.put(LOW if is_lost(slot_of(LOW)) else HIGH)
        self.restore_in_place(lost).start()
        command = self.advised(other)
        for key in (LOW, HIGH):
            self.assertIn("CLUSTERDOWN", lost.redis("SET", key, "lost"))
        self.assertEqual(command[-1], "--accept-data-loss")
        self.assertIn("add --accept-data-loss",
                      other.kvctl(*command[:-1], "--yes", check=False).stderr)
        self.assertIn("will be empty", other.kvctl(*command, "--yes").stdout)
        self.wait_until_healthy(other)
        self.assertEqual(self.contents(),
                         {key: value for key, value in values.items() if not is_lost(slot_of(key))})
        self.assertGreater(lost.put(LOW if is_lost(slot_of(LOW)) else HIGH), old_version)
        self.move("0-16383", "shard2")

    def test_an_empty_first_shard_is_not_a_new_cluster(self):
        one, two = self.shards()
        self.lose(one, two, lambda slot: slot < 8192)

    def test_neither_is_one_that_had_no_initial_shards(self):
        one, = self.shards(1)
        two, = self.add_shard()
        self.move("8192-16383", "shard2")
        self.lose(one, two, lambda slot: slot < 8192)

    def test_a_shard_without_a_backup_is_replaced(self):
        one, two = self.shards()
        self.lose(two, one, lambda slot: slot >= 8192)


class RaftRestoresAroundMoves(ReplacingFieldTest):
    """A sample of the cases that tests/unit/sharding enumerates."""

    def hold_move(self, step):
        trap = self.network.set_trap(step)
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        return trap

    def test_the_source_is_from_the_middle_of_a_move_and_the_target_from_afterwards(self):
        one, two = self.shards()
        values = self.load(many(200))
        trap = self.hold_move("seal")
        during = self.back_up(one, "during")
        trap.release()
        one.kvctl("shard", "wait")
        two.put(MOVING, "on the target")
        after = self.back_up(two, "after")
        for node in (self.restore_in_place(one, during), self.restore_in_place(two, after)):
            node.start()
        command = self.advised(one)
        self.assertIn("CLUSTERDOWN", two.redis("SET", MOVING, "twice"))
        self.assertRegex(one.redis("SET", MOVING, "twice"), "CLUSTERDOWN|MOVED")
        self.assertIn("0-4095 belong to other shards", one.kvctl(*command, "--yes").stdout)
        self.wait_until_healthy(one)
        self.assertIn(two.host, one.redis("GET", MOVING))
        self.assertEqual(self.contents(), values | {MOVING: "on the target"})

    def test_a_target_that_is_lost_during_the_handover_costs_only_its_own_keys(self):
        one, two = self.shards()
        values = self.load(many(200))
        trap = self.hold_move("activate")
        self.restore_in_place(two).start()
        trap.release()
        one.kvctl(*self.advised(one), "--yes")
        self.wait_until_healthy(one)
        self.assertEqual(self.contents(),
                         {key: value for key, value in values.items() if slot_of(key) < 8192})

    def test_a_cancelled_move_makes_no_backup_outdated(self):
        one, two, three = self.shards(3)
        values = self.load(many(200))
        before = self.back_up(one, "before")
        trap = self.network.set_trap("copy")
        self.move("6000-6999", "shard3", "--no-wait")
        trap.wait()
        one.kvctl("shard", "cancel")
        trap.release()
        self.restore_in_place(one, before).start().wait_ready()
        self.assertEqual(self.contents(), values)
        self.assertNotIn("suspended", two.settle().log() + three.settle().log())
        self.move("6000-6999", "shard3")


class RaftFirstShardChanges(ReplacingFieldTest):
    def test_shards_follow_the_members_of_the_first_shard(self):
        one, two = self.shards()
        new = self.joiner([one])
        new.config["replication.options.cluster_id"] = one.config["replication.options.cluster_id"]
        new.config["service"] = [{"plugin": "sharding",
                                  "options": {"cluster": "field", "shard": "shard1"}}]
        wait_until(new.start().status, "the new member answers")
        one.kvctl("cluster", "add", new.id, "--address", new.peer_address)
        wait_until(lambda: re.search(f"{new.id} +follower", one.kvctl("cluster", "status").stdout),
                   "the new member votes")
        self.make_leader(new, [one, new])
        new.kvctl("cluster", "remove", one.id)
        wait_until(lambda: new.host in two.redis("GET", LOW), "the other shard knows")
        one.kill()
        two.stop()
        two.start().wait_ready()
        two.kvctl("shard", "move", "--slots", "8192-8999", "--to", "shard1")
        self.wait_until_healthy(two)
