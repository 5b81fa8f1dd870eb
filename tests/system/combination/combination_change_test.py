"""Changes of the strategy under the load and the checkers of combination_test.py."""
import contextlib
import json
import sys
import time

from combination_clients import FAILURES, START, EtcdClient
from combination_cluster import ClusterFieldTest, ask
from nodes import wait_until
from strategy_change.changes import OTHER, RAFT, change


class ChangesFieldTest(ClusterFieldTest):
    strategy = RAFT

    def raft_terms(self):
        def term(node):
            with contextlib.suppress(*FAILURES), \
                    contextlib.closing(EtcdClient(node, *self.login)) as client:
                return int(client.call("maintenance/status")["header"]["raft_term"])
        return [wait_until(lambda: term(node), "etcd's status is known") for node in self.group]

    def longest_pause_s(self, since_ns):
        """The longest time without an acknowledged write."""
        ends = sorted(end for kind, _, _, _, end in list(self.load.history)
                      if kind == "put" and end > since_ns)
        return max(end - last for last, end in zip([since_ns] + ends, ends)) / 1e9

    def check_changelog(self, node):
        records = [json.loads(line) for file in sorted((self.folder / node.id).glob("*.jsonl"))
                   for line in file.read_text().splitlines()]
        seen = [event.version for batch in self.load.watchers["http"].batches for event in batch]
        self.assertEqual([record["version"] for record in records
                          if record["version"] > self.load.first_version], seen)

    def run_changes(self, count):
        for node in self.group:
            self.use_this_release(node).config["service"].append(
                {"plugin": "changelog",
                 "options": {"directory": str(self.folder / node.id), "prefixes": [START]}})
        self.start(self.group)
        self.login = self.add_stored_user("stored")
        self.start_load()
        pauses = []
        for _ in range(count):
            terms, began_ns = self.raft_terms(), time.monotonic_ns()
            self.strategy = OTHER[self.strategy]
            for node in self.group:
                node.config["replication.plugin"] = self.strategy
                node.write_config()
            change(self.group)
            self.load.wait_for_progress()
            pauses.append(self.longest_pause_s(began_ns))
            self.assertGreater(min(self.raft_terms()), max(terms))
        print(f"RESULT: {len(self.load.history)} operations, longest pause {max(pauses):.2f} s of",
              *(f"{pause:.2f}" for pause in pauses), file=sys.__stdout__)
        ask(self.leader(self.group), "service", "backup", "now")
        self.assertTrue(self.is_archive_whole())
        self.assertEqual([node.status()["history"]["gaps"] for node in self.group], [0] * 3)
        self.shut_down()
        for node in self.group:
            self.check_changelog(node)


class TwoChangesWithRaft(ChangesFieldTest):
    def test_clients_and_services_continue(self):
        self.run_changes(2)


class TwentyChangesWithRaft(ChangesFieldTest):  # release check
    def test_clients_and_services_continue(self):
        self.run_changes(20)
