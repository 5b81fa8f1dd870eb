"""Kubernetes keeps its state in a cluster of kvhost, across failovers and a move from etcd."""
import json

from api_server import ApiServer
from etcd_api import ETCD, EtcdFieldTest
from nodes import PATIENCE_S
from programs import Program
from requirements import conda_program


class RaftKubernetes(EtcdFieldTest):  # release check
    strategy = "raft"

    def start_control_plane(self, nodes):
        servers = ",".join(f"http://{node.host}:{ETCD}" for node in nodes)
        self.api = ApiServer(self, f"--etcd-servers={servers}", "--etcd-compaction-interval=3s")
        # The manager exits if it cannot renew its leadership in time.
        self.manager = Program(
            self, conda_program("kube-controller-manager"), f"--kubeconfig={self.api.kubeconfig}",
            "--controllers=deployment,replicaset,garbagecollector,serviceaccount",
            "--secure-port=0", "--leader-elect-lease-duration=10m",
            "--leader-elect-renew-deadline=5m")

    def insist(self, *arguments, text=None):
        """A request may fail during a failover, as it may with etcd."""
        def attempt():
            done = self.api.kubectl(*arguments, check=False, text=text)
            return done.returncode == 0 and done
        return self.api.program.wait_until(attempt, f"kubectl {arguments} succeeds").stdout

    def wait_for(self, **counts):
        def has_counts():
            items = json.loads(self.insist("get", ",".join(counts), "--output=json"))["items"]
            return counts == {kind: sum(item["kind"] == kind for item in items) for kind in counts}
        self.manager.wait_until(has_counts, f"there are {counts}", 3 * PATIENCE_S)

    def test_a_deployment_is_created_scaled_and_deleted(self):
        nodes = self.cluster(3)
        self.start_control_plane(nodes)
        self.insist("create", "namespace", "shop")
        self.wait_for(ServiceAccount=1)
        manifest = self.insist("create", "deployment", "web", "--image=web", "--replicas=3",
                               "--dry-run=client", "--output=json")
        for command, workloads, pods in (("apply -f -", 1, 3),
                                         ("scale deployment/web --replicas=12", 1, 12),
                                         ("delete deployment/web --ignore-not-found", 0, 0)):
            # The command meets the election, and the next kill meets the controllers' writes.
            (lost := self.leader(nodes)).kill()
            self.insist(*command.split(), text=manifest)
            lost.start().wait_ready()
            (lost := self.leader(nodes)).kill()
            self.wait_for(Deployment=workloads, ReplicaSet=workloads, Pod=pods)
            lost.start().wait_ready()
        keys = nodes[0].kvctl("scan", "--keys-only").stdout.split()
        self.assertIn("/registry/leases/kube-system/kube-controller-manager", keys)
        self.assertIn("compact_rev_key", keys)
        self.assertLessEqual({key.split("/")[2] for key in keys if "/shop/web" in key}, {"events"})
        self.check_replicas(nodes)

    def test_the_control_plane_moves_from_etcd_while_it_runs(self):
        nodes = self.members(3, {"replication.options.election_timeout": "3s"})
        server, _ = self.real_etcd(nodes[0].host)
        transports = [node.config["transport"].pop() for node in nodes]
        self.start(nodes)
        self.start_control_plane(nodes[:1])
        for what in ("namespace shop", "deployment web --image=web --replicas=3"):
            manifest = self.insist("create", *what.split(), "--dry-run=client", "--output=json")
            self.insist("apply", "-f", "-", text=manifest)
        self.wait_for(Pod=3)
        uids = ("get", "pods", "--output=jsonpath={.items[*].metadata.uid}")
        before = set(self.insist(*uids).split())

        nodes[0].kvctl("import", "--continue-revisions", self.dump_of_etcd(server))
        for node, transport in zip(nodes, transports):
            node.stop()
            node.config["transport"].append(transport)
            node.start().wait_ready()
        self.insist("scale", "deployment/web", "--replicas=8")
        self.wait_for(Deployment=1, ReplicaSet=1, Pod=8)
        self.assertLess(before, set(self.insist(*uids).split()))
        self.insist("delete", "deployment/web", "--ignore-not-found")
        self.wait_for(Deployment=0, ReplicaSet=0, Pod=0)
