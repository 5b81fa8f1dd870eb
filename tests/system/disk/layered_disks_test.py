"""The reserve serves all files of a disk, whatever device the file system reports for them."""
import subprocess

from full_disk_test import SMALL, SmallDisks, fill, try_put, wait_for_alarm
from nodes import PATIENCE_S, FieldTest, wait_until
from requirements import denied


class LayeredDisks(SmallDisks):
    def new_node(self):
        return self.members(1, SMALL)[0] if self.strategy else self.node(SMALL)

    def check_deletes_on_a_full_disk(self, node):
        node.start().wait_ready().put_all({f"key{number}": "v" for number in range(100)})
        fill(node)
        wait_for_alarm(node)
        self.assertEqual(try_put(node, "refused"), 507)
        for command in ("DEL", "key0"), ("FLUSHDB",):
            wait_until(lambda: node.redis(*command) in (":1", "+OK"), f"{command} succeeds",
                       patience_s=PATIENCE_S / 3)
        self.assertEqual(node.get_all(), {})
        (node.data / "filler").unlink()
        wait_until(lambda: try_put(node, "new") == 200, "the node accepts writes")

    def test_an_overlay_of_two_file_systems(self):
        node = self.new_node()
        disk, = self.mount([self.node()])
        layers = {"lowerdir": self.folder / "lower", "upperdir": disk.data / "upper",
                  "workdir": disk.data / "work"}
        for folder in node.data, *layers.values():
            folder.mkdir()
        options = ",".join(f"{name}={folder}" for name, folder in layers.items())
        if subprocess.run(["mount", "-t", "overlay", "-o", f"{options},xino=off", "none",
                           node.data], timeout=PATIENCE_S).returncode != 0:
            raise denied("overlay mounts")
        (probe := node.data / "probe").touch()
        self.assertNotEqual(probe.stat().st_dev, node.data.stat().st_dev)
        probe.unlink()
        self.check_deletes_on_a_full_disk(node)


class Standalone(LayeredDisks, FieldTest):
    pass


class Raft(LayeredDisks, FieldTest):
    strategy = "raft"


class LeaderFollower(LayeredDisks, FieldTest):
    strategy = "leader-follower"
