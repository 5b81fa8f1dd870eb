"""Forming a leader-follower cluster, and changing its members while some of them are down."""
import subprocess

from nodes import PATIENCE_S, FieldTest, wait_until

VALUES = {f"key{number}": "v" for number in range(50)}


def obstacle(node):
    return node.status()["replication"]["status"].get("obstacle", "")


class Formation(FieldTest):
    strategy = "leader-follower"

    def test_empty_nodes_form_no_cluster_beside_the_survivor(self):
        nodes = self.cluster(5)
        nodes[0].put_all(VALUES)
        survivor = nodes[4]
        self.assertEqual(survivor.get_all(), VALUES)
        for node in nodes[:4]:
            node.kill()
            node.wipe()
        for node in reversed(nodes[:4]):
            node.start()
        wait_until(lambda: "does not form" in nodes[0].log() or nodes[0].is_ready(),
                   "node1 has decided")
        nodes[0].wait_for_log("node5 holds the data of an existing cluster")
        survivor.kvctl("cluster", "promote", survivor.id, "--force")
        for node in nodes:
            self.assertEqual(node.wait_ready().get_all(), VALUES)

    def test_a_cluster_forms_without_a_node_that_is_down(self):
        nodes = self.members(5)
        self.start(nodes[:4])[0].put("key")
        self.assertEqual(nodes[4].start().wait_ready().get("key"), "v")

    def test_check_config_reports_contradictions(self):
        node, peer = self.members(2)
        sound = dict(node.config)
        for expected, options in {
            "retain_log_max": {"retain_log": "8MiB", "retain_log_max": "2MiB"},
            "peer_timeout": {"heartbeat": "3s"},
            "also the address": {"peers": [{"id": peer.id, "address": node.peer_address}]},
            "port cannot be 0": {"peers": [{"id": peer.id, "address": f"{peer.host}:0"}]},
            "tls_ca": dict.fromkeys(("tls_ca", "tls_cert", "tls_key"), str(node.config_file)),
        }.items():
            with self.subTest(expected):
                node.config = sound | {f"replication.options.{name}": value
                                       for name, value in options.items()}
                done = subprocess.run(
                    [node.build / "bin/kvhost", "--check-config", "--config", node.write_config()],
                    text=True, capture_output=True, timeout=PATIENCE_S)
                self.assertEqual(done.returncode, 78)
                self.assertIn(expected, done.stdout + done.stderr)


class Status(FieldTest):
    strategy = "leader-follower"

    def test_it_includes_an_acknowledged_write(self):
        leader = self.leader(self.cluster(3))
        for _ in range(10):
            leader.put("k")
            applied = leader.status()["replication"]["applied_index"]
            status = leader.status()["replication"]["status"]
            self.assertGreaterEqual(min(status["commit_index"], status["last_index"]), applied)


class Removal(FieldTest):
    strategy = "leader-follower"

    def check_stops_serving(self, node):
        wait_until(lambda: "not a member" in obstacle(node), f"{node.id} knows of its removal")
        self.assertFalse(node.is_ready())
        self.assertEqual(node.request("GET", "/v1/kv/key").status, 503)

    def test_a_running_node_stops_serving(self):
        leader, _, removed = self.cluster(3)
        removed.put("key")
        leader.kvctl("cluster", "remove", removed.id)
        self.check_stops_serving(removed)
        self.assertEqual(removed.request("PUT", "/v1/kv/key", '{"value":"w"}').status, 503)

    def test_a_node_that_was_down_stops_serving_for_good(self):
        nodes = self.cluster(3)
        self.make_leader(nodes[0], nodes)
        nodes[2].put("key")
        nodes[2].kill()
        nodes[0].kvctl("cluster", "remove", nodes[2].id)
        self.check_stops_serving(nodes[2].start())
        for node in nodes:
            node.kill()
        self.check_stops_serving(nodes[2].start())

    def test_the_survivor_of_two_leads_after_a_crash(self):
        leader, other = self.cluster(2)
        leader.put("key")
        leader.kvctl("cluster", "remove", other.id)
        other.kill()
        leader.kill()
        self.assertEqual(leader.start().wait_ready().get("key"), "v")
        refused = leader.kvctl("cluster", "add", other.id, "--address", other.host, check=False)
        self.assertIn("expected HOST:PORT", refused.stderr)


class UnknownLeader(FieldTest):
    strategy = "leader-follower"

    def check_catches_up(self, prepare):
        nodes = [prepare(node) for node in self.members(3)]
        self.start(nodes)
        nodes[2].kill()
        joiner = prepare(self.joiner(nodes)).start()
        nodes[0].kvctl("cluster", "add", joiner.id, "--address", joiner.peer_address)
        self.make_leader(joiner, nodes + [joiner])
        joiner.put_all(VALUES)
        self.assertEqual(nodes[2].start().wait_ready().get_all(), VALUES)

    def test_without_tls(self):
        self.check_catches_up(lambda node: node)

    def test_with_tls(self):
        def issue(name, *signer):
            subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                            "ec_paramgen_curve:prime256v1", "-nodes", "-subj", f"/CN={name}",
                            "-keyout", f"{name}.key", "-out", f"{name}.crt", *signer],
                           cwd=self.folder, check=True, capture_output=True, timeout=PATIENCE_S)

        def prepare(node):
            issue(node.id, "-CA", "ca.crt", "-CAkey", "ca.key")
            files = {"tls_ca": "ca.crt", "tls_cert": f"{node.id}.crt", "tls_key": f"{node.id}.key"}
            node.config |= {f"replication.options.{option}": str(self.folder / name)
                            for option, name in files.items()}
            return node
        issue("ca")
        self.check_catches_up(prepare)
