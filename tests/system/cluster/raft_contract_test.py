"""The raft strategy keeps the contract of etcd's library."""
import json
import select
import socket
import struct
import subprocess

from nodes import FieldTest, overwrite, wait_until
from ports import free_port

KEYS = {f"key{number:03}": f"value {number}" for number in range(300)}


def end_of_records(segment):
    content, offset = segment.read_bytes(), 0
    while field := struct.unpack_from("<Q", content, offset)[0]:
        offset += 8 + (field & (1 << 56) - 1) + (field >> 56 & 7)
    return offset


class RaftLog(FieldTest):
    strategy = "raft"

    def killed_voter(self):
        """Returns a sole voter that has acknowledged KEYS, and its log's last segment."""
        node, = self.cluster(1)
        for key, value in KEYS.items():
            node.put(key, value)
        node.kill()
        return node, sorted(node.data.glob("raft/wal/*.wal"))[-1]

    def check_refuses_to_start(self, node, path):
        node.start()
        wait_until(lambda: not node.is_running() or node.is_ready(), "the start is decided")
        self.assertEqual(node.process.poll(), 65)
        node.wait_for_log(path.name)

    def test_a_lost_sector_is_not_a_torn_tail(self):
        node, segment = self.killed_voter()
        (node.data / "raft/synced").unlink(missing_ok=True)  # the later records must suffice
        overwrite(segment, end_of_records(segment) // 1024 * 512, bytes(512))
        self.check_refuses_to_start(node, segment)

    def test_a_truncated_segment_is_noticed(self):
        node, segment = self.killed_voter()
        segment.write_bytes(segment.read_bytes()[:end_of_records(segment) // 2])
        self.check_refuses_to_start(node, segment)

    def test_a_corrupt_identity_does_not_cost_the_log(self):
        node, _ = self.killed_voter()
        identity = node.data / "raft/member.json"
        identity.write_text(identity.read_text().replace("has_log", "has_lof"))
        self.check_refuses_to_start(node, identity)

    def test_a_missing_identity_does_not_cost_the_log(self):
        node, _ = self.killed_voter()
        identity = node.data / "raft/member.json"
        identity.unlink()
        self.check_refuses_to_start(node, identity)

    def test_a_torn_tail_is_cut_and_leaves_no_copy(self):
        node, segment = self.killed_voter()
        end = end_of_records(segment)
        overwrite(segment, end, struct.pack("<Q", 4000) + b"\x08\x02\x10\x01")
        overwrite(segment, end + 2048, b"x" * 512)
        self.start([node])
        self.assertEqual(node.get_all(), KEYS)
        self.assertEqual(list(node.data.glob("raft/wal/*.broken")), [])


class RaftMembers(FieldTest):
    strategy = "raft"

    def test_the_survivor_of_a_removal_leads_after_a_crash(self):
        nodes = self.cluster(2)
        survivor = self.leader(nodes)
        other, = (node for node in nodes if node is not survivor)
        survivor.put("key")
        survivor.kvctl("cluster", "remove", other.id)
        survivor.kill()
        other.kill()
        self.start([survivor])
        self.assertEqual(survivor.get("key"), "v")

    def test_a_removed_node_remembers_its_removal(self):
        first, _, removed = nodes = self.cluster(3)
        self.make_leader(first, nodes)
        first.put("key")
        first.kvctl("cluster", "remove", removed.id)

        def refuses():
            reply = removed.request("GET", "/v1/kv/key")
            return reply.status == 503 and "was removed" in json.dumps(reply.body)
        wait_until(refuses, "the removed node refuses reads")
        wait_until(lambda: "removed" in (removed.data / "raft/member.json").read_text(),
                   "the removal is recorded")
        for node in nodes:
            node.kill()
        removed.start()
        wait_until(refuses, "it still refuses, with no peer to ask")

    def test_no_cluster_is_formed_beside_an_unlisted_survivor(self):
        founders = self.cluster(2)
        founders[0].put("key")
        survivor = self.joiner(founders).start()
        wait_until(survivor.status, "the joiner runs")
        founders[0].kvctl("cluster", "add", survivor.id, "--address", survivor.peer_address)
        self.assertEqual(survivor.get("key"), "v")
        for node in founders:
            node.kill()
            node.wipe()
        for node in founders:
            node.start()
        for node in founders:
            wait_until(node.status, "the wiped node answers")
            wait_until(lambda: "lost or replaced" in node.log() or node.is_ready(), "it decides")
            self.assertFalse(node.is_ready())

    def test_promote_points_to_recover(self):
        node, = self.cluster(1)
        self.assertIn("kvctl cluster recover",
                      node.kvctl("cluster", "promote", node.id, check=False).stderr)


class RaftNetwork(FieldTest):
    strategy = "raft"

    def test_an_address_without_a_port_is_a_configuration_error(self):
        node, = self.members(1)
        node.config["replication.options.address"] = node.host
        done = subprocess.run([node.build / "bin/kvhost", "--config", node.write_config(),
                               "--check-config"], capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 78)
        self.assertIn("expected HOST:PORT", done.stdout + done.stderr)

    def test_peers_ignore_the_http_proxy(self):
        proxy = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(proxy.close)
        nodes = [self.node(), self.node()]
        for node in nodes:
            # Go exempts loopback addresses and "localhost" from the proxy, but not this spelling.
            node.peer_address = f"Localhost:{free_port()}"
            node.environment |= {"HTTP_PROXY": f"http://127.0.0.1:{proxy.getsockname()[1]}",
                                 "NO_PROXY": "", "no_proxy": ""}
        for node in nodes:
            self.make_member(node, nodes)
            node.config["replication.options.address"] = node.peer_address
            node.config["replication.options.listen"] = node.peer_address.replace(
                "Localhost", "127.0.0.1")
            node.start()

        def is_proxy_used():
            return bool(select.select([proxy], [], [], 0)[0])
        wait_until(lambda: is_proxy_used() or all(node.is_ready() for node in nodes), "they meet")
        self.assertFalse(is_proxy_used())
        nodes[0].put("key")
        self.assertFalse(is_proxy_used())
