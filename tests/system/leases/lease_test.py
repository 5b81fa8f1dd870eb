"""Leases, `kvctl lock` and tracked spaces on real nodes."""
import contextlib
import json
import os
import signal
import subprocess
import time

from nodes import BUILD, PATIENCE_S, FieldTest, kvctl, wait_until
from history.past_reads_test import HISTORY, json_lines
from secure import SecureFieldTest, token
from shards import ShardedFieldTest


def grant(node, ttl):
    reply = node.write("POST", "/v1/leases", json.dumps({"ttl": ttl}))
    assert reply.status == 200, reply
    return reply.body["id"]


class Locks:
    def lock(self, nodes, script, *options, terminal=None):
        """Starts `kvctl lock` with a shell script, which runs in the test's folder."""
        process = subprocess.Popen(
            [BUILD / "bin/kvctl", "--endpoint", ",".join(node.endpoint for node in nodes), "lock",
             "job", *options, "--", "sh", "-c", script],
            cwd=self.folder, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
            start_new_session=True, preexec_fn=terminal and (lambda: os.open(terminal, os.O_RDWR)))
        self.addCleanup(process.stderr.close)
        self.addCleanup(process.wait, PATIENCE_S)
        self.addCleanup(process.kill)
        return process

    def hold(self, nodes, *options, **more):
        """Returns the holder of the lock, and the process id of its command."""
        script = "echo $$ > pid.new; mv pid.new pid; exec sleep 600"
        holder = self.lock(nodes, script, *options, **more)
        path = self.folder / "pid"
        command = int(wait_until(path.read_text, "the command runs"))
        path.unlink()
        return holder, command

    @staticmethod
    def wait_for_contenders(node, count):
        wait_until(lambda: len(node.get_all()) == count, f"the lock has {count} contenders")

    @staticmethod
    def wait_for_end_of(command):
        def has_ended():
            with contextlib.suppress(FileNotFoundError), open(f"/proc/{command}/stat") as stat:
                return stat.read().split()[2] == "Z"
            return True
        wait_until(has_ended, "the command has ended")


class Undo(FieldTest):
    def test_a_key_returns_with_its_lease_or_not_at_all(self):
        node = self.node(HISTORY).start().wait_ready()
        alive, ended = grant(node, 600), grant(node, 600)
        node.kvctl("put", "a/alive", "v", "--lease", alive)
        node.kvctl("put", "a/ended", "v", "--lease", ended)
        node.kvctl("put", "a/freed", "v", "--lease", ended)
        since = json.loads(node.kvctl("put", "a/freed", "v", "--output", "json").stdout)["version"]
        node.kvctl("delete", "--prefix", "a/", "--yes")
        node.kvctl("lease", "revoke", ended)
        node.kvctl("undo", "--prefix", "a/", "--since", since)
        self.assertEqual(list(node.get_all()), ["a/alive", "a/freed"])
        node.kvctl("lease", "revoke", alive)
        self.assertEqual(list(node.get_all()), ["a/freed"])


class Contenders(Locks, FieldTest):
    def test_an_ordinary_key_under_the_name_is_no_contender(self):
        node = self.node().start().wait_ready()
        node.put("job/color")
        self.assertEqual(self.lock([node], "exit 7", "--no-wait").wait(PATIENCE_S), 7)

    def test_a_holder_that_rewrites_its_key_keeps_its_place(self):
        node = self.node().start().wait_ready()
        node.put("job/1f")
        waiter = self.lock([node], "true", "--wait", "5s")
        wait_until(lambda: node.metric("kvhost_store_watches") == 1, "the waiter watches")
        node.put("job/1f", "again")
        self.assertEqual(waiter.wait(PATIENCE_S), 6)


class Terminal(Locks, FieldTest):
    def test_the_command_shares_the_job_of_kvctl_and_ends_at_a_hangup_even_if_stopped(self):
        node = self.node().start().wait_ready()
        master, slave = os.openpty()
        holder, command = self.hold([node], terminal=os.ttyname(slave))
        os.close(slave)
        self.assertEqual(os.getpgid(command), os.getpgid(holder.pid))
        os.kill(command, signal.SIGSTOP)
        os.close(master)
        self.assertEqual(holder.wait(PATIENCE_S), 128 + signal.SIGHUP)
        self.assertEqual(len(node.get_all()), 0)


class Standalone(Locks, FieldTest):
    def setUp(self):
        super().setUp()
        self.one = self.node(HISTORY).start().wait_ready()

    def test_the_life_of_a_lease_over_http(self):
        node = self.one
        lease = grant(node, 600)
        path = f"/v1/leases/{lease}"
        node.put("json", lease=lease)
        node.write("PUT", f"/raw?lease={lease}", "v", {"Content-Type": "application/octet-stream"})
        node.write("POST", "/v1/batch", json.dumps(
            {"ops": [{"op": "put", "key": "batch", "value": "v", "lease": lease}]}))
        self.assertEqual(node.request("GET", path + "?keys").body["keys"],
                         [{"key": "batch"}, {"key": "json"}, {"key": "raw"}])
        self.assertEqual(node.request("POST", path + "/renew").body,
                         {"id": lease, "ttl": 600, "remaining": 600})
        self.assertEqual([one["id"] for one in node.request("GET", "/v1/leases").body["leases"]],
                         [lease])
        for method, target, body, status in (
                ("POST", "/v1/leases", {"ttl": 5, "id": lease}, 409),
                ("POST", "/v1/leases", {}, 400), ("POST", "/v1/leases", {"ttl": 0.5}, 400),
                ("GET", "/v1/leases/x", None, 400), ("PUT", "/k?lease=1", {"value": "v"}, 400),
                ("PUT", "/k", {"value": "v", "lease": lease, "ttl": 1}, 400),
                ("DELETE", path, None, 200), ("DELETE", path, None, 404),
                ("POST", path + "/renew", None, 404),
                ("PUT", "/k", {"value": "v", "lease": lease}, 404)):
            reply = node.request(method, target, None if body is None else json.dumps(body))
            self.assertEqual(reply.status, status, (method, target, reply.body))
        self.assertEqual(node.get_all(), {})

    def test_a_lease_of_100000_keys_expires(self):
        node = self.one
        with subprocess.Popen([BUILD / "bin/kvctl", "--endpoint", node.endpoint, "lease", "renew",
                               str(lease := grant(node, 8)), "--keep-alive"]) as keeper:
            self.addCleanup(keeper.kill)
            for first in range(0, 100_000, 5000):
                self.assertEqual(node.write("POST", "/v1/batch", json.dumps({"ops": [
                    {"op": "put", "key": f"k{first + i}", "value": "", "lease": lease}
                    for i in range(5000)]})).status, 200)
            keeper.kill()
        node.put("other")
        wait_until(lambda: node.get("k99999") is None, "the last key is deleted")
        self.assertEqual(node.get_all(), {"other": "v"})

    def test_a_lease_survives_a_restore(self):
        node = self.one
        node.put("k", lease=(lease := grant(node, 600)))
        node.kvctl("track")
        node.kvctl("backup", "create", self.folder / "backups", "--name", "b")
        node.stop()
        node.wipe()
        kvctl("backup", "restore", self.folder / "backups/b", node.data)
        node.start().wait_ready()
        version = node.put("expiring", ttl=0.2)
        self.assertEqual(node.kvctl("watch", "--from", version, "--count", 1).stdout.split()[1:],
                         ["delete", "expiring"])
        node.kvctl("lease", "revoke", lease)
        self.assertEqual(node.get_all(), {})

    def test_an_undo_does_not_restore_an_expired_key(self):
        node = self.one
        node.kvctl("track")
        node.put("kept")
        version = node.put("expiring", ttl=0.2)
        self.assertEqual(json_lines(node.kvctl("watch", "--from", version, "--count", 1,
                                               "--previous", "--output", "json"))[0]
                         ["previous"]["value"], "v")
        self.assertEqual(node.kvctl("get", "expiring", "--at", version, "--raw").stdout, "v")
        node.kvctl("delete", "kept")
        report = json.loads(node.kvctl("undo", "--all", "--since", version, "--output",
                                       "json").stdout)
        self.assertEqual((report["restored"], node.get_all()), (1, {"kept": "v"}))

    def test_a_lock_passes_on_exit_codes_and_signals(self):
        node = self.one
        self.assertEqual(self.lock([node], "exit 7").wait(PATIENCE_S), 7)
        missing = node.kvctl("lock", "job", "--", "no-such-program", check=False)
        self.assertIn('cannot run "no-such-program"', missing.stderr)
        holder, _ = self.hold([node], "--ttl", "10m")
        self.assertEqual(self.lock([node], "true", "--no-wait").wait(PATIENCE_S), 6)
        self.assertEqual(self.lock([node], "true", "--wait", "200ms").wait(PATIENCE_S), 6)
        waiter = self.lock([node], "touch ran", "--ttl", "10m")
        self.wait_for_contenders(node, 2)
        for process, code in ((waiter, 1), (holder, 128 + signal.SIGTERM)):
            process.terminate()
            self.assertEqual(process.wait(PATIENCE_S), code)
        self.assertEqual((node.get_all(), (self.folder / "ran").exists()), ({}, False))

    def test_a_command_does_not_outlive_its_lock(self):
        node = self.one
        for cause in ("kvctl is killed", "the key is deleted", "the node is paused"):
            with self.subTest(cause):
                holder, command = self.hold([node], "--ttl", "4s")
                if cause == "kvctl is killed":
                    holder.kill()
                elif cause == "the key is deleted":
                    node.kvctl("delete", "--prefix", "job/")
                else:
                    node.pause()
                self.wait_for_end_of(command)
                node.process.send_signal(signal.SIGCONT)
                self.assertEqual(holder.wait(PATIENCE_S), -9 if cause == "kvctl is killed" else 3)


class Grants(SecureFieldTest):
    def test_a_lease_reveals_and_deletes_only_the_users_keys(self):
        node = self.secure(self.node(), {"a": ["a"], "b": ["b"], "root": ["root"]}, [
            {"name": name, "grants": [{"prefix": f"{name}/", "access": "write"}]}
            for name in "ab"]).start().wait_ready()

        def run(user, *arguments):
            (path := self.folder / f"{user}.token").write_text(token(user))
            return node.kvctl("--token-file", path, *arguments, check=False)
        lease = run("a", "lease", "grant", "10m").stdout.strip()
        self.assertEqual(run("a", "put", "a/secret", "v", "--lease", lease).returncode, 0)
        for forbidden in (["lease", "revoke", lease], ["lease", "show", lease, "--keys"],
                          ["lease", "list"], ["track"], ["lock", "a/job", "--", "true"]):
            error = run("b", *forbidden).stderr
            self.assertIn("kvctl: forbidden:", error)
            self.assertNotIn("secret", error)
        self.assertIn("unauthenticated", node.kvctl("lease", "renew", lease, check=False).stderr)
        self.assertEqual(run("a", "lock", "a/job", "--", "true").returncode, 0)
        self.assertEqual(run("a", "lease", "revoke", lease).returncode, 0)
        self.assertEqual(run("root", "get", "a/secret").returncode, 3)


class Replicated(Locks):
    def test_a_short_loss_of_the_quorum_ends_no_lease(self):
        # Without a timeout for its peers, the leader's writes wait instead of failing.
        is_raft = self.strategy == "raft"
        nodes = self.cluster(3, {} if is_raft else {"replication.options.peer_timeout": "30s"})
        leader = self.leader(nodes)
        lease = grant(leader, 4)
        followers = [node for node in nodes if node is not leader]
        for follower in followers:
            follower.pause()
        time.sleep(6)
        for follower in followers:
            follower.process.send_signal(signal.SIGCONT)
        wait_until(lambda: leader.kvctl("lease", "renew", lease, "--timeout", "1s",
                                        check=False).returncode == 0, "the lease is renewed")

    def test_leases_and_keys_expire_under_a_new_leader(self):
        nodes = self.cluster(3, HISTORY)
        follower = next(node for node in nodes if node is not self.leader(nodes))
        wait_until(lambda: follower.kvctl("track", check=False).returncode == 0, "it is tracked")
        follower.put("kept", lease=(kept := grant(follower, 600)))
        follower.put("leased", lease=grant(follower, 6))
        version = follower.put("expiring", ttl=3)
        old, others = self.replace_leader(nodes, lambda node: node.kill())
        events = others[0].kvctl("watch", "--from", version, "--count", 2).stdout.splitlines()
        self.assertEqual(sorted(line.split()[1:] for line in events),
                         [["delete", "expiring"], ["delete", "leased"]])
        old.start().wait_ready()
        self.assertEqual(old.get_all(), {"kept": "v"})
        old.kvctl("lease", "revoke", kept)
        self.assertEqual(old.get_all(), {})
        self.check_replicas(nodes)

    def test_a_paused_leader_does_not_end_a_lease_that_was_renewed(self):
        nodes = self.cluster(3)
        nodes[0].put("k", lease=(lease := grant(nodes[0], 8)))
        overdue = time.monotonic() + 9
        old, others = self.replace_leader(nodes, lambda node: node.pause())

        def renews_until(moment):
            self.assertEqual(others[0].write("POST", f"/v1/leases/{lease}/renew").status, 200)
            return time.monotonic() > moment
        wait_until(lambda: renews_until(overdue), "the old leader sees the lease as overdue")
        old.process.send_signal(signal.SIGCONT)
        resumed = time.monotonic()
        wait_until(lambda: renews_until(resumed + 2), "the old leader has had its chance")
        self.assertEqual(old.get("k"), "v")

    def test_a_lock_excludes_and_keeps_its_order_through_a_failover(self):
        nodes = self.cluster(3)
        step = "mkdir inside && echo {} $KVHOST_LOCK_VERSION >> log && {} rmdir inside"
        waits = "until [ -e go ]; do sleep 0.05; done;"
        contenders = []
        for number in range(4):
            contenders.append(self.lock(nodes, step.format(number, "" if number else waits),
                                        "--ttl", "10m"))
            self.wait_for_contenders(nodes[0], number + 1)
        self.replace_leader(nodes, lambda node: node.kill())
        (self.folder / "go").touch()
        self.assertEqual([one.wait(PATIENCE_S) for one in contenders], [0] * 4)
        numbers, versions = zip(*(map(int, line.split())
                                  for line in (self.folder / "log").read_text().splitlines()))
        self.assertEqual((numbers, versions), ((0, 1, 2, 3), tuple(sorted(set(versions)))))


class Raft(Replicated, FieldTest):
    strategy = "raft"


class LeaderFollower(Replicated, FieldTest):
    strategy = "leader-follower"


class RaftShards(ShardedFieldTest):
    def test_leases_and_tracking_are_refused(self):
        self.shards(1)
        for command in (["lease", "grant", "10s"], ["track"], ["put", "k", "v", "--lease", "1"]):
            self.assertIn("a sharded node does not support",
                          self.nodes[0].kvctl(*command, check=False).stderr)

    def test_a_group_becomes_a_shard_only_when_its_tracking_and_leases_have_ended(self):
        node, = self.start(self.new_group())
        node.kvctl("track")
        node.kvctl("put", "leased", "v", "--lease", grant(node, 8))
        node.put("kept")
        node.stop()
        self.make_shard([node])[0].start()
        wait_until(lambda: "kvctl track --off" in node.log(), "the service names the remedy")
        self.assertEqual(self.slots(), {})
        node.kvctl("track", "--off")
        wait_until(self.slots, "the shard exists")
        self.assertEqual(list(self.contents()), ["kept"])
