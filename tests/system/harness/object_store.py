"""An S3 server on loopback that checks signatures, and the environment that rclone needs for it."""
import contextlib
import http.client
import json
import os
import socket
import subprocess
import tempfile
from pathlib import Path
from unittest import mock

from nodes import PATIENCE_S, SUBNET, wait_until
from requirements import object_store_program

HOST = f"{SUBNET}.200"
KEY, SECRET = "dummy-key", "dummy-secret"


def isolate(test, program, endpoint):
    """Hides this machine's credentials and remotes from all processes that `test` starts."""
    folder = test.folder
    (folder / "bin").mkdir()
    (folder / "bin/rclone").symlink_to(program)
    (folder / "tmp").mkdir()
    kept = {name: value for name, value in os.environ.items()
            if not name.upper().startswith(("AWS_", "RCLONE_")) and "PROXY" not in name.upper()}
    patch = mock.patch.dict(os.environ, kept | {
        "PATH": f"{folder / 'bin'}:{os.environ['PATH']}", "HOME": str(folder),
        "TMPDIR": str(folder / "tmp"), "RCLONE_CONFIG": str(folder / "rclone.conf"),
        "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_ENDPOINT_URL": endpoint,
        # Debian's rclone would spend half of each start on a table for its terminal interface.
        "TCELL_MINIMIZE": "1", "AWS_EC2_METADATA_DISABLED": "true"}, clear=True)
    patch.start()
    test.addCleanup(patch.stop)
    (folder / "rclone.conf").write_text(
        f"[store]\ntype = s3\nprovider = Other\nendpoint = {endpoint}\nno_check_bucket = true\n"
        f"access_key_id = {KEY}\nsecret_access_key = {SECRET}\n")


def intercept(test, script):
    """Runs `script` before each rclone command. Requires isolate()."""
    path = test.folder / "bin/rclone"
    if path.is_symlink():
        path.rename(path.with_suffix(".real"))
    path.write_text(f'#!/bin/sh\n{script}\nexec {path}.real "$@"\n')
    path.chmod(0o755)


def rclone(*arguments):
    return subprocess.run(["rclone", *map(str, arguments)], check=True, text=True,
                          stdout=subprocess.PIPE, timeout=PATIENCE_S).stdout


def free_ports(count):
    """SeaweedFS also listens on 127.0.0.1, which all tests share."""
    for step in range(100):
        first = 21000 + (os.getpid() + step) % 1000 * 10
        with contextlib.suppress(OSError):
            for port in range(first, first + count):
                socket.create_server(("127.0.0.1", port)).close()
            return range(first, first + count)
    raise AssertionError("no ports are free")


def status_of(port, method, path, body=None):
    with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=PATIENCE_S)) as server:
        server.request(method, path, body)
        return server.getresponse().status


@contextlib.contextmanager
def s3_server():
    """Runs SeaweedFS with the bucket "bucket", and yields its endpoint."""
    weed = object_store_program("weed")
    parts = ("master", "volume", "filer", "s3")
    ports = dict(zip([part + kind for part in parts for kind in (".port", ".port.grpc")],
                     free_ports(8)))
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="kvhost-s3-")))
        # Without the action Admin, an upload cannot create a bucket.
        (folder / "s3.json").write_text(json.dumps({"identities": [{
            "name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}],
            "actions": ["Read", "Write", "List"]}]}))
        options = ports | {
            "dir": folder, "ip": HOST, "ip.bind": HOST, "s3.ip.bind": HOST, "metricsIp": HOST,
            "s3.port.iceberg": 0, "master.telemetry": "false", "master.peers": "none",
            "master.volumeSizeLimitMB": 64, "volume.max": 32, "volume.minFreeSpace": 0,
            "filer.localSocket": folder / "filer.sock", "s3.localSocket": folder / "s3.sock",
            "s3": "true", "s3.config": folder / "s3.json"}
        for part in parts:
            left = Path(f"/tmp/seaweedfs-{part}-grpc-{ports[part + '.port.grpc']}.sock")
            stack.callback(left.unlink, missing_ok=True)
        server = subprocess.Popen(
            [weed, "server", *(f"-{name}={value}" for name, value in options.items())],
            cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env={"HOME": str(folder), "TMPDIR": str(folder)})
        stack.callback(server.wait)
        stack.callback(server.kill)
        wait_until(lambda: status_of(ports["filer.port"], "PUT", "/buckets/bucket/probe",
                                     "x" * 9999) < 300, "SeaweedFS stores a file")
        wait_until(lambda: status_of(ports["s3.port"], "GET", "/") == 403,
                   "SeaweedFS checks signatures")
        yield f"http://{HOST}:{ports['s3.port']}"
