"""A node knows the clients behind its trusted proxies, and no client can forge an address."""
import contextlib
import socket
import struct
import time

from nodes import PATIENCE_S, SUBNET
from secure import HTTP, RESP, Authority, Client, SecureFieldTest, token

PROXY, STRANGER = f"{SUBNET}.100", f"{SUBNET}.101"
SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"
INFO = b"CLIENT INFO\r\nQUIT\r\n"


def text_header(client="203.0.113.7"):
    family = "TCP6" if ":" in client else "TCP4"
    return f"PROXY {family} {client} {client} 4321 80\r\n".encode()


def binary_header(client="203.0.113.7", command=0x21, extensions=b""):
    family = socket.AF_INET6 if ":" in client else socket.AF_INET
    rest = socket.inet_pton(family, client) * 2 + struct.pack(">HH", 4321, 80) + extensions
    protocol = 0x21 if ":" in client else 0x11
    return SIGNATURE + struct.pack(">BBH", command, protocol, len(rest)) + rest


def request(forwarded_for=None, path="/v1/status", more=""):
    header = f"X-Forwarded-For: {forwarded_for}\r\n" if forwarded_for else ""
    return f"GET {path} HTTP/1.1\r\nHost: node\r\n{header}{more}\r\n".encode()


class ProxyFieldTest(SecureFieldTest):
    def proxied(self, config=None, **http_options):
        node = self.node(config)
        for transport in node.config["transport"][1:]:
            transport["options.trusted_proxies"] = [f"{PROXY}/32", "10.0.0.0/8"]
        node.config["transport"][1] |= {f"options.{key}": one for key, one in http_options.items()}
        return node

    @staticmethod
    def exchange(node, port, *pieces, source=PROXY, tls=None):
        """Sends the pieces, of which the last one is encrypted, and returns all that arrives."""
        answer = b""
        with contextlib.ExitStack() as stack, contextlib.suppress(ConnectionError):
            client = stack.enter_context(
                socket.create_connection((node.host, port), PATIENCE_S, (source, 0)))
            client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for piece in pieces[:-1]:
                client.sendall(piece)
                time.sleep(0.005)
            if tls:
                client = stack.enter_context(tls.wrap_socket(client, server_hostname=node.host))
            client.sendall(pieces[-1])
            while piece := client.recv(65536):
                answer += piece
        return answer.decode()


class ProxyProtocol(ProxyFieldTest):
    def test_both_versions_whole_and_in_pieces(self):
        node = self.proxied({"security.allow_insecure": True}).start().wait_ready()
        for header, address in (
                (text_header(), "203.0.113.7:4321"),
                (text_header("2001:db8::1"), "[2001:db8::1]:4321"),
                (binary_header(extensions=b"\x04\x03\x00" + bytes(768)), "203.0.113.7:4321"),
                (binary_header("2001:db8::1"), "[2001:db8::1]:4321"),
                (binary_header("::ffff:203.0.113.7"), "203.0.113.7:4321"),
                (b"PROXY UNKNOWN\r\n", PROXY), (binary_header(command=0x20), PROXY)):
            self.assertIn(f" addr={address}", self.exchange(node, RESP, header + INFO))
            pieces = [header[at:at + 7] for at in range(0, len(header), 7)]
            self.assertIn(f" addr={address}", self.exchange(node, RESP, *pieces, INFO))

    def test_a_header_from_another_address_runs_no_command(self):
        node = self.proxied({"security.allow_insecure": True}).start().wait_ready()
        for header in text_header(), binary_header():
            self.assertRegex(self.exchange(node, RESP, header + INFO, source=STRANGER),
                             r"\A-ERR .*trusted_proxies.*\r\n\Z")
            self.assertNotIn("addr=", self.exchange(node, RESP, text_header() + header + INFO))
        self.assertIn("400", self.exchange(node, HTTP, text_header() + request(), source=STRANGER))
        for transport in "resp", "http":
            node.wait_for_log_match(f"{transport}: .*{STRANGER}.*does not list its address")

    def test_a_bad_header_closes_the_connection(self):
        node = self.proxied({"security.login_timeout": "1s"}).start().wait_ready()
        good = text_header("127.0.0.5")
        for header in (b"", good[:-2] + b"\n", good.replace(b"TCP4", b"TCP6"),
                       good.replace(b"4321", b"65536"), good.replace(b" 80", b"  80"),
                       b"PROXY UNKNOWN " + b"x" * 100 + b"\r\n", binary_header(command=0x31),
                       binary_header(extensions=bytes(5000)), SIGNATURE + b"\x21\x11\0\1x"):
            self.assertEqual(self.exchange(node, RESP, header + INFO), "", header)
        self.assertEqual(self.exchange(node, RESP, b"PROXY TCP4"), "")
        node.wait_for_log("PROXY protocol is missing")
        self.assertIn(" addr=127.0.0.5", self.exchange(node, RESP, good + INFO))

    def test_protected_mode_goes_by_the_client(self):
        node = self.proxied().start().wait_ready()
        self.assertIn("-DENIED", self.exchange(node, RESP, text_header() + INFO))
        for client, status in ("203.0.113.7", 403), ("127.0.0.5", 200):
            answer = self.exchange(node, HTTP, text_header(client),
                                   request("127.0.0.1", more="Connection: close\r\n"))
            self.assertIn(f"HTTP/1.1 {status}", answer)

    def test_the_header_precedes_tls_and_names_the_client_in_the_audit_log(self):
        node = self.secure(self.proxied())
        authority = Authority(self.folder, "ca")
        crt, key = authority.issue("server", "server", f"IP:{node.host}")
        node.config |= {"security.tls.cert": str(crt), "security.tls.key": str(key)}
        node.tls = authority.client()
        node.start().wait_ready()
        answer = self.exchange(node, RESP, binary_header(), b"AUTH wrong\r\nQUIT\r\n", tls=node.tls)
        self.assertIn("WRONGPASS", answer)
        self.audit(node, event="login", peer="203.0.113.7:4321")

    def test_mistakes_in_the_options(self):
        for entry in "proxy.example", "10.0.0.0/33", "10.0.0.0/", "10.0.0.1:80":
            node = self.node()
            node.config["transport"][0]["options.trusted_proxies"] = [entry]
            code, text = self.check_config(node)
            self.assertEqual(code, 78)
            self.assertIn(f'found "{entry}"', text)
        node = self.node()
        node.config["transport"][1]["options.forwarded_for"] = True
        self.assertIn("needs trusted_proxies", self.check_config(node)[1])


class ForwardedFor(ProxyFieldTest):
    def statuses(self, node, *forwarded, source=PROXY):
        requests = b"".join(map(request, forwarded))
        last = request(None, "/v1/health", "Connection: close\r\n")
        answer = self.exchange(node, HTTP, requests + last, source=source)
        return [int(part[:3]) for part in answer.split("HTTP/1.1 ")[1:-1]]

    def test_each_request_has_its_own_client(self):
        node = self.proxied(forwarded_for=True).start().wait_ready()
        cases = {"127.0.0.5": 200, "203.0.113.7": 403, None: 200, "127.0.0.1, 203.0.113.7": 403,
                 f"203.0.113.7, {PROXY}": 403, "203.0.113.7,127.0.0.5": 200,
                 # That client is on the machine of the proxy 10.0.0.1.
                 "127.0.0.1, 10.0.0.1": 403, "[2001:db8::1]:443": 403, "unknown": 400,
                 "[::1]": 200, "127.0.0.1\r\nX-Forwarded-For: 203.0.113.7": 403}
        self.assertEqual(self.statuses(node, *cases), list(cases.values()))
        self.assertEqual(self.statuses(node, "203.0.113.7", source=STRANGER), [200])
        client = self.keep(Client(node.host, HTTP))
        client.socket.sendall(text_header() + request())
        self.assertIn(b" 400 ", client.input.readline())

    def test_the_audit_log_names_the_client(self):
        node = self.secure(self.proxied(forwarded_for=True)).start().wait_ready()
        login = f"Authorization: Bearer {token('nobody')}\r\nConnection: close\r\n"
        self.exchange(node, HTTP, request("192.0.2.1, 203.0.113.7", more=login))
        self.audit(node, event="login", peer="203.0.113.7:0")
