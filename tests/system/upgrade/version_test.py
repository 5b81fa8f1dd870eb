"""The programs and all shipped plugins state the release of the changelog."""
import re
import subprocess
from pathlib import Path

from nodes import BUILD, PATIENCE_S, FieldTest

SOURCE = Path(__file__).parents[3]
RELEASE = max(re.findall(r"^## (\d+\.\d+\.\d+)", (SOURCE / "CHANGELOG.md").read_text(), re.M),
              key=lambda version: [int(part) for part in version.split(".")])


def output_of(*command):
    return subprocess.run(command, capture_output=True, text=True, check=True,
                          timeout=PATIENCE_S).stdout


class Versions(FieldTest):
    def test_the_programs_name_their_release_and_commit(self):
        for program in ("kvhost", "kvctl"):
            line = output_of(BUILD / "bin" / program, "--version")
            self.assertEqual(line.split()[:2], [program, RELEASE])
            commit = re.search(r" \(commit ([0-9a-f]{10,})(-dirty)?\)$", line)
            self.assertEqual(commit is not None, (SOURCE / ".git").exists(), line)
            if commit:
                self.assertEqual(output_of("git", "-C", SOURCE, "cat-file", "-t", commit[1]),
                                 "commit\n")

    def test_every_plugin_has_that_version(self):
        files = list((BUILD / "lib/kvhost/plugins").glob("*.so"))
        self.assertGreaterEqual(len(files), 14)
        for file in files:
            manifest = re.search(rb"\nid=org\.kvhost\.[a-z-]+\nversion=(.*)\n", file.read_bytes())
            self.assertEqual(manifest and manifest[1].decode(), RELEASE, file.name)
