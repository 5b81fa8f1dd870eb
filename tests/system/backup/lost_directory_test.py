"""After the loss of a data directory, the messages lead the operator to a restore."""
import shutil

from backups import now, with_backups
from nodes import FieldTest, kvctl, wait_until


class LostDirectory(FieldTest):
    def start_with_backup(self):
        self.place = self.folder / "offsite"
        node = self.node({"history.retention": "1h"})
        with_backups(node, directory=self.place)
        self.back_up(node.start().wait_ready())
        return node

    def back_up(self, node):
        now(node)
        node.put("key")
        node.kvctl("service", "backup", "copy-history")

    def test_the_node_leaves_nothing_in_the_way_of_a_restore(self):
        node = self.start_with_backup()
        node.data.rename(self.folder / "lost")
        wait_until(lambda: not node.is_ready(), "the node notices the loss")
        for command in ("now", "copy-history"):
            self.assertNotEqual(node.kvctl("service", "backup", command, check=False).returncode, 0)
        self.assertFalse(node.data.exists())
        self.assertIn("restore a backup", node.kvctl("resume", check=False).stderr)
        node.kill()
        kvctl("backup", "restore", self.place, node.data, "--latest")
        self.assertEqual(node.start().wait_ready().get("key"), "v")

    def test_the_choice_of_a_database_shows_their_times(self):
        node = self.start_with_backup()
        node.stop()
        shutil.rmtree(node.data)
        self.back_up(node.start().wait_ready())
        refused = kvctl("backup", "restore", self.place, self.folder / "new", "--latest",
                        check=False)
        self.assertEqual(refused.stderr.count("is restorable from"), 2, refused.stderr)

    def test_a_target_inside_the_data_directory_causes_a_warning(self):
        for suffix, is_inside in (("/archive", True), ("-archive", False)):
            node = self.node()
            with_backups(node, directory=f"{node.data}{suffix}")
            node.start().wait_ready().stop()
            self.assertEqual("inside the data directory" in node.log(), is_inside)
