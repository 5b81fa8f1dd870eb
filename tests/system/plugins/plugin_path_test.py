"""A reload applies a new plugin_path. filter_test.py adds a filter in this way."""
import shutil

from nodes import BUILD
from secure import SecureFieldTest

SOLO = BUILD / "tests/plugins/solo"


class PluginPath(SecureFieldTest):
    def reload_with(self, node, *folders):
        node.config["node.plugin_path"] = [str(folder) for folder in folders]
        return self.reload(node)

    def test_a_chosen_policy_can_come_from_a_new_directory_and_outlasts_its_removal(self):
        node = self.node().start().wait_ready()
        self.assertTrue(self.reload_with(node, BUILD / "tests/plugins/hostile"))
        node.kvctl("compaction", "use", "by-chance")
        self.assertTrue(self.reload_with(node, self.folder))
        self.assertEqual(node.status()["engine"]["compaction_policy"], "by-chance")

    def test_the_next_start_must_find_one_file_of_the_strategy(self):
        node = self.node({"node.plugin_path": [str(SOLO)], "replication.plugin": "solo"})
        node.start().wait_ready()
        newer = shutil.copytree(SOLO, self.folder / "newer")
        with open(newer / "solo.so", "ab") as file:
            file.write(b"another build")
        self.assertFalse(self.reload_with(node, self.folder))
        node.wait_for_log_match("could not start again.*no plugin provides")
        self.assertFalse(self.reload_with(node, SOLO, newer))
        node.wait_for_log_match("could not start again.*two files provide")
        self.assertTrue(self.reload_with(node, newer))
        node.wait_for_log("the new file of solo")
        self.assertIn("restart", node.kvctl("plugin", "reload", "solo", check=False).stderr)
