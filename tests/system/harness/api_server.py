"""Kubernetes's API server, and kubectl as its administrator in the namespace "shop"."""
import json
import subprocess

from nodes import PATIENCE_S, SUBNET
from programs import Program
from requirements import conda_program
from secure import Authority


class ApiServer:
    def __init__(self, test, *storage_options):
        self.test, folder, host = test, test.folder, f"{SUBNET}.100"
        self.client, url = conda_program("kubectl"), f"https://{host}:16443"
        authority = Authority(folder, "kubernetes")
        crt, key = authority.issue("api", "api", f"IP:{host}")
        (folder / "tokens").write_text("secret,admin,1,system:masters\n")
        self.kubeconfig = folder / "kubeconfig"
        self.kubeconfig.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": url, "certificate-authority": str(authority.crt)}}],
            "users": [{"name": "admin", "user": {"token": "secret"}}],
            "contexts": [{"name": "test", "context": {
                "cluster": "test", "user": "admin", "namespace": "shop"}}]}))
        self.program = Program(
            test, conda_program("kube-apiserver"), *storage_options, f"--bind-address={host}",
            f"--advertise-address={host}", "--endpoint-reconciler-type=none", "--secure-port=16443",
            f"--tls-cert-file={crt}", f"--tls-private-key-file={key}",
            f"--token-auth-file={folder}/tokens", f"--service-account-issuer={url}",
            f"--service-account-key-file={crt}", f"--service-account-signing-key-file={key}",
            "--service-cluster-ip-range=10.96.0.0/24")
        self.program.wait_until(
            lambda: self.kubectl("get", "--raw", "/readyz", check=False).returncode == 0,
            "the API server is ready", 4 * PATIENCE_S)

    def kubectl(self, *arguments, check=True, text=None):
        done = subprocess.run(
            [self.client, f"--kubeconfig={self.kubeconfig}", "--warnings-as-errors",
             f"--cache-dir={self.test.folder}/cache", *map(str, arguments)],
            capture_output=True, text=True, input=text, env={}, timeout=2 * PATIENCE_S)
        self.test.assertTrue(done.returncode == 0 or not check, done.stderr)
        return done
