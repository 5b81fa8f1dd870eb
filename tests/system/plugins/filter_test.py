"""An outsider's filter: what it sees, its faults, and its replacement while the node runs."""
import json
import shutil
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from nodes import BUILD, PATIENCE_S, kvctl, wait_until
from secure import Redis, RedisError, SecureFieldTest, token

BUILT = BUILD / "tests/plugins/fickle"
SET_SCRIPT = "return redis.call('SET', KEYS[1], ARGV[1])"


def fickle(label, **options):
    return {"plugin": "fickle", "options": {"label": label} | options}


class FilterFieldTest(SecureFieldTest):
    def filtered(self, *filters, config=None):
        folder = self.folder / "plugins"
        shutil.copytree(BUILT, folder)
        return self.node({"node.plugin_path": [str(folder)], "filter": list(filters)}
                         | (config or {}))


class Verdicts(FilterFieldTest):
    def test_a_filter_sees_the_current_login_and_the_first_refusal_wins(self):
        node = self.secure(self.filtered(fickle("first", prefix="orders/"), fickle("second")))
        client = self.keep(Redis(node.start().wait_ready().host, token("alice")))
        self.assertEqual(client("SET", "orders/1", "refuse", "NX"),
                         "ERR the filter fickle refused the write: first saw user=alice "
                         "role=orders transport=resp space=0 conditions=1")
        self.assertIn("NOPERM", client("SET", "other", "refuse"))
        replies = client.pipeline(("AUTH", token("root")), ("SELECT", 3), ("SET", "k", "refuse"))
        self.assertIn("second saw user=root transport=resp space=3", replies[2])

    def test_a_refusal_affects_only_its_own_request_in_a_pipeline(self):
        node = self.filtered(fickle("a")).start().wait_ready()
        client = self.keep(Redis(node.host))
        values = ["refuse" if i % 7 == 3 else "throw" if i % 7 == 5 else "fine" for i in range(70)]
        commands = {"set": lambda key, value: ("SET", key, value),
                    "append": lambda key, value: ("APPEND", key, value),
                    "script": lambda key, value: ("EVAL", SET_SCRIPT, 1, key, value)}
        for name, command in commands.items():
            replies = client.pipeline(*(command(f"{name}{i}", one) for i, one in enumerate(values)))
            self.assertEqual([isinstance(reply, RedisError) for reply in replies],
                             [one != "fine" for one in values], name)
        self.assertEqual(set(node.get_all()), {
            f"{name}{i}" for name in commands for i, one in enumerate(values) if one == "fine"})
        replies = client.pipeline(("MULTI",), ("SET", "x", "fine"), ("SET", "y", "refuse"),
                                  ("EXEC",), ("EXISTS", "x"))
        self.assertIn("the filter fickle refused", replies[3])
        self.assertEqual(replies[4], 0)

    def test_a_faulty_answer_refuses_the_write_and_is_reported(self):
        node = self.filtered(fickle("a")).start().wait_ready()
        node.put("key", "kept")
        faults = {"throw": "threw an exception: as requested", "unknown": "unknown status code 999",
                  "pending": "unknown status code -1", "condition": "not answer condition-failed"}
        for value, text in faults.items():
            reply = node.request("PUT", "/key", json.dumps({"value": value}))
            error = reply.body
            self.assertEqual((reply.status, error["code"]), (500, "plugin-error"))
            self.assertRegex(error["detail"], f"the filter fickle failed.*{text}")
        self.assertEqual(node.redis("SET", "key", "binary"),
                         r"-ERR the filter fickle refused the write: a\x0d\n+OK\xff")
        self.assertEqual(node.get("key"), "kept")
        node.wait_for_log("as requested")
        self.assertEqual(node.metric('kvhost_plugin_faults_total{plugin="org.test.fickle"'), 4)
        self.assertEqual(node.metric("kvhost_filter_refusals_total{"), 1)
        self.assertIn("fickle has failed on 4 writes", node.kvctl("doctor").stdout)

    def test_deletes_pass_a_filter_that_refuses_everything(self):
        node = self.filtered().start().wait_ready()
        node.put_all({"a": "v", "b": "v", "c": "v"})
        node.config["filter"] = [fickle("a", always="refuse")]
        self.assertTrue(self.reload(node))
        self.assertIn("refused", node.redis("SET", "d", "v"))
        self.assertEqual(node.redis("DEL", "a"), ":1")
        self.assertEqual(node.redis("EVAL", "return(redis.call([[DEL]],KEYS[1]))", 1, "b"), ":1")
        self.assertEqual(node.redis("FLUSHALL"), "+OK")
        self.assertEqual(node.get_all(), {})

    def test_validate_finds_each_breach_of_the_contract(self):
        kvctl("plugin", "validate", BUILT / "fickle.so", "--check", "verdicts")
        for always, check, text in (("throw", "verdicts", "as requested"),
                                    ("condition", "verdicts", "condition-failed"),
                                    ("silent", "verdicts", "has no message"),
                                    ("slow", "filter-threads", "must not block")):
            (self.folder / "options.toml").write_text(f'always = "{always}"')
            done = kvctl("plugin", "validate", BUILT / "fickle.so", "--check", check,
                         "--options", self.folder / "options.toml", check=False)
            self.assertNotEqual(done.returncode, 0, always)
            self.assertIn(text, done.stdout + done.stderr)


class Replacement(FilterFieldTest):
    def test_reloads_under_load_leave_no_gap_and_fail_no_write(self):
        node, is_over = self.filtered(fickle("0")).start().wait_ready(), threading.Event()

        def load(key):
            client, rounds = self.keep(Redis(node.host)), 0
            while not is_over.is_set():
                replies = client.pipeline(("INCR", key), ("SET", "never", "refuse"))
                rounds += 1
                assert replies[0] == rounds and "refused" in replies[1], replies
            return rounds
        with ThreadPoolExecutor() as pool:
            loads = [pool.submit(load, f"key{i}") for i in range(3)]
            try:
                for number in range(1, 21):
                    node.config["filter"] = [fickle(str(number)), fickle("last")][:1 + number % 2]
                    self.assertTrue(self.reload(node))
                    self.assertIn(f"write: {number} saw", node.redis("SET", "k", "refuse"))
                with open(self.folder / "plugins/fickle.so", "ab") as file:
                    file.write(b"\0")
                self.assertIn("replaced fickle", node.kvctl("plugin", "reload").stdout)
            finally:
                is_over.set()
            self.assertTrue(all(one.result(PATIENCE_S) for one in loads))
        wait_until(lambda: node.log().count("stopped ") == 31, "the old instances have stopped")
        self.assertIsNone(node.get("never"))
        node.stop()

    def test_a_failed_reload_keeps_the_chain_and_a_new_order_takes_effect(self):
        node = self.filtered(fickle("a"), fickle("b")).start().wait_ready()
        client = self.keep(Redis(node.host))
        for filters, succeeds, first in (
                ([fickle("b"), fickle("c", fails_to_start=True)], False, "a"),
                ([fickle("b"), fickle("a")], True, "b"), ([fickle("a")], True, "a")):
            node.config["filter"] = filters
            self.assertEqual(self.reload(node), succeeds)
            self.assertIn(f"write: {first} saw", client("SET", "k", "refuse"))
        node.config["filter"] = []
        self.assertTrue(self.reload(node))
        self.assertEqual(client("SET", "k", "refuse"), "OK")

    def test_a_reload_finds_plugins_in_a_new_plugin_path(self):
        node = self.node().start().wait_ready()
        client = self.keep(Redis(node.host))
        node.config |= {"node.plugin_path": [str(BUILT)], "filter": [fickle("a", unknown=1)]}
        self.assertFalse(self.reload(node))
        self.assertNotIn("fickle", node.kvctl("plugin", "list").stdout)
        node.config["filter"] = [fickle("a")]
        self.assertTrue(self.reload(node))
        self.assertIn("refused the write", client("SET", "k", "refuse"))
        self.assertNotIn("restart", node.log())

        node.config["node.plugin_path"] = [str(self.folder)]
        self.assertFalse(self.reload(node))
        refused = subprocess.run([BUILD / "bin/kvhost", "--reload", str(node.process.pid)],
                                 capture_output=True, text=True, timeout=60)
        self.assertIn("fickle", refused.stderr)
        self.assertNotIn("the defaults", refused.stderr)
        self.assertIn("refused the write", client("SET", "k", "refuse"))

    def test_an_instance_stops_only_after_its_last_check(self):
        node = self.filtered(fickle("old")).start().wait_ready()
        client = self.keep(Redis(node.host))
        client.send(("SET", "k", f"wait-for:{self.folder}/go"))
        wait_until(lambda: "waiting in old" in node.log(), "the filter waits")
        node.config["filter"] = [fickle("new")]
        self.assertTrue(self.reload(node))
        self.assertNotIn("stopped old", node.settle().log())
        (self.folder / "go").touch()
        self.assertEqual(client.reply(), "OK")
        wait_until(lambda: "stopped old" in node.log(), "the old instance has stopped")
