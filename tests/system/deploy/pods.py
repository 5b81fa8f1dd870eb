"""Runs the pods of a StatefulSet without a kubelet.

Each pod has its own network namespace, host name, user and read-only root, with the volumes that
its specification names. /etc/hosts stands in for the cluster's DNS.
"""
import base64
import os
import subprocess

from nodes import BUILD, PATIENCE_S
from requirements import denied

IMAGE = """set -e
for folder in usr bin sbin lib lib64; do mount --bind "/$folder" "$ROOT/$folder"; done
mount --rbind /dev "$ROOT/dev"
mount --rbind /proc "$ROOT/proc"
mount --bind "$BUILD" "$ROOT/opt"
"""


class Network:
    """A network namespace, which lives as long as the test."""

    def __init__(self, test):
        holder = subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                  stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        test.addCleanup(holder.communicate)
        if not holder.stdout.readline():
            raise denied("network namespaces")
        self.pid = holder.pid
        self.enter = ["nsenter", "--target", str(self.pid), "--net"]
        self.ip("link set lo up")

    def ip(self, *lines):
        subprocess.run(self.enter + ["ip", "-batch", "-"], input="\n".join(lines), text=True,
                       check=True, timeout=PATIENCE_S)


class Pod:
    def __init__(self, test, bridge, number, objects):
        """`objects` maps (kind, name) to what the API server has stored."""
        stateful_set = objects["StatefulSet", "kvhost"]
        self.namespace = stateful_set["metadata"]["namespace"]
        self.spec = stateful_set["spec"]["template"]["spec"]
        [self.container] = self.spec["containers"]
        self.name = f"kvhost-{number}"
        self.dns_name = f"{self.name}.{stateful_set['spec']['serviceName']}.{self.namespace}.svc"
        self.address = f"10.47.0.{number + 1}"
        self.process = None
        self.log_file = test.folder / f"{self.name}.log"
        test.addCleanup(self.kill)
        self.network = Network(test)
        bridge.ip(f"link add pod{number} type veth peer name eth0 netns {self.network.pid}",
                  f"link set pod{number} master pods up")
        self.network.ip(f"address add {self.address}/24 dev eth0", "link set eth0 up")
        self.root = test.folder / self.name
        for folder in ("usr", "bin", "sbin", "lib", "lib64", "dev", "proc", "opt", "etc"):
            (self.root / folder).mkdir(parents=True)
        (self.root / "etc/nsswitch.conf").write_text("hosts: files\n")
        self.publish([])
        for mount in self.container["volumeMounts"]:
            self.fill(mount, objects)
        for folder, _, _ in os.walk(self.root):
            os.chmod(folder, os.stat(folder).st_mode | 0o055)

    def publish(self, lines):
        hosts = self.root / "etc/hosts"
        hosts.write_text("\n".join(["127.0.0.1 localhost", *lines, ""]))
        hosts.chmod(0o644)

    def fill(self, mount, objects):
        folder = self.root / mount["mountPath"].lstrip("/")
        folder.mkdir(parents=True)
        group = self.spec["securityContext"]["fsGroup"]
        volume = next((one for one in self.spec["volumes"] if one["name"] == mount["name"]), {})
        if source := volume.get("configMap"):
            files = {name: text.encode()
                     for name, text in objects["ConfigMap", source["name"]]["data"].items()}
        elif source := volume.get("secret"):
            files = {name: base64.b64decode(text)
                     for name, text in objects["Secret", source["secretName"]]["data"].items()}
        else:
            os.chown(folder, 0, group)
            folder.chmod(0o2775)
            return
        # A kubelet links each file into a directory that it can replace atomically.
        (folder / "..data").mkdir()
        for name, content in files.items():
            (folder / name).symlink_to(f"..data/{name}")
            (folder / name).write_bytes(content)
            os.chown(folder / name, 0, group)
            (folder / name).chmod(source["defaultMode"])

    def inside(self, *command):
        """The command line that runs `command` in the container, whose root belongs to root."""
        fields = {"metadata.namespace": self.namespace}
        variables = [one["name"] + "=" + (one.get("value")
                                          or fields[one["valueFrom"]["fieldRef"]["fieldPath"]])
                     for one in self.container["env"]]
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        return [*self.network.enter, "env", f"ROOT={self.root}", f"BUILD={BUILD}",
                "unshare", "--mount", "--uts", "sh", "-c",
                f'{IMAGE}hostname {self.name}\nexec chroot --userspec={user} "$ROOT" "$@"', "sh",
                "env", "--ignore-environment", "PATH=/opt/bin:/usr/bin", *variables, *command]

    def start(self):
        with open(self.log_file, "ab") as log:
            self.process = subprocess.Popen(
                self.inside(*self.container["command"], *self.container["args"]),
                stdout=log, stderr=log)

    def stop(self):
        self.process.terminate()
        return self.process.wait(self.spec["terminationGracePeriodSeconds"])

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait(PATIENCE_S)

    def run(self, *command, stdin=""):
        # As in a container, the pipe belongs to the pod's user, who can thus open /dev/stdin.
        return subprocess.run(self.inside("sh", "-c", 'cat | "$@"', "sh", *command), input=stdin,
                              capture_output=True, text=True, timeout=2 * PATIENCE_S)

    def passes(self, probe):
        """Like a kubelet, it does not verify the certificate."""
        assert self.process.poll() is None, self.log_file.read_text()
        get = self.container[probe]["httpGet"]
        [port] = (one["containerPort"] for one in self.container["ports"]
                  if one["name"] == get["port"])
        url = f"{get['scheme'].lower()}://{self.address}:{port}{get['path']}"
        return self.run("curl", "--fail", "--insecure", url).returncode == 0
