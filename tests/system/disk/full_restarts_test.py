"""An upgrade and the way back restart a node several times, also while its disk is full."""
from full_disk_test import SMALL, SmallDisks, fill, wait_for_alarm
from nodes import PATIENCE_S, FieldTest, wait_until


class Standalone(SmallDisks, FieldTest):
    def test_the_wal_does_not_use_up_the_reserve(self):
        node, = self.mount([self.node(SMALL)])
        node.start().wait_ready().put_all({f"key{number}": "v" for number in range(100)})
        fill(node)
        wait_for_alarm(node)
        for number in range(6):
            node.stop()
            wait_until(node.start().status, "the node runs")
            wait_until(lambda: node.redis("DEL", f"key{number}") == ":1", "a delete succeeds",
                       patience_s=PATIENCE_S / 3)
            self.assertLessEqual(len(list(node.data.glob("wal/*.log"))), 2)
