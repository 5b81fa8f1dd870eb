"""Users, certificates and clients for the tests of security."""
import base64
import contextlib
import hashlib
import http.client
import json
import socket
import ssl
import struct
import subprocess

from nodes import PATIENCE_S, FieldTest, Node, Reply, wait_until

HTTP, TCP, RESP, METRICS = 18080, 19090, 16380, 12112
OK, UNAUTHENTICATED, FORBIDDEN = 0, 6, 7

ROLES = [
    {"name": "orders", "grants": [{"prefix": "orders/", "access": "write"},
                                  {"prefix": "catalog/", "access": "read"}]},
    {"name": "watcher", "rights": ["monitor"]},
    {"name": "operator", "rights": ["admin"]},
]
# On a busy machine, the hash of a password takes longer than the default request timeout.
SLOW_LOGINS = {"node.request_timeout": f"{PATIENCE_S}s"}
USERS = {"root": ["root"], "alice": ["orders"], "bob": ["orders"], "mona": ["orders", "watcher"],
         "oscar": ["operator"]}


def token(user):
    return f"kvh_the-secret-of-{user}"


def users_text(users):
    return "version = 1\n" + "".join(
        f'[[user]]\nname = "{name}"\nroles = {json.dumps(roles)}\n'
        f'token_sha256 = "{hashlib.sha256(token(name).encode()).hexdigest()}"\n'
        for name, roles in users.items())


def bearer(secret):
    return {"Authorization": f"Bearer {secret}"}


def basic(user, secret):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{secret}".encode()).decode()}


def openssl(*arguments, stdin=b""):
    return subprocess.run(["openssl", *map(str, arguments)], input=stdin, capture_output=True,
                          check=True, timeout=PATIENCE_S).stdout


class Authority:
    NEW_KEY = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")

    def __init__(self, folder, name, parent=None):
        self.crt, self.key = folder / f"{name}.crt", folder / f"{name}.key"
        signer = ("-CA", parent.crt, "-CAkey", parent.key) if parent else ()
        openssl("req", "-x509", *self.NEW_KEY, "-days", 90, "-subj", f"/CN={name}", *signer,
                "-keyout", self.key, "-out", self.crt)

    def issue(self, stem, name, hosts="", days=60, usage=None):
        """Writes STEM.crt and STEM.key beside the authority, and returns their paths."""
        crt, key = self.crt.with_name(f"{stem}.crt"), self.crt.with_name(f"{stem}.key")
        request = openssl("req", "-new", *self.NEW_KEY, "-subj", f"/CN={name}", "-keyout", key,
                          "-addext", f"subjectAltName={hosts or 'DNS:client'}",
                          *(("-addext", f"extendedKeyUsage={usage}") if usage else ()))
        openssl("x509", "-req", "-days", days, "-CA", self.crt, "-CAkey", self.key,
                "-copy_extensions", "copy", "-out", crt, stdin=request)
        return crt, key

    def redate(self, crt, key, start, end):
        """Signs a certificate again, with dates of the form YYYYMMDDHHMMSSZ."""
        folder = self.crt.parent
        (folder / "index").write_text("")
        (folder / "ca.cnf").write_text(
            f"[ca]\ndefault_ca=own\n[own]\ndatabase={folder}/index\nnew_certs_dir={folder}\n"
            "rand_serial=yes\ndefault_md=sha256\ncopy_extensions=copy\npolicy=names\n"
            "[names]\ncommonName=supplied\n")
        (folder / "request").write_bytes(
            openssl("x509", "-x509toreq", "-in", crt, "-key", key, "-copy_extensions", "copy"))
        crt.write_bytes(openssl("ca", "-batch", "-notext", "-config", folder / "ca.cnf", "-cert",
                                self.crt, "-keyfile", self.key, "-in", folder / "request",
                                "-startdate", start, "-enddate", end))

    def client(self, certificate=None):
        context = ssl.create_default_context(cafile=self.crt)
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        if certificate:
            context.load_cert_chain(*certificate)
        return context


class Client:
    def __init__(self, host, port, tls=None):
        self.socket = socket.create_connection((host, port), PATIENCE_S)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.input = self.socket.makefile("rb")

    def close(self):
        self.input.close()
        self.socket.close()

    def rest(self):
        """Everything up to the end of the connection."""
        with contextlib.suppress(ConnectionResetError):
            return self.input.read()
        return b""


class RedisError(str):
    """An error reply."""


class Redis(Client):
    def __init__(self, host, secret=None, tls=None, port=RESP):
        super().__init__(host, port, tls)
        if secret:
            assert (reply := self("AUTH", secret)) == "OK", reply

    def send(self, *commands):
        data = b""
        for command in commands:
            words = [word if isinstance(word, bytes) else str(word).encode() for word in command]
            data += b"*%d\r\n" % len(words) + b"".join(
                b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
        self.socket.sendall(data)

    def reply(self):
        line = self.input.readline()
        if not line:
            raise ConnectionError("the node closed the connection")
        kind, text = line[:1], line[1:-2].decode("latin-1")
        if kind in b"$=":
            return None if text == "-1" else self.input.read(int(text) + 2)[:-2].decode("latin-1")
        if kind in b"*%~":
            return [self.reply() for _ in range(int(text) * (2 if kind == b"%" else 1))]
        return {b"-": RedisError, b":": int, b"_": lambda _: None}.get(kind, str)(text)

    def pipeline(self, *commands):
        self.send(*commands)
        return [self.reply() for _ in commands]

    def __call__(self, *command):
        return self.pipeline(command)[0]


def counted(text):
    data = text if isinstance(text, bytes) else text.encode()
    return struct.pack("<I", len(data)) + data


class Tcp(Client):
    """A client of the native protocol. `greeting` and each reply are (status code, bytes)."""

    def __init__(self, host, secret=None, tls=None, port=TCP, features=0):
        super().__init__(host, port, tls)
        self.socket.sendall(b"KVHTCP\r\n" + struct.pack("<HHIH", 1, 1, features, 0))
        head = self.input.read(46)
        self.greeting = head[10], self.input.read(struct.unpack("<H", head[44:])[0])
        self.last_id = 0
        if secret:
            assert (reply := self.log_in("", secret))[0] == OK, reply

    def send(self, opcode, payload=b"", space=0):
        self.last_id += 1
        payload = struct.pack("<BI", 0x02, space) + payload
        self.socket.sendall(struct.pack("<IHBBQ", 12 + len(payload), opcode, 1, 0, self.last_id)
                            + payload)

    def reply(self):
        length, _, flags, _, _ = struct.unpack("<IHBBQ", self.input.read(16))
        payload = self.input.read(length - 12)
        return (struct.unpack("<H", payload[:2])[0] if flags & 1 else OK), payload

    def __call__(self, opcode, payload=b"", space=0):
        self.send(opcode, payload, space)
        return self.reply()

    def log_in(self, user, secret):
        return self(0x02, counted(user) + counted(secret))

    def get(self, key, space=0):
        return self(0x10, struct.pack("<I", 1) + counted(key), space)

    @staticmethod
    def range(start, end, reverse=False):
        flags = (1 if end is None else 0) | (2 if reverse else 0)
        return bytes([flags]) + counted(start) + (b"" if end is None else counted(end))


class Http:
    """One keep-alive connection."""

    def __init__(self, host, tls=None, port=HTTP):
        self.connection = (
            http.client.HTTPSConnection(host, port, timeout=PATIENCE_S, context=tls) if tls
            else http.client.HTTPConnection(host, port, timeout=PATIENCE_S))

    def close(self):
        self.connection.close()

    def __call__(self, method, target, headers=None, body=None):
        self.connection.request(method, target, body, headers or {})
        reply = self.connection.getresponse()
        return Reply(reply.status, reply.read().decode("latin-1"), reply.headers)


class SecureFieldTest(FieldTest):
    """Its nodes have the users USERS, the roles ROLES and an audit file."""

    def secure(self, node, users=None, roles=None):
        node.users_file = self.folder / f"{node.id}-users.toml"
        node.users_file.write_text(users_text(users or USERS))
        node.audit_file = self.folder / f"{node.id}-audit.jsonl"
        node.config |= {
            "security.authenticator": [{"plugin": "static", "options.file": str(node.users_file)}],
            "security.role": roles or ROLES,
            "security.audit.file": str(node.audit_file),
        }
        return node

    def secure_node(self, config=None):
        node = self.secure(self.node())
        node.config |= config or {}
        return node.start().wait_ready()

    def keep(self, client):
        self.addCleanup(client.close)
        return client

    reload = staticmethod(Node.reload)

    @staticmethod
    def audit(node, **wanted):
        """Waits for audit events with these members, and returns them."""
        def find():
            lines = node.audit_file.read_text().splitlines(keepends=True)
            events = [json.loads(line) for line in lines if line.endswith("\n")]
            return [event for event in events if wanted.items() <= event.items()]
        return wait_until(find, f"the audit file has {wanted}")

    @staticmethod
    def check_config(node):
        done = subprocess.run([node.build / "bin/kvhost", "--check-config", "--config",
                               node.write_config()], capture_output=True, text=True,
                              timeout=PATIENCE_S)
        return done.returncode, done.stdout + done.stderr
