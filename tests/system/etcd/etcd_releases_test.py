"""The newest releases of kubeadm, etcdctl and nghttp2 work with the transport."""
import json
from pathlib import Path

from etcd_api import ETCD, EtcdFieldTest
from programs import Program
from requirements import conda_program


class Version(EtcdFieldTest):
    def test_the_option_changes_every_report(self):
        node, etcd = self.serve(reported_version="3.6.1")
        self.assertEqual(etcd.Status().version, "3.6.1")
        self.assertEqual(node.request("GET", "/version", port=ETCD).body,
                         {"etcdserver": "3.6.1", "etcdcluster": "3.6.0"})
        wrong = self.node(reported_version="v3.6").start()
        self.assertEqual(wrong.exit_code(), 78)


class Kubeadm(EtcdFieldTest):  # release check
    def preflight(self, node):
        config = self.folder / "kubeadm.json"
        config.write_text(json.dumps({
            "apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "InitConfiguration",
            "localAPIEndpoint": {"advertiseAddress": "192.0.2.1"}}) + "\n---\n" + json.dumps({
                "apiVersion": "kubeadm.k8s.io/v1beta4", "kind": "ClusterConfiguration",
                "kubernetesVersion": "v1.34.0",
                "etcd": {"external": {"endpoints": [f"http://{node.host}:{ETCD}"]}}}))
        # The other checks concern this machine, and only warn.
        return Program(self, conda_program("kubeadm"), "init", "phase", "preflight", "--dry-run",
                       "--ignore-preflight-errors=all", "--config", config,
                       KUBEADM_INIT_DRYRUN_DIR=self.folder).finish()

    def test_preflight_accepts_the_version(self):
        self.assertNotIn("ExternalEtcdVersion", self.preflight(self.serve()[0]))
        older, _ = self.serve(reported_version="3.5.13")
        self.assertIn("ExternalEtcdVersion", self.preflight(older))


class RaftStatus(EtcdFieldTest):
    strategy = "raft"

    def test_a_member_without_data_has_a_size_that_etcdctl_can_divide_by(self):
        node = self.members(3, {"replication.options.bootstrap": "existing"})[0].start()
        status = self.client(node).Status()
        self.assertEqual((status.leader, status.dbSize, status.dbSizeInUse), (0, 4096, 4096))


class Nghttp2(EtcdFieldTest):  # release check
    def test_refused_puts_leave_the_connection_open(self):
        library = Path(conda_program("kubeadm")).parents[1] / "lib/libnghttp2.so.14"
        (self.folder / library.name).symlink_to(library.resolve(strict=True))
        node = self.node(max_request_size="64KiB")
        node.environment["LD_LIBRARY_PATH"] = str(self.folder)
        etcd = self.client(node.start().wait_ready())
        self.assertIn(str(library.resolve()), Path(f"/proc/{node.process.pid}/maps").read_text())
        watch = self.stream(etcd, "Watch")
        watch.watch(key=b"k")
        for _ in range(20):
            puts = [etcd.start("Put", key=b"large", value=bytes(250_000)) for _ in range(50)]
            self.assertTrue(all("too large" in put.exception().details() for put in puts))
        etcd.Put(key=b"k")
        self.assertEqual(len(watch.events(1)), 1)
