"""Sends the same random requests to etcd and to kvhost, and compares the replies and the events.

kvhost's revisions have gaps, so they are mapped to etcd's by their order. KVHOST_SEED and
KVHOST_STEPS choose another or a longer run.
"""
import bisect
import os

from etcd_api import EVERYTHING, EtcdFieldTest, as_dict, grpc
from etcd_requests import KEYS, Requests, Revision
from nodes import SUBNET, wait_until

SEED = int(os.environ.get("KVHOST_SEED", 1))
SORT_FIELDS = ["key", "version", "create_revision", "mod_revision", "value"]
EARLIER_ERRORS = ["etcdserver: key not found",
                  "etcdserver: mvcc: required revision has been compacted",
                  "etcdserver: mvcc: required revision is a future revision"]


def for_server(request, server):
    """Replaces each Revision with its number in "etcd" or "kvhost"."""
    if isinstance(request, Revision):
        return getattr(request, server)
    if isinstance(request, dict):
        return {name: for_server(value, server) for name, value in request.items()}
    return [for_server(item, server) for item in request] if isinstance(request, list) else request


def normalized(value, map_revision):
    """Maps the revisions of a reply, and drops what may differ between the servers."""
    if isinstance(value, list):
        return [normalized(item, map_revision) for item in value]
    if not isinstance(value, dict):
        return value
    return {name: map_revision(int(item), name != "revision") if name.endswith("revision")
            else normalized(item, map_revision)
            for name, item in value.items() if name not in ("cluster_id", "member_id", "raft_term")}


def blur_ties(request, reply):
    """etcd leaves the order of equal rows open, so only the field that is sorted by can count."""
    for op, answer in zip(request.get("success" if reply.get("succeeded") else "failure", []),
                          reply.get("responses", [])):
        (inner_request,), (inner_reply,) = op.values(), answer.values()
        blur_ties(inner_request, inner_reply)
    if request.get("sort_target") and "kvs" in reply:
        order = [row.get(SORT_FIELDS[request["sort_target"]]) for row in reply["kvs"]]
        rows = [] if reply.get("more") else sorted(reply["kvs"], key=lambda row: row["key"])
        reply["kvs"] = order, rows


def matches(watch, event):
    key, end = watch["key"] or b"\0", watch.get("range_end")
    is_inside = key <= event.kv.key and (end == b"\0" or event.kv.key < end) if end else (
        key == event.kv.key)
    return is_inside and event.type not in watch["filters"]


class DifferentialFieldTest(EtcdFieldTest):
    steps = 600

    def to_etcd(self, revision, is_exact):
        """A key's revision must be that of a change. A header's may also follow one."""
        found = self.revisions[bisect.bisect(self.revisions, revision, key=lambda r: r.kvhost) - 1]
        return f"unknown {revision}" if is_exact and found.kvhost != revision else found.etcd

    def assert_same(self, theirs, ours, context, request=None):
        theirs = normalized(theirs, lambda revision, _: revision)
        ours = normalized(ours, self.to_etcd)
        for reply in (theirs, ours) if request else ():
            blur_ties(request, reply)
        self.assertEqual(theirs, ours, f"seed {SEED}: {context}")

    def member(self):
        return self.requests.random.choice(
            [client for node, client in self.clients.items() if node.is_running()])

    def follow(self):
        """Opens kvhost's watch of all keys, after the last event that has arrived."""
        self.our_events = self.stream(self.member())
        self.our_events.watch(**EVERYTHING, prev_kv=True,
                              start_revision=self.revisions[-1].kvhost + 1)

    def compare_events(self, context):
        theirs = self.their_events.events(1)
        ours = self.our_events.events(len(theirs))
        self.assertGreater(ours[0].kv.mod_revision, self.revisions[-1].kvhost)
        self.revisions.append(Revision(theirs[0].kv.mod_revision, ours[0].kv.mod_revision))
        self.assert_same([*map(as_dict, theirs)], [*map(as_dict, ours)], f"events of {context}")
        self.log += theirs

    def compare_call(self, method, request):
        calls = (self.etcd.start(method, **for_server(request, "etcd")),
                 self.member().start(method, **for_server(request, "kvhost")))
        theirs, ours = ({"error": (call.code(), call.details())} if call.exception()
                        else as_dict(call.result()) for call in calls)
        context = f"{method} {request}"
        self.outcomes.add((method, calls[0].details() or ""))
        if int(theirs.get("header", {}).get("revision", 0)) > self.revisions[-1].etcd:
            self.assertNotIn("error", ours, context)
            self.compare_events(context)
        # Of several errors in one request, kvhost finds a missing lease last.
        if (method in ("Put", "Txn") and calls[0].code() == grpc.StatusCode.NOT_FOUND
                and calls[1].details() in EARLIER_ERRORS):
            return
        if method == "Compact" and "error" not in theirs:
            self.compacted = request["revision"]
        for reply in (theirs, ours) if method.startswith("Lease") else ():
            reply.pop("header", None)
            reply["keys"] = sorted(reply.get("keys", []))
            reply["leases"] = sorted(lease["ID"] for lease in reply.get("leases", []))
            if "grantedTTL" in reply:
                reply["TTL"] = 0 < int(reply["TTL"]) <= int(reply["grantedTTL"])
        self.assert_same(theirs, ours, context, request)

    def compare_watch(self):
        """Replays the past. etcd 3.4 loses deletes and previous values at its compaction mark."""
        start = self.requests.random.choice(self.revisions[-40:])
        if start == self.compacted or start == self.revisions[0]:
            return
        request = self.requests.watch()
        member = self.member()
        member.Range(key=b"catch up")
        theirs, ours = self.etcd.stream(), member.stream()
        created = [stream.watch(**request, start_revision=revision)
                   for stream, revision in zip((theirs, ours), start)]
        context = f"watch {request} from {start}"
        self.assert_same(*map(as_dict, created), context)
        if not created[0].canceled and start < self.compacted:
            self.assertEqual((theirs.next().compact_revision, ours.next().compact_revision),
                             self.compacted, context)
        elif not created[0].canceled:
            expected = theirs.events(sum(event.kv.mod_revision >= start.etcd
                                         and matches(request, event) for event in self.log))
            events = [event for reply in ours.until_progress() for event in reply.events]
            self.assert_same([*map(as_dict, expected)], [*map(as_dict, events)], context)
        theirs.close()
        ours.close()

    def compare_pages(self):
        """Lists one revision in pages, and counts the present one, while the keys change."""
        request = EVERYTHING | {"revision": self.revisions[-1], "limit": 2}
        request |= self.requests.flags(0.5, "keys_only")
        for key in KEYS[::4]:
            self.compare_call("Range", request | {"key": key})
            self.compare_call("Txn", self.requests.txn())
            self.compare_call("Range", EVERYTHING | {"count_only": True})

    def wait_for_service(self):
        """Returns when every running member can write. Leases are not revisions of etcd."""
        def can_write(client):
            error = client.start("LeaseRevoke", ID=99).exception()
            return error.code() == grpc.StatusCode.NOT_FOUND and client.serves(
                "DeleteRange", key=b"absent")
        for node, client in self.clients.items():
            if node.is_running():
                wait_until(lambda: can_write(client), f"{node.id} serves")

    def compare(self, nodes, faults):
        self.maxDiff = None
        _, self.etcd = self.real_etcd(f"{SUBNET}.200")
        self.clients = {node: self.client(node) for node in nodes}
        self.wait_for_service()
        first = self.clients[nodes[0]].Range(key=b"a").header.revision
        self.revisions, self.log, self.outcomes = [Revision(1, first)], [], set()
        self.compacted = Revision(0, 0)
        self.requests = Requests(SEED, self.revisions, may_be_stale=len(nodes) == 1)
        self.their_events = self.stream(self.etcd)
        self.their_events.watch(**EVERYTHING, prev_kv=True)
        self.follow()
        steps = int(os.environ.get("KVHOST_STEPS", self.steps)) // (len(faults) + 1)
        for fault in faults + [None]:
            for step in range(steps):
                self.compare_call(*self.requests.next())
                if step % 40 == 39:
                    self.compare_watch()
                    self.compare_pages()
            if fault:
                self.our_events.close()
                fault()
                self.wait_for_service()
                self.follow()
            self.compare_call("Range", EVERYTHING)
        self.assertEqual(len(self.our_events.until_progress()), 1, "kvhost sent further events")
        self.assertGreater(len(self.revisions), steps // 5)
        self.assertGreater(len(self.outcomes), 15, self.outcomes)


class OneNode(DifferentialFieldTest):
    steps = 1600

    def test_replies_and_events_match_across_crashes_and_compactions(self):
        node = self.node().start().wait_ready()

        def crash():
            node.kill()
            node.start().wait_ready()

        self.compare([node], [crash, lambda: node.kvctl("compact"), crash])


class Failover:
    def test_replies_and_events_match_across_a_failover(self):
        nodes = self.cluster(3)
        lost = self.leader(nodes)

        def fail_over():
            lost.kill()
            if self.strategy == "leader-follower":
                promote = ("cluster", "promote", nodes[1].id)
                wait_until(lambda: nodes[1].kvctl(*promote, check=False).returncode == 0,
                           "a follower is promoted")

        self.compare(nodes, [fail_over, lambda: lost.start().wait_ready()])
        revision = self.revisions[-1].kvhost
        hashes = {client.HashKV(revision=revision).hash for client in self.clients.values()}
        self.assertEqual(len(hashes), 1)


class RaftFailover(Failover, DifferentialFieldTest):
    strategy = "raft"


class LeaderFollowerFailover(Failover, DifferentialFieldTest):
    strategy = "leader-follower"
