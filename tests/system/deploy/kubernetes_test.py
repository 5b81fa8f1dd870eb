"""deploy/kubernetes: a real API server accepts the manifests, and their pods form a cluster."""
import json
import os
from pathlib import Path

from api_server import ApiServer
from nodes import SUBNET, FieldTest, kvctl, wait_until
from pods import Network, Pod
from programs import Program
from requirements import denied, program

MANIFESTS = Path(__file__).resolve().parents[3] / "deploy/kubernetes/kvhost.yaml"


class RaftOnKubernetes(FieldTest):  # release check
    def start_etcd(self):
        clients, peers = f"http://{SUBNET}.100:12379", f"http://{SUBNET}.100:12380"
        return clients, Program(
            self, program("etcd"), f"--listen-client-urls={clients}",
            f"--advertise-client-urls={clients}", f"--listen-peer-urls={peers}",
            f"--initial-advertise-peer-urls={peers}", f"--initial-cluster=default={peers}")

    def apply(self):
        """Returns the stored objects by kind and name."""
        url, etcd = self.start_etcd()
        api = ApiServer(self, f"--etcd-servers={url}")
        api.kubectl("create", "namespace", "shop")
        api.kubectl("label", "namespace", "shop", "pod-security.kubernetes.io/warn=restricted")
        kvctl("init", self.folder / "init", "--kubernetes", "shop")
        files = ("-f", self.folder / "init/secret.yaml", "-f", MANIFESTS)
        api.kubectl("apply", "--validate=strict", *files)
        for right, wrong in (("livenessProbe", "lifenessProbe"),
                             ("runAsNonRoot: true", "runAsNonRoot: false")):
            done = api.kubectl("apply", "--validate=strict", "--dry-run=server", "-f", "-",
                               text=MANIFESTS.read_text().replace(right, wrong), check=False)
            self.assertNotEqual(done.returncode, 0, wrong)
        items = json.loads(api.kubectl("get", *files, "--output=json").stdout)["items"]
        api.program.kill()
        etcd.kill()
        return {(item["kind"], item["metadata"]["name"]): item for item in items}

    def test_the_stored_pods_form_a_cluster_and_survive_a_rolling_update(self):
        objects = self.apply()
        labels = objects["StatefulSet", "kvhost"]["spec"]["template"]["metadata"]["labels"]
        self.assertEqual([objects["Service", "kvhost"]["spec"]["selector"],
                          objects["Service", "kvhost-peers"]["spec"]["selector"],
                          objects["PodDisruptionBudget", "kvhost"]["spec"]["selector"]],
                         [labels, labels, {"matchLabels": labels}])
        if os.geteuid() != 0:
            raise denied("namespaces")
        bridge = Network(self)
        bridge.ip("link add pods type bridge", "link set pods up")
        pods = [Pod(self, bridge, number, objects)
                for number in range(objects["StatefulSet", "kvhost"]["spec"]["replicas"])]
        try:
            self.run_pods(pods)
        finally:
            for pod in pods:
                pod.kill()
                print(pod.log_file.read_text()[-3000:] if pod.process else "")

    def run_pods(self, pods):
        # A pod can start before the DNS has any of the names.
        first = pods[0]
        first.start()
        wait_until(lambda: first.passes("startupProbe"), "the first pod has started")
        self.assertEqual((first.passes("livenessProbe"), first.passes("readinessProbe")),
                         (True, False))
        for pod in pods:
            pod.publish([f"{one.address} {one.dns_name}" for one in pods]
                        + [f"{pods[1].address} kvhost.shop.svc"])
        for pod in pods[1:]:
            pod.start()
        for pod in pods:
            wait_until(lambda: pod.passes("readinessProbe"), f"{pod.name} is ready")
        token = (self.folder / "init/root.token").read_text().strip()

        def client(host, *arguments):
            return first.run("env", f"KVCTL_TOKEN={token}", "kvctl", "--endpoint", f"{host}:9090",
                             "--cacert", "/etc/kvhost-secret/ca.crt", *arguments)
        wait_until(lambda: client("kvhost.shop.svc", "put", "k", "kept").returncode == 0,
                   "the service accepts a write")

        first.container["args"] = [word.replace("=new", "=existing")
                                   for word in first.container["args"]]
        for pod in reversed(pods):
            self.assertEqual(pod.stop(), 0)
            pod.start()
            wait_until(lambda: pod.passes("readinessProbe"), f"{pod.name} is ready again")
            wait_until(lambda: client(pod.dns_name, "get", "k").stdout.strip() == "kept",
                       f"{pod.name} has the key")

        def findings():
            report = client("localhost", "doctor", "--output", "json").stdout
            return json.loads(report or "{}").get("findings", [])
        wait_until(lambda: {one["check"] for one in findings() if one["examined"]
                            and not one["remedy"]} >= {"peers", "kvhost-1", "kvhost-2"},
                   "doctor has examined all members")
        self.assertEqual([one for one in findings() if one["remedy"]], [])
