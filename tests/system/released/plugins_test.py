"""A plugin of each kind, built with the SDK of KVHOST_RELEASE, works in the current host."""
import os
import socket
import subprocess
import sys

import live
from nodes import PATIENCE_S, FieldTest, wait_until
from plugin_build import REPOSITORY, build_plugin
from secure import Redis

COMMIT = {"0.2.0": "ad6d77a", "0.3.0": "d63dbb82",
          "0.4.0": "9a2091c1", "0.5.0": "3f585a02"}[os.environ["KVHOST_RELEASE"]]
EXAMPLES = {"finger": "examples/transport-finger/finger.cpp",
            "journaled": "examples/replication-journaled/journaled.cpp",
            "statsd": "examples/exporter-statsd/statsd.cpp",
            "flat": "examples/compaction-flat-c/flat.c"}
# The release has no example of these kinds in C or C++, so its project templates serve instead.
TEMPLATES = {"one-token": "authenticator", "counter": "service"}

ARCHIVE = subprocess.run(["git", "-C", REPOSITORY, "archive", COMMIT, "cmake", "examples",
                          "kvctl/templates", "sdk/include"],
                         capture_output=True, timeout=PATIENCE_S)
if ARCHIVE.returncode != 0:
    print(f"SKIPPED: this copy of the source does not have the commit {COMMIT}")
    sys.exit(77)


def build_plugins(folder, examples, templates):
    subprocess.run(["tar", "-x", "-C", folder], input=ARCHIVE.stdout, check=True,
                   timeout=PATIENCE_S)
    sources = dict(examples)
    for name, kind in templates.items():
        for template in folder.glob(f"kvctl/templates/{kind}/src/*"):
            text = template.read_text().replace("@CLASS@", "Released").replace("@NAME@", name)
            (folder / name).with_suffix(template.suffix).write_text(
                text.replace("@IDENTIFIER@", name))
        sources[name] = f"{name}.cpp"
    for name, source in sources.items():
        build_plugin(folder, source, folder / f"plugins/{name}.so")
    return {"node.plugin_path": [str(folder / "plugins")]}


class FilterAndPolicy(FieldTest):
    def test_the_filter_refuses_and_the_policy_merges(self):
        node = self.node(build_plugins(self.folder, {}, {"small": "filter", "runs": "compaction"}))
        node.config |= {"filter": [{"plugin": "small", "options.max_value_size": "5B"}],
                        "compaction": {"plugin": "runs", "options.runs": 2}}
        node.start().wait_ready()
        self.assertIn("max_value_size is 5", node.kvctl("put", "k", "yellow", check=False).stderr)
        for value in "green", "red":
            node.put("apple", value)
            node.kvctl("flush")
        self.assertEqual(len(node.settle().tables()), 1, "the policy merges the two runs")
        node.put("apple", "brown")
        node.kvctl("compact")
        self.assertEqual(len(node.settle().tables()), 1)
        self.assertEqual(node.get_all(), {"apple": "brown"})
        self.assertEqual(node.metric("kvhost_compaction_policy_faults_total"), 0)


class EveryKind(FieldTest):
    def test_each_plugin_does_its_job(self):
        node = self.node(build_plugins(self.folder, EXAMPLES, TEMPLATES))
        statsd = socket.socket(type=socket.SOCK_DGRAM)
        self.addCleanup(statsd.close)
        statsd.bind((node.host, 18125))
        statsd.settimeout(PATIENCE_S)
        del node.config["metrics.options.listen"]
        node.config |= {
            "compaction": {"plugin": "flat", "options": {"runs": 1, "merge": 2}},
            "replication.plugin": "journaled",
            "metrics": {"plugin": "statsd",
                        "options": {"server": f"{node.host}:18125", "interval": "100ms"}},
            "service": [{"plugin": "counter", "options.prefix": "apple"}]}
        node.config["transport"].append({"plugin": "finger",
                                         "options.listen": f"{node.host}:17979"})
        node.start().wait_ready()

        for value in "green", "red":
            node.put("apple", value)
            node.kvctl("flush")
        self.assertEqual(len(node.settle().tables()), 1, "the policy merges the two runs")
        wait_until(lambda: live.ask(node, "counter", "changes") == {"changes": 2},
                   "the service has seen both writes")
        self.assertIn(b"kvhost", statsd.recv(65536))
        with socket.create_connection((node.host, 17979), PATIENCE_S) as finger:
            finger.sendall(b"apple\r\n")
            self.assertEqual(finger.recv(100).strip(), b"red")

        node.kvctl("lease", "grant", "1h")
        first_id = node.status()["database"]["id"]
        other = self.node({name: node.config[name]
                           for name in ("node.plugin_path", "replication.plugin")})
        other.start().wait_ready().put("apple", "green")
        self.assertNotEqual(other.status()["database"]["id"], first_id)

        node.put("pear", "only in the journal")
        node.kill()
        node.config["transport"].pop()  # finger has no login
        node.config["security.authenticator"] = [
            {"plugin": "one-token", "options": {"token": "right", "roles": ["root"]}}]
        node.start().wait_ready()
        redis = Redis(node.host)
        self.addCleanup(redis.close)
        self.assertRegex(redis("AUTH", "wrong"), "^WRONGPASS")
        self.assertEqual(redis.pipeline(("AUTH", "right"), ("GET", "pear")),
                         ["OK", "only in the journal"])
        node.stop()
        self.assertIn("journaled clean", (node.data / "STRATEGY").read_text())
