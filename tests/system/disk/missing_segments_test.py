"""A node refuses to start without the newest segment of its log, and repair is the way out."""
from nodes import FieldTest, kvctl, wait_until


class MissingSegments:
    def test_the_newest_segment_is_deleted_after_a_crash(self):
        config = {"engine.wal_segment_size": "4MiB", "engine.memtable_size": "48MiB"}
        node, = self.cluster(1, config) if self.strategy else self.start([self.node(config)])
        node.put("old")
        first = max(node.data.glob(self.segments))
        # No write follows the one that begins the segment.
        while max(node.data.glob(self.segments)) == first:
            node.put("filler", "x" * 1_000_000)
        newest = max(node.data.glob(self.segments))
        if self.strategy != "raft":
            # A background thread prepares the segment, which is not in use before it is recorded.
            wait_until((newest.parent / f"newest-{newest.stem}").exists, "the segment's record")
        node.kill()
        intact = kvctl("verify", node.data).stdout
        newest = max(node.data.glob(self.segments))
        if self.strategy != "raft" and not (newest.parent / f"newest-{newest.stem}").exists():
            # The crash interrupted the preparation of one more, which has no records yet.
            newest.unlink()
            self.assertEqual(kvctl("verify", node.data).stdout, intact)
            newest = max(node.data.glob(self.segments))
        newest.unlink()
        name = newest.name.split("-")[0]

        self.assertEqual(node.start().exit_code(), 65)
        node.wait_for_log(name)
        verified = kvctl("verify", node.data, check=False)
        self.assertEqual(verified.returncode, 5)
        self.assertIn(name, verified.stdout + verified.stderr)
        self.assertRegex(kvctl("repair", "--in-place", node.data).stdout, f"lost: .*{name}")
        self.assertEqual(node.start().wait_ready().get("old"), "v")


class Standalone(MissingSegments, FieldTest):
    segments = "wal/*.log"


class Raft(MissingSegments, FieldTest):
    strategy = "raft"
    segments = "raft/wal/*.wal"


class LeaderFollower(MissingSegments, FieldTest):
    strategy = "leader-follower"
    segments = "journals/*/*.log"
