"""Errors carry their facts as fields over HTTP and TCP, and released clients get what they did."""
import struct

from nodes import FieldTest, wait_until
from secure import UNAUTHENTICATED, SecureFieldTest, Tcp, bearer, counted
from shards import RELAYED_TCP, ShardedFieldTest, key_in, slot_of

ERROR_DETAILS, NOT_LEADER, WRONG_SHARD = 2, 17, 39


def tcp_error(node, features):
    """Reads a key, and returns the code, the message and the details of the error."""
    client = Tcp(node.host, features=features)
    code, payload = client(0x10, struct.pack("<I", 1) + counted(key_in(16000, 16383)))
    client.close()
    end = 4 + struct.unpack_from("<H", payload, 2)[0]
    message, rest = payload[4:end].decode(), payload[end + 12:]
    details = {}
    while rest:
        name, rest = rest[1:1 + rest[0]], rest[1 + rest[0]:]
        end = 2 + struct.unpack_from("<H", rest)[0]
        details[name.decode()], rest = rest[2:end].decode(), rest[end:]
    return code, message, details


class Logins(SecureFieldTest):
    def test_the_reason_tells_a_missing_login_from_a_wrong_one(self):
        node = self.secure_node()
        self.assertEqual(node.request("GET", "/k").body["details"], {"reason": "login-required"})
        self.assertEqual(node.request("GET", "/k", headers=bearer("wrong")).body["details"],
                         {"reason": "wrong-credentials"})
        sentence = "this node requires a login"
        self.assertEqual(tcp_error(node, ERROR_DETAILS),
                         (UNAUTHENTICATED, sentence, {"reason": "login-required"}))
        self.assertEqual(tcp_error(node, 0), (UNAUTHENTICATED, sentence, {}))
        self.assertIn("--token-file", node.kvctl("get", "k", check=False).stderr)

    def test_a_key_in_a_message_does_not_choose_the_advice(self):
        node = self.node().start().wait_ready()
        self.assertNotIn("details", node.request("GET", "/absent").body)
        failure = node.kvctl("get", "this node requires a login", check=False)
        self.assertIn("requires a login", failure.stderr)
        self.assertNotIn("--token-file", failure.stderr)


class RaftShards(ShardedFieldTest):
    def test_a_redirect_names_the_owner(self):
        first, second = self.shards()
        key = key_in(16000, 16383)
        reply = wait_until(lambda: (reply := first.request("GET", f"/{key}")).status == 307
                           and reply, "the first shard knows the owner")
        addresses = {"http": f"{second.host}:18080", "resp": f"{second.host}:16380",
                     "tcp": f"{second.host}:{RELAYED_TCP}"}
        details = {"slot": str(slot_of(key)), "shard": "shard2"} | {
            f"address.{name}": address for name, address in addresses.items()}
        sentence = f"slot {slot_of(key)} belongs to shard2 at " + " ".join(
            f"{name}={address}" for name, address in addresses.items())
        self.assertEqual((reply.body["detail"], reply.body["details"]), (sentence, details))
        self.assertEqual(tcp_error(first, ERROR_DETAILS), (WRONG_SHARD, sentence, details))
        self.assertEqual(tcp_error(first, 0), (WRONG_SHARD, sentence, {}))


class Followers:
    def test_a_follower_names_the_leader(self):
        nodes = self.members(3, {"replication.options.forward": False})
        for node in nodes:
            node.start()

        def leader_in_details():
            leader = self.leader(nodes)
            follower = next(node for node in nodes if node is not leader)
            expected = {"leader": f"http://{leader.host}:18080"}
            code, _, details = tcp_error(follower, ERROR_DETAILS)
            reply = follower.request("PUT", "/k", '{"value": "v"}')
            return ((code, details) == (NOT_LEADER, expected) and reply.status == 307
                    and reply.body["details"] == expected)
        wait_until(leader_in_details, "a follower names the leader in the details")


class Raft(Followers, FieldTest):
    strategy = "raft"


class LeaderFollower(Followers, FieldTest):
    strategy = "leader-follower"

    def test_a_lost_quorum_is_a_field_and_an_exit_code(self):
        leader, *followers = self.cluster(3)
        self.assertIs(leader.status()["replication"]["status"]["lacks_quorum"], False)
        for node in followers:
            node.kill()
        wait_until(lambda: leader.status()["replication"]["status"]["lacks_quorum"],
                   "the leader has lost its quorum")
        self.assertEqual(leader.kvctl("cluster", "status", check=False).returncode, 7)
