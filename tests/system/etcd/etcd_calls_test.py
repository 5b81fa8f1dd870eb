"""The etcd transport on one node: what the differential test cannot compare with etcd 3.4."""
import base64
import contextlib
import http.client
import json
import subprocess
from concurrent.futures import ThreadPoolExecutor

from etcd_api import ETCD, EVERYTHING, EtcdFieldTest, prefix, put_op
from nodes import PATIENCE_S, wait_until
from plugins.reload_test import change, install_copy
from requirements import program


def encoded(data):
    return base64.b64encode(data).decode()


class Start(EtcdFieldTest):
    def test_a_node_without_history_refuses_to_start(self):
        node = self.node().start().wait_ready()
        node.stop()
        del node.config["history.retention"]
        self.assertEqual(node.start().exit_code(), 78)
        self.assertTrue((node.data / "history").exists())
        self.assertEqual(node.start("--check-config").exit_code(), 78)
        node.wait_for_log("[history] retention")

    def test_the_space_is_tracked_before_the_first_client_and_shared_with_other_transports(self):
        node = self.node().start().wait_ready()
        self.wait_healthy(node)
        client, revisions = self.client(node), []
        for value in ("1", "2"):
            node.put("k", value)
            revisions.append(node.status()["engine"]["version"])
        row, = client.Range(key=b"k").kvs
        self.assertEqual((row.value, row.create_revision, row.mod_revision, row.version),
                         (b"2", *revisions, 2))

    def test_another_space(self):
        node, client = self.serve(space=3)
        node.kvctl("track", "--off")
        self.assertIn("needs this space to be tracked",
                      node.kvctl("track", "--off", "--space", "3", check=False).stderr)
        client.Put(key=b"k", value=b"three")
        self.assertIsNone(node.get("k"))
        self.assertIn("three", node.redis("SELECT 3\r\nGET k"))


class Maintenance(EtcdFieldTest):
    def test_etcdctl_and_the_health_checks(self):
        node, client = self.serve()

        def etcdctl(*arguments):
            return subprocess.run(
                [program("etcdctl"), "--endpoints", f"{node.host}:{ETCD}", "--dial-timeout", "60s",
                 "--command-timeout", "60s", *arguments],
                capture_output=True, text=True, check=True, timeout=2 * PATIENCE_S).stdout

        etcdctl("put", "k", "v")
        self.assertEqual(etcdctl("get", "k"), "k\nv\n")
        self.assertEqual(etcdctl("lock", "name", "echo", "locked"), "locked\n")
        for command in ("endpoint health", "alarm list", "defrag", "endpoint hashkv"):
            etcdctl(*command.split())
        status, members = client.Status(), client.MemberList().members
        self.assertEqual((status.version, status.leader, status.errors),
                         ("3.5.26", status.header.member_id, []))
        self.assertEqual([(member.ID, member.name, member.clientURLs) for member in members],
                         [(status.leader, node.id, [f"http://{node.host}:{ETCD}"])])
        self.assertEqual(client.HealthCheck().status, 1)
        self.assertFalse(client.AuthStatus().enabled)
        self.assertEqual([node.request("GET", path, port=ETCD).body
                          for path in ("/health", "/version", "/livez", "/readyz")],
                         [{"health": "true", "reason": ""},
                          {"etcdserver": "3.5.26", "etcdcluster": "3.5.0"}, b"ok\n", b"ok\n"])
        self.assertEqual(node.metric('kvhost_etcd_requests_total{method="Check",code="OK"}'), 1)

    def test_the_hash_depends_only_on_the_state(self):
        _, client = self.serve()
        revision = client.Put(key=b"k", value=b"1").header.revision
        before = client.HashKV().hash
        client.Put(key=b"k", value=b"2")
        self.assertNotEqual(client.HashKV().hash, before)
        self.assertEqual(client.HashKV(revision=revision).hash, before)

    def test_calls_that_kvctl_replaces(self):
        _, client = self.serve()
        for method, command in (("Cluster/MemberAdd", "cluster add"), ("Auth/UserAdd", "user"),
                                ("Maintenance/Snapshot", "backup")):
            self.assert_fails("UNIMPLEMENTED", f"kvctl {command}",
                              client.raw, f"/etcdserverpb.{method}", b"")
        self.assert_fails("FAILED_PRECONDITION", "etcdserver: authentication is not enabled",
                          client.Authenticate, name="root", password="secret")


class Ranges(EtcdFieldTest):
    def test_many_concurrent_ranges_over_several_pages(self):
        node, client = self.serve()
        self.wait_healthy(node)
        node.put_all({f"k{number:05}": str(number % 997) for number in range(10_000)})
        calls = [client.start("Range", key=b"k%05d" % number, range_end=b"k00400", limit=2)
                 for number in range(300)]
        for number, call in enumerate(calls):
            self.assertEqual((call.result().count, call.result().kvs[1].key),
                             (400 - number, b"k%05d" % (number + 1)))
        self.assertEqual(len(client.Range(**EVERYTHING).kvs), 10_000)
        top = client.Range(**EVERYTHING, sort_target="VALUE", sort_order="DESCEND", limit=3)
        self.assertEqual(([row.key for row in top.kvs], top.more, top.count),
                         ([b"k00996", b"k01993", b"k02990"], True, 10_000))

    def test_concurrent_transactions_whose_branches_both_write(self):
        _, client = self.serve()
        read = {"request_range": {"key": b"switch"}}
        flip = {"compare": [{"key": b"switch", "target": "VALUE", "value": b"on"}],
                "success": [read, put_op(b"switch", b"off")],
                "failure": [read, put_op(b"switch", b"on")]}
        client.Put(key=b"switch", value=b"off")
        replies = [call.result() for call in [client.start("Txn", **flip) for _ in range(40)]]
        replies.sort(key=lambda reply: reply.header.revision)
        self.assertEqual([(reply.succeeded, reply.responses[0].response_range.kvs[0].version)
                          for reply in replies], [(n % 2 == 1, n + 1) for n in range(40)])


class Watches(EtcdFieldTest):
    def test_ids_cancellation_and_a_start_in_the_future(self):
        _, client = self.serve()
        now = client.Put(key=b"k").header.revision
        stream = self.stream(client)
        self.assertEqual([stream.watch(key=b"other", watch_id=wanted).watch_id
                          for wanted in (1, 0, 0, 1)], [1, 0, 2, -1])
        stream.send(cancel_request={"watch_id": 2})
        self.assertTrue(stream.next().canceled)
        stream.watch(key=b"k", start_revision=now + 50)
        written = [client.Put(key=b"k").header.revision for _ in range(60)]
        expected = [revision for revision in written if revision >= now + 50]
        self.assertEqual([event.kv.mod_revision for event in stream.events(len(expected))],
                         expected)

    def test_a_watch_can_start_at_the_compaction_mark(self):
        _, client = self.serve()
        client.Put(key=b"k", value=b"old")
        mark = client.DeleteRange(key=b"k").header.revision
        client.Compact(revision=mark)
        stream = self.stream(client)
        stream.watch(key=b"k", start_revision=mark)
        self.assertEqual([(event.type, event.kv.mod_revision) for event in stream.events(1)],
                         [(1, mark)])
        stream.watch(key=b"k", start_revision=mark - 1)
        self.assertEqual(stream.next().compact_revision, mark)

    def test_progress_neither_overtakes_events_nor_follows_later_ones(self):
        _, client = self.serve()
        stream = self.stream(client)
        for key in (b"k0", b"k1", b"k2", b"idle"):
            stream.watch(key=key)
        replies, calls = [], []
        for _ in range(60):
            calls += [client.start("Put", key=b"k%d" % (n % 3), value=b"v" * 500)
                      for n in range(12)]
            replies += stream.until_progress()
        written = sorted(call.result().header.revision for call in calls)
        seen = []
        for reply in replies + stream.until_progress():
            seen += [event.kv.mod_revision for event in reply.events]
            if reply.watch_id == -1:
                self.assertEqual(sorted(seen), [r for r in written if r <= reply.header.revision])
        self.assertEqual(len(seen), len(written))

    def test_an_idle_watch_is_notified_of_progress(self):
        _, client = self.serve(progress_interval="20ms")
        stream = self.stream(client)
        stream.watch(key=b"silent")
        notified = stream.watch(key=b"idle", progress_notify=True).watch_id
        revision = client.Put(key=b"other").header.revision
        while (reply := stream.next()).header.revision < revision:
            self.assertEqual(reply.watch_id, notified)
        self.assertEqual((reply.watch_id, len(reply.events)), (notified, 0))

    def test_fragments(self):
        _, client = self.serve(max_request_size="64KiB")
        for number in range(7):
            client.Put(key=b"k%d" % number, value=b"v" * 30_000)
        stream = self.stream(client)
        stream.watch(**prefix(b"k"), prev_kv=True, fragment=True)
        client.DeleteRange(**prefix(b"k"))
        self.assertEqual([(len(reply.events), reply.fragment) for reply in stream.until_progress()],
                         [(2, True), (2, True), (2, True), (1, False), (0, False)])

    def test_two_writes_of_a_key_in_one_batch_are_one_event(self):
        node, client = self.serve()
        client.Put(key=b"k", value=b"old")
        stream = self.stream(client)
        stream.watch(key=b"k", prev_kv=True)
        ops = [{"op": "put", "key": "k", "value": value} for value in ("first", "last")]
        node.write("POST", "/v1/batch", json.dumps({"ops": ops}))
        event, = stream.events(1)
        self.assertEqual((event.prev_kv.value, event.kv), (b"old", client.Range(key=b"k").kvs[0]))
        self.assertEqual(event.kv.value, b"last")

    def test_a_key_that_one_batch_creates_and_deletes_has_no_event(self):
        node, client = self.serve()
        stream = self.stream(client)
        stream.watch(key=b"k")
        ops = [{"op": "put", "key": "k", "value": "brief"}, {"op": "delete", "key": "k"}]
        node.write("POST", "/v1/batch", json.dumps({"ops": ops}))
        client.Put(key=b"k", value=b"next")
        self.assertEqual(stream.events(1)[0].kv.value, b"next")


class Leases(EtcdFieldTest):
    def test_renewals_keep_their_order_and_an_expiry_is_an_event(self):
        _, client = self.serve()
        leases = [client.LeaseGrant(TTL=600 + number).ID for number in range(20)]
        renewals = self.stream(client, "LeaseKeepAlive")
        for lease in leases + [7]:
            renewals.send(ID=lease)
        self.assertEqual([(reply.ID, reply.TTL) for reply in (renewals.next() for _ in range(21))],
                         [*zip(leases, range(600, 620)), (7, 0)])
        stream = self.stream(client)
        stream.watch(key=b"k", filters=["NOPUT"], prev_kv=True)
        wait_until(lambda: client.serves("Put", key=b"k", value=b"short",
                                         lease=client.LeaseGrant(TTL=0).ID), "a key is leased")
        self.assertEqual(stream.events(1)[0].prev_kv.value, b"short")


class Gateway(EtcdFieldTest):
    def test_calls_and_errors(self):
        node, _ = self.serve()
        key = encoded(b"k")
        lease = self.post(node, "/v3/lease/grant", {"TTL": 600}).body["ID"]
        put = self.post(node, "/v3beta/kv/put", {"key": key, "value": "/w==", "lease": int(lease)})
        revision = put.body["header"]["revision"]
        self.assertEqual(self.post(node, "/v3/kv/range", {"key": key, "unknown": 1}).body["kvs"],
                         [{"key": key, "value": "/w==", "lease": lease, "version": "1",
                           "create_revision": revision, "mod_revision": revision}])
        txn = {"compare": [{"key": key, "target": "MOD", "modRevision": revision}],
               "success": [{"requestDeleteRange": {"key": key}}]}
        self.assertEqual(self.post(node, "/v3/kv/txn", txn).body["responses"][0]
                         ["response_delete_range"]["deleted"], "1")
        renewed = self.post(node, "/v3/lease/keepalive", {"ID": lease})
        self.assertEqual(renewed.body["result"]["TTL"], "600")
        self.assertEqual(self.post(node, "/v3/kv/lease/revoke", {"ID": lease}).status, 200)
        absent = self.post(node, "/v3/lease/revoke", {"ID": lease})
        self.assertEqual((absent.status, absent.body["code"], absent.body["error"]),
                         (404, 5, "etcdserver: requested lease not found"))
        self.assertEqual([reply.status for reply in (
            self.post(node, "/v3/kv/put", {"key": "not base64!"}),
            self.post(node, "/v3/kv/put", {"key": key}, {"Origin": "https://example.org"}),
            self.post(node, "/v2/keys", {}), node.request("GET", "/v3/kv/range", port=ETCD),
            node.request("POST", "/v3/cluster/member/list", port=ETCD))], [400, 403, 404, 405, 200])

    def test_a_misspelled_enum_value_is_refused_and_line_breaks_in_base64_are_skipped(self):
        node, client = self.serve()
        put = {"request_put": {"key": encoded(b"k"), "value": "YQ==\r\n", "unknown": [{}]}}
        for wrong in ({"target": "mod_revision"}, {"result": "NOT_EQUALS"}):
            txn = {"compare": [{"key": encoded(b"k")} | wrong], "success": [put]}
            self.assertEqual(self.post(node, "/v3/kv/txn", txn).status, 400)
        self.assertEqual(client.Range(key=b"k").count, 0)
        self.assertEqual(self.post(node, "/v3/kv/txn", {"success": [put]}).status, 200)
        self.assertEqual(client.Range(key=b"k").kvs[0].value, b"a")

    def test_the_member_has_the_name_by_which_it_was_reached(self):
        node, _ = self.serve()
        reply = self.post(node, "/v3/cluster/member/list", {}, {"Host": "db.example:2379"})
        self.assertEqual(reply.body["members"][0]["clientURLs"], ["http://db.example:2379"])

    def test_a_watch_streams_lines_until_the_node_stops(self):
        node, client = self.serve()
        connection = http.client.HTTPConnection(node.host, ETCD, timeout=PATIENCE_S)
        with contextlib.closing(connection):
            connection.request("POST", "/v3/watch", "\n".join(
                json.dumps({"create_request": {"key": encoded(key)}}) for key in (b"a", b"b")))
            lines = map(json.loads, connection.getresponse())
            self.assertEqual([next(lines)["result"]["created"] for _ in range(2)], [True, True])
            client.Put(key=b"b", value=b"v")
            result = next(lines)["result"]
            self.assertEqual((result["watch_id"], result["events"][0]["kv"]["value"]),
                             ("1", encoded(b"v")))
            node.stop()
            self.assertEqual([line["error"]["grpc_code"] for line in lines], [14])


class Reload(EtcdFieldTest):
    def test_a_replacement_fails_no_write_and_watches_can_resume(self):
        node = self.node({"node.handover_timeout": "0s"})
        plugins = install_copy(node)
        client = self.client(node.start().wait_ready())
        first = client.Put(key=b"k").header.revision
        written = [first]
        for _ in range(2):
            stream = self.stream(client)
            stream.watch(key=b"idle")
            change(plugins / "transport-etcd.so")
            with ThreadPoolExecutor() as pool:
                reload = pool.submit(node.kvctl, "plugin", "reload")
                while not reload.done():
                    calls = [client.start("Put", key=b"k") for _ in range(8)]
                    written += sorted(call.result().header.revision for call in calls)
            self.assertIn("replaced", reload.result().stdout)
            # The old instance drains after the reload has returned, and accepts watches until then.
            self.assert_fails("UNAVAILABLE", "etcdserver: server stopped", stream.next)
        stream = self.stream(client)
        stream.watch(key=b"k", start_revision=first)
        self.assertEqual([event.kv.mod_revision for event in stream.events(len(written))], written)
        node.stop()


class RaftCluster(EtcdFieldTest):
    strategy = "raft"

    def test_a_sharded_node_refuses_to_start(self):
        node, = self.members(1, {"service": [
            {"plugin": "sharding", "options": {"cluster": "field", "shard": "first"}}]})
        self.assertEqual(node.start().exit_code(), 78)
        node.wait_for_log("a cluster without shards")

    def test_members_and_the_loss_of_the_quorum(self):
        nodes = self.cluster(3)
        leader = self.leader(nodes)
        survivor = next(node for node in nodes if node is not leader)
        client, impatient = self.client(survivor), self.client(survivor, hasleader="true")
        self.wait_healthy(survivor)
        urls = {node.id: [f"http://{node.host}:{ETCD}"] for node in nodes}
        wait_until(lambda: urls == {member.name: member.clientURLs
                                    for member in client.MemberList().members}, "all are listed")
        ids = {member.name: member.ID for member in client.MemberList().members}
        wait_until(lambda: client.Status().leader == ids[self.leader(nodes).id],
                   "it names the leader")
        self.assertEqual(len({self.client(node).Status().header.cluster_id for node in nodes}), 1)
        wait_until(lambda: client.serves("Put", key=b"k"), "a write succeeds")
        streams = [self.stream(one) for one in (client, impatient)]
        for stream in streams:
            stream.watch(key=b"k")
        for node in nodes:
            if node is not survivor:
                node.kill()
        self.assert_fails("UNAVAILABLE", "etcdserver: no leader", streams[1].next)
        self.assert_fails("UNAVAILABLE", "etcdserver: no leader", impatient.Put, key=b"k")
        self.assertEqual(client.Range(key=b"k", serializable=True).count, 1)
        self.assertEqual([survivor.request("GET", path, port=ETCD).status
                          for path in ("/health", "/readyz", "/livez")], [503, 503, 200])


class LeaderFollowerCluster(EtcdFieldTest):
    strategy = "leader-follower"

    def test_a_follower_has_applied_the_writes_that_it_acknowledges(self):
        nodes = self.cluster(3)
        client = self.client(nodes[1])
        wait_until(lambda: client.serves("Put", key=b"k"), "a write succeeds")
        for _ in range(200):
            revision = client.Put(key=b"k").header.revision
            row, = client.Range(key=b"k", serializable=True).kvs
            self.assertEqual(row.mod_revision, revision)
