"""A deployment pipeline checks a configuration as another user than the node's."""
import os
import shutil
import subprocess

from nodes import BUILD, PATIENCE_S, FieldTest
from requirements import denied, program


class OtherUser(FieldTest):
    def setUp(self):
        if os.geteuid() != 0:
            raise denied("a change of the user")
        super().setUp()
        # The build directory may be closed to other users.
        self.folder.chmod(0o755)
        shutil.copytree(BUILD / "bin", self.folder / "bin")
        shutil.copytree(BUILD / "lib/kvhost", self.folder / "lib/kvhost")
        (self.folder / "closed").mkdir(0o700)

    def run_as_nobody(self, name, *arguments):
        return subprocess.run(
            [program("setpriv"), "--reuid=65534", "--regid=65534", "--clear-groups",
             self.folder / "bin" / name, *arguments],
            text=True, capture_output=True, timeout=PATIENCE_S)

    def checks(self, service, directory, owns_data=False, **options):
        node = self.node({"service": [{"plugin": service, "options": options | {
            "directory": str(self.folder / directory)}}]})
        if owns_data:
            node.data.mkdir()
            (node.data / "LOCK").touch()
            os.chown(node.data / "LOCK", 65534, 65534)
        file = node.write_config()
        return [self.run_as_nobody("kvhost", "--check-config", "--config", file),
                self.run_as_nobody("kvctl", "config", "check", file)]

    def test_a_missing_right_is_a_warning(self):
        for service in "backup", "changelog":
            for directory in "closed", "closed/below", "missing":
                for done in self.checks(service, directory):
                    self.assertEqual(done.returncode, 0, done.stderr)
                    self.assertRegex(done.stdout + done.stderr,
                                     "(?i)warning.*cannot write .*Permission denied")

    def test_it_is_an_error_for_the_user_of_the_node(self):
        for done in self.checks("backup", "closed", owns_data=True):
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("Permission denied", done.stdout + done.stderr)

    def test_other_errors_still_fail(self):
        (self.folder / "file").touch()
        for done in (*self.checks("backup", "file/below"), *self.checks("changelog", "file/below"),
                     *self.checks("backup", "closed", remote="/not/a/remote")):
            self.assertNotEqual(done.returncode, 0, done.stderr)
