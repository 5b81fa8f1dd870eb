"""Lua scripts: the sandbox, grants, contention and failover."""
import os
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from nodes import PATIENCE_S, FieldTest, wait_until
from secure import ROLES, USERS, Http, Redis, RedisError, SecureFieldTest, token

WRITE = "redis.call('set', 'written', 1) "
INCREMENT = ("local n = (redis.call('get', {0}) or 0) + 1 "
             "for i = 1, {1} do end redis.call('set', {0}, n) return n")
RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end"


def configure_resp(node, **options):
    node.config["transport"][-1] |= {f"options.{name}": value for name, value in options.items()}
    return node


class ScriptFieldTest(SecureFieldTest):
    def connect(self, config=None, **options):
        config = {"node.request_timeout": f"{PATIENCE_S // 3}s"} | (config or {})
        self.one = configure_resp(self.node(config), **options)
        # TSan would check the whole rest of a text for each search, wherever the match is.
        self.one.environment["TSAN_OPTIONS"] = os.getenv("TSAN_OPTIONS", "") + ":intercept_memmem=0"
        return self.keep(Redis(self.one.start().wait_ready().host))


class Sandbox(ScriptFieldTest):
    def test_nothing_outside_the_interpreter_is_reachable(self):
        redis = self.connect()
        for name in ("io os debug package require module dofile loadfile load loadstring getfenv "
                     "setfenv newproxy print").split():
            self.assertIn(f"nonexistent global variable '{name}'",
                          redis("EVAL", f"return {name}", 0))
        self.assertIsNone(redis("EVAL", "return string.dump or ('').dump", 0))
        self.assertIn("precompiled", redis("EVAL", b"\x1bLua\x51\0\1\4\x08\4\x08\0", 0))
        for words in ("'shutdown'", "'config', 'set', 'maxmemory', 1", "'debug', 'sleep', 1",
                      "'auth', 'x'", "'monitor'", "'script', 'flush'", "'client', 'kill', 'x'"):
            self.assertIn("not allowed from script", redis("EVAL", f"redis.call({words})", 0))

    def test_no_script_changes_what_the_next_one_sees(self):
        redis = self.connect()
        for script in ("leak = 1", "_G.leak = 1", "rawset(_G, 'leak', 1)", "string.leak = 1",
                       "rawset(string, 'leak', 1)", "table.insert(math, 1)", "redis.call = nil",
                       "setmetatable(_G, nil)", "getmetatable('').__index.leak = 1",
                       "getmetatable(_G).__index.leak = 1", "cjson.encode_max_depth(1)",
                       "cjson.encode = nil", "KEYS = 1"):
            self.assertIsInstance(redis("EVAL", script, 0), RedisError, script)
        self.assertEqual(redis("EVAL", "KEYS.leak = 1 ARGV[1] = 1 return 1", 0), 1)
        probe = ("return {pcall(function() return leak end), string.leak or math[1] or KEYS.leak "
                 "or ARGV[1] or 'clean', cjson.encode({{1}})}")
        self.assertEqual(redis("EVAL", probe, 0), [None, "clean", "[[1]]"])

    def test_a_script_that_exceeds_a_limit_writes_nothing(self):
        redis = self.connect(script_instruction_limit=1_000_000, script_memory_limit="4MiB")
        loop = "function() while true do end end"
        causes = {
            "script_instruction_limit": [
                "while true do end", f"while true do pcall({loop}) end",
                f"xpcall({loop}, {loop})", f"coroutine.resume(coroutine.create({loop}))",
                f"table.sort({{1, 2, 3}}, {loop})", "while true do redis.call('get', 'a') end",
                "string.find(('a'):rep(60), ('a*'):rep(30) .. 'b')",
                "string.gsub(('a'):rep(1e6), '.-b', '')", "string.rep('', 2e9)",
                "table.insert({}, -2e9, 1)"],
            "script_memory_limit": [
                "local s = 'a' while true do s = s .. s end",
                "pcall(string.rep, ('a'):rep(1e4), 1e3)",
                "local t, s = {}, ('a'):rep(1e4) while true do t[#t + 1] = s .. #t end",
                "local t = {('a'):rep(1e5)} for i = 1, 30 do t = {t, t} end cjson.encode(t)",
                "local t = {('a'):rep(1e5)} for i = 1, 30 do t = {t, t} end return t",
                "for i = 1, 1e4 do redis.call('setrange', i, 1e6, 'a') end"],
            "stack limit": ["local t = {} t[1] = t return t"]}
        for cause, scripts in causes.items():
            for script in scripts:
                with self.subTest(script):
                    self.assertIn(cause, redis("EVAL", WRITE + script, 0))
                    self.assertEqual(redis("DBSIZE"), 0)
        replies = redis.pipeline(["MULTI"], ["SET", "a", 1], ["EVAL", "repeat until nil", 0],
                                 ["EXEC"], ["DBSIZE"], ["EVAL", "return 7", 0])
        self.assertIn("wrote nothing", replies[3])
        self.assertEqual(replies[4:], [0, 7])

    def test_deep_nesting_is_an_error(self):
        redis = self.connect()
        for script in ("local function f() return 1 + f() end f()", "return " + "(" * 5000,
                       "local function f() string.gsub('a', 'a', f) end f()",
                       "local function f() coroutine.wrap(f)() end f()",
                       "cjson.decode(('['):rep(1e4))", "local t = {} t[1] = t cjson.encode(t)",
                       "string.find(('a'):rep(3e5), ('a?'):rep(3e5))", "unpack({}, 1, 2^31 - 1)",
                       "unpack({}, -2^31, 2^31 - 1)"):
            self.assertIsInstance(redis("EVAL", script, 0), RedisError, script)
        self.assertEqual(redis("EVAL", "return 7", 0), 7)

    def test_others_use_the_keys_of_a_script_that_loops(self):
        other = self.connect({"node.request_timeout": "4s"}, script_instruction_limit=10 ** 12)
        loops = [self.keep(Redis(self.one.host)) for _ in range(2)]
        for client in loops:
            client.send(["EVAL", WRITE + "redis.log(3, 'looping') while true do end", 1, "n"])
        wait_until(lambda: self.one.log().count("script: looping") >= 2, "both scripts loop")
        self.assertEqual([other("EVAL", INCREMENT.format("KEYS[1]", 0), 1, "n"),
                          other("APPEND", "n", "0"), other("INCR", "n")], [1, 2, 11])
        self.assertRegex(other("INFO", "errorstats"), r"^# Errorstats\s*$", "a loop has ended")
        for client in loops:
            self.assertIn("time limit", client.reply())
        self.assertEqual(other("KEYS", "*"), ["n"])

    def test_scripts_can_be_turned_off(self):
        redis = self.connect(enable_scripts=False)
        for words in (["EVAL", WRITE, 0], ["EVALSHA_RO", "a" * 40, 0], ["SCRIPT", "LOAD", WRITE]):
            self.assertIn("enable_scripts", redis(*words))

    def test_other_data_types_are_named_in_the_error(self):
        redis = self.connect()
        for name, feature in (("HSET", "hashes"), ("lpush", "lists"), ("SADD", "sets"),
                              ("XADD", "streams"), ("PUBLISH", "pub/sub")):
            self.assertIn(f"does not support {feature}", redis(name, "a", "b"))
            self.assertIn(f"does not support {feature}", redis("EVAL", f"redis.call('{name}')", 0))

    def test_scripts_obey_the_callers_grants(self):
        roles = ROLES + [{"name": "scripts", "rights": ["script"]}]
        node = self.secure(self.node(), USERS | {"sam": ["orders", "scripts"]}, roles)
        node.start().wait_ready()
        root, alice, sam = (self.keep(Redis(node.host, token(user)))
                            for user in ("root", "alice", "sam"))
        root("MSET", "private", "424242", "catalog/a", "1")
        self.assertRegex(alice("EVAL", "return 1", 0), "^NOPERM.*script")
        copy = "return redis.call('copy', 'catalog/a', 'orders/a')"
        self.assertEqual(sam("EVAL", copy, 0), 1)
        for script in ("return redis.pcall('get', 'private')", "redis.call('del', 'catalog/a')",
                       "redis.call('flushall')", "redis.call('copy', 'private', 'orders/b')",
                       "redis.call('select', 1) redis.call('set', 'orders/a', 1)"):
            for keys in ([0], [1, "private"]):
                reply = sam("EVAL", "redis.call('set', 'orders/c', 1) " + script, *keys)
                self.assertRegex(reply, "^NOPERM", script)
        self.assertNotIn("private", str(sam("EVAL", "return redis.call('keys', '*')", 0)))
        self.assertEqual(root("KEYS", "*"), ["catalog/a", "orders/a", "private"])


class Contention(SecureFieldTest):
    def test_every_script_on_a_contended_key_takes_effect_once(self):
        node = self.node().start().wait_ready()
        commands = [["EVAL", INCREMENT.format("KEYS[1]", 0), 1, "n"], ["INCR", "n"],
                    ["EVAL", INCREMENT.format("'n'", 0), 0],
                    ["EVAL", INCREMENT.format("KEYS[1]", 100_000), 1, "n"]] * 3

        def repeat(words):
            redis = self.keep(Redis(node.host))
            return [redis(*words) for _ in range(50)]
        with ThreadPoolExecutor(len(commands)) as pool:
            counts = [count for replies in pool.map(repeat, commands) for count in replies]
        self.assertCountEqual(counts, range(1, 601))

    def test_scripts_that_list_keys_take_turns(self):
        node = self.node().start().wait_ready()
        node.put_all({f"q/{n:03}": "v" for n in range(200)})
        pop = "local key = redis.call('keys', 'q/*')[1] redis.call('del', key) return key"

        def repeat(_):
            redis = self.keep(Redis(node.host))
            return [redis("EVAL", pop, 0) for _ in range(50)]
        with ThreadPoolExecutor(4) as pool:
            keys = {key for popped in pool.map(repeat, range(4)) for key in popped}
        self.assertEqual(len(keys), 200)

    def test_a_script_sees_one_state_while_another_protocol_writes(self):
        node = self.node().start().wait_ready()
        redis, http = self.keep(Redis(node.host)), self.keep(Http(node.host))

        def write():
            for n in range(300):
                put = '{"op":"put","key":"%s","value":"%d"}'
                body = '{"ops":[%s,%s]}' % (put % ("a", n), put % ("b", n))
                self.assertEqual(http("POST", "/v1/batch", None, body).status, 200)
        with ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            while not writer.done():
                first, second = redis(
                    "EVAL_RO", "return {redis.call('get', 'a'), redis.call('get', 'b')}", 0)
                self.assertEqual(first, second)
            writer.result()


class RaftLocks(FieldTest):
    strategy = "raft"

    def test_scripts_on_all_members_share_one_counter(self):
        def repeat(node):
            with closing(Redis(node.host)) as redis:
                return [redis("EVAL", INCREMENT.format("KEYS[1]", 0), 1, "n") for _ in range(20)]
        with ThreadPoolExecutor(6) as pool:
            counts = sum(pool.map(repeat, self.cluster(3) * 2), [])
        self.assertCountEqual(counts, range(1, 121))

    def test_a_lock_has_one_holder_across_failovers(self):
        nodes = self.cluster(3)
        holders, entries, overlaps, stop = set(), [], [], threading.Event()

        def ask(first, *words):
            """Repeats a command, on one node after the other, until its outcome is known."""
            def attempt():
                nonlocal first
                first += 1
                try:
                    with closing(Redis(nodes[first % 3].host)) as redis:
                        reply = redis(*words)
                except OSError:
                    return None
                return None if isinstance(reply, RedisError) else [reply]
            return wait_until(attempt, f"{words[0]} is answered")[0]

        def contend(number):
            acquire = ("redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', 600000) "
                       "return redis.call('get', KEYS[1])")
            while not stop.is_set():
                name = uuid.uuid4().hex
                if ask(number, "EVAL", acquire, 1, "lock", name) != name:
                    continue
                holders.add(name)
                entries.append(int(ask(number, "GET", "n") or 0) + 1)
                ask(number, "SET", "n", entries[-1])
                overlaps.extend(holders - {name})
                holders.remove(name)
                ask(number, "EVAL", RELEASE, 1, "lock", name)

        def wait_for_entries():
            wanted = len(entries) + 20
            wait_until(lambda: len(entries) >= wanted, "the lock changes hands")
        with ThreadPoolExecutor(4) as pool:
            workers = [pool.submit(contend, number) for number in range(4)]
            try:
                for _ in range(2):
                    wait_for_entries()
                    leader = self.leader(nodes)
                    leader.kill()
                    wait_for_entries()
                    leader.start().wait_ready()
            finally:
                stop.set()
        for worker in workers:
            worker.result()
        self.assertEqual(overlaps, [])
        self.assertEqual(entries, list(range(1, len(entries) + 1)))
        self.check_replicas(nodes)
