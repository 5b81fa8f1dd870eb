"""A clock that is ahead cannot harm keys without a TTL."""
from nodes import wait_until
from shards import ShardedFieldTest, many


class RaftClockLead(ShardedFieldTest):
    def test_keys_without_a_ttl_move(self):
        _, target = nodes = self.plan_shards()
        target.shift_clock(2)
        self.start(nodes)
        wait_until(self.slots, "the first shard has a map")
        values = self.load(many(200))
        self.move("0-4095", "shard2")
        self.assertEqual(self.slots()["shard2"], [[0, 4095], [8192, 16383]])
        self.assertEqual(self.contents(), values)
