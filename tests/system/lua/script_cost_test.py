"""A script's limits follow its real cost: ordinary work succeeds, and no work escapes them."""
import hashlib
import json
import re
import subprocess
import tomllib

from nodes import PATIENCE_S, SANITIZED, kvctl, wait_until
from script_test import ScriptFieldTest
from secure import RESP, Redis, token

LINES = ("a" * 19 + "\n") * 50_000


def similar_strings(count, first=0):
    """Lua 5.1 hashes every ninth of these 260 bytes, and none of the id's."""
    return [f"{'a' * 252}{number:07}a" for number in range(first, first + count)]


class Work(ScriptFieldTest):
    def test_a_search_is_charged_for_what_it_reads(self):
        redis = self.connect(script_instruction_limit=10_000_000)
        for script, expected in (
            ("local n, at = 0, 0 while true do at = ARGV[1]:find('\\n', at + 1, true) "
             "if not at then return n end n = n + 1 end", 50_000),
            ("for i = 1, 1000 do ARGV[1]:gmatch('%a+')() end return 1", 1),
            ("for i = 1, 20 do ARGV[1]:gsub('%s', '', 1) end return 1", 1),
            ("return #ARGV[1]:gsub('^a', ('b'):rep(1e4))", len(LINES) + 9999),
            ("return ARGV[1]:find(('a'):rep(1e5) .. 'b', 1, true)", None),
        ):
            with self.subTest(script):
                self.assertEqual(redis("EVAL", script, 0, LINES), expected)
        for script in ("for i = 1, 1e4 do ARGV[1]:find('b', 1, true) end",
                       "for _ in ARGV[1]:gmatch('.-b') do end",
                       "ARGV[1]:gsub('()', ('%1'):rep(1e4))"):
            with self.subTest(script):
                self.assertIn("script_instruction_limit", redis("EVAL", script, 0, LINES))

    def test_many_similar_arguments_are_ordinary_strings(self):
        redis = self.connect()
        self.assertEqual(redis("EVAL", "return #ARGV", 0, *similar_strings(150_000)), 150_000)
        words = similar_strings(2000)
        script = (f"collectgarbage() return {{KEYS[1] == ARGV[2000], ARGV[3] == '{words[2]}', "
                  "ARGV[5] == ARGV[5]:upper():lower(), ARGV[7] == ARGV[2007], "
                  "ARGV[1] ~= ARGV[2], ARGV[4001] == 'get', ARGV[4002] == '', ARGV[9]}")
        for _ in range(3):
            self.assertEqual(redis("EVAL", script, 1, words[-1], *words, *words, "get", ""),
                             [1] * 7 + [words[8]])

    def test_the_time_limit_holds_while_a_library_creates_strings(self):
        redis = self.connect({"node.request_timeout": "1s"}, script_memory_limit="256MiB")
        text = json.dumps(similar_strings(100_000))
        self.assertIn("time limit", redis("EVAL", "return #cjson.decode(ARGV[1])", 0, text))
        self.assertEqual(redis("EVAL", "return cjson.decode('[7]')", 0), [7])
        self.one.stop()


class Queues(ScriptFieldTest):
    def test_a_short_script_does_not_wait_for_long_ones(self):
        redis = self.connect({"node.request_timeout": "1h"}, script_instruction_limit=10 ** 15)
        redis("MSET", "small", "v", "large", "x" * 300_000, "huge", "x" * 1_100_000)
        # They take every thread for long scripts, and the turn of the large ones.
        for argument in [""] * 8 + ["x" * 300_000] * 2:
            self.keep(Redis(self.one.host)).send(("EVAL", "while true do end", 0, argument))
        wait_until(lambda: redis("CLIENT", "LIST").count("cmd=eval") == 10, "all have begun")
        for _ in range(20):
            for key, size in ("small", 1), ("large", 300_000), ("huge", 1_100_000):
                self.assertEqual(len(redis("EVAL", "return redis.call('get', KEYS[1])", 1, key)),
                                 size)
                self.assertEqual(len(redis("EVAL", f"return redis.call('get', '{key}')", 0)), size)
        self.one.kill()

    def test_a_large_script_does_not_wait_for_a_thread_while_it_has_the_turn(self):
        redis = self.connect({"node.request_timeout": "1h"}, script_instruction_limit=10 ** 15)
        for _ in range(8):
            self.keep(Redis(self.one.host)).send(("EVAL", "while true do end", 0))
        wait_until(lambda: redis("CLIENT", "LIST").count("cmd=eval") == 8, "all have begun")
        for _ in range(5):
            self.assertEqual(redis("EVAL", "return #ARGV[1]", 0, "x" * 6_000_000), 6_000_000)
        self.one.kill()


class Memory(ScriptFieldTest):
    def test_cjson_keeps_no_memory_when_it_meets_a_limit(self):
        redis = self.connect(script_memory_limit="4MiB")
        for script, argument, expected in (
            ("return #cjson.encode({payload = ARGV[1]})", "a" * 900_000, "^900014$"),
            ("return #cjson.encode({payload = ARGV[1]})", "aaa" + '"' * 500_000, "^1000017$"),
            ("return #cjson.encode({ARGV[1]})", "\1" * 900_000, "script_memory_limit"),
            ("return #cjson.decode(ARGV[1])", json.dumps(["a" * 600_000]), "^1$"),
            ("return #cjson.decode(ARGV[1])", json.dumps(["a" * 900_000] + [[]] * 100_000),
             "script_memory_limit"),
        ):
            with self.subTest(script=script, expected=expected):
                resident_mib = []
                for calls in (30, 150):
                    for call in range(calls):
                        fresh = argument.replace("aaa", f"{call:03}", 1)
                        self.assertRegex(str(redis("EVAL", script, 0, fresh)), expected)
                    resident_mib.append(self.one.memory_mib("VmRSS"))
                # A sanitizer holds freed memory back.
                if not SANITIZED:
                    self.assertLess(resident_mib[1] - resident_mib[0], 50)

    def test_json_is_charged_for_the_memory_that_it_takes(self):
        redis = self.connect()
        for value in ([7] * 500_000, ["," * 1_000_000], [{"a": 1, "b": 2}] * 200_000):
            self.assertEqual(redis("EVAL", "return #cjson.decode(ARGV[1])", 0, json.dumps(value)),
                             len(value))

    def test_garbage_does_not_count(self):
        redis = self.connect(script_memory_limit="16MiB")
        script = ("local kept, s = {}, ('a'):rep(1e5) for i = 1, 110 do kept[i] = s .. i end "
                  "for i = 1, 1000 do local garbage = i .. s end return #kept")
        self.assertEqual(redis("EVAL", script, 0), 110)


class Cache(ScriptFieldTest):
    @staticmethod
    def fill(redis, *command):
        """Sends more scripts than the cache holds."""
        for number in range(40):
            script = f"return {number} --" + "a" * (1 << 20)
            redis(*(script if word is None else word for word in command))

    def test_eval_does_not_evict_a_loaded_script(self):
        redis = self.connect()
        redis("EVAL", "return 'second'", 0)
        first, second = (redis("SCRIPT", "LOAD", f"return '{n}'") for n in ("first", "second"))
        self.fill(redis, "EVAL", None, 0)
        replies = redis.pipeline(["MULTI"], ["EVALSHA", first, 0], ["EVALSHA", second, 0], ["EXEC"])
        self.assertEqual(replies[-1], ["first", "second"])

    def test_a_transaction_that_misses_an_evicted_script_writes_nothing(self):
        redis = self.connect()
        for command in (["EVAL", None, 0], ["SCRIPT", "LOAD", None]):
            redis("SCRIPT", "FLUSH")
            redis(*("return 1" if word is None else word for word in command))
            self.fill(redis, *command)
            sha = hashlib.sha1(b"return 1").hexdigest()
            replies = redis.pipeline(["MULTI"], ["SET", "a", 1], ["EVALSHA", sha, 0], ["EXEC"],
                                     ["EVALSHA", sha, 0], ["DBSIZE"])
            self.assertEqual(replies[5], 0)
            self.assertRegex(replies[3], "^NOSCRIPT")
            self.assertRegex(replies[4], "^NOSCRIPT")


class Clients(ScriptFieldTest):
    def test_numbers_have_the_shortest_text_that_keeps_their_value(self):
        redis = self.connect()
        for number, text in (("19.99", "19.99"), ("0.1 + 0.2", "0.30000000000000004"),
                             ("1e9", "1000000000"), ("2^62", "4611686018427387904"),
                             ("1e19", "1e+19"), ("-1e-7", "-1e-7"), ("0.00001", "0.00001")):
            with self.subTest(number):
                script = (f"redis.call('set', 'n', {number}) "
                          f"return {{redis.call('get', 'n'), {{double = {number}}}}}")
                self.assertEqual(redis("EVAL", script, 0), [text, text])

    def test_the_functions_of_lua_5_0_that_redis_has(self):
        redis = self.connect()
        for script, expected in (
                ("return string.gfind('ab c', '%a+')()", "ab"),
                ("return table.foreach({a = 'b'}, function(k, v) return k .. v end)", "ab"),
                ("return table.foreachi({5, 6}, function(i, v) return i + v end)", 6)):
            self.assertEqual(redis("EVAL", script, 0), expected)

    def test_the_example_role_of_init_can_release_a_lock(self):
        kvctl("init", self.folder / "made")
        config = next((self.folder / "made").glob("*/node.toml")).read_text()
        example = re.search(r"^# \[\[security\.role]]\n(# .*\n)+", config, re.MULTILINE)[0]
        roles = tomllib.loads(re.sub("(?m)^# ", "", example))["security"]["role"]
        node = self.secure(self.node(), {"shop": ["orders"]}, roles).start().wait_ready()
        program = (f"import redis\nclient = redis.Redis('{node.host}', {RESP}, "
                   f"password='{token('shop')}')\n"
                   "with client.lock('orders/lock', timeout=600) as lock: lock.extend(1)\n"
                   "print(client.exists('orders/lock'))")
        done = subprocess.run(["/usr/bin/python3", "-c", program], capture_output=True, text=True,
                              timeout=PATIENCE_S)
        self.assertEqual(done.stdout, "0\n", done.stderr)
