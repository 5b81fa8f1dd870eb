"""A replica must stop at a batch whose format it does not know, and never skip it."""
import ctypes
import struct

from nodes import FieldTest, overwrite

# A write batch of version 1 with one operation, a put in space 0, and no conditions.
BATCH = struct.pack("<BIIBB", 1, 1, 0, 1, 0) + b"\x06future"
NEWER_BATCH = b"\x09" + BATCH[1:]


def crc32c(data, crc):
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
    return crc ^ 0xFFFFFFFF


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def after_varint(data, at):
    return at + 1 if data[at] < 128 else after_varint(data, at + 1)


class UnknownBatch:
    def test_the_node_stops(self):
        node, = self.cluster(1)
        reply = node.request("PUT", "/future", '{"value": "v"}')
        self.assertEqual(reply.status, 200)
        node.kill()
        self.rewrite_log(node)
        self.assertEqual(node.start().exit_code(), 65)
        node.wait_for_log("upgrade this node")


class Raft(UnknownBatch, FieldTest):
    strategy = "raft"

    def rewrite_log(self, node):
        path, = node.data.glob("raft/wal/*.wal")
        old, new, at, crc = path.read_bytes(), b"", 0, 0
        self.assertIn(BATCH, old)
        while field := struct.unpack_from("<Q", old, at)[0]:
            size = field & (1 << 56) - 1
            record = old[at + 8:at + 8 + size].replace(BATCH, NEWER_BATCH)
            at += 8 + size + -size % 8
            # The fields of a record are its type, the running checksum, and the data.
            data = record[after_varint(record, 3):]
            crc = crc32c(data and data[after_varint(data, 1):], crc)
            record = record[:3] + varint(crc) + data
            padding = -len(record) % 8
            new += struct.pack("<Q", len(record) | (padding and 128 | padding) << 56)
            new += record + bytes(padding)
        overwrite(path, 0, new + bytes(64))


class LeaderFollower(UnknownBatch, FieldTest):
    strategy = "leader-follower"

    def rewrite_log(self, node):
        xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits_withSeed
        xxh3.argtypes = [ctypes.c_char_p, ctypes.c_size_t, ctypes.c_uint64]
        xxh3.restype = ctypes.c_uint64
        path, = (path for path in node.data.glob("journals/*/0*.log") if BATCH in path.read_bytes())
        old, at = path.read_bytes(), 4096
        incarnation, = struct.unpack_from("<Q", old, 24)
        while BATCH not in (
                body := old[at + 8:at + 24 + struct.unpack_from("<I", old, at + 12)[0]]):
            at += 8 + len(body) + -len(body) % 8
        body = body.replace(BATCH, NEWER_BATCH)
        overwrite(path, at, struct.pack("<Q", xxh3(body, len(body), incarnation ^ at)) + body)
