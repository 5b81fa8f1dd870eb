"""Patroni ignores a watch's cancellation, and lists its keys again only when the stream ends."""
import http.client
import json

from etcd_api import ETCD, EtcdFieldTest
from nodes import PATIENCE_S


class Cancelled(EtcdFieldTest):
    def watch(self, node, *starts):
        connection = http.client.HTTPConnection(node.host, ETCD, timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        connection.request("POST", "/v3/watch", "".join(
            json.dumps({"create_request": {"key": "aw==", "start_revision": start}})
            for start in starts))
        return (json.loads(line)["result"] for line in connection.getresponse())

    def test_a_stream_ends_with_its_last_watch_if_no_request_can_follow(self):
        node, client = self.serve()
        old, mark = (client.Put(key=b"k").header.revision for _ in range(2))
        client.Compact(revision=mark)
        self.assertEqual([line.get("compact_revision") for line in self.watch(node, old)],
                         [None, str(mark)])

        lines = self.watch(node, old, mark + 1)
        self.assertEqual(sum("canceled" in next(lines) for _ in range(3)), 1)
        client.Put(key=b"k")
        self.assertEqual(len(next(lines)["events"]), 1)

        # This client can still send.
        stream = self.stream(client)
        stream.watch(key=b"k", start_revision=old)
        self.assertTrue(stream.next().canceled)
        stream.watch(key=b"k", start_revision=mark)
        self.assertEqual(stream.events(2)[0].kv.mod_revision, mark)
