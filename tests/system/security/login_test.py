"""Logins, their end, the users file and the audit log."""
import os
import select
import socket
import subprocess
import threading
import time

from nodes import BUILD, PATIENCE_S, kvctl, wait_until
from secure import (HTTP, OK, RESP, ROLES, SLOW_LOGINS, TCP, UNAUTHENTICATED, USERS, Client, Http,
                    Redis, SecureFieldTest, Tcp, basic, bearer, counted, token, users_text)


def add_password(users_file, command, name, password, *options):
    subprocess.run([BUILD / "bin/kvctl", "user", command, name, "--file", users_file, "--password",
                    *options], input=password + "\n", text=True, check=True, capture_output=True,
                   timeout=PATIENCE_S)


class Logins(SecureFieldTest):
    def test_each_protocol_logs_in(self):
        node = self.secure_node()
        http = self.keep(Http(node.host))
        for headers, status in ((bearer(token("alice")), 404), (None, 401),
                                (basic("alice", token("alice")), 404),
                                (basic("root", token("alice")), 401), (bearer("wrong"), 401),
                                ({"Authorization": "Digest x"}, 401),
                                ({"Authorization": "Basic ???"}, 401),
                                ({"Authorization": "bearer  " + token("bob")}, 404)):
            reply = http("GET", "/orders/1", headers)
            self.assertEqual(reply.status, status, headers)
            self.assertEqual("WWW-Authenticate" in reply.headers, status == 401)

        redis = self.keep(Redis(node.host))
        replies = redis.pipeline(
            ["HELLO", 3], ["AUTH", "alice", token("alice")], ["SET", "orders/1", "v"],
            ["AUTH", "wrong"], ["ACL", "WHOAMI"], ["HELLO", 2, "AUTH", "default", token("oscar")],
            ["GET", "orders/1"], ["CLIENT", "INFO"], ["RESET"], ["PING"])
        for reply, pattern in zip(replies, ("^NOAUTH", "^OK", "^OK", "^WRONGPASS", "^alice$",
                                            "server", "^NOPERM", "user=oscar", "RESET", "^NOAUTH")):
            self.assertRegex(str(reply), pattern)

        tcp = self.keep(Tcp(node.host))
        tcp.send(0x02, counted("") + counted(token("alice")))
        tcp.send(0x01, b"p")
        self.assertEqual([tcp.reply()[0], tcp.reply()[0]], [OK, OK])

        secret = self.folder / "token"
        secret.write_bytes(b"\xef\xbb\xbf" + token("alice").encode() + b"  \r\n \n")
        self.assertEqual(node.kvctl("--token-file", secret, "get", "orders/1").stdout, "v\n")
        self.assertIn("KVCTL_TOKEN", node.kvctl("get", "orders/1", check=False).stderr)
        self.assertEqual(node.kvctl("health").returncode, 0)

    def test_kvctl_waits_for_a_slow_login_as_long_as_its_timeout_allows(self):
        node = self.secure_node()
        (secret := self.folder / "token").write_text(token("alice"))
        listener = self.keep(socket.create_server((node.host, 0)))

        def relay():
            with listener.accept()[0] as near, socket.create_connection((node.host, TCP)) as far:
                while data := (source := select.select([near, far], [], [])[0][0]).recv(65536):
                    if secret.read_bytes() in data:
                        time.sleep(6)
                    (far if source is near else near).sendall(data)
        threading.Thread(target=relay, daemon=True).start()
        kvctl("--endpoint", f"{node.host}:{listener.getsockname()[1]}", "--token-file", secret,
              "--timeout", f"{PATIENCE_S}s", "put", "orders/1", "v")
        self.assertEqual(node.kvctl("--token-file", secret, "get", "orders/1").stdout, "v\n")

    def test_pipelined_http_requests_keep_their_own_credentials(self):
        node = self.secure_node()
        client = self.keep(Client(node.host, HTTP))
        client.socket.sendall("".join(
            f"GET /v1/kv?prefix=x HTTP/1.1\r\nHost: h\r\n{header}\r\n" for header in (
                f"Authorization: Bearer {token('root')}\r\n", "",
                f"Authorization: Bearer {token('alice')}\r\n",
                f"Authorization: Bearer {token('root')}\r\nConnection: close\r\n")).encode())
        self.assertEqual([part[:3] for part in client.rest().split(b"HTTP/1.1 ")[1:]],
                         [b"200", b"401", b"403", b"200"])

    def test_passwords_and_the_user_commands(self):
        node = self.secure(self.node(SLOW_LOGINS))
        file = node.users_file
        file.write_text("# ours\n" + file.read_text())
        add_password(file, "add", "carol", "open sesame", "--role", "orders")
        added = kvctl("user", "add", "dave", "--role", "orders", "--role", "watcher",
                      "--file", file).stdout
        self.assertRegex(added, r"^kvh_[\w-]{43}\n$")
        self.assertNotRegex(file.read_text(), f"sesame|{added.strip()}")
        self.assertIn("already has", kvctl("user", "add", "dave", "--role", "x", "--file", file,
                                           check=False).stderr)
        self.assertRegex(kvctl("user", "list", "--file", file).stdout,
                         r"carol +orders +password\ndave +orders,watcher +token")
        node.start().wait_ready()
        carols = [self.keep(Redis(node.host)) for _ in range(100)]
        for carol in carols:
            carol.send(["AUTH", "carol", "open sesame"], ["ACL", "WHOAMI"])
        self.assertEqual({(carol.reply(), carol.reply()) for carol in carols}, {("OK", "carol")})
        self.assertRegex(self.keep(Redis(node.host))("AUTH", "carol", "open sesam"), "^WRONGPASS")
        dave = self.keep(Redis(node.host, added.strip()))

        add_password(file, "rotate", "carol", "another")
        rotated = kvctl("user", "rotate", "dave", "--file", file).stdout.strip()
        kvctl("user", "remove", "bob", "--file", file)
        self.assertTrue(file.read_text().startswith("# ours\n"))
        self.assertTrue(self.reload(node))
        self.assertIn(b"revoked", dave.rest())
        self.assertIn(b"revoked", carols[0].rest())
        self.assertEqual([reply[:2] for reply in self.keep(Redis(node.host)).pipeline(
            ["AUTH", "carol", "open sesame"], ["AUTH", token("bob")], ["AUTH", added.strip()],
            ["AUTH", "carol", "another"], ["AUTH", rotated])], ["WR", "WR", "WR", "OK", "OK"])

    def test_a_reload_ends_only_the_revoked_logins(self):
        node = self.secure_node()
        alice, bob = (self.keep(Tcp(node.host, token(user))) for user in ("alice", "bob"))
        self.assertEqual(bob(0x15, Tcp.range("orders/", "orders0"))[0], OK)
        monitor = self.keep(Redis(node.host, token("oscar")))
        self.assertEqual(monitor("MONITOR"), "OK")
        http = self.keep(Http(node.host))
        self.assertEqual(http("GET", "/orders/1", bearer(token("bob"))).status, 404)
        users = USERS | {"oscar": ["watcher"]}
        del users["bob"]
        node.users_file.write_text(users_text(users))
        self.assertTrue(self.reload(node))
        self.assertIn(b"revoked", bob.rest())
        self.assertIn(b"NOAUTH", monitor.rest())
        self.assertEqual(http("GET", "/orders/1", bearer(token("bob"))).status, 401)
        self.assertEqual(alice.get("orders/1")[0], OK)
        self.assertEqual(node.metric("kvhost_store_cursors"), 0)

    def test_a_failed_reload_keeps_the_users_and_the_roles(self):
        node = self.secure_node()
        alice = self.keep(Redis(node.host, token("alice")))
        good = node.users_file.read_text()
        node.config["security.role"] = ROLES[1:]
        for text, cause in ((good[:-20], "invalid TOML"), ("", "version = 1"),
                            (good + good[12:], "two users"),
                            (good + '[[user]]\nname = "x"\ntoken = "in-the-clear"', "unknown key")):
            node.users_file.write_text(text)
            self.assertFalse(self.reload(node))
            self.assertIn(cause, node.log().splitlines()[-2])
            self.assertEqual(alice("SET", "orders/1", "v"), "OK")
            self.keep(Redis(node.host, token("bob")))
        node.users_file.write_text(good)
        del node.config["security.authenticator"]
        self.assertFalse(self.reload(node))
        self.assertRegex(self.keep(Redis(node.host))("PING"), "^NOAUTH")
        self.assertEqual(len(self.audit(node, event="reload", ok=False)), 5)
        node.settle(bearer(token("root")))
        self.assertNotIn("in-the-clear", node.log() + node.audit_file.read_text())

    def test_limits_before_the_login(self):
        node = self.secure_node({"security.login_timeout": "3s"})
        alice = self.keep(Redis(node.host, token("alice")))
        silent = [self.keep(client) for client in (
            Client(node.host, HTTP), Client(node.host, RESP), Tcp(node.host))]
        self.assertIn("unauthenticated bulk", self.keep(Redis(node.host))("AUTH", "x" * 100_000))
        self.assertEqual(self.keep(Tcp(node.host)).log_in("", "x" * 100_000)[0], UNAUTHENTICATED)
        self.assertIn(b"too long", self.keep(Tcp(node.host)).log_in("", "x" * 20_000)[1])
        self.assertIn("too long",
                      self.keep(Http(node.host))("GET", "/k", bearer("x" * 20_000)).body)
        upload = self.keep(Client(node.host, HTTP))
        upload.socket.sendall(b"PUT /k HTTP/1.1\r\nHost: h\r\nContent-Length: 50000000\r\n\r\n")
        self.assertRegex(upload.rest(), b"^HTTP/1.1 401")
        for client, text in zip(silent, (b"", b"log in in time", b"log in in time")):
            self.assertIn(text, client.rest())
        self.assertEqual(alice("SET", "orders/big", "x" * 100_000), "OK")

    def test_silent_connections_make_way_for_new_clients(self):
        node = self.secure_node({"security.login_timeout": "1h", "security.max_pending_logins": 8})
        alice = self.keep(Tcp(node.host, token("alice")))
        silent = [self.keep(Tcp(node.host)) for _ in range(30)]
        self.assertEqual(self.keep(Tcp(node.host, token("bob"))).get("orders/1")[0], OK)
        self.assertEqual(alice.get("orders/1")[0], OK)
        for client in silent[:23]:
            self.assertIn(b"log in in time", client.rest())
        self.assertEqual(silent[-1].log_in("", token("bob"))[0], OK)

    def test_failures_are_answered_more_and_more_slowly(self):
        node = self.secure_node()
        for _ in range(8):
            began = time.monotonic()
            self.assertRegex(self.keep(Redis(node.host))("AUTH", "wrong"), "^WRONGPASS")
        self.assertGreaterEqual(time.monotonic() - began, 1)
        # A shutdown does not wait for delayed answers to come by themselves.
        with socket.create_connection((node.host, TCP)):
            self.keep(Redis(node.host)).send(["AUTH", "wrong"])
            node.stop()

    def test_the_audit_log_has_the_events_and_no_secret(self):
        node = self.secure_node()
        monitor = self.keep(Redis(node.host, token("root")))
        monitor.pipeline(["CONFIG", "SET", "slowlog-log-slower-than", 0], ["MONITOR"])
        redis = self.keep(Redis(node.host))
        redis.pipeline(["AUTH", "alice", token("typo")], ["AUTH", token("alice"), "alice"],
                       ["HELLO", 2, "AUTH", "a", token("first"), "AUTH", "alice", token("alice")],
                       ["AUTH", token("oscar")], ["GET", b"\xff\n\"key"], ["SAVE"], ["ECHO", "end"])
        seen = [monitor.reply()]
        while "end" not in seen[-1]:
            seen.append(monitor.reply())
        admin = self.keep(Tcp(node.host, token("oscar")))
        seen += [redis("SLOWLOG", "GET", -1), admin(0x21, counted("config"))]
        admin(0x20, counted("compact") + counted('{"start":"a"}'))

        self.audit(node, event="login", ok=False, user="alice", transport="resp")
        self.audit(node, event="login", ok=True, user="oscar", action="static")
        self.assertIn("read access", self.audit(node, event="denial", user="oscar")[0]["detail"])
        self.audit(node, event="admin", action="config|set", user="root")
        self.audit(node, event="admin", action="compact", detail='{"start":"a"}', transport="tcp")
        self.assertEqual(node.audit_file.stat().st_mode & 0o777, 0o600)
        node.settle(bearer(token("root")))
        self.assertNotIn("the-secret", str(seen) + node.log() + node.audit_file.read_text())

        os.rename(node.audit_file, self.folder / "rotated")
        self.assertTrue(self.reload(node))
        self.audit(node, event="reload", ok=True)

    def test_a_full_audit_disk_is_counted_and_stops_nothing(self):
        node = self.secure_node({"security.audit.file": "/dev/full"})
        self.assertEqual(self.keep(Redis(node.host, token("alice")))("SET", "orders/1", "v"), "OK")
        wait_until(lambda: node.metric("kvhost_audit_dropped_events_total") == 1, "it is counted")
        wait_until(lambda: "cannot write to the audit file" in node.log(), "it is logged")

    def test_errors_in_the_configuration(self):
        for config, cause in (
                ({"security.role": [{"name": "root"}]}, "built in"),
                ({"security.role": [{"name": "a"}, {"name": "a"}]}, "two roles"),
                ({"security.role": [{"name": "a", "rights": ["all"]}]}, 'unknown right "all"'),
                ({"security.role": [{"name": "a", "grants": [{"access": "write"}]}]}, "prefix"),
                ({"security.authenticator": [{"plugin": "static"}]}, "file: missing"),
                ({"security.authenticator": [{"plugin": "statik"}]}, "static"),
                ({"security.authenticator": [{"plugin": "static", "options.file": "none"}]},
                 "none: No such file"),
                ({"security.audit.file": "none/audit"}, "No such file")):
            node = self.secure(self.node())
            node.config |= config
            code, text = self.check_config(node)
            self.assertEqual(code, 78, text)
            self.assertIn(cause, text)
        node = self.secure(self.node())
        self.assertEqual(self.check_config(node)[0], 0)
        self.assertFalse(node.audit_file.exists())
