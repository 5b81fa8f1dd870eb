"""Patroni keeps its leader lock in a cluster of kvhost, and fails a PostgreSQL over."""
import contextlib
import json
import os
import signal
import subprocess

from etcd_api import ETCD, EtcdFieldTest
from nodes import PATIENCE_S, SUBNET, Node, wait_until
from programs import Program
from requirements import TOOLS, denied, unpacked

LEADER = "/service/shop/leader"
# PostgreSQL refuses to run as root.
UNPRIVILEGED = ["unshare", "--user", "--map-user=65534", "--map-group=65534"] * (os.geteuid() == 0)


class Database:
    """Patroni with its PostgreSQL."""

    def __init__(self, test, number, nodes):
        self.name, self.host = f"pg{number}", f"{SUBNET}.{100 + number}"
        self.bin = max(unpacked("usr/lib/postgresql").glob("*/bin"))
        self.data, config = test.folder / self.name, test.folder / f"{self.name}.yaml"
        config.write_text(json.dumps({
            "scope": "shop", "name": self.name, "watchdog": {"mode": "off"},
            "restapi": {"listen": f"{self.host}:18008", "connect_address": f"{self.host}:18008"},
            "etcd3": {"hosts": [f"{node.host}:{ETCD}" for node in nodes]},
            "bootstrap": {"dcs": {"ttl": 600, "loop_wait": 1, "retry_timeout": 60},
                          "initdb": ["no-sync", {"locale": "C"}, {"wal-segsize": "1"}]},
            "postgresql": {
                "listen": f"{self.host}:15432", "connect_address": f"{self.host}:15432",
                "data_dir": str(self.data), "bin_dir": str(self.bin),
                "pgpass": f"{self.data}.pgpass", "basebackup": [{"checkpoint": "fast"}],
                "pg_hba": [f"host {name} all 127.0.0.0/8 trust" for name in ("all", "replication")],
                "authentication": {"superuser": {"username": "postgres"},
                                   "replication": {"username": "replicator", "password": "test"}},
                "parameters": {"unix_socket_directories": "", "fsync": "off", "jit": "off",
                               "shared_buffers": "8MB", "dynamic_shared_memory_type": "mmap"}}}))
        self.patroni = Program(test, *UNPRIVILEGED, "/usr/bin/python3", unpacked("usr/bin/patroni"),
                               config, PYTHONPATH=TOOLS / "usr/lib/python3/dist-packages")

    def crash(self):
        """PostgreSQL has a session of its own. SIGQUIT ends it with all its processes."""
        self.patroni.kill()
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int((self.data / "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)

    def wait_for(self, statement, expected):
        def answers():
            return subprocess.run(
                [self.bin / "psql", "-h", self.host, "-p", "15432", "-U", "postgres", "-XAtc",
                 statement], capture_output=True, text=True, env={},
                timeout=PATIENCE_S).stdout.split() == expected.split()
        self.patroni.wait_until(answers, f"{self.name} answers {statement}", 3 * PATIENCE_S)


class RaftPatroni(EtcdFieldTest):
    strategy = "raft"

    @staticmethod
    def shorten_lease(client):
        """Until now, the lease was long enough for a slow failover of kvhost."""
        client.Put(key=b"/service/shop/config",
                   value=json.dumps({"ttl": 10, "loop_wait": 1, "retry_timeout": 4}).encode())
        wait_until(lambda: all(client.LeaseTimeToLive(ID=row.lease).grantedTTL <= 10
                               for row in client.Range(key=LEADER.encode()).kvs),
                   "the lock has a short lease")

    def test_the_replica_takes_over_when_the_lease_of_the_primary_expires(self):
        if subprocess.run([*UNPRIVILEGED, "true"]).returncode != 0:
            raise denied("user namespaces")
        nodes = self.cluster(3)
        for node in nodes:
            self.wait_healthy(node)
        with contextlib.ExitStack() as running:
            running.callback((primary := Database(self, 1, nodes)).crash)
            primary.wait_for("create table orders as select 1 as id", "SELECT 1")
            running.callback((replica := Database(self, 2, nodes)).crash)
            replica.wait_for("select id, pg_is_in_recovery() from orders", "1|t")
            _, others = self.replace_leader(nodes, Node.kill)
            primary.wait_for("insert into orders values (2)", "INSERT 0 1")
            replica.wait_for("select sum(id), pg_is_in_recovery() from orders", "3|t")
            self.assertEqual(others[0].get_all()[LEADER], primary.name)

            self.shorten_lease(self.client(others[0]))
            primary.crash()
            replica.wait_for("insert into orders values (4)", "INSERT 0 1")
            replica.wait_for("select sum(id), pg_is_in_recovery() from orders", "7|f")
            wait_until(lambda: others[0].get_all().get(LEADER) == replica.name, "it has the lock")
