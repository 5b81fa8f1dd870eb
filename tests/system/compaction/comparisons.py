"""What the tests of `kvctl compaction compare` share."""
import json

from nodes import FieldTest, kvctl

SHIPPED = ["lazy-leveled", "leveled", "tiered", "time-window"]


class ComparisonFieldTest(FieldTest):
    def setUp(self):
        super().setUp()
        self.scratch = self.folder / "scratch"
        self.scratch.mkdir()

    def compare(self, *arguments, check=True):
        done = kvctl("compaction", "compare", "--dir", self.scratch, *arguments, check=check,
                     patience_s=400)
        self.assertEqual(list(self.scratch.iterdir()), [])
        self.assertNotRegex(done.stderr, r"WARNING: \w+Sanitizer|Sanitizer: (?!SEGV|DEADLY)")
        return done

    def rows(self, *arguments, check=True):
        done = self.compare("--output", "json", *arguments, check=check)
        return {row["policy"]: row for row in json.loads(done.stdout)["policies"]}

    def config(self, text):
        path = self.folder / "compared.toml"
        path.write_text(text)
        return "--config", path
