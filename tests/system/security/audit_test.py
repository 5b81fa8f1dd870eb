"""The audit log is complete and true, and shows no secret."""
import fcntl
import json
import os
import resource
import select
import signal

from nodes import PATIENCE_S, wait_until
from secure import Http, Redis, SecureFieldTest, Tcp, bearer, counted, token

DROPPED = "kvhost_audit_dropped_events_total"


class Audit(SecureFieldTest):
    def deny(self, node, count):
        """Causes one login and `count` denials."""
        redis = self.keep(Redis(node.host, token("alice")))
        for number in range(count):
            self.assertRegex(redis("GET", f"private/{number}"), "^NOPERM")

    def node_with_pipe(self):
        node = self.secure(self.node())
        os.mkfifo(node.audit_file)
        reader = os.open(node.audit_file, os.O_RDONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, reader)
        fcntl.fcntl(reader, fcntl.F_SETPIPE_SZ, 4096)
        return node.start().wait_ready(), reader

    def test_a_failed_reload_reopens_a_rotated_file(self):
        node = self.secure_node()
        os.rename(node.audit_file, self.folder / "rotated")
        node.users_file.write_text("broken")
        self.assertFalse(self.reload(node))
        self.deny(node, 1)
        self.audit(node, event="reload", ok=False)
        self.audit(node, event="denial")

    def test_a_reload_moves_the_log_to_another_file(self):
        node = self.secure_node()
        old, node.audit_file = node.audit_file, self.folder / "moved"
        node.config["security.audit.file"] = str(node.audit_file)
        self.assertTrue(self.reload(node))
        self.deny(node, 1)
        self.audit(node, event="denial")
        self.assertNotIn("denial", old.read_text())

    def test_a_deleted_file_is_created_again_or_its_events_are_counted(self):
        node = self.secure(self.node())
        node.audit_file = self.folder / "logs/audit"
        node.audit_file.parent.mkdir()
        node.config["security.audit.file"] = str(node.audit_file)
        node.start().wait_ready().audit_file.unlink()
        self.deny(node, 1)
        self.audit(node, event="denial")
        node.audit_file.unlink()
        node.audit_file.parent.rmdir()
        self.deny(node, 2)
        wait_until(lambda: node.metric(DROPPED) == 3, "the events are counted")
        node.audit_file.parent.mkdir()
        node.stop()
        self.audit(node, event="dropped", detail="3")

    def test_a_slow_pipe_gets_every_event(self):
        node, reader = self.node_with_pipe()
        self.deny(node, 3000)
        self.assertTrue(self.reload(node))
        self.assertEqual(node.metric(DROPPED), 0)
        text = b""
        while b'"reload"' not in text and select.select([reader], [], [], PATIENCE_S)[0]:
            text += os.read(reader, 1 << 16)
            self.assertTrue(text.endswith(b"\n"), "another writer could split this line")
        self.assertEqual([json.loads(line)["event"] for line in text.splitlines()],
                         ["login"] + ["denial"] * 3000 + ["reload"])

    def test_a_stalled_pipe_prevents_neither_a_change_of_file_nor_a_stop(self):
        node, _ = self.node_with_pipe()
        self.deny(node, 100)
        pipe, node.audit_file = node.audit_file, self.folder / "plain"
        node.config["security.audit.file"] = str(node.audit_file)
        self.assertTrue(self.reload(node))
        self.audit(node, event="reload")
        self.assertIn("private/99", self.audit(node, event="denial")[-1]["detail"])
        node.config["security.audit.file"] = str(pipe)
        self.assertTrue(self.reload(node))
        self.deny(node, 100)
        node.stop()
        node.wait_for_log_match(r"\d+ audit events were dropped")

    def test_a_file_size_limit_drops_events_and_counts_them(self):
        node = self.secure(self.node())
        # The first line is torn, as after a power failure.
        limit = 1 << 20
        node.audit_file.write_text("x" * (limit - 1000))
        node.start().wait_ready()
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (limit, resource.RLIM_INFINITY))

        def events():
            lines = node.audit_file.read_text().splitlines(keepends=True)
            return [json.loads(line) for line in lines if line[0] == "{" and line.endswith("}\n")]
        self.deny(node, 19)
        wait_until(lambda: len(events()) + node.metric(DROPPED) == 20, "each event is counted")
        dropped = int(node.metric(DROPPED))
        self.assertGreater(dropped, 10)
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        self.deny(node, 0)
        node.stop()
        self.assertEqual([(event["event"], event.get("detail")) for event in events()[-2:]],
                         [("dropped", str(dropped)), ("login", None)])

    def test_range_deletes_are_recorded(self):
        node = self.secure_node()
        batch = json.dumps({"ops": [{"op": "put", "key": "orders/1", "value": "not-for-the-log"},
                                    {"op": "delete_range", "start": "orders/", "end": "orders0"}]})
        self.assertEqual(self.keep(Http(node.host))("POST", "/v1/batch", bearer(token("alice")),
                                                    batch).status, 200)
        self.audit(node, event="range-delete", user="alice", transport="http", ok=True,
                   detail='from "orders/" to "orders0"')
        self.assertRegex(self.keep(Redis(node.host, token("bob")))("FLUSHDB"), "^NOPERM")
        root = self.keep(Redis(node.host, token("root")))
        root.pipeline(["SELECT", 3], ["MULTI"], ["FLUSHDB"], ["EXEC"])
        self.audit(node, event="range-delete", user="root",
                   detail="from the first key to the last key in space 3")
        self.assertEqual(len(self.audit(node, event="range-delete")), 2)
        self.assertNotIn("not-for-the-log", node.audit_file.read_text())

    def test_a_range_delete_names_its_own_connection(self):
        node = self.node({"node.io_threads": 1})
        node.audit_file = self.folder / "audit"
        node.config["security.audit.file"] = str(node.audit_file)
        clients = [self.keep(Redis(node.start().wait_ready().host))]
        clients += [self.keep(Redis(node.host)) for _ in range(2)]
        self.assertEqual({client("PING") for client in clients}, {"PONG"})
        # The three commands arrive in one turn of the event loop.
        node.pause()
        for client, command in zip(clients, (["SET", "a", 1], ["FLUSHDB"], ["SET", "b", 1])):
            client.send(command)
        node.process.send_signal(signal.SIGCONT)
        self.assertEqual({client.reply() for client in clients}, {"OK"})
        self.assertEqual([event["peer"] for event in self.audit(node, event="range-delete")],
                         ["%s:%d" % clients[1].socket.getsockname()])

    def test_turning_the_log_off_is_its_last_event(self):
        node = self.secure_node()
        del node.config["security.audit.file"]
        self.assertTrue(self.reload(node))
        self.audit(node, event="reload", detail="the audit log is turned off")

    def test_rejected_arguments_and_files_show_no_secret(self):
        node = self.secure_node()
        admin = self.keep(Tcp(node.host, token("root")))
        for name, arguments in (("compaction_use", {"options": "token = 'the-secret'"}),
                                ("backup", {"dir": "s3://id:the-secret@bucket/path"}),
                                ("backup", {"dir": ":s3,secret_access_key=the-secret:bucket"}),
                                ("flush", {"password": "the-secret"})):
            admin(0x20, counted(name) + counted(json.dumps(arguments)))
            self.audit(node, event="admin", action=name)
        redis = self.keep(Redis(node.host, token("root")))
        records = redis.pipeline(["CONFIG", "SET", "slowlog-log-slower-than", 0],
                                 ["CONFIG", "SET", "requirepass", "the-secret"],
                                 ["ACL", "SETUSER", "x", ">the-secret"], ["SLOWLOG", "GET", -1])[-1]
        good = dict(node.config)
        for config in ({"security.tls.key_pasword": "the-secret"},
                       {"security.tls.key_password": ["the-secret"]},
                       {"security.tls.key_password = the-secret #": 1}):
            node.config = good | config
            self.assertFalse(self.reload(node))
        node.stop()
        self.assertNotIn("the-secret", str(records) + node.log() + node.audit_file.read_text())
