"""The web console in headless Chromium, used with the keyboard alone."""
import json
import os

from browser import ENTER, ESCAPE, Browser
from nodes import FieldTest, wait_until
from secure import SecureFieldTest, bearer, token
from shards import ShardedFieldTest

MARKUP = "<img src=x onerror=document.title='hacked'></code><script>alert(1)</script>"


def open_console(test, node):
    browser = Browser(test)
    test.addCleanup(lambda: test.assertEqual(browser.script_errors(), []))
    browser.open(f"http://{node.host}:18080/")
    return browser


def show(browser, view):
    browser.type_into(f"a[href='#{view}']", ENTER)
    wait_until(lambda: browser.text(f"#view-{view}"), f"the view {view} is shown")


class Standalone(FieldTest):
    def test_only_browsers_are_redirected_and_the_policy_is_strict(self):
        node = self.node().start().wait_ready()
        self.assertEqual(node.request("GET", "/").status, 404)
        self.assertEqual(node.request("GET", "/v1/console").headers["Location"], "/v1/console/")
        self.assertEqual(node.request("GET", "/v1/console/../../etc/passwd").status, 404)
        policy = node.request("GET", "/v1/console/").headers["Content-Security-Policy"]
        self.assertIn("default-src 'none'", policy)
        self.assertNotIn("unsafe", policy)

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
        browser = open_console(self, node)
        show(browser, "keys")
        browser.wait_for("#key-list", f"{MARKUP}\t{MARKUP}")
        browser.screenshot("keys")
        self.assertEqual(browser.evaluate("document.querySelectorAll('main img').length"), 0)

        browser.type_into("#prefix", "many/" + ENTER)
        browser.wait_for("#key-list", "many/049")
        browser.type_into("#next-keys", ENTER)
        browser.wait_for("#keys-note", "10 keys")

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
        node.put("first", "new", ttl=3)
        browser.wait_for("#key-list", "first\tnew")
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


class RaftWithLogins(SecureFieldTest):
    strategy = "raft"

    def test_a_user_sees_what_the_roles_allow(self):
        nodes = self.start([self.secure(node) for node in self.members(3)])
        root = bearer(token("root"))
        leader = wait_until(lambda: next((node for node in nodes if node.request(
            "GET", "/v1/status", headers=root).body["replication"]["role"] == "leader"), None),
            "there is a leader")
        leader.write("PUT", "/orders/1", json.dumps({"value": "unshipped"}), root)
        browser = open_console(self, leader)
        for secret, selector, text in (("wrong", "#problem", "login failed"),
                                       (token("alice"), "#problem", '"monitor"')):
            browser.wait_for("#login", "Log in")
            browser.type_into("#login-secret", secret + ENTER)
            browser.wait_for(selector, text)
        show(browser, "keys")
        browser.wait_for("#keys-note", "does not have read access")
        browser.type_into("#prefix", "orders/" + ENTER)
        browser.wait_for("#key-list", "unshipped")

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
        browser.screenshot("cluster")


class RaftShards(ShardedFieldTest):
    def test_the_cluster_view_shows_the_shards_and_the_move(self):
        one, _ = self.shards()
        browser = open_console(self, one)
        show(browser, "cluster")
        browser.wait_for("#shards", "shard2\t8,192\t8192–16383\tnode2")
        trap = self.network.set_trap("seal")
        self.move("0-99", "shard2", "--no-wait")
        browser.wait_for("#shards-note", "The slots 0–99 are moving from shard1 to shard2.")
        trap.release()
        browser.wait_for("#shards", "shard1\t8,092")
        show(browser, "keys")
        browser.wait_for("#keys-note", "Only the keys of shard1 are listed.")
