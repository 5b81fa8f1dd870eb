"""deploy/kubernetes: a real API server accepts the manifests, and their pods form a cluster."""
import json
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from api_server import ApiServer
from nodes import SUBNET, FieldTest, kvctl, wait_until
from pods import Network, Pod
from programs import Program
from requirements import denied, program

MANIFESTS = Path(__file__).resolve().parents[3] / "deploy/kubernetes/kvhost.yaml"
REMOTE = ":local:/var/lib/kvhost/far"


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
        for _ in range(2):
            kvctl("init", self.folder / "init", "--kubernetes", "shop", "--add-node")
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

    def test_the_stored_pods_form_a_cluster_and_follow_the_procedures_of_the_manual(self):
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
        replicas = objects["StatefulSet", "kvhost"]["spec"]["replicas"]
        every_pod = [Pod(self, bridge, number, objects) for number in range(replicas + 2)]
        pods = every_pod[:replicas]
        try:
            self.run_pods(pods, every_pod)
            self.form_by_command(pods)
            self.in_pod(pods[0], "backup", "create", REMOTE, "--name", "monday")
            self.in_pod(pods[0], "put", "k", "later")
            self.replace_a_lost_volume(pods)
            self.restore_a_backup(pods)
            for pod in every_pod[replicas:]:
                pods.append(pod)
                self.add_the_last_pod(pods)
        finally:
            for pod in pods:
                pod.kill()
                print(pod.log_file.read_text()[-3000:] if pod.process else "")

    def run_pods(self, pods, every_pod):
        # A pod can start before the DNS has any of the names.
        first = pods[0]
        first.start()
        wait_until(lambda: first.passes("startupProbe"), "the first pod has started")
        self.assertEqual((first.passes("livenessProbe"), first.passes("readinessProbe")),
                         (True, False))
        # Go caches /etc/hosts for 5 s, so the pods that are added later get their names now.
        for pod in every_pod:
            pod.publish([f"{one.address} {one.dns_name}" for one in every_pod]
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

    def in_pod(self, pod, *arguments):
        done = pod.run("kvctl", "--token-file", "/dev/stdin", *arguments,
                       stdin=(self.folder / "init/root.token").read_text())
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.strip()

    def check_all_have(self, pods, value):
        for pod in pods:
            wait_until(lambda: pod.passes("readinessProbe"), f"{pod.name} is ready")
            self.assertEqual(self.in_pod(pod, "get", "k"), value)
        self.in_pod(pods[0], "cluster", "check")

    @staticmethod
    def edit_config(pods, old, new):
        text = (pods[0].root / "etc/kvhost/node.toml").read_text().replace(old, new)
        for pod in pods:
            (pod.root / "etc/kvhost/node.toml").write_text(text)

    def form_by_command(self, pods):
        for pod in pods:
            pod.stop()
            shutil.rmtree(pod.root / "var/lib/kvhost/data")
        for pod in pods:
            pod.start()
            wait_until(lambda: pod.passes("startupProbe"), f"{pod.name} runs")
        self.assertIn("Formed the cluster", self.in_pod(pods[0], "cluster", "form"))
        self.in_pod(pods[0], "put", "k", "kept")
        self.check_all_have(pods, "kept")

    def replace_a_lost_volume(self, pods):
        lost = pods[2]
        lost.stop()
        shutil.rmtree(lost.root / "var/lib/kvhost/data")
        lost.start()
        with ThreadPoolExecutor() as pool:
            command = pool.submit(self.in_pod, pods[0], "cluster", "replace", lost.name,
                                  "--address", f"{lost.dns_name}:10001")

            def restart_until_replaced():
                if lost.process.poll() is not None:
                    lost.start()
                return command.done()
            wait_until(restart_until_replaced, "the command has ended")
            command.result()
        self.check_all_have(pods, "later")

    def restore_a_backup(self, pods):
        self.in_pod(pods[0], "cluster", "restore", f"{REMOTE}/monday", "/var/lib/kvhost/restored")
        self.edit_config(pods, "/var/lib/kvhost/data", "/var/lib/kvhost/restored")
        for pod in pods:
            pod.stop()
        for pod in pods:
            pod.start()
        self.check_all_have(pods, "kept")

    def add_the_last_pod(self, pods):
        new = pods[-1]
        address = f"{new.dns_name}:10001"
        self.edit_config(pods, "peers = [",
                         f'peers = [{{ id = "{new.name}", address = "{address}" }},')
        new.start()
        wait_until(lambda: new.passes("startupProbe"), "the new pod runs")
        self.in_pod(pods[0], "cluster", "add", new.name, "--address", address)
        self.check_all_have(pods, "kept")
