"""With any one file of a replica missing or corrupt, the node has all its data or exits with 65."""
import shutil

from nodes import FieldTest, flip_bytes, kvctl, wait_until

FLUSHED = {f"flushed{i}": "x" * 100 for i in range(300)}
LOGGED = {f"logged{i}": "y" * 100 for i in range(300)}
LATEST = {f"latest{i}": "z" * 100 for i in range(300)}


def remove(path):
    shutil.rmtree(path) if path.is_dir() else path.unlink()


def truncate(path):
    path.write_bytes(b"")


def corrupt(path):
    # Logs are mostly preallocated zeros, so aim at the middle of what was written.
    with open(path, "rb") as file:
        flip_bytes(path, len(file.read(1 << 20).rstrip(b"\0")) // 2)


def copy_tree(source, target):
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(source, target, ignore=shutil.ignore_patterns("RESERVE", "spare-*", "*.tmp"))


class EachFile:
    def outcome(self, node):
        """Returns the node's keys once it serves them, or its exit code."""
        def settled():
            if not node.is_running():
                return [node.process.returncode]
            if not node.is_ready():
                return None
            reply = node.request("GET", "/v1/kv?limit=1000")
            if reply.status == 200:
                return [{row["key"]: row["value"] for row in reply.body["items"]}]
            return reply.body["code"] == "corruption" and ["corruption"]
        return wait_until(settled, f"{node.id} serves or exits")[0]

    def roll_back(self, node, sound):
        # With an older pulse, the peers would refuse the node for that alone.
        shutil.copy(node.data / "PULSE", sound)
        copy_tree(sound, node.data)

    def try_each_file(self, node, keys):
        node.kill()
        sound = self.folder / "sound"
        copy_tree(node.data, sound)
        for name in sorted(path.relative_to(sound) for path in sound.rglob("*")
                           if path.name != "PULSE"):
            for fault in [remove] if (sound / name).is_dir() else [remove, truncate, corrupt]:
                with self.subTest(file=str(name), fault=fault.__name__):
                    self.roll_back(node, sound)
                    fault(node.data / name)
                    found = self.outcome(node.start())
                    if node.is_running():
                        node.kill()
                    if found == 65:
                        self.assertEqual(kvctl("verify", node.data, check=False).returncode, 5)
                    elif found != "corruption" or name.suffix != ".sst":
                        # A corrupt block gives an error only when it is read.
                        self.assertTrue(found == keys, str(found)[:80])

    def fill(self, node):
        node.put_all(FLUSHED)
        node.kvctl("flush")
        node.put_all(LOGGED)
        node.put_all(LOGGED)


class SoleMember(EachFile):
    def test_each_file(self):
        node, = self.cluster(1)
        self.fill(node)
        # A restart begins a new journal segment, which then holds the only copy of some keys.
        node.kill()
        node.start().wait_ready().put_all(LATEST)
        for meta in node.data.glob("journals/*/META"):
            newest = int(max(log.stem for log in meta.parent.glob("*.log")
                             if b"latest" in log.read_bytes()))
            wait_until(lambda: meta.read_bytes()[42:50] == newest.to_bytes(8, "little"),
                       "META names the newest segment")
        self.try_each_file(node, FLUSHED | LOGGED | LATEST)


class Follower(EachFile):
    def test_each_file(self):
        nodes = self.cluster(3, {"node.auto_replace": False})
        self.make_leader(nodes[0], nodes)
        self.fill(nodes[0])
        self.check_replicas(nodes)
        self.try_each_file(nodes[2], FLUSHED | LOGGED)


class RaftSoleMember(SoleMember, FieldTest):
    strategy = "raft"


class RaftFollower(Follower, FieldTest):
    strategy = "raft"

    def try_each_file(self, node, keys):
        self.copied_index = node.status()["replication"]["applied_index"]
        super().try_each_file(node, keys)

    def roll_back(self, node, sound):
        # An election adds an entry that the copy lacks. If the node has acknowledged it, the leader
        # detects the rollback, which is a second fault. A new leader knows of no acknowledgements.
        others = [other for other in self.nodes if other is not node]
        leader = self.leader(others)
        if leader.status()["replication"]["status"]["last_index"] > self.copied_index:
            self.make_leader(next(other for other in others if other is not leader), others)
        super().roll_back(node, sound)


class LeaderFollowerSoleMember(SoleMember, FieldTest):
    strategy = "leader-follower"


class LeaderFollowerFollower(Follower, FieldTest):
    strategy = "leader-follower"
