"""Probes, streams and the list of members, without a quorum, on a full disk and under TLS."""
import re
import subprocess

from disk.full_disk_test import SMALL, SmallDisks, fill, has_alarm
from etcd_api import ETCD, EtcdFieldTest
from nodes import PATIENCE_S, wait_until
from requirements import program
from secure import Authority

NO_LEADER = ("UNAVAILABLE", "etcdserver: no leader")


def probe(node, path):
    return node.request("GET", path, port=ETCD)


class ProbeFieldTest(EtcdFieldTest):
    def assert_statuses(self, node, expected):
        self.assertEqual({path: probe(node, path).status for path in expected}, expected)


class LostQuorum:
    def test_live_members_and_their_watches_stay(self):
        first, *others = nodes = self.cluster(3)
        client, impatient = self.client(first), self.client(first, hasleader="true")
        wait_until(lambda: client.serves("Put", key=b"k"), "a write succeeds")
        watch = self.stream(client)
        watch.watch(key=b"later")
        streams = [self.stream(impatient, method) for method in ("Watch", "LeaseKeepAlive")]
        for node in others:
            node.kill()
        for stream in streams:
            self.assert_fails(*NO_LEADER, stream.next)
        # The store has ended its own watches when this request returns.
        first.request("GET", "/v1/watch")
        self.assert_statuses(first, {
            "/health": 503, "/health?serializable=false": 503, "/health?exclude=NOSPACE": 503,
            "/health?exclude=NOSPACE&serializable=true": 200, "/livez": 200, "/readyz": 503,
            "/livez/serializable_read": 200, "/readyz/linearizable_read": 503,
            "/readyz/data_corruption": 200, "/readyz?exclude=linearizable_read": 200,
            "/readyz?exclude=linearizable": 503, "/livez/linearizable_read": 404, "/readyzz": 404})
        self.assertIn(b"\n[-]linearizable_read failed: ", probe(first, "/readyz").body)
        self.assertEqual(probe(first, "/livez?verbose").body, b"[+]serializable_read ok\nok\n")
        self.assertEqual(client.HealthCheck().status, 1)
        self.assertEqual(len(watch.until_progress()), 1)

        self.start(others)
        for number, node in enumerate(nodes):
            node.put("later", str(number))
        self.assertEqual([event.kv.value for event in watch.events(3)], [b"0", b"1", b"2"])


class RaftQuorum(LostQuorum, ProbeFieldTest):
    strategy = "raft"


class LeaderFollowerQuorum(LostQuorum, ProbeFieldTest):
    strategy = "leader-follower"


class FullDisk(SmallDisks, ProbeFieldTest):
    def test_the_alarm_can_be_excluded(self):
        node, = self.start(self.mount([self.node(SMALL)]))
        self.wait_healthy(node)
        fill(node)
        self.assertTrue(has_alarm(node))
        self.assertEqual(probe(node, "/health").body["reason"], "ALARM NOSPACE")
        self.assert_statuses(node, {
            "/health?serializable=true": 503, "/health?exclude=CORRUPT": 503,
            "/health?exclude=CORRUPT&exclude=NOSPACE": 200, "/readyz": 200, "/livez": 200})


class Discovery(EtcdFieldTest):
    strategy = "leader-follower"

    def test_members_advertise_their_names(self):
        nodes = self.members(2)
        for node in nodes:
            node.config["transport"][-1]["options"]["advertise"] = f"{node.id}.example:2379"
        expected = {node.id: [f"http://{node.id}.example:2379"] for node in nodes}
        for client in map(self.client, self.start(nodes)):
            wait_until(lambda: expected == {one.name: one.clientURLs
                                            for one in client.MemberList().members}, "it lists all")

    def test_an_address_that_nobody_can_reach_is_refused(self):
        for wrong in ("https://db:2379", "db", "0.0.0.0:2379", ":2379", "db:0", "a:1,b:2"):
            node = self.node(advertise=wrong).start()
            self.assertEqual(node.exit_code(), 78)
            node.wait_for_log("advertise: expected one HOST:PORT")

    def test_the_certificate_needs_only_the_name(self):
        authority = Authority(self.folder, "ca")
        crt, key = authority.issue("server", "server", "DNS:localhost")
        node = self.node({"security.tls.cert": str(crt), "security.tls.key": str(key)},
                         listen="localhost:0").start()
        port = wait_until(lambda: re.search(r"etcd listens on .*:(\d+)\n", node.log()),
                          "it listens")
        done = subprocess.run(
            [program("etcdctl"), f"--endpoints=https://localhost:{port[1]}", "--dial-timeout=20s",
             "--command-timeout=20s", f"--cacert={authority.crt}", "endpoint", "status",
             "--cluster"], env={}, text=True, capture_output=True, timeout=2 * PATIENCE_S)
        self.assertIn(f"https://localhost:{port[1]},", done.stdout, done.stderr)
