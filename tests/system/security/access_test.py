"""Roles and grants hold for every route, opcode and command."""
import json
import random
import re
import struct
import urllib.parse
from pathlib import Path

from nodes import wait_until
from secure import (FORBIDDEN, OK, ROLES, UNAUTHENTICATED, USERS, Http, Redis, RedisError,
                    SecureFieldTest, Tcp, bearer, counted, token, users_text)

SOURCE = Path(__file__).parents[3]
NOT_SUPPORTED = 8
PRIVATE = "private/hidden-key"
LEASE = 7
ONE = struct.pack("<I", 1)


def put_payload(key, conditions=b"\0\0\0\0"):
    return ONE + b"\x01\x00" + counted(key) + counted("v") + conditions


class Walk(SecureFieldTest):
    """Each test takes its requests from the node's own tables, so a new one is covered too."""

    def setUp(self):
        super().setUp()
        self.one = self.secure_node()
        self.root = self.keep(Redis(self.one.host, token("root")))
        http, login = self.keep(Http(self.one.host)), bearer(token("root"))
        http("POST", "/v1/leases", login, json.dumps({"id": LEASE, "ttl": 600}))
        body = json.dumps({"value": "424242", "lease": LEASE})
        self.assertEqual(http("PUT", f"/v1/kv/{PRIVATE}", login, body).status, 200)

    def assert_untouched(self):
        self.assertEqual(self.root("KEYS", "*"), [PRIVATE])
        self.assertEqual(self.root.pipeline(["GET", PRIVATE], ["TTL", PRIVATE]), ["424242", -1])

    def test_every_http_route(self):
        http = self.keep(Http(self.one.host))
        paths = json.loads(http("GET", "/v1/openapi.json", bearer(token("root"))).body)["paths"]
        routes = [(method.upper(), path) for path in paths for method in paths[path]]
        routes += [("HEAD", path) for method, path in routes if method == "GET"]
        self.assertGreater(len(routes), 20)
        bodies = {"PUT": '{"value":"1"}', "/v1/leases": '{"ttl":600}',
                  "/v1/batch": json.dumps({"ops": [{"op": "delete", "key": PRIVATE}]})}

        def walk(user):
            return {(method, path): http(
                # The stream of a watch does not end.
                "HEAD" if (path, user) == ("/v1/watch", "root") else method,
                path.format(key=PRIVATE, command="sync", file="", id=LEASE)
                + (f"?key={PRIVATE}" if path == "/v1/lease-of" else ""),
                user and bearer(token(user)),
                bodies.get(method, bodies.get(path))).status for method, path in routes}

        def allowed(user, refusal):
            statuses = walk(user)
            self.assertLessEqual(set(statuses.values()), {200, refusal}, statuses)
            # The rights of a lease's routes depend on the method.
            return {f"{method.replace('HEAD', 'GET')} {path}" if "leases" in path else path
                    for (method, path), status in statuses.items() if status == 200}
        public = {"/v1/health", "/v1/ready", "/v1/console/{file}"}
        any_user = public | {"/v1/openapi.json", "/v1/whoami", "POST /v1/leases",
                             "GET /v1/leases/{id}", "POST /v1/leases/{id}/renew"}
        monitor = any_user | {"/v1/status", "/v1/stats", "/v1/plugins", "/v1/shards",
                              "/v1/findings", "/v1/rates", "GET /v1/leases"}
        self.assertEqual(allowed(None, 401), public)
        self.assertEqual(allowed("unknown", 401), public)
        self.assertEqual(allowed("alice", 403), any_user)
        self.assertEqual(allowed("mona", 403), monitor)
        self.assertEqual(allowed("oscar", 403), monitor | {"/v1/lsm", "/v1/activity", "/v1/slow",
                                                           "/v1/admin/{command}"})
        self.assert_untouched()
        self.assertLessEqual(set(walk("root").values()), {200, 404})

    def test_every_tcp_opcode(self):
        table = (SOURCE / "client/wire/opcodes.hpp").read_text()
        numbers = dict(re.findall(r"k(\w+) = (0x\w+),", table))
        names = {name: int(numbers[constant], 16)
                 for constant, name in re.findall(r'\{Opcode::k(\w+), "(\w+)"\}', table)}
        # The scan uses the handle 1, so the cursor gets 2.
        handle, limits, everything = struct.pack("<Q", 2), bytes(8), Tcp.range("", None)
        payloads = {"ping": b"", "cancel": handle, "read": ONE + counted(PRIVATE),
                    "write": put_payload(PRIVATE), "scan": everything + limits,
                    "cursor_open": everything, "cursor_next": handle + limits,
                    "cursor_close": handle, "snapshot_open": b"", "snapshot_close": handle,
                    "command": counted("sync") + counted("{}"), "info": counted("status"),
                    "shard_view": b"", "count": everything, "resolve": everything,
                    "watch_open": everything + bytes(8),
                    "watch_credit": struct.pack("<Q", 1), "watch_close": struct.pack("<Q", 1),
                    "lease": struct.pack("<BqQ", 3, LEASE, 0)}  # revoke
        self.assertEqual(set(payloads) | {"authenticate"}, set(names))

        def walk(user):
            client = self.keep(Tcp(self.one.host, user and token(user)))
            return {name: client(names[name], payload)[0] for name, payload in payloads.items()}
        self.assertEqual(set(walk(None).values()), {UNAUTHENTICATED})
        limited = walk("alice")
        self.assertEqual({name for name, code in limited.items() if code == FORBIDDEN},
                         {"read", "write", "scan", "cursor_open", "command", "info", "count",
                          "resolve", "watch_open", "lease"})
        self.assertNotIn(OK, (limited["cursor_next"], limited["watch_credit"]))
        self.assert_untouched()
        self.assertEqual({name: code for name, code in walk("root").items() if code != OK},
                         {"shard_view": NOT_SUPPORTED})

    def test_every_info_section(self):
        listing = self.keep(Tcp(self.one.host, token("root")))(0x21, counted("?"))[1].decode()
        sections = set(re.findall("[a-z]+", listing.split("sections are")[1]))

        def allowed(user):
            client = self.keep(Tcp(self.one.host, user and token(user)))
            return {name for name in sections if client(0x21, counted(name))[0] == OK}
        self.assertEqual(allowed(None), {"health", "ready"})
        self.assertEqual(allowed("alice"), {"health", "ready", "whoami"})
        self.assertEqual(sections - allowed("mona"), {"lsm", "config", "activity", "slow"})
        self.assertEqual(allowed("oscar"), sections)

    def redis_commands(self):
        """Yields the flags and the words of each command, with PRIVATE for every key."""
        special = {"lcs": [PRIVATE] * 2, "bitop": ["NOT", PRIVATE, PRIVATE], "move": [PRIVATE, 1],
                   "bitfield": [PRIVATE, "SET", "u8", 0, 1], "debug": ["OBJECT", PRIVATE],
                   "bitfield_ro": [PRIVATE, "GET", "u8", 0], "copy": [PRIVATE, "other"],
                   "shutdown": ["ABORT"], "wait": [0, 0], "hello": [2]}
        for entry in self.root("COMMAND"):
            for name, arity, flags, first, last, step, *_ in entry[9] or [entry]:
                words = name.split("|")
                words += special.get(name) or ["1"] * (abs(arity) - len(words))
                if first and name not in special:
                    for place in range(first, last + 1 if last > 0 else len(words), step):
                        words[place] = PRIVATE
                yield name, set(flags) | ({"keys"} if first else set()), words

    def redis_reply(self, user, *commands):
        client = Redis(self.one.host, user and token(user))
        try:
            return client.pipeline(*commands)
        finally:
            client.close()

    def test_every_redis_command(self):
        commands = list(self.redis_commands())
        self.assertGreater(len(commands), 100)
        for name, flags, words in commands:
            with self.subTest(name):
                reply, = self.redis_reply(None, words)
                if name not in ("auth", "quit", "reset"):
                    self.assertRegex(reply, "^NOAUTH")
                if name in ("client|reply", "quit"):
                    continue
                reply, = self.redis_reply("mona", words)
                is_denied = bool(flags & {"keys", "admin"}) or bool(
                    re.match(r"flush|eval|script\|(?!help)", name))
                self.assertEqual(str(reply).startswith("NOPERM"), is_denied, reply)
                queued = self.redis_reply("mona", ["MULTI"], words, ["EXEC"])
                if not is_denied and name != "command|getkeys":
                    self.assertNotIn(PRIVATE, str([reply, queued]))
                self.assertNotIn("424242", str([reply, queued]))
                self.assert_untouched()
        for name, _, words in commands:
            if name != "client|reply":
                self.assertNotRegex(str(self.redis_reply("root", words)[0]), "^NO(PERM|AUTH)", name)


class Grants(SecureFieldTest):
    def test_no_answer_holds_a_key_outside_the_grants(self):
        """Compares random requests with a model. A value names its key and its space."""
        rng = random.Random(20)
        letters = [b"a", b"b", b"c", b"\xff", b"\0"]

        def word(longest, shortest=0):
            return b"".join(rng.choices(letters, k=rng.randint(shortest, longest)))
        roles = [{"name": f"r{n}", "rights": ["monitor"], "grants": [
            {"prefix": "".join(rng.choices("abc", k=rng.randint(n % 4 != 0, 2))),
             "access": rng.choice(["read", "write"]), "space": rng.randint(0, 1)}
            for _ in range(rng.randint(1, 3))]} for n in range(8)]
        users = {f"u{n}": rng.sample([role["name"] for role in roles], 1 + n % 2)
                 for n in range(10)}
        node = self.secure(self.node(), users | {"root": ["root"]}, roles).start().wait_ready()
        root = self.keep(Redis(node.host, token("root")))
        stored = {(space, word(4, 1)) for space in (0, 1) for _ in range(150)}

        def value(space, key):
            return f"<{space}:{key.hex()}>"

        def restore():
            for space in (0, 1):
                root.pipeline(["SELECT", space], *(
                    ["SET", key, value(space, key)] for at, key in stored if at == space))
        restore()
        outcomes = set()
        for user, names in users.items():
            grants = [grant for role in roles if role["name"] in names for grant in role["grants"]]

            def may(space, key, access="read"):
                return any(grant["space"] == space and key.startswith(grant["prefix"].encode())
                           and access in ("read", grant["access"]) for grant in grants)
            tcp = self.keep(Tcp(node.host, token(user)))
            redis = self.keep(Redis(node.host, token(user)))
            http = self.keep(Http(node.host))
            for _ in range(60):
                space, key, start = rng.randint(0, 1), word(4, 1), word(3)
                end = rng.choice([None, word(3), start + b"\xff", start + b"b"])
                answers = []

                code, answer = tcp.get(key, space)
                self.assertEqual(code, OK if may(space, key) else FORBIDDEN)
                condition = ONE + b"\x02" + counted(key)
                granted = next((g for g in grants if g["access"] == "write"
                                and g["space"] == space), None)
                if granted:
                    delete = ONE + b"\x02\x00" + counted(granted["prefix"] + "absent")
                    code = tcp(0x11, delete + condition, space)[0]
                    self.assertEqual(code == FORBIDDEN, not may(space, key))

                code, rows = tcp(0x12, Tcp.range(start, end, rng.random() < 0.5) + bytes(8), space)
                outcomes.add(code)
                answers += [answer, rows]
                query = {"start": start} | ({} if end is None else {"end": end})
                answers.append(http("GET", "/v1/kv?" + urllib.parse.urlencode(query),
                                    bearer(token(user))).body.encode("latin-1"))
                for at, hexadecimal in re.findall(rb"<(\d):(\w*)>", b"".join(answers)):
                    self.assertTrue(may(int(at), bytes.fromhex(hexadecimal.decode())), answers)

                tail = b"\x04" + counted(start) if end is None else (
                    b"\x00" + counted(start) + counted(end))
                if tcp(0x11, ONE + b"\x03" + tail + bytes(4), space)[0] == OK:
                    left = root.pipeline(["SELECT", space], ["KEYS", "*"])[1]
                    for at, known in stored:
                        if at == space and known.decode("latin-1") not in left:
                            self.assertTrue(may(space, known, "write"), (start, end, known))
                    restore()
            for space in (0, 1):
                visible = sorted(key.decode("latin-1") for at, key in stored
                                 if at == space and may(space, key))
                redis("SELECT", space)
                self.assertEqual(redis.pipeline(["KEYS", "*"], ["DBSIZE"]), [visible, len(visible)])
                self.assertEqual(redis.pipeline(["MULTI"], ["KEYS", "*"], ["EXEC"])[2], [visible])
                for _ in range(10):
                    self.assertIn(redis("RANDOMKEY"), visible or [None])
                cursor, scanned = 0, []
                while cursor != "0":
                    cursor, page = redis("SCAN", cursor, "COUNT", 3)
                    scanned += page
                self.assertEqual(scanned, visible)
                self.assertEqual(re.findall(rf"db{space}:keys=(\d+)", redis("INFO", "keyspace")),
                                 [str(len(visible))] if visible else [])
        self.assertEqual(outcomes, {OK, FORBIDDEN})

    def test_the_right_monitor_shows_no_key(self):
        node = self.secure_node()
        root = self.keep(Redis(node.host, token("root")))
        root.pipeline(["SET", PRIVATE, "v"], ["SAVE"])
        admin, mona = (self.keep(Tcp(node.host, token(user))) for user in ("root", "mona"))
        self.assertEqual(admin(0x20, counted("compact") + counted("{}"))[0], OK)
        self.assertIn(PRIVATE.encode(), admin(0x21, counted("lsm"))[1])
        for section in ("status", "stats", "plugins", "ready"):
            self.assertNotIn(b"hidden", mona(0x21, counted(section))[1])
        self.assertNotIn(b"hidden", node.request("GET", "/metrics", port=12112).body)

    def test_a_denial_does_not_affect_the_commands_beside_it(self):
        node = self.secure_node()
        alice = self.keep(Redis(node.host, token("alice")))
        replies = alice.pipeline(
            ["SET", "orders/1", "a"], ["SET", "catalog/1", "b"], ["SET", "orders/2", "c"],
            ["INCR", "orders/n"], ["INCR", "catalog/n"], ["INCR", "orders/n"],
            ["GET", "orders/1"], ["GET", PRIVATE], ["GET", "orders/2"], ["GET", "catalog/1"])
        self.assertEqual([reply[:6] if isinstance(reply, RedisError) else reply
                          for reply in replies],
                         ["OK", "NOPERM", "OK", 1, "NOPERM", 2, "a", "NOPERM", "c", None])
        self.audit(node, event="denial", action="read")
        self.assertEqual(len(self.audit(node, event="denial", user="alice")), 3)

    def test_writes_of_different_users_are_not_combined(self):
        node = self.secure_node()
        root, alice = (self.keep(Redis(node.host, token(user))) for user in ("root", "alice"))
        for _ in range(100):
            root.send(*[["SET", "private/root", "r"]] * 20)
            alice.send(["SET", "private/alice", "a"])
            self.assertRegex(alice.reply(), "^NOPERM")
            self.assertEqual({root.reply() for _ in range(20)}, {"OK"})
        self.assertEqual(root("KEYS", "*"), ["private/root"])

    def test_a_command_that_names_another_space_is_checked_there(self):
        node = self.secure_node()
        alice = self.keep(Redis(node.host, token("alice")))
        alice("SET", "orders/1", "v")
        for command in (["MOVE", "orders/1", 1], ["COPY", "orders/1", "orders/1", "DB", 1],
                        ["RENAME", "orders/1", "catalog/1"], ["FLUSHALL"]):
            self.assertRegex(alice(*command), "^NOPERM")
        self.assertRegex(alice.pipeline(["SELECT", 1], ["SET", "orders/1", "v"])[1],
                         "^NOPERM.* in space 1")
        self.assertEqual(alice.pipeline(["SELECT", 0], ["GET", "orders/1"])[1], "v")

    def test_read_access_to_another_space_allows_no_write_there(self):
        roles = [{"name": "copier", "grants": [{"prefix": "", "access": "write"},
                                               {"prefix": "", "access": "read", "space": 1}]}]
        node = self.secure(self.node(), {"alice": ["copier"]}, roles).start().wait_ready()
        alice = self.keep(Redis(node.host, token("alice")))
        alice("SET", "k", "v")
        for command in (["MOVE", "k", 1], ["COPY", "k", "k", "DB", 1, "REPLACE"], ["FLUSHALL"]):
            self.assertRegex(str(alice(*command)), "^NOPERM.*write access.* in space 1")
        self.assertEqual(alice.pipeline(["GET", "k"], ["SELECT", 1], ["GET", "k"]),
                         ["v", "OK", None])

    def test_request_ids_belong_to_their_user(self):
        http = self.keep(Http(self.secure_node().host))
        sums = [json.loads(http("POST", "/v1/kv/orders/n/incr",
                                bearer(token(user)) | {"Idempotency-Key": "i" * 128}).body)["value"]
                for user in ("alice", "bob", "alice", "bob")]
        self.assertEqual(list(map(int, sums)), [1, 2, 1, 2])

    def test_every_page_is_checked_against_the_current_grants(self):
        node = self.secure_node()
        self.keep(Redis(node.host, token("root")))("MSET", "orders/1", "a", "orders/2", "b")
        alice = self.keep(Tcp(node.host, token("alice")))
        cursor = alice(0x15, Tcp.range("orders/", "orders0"))[1]
        self.assertEqual(alice(0x16, cursor + ONE + bytes(4))[0], OK)
        http = self.keep(Http(node.host))
        page = json.loads(http("GET", "/v1/kv?prefix=orders/&limit=1", bearer(token("alice"))).body)
        following = f"/v1/kv?prefix=orders/&cursor={page['next_cursor']}"
        self.assertEqual(http("GET", following, bearer(token("oscar"))).status, 403)
        node.config["security.role"] = [{"name": "orders", "grants": [{"prefix": "orders/1"}]}]
        self.assertTrue(self.reload(node))
        self.assertEqual(alice(0x16, cursor + ONE + bytes(4))[0], FORBIDDEN)
        self.assertEqual(http("GET", following, bearer(token("alice"))).status, 403)
        self.assertEqual(alice.get("orders/1")[0], OK)


class Forwarded:
    def test_a_follower_authorizes_before_it_forwards(self):
        nodes = self.start([self.secure(node) for node in self.members(3)])
        for number, node in enumerate(nodes):
            alice = self.keep(Redis(node.host, token("alice")))
            wait_until(lambda: alice("SET", f"orders/{number}", "v") == "OK", "the write succeeds")
            self.assertRegex(alice("SET", PRIVATE, "v"), "^NOPERM")
            self.assertRegex(alice("GET", PRIVATE), "^NOPERM")
            tcp = self.keep(Tcp(node.host, token("mona")))
            self.assertEqual(tcp(0x11, put_payload(PRIVATE))[0], FORBIDDEN)
            self.assertEqual(tcp(0x20, counted("cluster-remove") + counted("{}"))[0], FORBIDDEN)
        self.assertEqual(self.keep(Redis(nodes[0].host, token("root")))("KEYS", "*"),
                         ["orders/0", "orders/1", "orders/2"])

        secret = self.folder / "token"
        secret.write_text(token("mona"))

        def status():
            return nodes[0].kvctl("--token-file", secret, "cluster", "status", check=False).stdout
        self.assertNotIn("differ", status())
        nodes[1].users_file.write_text(users_text(USERS | {"eve": ["root"]}))
        nodes[2].config["security.role"] = ROLES[:2]
        self.assertTrue(self.reload(nodes[1]) and self.reload(nodes[2]))
        wait_until(lambda: "roles of node1 differ from those of node2, node3" in status(),
                   "cluster status shows the difference")


class RaftForwarded(Forwarded, SecureFieldTest):
    strategy = "raft"


class LeaderFollowerForwarded(Forwarded, SecureFieldTest):
    strategy = "leader-follower"
