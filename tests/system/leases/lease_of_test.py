"""What a client needs to write a key again without changing when it ends."""
import json

from nodes import FieldTest
from secure import SecureFieldTest, bearer, token
from shards import ShardedFieldTest

IDS = [1, 255, 256, 2**63 - 1, -2**63, -1]


def lease_of(node, key):
    reply = node.request("GET", f"/v1/lease-of?key={key}")
    assert reply.status == 200, reply
    return reply.body["lease"]


def attach_keys(node):
    for lease in IDS:
        node.write("POST", "/v1/leases", json.dumps({"ttl": 3600, "id": lease}))
        for key in f"a{lease}", "moved", f"z{lease}":
            node.put(key, lease=lease)


class Standalone(FieldTest):
    def test_the_current_lease_is_found_with_and_without_tracking(self):
        node = self.node().start().wait_ready()
        attach_keys(node)
        for lease in 256, 1:
            self.assertEqual([lease_of(node, f"z{one}") for one in IDS], IDS)
            node.put("moved", lease=lease)
            self.assertEqual(lease_of(node, "moved"), lease)
            node.put("moved")
            self.assertIsNone(lease_of(node, "moved"))
            node.kvctl("track")
        node.write("DELETE", "/v1/leases/1")
        self.assertIsNone(lease_of(node, "a1"))
        self.assertEqual(node.request("GET", "/v1/lease-of").status, 400)

    def test_a_batch_of_kvctl_keeps_the_ttl(self):
        node = self.node().start().wait_ready()
        node.put("k", ttl=3600)
        expiry = node.redis("PEXPIRETIME", "k")
        batch = self.folder / "batch.json"
        batch.write_text('{"ops": [{"op": "put", "key": "k", "value": "new", "keep_ttl": true}]}')
        node.kvctl("batch", batch)
        self.assertEqual((node.get("k"), node.redis("PEXPIRETIME", "k")), ("new", expiry))


class Grants(SecureFieldTest):
    def test_it_needs_read_access_to_the_key(self):
        node = self.secure_node()
        for key, headers, status in (("catalog/1", bearer(token("bob")), 200),
                                     ("other", bearer(token("bob")), 403), ("catalog/1", {}, 401)):
            self.assertEqual(node.request("GET", f"/v1/lease-of?key={key}", None, headers).status,
                             status)


class Raft(FieldTest):
    strategy = "raft"

    def test_every_member_knows_the_latest_lease(self):
        nodes = self.cluster(3)
        attach_keys(nodes[0])
        for lease in IDS:
            nodes[0].put("moved", lease=lease)
            self.assertEqual([lease_of(node, "moved") for node in nodes], [lease] * 3)


class RaftShards(ShardedFieldTest):
    def test_no_key_has_a_lease(self):
        self.shards(1)
        self.nodes[0].put("k")
        self.assertIsNone(lease_of(self.nodes[0], "k"))
