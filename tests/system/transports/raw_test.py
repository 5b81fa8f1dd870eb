"""Plain bytes over HTTP, as programs such as ccache send them."""
import subprocess

from nodes import PATIENCE_S, FieldTest
from requirements import program

PAGE = b"<script>alert(1)</script>\xff\0"


class Raw(FieldTest):
    def test_bytes_conditions_and_ttls(self):
        node = self.node().start().wait_ready()
        put = node.request("PUT", "/v1/raw/a/b?ttl=60", PAGE, {"Content-Type": "application/json"})
        got = node.request("GET", "/v1/raw/a/b", headers={"Accept": "text/html, application/json"})
        self.assertEqual((got.body, got.headers["ETag"]), (PAGE, put.headers["ETag"]))
        self.assertEqual([got.headers[name] for name in (
            "Content-Type", "X-Content-Type-Options", "Content-Disposition")],
            ["application/octet-stream", "nosniff", "attachment"])
        self.assertLessEqual(float(got.headers["Kvhost-Ttl"]), 60)
        created = node.request("PUT", "/v1/raw/a/b", b"", {"If-None-Match": "*"})
        self.assertEqual(created.status, 412)
        self.assertEqual(node.request("PUT", "/v1/raw/c", b"", {"Kvhost-Ttl": "60"}).status, 400)
        for method, status in ("PUT", 400), ("GET", 412):
            weak = node.request(method, "/v1/raw/a/b", None,
                                {"If-Match": "W/" + got.headers["ETag"]})
            self.assertEqual(weak.status, status)
            self.assertIn("compresses", weak.body["detail"])
        self.assertEqual(node.request("DELETE", "/v1/raw/a/b").status, 200)
        self.assertEqual(node.request("HEAD", "/v1/raw/a/b").status, 404)

    def test_a_list_of_tags_keeps_the_lease(self):
        node = self.node().start().wait_ready()
        lease = node.request("POST", "/v1/leases", '{"ttl": 60}').body["id"]
        put = node.request("PUT", f"/v1/raw/k?lease={lease}", b"v", {"If-None-Match": '"5", "6"'})
        self.assertEqual(put.status, 200)
        node.request("DELETE", f"/v1/leases/{lease}")
        self.assertIsNone(node.get("k"))

    def test_ccache(self):
        node = self.node().start().wait_ready()
        (self.folder / "a.c").write_text("int a;\n")

        def ccache(cache, *arguments):
            return subprocess.run(
                [program("ccache"), *arguments], cwd=self.folder, check=True, text=True,
                capture_output=True, timeout=PATIENCE_S,
                env={"PATH": "/usr/bin:/bin", "CCACHE_DIR": self.folder / cache,
                     "CCACHE_REMOTE_STORAGE": f"http://{node.host}:18080/v1/raw/ccache"
                                              "|connect-timeout=30000|operation-timeout=30000"}
                       ).stdout
        for cache in "first", "second":
            ccache(cache, "cc", "-c", "a.c")
        self.assertRegex(ccache("second", "--print-stats"), r"direct_cache_hit\t1")
