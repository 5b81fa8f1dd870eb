"""import --from harms no Redis server, and copies a whole Redis Cluster."""
import re
import select
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

from import_test import ImportFieldTest
from nodes import PATIENCE_S, wait_until
from secure import Redis


def info_number(redis, name):
    return int(re.search(rf"\n{name}:(\d+)", redis("INFO"))[1])


class Sources(ImportFieldTest):
    def server(self, port, *options, config=()):
        folder = self.folder / str(port)
        folder.mkdir()
        process = subprocess.Popen(["redis-server", *config, "--bind", self.one.host,
                                    "--port", str(port), "--save", "", "--dir", folder,
                                    "--requirepass", "pw", "--loglevel", "warning", *options])
        self.addCleanup(process.wait, PATIENCE_S)
        self.addCleanup(process.kill)
        redis = wait_until(lambda: Redis(self.one.host, "pw", port=port), "Redis is up")
        self.addCleanup(redis.close)
        return redis

    def copy(self, *options, login=":pw", port=16379, path=""):
        self.one.redis("FLUSHALL")
        return self.one.kvctl("import", "--from", f"redis://{login}@{self.one.host}:{port}{path}",
                              *options, check=False)

    def copy_with(self, action, before):
        """Copies through a relay, which calls `action` before the first request with this text."""
        host = self.one.host
        with socket.create_server((host, 16377)) as listener, ThreadPoolExecutor(1) as pool:
            listener.settimeout(PATIENCE_S)
            done = pool.submit(self.copy, port=16377)
            with listener.accept()[0] as client, socket.create_connection((host, 16379)) as server:
                while ready := select.select([client, server], [], [], PATIENCE_S)[0]:
                    if not (data := ready[0].recv(1 << 16)):
                        break
                    if ready[0] is client and action and before in data:
                        action, _ = None, action()
                    (server if ready[0] is client else client).sendall(data)
            self.assertIsNone(action)
            return done.result()

    def test_a_server_near_its_memory_limit_evicts_nothing(self):
        source = self.server(16379, "--maxmemory-policy", "allkeys-lru")
        values = {f"k{n}": f"{n:05}" * (50_000 if n % 2 else 6000) for n in range(200)}
        values |= {"whole pieces": "w" * (1 << 17), "large": "".join(map(str, range(10 ** 6)))}
        for key, value in values.items():
            source("SET", key, value, "EX", 9000)
        wait_until(lambda: info_number(source, "mem_clients_normal") < 200_000, "Redis is idle")
        source("CONFIG", "SET", "maxmemory", info_number(source, "used_memory") + (2 << 20))
        done = self.copy()
        self.assertEqual((info_number(source, "evicted_keys"), done.returncode), (0, 0),
                         done.stderr)
        self.assertTrue(self.one.get_all() == values)
        self.assertGreater(int(self.one.redis("TTL", "large").lstrip(":")), 8000)

    def test_a_user_needs_only_scan_get_and_pttl(self):
        source = self.server(16379)
        values = {"a": "1", "b": "2" * 200_000}
        source("MSET", *(word for pair in values.items() for word in pair))
        for more in ([], ["+strlen"], ["+watch"], ["+getrange", "+multi"]):
            source("ACL", "SETUSER", "few", "on", ">pw", "~*", "+scan", "+get", "+pttl", *more)
            done = self.copy(login="few:pw", path="/0")
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertTrue(self.one.get_all() == values)

    def test_a_cluster_is_not_copied_in_part_for_lack_of_a_right(self):
        source = self.server(16379, "--cluster-enabled", "yes")
        source("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        wait_until(lambda: "cluster_state:ok" in source("CLUSTER", "INFO"), "the cluster is up")
        source("SET", "a", 1)
        for right, path in (("+info", ""), ("-info", "/0")):
            source("ACL", "SETUSER", "few", "on", ">pw", "~*", "+@read", right)
            done = self.copy(login="few:pw", path=path)
            self.assertEqual((done.returncode, self.one.get_all()), (1, {}), done.stderr)
            self.assertRegex(done.stderr, r"\+cluster\|nodes.*--single-node")
            done = self.copy("--single-node", login="few:pw", path=path)
            self.assertEqual((done.returncode, self.one.get_all()), (0, {"a": "1"}), done.stderr)

    def test_a_server_without_the_data_is_an_error(self):
        (self.folder / "sentinel.conf").touch()
        self.server(16378, "--sentinel", config=[self.folder / "sentinel.conf"])
        done = self.copy(port=16378)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("is a Sentinel", done.stderr)

        source = self.server(16379, "--replicaof", self.one.host, "16377")
        done = self.copy()
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("import from the primary", done.stderr)
        source.pipeline(["REPLICAOF", "NO", "ONE"], ["SET", "a", 1],
                        ["REPLICAOF", self.one.host, 16377])
        done = self.copy()
        self.assertEqual((done.returncode, self.one.get_all()), (0, {"a": "1"}), done.stderr)
        self.assertIn("may be out of date", done.stderr)

    def test_an_evicted_key_is_an_error_and_has_not_expired(self):
        source = self.server(16379, "--maxmemory-policy", "volatile-lru")
        source.pipeline(["SET", "evicted", 1, "EX", 9000], ["SET", "kept", 1])
        done = self.copy_with(lambda: source.pipeline(["CONFIG", "SET", "maxmemory", 1], ["PING"]),
                              before=b"PTTL")
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("Redis evicted 1 key during the import", done.stderr)
        self.assertIn("1 row written, 0 skipped as expired, 1 left out", done.stderr)

    def test_a_value_that_changes_between_its_pieces_is_read_again(self):
        source = self.server(16379, "--maxmemory", "1gb")
        source("SET", "a", "1" * 200_000)
        done = self.copy_with(lambda: source("SET", "a", "2" * 200_000), before=b"\r\n65536\r\n")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertTrue(self.one.get("a") == "2" * 200_000)

    def test_all_primaries_of_a_cluster_are_copied(self):
        host = self.one.host
        first, second = (self.server(port, "--cluster-enabled", "yes", "--cluster-announce-ip",
                                     host) for port in (16379, 16378))
        first("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
        second("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
        first("CLUSTER", "MEET", host, 16378)
        for redis in (first, second):
            wait_until(lambda: "cluster_state:ok" in redis("CLUSTER", "INFO"), "the cluster is up")
        values = {f"k{n}": str(n) for n in range(1000)}
        for redis in (first, second):
            redis.pipeline(*(["SET", key, value] for key, value in values.items()))
        done = self.copy()
        self.assertEqual((done.stdout, done.stderr), ("imported 1000 entries\n", ""))
        self.assertEqual(self.one.get_all(), values)
        self.assertEqual(self.copy("--single-node").stdout, f"imported {first('DBSIZE')} entries\n")

        # A key that has reached the importing node belongs to neither yet.
        slot = first("CLUSTER", "KEYSLOT", "b")
        second("CLUSTER", "SETSLOT", slot, "IMPORTING", first("CLUSTER", "MYID"))
        self.assertEqual(second.pipeline(["ASKING"], ["SET", "b", 1]), ["OK", "OK"])
        done = self.copy()
        self.assertEqual(done.returncode, 1)
        self.assertIn("while no slot is moving", done.stderr)

        second.send(["SHUTDOWN", "NOSAVE"])
        second.rest()
        done = self.copy()
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("port 16378", done.stderr)
