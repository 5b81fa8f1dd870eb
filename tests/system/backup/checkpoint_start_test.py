"""A node that starts on a checkpoint does not reuse the versions of the writes after it."""
import shutil

from nodes import FieldTest, kvctl


class Checkpoints(FieldTest):
    strategy = "leader-follower"

    def setUp(self):
        super().setUp()
        self.one = self.node({"node.backup_dir": str(self.folder / "saved")}).start().wait_ready()
        self.kept = self.one.put("key", "kept")

    def return_to_checkpoint(self, prepare=lambda: None):
        node = self.one
        node.kvctl("checkpoint", "point")
        undone = node.put("key", "undone")
        for _ in range(2):
            node.stop()
            node.wipe()
            shutil.copytree(self.folder / "saved/point", node.data)
            prepare()
            self.assertEqual(node.start().wait_ready().get("key"), "kept")
            newer = node.put("key", "newer")
            self.assertGreater(newer, undone)
            node.kvctl("put", "key", "stale", "--if-version", undone, check=False)
            self.assertEqual(node.get("key"), "newer")
            undone = newer
        node.kill()
        self.assertLess(node.start().wait_ready().put("key"), newer + 10)
        self.assertEqual(node.settle().log().count("is a checkpoint"), 2)

    def test_a_standalone_node(self):
        self.return_to_checkpoint()

    def test_a_sole_member(self):
        self.return_to_checkpoint(lambda: self.make_member(self.one, [self.one]))

    def test_a_checkpoint_of_an_earlier_release_has_no_mark(self):
        self.return_to_checkpoint((self.one.data / ".checkpoint").unlink)

    def test_a_restore_keeps_its_chosen_jump_but_its_checkpoint_does_not(self):
        node = self.one
        node.kvctl("backup", "create", self.folder, "--name", "backup")
        node.stop()
        node.wipe()
        kvctl("backup", "restore", self.folder / "backup", node.data, "--bump-version", 1000)
        self.assertLess(node.start().wait_ready().status()["engine"]["version"], 2000)
        self.return_to_checkpoint()
