"""What the tests of `kvctl cluster change-strategy` share."""
import json
import os
import random
import re

from nodes import BUILD, PATIENCE_S, FieldTest, kvctl, wait_until

RAFT, LEADER_FOLLOWER, EXAMPLE, NONE = "raft", "leader-follower", "journaled", "none"
OTHER = {RAFT: LEADER_FOLLOWER, LEADER_FOLLOWER: RAFT}
# A busy machine causes elections and timeouts, after which an operator repeats the command.
PASSING = re.compile(r"not ready|no leader|feature level|in time|was not changed|in progress|"
                     r"address is unknown|no vote|deadline|quorum|may or may not|timed out")


def strategy_of(node):
    return node.status()["replication"]["strategy"]


def command(nodes, *options):
    return kvctl("--endpoint", ",".join(node.endpoint for node in nodes), "--timeout",
                 f"{PATIENCE_S // 3}s", "cluster", "change-strategy", *options,
                 *(["--yes"] if os.isatty(0) else []), check=False)


def step(node, name, **arguments):
    return node.request("POST", "/v1/admin/change-strategy", json.dumps({"step": name} | arguments))


def state(node):
    return wait_until(lambda: (reply := step(node, "status")).status == 200 and reply.body,
                      f"{node.id} reports the state of the change")


def commit(leader, seal):
    """Returns whether the change is committed. After a timeout, only the state shows that."""
    if step(leader, "commit", **seal).status == 200:
        return True

    def decided():
        found = state(leader)
        return (found["sealed"] != seal["id"] or found["committed"]) and found
    found = wait_until(decided, "the change is decided")
    return seal["id"] in (found["sealed"], found["completed"])


def wait_for_strategy(nodes, strategy):
    for node in nodes:
        wait_until(lambda: (found := state(node))["strategy"] == strategy and not found["forming"]
                   and node.is_ready(), f"{node.id} serves with {strategy}")


def change(nodes, *options, earlier=()):
    """Runs the command until the cluster has changed its strategy."""
    failures = [done.stderr for done in earlier]

    def attempt():
        done = command(nodes, *options)
        is_unsure = "may or may" in str(failures)
        if is_unsure and "already runs" in done.stderr:
            wait_for_strategy(nodes, strategy_of(nodes[0]))
            return done
        if done.returncode == 0:
            return done
        print(done.stderr, end="")
        failures.append(done.stderr)
        assert PASSING.search(done.stderr) or is_unsure and "connection-failed" in done.stderr, done
    return wait_until(attempt, "the strategy changes")


class ChangeFieldTest(FieldTest):
    def configure(self, nodes, strategy, **options):
        """Rewrites [replication] in the files of all members."""
        self.strategy = strategy
        for node in nodes:
            node.config = {name: value for name, value in node.config.items()
                           if not name.startswith("replication.")}
            node.config |= {"replication.plugin": strategy,
                            "node.plugin_path": [str(BUILD / "tests/plugins" / EXAMPLE)]}
            if strategy in OTHER:
                self.make_member(node, nodes).config |= {
                    f"replication.options.{name}": value for name, value in options.items()}
            node.write_config()
        return nodes

    def edit(self, nodes, strategy):
        return self.configure(nodes, strategy, bootstrap="existing")

    def running(self, strategy, count, config=None):
        nodes = [self.node({"engine.wal_segment_size": "1MiB"} | (config or {}))
                 for _ in range(count)]
        self.start(self.configure(nodes, strategy))[0].put("kept")
        return nodes

    def installed_checkpoints(self):
        return sorted(self.folder.glob("*/state-*"))

    def check_serves(self, nodes, strategy):
        wait_for_strategy(nodes, strategy)
        nodes[-1].put("probe", value := str(random.random()))
        for node in nodes:
            self.assertEqual((node.get("kept"), node.get("probe")), ("v", value))
        if len(nodes) > 1:
            self.check_replicas(nodes)

    def drive(self, nodes, last):
        """Acts as a kvctl that dies after the step `last`. Returns the leader and the seal."""
        def attempt():
            leader, seal = self.leader(nodes), {"id": random.randrange(1, 1 << 53)}
            for name in ("prepare", "seal", "confirm"):
                for node in nodes if name in ("prepare", "confirm") else [leader]:
                    if (reply := step(node, name, leader=leader.id, **seal)).status != 200:
                        return None
                if name == "seal":
                    seal["version"] = reply.body["version"]
                if name == last:
                    return leader, seal
            return commit(leader, seal) and (leader, seal)
        return wait_until(attempt, f"the step {last} succeeds")
