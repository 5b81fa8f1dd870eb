"""Certificates as companies issue them, and checks that are as strict as a handshake."""
import json
import re
import shutil
import ssl
import subprocess
import time

from nodes import PATIENCE_S, kvctl, wait_until
from secure import (HTTP, METRICS, OK, RESP, ROLES, TCP, USERS, Authority, Http, Redis, Tcp,
                    openssl, token, users_text)
from tls_test import TlsFieldTest

PAST = "20200101000000Z", "20210101000000Z"
FUTURE = "20900101000000Z", "20910101000000Z"


def concatenate(target, *sources):
    target.write_text("".join(source.read_text() for source in sources))


def sign_again(crt, authority, *options, extensions=""):
    """Keeps the certificate's name and key, and its extensions unless others are given."""
    request = openssl("x509", "-x509toreq", "-in", crt, "-key", crt.with_suffix(".key"),
                      "-copy_extensions", "copy")
    crt.with_suffix(".ext").write_text(extensions)
    options += ("-extfile", crt.with_suffix(".ext")) if extensions else ("-copy_extensions", "copy")
    crt.write_bytes(openssl("x509", "-req", "-CA", authority.crt, "-CAkey", authority.key, *options,
                            stdin=request))


class RsaAuthority(Authority):
    NEW_KEY = ("-newkey", "rsa:2048", "-nodes")


class CertificateFieldTest(TlsFieldTest):
    def assert_refused(self, node, cause):
        """Both checks and a reload reject the node's files."""
        code, text = self.check_config(node)
        self.assertEqual(code, 78, text)
        self.assertIn(cause, text)
        self.assertNotIn("no errors", text)
        self.assertIn(cause, kvctl("config", "check", node.config_file, check=False).stderr)
        self.assertFalse(self.reload(node), cause)
        self.assertIn(cause, node.log().splitlines()[-2])

    def assert_accepted(self, node):
        code, text = self.check_config(node)
        self.assertEqual(code, 0, text)
        self.assertNotRegex(text.replace("no errors", ""), "(?i)error|warning")


class ClientCertificates(CertificateFieldTest):
    def test_a_reload_keeps_a_working_certificate(self):
        node = self.await_ready(self.encrypt(self.node()).start())
        for dates, cause in ((PAST, "has expired"), (FUTURE, "is not valid yet")):
            self.ca.redate(*self.issue(node, self.ca), *dates)
            self.assert_refused(node, cause)
        self.ca.issue("node1-server", "server", f"IP:{node.host}", usage="clientAuth")
        self.assert_refused(node, "is not valid for server authentication")

        issuer = Authority(self.folder, "issuer", self.ca)
        crt, _ = self.issue(node, issuer)
        self.ca.redate(issuer.crt, issuer.key, *PAST)
        concatenate(crt, crt, issuer.crt)
        self.assert_refused(node, "issuer that has expired")
        self.issue(node, self.ca)
        node.config["security.tls.client_ca"] = str(issuer.crt)
        self.assert_refused(node, "holds no authority that is valid")
        self.await_ready(node)

    def test_a_reload_warns_about_what_the_new_certificate_loses(self):
        node = self.await_ready(self.encrypt(self.node()).start())

        def warnings():
            before = len(node.log())
            self.assertTrue(self.reload(node))
            return node.log()[before:]
        issuer = Authority(self.folder, "issuer", self.ca)
        crt, _ = self.issue(node, issuer)
        concatenate(crt, crt, issuer.crt)
        self.assertNotIn("in use", warnings())
        self.issue(node, issuer)
        self.assertRegex(warnings(), "does not lead to CN=ca.*intermediate")
        issuer.issue("node1-server", "server", "DNS:a.example.org")
        self.assertIn(f"lacks {node.host}", warnings())
        issuer.issue("node1-server", "server", "DNS:*.example.org")
        self.assertNotIn("in use", warnings())
        issuer.issue("node1-server", "server", "DNS:a.example.org")
        self.assertIn("lacks *.example.org", warnings())

    def test_a_certificate_that_passes_the_check_does_not_block_a_revocation(self):
        node = self.await_ready(self.encrypt(self.secure(self.node())).start())
        alice = self.keep(Redis(node.host, token("alice"), self.tls))
        sign_again(self.issue(node, self.ca)[0], self.ca, extensions="basicConstraints=CA:FALSE")
        node.users_file.write_text(users_text({"root": ["root"]}))
        code, text = self.check_config(node)
        self.assertEqual(code, 0, text)
        self.assertTrue(self.reload(node))
        self.assertIn(b"revoked", alice.rest())
        for output in (text, node.log()):
            self.assertIn("has no subjectAltName", output)

    def test_a_flaw_that_is_in_force_prevents_neither_a_start_nor_a_revocation(self):
        node = self.encrypt(self.secure(self.node()))
        node.config["transport"][2]["options.tls"] = False
        self.ca.issue("node1-server", "server", f"IP:{node.host}", usage="clientAuth")
        node.start()
        alice = self.keep(wait_until(lambda: Redis(node.host, token("alice")), "the node serves"))
        node.wait_for_log("is not valid for server authentication")
        node.users_file.write_text(users_text({"root": ["root"]}))
        self.assertTrue(self.reload(node))
        self.assertIn(b"revoked", alice.rest())

    def test_a_certificate_that_expires_in_use_does_not_prevent_a_reload(self):
        node = self.encrypt(self.node())
        end = int(time.time()) + 5
        self.ca.redate(*self.issue(node, self.ca), PAST[0],
                       time.strftime("%Y%m%d%H%M%SZ", time.gmtime(end)))
        node.start()
        wait_until(lambda: "ready" in node.log() and time.time() > end + 1, "it has expired")
        self.assertTrue(self.reload(node))
        node.wait_for_log("has expired")

    def test_removing_an_authority_closes_the_connections_of_its_certificates(self):
        node = self.encrypt(self.secure(self.node({"metrics.options.tls": True})))
        old, trusted = Authority(self.folder, "old"), self.folder / "trusted.crt"
        issuer = Authority(self.folder, "issuer", self.ca)
        concatenate(trusted, old.crt, issuer.crt)
        node.config["security.tls.client_ca"] = str(trusted)
        self.await_ready(node.start())
        as_alice = self.ca.client(old.issue("alice", "alice"))
        crt, key = issuer.issue("bob", "bob")
        concatenate(crt, crt, issuer.crt)
        bob = self.keep(Redis(node.host, tls=self.ca.client((crt, key))))
        anonymous = self.keep(Redis(node.host, token("root"), self.tls))
        redis, tcp = (self.keep(kind(node.host, tls=as_alice)) for kind in (Redis, Tcp))
        http = self.keep(Http(node.host, as_alice))
        metrics = self.keep(Http(node.host, as_alice, METRICS))
        self.assertEqual((redis("PING"), tcp.get("orders/1")[0], http("GET", "/orders/1").status,
                          metrics("GET", "/metrics").status), ("PONG", OK, 404, 200))

        # Bob's issuer leaves the file too, but its root takes its place.
        shutil.copy(self.ca.crt, trusted)
        self.assertTrue(self.reload(node))
        self.assertIn(b"revoked", redis.rest())
        self.assertIn(b"revoked", tcp.rest())
        self.assertRaises(OSError, http, "GET", "/orders/1")
        self.assertRaises(OSError, metrics, "GET", "/metrics")
        self.assertEqual((bob("ACL", "WHOAMI"), anonymous("PING")), ("bob", "PONG"))
        self.assertIn("authority", self.audit(node, event="logout", transport="tcp")[0]["detail"])
        self.assertRaises(OSError, lambda: self.keep(Redis(node.host, tls=as_alice))("PING"))
        self.assertIn("certificate was rejected",
                      self.audit(node, event="login", ok=False, transport="resp")[0]["detail"])

        node.config["security.tls.require_client_cert"] = True
        self.assertTrue(self.reload(node))
        self.assertIn(b"revoked", anonymous.rest())
        self.assertEqual(bob("PING"), "PONG")

    def test_roles_and_grants_that_cannot_work_are_mentioned(self):
        node = self.secure(self.node())
        self.assert_accepted(node)
        roles = ROLES + [{"name": "glob", "grants": [{"prefix": "orders/*"}]}]
        self.secure(node, USERS | {"tina": ["orders", "ordres"]}, roles)
        code, text = self.check_config(node)
        self.assertEqual(code, 0, text)
        node.start().wait_ready()
        at_start = node.log()
        self.assertTrue(self.reload(node))
        for output in (text, kvctl("config", "check", node.config_file).stderr, at_start,
                       node.log()[len(at_start):]):
            self.assertRegex(output, 'user "tina" has the role "ordres".*Did you mean "orders"')
            self.assertRegex(output, r'"orders/\*".*literally')
        del node.config["security.authenticator"]
        self.assertIn("roles have no effect", self.check_config(node)[1])


class PeerCertificates:
    def setUp(self):
        super().setUp()
        self.root = Authority(self.folder, "root")
        self.ca = Authority(self.folder, "clients", self.root)
        self.peers = Authority(self.folder, "peers", self.root)
        self.tls = self.ca.client()

    def issue_peer(self, node, hosts=None, authority=None, **options):
        crt, key = (authority or self.peers).issue(
            f"{node.id}-peer", node.id, hosts or f"DNS:{node.id},IP:{node.host}", **options)
        node.config |= {"replication.options.tls_cert": str(crt),
                        "replication.options.tls_key": str(key),
                        "replication.options.tls_ca": str(self.peers.crt)}
        return crt, key

    def test_every_listener_names_its_authorities(self):
        node = self.encrypt(self.members(1, {"metrics.options.tls": True})[0])
        self.issue_peer(node)
        self.await_ready(node.start())

        def authorities(address, version="-tls1_3"):
            text = subprocess.run(["openssl", "s_client", version, "-connect", address], input="",
                                  capture_output=True, errors="replace", timeout=PATIENCE_S).stdout
            return re.findall(r"(?m)^CN ?= ?(\w+)$", text)
        for port in (HTTP, TCP, RESP, METRICS):
            self.assertEqual(authorities(f"{node.host}:{port}"), ["clients"])
        self.assertEqual(authorities(node.peer_address), ["peers"])
        concatenate(self.ca.crt, self.ca.crt, Authority(self.folder, "next").crt)
        self.assertTrue(self.reload(node))
        self.assertEqual(authorities(node.endpoint, "-tls1_2"), ["clients", "next"])

    def test_a_company_with_one_root_trusts_its_issuing_authorities(self):
        nodes = [self.encrypt(self.secure(node)) for node in self.members(2)]
        for node in nodes:
            self.issue_peer(node)
        # Windows editors add a byte order mark.
        self.peers.crt.write_text("\ufeff" + self.peers.crt.read_text(), newline="\r\n")
        for node in nodes:
            self.assert_accepted(node)
            node.start()
        crt, key = self.ca.issue("alice", "alice")
        for node in nodes:
            wait_until(lambda: node.kvctl("--cacert", self.ca.crt, "--cert", crt, "--key", key,
                                          "put", "orders/1", "v", check=False).returncode == 0,
                       f"{node.id} takes a write")
        concatenate(self.ca.crt, self.ca.crt, self.root.crt)
        self.assert_refused(nodes[0], "without their common root")

    def test_a_renewal_that_peers_would_reject_is_refused(self):
        node = self.members(2)[0]
        self.issue_peer(node)
        node.start()
        wait_until(lambda: "ready" in node.log(), "the node runs")
        for options, cause in (
                ({"usage": "serverAuth"}, "is not valid for client authentication"),
                ({"usage": "clientAuth"}, "is not valid for server authentication"),
                ({"days": -1}, "has expired"),
                ({"hosts": f"DNS:node7,IP:{node.host}"}, "lacks node1"),
                ({"authority": self.ca}, "is not signed by an authority in tls_ca")):
            self.issue_peer(node, **options)
            self.assert_refused(node, cause)
        self.peers.redate(*self.issue_peer(node), *FUTURE)
        self.assert_refused(node, "is not valid yet")

        # Only raft checks the dialed host, and only leader-follower accepts a common name.
        node.config["replication.options.address"] = node.peer_address
        self.issue_peer(node)
        node.stop()
        node.start()
        wait_until(lambda: node.log().count("ready\n") == 2, "the node runs again")
        for hosts, cause in ((f"DNS:{node.id}", f"lacks {node.host}"),
                             (f"IP:{node.host}", f"lacks {node.id}")):
            self.issue_peer(node, hosts, usage="serverAuth,clientAuth")
            if self.strategy == "raft":
                self.assert_refused(node, cause)
            else:
                self.assert_accepted(node)
                self.assertTrue(self.reload(node))

    def test_the_rules_are_those_of_the_strategys_tls_library(self):
        self.peers = RsaAuthority(self.folder, "rsa")
        nodes = node, other = self.members(2)
        pss = ("-sigopt", "rsa_padding_mode:pss", "-sigopt")
        sign_again(self.issue_peer(node)[0], self.peers, *pss, "rsa_pss_saltlen:digest")
        self.issue_peer(other, usage="anyExtendedKeyUsage")
        if self.strategy != "raft":
            self.assertIn("is not valid for server authentication", self.check_config(other)[1])
            self.issue_peer(other)
        for one in nodes:
            self.assert_accepted(one)
            one.start()
        wait_until(lambda: other.kvctl("put", "a", "1", check=False).returncode == 0, "a write")

        def assert_only_raft_refuses(cause):
            self.assert_refused(node, cause) if self.strategy == "raft" else (
                self.assert_accepted(node))
        for options in ((*pss, "rsa_pss_saltlen:max"), ("-sha224",)):
            sign_again(self.issue_peer(node)[0], self.peers, *options)
            assert_only_raft_refuses("has a signature that raft does not support")
        issuer = Authority(self.folder, "issuer", self.peers)
        for extension in ("policyConstraints=critical,inhibitPolicyMapping:0",
                          "nameConstraints=critical,excluded;dirName:dn\n[dn]\nO=Other"):
            sign_again(issuer.crt, self.peers,
                       extensions=f"basicConstraints=critical,CA:TRUE\n{extension}\n")
            crt, _ = self.issue_peer(node, authority=issuer)
            concatenate(crt, crt, issuer.crt)
            assert_only_raft_refuses("has an issuer that has a critical extension")
        node.stop()
        node.start()
        wait_until(lambda: node.log().count("ready\n") == 2, "the node starts nevertheless")

    def test_a_reload_that_fails_late_keeps_the_peer_certificate(self):
        node = self.members(2)[0]

        def shown():
            return ssl.get_server_certificate((node.host, 20001), timeout=PATIENCE_S)
        old = self.issue_peer(node)[0].read_text()
        node.start()
        wait_until(lambda: "ready" in node.log(), "the node runs")
        new = self.issue_peer(node)[0].read_text()
        node.config["transport"].append({"plugin": "tcp", "options.listen": node.peer_address})
        node.config["replication.options.listen"] = f"{node.host}:20002"
        self.assertFalse(self.reload(node))
        self.assertEqual(shown(), old)
        node.config["transport"].pop()
        self.assertTrue(self.reload(node))
        wait_until(lambda: shown() == new, "the node shows the new certificate")


class Raft(PeerCertificates, CertificateFieldTest):
    strategy = "raft"


class LeaderFollower(PeerCertificates, CertificateFieldTest):
    strategy = "leader-follower"


class RaftShards(CertificateFieldTest):
    def test_shards_follow_a_new_authority_without_a_restart(self):
        nodes = first, second = self.node(), self.node()
        folder = self.folder / "cluster"
        made = json.loads(kvctl("--output", "json", "init", folder, "--shards", 2, "--hosts",
                                f"{first.host},{second.host}", "--base-port", 21000).stdout)
        trusted = self.folder / "trusted.crt"
        concatenate(trusted, folder / "ca.crt", self.ca.crt)
        for node in nodes:
            node.config_file = folder / node.id / "node.toml"
            node.write_config = lambda node=node: node.config_file
            crt, key = self.ca.issue(f"{node.id}-shard", "shard")
            node.config_file.write_text(node.config_file.read_text().replace(
                'tls_ca = "ca.crt"', f'tls_ca = "ca.crt"\ntls_cert = "{crt}"\ntls_key = "{key}"'))

        def start(node):
            node.start("--set", f"metrics.listen={node.host}:0", "--set", "engine.memory=128MiB")

        def succeeds(*command):
            return kvctl("--endpoint", made["nodes"][1]["tcp"], "--cacert", trusted, "--token-file",
                         made["token_file"], *command, check=False).returncode == 0
        for node in nodes:
            shutil.copy(trusted, folder / node.id / "ca.crt")
            start(node)
        wait_until(lambda: succeeds("health"), "the cluster has formed")

        successor = Authority(self.folder, "successor")
        concatenate(trusted, successor.crt)
        for node in nodes:
            shutil.copy(trusted, folder / node.id / "ca.crt")
            successor.issue(f"{node.id}-shard", "shard")
            for path, name in zip(self.issue(node, successor), ("server.crt", "server.key")):
                shutil.copy(path, folder / node.id / name)
            self.assertTrue(self.reload(node))
        # Each shard has to connect to the other again for a move.
        wait_until(lambda: succeeds("shard", "move", "--slots", "0-9", "--to", "shard2"),
                   "slots have moved")

        for path, name in zip(successor.issue("other", "other"), ("server.crt", "server.key")):
            shutil.copy(path, folder / second.id / name)
        self.assertTrue(self.reload(second))
        status = kvctl("--endpoint", made["nodes"][0]["tcp"], "--cacert", trusted, "--token-file",
                       made["token_file"], "shard", "status").stdout
        self.assertRegex(status, "shard2: .*correct the certificate")
        self.assertNotIn("replace", status)
        successor.issue("node1-shard", "shard", usage="serverAuth")
        self.assert_refused(first, "is not valid for client authentication")
