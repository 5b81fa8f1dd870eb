"""What the tests of encryption at rest share."""
import base64
import hashlib
import hmac
import os

from nodes import find, wait_until

PLAINTEXT = "plaintext"
# Every key and value of a test contains it.
SECRET = "Zq7secretXw"


class Key:
    def __init__(self):
        secret = os.urandom(32)
        self.line = base64.b64encode(secret).decode()
        self.id = hmac.digest(secret, b"kvhost id", hashlib.sha256)[:8].hex()


def with_keys(node, *keys, enabled=True):
    """Rewrites the node's key file. Without keys, it removes the section."""
    node.config = {name: value for name, value in node.config.items()
                   if not name.startswith("encryption.")}
    if keys:
        path = node.config_file.with_suffix(".keys")
        path.touch(0o600)
        path.write_text("".join(key.line + "\n" for key in keys))
        node.config |= {"encryption.plugin": "key-file", "encryption.options.path": str(path),
                        "encryption.enabled": enabled}
    node.write_config()
    return node


def use_keys(nodes, *keys, enabled=True):
    for node in nodes:
        assert with_keys(node, *keys, enabled=enabled).reload(), f"{node.id} rejects its keys"


def summary(node):
    return node.status().get("encryption") or {}


def wait_for_only(nodes, key_id):
    for node in nodes:
        wait_until(lambda: summary(node).get("needed_keys") == [key_id],
                   f"{node.id} needs only {key_id}")


def secrets(count, first=0):
    return {f"{SECRET}{number:05}": f"{SECRET}{number}" + os.urandom(20).hex()
            for number in range(first, first + count)}


def contents(root):
    """The bytes of each file below `root`. A running node may delete some meanwhile."""
    for path in find(root, "*"):
        try:
            yield path, path.read_bytes()
        except (FileNotFoundError, IsADirectoryError):
            continue


def files_with(root, wanted):
    return [path for path, data in contents(root) if wanted in data]


def fingerprint(root):
    return {path: hashlib.sha256(data).digest() for path, data in contents(root)}
