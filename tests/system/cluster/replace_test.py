"""`kvctl cluster replace`, `kvctl init --add-node` and `kvctl cert renew`.

The comments name the public bug reports that a test replays.
"""
import base64
import json
import re
import shutil
import signal
import ssl
import subprocess

from nodes import BUILD, PATIENCE_S, SUBNET, FieldTest, flip_bytes, kvctl, wait_until
from programs import Program
from secure import Authority, Client, Redis, Tcp, counted, openssl

VALUES = {f"key{number}": "v" for number in range(50)}
COMMAND, CONFLICT = 0x20, 12


def strategy_status(node):
    return node.status()["replication"]["status"]


def peers(leader):
    return {peer["id"]: peer for peer in strategy_status(leader)["peers"]
            if peer["id"] != leader.id}


class Replace:
    def running(self, count):
        nodes = self.cluster(count)
        nodes[0].put_all(VALUES)
        leader = self.leader(nodes)
        followers = [node for node in nodes if node is not leader]
        for node in followers:
            self.assertEqual(node.get_all(), VALUES)
        return leader, followers

    def lose(self, node, leader):
        node.kill()
        wait_until(lambda: not peers(leader)[node.id]["connected"], f"{node.id} is missed")

    @staticmethod
    def arguments(old, new):
        return ["--output", "json", "cluster", "replace", old.id, "--with", new.id,
                "--address", new.peer_address]

    def replace(self, via, old, new):
        answer = json.loads(via.kvctl(*self.arguments(old, new)).stdout)
        self.assertEqual(new.get("key49", "local"), "v")
        wait_until(lambda: strategy_status(new)["role"] in ("follower", "leader"),
                   f"{new.id} knows that it votes")
        return answer["removed"], answer["added"]

    def check_refused(self, via, old, new, words):
        def is_refused():
            done = via.kvctl(*self.arguments(old, new), "--wait", "1ms", check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("Nothing was changed", done.stderr)
            return words in done.stderr
        # During an election, the command refuses for another reason.
        wait_until(is_refused, f"the refusal says {words}")

    def check_unfinished(self, via, old, new):
        def is_unfinished():
            done = via.kvctl(*self.arguments(old, new), "--wait", "1ms", check=False)
            self.assertEqual(done.stdout, "")
            return done.returncode == 4
        wait_until(is_unfinished, "the command gives up waiting")

    def interrupt_when(self, via, old, new, condition):
        command = [BUILD / "bin/kvctl", "--endpoint", via.endpoint, "--timeout", f"{PATIENCE_S}s",
                   *self.arguments(old, new)]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
            try:
                wait_until(condition, "the replacement has begun")
            finally:
                process.kill()
            self.assertEqual(process.stdout.read(), b"")

    def test_a_wiped_node_returns_under_its_id_after_an_interruption(self):
        # etcd 3504 and 10254, tikv/pd 1461: an empty node starts with the old id and address.
        leader, (other, lost) = self.running(3)
        self.lose(lost, leader)
        lost.wipe()
        for node in (leader, other):
            node.pause()
        lost.config["replication.options.bootstrap"] = "existing"
        wait_until(lost.start().status, "the wiped node runs without its peers")
        for node in (leader, other):
            node.process.send_signal(signal.SIGCONT)
        leader = self.leader([leader, other])
        wait_until(lambda: "data directory" in peers(leader)[lost.id].get("problem", ""),
                   "the leader rejects the wiped node")
        self.assertFalse(peers(leader)[lost.id]["connected"] or lost.is_ready())
        self.assertEqual(self.replace(other, lost, lost), (True, True))

        # etcd 1488: the removed member returns with its old data before the empty node starts.
        leader = self.leader([leader, other, lost])
        lost = lost if leader is not lost else other
        self.lose(lost, leader)
        old_raft_id = peers(leader)[lost.id].get("raft_id", "none")
        self.interrupt_when(leader, lost, lost, lambda: (
            peer := peers(leader).get(lost.id)) is None or peer.get("state") == "joining")
        leader.put("during")
        if self.strategy == "raft":
            wait_until(lost.start().status, "the old member runs")
            self.check_unfinished(leader, lost, lost)
            lost.kill()
        lost.wipe()
        wait_until(lost.start().status, "the empty node runs")
        # With leader-follower, the interrupted join may finish before the command is repeated.
        self.assertFalse(json.loads(leader.kvctl(*self.arguments(lost, lost)).stdout)["removed"])
        self.assertIn("finished_at", leader.kvctl(*self.arguments(lost, lost)).stdout)
        self.assertEqual(lost.get("during"), "v")
        self.assertNotEqual(strategy_status(lost).get("raft_id"), old_raft_id)
        self.check_replicas(self.nodes)

    def test_a_new_id_takes_the_address_of_the_dead_leader(self):
        # Consul 2979: a new server has the address of an old one.
        dead, survivors = self.running(3)
        dead.kill()
        new = self.joiner(survivors)
        new.peer_address = new.config["replication.options.listen"] = dead.peer_address
        new.start()
        if self.strategy == "leader-follower":
            wait_until(lambda: not any(peers(node)[dead.id]["connected"] for node in survivors),
                       "the leader is missed")
            self.check_refused(survivors[0], dead, new, "kvctl cluster promote NODE")
            survivors[0].kvctl("cluster", "promote", survivors[0].id)
        self.leader(survivors).put("key0")
        self.assertEqual(self.replace(survivors[1], dead, new), (True, True))
        self.assertEqual(self.replace(survivors[1], dead, new), (False, False))
        self.assertIn("finished_at", survivors[0].kvctl(*self.arguments(dead, new)).stdout)
        dead.id = "mistyped"
        self.check_refused(survivors[0], dead, new, "has not just replaced mistyped")
        self.check_refused(survivors[0], new, new, "stop it first")
        self.check_replicas(survivors + [new])

    def test_the_command_outlasts_a_moment_in_which_no_member_answers(self):
        leader, (other, lost) = self.running(3)
        self.lose(lost, leader)
        new = self.joiner([leader, other])
        log = self.folder / "replace.log"
        command = [BUILD / "bin/kvctl", "--endpoint", leader.endpoint, *self.arguments(lost, new)]
        with log.open("w") as out, subprocess.Popen(command, stdout=out, stderr=out) as process:
            try:
                wait_until(lambda: "Adding" in log.read_text(), "the replacement has begun")
                for node in (leader, other):
                    node.pause()
                wait_until(lambda: f"{leader.endpoint}: timed out" in log.read_text()
                           or process.poll() is not None, "no member answers")
                for node in (leader, other):
                    node.process.send_signal(signal.SIGCONT)
                new.start()
                self.assertEqual(process.wait(PATIENCE_S), 0, log.read_text())
            finally:
                process.kill()
        self.assertEqual(new.get("key49", "local"), "v")

    def test_a_lasting_tls_error_ends_the_command(self):
        leader, (other, lost) = self.running(3)
        self.lose(lost, leader)
        arguments = self.arguments(lost, self.joiner([leader, other]))
        command = Program(self, BUILD / "bin/kvctl", "--endpoint", leader.endpoint, *arguments)
        command.wait_until(lambda: "Adding" in command.output(), "the replacement has begun")
        authority = Authority(self.folder, "ca")
        for node in (leader, other):
            node.kill()
            crt, key = authority.issue(node.id, "server", f"IP:{node.host}")
            node.config |= {"security.tls.cert": str(crt), "security.tls.key": str(key)}
        other.start()  # The first endpoint stays down, which must not hide the cause.
        self.assertNotEqual(command.process.wait(PATIENCE_S), 0)
        self.assertIn("TLS", command.output().split("kvctl:")[-1])
        self.assertIn("TLS", kvctl("--endpoint", f"{leader.endpoint},{other.endpoint}", "cluster",
                                   "check", check=False).stderr)

    def test_refusals_change_nothing(self):
        leader, (other, lost) = self.running(3)
        new = self.joiner([leader, other])
        for healthy in (leader, other):
            self.check_refused(lost, healthy, new, "stop it first")
        self.lose(lost, leader)
        self.check_refused(leader, new, new, "node4 is not a member")
        for member in (leader, other):
            own, new.peer_address = new.peer_address, member.peer_address
            self.check_refused(leader, lost, new, f"is the address of {member.id}")
            new.peer_address = own
        # Consul 457: the members keep dialing the old address of a known id.
        new.id = lost.id
        self.check_refused(leader, lost, new, "needs an unused id")
        # etcd 3329 and 6103: a membership change without a quorum makes the outage worse.
        self.lose(other, leader)
        self.check_refused(leader, lost, lost, {"raft": "kvctl cluster recover"}.get(
            self.strategy, "kvctl cluster promote NODE --force"))
        for node in self.start([other, lost]):
            self.assertEqual(node.get_all(), VALUES)
        self.assertEqual(len(peers(self.leader([leader, other, lost]))), 2)

    def test_another_nodes_address_leaves_no_phantom_member(self):
        leader, (other,) = self.running(2)
        # A leading zero spells the same port differently.
        for address in (spelling for node in (leader, other) for spelling in
                        (node.peer_address, node.peer_address.replace(":", ":0"))):
            done = leader.kvctl("cluster", "add", "node9", "--address", address, check=False)
            self.assertRegex(done.stderr, "conflict|invalid-argument|connection-failed")
            wait_until(lambda: "node9" not in peers(leader), "the node is not listed", 10)

    def test_four_members_keep_their_quorum_of_three(self):
        # etcd 6103: a new member that never starts must not count in the quorum.
        leader, (*others, lost) = self.running(4)
        self.lose(lost, leader)
        self.check_refused(leader, lost, lost, "would lower the write quorum from 3 to 2")
        new = self.joiner([leader, *others])
        self.check_unfinished(leader, lost, new)
        self.assertIn(lost.id, peers(leader))
        leader.put("during")
        new.start()
        self.assertTrue(self.replace(leader, lost, new)[0])
        self.assertEqual(set(peers(new)), {node.id for node in [leader, *others]})

    def test_a_corrupt_member_is_replaced_in_a_cluster_of_five_with_another_one_down(self):
        # eBay/HomeObject 306: the check for a quorum assumed three replicas.
        leader, (*others, down, corrupt) = self.running(5)
        self.lose(down, leader)
        corrupt.kvctl("flush")
        corrupt.stop()
        for manifest in corrupt.data.glob("**/MANIFEST*"):
            flip_bytes(manifest, 20)
        corrupt.config["node.auto_replace"] = False
        self.assertEqual(corrupt.start().exit_code(), 65)
        new = self.joiner([leader, *others]).start()
        self.assertEqual(self.replace(leader, corrupt, new), (True, True))
        self.assertEqual(set(peers(new)), {node.id for node in [leader, *others, down]})
        self.assertEqual(down.start().wait_ready().get_all(), VALUES)

    def test_the_leader_keeps_the_quorum_for_a_racing_command(self):
        leader, (other,) = self.running(2)
        connection = Tcp(leader.host)
        self.addCleanup(connection.close)
        code, message = connection(COMMAND, counted("cluster-remove") + counted(
            json.dumps({"node": other.id, "keep_quorum": True})))
        self.assertEqual(code, CONFLICT, message)
        self.assertIn(other.id, peers(leader))


class Raft(Replace, FieldTest):
    strategy = "raft"


class LeaderFollower(Replace, FieldTest):
    strategy = "leader-follower"

    def test_a_follower_that_never_met_the_old_member_does_not_vouch_for_the_wiped_one(self):
        nodes = leader, other, lost = self.members(3)
        for node in (other, lost):
            node.config["replication.options.peers"][1]["address"] = f"{node.host}:20002"
        self.start(nodes)
        leader.put_all(VALUES)
        for node in (other, lost):
            self.assertEqual(node.get_all(), VALUES)
            self.lose(node, leader)
        lost.wipe()
        for node in (other, lost):
            self.make_member(node, nodes).start()
        other.wait_ready()
        wait_until(lambda: peers(other)[lost.id]["connected"], "the follower sees the wiped node")
        self.assertEqual(self.replace(other, lost, lost), (True, True))
        self.check_replicas(nodes)

    def test_a_member_that_returns_with_a_corrupt_table_gets_a_copy(self):
        leader, (_, lost) = self.running(3)
        lost.kvctl("flush")
        self.lose(lost.settle(), leader)
        flip_bytes(max(lost.tables(), key=lambda table: table.stat().st_size), 100)
        command = [BUILD / "bin/kvctl", "--endpoint", leader.endpoint, "--timeout",
                   f"{PATIENCE_S}s", *self.arguments(lost, lost), "--wait", f"{PATIENCE_S}s"]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as replacing:
            wait_until(lambda: peers(leader).get(lost.id, {}).get("state") == "joining",
                       "the old member is removed")
            lost.start()
            self.assertEqual(replacing.wait(2 * PATIENCE_S), 0)
        lost.stop()
        kvctl("verify", lost.data)

    def test_the_old_member_may_return_with_its_data(self):
        # etcd 1488. The node still has its promises, so it can join again.
        leader, (_, lost) = self.running(3)
        self.lose(lost, leader)
        self.interrupt_when(leader, lost, lost,
                            lambda: peers(leader).get(lost.id, {}).get("state") == "joining")
        leader.put("during")
        self.assertEqual(lost.start().wait_ready().get("during"), "v")
        self.check_replicas(self.nodes)


class InitFieldTest(FieldTest):
    """Runs the nodes of a directory that `kvctl init` wrote."""

    def init(self, *options):
        self.directory = self.folder / "new cluster"
        return json.loads(kvctl("--output", "json", "init", self.directory,
                                *options).stdout)["nodes"]

    def launch(self, written):
        node = self.node()
        node.endpoint = written["tcp"]
        node.write_config = lambda: written["config"]
        return node.start("--set", f"metrics.listen={node.host}:0", "--set", "engine.memory=128MiB")

    def root(self, node, *arguments, check=True):
        return node.kvctl("--cacert", self.directory / "ca.crt", "--token-file",
                          self.directory / "root.token", *arguments, check=check)

    def until(self, node, *arguments):
        wait_until(lambda: self.root(node, *arguments, check=False).returncode == 0,
                   f"{arguments} succeeds on {node.id}")

    def replace_third(self, nodes, via, *shard):
        """Loses the last of `nodes`, and replaces it with the printed command."""
        self.until(nodes[0], "cluster", "transfer-leader", nodes[0].id)
        nodes[2].kill()
        shutil.rmtree(self.directory / nodes[2].id)
        host = f"{SUBNET}.{len(self.nodes) + 1}"
        printed = kvctl("init", self.directory, "--add-node", "--hosts", host, *shard).stdout
        new = self.launch({"tcp": f"{host}:21001", "config":
                           self.directory / f"node{len(self.nodes) + 1}/node.toml"})
        command = re.search(r"kvctl (cluster replace .*)", printed)[1].replace("NODE", nodes[2].id)
        wait_until(lambda: re.search(nodes[2].id + r" +\S+ +false", self.root(
            nodes[0], "cluster", "status", check=False).stdout), "the node is missed")
        self.assertIn(f"{nodes[2].id} was removed", self.root(via, *command.split()).stdout)
        return new


class Secure:
    def test_a_member_is_replaced_and_all_certificates_are_renewed(self):
        written = self.init("--hosts", ",".join(f"{SUBNET}.{n}" for n in (1, 2, 3)),
                            "--base-port", 21000)
        for config in self.directory.glob("*/node.toml"):
            config.write_text(config.read_text().replace('"raft"', f'"{self.strategy}"')
                              + '[[security.role]]\nname = "watcher"\nrights = ["monitor"]\n')
        nodes = [self.launch(one) for one in written]
        self.until(nodes[2], "put", "key", "value")
        nodes[2] = self.replace_third(nodes, nodes[1])
        self.assertEqual(self.root(nodes[2], "get", "key").stdout.strip(), "value")
        config = (self.directory / "node4/node.toml").read_text()
        self.assertEqual(re.findall('.*(?:bootstrap|watcher).*', config),
                         ['bootstrap = "existing"', 'name = "watcher"'])

        tls = ssl.create_default_context(cafile=self.directory / "ca.crt")
        secret = (self.directory / "root.token").read_text().strip()
        connection = Redis(nodes[0].host, secret, tls, 21002)
        self.addCleanup(connection.close)

        def served(node):
            client = Client(node.host, 21001, tls)
            certificate = client.socket.getpeercert()
            client.close()
            return certificate
        before = [served(node) for node in nodes]
        renewed = json.loads(kvctl("--output", "json", "cert", "renew", self.directory).stdout)
        self.assertEqual(len(renewed["renewed"]), 6)
        for node, old in zip(nodes, before):
            node.process.send_signal(signal.SIGHUP)
            wait_until(lambda: served(node)["serialNumber"] != old["serialNumber"], "it reloaded")
            for field in ("subject", "issuer", "subjectAltName"):
                self.assertEqual(served(node)[field], old[field])
        self.assertEqual(connection("PING"), "PONG")
        # A restarted node shakes hands with the new peer certificates.
        nodes[1].stop()
        nodes[1].start("--set", f"metrics.listen={nodes[1].host}:0")
        self.until(nodes[1], "cluster", "check")


class RaftSecure(Secure, InitFieldTest):
    strategy = "raft"


class LeaderFollowerSecure(Secure, InitFieldTest):
    strategy = "leader-follower"


class RaftShard(InitFieldTest):
    def test_a_member_of_the_second_shard_is_replaced_through_the_first(self):
        nodes = [self.launch(one) for one in self.init(
            "--shards", 2, "--hosts", ",".join(f"{SUBNET}.{n}" for n in range(1, 7)),
            "--base-port", 21000)]
        self.until(nodes[0], "shard", "status", "--check")
        self.until(nodes[0], "put", "foo", "in shard2")
        wrong = self.root(nodes[0], "cluster", "replace", "node6", "--address", "node6:1",
                          check=False)
        self.assertIn("pass --shard", wrong.stderr)
        new = self.replace_third(nodes[3:], nodes[0], "--shard", "shard2")
        nodes[3].kill()
        self.until(new, "put", "{foo}2", "needs the new member's vote")
        self.assertEqual(self.root(new, "get", "foo").stdout.strip(), "in shard2")
        added = self.init("--add-shard", "--hosts", "a,b,c")
        self.assertEqual([(node["id"], node["shard"]) for node in added],
                         [(f"node{n}", "shard3") for n in (8, 9, 10)])


class Files(InitFieldTest):
    def contents(self):
        return {str(path.relative_to(self.directory)): path.read_bytes()
                for path in self.directory.rglob("*") if path.is_file()}

    def test_a_directory_without_a_layout_file_gets_a_node(self):
        self.init("--nodes", 3, "--base-port", 21000)
        (self.directory / "layout.json").unlink()
        self.assertEqual([self.init("--add-node")[0]["tcp"] for _ in range(2)],
                         ["127.0.0.1:21031", "127.0.0.1:21041"])
        config = (self.directory / "node5/node.toml").read_text()
        self.assertEqual(re.findall(r'id = "node(\d)"', config), list("51234"))
        self.assertEqual(re.findall(r':(2100\d)', config), ["21004"])

    def test_no_two_nodes_get_the_same_listener_without_a_warning(self):
        self.init("--hosts", "127.0.0.1,127.0.0.2")
        config = self.directory / "node1/node.toml"
        added = '[[transport]]\nplugin = "etcd"\noptions.listen = "127.0.0.1:2379"\n'
        config.write_text(config.read_text() + added, newline="\r\n")
        warnings = kvctl("init", self.directory, "--add-node", "--hosts", "127.0.0.3").stderr
        self.assertEqual(re.findall(r":(\d+)", warnings), ["2379"])
        for number in (1, 2, 3):
            self.assertIn(f"127.0.0.{number}:2112",
                          (self.directory / f"node{number}/node.toml").read_text())

    def test_a_renewal_keeps_a_key_that_precedes_the_certificate(self):
        self.init()
        path = self.directory / "node1/server.crt"
        key = path.with_suffix(".key").read_text()
        path.write_text(key + path.read_text())
        kvctl("cert", "renew", self.directory)
        self.assertTrue(path.read_text().startswith(key + "-----BEGIN CERTIFICATE"))

    def test_an_expired_certificate_is_renewed_and_a_foreign_one_is_kept(self):
        self.init("--nodes", 2)
        authority = Authority(self.folder, "other")
        shutil.copy(authority.issue("own", "own")[0], self.directory / "node1/server.crt")
        authority.crt, authority.key = (shutil.copy(self.directory / name, self.folder / name)
                                        for name in ("peer-ca.crt", "peer-ca.key"))
        peer = self.directory / "node2/peer.crt"
        authority.redate(peer, peer.with_suffix(".key"), "20200101000000Z", "20210101000000Z")
        before = self.contents()
        done = kvctl("cert", "renew", self.directory)
        self.assertIn("node1/server.crt was not renewed", done.stderr)
        self.assertEqual({name for name, _ in self.contents().items() - before.items()},
                         {"node1/peer.crt", "node2/peer.crt", "node2/server.crt"})
        self.assertIn(b"OK", openssl("verify", "-x509_strict", "-CAfile", authority.crt, peer))

    def test_an_authority_that_expires_first_is_reported(self):
        self.init()
        authority = self.directory / "ca.crt"
        authority.write_bytes(openssl("x509", "-in", authority, "-days", 30, "-key",
                                      authority.with_suffix(".key")))
        self.assertIn("ca.crt expires before", kvctl("cert", "renew", self.directory).stderr)

    def test_a_wrong_key_of_an_authority_changes_nothing(self):
        self.init("--nodes", 2)
        shutil.copy(self.directory / "peer-ca.key", self.directory / "ca.key")
        before = self.contents()
        for command in (["cert", "renew", self.directory], ["init", self.directory, "--add-node"]):
            self.assertIn("does not match", kvctl(*command, check=False).stderr)
            self.assertEqual(self.contents(), before)

    def test_the_secret_keeps_all_but_its_certificates(self):
        kvctl("init", self.folder / "pods", "--kubernetes", "shop")
        secret = self.folder / "pods/secret.yaml"
        before = secret.read_text().splitlines()
        kvctl("cert", "renew", secret.parent)
        after = secret.read_text().splitlines()
        changed = [(old.split(), new.split()) for old, new in zip(before, after) if old != new]
        self.assertEqual((len(after), len(changed), secret.stat().st_mode & 0o777),
                         (len(before), 6, 0o600))
        for (name, old), (_, new) in changed:
            old, new = base64.b64decode(old), base64.b64decode(new)
            facts = ("x509", "-noout", "-subject", "-pubkey", "-ext", "subjectAltName")
            self.assertEqual(openssl(*facts, stdin=new), openssl(*facts, stdin=old))
            authority = secret.with_name("peer-ca.crt" if "peer" in name else "ca.crt")
            self.assertIn(b"OK", openssl("verify", "-CAfile", authority, stdin=new))

    def test_further_pods_get_certificates_and_the_others_keep_theirs(self):
        command = ("init", self.folder / "pods", "--kubernetes")
        kvctl(*command, "shop")
        secret = self.folder / "pods/secret.yaml"
        before = set(secret.read_text().splitlines())
        self.assertIn("nothing was written",
                      kvctl(*command, "other", "--add-node", check=False).stderr)
        for pod in ("kvhost-3", "kvhost-4"):
            self.assertIn(f"cluster add {pod} ", kvctl(*command, "shop", "--add-node").stdout)
        self.assertLess(before, set(secret.read_text().splitlines()))
        self.assertIn("Renewed 10 ", kvctl("cert", "renew", secret.parent).stdout)
