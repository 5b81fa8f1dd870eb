"""The web console in headless Chromium, used with the keyboard alone."""
import json
import os
import shutil

from browser import ENTER, ESCAPE, Browser
from nodes import FieldTest, wait_until
from secure import SecureFieldTest, bearer, token
from shards import ShardedFieldTest

MARKUP = "<img src=x onerror=document.title='hacked'></code><script>alert(1)</script>"
NOTE_SHOWN_VIEWS = """window.hasShownView = false;
new MutationObserver(() => {
  if (document.querySelector("section:not([hidden]), #views:not([hidden])")) hasShownView = true;
}).observe(document, {subtree: true, attributes: true});"""


def open_console(test, node, place=""):
    browser = Browser(test)
    test.addCleanup(lambda: test.assertEqual(browser.script_errors(), []))
    browser.open(f"http://{node.host}:18080/{place}")
    return browser


def show(browser, view):
    browser.type_into(f"a[href='#{view}']", ENTER)
    wait_until(lambda: browser.text(f"#view-{view}"), f"the view {view} is shown")


class Serving(FieldTest):
    def test_only_browsers_are_redirected_and_the_policy_is_strict(self):
        node = self.node().start().wait_ready()
        self.assertEqual(node.request("GET", "/").status, 404)
        self.assertEqual(node.request("GET", "/v1/console").headers["Location"], "/v1/console/")
        self.assertEqual(node.request("GET", "/v1/console/../../etc/passwd").status, 404)
        policy = node.request("GET", "/v1/console/").headers["Content-Security-Policy"]
        self.assertIn("default-src 'none'", policy)
        self.assertNotIn("unsafe", policy)


class Standalone(FieldTest):
    def test_the_use_of_each_quota_is_shown_as_text(self):
        node = self.node({"filter": [{"plugin": "quota", "options": {
            "prefixes": [{"prefix": MARKUP, "max_size": "1KiB"}], "measure_interval": "50ms",
            "users": [{"user": "*", "write_rate": "8MiB"}]}}]}).start().wait_ready()
        node.put_all({MARKUP: "x" * (1000 - len(MARKUP))})
        browser = open_console(self, node)
        browser.wait_for("#filter-limits", f'quota\tprefix "{MARKUP}"\t1,000 B\t1 KiB\t97 %')
        self.assertIn("8 MiB/s", browser.text("#filter-limits"))
        browser.wait_for("#findings", "(97 %)")
        browser.screenshot("quotas")

    def test_the_activity_is_shown_as_text(self):
        node = self.node({"node.slow_request": "1us"}).start().wait_ready()
        node.put_all({MARKUP: "v"})
        browser = open_console(self, node)
        show(browser, "activity")
        browser.wait_for("#busy-clients", "http")
        browser.wait_for("#busy-keys", MARKUP)
        browser.wait_for("#slow-requests", MARKUP)
        browser.screenshot("activity")
        self.assertEqual(browser.evaluate("document.querySelectorAll('main img').length"), 0)

    def test_an_earlier_value_and_a_deleted_key_are_restored(self):
        node = self.node({"history.retention": "1h"}).start().wait_ready()
        node.put("color", "red", ttl=3600)
        node.put("color", MARKUP)
        node.put("color", "blue")
        node.put("size", "large")
        node.kvctl("delete", "--prefix", "s")
        browser = open_console(self, node)
        show(browser, "keys")
        browser.wait_for("#key-list", "blue")
        browser.type_into("#key-list button", ENTER)
        browser.type_into("#edit-history", ENTER)
        browser.wait_for("#history-list", "blue\tcurrent")
        self.assertIn(MARKUP, browser.text("#history-list"))
        browser.screenshot("history")
        browser.type_into("#history-list tr:last-child button", ENTER)
        browser.wait_for("#keys-note", "restored")
        entry = node.request("GET", "/color").body
        self.assertEqual((entry["value"], 3000 < entry["ttl"] < 3602), ("red", True))

        browser.type_into("#new-key", ENTER)
        browser.type_into("#edit-key", "size")
        browser.type_into("#edit-history", ENTER)
        browser.wait_for("#history-list", "deleted")
        browser.type_into("#history-list button", ENTER)
        browser.wait_for("#key-list", "size\tlarge")

    def test_keys_are_searched_edited_and_deleted_as_text(self):
        node = self.node().start().wait_ready()
        node.put_all({f"many/{i:03}": "v" for i in range(60)} | {MARKUP: MARKUP, "..": "a\r\nb"})
        browser = open_console(self, node, "#keys?separator=")
        browser.wait_for("#key-list", f"{MARKUP}\t{MARKUP}")
        browser.screenshot("keys-flat")
        self.assertEqual(browser.evaluate("document.querySelectorAll('main img').length"), 0)

        browser.type_into("#prefix", "many/" + ENTER)
        browser.wait_for("#key-list", "many/049")
        browser.wait_for("#keys-note", "60 keys")
        browser.type_into("#next-keys", ENTER)
        browser.wait_for("#key-list", "many/059")

        browser.type_into("#prefix", ".." + ENTER)
        browser.wait_for("#keys-note", "1 key")
        browser.type_into("#key-list button", ENTER)
        browser.type_into("#edit-ttl", "500" + ENTER)
        browser.wait_for("#keys-note", "saved")
        entry = node.request("GET", "/v1/kv/..").body
        self.assertEqual((entry["value"], entry["ttl"] > 400), ("a\r\nb", True))

        browser.type_into("#new-key", ENTER)
        browser.type_into("#edit-key", "..new")
        browser.type_into("#edit-value", "Zoë")
        browser.screenshot("editor")
        browser.type_into("#edit-save", ENTER)
        browser.wait_for("#key-list", "..new\tZoë")

        browser.type_into("tr:last-child button", ENTER)
        node.put("..new", "changed meanwhile")
        browser.type_into("#edit-save", ENTER)
        browser.wait_for("#edit-problem", "has changed")
        browser.press(ESCAPE)
        browser.type_into("tr:first-child button", ENTER)
        browser.type_into("#edit-delete", ENTER + ENTER)
        browser.wait_for("#keys-note", "deleted")
        self.assertEqual((node.get(".."), node.get("..new")), (None, "changed meanwhile"))

    def test_the_key_browser_follows_changes(self):
        node = self.node().start().wait_ready()
        browser = open_console(self, node)
        show(browser, "keys")
        browser.wait_for("#keys-note", "No key")
        node.put("first", "old")
        browser.wait_for("#key-list", "first\told")
        node.put("first", "new")
        browser.wait_for("#key-list", "first\tnew")
        # The key is renewed until it is shown, because a busy browser may miss its whole life.
        wait_until(lambda: node.put("first", "brief", ttl=3)
                   and "first\tbrief" in browser.text("#key-list"), "the expiring value is shown")
        browser.wait_for("#keys-note", "No key")
        show(browser, "overview")
        wait_until(lambda: node.metric("kvhost_store_watches") == 0, "the watch is closed")

    def test_the_tree_the_policy_and_the_theme(self):
        node = self.node({"compaction.plugin": "tiered"}).start().wait_ready()
        browser = open_console(self, node)
        browser.wait_for("#charts", "writes 0")
        for run in range(3):
            node.put_all({f"{run}/{i}": os.urandom(200).hex() for i in range(2000 >> run)})
            node.kvctl("flush")
        show(browser, "lsm")
        browser.wait_for("#tree", "Level 0")
        browser.wait_for("#events", "flushed")
        browser.screenshot("lsm")
        node.kvctl("compact")
        browser.wait_for("#events", "compaction")

        before = browser.evaluate("getComputedStyle(document.body).backgroundColor")
        browser.type_into("#theme", ENTER)
        show(browser, "plugins")
        self.assertNotEqual(browser.evaluate("getComputedStyle(document.body).backgroundColor"),
                            before)
        browser.wait_for("#plugin-list", "org.kvhost")
        browser.type_into("#policy", "lev")
        browser.type_into("#policy-form button", ENTER)
        browser.wait_for("#policy-note", "is leveled")
        browser.screenshot("plugins")
        self.assertEqual(node.status()["engine"]["compaction_policy"], "leveled")
        node.kill()
        browser.wait_for("#health", "no answer")
        browser.wait_for("#problem", "out of date")
        browser.screenshot("plugins-no-answer")


class KeyTree(FieldTest):
    def test_folders_pages_and_links(self):
        node = self.node().start().wait_ready()
        node.put_all({f"big/{i:03}/{j}": "v" for i in range(120) for j in range(5)}
                     | {"big": "leaf", "café/é+&=%": "odd", "user:1": "a", "user:2": "b"})
        node.put("raw%FF/x", "binary")
        browser = open_console(self, node, "#keys")
        for row in ("big\tleaf", "big/\t600 keys, 5.9 KiB", "café/\t1 key", "user:2\tb"):
            browser.wait_for("#key-list", row)
        self.assertEqual(browser.text("#keys-note"), "Found 605 keys.")
        browser.screenshot("keys")
        browser.type_into("#key-list a[href*='raw']", ENTER)
        browser.wait_for("#key-list", "binary")
        browser.type_into("#path a", ENTER)
        browser.wait_for("#key-list", "big/")

        def expect_page(first, last):
            rows = [f"big/{i:03}/" for i in range(first, last + 1)]
            wait_until(lambda: browser.text("#key-list a").split() == rows, f"{first} to {last}")
        browser.type_into("#key-list a", ENTER)
        expect_page(0, 49)
        for page in ((50, 99), (100, 119)):
            browser.evaluate("document.getElementById('next-keys').click()")
            expect_page(*page)
        browser.send("POST", "/refresh")
        expect_page(100, 119)
        browser.screenshot("keys-last-page")
        for page in ((50, 99), (0, 49)):
            browser.evaluate("document.getElementById('previous-keys').click()")
            expect_page(*page)
        self.assertEqual(browser.text("#previous-keys"), "")
        browser.send("POST", "/back")
        expect_page(50, 99)

        browser.open(f"http://{node.host}:18080/v1/console/#keys?prefix=café/")
        browser.wait_for("#key-list", "odd")
        browser.type_into("#key-list button", ENTER)
        browser.send("POST", "/refresh")
        browser.wait_for("#editor", "Edit key")
        self.assertEqual(browser.evaluate("document.getElementById('edit-key').value"),
                         "café/é+&=%")
        browser.press(ESCAPE)
        wait_until(lambda: "key=" not in browser.evaluate("location.hash"), "the URL has no key")
        browser.type_into("#prefix", "u")
        browser.type_into("#separator", ":" + ENTER)
        browser.wait_for("#key-list", "user:\t2 keys")

    def test_the_lease_and_the_expiry_time_survive_editing(self):
        node = self.node().start().wait_ready()
        lease = -2**62 - 1
        node.request("POST", "/v1/leases", json.dumps({"ttl": 3600, "id": lease}))
        node.put("leased", lease=lease)
        node.put("timed", ttl=3600)
        expiry = node.redis("PEXPIRETIME", "timed")
        browser = open_console(self, node)
        for key in "leased", "timed":
            browser.open(f"http://{node.host}:18080/v1/console/#keys?key={key}")
            browser.wait_for("#editor", "Edit key")
            browser.type_into("#edit-value", "new")
            browser.type_into("#edit-save", ENTER)
            browser.wait_for("#keys-note", "saved")
            self.assertEqual(node.get(key), "new")
        node.request("DELETE", f"/v1/leases/{lease}")
        self.assertIsNone(node.get("leased"))
        self.assertEqual(node.redis("PEXPIRETIME", "timed"), expiry)

    def test_json_and_line_ends_survive_editing(self):
        node = self.node().start().wait_ready()
        stored = '{"id": 12345678901234567890, "2": [], "1": ["a, \\"b\\": {", 1.0]}'
        node.put_all({"json": stored, "crlf": "a\r\nb", "mixed": "a\r\nb\n"})
        browser = open_console(self, node)

        def edit(key, keys=""):
            """Opens the key, types before its value, and returns what the editor showed."""
            browser.open(f"http://{node.host}:18080/v1/console/#keys?key={key}")
            browser.wait_for("#editor", "Edit key")
            shown = browser.evaluate("document.activeElement.value")
            browser.screenshot(f"editor-{key}")
            browser.evaluate("document.activeElement.setSelectionRange(1, 1)")
            browser.press(keys)
            browser.type_into("#edit-save", ENTER)
            return shown

        def saved(key):
            browser.wait_for("#keys-note", "saved")
            return node.get(key)
        self.assertEqual(edit("json"), '{\n  "id": 12345678901234567890,\n  "2": [],\n  "1": [\n'
                                       '    "a, \\"b\\": {",\n    1.0\n  ]\n}')
        self.assertEqual(saved("json"), stored)
        edit("json", '"n": 1,')
        self.assertEqual(saved("json"),
                         '{"n":1,"id":12345678901234567890,"2":[],"1":["a, \\"b\\": {",1.0]}')
        self.assertEqual((edit("crlf", ENTER + "x"), saved("crlf")), ("a\nb", "a\r\nx\r\nb"))
        self.assertEqual((edit("mixed"), saved("mixed")), ("YQ0KYgo=", "a\r\nb\n"))
        edit("json", "oops")
        browser.wait_for("#edit-problem", "not valid JSON")
        self.assertNotIn("oops", node.get("json"))


class Overview(FieldTest):
    def test_the_charts_begin_before_the_page_was_opened(self):
        node = self.node().start().wait_ready()

        def has_history():
            node.put("k")
            node.get("k")
            rates = node.request("GET", "/v1/rates").body
            return sum(value is not None for value in rates["write_p99_us"]) >= 5
        wait_until(has_history, "the node has five samples with writes")
        browser = open_console(self, node)
        browser.wait_for("#charts", "Write latency\np50")
        self.assertGreaterEqual(browser.evaluate(
            "[...document.querySelectorAll('figure:nth-child(4) .series-1[points]')]"
            ".reduce((sum, line) => sum + line.points.length - 1, 0)"), 5)
        self.assertEqual(browser.text("#health.good"), "ready")
        browser.wait_for("#findings", "no problem")
        browser.screenshot("overview-standalone")

    def test_a_failing_backup_is_a_problem(self):
        target = self.folder / "backups"
        node = self.node({"service": [{"plugin": "backup", "options": {
            "directory": str(target / "daily"), "interval": "0s"}}]}).start().wait_ready()
        shutil.rmtree(target, ignore_errors=True)
        target.write_text("not a directory")
        self.assertNotEqual(node.kvctl("service", "backup", "now", check=False).returncode, 0)
        browser = open_console(self, node)
        browser.wait_for("#findings", "Problem with backups")
        self.assertEqual(browser.text("#health.bad"), "ready, 1 problem")


class LeaderFollowerFindings(FieldTest):
    strategy = "leader-follower"

    def test_a_dead_member_is_reported_as_doctor_reports_it(self):
        nodes = self.cluster(3)
        leader = self.leader(nodes)
        first, second = (node for node in nodes if node is not leader)
        browser = open_console(self, leader)
        browser.wait_for("#health.warning", "ready, 1 warning")
        browser.screenshot(f"{self.strategy}-overview-warning")
        show(browser, "cluster")
        browser.screenshot(f"{self.strategy}-cluster")
        first.kill()
        for number in range(1200):
            leader.put("k", str(number))
        browser.wait_for("#health.bad", "ready, 1 problem")
        browser.wait_for("#member-problems", first.id)
        self.assertNotRegex(browser.text("#member-problems"), "dial tcp|http://")
        browser.screenshot(f"{self.strategy}-cluster-member-dead")
        browser.resize(390, 820)
        self.assertEqual(browser.evaluate(
            "[...document.querySelectorAll('#members td')].filter(cell => {"
            "const range = new Range(); range.selectNodeContents(cell);"
            "return range.getBoundingClientRect().height > 30}).length"), 0)

        show(browser, "overview")
        report = json.loads(leader.kvctl("doctor", "--output", "json", check=False).stdout)
        peers = next(finding for finding in report["findings"] if finding["check"] == "peers")
        self.assertIn(peers, leader.request("GET", "/v1/findings").body["findings"])
        browser.wait_for("#findings", peers["found"])
        browser.wait_for("#findings", peers["remedy"].replace("`", ""))
        browser.screenshot(f"{self.strategy}-overview-member-dead")
        second.kill()
        browser.wait_for("#health.bad", "not ready")
        browser.screenshot(f"{self.strategy}-overview-no-quorum")
        for view in ("lsm", "cluster", "plugins", "keys"):
            show(browser, view)
            browser.wait_for("#problem", "not ready")
            browser.screenshot(f"{self.strategy}-{view}-no-quorum")


class RaftFindings(LeaderFollowerFindings, FieldTest):
    strategy = "raft"


class RaftWithLogins(SecureFieldTest):
    strategy = "raft"

    def test_a_user_sees_what_the_roles_allow(self):
        nodes = self.start([self.secure(node) for node in self.members(3)])
        root = bearer(token("root"))
        leader = wait_until(lambda: next((node for node in nodes if node.request(
            "GET", "/v1/status", headers=root).body["replication"]["role"] == "leader"), None),
            "there is a leader")
        leader.write("PUT", "/orders/1", json.dumps({"value": "unshipped"}), root)
        leader.write("PUT", "/catalog/1", json.dumps({"value": "lamp"}), root)
        browser = open_console(self, leader)
        browser.send("POST", "/goog/cdp/execute", cmd="Page.addScriptToEvaluateOnNewDocument",
                     params={"source": NOTE_SHOWN_VIEWS})
        browser.wait_for("#login", "Log in")
        browser.type_into("#login-secret", "wrong" + ENTER)
        browser.wait_for("#problem", "login failed")
        self.assertFalse(browser.evaluate("window.hasShownView"))
        browser.screenshot("login-failed")

        browser.type_into("#login-secret", token("alice") + ENTER)
        browser.wait_for("#key-list", "catalog/\t1 key")
        self.assertTrue(browser.evaluate("window.hasShownView"))
        self.assertEqual((browser.text("#problem"), browser.text("#views a")), ("", "Keys"))
        browser.screenshot("keys-limited-user")
        browser.type_into("#key-list a", ENTER)
        browser.wait_for("#key-list", "lamp")
        browser.type_into("#key-list button", ENTER)
        browser.wait_for("#editor-title", "View key")
        self.assertEqual(browser.text("#edit-save, #edit-delete"), "")
        browser.press(ESCAPE)
        browser.type_into("#prefix", "private/" + ENTER)
        browser.wait_for("#keys-note", "may not read")
        browser.type_into("#prefix", "orders/" + ENTER)
        browser.wait_for("#key-list", "unshipped")
        self.assertNotIn('"alice"', "".join(line for line in leader.audit_file.read_text()
                                            .splitlines() if '"denial"' in line))

        browser.type_into("#log-out", ENTER)
        browser.wait_for("#login", "Log in")
        self.assertNotIn("unshipped", browser.evaluate("document.body.textContent"))
        browser.type_into("#login-secret", token("root") + ENTER)
        browser.wait_for("#node-name", leader.id)
        show(browser, "cluster")
        browser.wait_for("#members", f"{leader.id}\tleader")
        follower = next(node for node in nodes if node is not leader)
        follower.kill()
        browser.wait_for("#members", f"{follower.id}\tfollower\tnot connected")


class RaftShards(ShardedFieldTest):
    def test_the_cluster_view_shows_the_shards_and_the_move(self):
        one, _ = self.shards()
        browser = open_console(self, one)
        show(browser, "cluster")
        browser.wait_for("#shards", "shard2\t8,192\t8192–16383\tnode2")
        trap = self.network.set_trap("seal")
        self.move("0-99", "shard2", "--no-wait")
        browser.wait_for("#shards-note", "The slots 0–99 are moving from shard1 to shard2.")
        browser.screenshot("shards")
        trap.release()
        browser.wait_for("#shards", "shard1\t8,092")
        show(browser, "keys")
        browser.wait_for("#keys-note", "Only the keys of shard1 are listed.")
        third = self.add_shard(3)
        follower = next(node for node in third if node is not self.leader(third))
        show(browser, "cluster")
        browser.wait_for("#shards", "3 of 3")
        follower.kill()
        show(browser, "overview")
        browser.wait_for("#findings", f"{follower.id} of shard3 is down")
        self.assertIn("other shards", browser.text("#findings-note"))
