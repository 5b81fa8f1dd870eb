"""A change of the key waits for free space, and does not keep the node from starting."""
from disk.full_disk_test import SMALL, SmallDisks, fill, take_the_rest
from keys import Key, secrets, summary, wait_for_only, with_keys
from nodes import FieldTest, wait_until


class Standalone(SmallDisks, FieldTest):
    def test_a_start_with_a_new_key_serves_reads(self):
        first, second = Key(), Key()
        node = self.node(SMALL)
        self.mount([node])
        values = secrets(500)
        with_keys(node, first).start().wait_ready().put_all(values)
        fill(node)
        take_the_rest(node)
        node.kill()
        with_keys(node, second, first).start()
        wait_until(lambda: summary(node).get("obstacle"), "the change is held up")
        self.assertEqual(node.get_all(), values)
        for name in ("filler", "rest"):
            (node.data / name).unlink()
        wait_for_only([node], second.id)
