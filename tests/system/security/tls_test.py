"""TLS for clients, metrics and peers, and the files that `kvctl init` writes."""
import contextlib
import os
import re
import shutil
import socket
import ssl
import subprocess
import threading
import time
import warnings

from nodes import BUILD, PATIENCE_S, SANITIZED, SUBNET, find, kvctl, wait_until
from requirements import node_modules, program
from secure import (HTTP, METRICS, OK, RESP, TCP, UNAUTHENTICATED, Authority, Client, Http, Redis,
                    SecureFieldTest, Tcp, bearer, openssl, token)


class TlsFieldTest(SecureFieldTest):
    def setUp(self):
        super().setUp()
        self.ca = Authority(self.folder, "ca")
        self.tls = self.ca.client()

    def issue(self, node, authority, days=60):
        return authority.issue(f"{node.id}-server", "server", f"IP:{node.host}", days)

    def encrypt(self, node):
        crt, key = self.issue(node, self.ca)
        node.config |= {"security.tls.cert": str(crt), "security.tls.key": str(key),
                        "security.tls.client_ca": str(self.ca.crt)}
        return node

    def await_ready(self, node, tls=None):
        def is_ready():
            assert node.is_running(), f"{node.id} exited with {node.process.returncode}"
            with contextlib.closing(Http(node.host, tls or self.tls)) as http:
                return http("GET", "/v1/ready").status == 200
        wait_until(is_ready, f"{node.id} is ready")
        return node


class Clients(TlsFieldTest):
    def test_large_and_pipelined_data_arrives_whole(self):
        node = self.encrypt(self.node())
        if SANITIZED:
            node.config["node.request_timeout"] = f"{PATIENCE_S}s"
        node.config["transport"].append({"plugin": "tcp", "options": {
            "listen": f"{node.host}:19091", "tls": False, "idle_timeout": "2500ms"}})
        self.await_ready(node.start())
        value = os.urandom(9 << 20)
        http = self.keep(Http(node.host, self.tls))
        raw = "application/octet-stream"
        self.assertEqual(http("PUT", "/big", {"Content-Type": raw}, value).status, 200)
        self.assertTrue(http("GET", "/big", {"Accept": raw}).body.encode("latin-1") == value)
        redis = self.keep(Redis(node.host, tls=self.tls))
        sizes = [0, 1, 16383, 16384, 16385, 65536, 70001] * 20
        redis.pipeline(*(["SET", size, value[:size]] for size in sizes))
        # The node has to wait for this client, in the middle of a record.
        redis.send(["GET", "big"], *(["GET", size] for size in sizes), ["QUIT"])
        wait_until(lambda: node.metric('kvhost_net_sent_bytes_total{transport="resp"') > 16384
                   and node.metric("kvhost_net_buffered_bytes") > 0, "the socket is full")
        for size in [len(value), *sizes]:
            self.assertTrue(redis.reply().encode("latin-1") == value[:size], size)
        self.assertEqual(redis.rest(), b"+OK\r\n")

        command = [BUILD / "bin/kvctl", "--endpoint", node.endpoint, "--cacert", self.ca.crt,
                   "--timeout", f"{PATIENCE_S}s"]
        subprocess.run([*command, "put", "copy", "-"], input=value, check=True, capture_output=True)
        self.assertTrue(subprocess.check_output([*command, "get", "--raw", "copy"]) == value)
        # After two seconds without traffic, a connection waits without its buffers. The node does
        # not report that, but it closes a younger connection whose idle timeout is longer.
        self.assertEqual(self.keep(Client(node.host, 19091)).rest(), b"")
        self.assertEqual(http("GET", "/1").status, 200)

    def test_a_wrong_client_gets_a_clear_error_and_harms_nobody(self):
        node = self.encrypt(self.node({"security.login_timeout": "3s"}))
        node.config["transport"].append(
            {"plugin": "tcp", "options": {"listen": f"{node.host}:19091", "tls": False}})
        good = self.keep(Redis(self.await_ready(node.start()).host, tls=self.tls))
        silent = [self.keep(Client(node.host, port)) for port in (HTTP, TCP, RESP)]
        silent[0].socket.sendall(b"\x16\x03\x01\x02\x00")
        reply = self.keep(Http(node.host))("GET", "/k")
        self.assertEqual((reply.status, "requires TLS" in reply.body), (400, True))
        self.assertRegex(self.keep(Redis(node.host))("PING"), "^ERR .*requires TLS")
        self.assertRegex(node.kvctl("get", "k", check=False).stderr, "requires TLS.*\n.*--cacert")
        self.assertIn("certificate was rejected", node.kvctl(
            "--cacert", Authority(self.folder, "other").crt, "get", "k", check=False).stderr)
        plain = ("--endpoint", f"{node.host}:19091", "put", "k", "v")
        self.assertIn("does not use TLS",
                      kvctl("--cacert", self.ca.crt, *plain, check=False).stderr)
        kvctl(*plain)

        old = self.ca.client()
        old.set_ciphers("ALL:@SECLEVEL=0")
        with warnings.catch_warnings(action="ignore"):
            old.minimum_version = old.maximum_version = ssl.TLSVersion.TLSv1_1
        self.assertRaisesRegex(ssl.SSLError, "PROTOCOL_VERSION", Redis, node.host, tls=old)
        garbled = self.keep(Redis(node.host, tls=self.tls))
        socket.socket.send(garbled.socket, b"\x17\x03\x03\x00\x20" + bytes(32))
        with contextlib.suppress(ssl.SSLError):
            self.assertEqual(garbled.rest(), b"")
        for client in silent:
            self.assertEqual(client.rest(), b"")
        self.assertEqual(good("GET", "k"), "v")
        self.assertEqual(node.metric('kvhost_net_login_timeouts_total{transport="resp"'), 1)

    def test_a_transport_with_its_own_sockets_is_not_left_unencrypted_in_silence(self):
        node = self.encrypt(self.node({"node.plugin_path": [str(BUILD / "tests/plugins/tiny")]}))
        line = {"plugin": "tiny-line", "options.listen": f"{node.host}:0"}
        node.config["transport"].append(line)
        self.assertEqual(node.start().exit_code(), 78)
        node.wait_for_log("opens its own sockets")
        line["options.tls"] = False
        self.await_ready(node.start())

    def test_the_client_checks_the_name_in_the_certificate(self):
        node = self.encrypt(self.node())
        self.ca.issue("node1-server", "server", "IP:192.0.2.1")
        node.start()
        wait_until(lambda: "IP address mismatch" in node.kvctl(
            "--cacert", self.ca.crt, "health", check=False).stderr, "kvctl rejects the certificate")

    def test_a_client_certificate_names_the_user(self):
        node = self.await_ready(self.encrypt(self.secure(self.node())).start())
        alice = self.ca.issue("alice", "alice")
        as_alice = self.ca.client(alice)
        redis = self.keep(Redis(node.host, tls=as_alice))
        self.assertEqual(redis.pipeline(["SET", "orders/1", "v"], ["AUTH", token("root")],
                                        ["ACL", "WHOAMI"], ["RESET"], ["ACL", "WHOAMI"]),
                         ["OK", "OK", "root", "RESET", "alice"])
        http = self.keep(Http(node.host, as_alice))
        self.assertEqual([http("GET", "/orders/1").status, http("GET", "/other").status,
                          http("GET", "/orders/1", bearer("wrong")).status,
                          http("GET", "/orders/1", bearer("wrong")).status], [200, 403, 401, 401])
        self.assertEqual(node.kvctl("--cacert", self.ca.crt, "--cert", alice[0], "--key", alice[1],
                                    "get", "orders/1").stdout, "v\n")
        unknown = self.ca.client(self.ca.issue("eve", "eve"))
        self.assertEqual(self.keep(Tcp(node.host, tls=unknown)).get("k")[0], UNAUTHENTICATED)
        for certificate in (Authority(self.folder, "other").issue("forged", "root"),
                            self.ca.issue("expired", "root", days=-1)):
            with self.assertRaises(OSError):
                self.keep(Redis(node.host, tls=self.ca.client(certificate)))("PING")

        self.assertEqual(self.keep(Tcp(node.host, token("bob"), self.tls)).get("orders/1")[0], OK)
        node.config["security.tls.require_client_cert"] = True
        self.assertTrue(self.reload(node))
        self.assertIn("requires a client certificate",
                      node.kvctl("--cacert", self.ca.crt, "health", check=False).stderr)
        self.assertEqual(redis("PING"), "PONG")

    def test_metrics_and_doctor_show_the_expiry(self):
        node = self.encrypt(self.node({"metrics.options.tls": True}))
        self.issue(node, self.ca, days=10)
        self.await_ready(node.start())

        def days_left():
            page = self.keep(Http(node.host, self.tls, METRICS))("GET", "/metrics").body
            at = re.search(r'expiry_timestamp_seconds\{use="server"\} (\S+)', page)[1]
            return round((float(at) - time.time()) / 86400)
        self.assertEqual(days_left(), 10)
        self.assertEqual(self.keep(Http(node.host, port=METRICS))("GET", "/metrics").status, 400)
        doctor = node.kvctl("--cacert", self.ca.crt, "doctor", check=False)
        self.assertEqual(doctor.returncode, 1)
        self.assertRegex(doctor.stdout, "!! +certificate .*expires in 10 days")
        self.issue(node, self.ca, days=80)
        self.assertTrue(self.reload(node))
        self.assertEqual(days_left(), 80)
        node.kvctl("--cacert", self.ca.crt, "doctor")

    def test_errors_in_the_files(self):
        locked, secret = self.folder / "locked.key", self.folder / "password"
        node = self.encrypt(self.node())
        good = dict(node.config)
        openssl("pkey", "-in", good["security.tls.key"], "-aes256", "-passout", "pass:hunter22",
                "-out", locked)
        secret.write_text("hunter22\n")
        for config, cause in (
                ({"cert": "none.crt"}, "tls.cert: .*none.crt: No such file"),
                ({"cert": str(self.ca.key)}, "holds no PEM certificate"),
                ({"key": str(self.ca.key)}, "does not belong to"),
                ({"key": ""}, "requires tls.key"),
                ({"client_ca": "."}, "not a regular file"),
                ({"client_ca": "", "require_client_cert": True}, "requires tls.client_ca"),
                ({"key": str(locked), "key_password": "hunter2"}, "password is missing or wrong"),
                ({"key_password": {"env": "KVHOST_UNSET"}}, "KVHOST_UNSET is not set"),
                ({"key_password": {"file": "none"}}, "none: No such file")):
            node.config = good | {f"security.tls.{name}": value for name, value in config.items()}
            code, text = self.check_config(node)
            self.assertEqual(code, 78, text)
            self.assertRegex(text, cause)
            self.assertNotIn("hunter2", text)
        node.environment["KEY_PASSWORD"] = "hunter22"
        for source in ({"file": "password"}, {"env": "KEY_PASSWORD"}):
            node.config = good | {"security.tls.key": str(locked),
                                  "security.tls.key_password": source}
            config = self.keep(Tcp(self.await_ready(node.start()).host, tls=self.tls))(
                0x21, b"\6\0\0\0config")[1]
            self.assertIn(b'"tls.key_password":"***"', config)
            node.stop()


class Rotation:
    def test_all_certificates_and_authorities_change_under_load(self):
        nodes = self.members(3)
        old_peers, new_peers = (Authority(self.folder, name) for name in ("peers", "new-peers"))
        new_ca, trusted = Authority(self.folder, "new-ca"), self.folder / "trusted.crt"
        shutil.copy(old_peers.crt, trusted)

        def issue_peer(node, authority):
            return authority.issue(f"{node.id}-peer", node.id, f"DNS:{node.id},IP:{node.host}")
        for node in nodes:
            crt, key = issue_peer(self.encrypt(self.secure(node)), old_peers)
            node.config |= {"replication.options.tls_cert": str(crt),
                            "replication.options.tls_key": str(key),
                            "replication.options.tls_ca": str(self.ca.crt)}
            self.assertIn("a client could act as a peer", self.check_config(node)[1])
            node.config["replication.options.tls_ca"] = str(trusted)
            node.start()
        self.tls.load_verify_locations(new_ca.crt)
        for node in nodes:
            self.await_ready(node)

        errors, counts, is_over = [], [], threading.Event()

        def load(node):
            lasting = self.keep(Redis(node.host, token("alice"), self.tls))
            while not is_over.is_set():
                try:
                    with contextlib.closing(Redis(node.host, token("bob"), self.tls)) as fresh:
                        counts.extend(client("INCR", "orders/n") for client in (lasting, fresh))
                except (OSError, AssertionError) as error:
                    errors.append(error)

        def reload_all():
            for node in nodes:
                self.assertTrue(self.reload(node))
                before = len(counts)
                wait_until(lambda: len(counts) > before + 10 or errors, "the load continues")
        first = self.keep(Redis(nodes[0].host, token("root"), self.tls))
        wait_until(lambda: first("SET", "orders/n", 0) == "OK", "the cluster takes writes")
        threads = [threading.Thread(target=load, args=[node]) for node in nodes]
        for thread in threads:
            thread.start()
        try:
            trusted.write_text(old_peers.crt.read_text() + new_peers.crt.read_text())
            reload_all()
            for node in nodes:
                issue_peer(node, new_peers)
                self.issue(node, new_ca)
            reload_all()
            shutil.copy(new_peers.crt, trusted)
            reload_all()
            # A node that is sent broken files keeps the ones that it has.
            for node in nodes[:2]:
                (self.folder / f"{node.id}-peer.key").write_text("broken")
                self.assertFalse(self.reload(node))
        finally:
            is_over.set()
            for thread in threads:
                thread.join(PATIENCE_S)
        self.assertEqual(errors, [])
        self.assertEqual(sorted(counts, key=str), sorted(range(1, len(counts) + 1), key=str))

        # The restarted node knows only the new authority, and has to reconnect to both others.
        nodes[2].stop()
        last = self.keep(Redis(self.await_ready(nodes[2].start(), new_ca.client()).host,
                               token("root"), new_ca.client()))
        wait_until(lambda: last("INCRBY", "orders/n", 0) == len(counts), "it serves again")
        self.assertNotIn("certificate", nodes[2].log().split("listening for peers")[-1])


class RaftRotation(Rotation, TlsFieldTest):
    strategy = "raft"


class LeaderFollowerRotation(Rotation, TlsFieldTest):
    strategy = "leader-follower"


REDIS_PY = """
import redis, sys
host, port, ca, password = sys.argv[1:]
client = redis.Redis(host, port, password=password, ssl=True, ssl_ca_certs=ca)
print(client.acl_whoami(), client.get("greeting").decode())
"""
IOREDIS = """
const [host, port, ca, password] = process.argv.slice(1);
const client = new (require("ioredis"))({host, port, password, username: "root",
                                         tls: {ca: require("fs").readFileSync(ca)}});
client.get("greeting").then(value => { console.log(value); client.disconnect(); });
"""


class RaftInit(TlsFieldTest):
    def initialize(self, count, *options):
        directory = self.folder / "new cluster"
        hosts = ",".join(f"{SUBNET}.{number + 1}" for number in range(count))
        printed = kvctl("init", directory, "--hosts", hosts, "--base-port", 21000, *options).stdout
        nodes = [self.node() for _ in range(count)]
        for node in nodes:
            node.write_config = lambda node=node: directory / node.id / "node.toml"
            node.start("--set", f"metrics.listen={node.host}:0", "--set", "engine.memory=128MiB")
        return directory, printed

    def shell(self, script):
        return subprocess.run(["bash", "-ec", script], capture_output=True, text=True,
                              env=os.environ | {"PATH": f"{BUILD}/bin:{os.environ['PATH']}"},
                              timeout=PATIENCE_S)

    def test_stock_clients_use_the_cluster(self):
        directory, printed = self.initialize(3)
        commands = printed.split("Connect:\n")[1].split("\n\n")[0]
        wait_until(lambda: self.shell(commands).stdout.count("hello") == 2,
                   "kvctl, curl and redis-cli work as printed")
        exports = "\n".join(commands.splitlines()[:3]) + "\n"
        wait_until(lambda: self.shell(exports + "kvctl cluster check").returncode == 0,
                   "the replicas are equal")
        secret, ca = (directory / "root.token").read_text().strip(), directory / "ca.crt"
        self.assertNotIn(secret, printed)
        self.assertEqual({path.stat().st_mode & 0o777 for pattern in ("*.key", "*.token")
                          for path in find(directory, pattern)}, {0o600})
        self.assertIn("not an empty directory", kvctl("init", directory, check=False).stderr)

        self.assertEqual(subprocess.check_output(
            ["/usr/bin/python3", "-c", REDIS_PY, self.nodes[1].host, "21002", ca, secret],
            timeout=PATIENCE_S), b"root hello\n")
        self.assertEqual(subprocess.check_output(
            [program("node"), "-e", IOREDIS, self.nodes[2].host, "21002", ca, secret],
            env={"NODE_PATH": node_modules()}, timeout=PATIENCE_S), b"hello\n")

    def check_forms_as_printed(self, *options):
        directory, printed = self.initialize(2, "--await-form", *options)
        self.assertNotIn("SIGHUP", printed)
        self.assertIn('\nbootstrap = "existing"', (directory / "node2/node.toml").read_text())
        lines = printed.split("Connect:\n")[1].split("\n\n")[0].splitlines(keepends=True)
        exports, forms = "".join(lines[:3]), [line for line in lines if "cluster form" in line]
        self.assertIn("unauthenticated", self.shell("".join(lines[:2]) + forms[0]).stderr)
        for command in forms:
            done = self.shell(exports + command)
            self.assertIn("Formed the cluster", done.stdout, done.stderr)
        wait_until(lambda: self.shell("".join(lines)).stdout.count("hello") == 2, "clients work")

    def test_waiting_nodes_form_a_cluster_only_after_a_login(self):
        self.check_forms_as_printed()

    def test_waiting_shards_form_one_by_one(self):
        self.check_forms_as_printed("--shards", 2)

    def test_doctor_reports_renewals_that_would_fail_later(self):
        directory, _ = self.initialize(2)
        command = (f"export KVCTL_TOKEN=$(cat '{directory}/root.token'); kvctl doctor --cacert "
                   f"'{directory}/ca.crt' --endpoint {self.nodes[0].host}:21001")
        wait_until(lambda: self.shell(command).returncode == 0, "the cluster is healthy")
        files = directory / "node2"
        for kind in ("crt", "key"):
            shutil.copy(files / f"peer.{kind}", files / f"good.{kind}")
            shutil.copy(files / f"server.{kind}", files / f"peer.{kind}")
            self.assertFalse(self.reload(self.nodes[1]))
            self.assertIn("!!  node2 reload", self.shell(command).stdout)
        self.nodes[1].wait_for_log("is not signed by an authority in tls_ca")
        for kind in ("crt", "key"):
            shutil.copy(files / f"good.{kind}", files / f"peer.{kind}")
        self.assertTrue(self.reload(self.nodes[1]))
        wait_until(lambda: self.shell(command).returncode == 0, "the cluster is healthy again")

    def test_one_node_without_security(self):
        directory, printed = self.initialize(1, "--no-security")
        self.assertEqual([path.name for path in find(directory, "*.toml")], ["node.toml"])
        wait_until(lambda: self.shell(printed.split("Connect:\n")[1]).returncode == 0,
                   "kvctl works as printed")
