"""The changelog and shard moves continue from the history files after a kill."""
import json

import live
from nodes import FieldTest, wait_until
from shards import ShardedFieldTest, many

HISTORY = {"history.retention": "1h"}


class Kills:
    def catch_up(self):
        version = self.nodes[0].put("~")
        for node in self.nodes:
            wait_until(lambda: live.ask(node, "changelog", "status")["version"] >= version,
                       f"the changelog of {node.id} has caught up")

    def records(self, node):
        return [json.loads(line) for file in sorted((self.folder / node.id).glob("*.jsonl"))
                for line in file.read_text().splitlines(keepends=True) if line.endswith("\n")]

    def check_five_kills(self, nodes):
        for node in nodes:
            node.config["service"] = [
                {"plugin": "changelog", "options": {"directory": str(self.folder / node.id)}}]
        self.start(nodes)
        self.catch_up()
        written = {}
        for kill in range(5):
            nodes[0].put_all(values := many(100, f"{kill}-"))
            written |= values
            # The position is behind the tables, behind the log, or level with the last write.
            if kill == 1:
                nodes[0].kvctl("flush")
            if kill >= 3:
                self.catch_up()
            for node in nodes:
                node.kill()
            self.start(nodes)
        self.catch_up()
        for records in map(self.records, nodes):
            # The first put can precede the service's first listing, which then has an end.
            records = [record for record in records if record["type"] != "listing_end"]
            self.assertEqual({record["type"] for record in records}, {"put"})
            self.assertEqual({record["key"]: record["value"] for record in records
                              if record["key"] != "~" and "listing" not in record}, written)


class Changelog(Kills, FieldTest):
    def test_synced_writes(self):
        self.check_five_kills([self.node(HISTORY | {"engine.wal_sync": "always"})])

    def test_unsynced_writes(self):
        self.check_five_kills([self.node(HISTORY | {"engine.wal_sync": "interval"})])


class RaftChangelog(Kills, FieldTest):
    strategy = "raft"

    def test_all_members_are_killed(self):
        self.check_five_kills(nodes := self.members(3, HISTORY))
        # A cluster that really is behind the position still causes a gap.
        for node in nodes:
            node.kill()
            node.wipe()
        for node in self.start(nodes):
            wait_until(lambda: self.records(node)[-1]["type"] == "listing_end", "a gap is written")


class RaftMove(ShardedFieldTest):
    def test_the_copy_continues_after_its_source_was_killed(self):
        source, _ = self.shards(config=HISTORY)
        values = self.load(many(500))
        trap = self.network.set_trap("seal")
        self.move("0-4095", "shard2", "--no-wait")
        trap.wait()
        values |= self.load(many(500, "during"))
        # The raft log does not replay these writes, so only the files have them.
        source.kvctl("flush")
        source.kill()
        trap.release()
        source.start().wait_ready()
        wait_until(lambda: self.slots()["shard2"][0][0] == 0, "the slots have moved")
        self.wait_for_moves(self.nodes)
        self.assertEqual(self.contents(), values)
        self.assertEqual([text for text in self.network.messages if '"restart"' in text[:20]], [])
