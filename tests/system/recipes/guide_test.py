"""The functions of the guide's programs, with awkward keys and with keys that expire."""
import json
import os
import runpy
import subprocess
from unittest import mock
from urllib.parse import quote

from nodes import BUILD, PATIENCE_S
from pages import PageFieldTest
from requirements import node_modules, program

KEYS = ["docs/C#", "docs/C?x=1", "docs/100%", "docs/%43", "docs/a b+c", "docs/x/../C", "docs/./C",
        "docs//C", "docs/é\n", "docs/C/incr", "..", ".", "../status", "/docs/C"]


class GuideFieldTest(PageFieldTest):
    page = "docs/applications/APPLICATIONS.md"

    def start_node(self, has_etcd):
        """etcd's transport makes the key space a tracked one."""
        if has_etcd and not (BUILD / "lib/kvhost/plugins/transport-etcd.so").exists():
            self.skipTest("this build has no etcd plugin")
        self.server = self.add_transports(self.node({"history.retention": "1h"}))
        self.server.config["transport"] = [one for one in self.server.config["transport"]
                                           if has_etcd or one["plugin"] != "etcd"]
        self.server.start().wait_ready().put_all({f"docs/{i}": "text" for i in range(1, 6)})


class Updates:
    """`update(keys)` appends "!" to the value of each key."""

    def test_only_the_given_keys_change(self):
        self.server.put_all({key: "old" for key in KEYS + ["docs/C"]})
        self.update(KEYS)
        values = self.server.get_all()
        self.assertEqual({key: values[key] for key in KEYS + ["docs/C"]},
                         {key: "old!" for key in KEYS} | {"docs/C": "old"})

    def test_bytes_that_are_not_text_survive(self):
        self.server.request("PUT", "/v1/raw/bytes", b"\xff\0")
        self.update(["bytes"])
        self.assertEqual(self.server.request("GET", "/v1/raw/bytes").body, b"\xff\0!")

    def test_the_expiry_time_stays(self):
        self.server.put("session", ttl=3600)
        self.server.put("lasting")
        expiry = self.server.redis("PEXPIRETIME", "session")
        self.update(["session", "lasting"])
        self.assertEqual(self.server.get("session"), "v!")
        self.assertEqual(self.server.redis("PEXPIRETIME", "session"), expiry)
        self.assertEqual(self.server.redis("PEXPIRETIME", "lasting"), ":-1")

    def test_the_lease_stays(self):
        # etcd's clients choose ids that a double cannot hold.
        lease = 2**62 + 1
        self.server.request("POST", "/v1/leases", json.dumps({"ttl": 3600, "id": lease}))
        for key in "worker#1", "former":
            self.server.put(quote(key), lease=lease)
        self.server.put("former")
        self.update(["worker#1", "former"])
        self.assertEqual(self.server.get("worker%231"), "v!")
        self.server.request("DELETE", f"/v1/leases/{lease}")
        self.assertIsNone(self.server.get("worker%231"))
        self.assertEqual(self.server.get("former"), "v!")


class Python(Updates, GuideFieldTest):
    has_etcd = False

    def setUp(self):
        super().setUp()
        self.start_node(self.has_etcd)
        self.enterContext(mock.patch.dict(os.environ, no_proxy="*"))
        self.jobs = runpy.run_path(str(self.extract("jobs.py")))

    def update(self, keys):
        for key in keys:
            self.jobs["update"](key, lambda value: value + b"!")

    def test_a_lock_has_exactly_its_name(self):
        self.server.put_all({"docs/C": "unrelated"})
        for lock in KEYS:
            self.assertTrue(self.jobs["write_under_lock"](lock, "report", lock), lock)
            self.assertEqual(self.server.get("report"), lock)
        self.server.put_all({lock: "held" for lock in KEYS})
        for lock in KEYS:
            self.assertFalse(self.jobs["write_under_lock"](lock, "report", "late"), lock)


class PythonInTrackedSpace(Python):
    has_etcd = True


class Node(Updates, GuideFieldTest):
    def setUp(self):
        super().setUp()
        self.start_node(has_etcd=True)
        (self.folder / "node_modules").symlink_to(node_modules())

    def update(self, keys):
        script = self.extract("jobs.mjs")
        functions, found, _ = script.read_text().partition("let position")
        self.assertTrue(found)
        script.write_text(functions + f"""for (const key of {json.dumps(keys)}) {{
            await update(key, (value) => Buffer.concat([Buffer.from(value), Buffer.from("!")]));
        }}
        etcd.close();""")
        subprocess.run([program("node"), script], check=True, timeout=PATIENCE_S)
