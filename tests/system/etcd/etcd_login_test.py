"""Logins, grants and TLS on the etcd transport."""
import contextlib
import signal
import subprocess

from etcd_api import ETCD, EtcdFieldTest, grpc, prefix, put_op
from nodes import PATIENCE_S, wait_until
from secure import HTTP, SLOW_LOGINS, USERS, Client, Http, Redis, Tcp, bearer, token, users_text
from security.tls_test import TlsFieldTest

PASSWORD = "correct horse battery"
INVALID_TOKEN = ("UNAUTHENTICATED", "etcdserver: invalid auth token")
DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")


class Grants(EtcdFieldTest, TlsFieldTest):
    def test_every_call_needs_a_login_and_stays_within_the_grants(self):
        node = self.node()
        self.secure(node)
        node.start().wait_ready()
        anonymous, root = self.client(node), self.client(node, token=token("root"))
        self.assertTrue(anonymous.AuthStatus().enabled)
        for method in ("Range", "Status", "LeaseLeases", "Defragment"):
            self.assert_fails("INVALID_ARGUMENT", "etcdserver: user name is empty",
                              getattr(anonymous, method))
        for wrong in ("wrong", "kvhl_" + "A" * 64):
            self.assert_fails(*INVALID_TOKEN, self.client(node, token=wrong).Range, key=b"k")
        self.assert_fails("INVALID_ARGUMENT", "etcdserver: authentication failed",
                          anonymous.Authenticate, name="alice", password=token("bob"))
        ticket = anonymous.Authenticate(name="alice", password=token("alice")).token
        alice = self.client(node, token=ticket)
        revision = alice.Put(key=b"orders/1").header.revision
        self.assertEqual(alice.Range(**prefix(b"orders/")).count, 1)
        self.assert_fails(*DENIED, alice.Range, key=b"secret")
        self.assert_fails(*DENIED, alice.Range, **prefix(b"o"), count_only=True)
        self.assert_fails(*DENIED, alice.Put, key=b"catalog/1")
        self.assert_fails(*DENIED, alice.Compact, revision=revision)
        self.assert_fails(*DENIED, alice.HashKV)
        self.assert_fails(*DENIED, alice.Txn, compare=[{"key": b"secret"}])
        self.assert_fails(*DENIED, alice.Txn,
                          success=[put_op(b"orders/2"), {"request_range": {"key": b"secret"}}])
        self.assertEqual(root.Range(key=b"orders/2").count, 0)
        stream = self.stream(alice)
        self.assertEqual(stream.watch(key=b"secret").cancel_reason,
                         f"rpc error: code = PermissionDenied desc = {DENIED[1]}")
        self.assertFalse(stream.watch(**prefix(b"orders/")).canceled)
        self.assertEqual([self.post(node, "/v3/kv/range", {"key": "b3JkZXJzLzE="}, headers).status
                          for headers in ({"Authorization": ticket}, {"Authorization": "x"}, {})],
                         [200, 401, 400])
        # A ticket cannot prolong itself.
        self.assert_fails("PERMISSION_DENIED", "", anonymous.Authenticate, password=ticket)

        node.users_file.write_text(users_text({"root": USERS["root"]}))
        node.process.send_signal(signal.SIGHUP)
        self.assert_fails(*INVALID_TOKEN, stream.next)
        self.assert_fails(*INVALID_TOKEN, alice.Range, key=b"orders/1")
        node.settle(bearer(token("root")))
        self.assertNotIn(ticket, node.log() + node.audit_file.read_text())
        node.kill()
        stored = b"".join(path.read_bytes() for path in node.data.rglob("*") if path.is_file())
        self.assertIn(b"/tickets/", stored)
        self.assertNotIn(ticket[5:25].encode(), stored)


class RaftPassword(EtcdFieldTest, TlsFieldTest):
    strategy = "raft"

    def test_the_token_for_a_password_works_on_every_member_and_after_a_restart(self):
        nodes = self.members(3, SLOW_LOGINS)
        for node in nodes:
            self.secure(node)
        subprocess.run([nodes[0].build / "bin/kvctl", "user", "add", "carol", "--role", "orders",
                        "--password", "--file", nodes[0].users_file],
                       input=PASSWORD.encode(), check=True, timeout=PATIENCE_S)
        for node in nodes[1:]:
            node.users_file.write_text(nodes[0].users_file.read_text())
        self.start(nodes)
        anonymous = self.client(nodes[0])
        login = {"name": "carol", "password": PASSWORD}
        wait_until(lambda: anonymous.serves("Authenticate", **login), "the cluster can write")
        ticket = anonymous.Authenticate(**login).token
        self.assertNotEqual(anonymous.Authenticate(**login).token, ticket)
        self.assertEqual(len(anonymous.MemberList().members), 1)
        for node in nodes:
            self.assertEqual(len(self.client(node, token=ticket).MemberList().members), 3)
        nodes[1].kill()
        nodes[1].start().wait_ready()
        client = self.client(nodes[1], token=ticket)
        wait_until(lambda: client.serves("Put", key=b"orders/1"), "the token works again")
        reply = nodes[1].request("GET", "/v1/kv/orders/1", headers=bearer(ticket))
        self.assertEqual(reply.status, 200)


class Tls(EtcdFieldTest, TlsFieldTest):
    def handshake(self, node, port, offers):
        """Returns the selected protocol and the server's certificate."""
        context = self.ca.client()
        if offers:
            context.set_alpn_protocols(offers)
        with contextlib.closing(Client(node.host, port, context)) as client:
            return client.socket.selected_alpn_protocol(), client.socket.getpeercert(True)

    def test_only_a_listener_with_protocols_selects_one_and_a_reload_keeps_them(self):
        node = self.await_ready(self.encrypt(self.node()).start())
        for _ in range(2):
            self.assertEqual([self.handshake(node, port, offers)[0] for port, offers in (
                (ETCD, ["http/1.1", "h2"]), (ETCD, ["h", "h2c", "http/1.1"]), (ETCD, ["other"]),
                (ETCD, None), (HTTP, ["h2", "http/1.1"]))], ["h2", "http/1.1", None, None, None])
            old = self.handshake(node, ETCD, None)[1]
            self.issue(node, self.ca)
            node.process.send_signal(signal.SIGHUP)
            wait_until(lambda: self.handshake(node, ETCD, None)[1] != old, "the certificate is new")

    def test_a_client_certificate_logs_in(self):
        node = self.encrypt(self.node())
        self.secure(node)
        self.await_ready(node.start())
        crt, key = self.ca.issue("alice", "alice")
        credentials = grpc.ssl_channel_credentials(*(path.read_bytes()
                                                     for path in (self.ca.crt, key, crt)))
        alice = self.client(node, credentials)
        alice.Put(key=b"orders/1")
        self.assert_fails(*DENIED, alice.Put, key=b"other")
        self.assertEqual(alice.MemberList().members[0].clientURLs, [f"https://{node.host}:{ETCD}"])
        # A wrong token is not replaced by the certificate.
        self.assert_fails(*INVALID_TOKEN, self.client(node, credentials, token="x").Status)
        with contextlib.closing(Http(node.host, self.tls, ETCD)) as http:
            self.assertEqual(http("GET", "/health").status, 200)


class CertificateAndToken(EtcdFieldTest, TlsFieldTest):
    def test_a_certificate_without_a_user_fails_only_if_no_token_follows(self):
        node = self.encrypt(self.secure(self.node({"security.tls.require_client_cert": True})))
        crt, key = self.ca.issue("machine", "machine")
        tls, secret = self.ca.client((crt, key)), token("alice")
        self.await_ready(node.start(), tls)
        Redis(node.host, secret, tls).close()
        Tcp(node.host, secret, tls).close()
        self.assertEqual(self.keep(Http(node.host, tls))("GET", "/orders/1", bearer(secret)).status,
                         404)
        credentials = grpc.ssl_channel_credentials(*(file.read_bytes()
                                                     for file in (self.ca.crt, key, crt)))
        ticket = self.client(node, credentials).Authenticate(name="alice", password=secret).token
        self.client(node, credentials, token=ticket).Range(key=b"orders/1")
        failures = 'kvhost_store_requests_total{operation="login",status="unauthenticated"}'
        self.assertFalse(node.metric(failures))

        with contextlib.closing(Redis(node.host, tls=tls)) as redis:
            self.assertRegex(redis("GET", "orders/1"), "^NOAUTH")
        self.audit(node, event="login", ok=False, user="machine", transport="resp")
        self.assertEqual(node.metric(failures), 1)
        node.stop()
        self.assertEqual(len(self.audit(node, event="login", ok=False)), 1)
        self.assertEqual(len(self.audit(node, event="login", ok=True, user="alice")), 5)
