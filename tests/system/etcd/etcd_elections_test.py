"""The services Lock and Election, beside etcd's own and under faults."""
import base64
import re
import signal
import socket

from etcd_api import ETCD, EtcdFieldTest, as_dict, prefix
from etcd_differential_test import normalized
from nodes import SUBNET, wait_until


def wait_for_line(client, count):
    def has_count():
        call = client.start("Range", **prefix(b"n/"))
        return call.exception() is None and call.result().count == count
    wait_until(has_count, f"the line has {count} keys")


def grant(client, leases):
    for call in [client.start("LeaseGrant", ID=lease, TTL=3600) for lease in leases]:
        call.result()


class BesideEtcd(EtcdFieldTest):
    """Each story yields its replies and its calls. Revisions are compared by their order."""

    def compare(self, story):
        def transcript(client):
            grant(client, (10, -11, 12))
            replies = [reply.result() if hasattr(reply, "code") and not reply.exception() else reply
                       for reply in story(client)]
            replies = [(reply.code(), reply.details()) if hasattr(reply, "code") else as_dict(reply)
                       for reply in replies]
            revisions = set()
            for reply in replies:
                if "leader" in reply:
                    reply["leader"]["key_revision"] = reply["leader"].pop("rev")
            normalized(replies, lambda revision, is_exact: is_exact and revisions.add(revision))
            return normalized(replies, lambda own, _: sum(one <= own for one in revisions))
        self.maxDiff = None
        self.assertEqual(transcript(self.real_etcd(f"{SUBNET}.200")[1]),
                         transcript(self.serve()[1]))

    def test_locks(self):
        def story(client):
            yield client.start("Lock", name=b"n", lease=99)
            yield (held := client.Lock(name=b"n", lease=10))
            second = client.start("Lock", name=b"n", lease=-11)
            wait_for_line(client, 2)
            leaving = client.start("Lock", name=b"n", lease=12)
            wait_for_line(client, 3)
            yield client.Range(**prefix(b"n/"))
            leaving.cancel()
            wait_for_line(client, 2)
            third = client.start("Lock", name=b"n", lease=12)
            wait_for_line(client, 3)
            self.assertFalse(second.done())
            yield client.Unlock(key=held.key)
            yield second
            self.assertFalse(third.done())
            client.LeaseRevoke(ID=-11)
            yield third
            yield client.Lock(name=b"n", lease=12)
            yield client.Range(**prefix(b"n/"))
            yield client.Unlock(key=b"absent")
            yield client.start("Unlock")
            yield client.Lock(lease=10)
            lease = client.Range(key=client.Lock(name=b"other").key).kvs[0].lease
            self.assertEqual(client.LeaseTimeToLive(ID=lease).grantedTTL, 60)
        self.compare(story)

    def test_elections(self):
        def story(client):
            yield client.start("Leader", name=b"n")
            observer = self.stream(client, "Observe")
            observer.send(name=b"n")
            yield (won := client.Campaign(name=b"n", lease=10, value=b"a"))
            yield observer.next()
            rival = client.start("Campaign", name=b"n", lease=-11, value=b"b")
            wait_for_line(client, 2)
            yield client.Proclaim(leader=won.leader, value=b"c")
            yield observer.next()
            yield client.Resign(leader={"key": won.leader.key, "rev": 1, "lease": 10})
            yield client.Leader(name=b"n")
            self.assertFalse(rival.done())
            yield client.Resign(leader=won.leader)
            yield rival
            yield observer.next()
            yield client.start("Proclaim", leader=won.leader)
            yield client.start("Proclaim")
            yield client.start("Resign")
            client.Campaign(name=b"n", lease=-11, value=b"d")
            yield observer.next()
            client.LeaseRevoke(ID=-11)
            yield client.start("Leader", name=b"n")
            yield client.Campaign(name=b"n", lease=12)
            yield observer.next()
        self.compare(story)


class Waiting(EtcdFieldTest):
    def setUp(self):
        super().setUp()
        self.one, self.etcd = self.serve()
        grant(self.etcd, range(1, 60))
        self.held = self.etcd.Lock(name=b"n", lease=1)

    def test_many_calls_of_one_connection_win_in_order(self):
        calls = {lease: self.etcd.start("Lock", name=b"n", lease=lease) for lease in range(2, 60)}
        wait_for_line(self.etcd, 59)
        for row in self.etcd.Range(**prefix(b"n/"), sort_target="CREATE").kvs[1:]:
            self.assertFalse(any(call.done() for call in calls.values()))
            self.etcd.Unlock(key=self.held.key)
            self.held = calls.pop(row.lease).result()
        self.assertEqual(self.one.kvctl("lock", "--no-wait", "n", "--", "true",
                                        check=False).returncode, 6)

    def test_a_call_whose_lease_has_ended_does_not_win(self):
        for lease, method, text in ((2, "Lock", "session is expired"),
                                    (3, "Campaign", "not leader")):
            call = self.etcd.start(method, name=b"n", lease=lease)
            wait_for_line(self.etcd, 2)
            self.etcd.LeaseRevoke(ID=lease)
            self.assert_fails("UNKNOWN", text, call.result)

    def test_a_lost_connection_and_a_shutdown_leave_no_key(self):
        body = b'{"name": "%s", "lease": 2}' % base64.b64encode(b"n")
        with socket.create_connection((self.one.host, ETCD)) as gateway:
            gateway.sendall(b"POST /v3/lock/lock HTTP/1.1\r\nHost: x\r\n"
                            b"Content-Length: %d\r\n\r\n%s" % (len(body), body))
            wait_for_line(self.etcd, 2)
        wait_for_line(self.etcd, 1)
        call = self.etcd.start("Lock", name=b"n", lease=2)
        wait_for_line(self.etcd, 2)
        self.one.stop()
        self.assert_fails("UNAVAILABLE", "server stopped", call.result)
        self.assertEqual(list(self.one.start().wait_ready().get_all()), ["n/1"])


class RaftWaiting(EtcdFieldTest):
    strategy = "raft"

    def start_waiting(self, first):
        """Returns a call that waits behind the key n/holder, and its lease."""
        client = self.client(first, hasleader="true")  # as Java's client does
        wait_until(lambda: client.serves("Put", key=b"n/holder"), "a write succeeds")
        lease = first.write("POST", "/v1/leases", '{"ttl": 3600}').body["id"]
        calls = []

        def is_waiting():
            if not calls or calls[-1].done():  # an election has interrupted it
                self.assertTrue(not calls or calls[-1].exception())
                calls.append(client.start("Lock", name=b"n", lease=int(lease), timeout=600))
            return first.metric("kvhost_store_watches ") == 2
        wait_until(is_waiting, "the call waits")
        return calls[-1], int(lease)

    def test_an_abandoned_call_does_not_release_the_lock_of_its_retry(self):
        first, other, _ = self.cluster(3, {"node.request_timeout": "20s"})
        call, lease = self.start_waiting(first)

        def ended_calls():
            page = first.request("GET", "/metrics", port=12112).body
            return sum(map(int, re.findall(rb'requests_total{method="Lock".* (\d+)', page)))
        before = ended_calls()
        first.pause()
        call.cancel()
        self.leader(self.nodes[1:])
        other.write("DELETE", "/v1/kv/n/holder")
        client = self.client(other)
        wait_until(lambda: client.serves("Lock", name=b"n", lease=lease), "the retry wins")
        first.process.send_signal(signal.SIGCONT)
        wait_until(lambda: ended_calls() > before, "it has ended")
        self.assertEqual(list(first.get_all()), [f"n/{lease:x}"])

    def test_a_call_keeps_its_place_without_a_quorum(self):
        first, *others = self.cluster(3, {"node.request_timeout": "20s"})
        call, lease = self.start_waiting(first)
        for node in others:
            node.kill()
        for _ in range(2):
            first.request("GET", "/v1/watch")  # returns when the store ends its watches
        self.start(others)
        self.assertFalse(call.done())
        others[0].write("DELETE", "/v1/kv/n/holder")
        self.assertEqual(call.result().key, b"n/%x" % lease)

    def test_a_call_that_is_cancelled_without_a_quorum_leaves_later(self):
        first, *others = self.cluster(3, {"node.request_timeout": "2s"})
        call, _ = self.start_waiting(first)
        for node in others:
            node.kill()
        first.request("GET", "/v1/watch")
        call.cancel()
        for _ in range(2):
            self.assertFalse(self.client(first).serves("Put", key=b"k"))
        self.start(others)
        wait_for_line(self.client(first), 1)
