"""An application may open its watch before the cluster has its first leader."""
import http.client
import signal

from nodes import PATIENCE_S, FieldTest, wait_until


class Raft(FieldTest):
    strategy = "raft"

    def watch(self, node):
        wait_until(node.start().status, "the node runs")
        connection = http.client.HTTPConnection(node.host, 18080, timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        connection.request("GET", "/v1/watch?prefix=early")
        events = connection.getresponse()
        self.assertEqual(events.status, 200)
        return events

    def watch_a_new_cluster(self):
        """Returns the line of the first write, or the line that ends the watch."""
        first, *others = nodes = self.members(3)
        # The watch waits only a few seconds, and a start can take longer on a busy machine.
        for node in others:
            wait_until(node.start().status, "the node runs")
            node.pause()
        events = self.watch(first)
        for node in others:
            node.process.send_signal(signal.SIGCONT)
        others[0].wait_ready().put("early-key")
        line = next((line for line in events if b"early-key" in line or b"no-quorum" in line), b"")
        for node in nodes:
            node.kill()
        return line

    def test_the_watch_gets_the_first_write(self):
        # A cluster that forms after the watch has given up shows nothing, so another one is tried.
        for _ in range(5):
            line = self.watch_a_new_cluster()
            if b"no-quorum" not in line:
                break
        self.assertIn(b"early-key", line)

    def test_the_watch_ends_if_the_cluster_does_not_form(self):
        self.assertIn(b"no-quorum", self.watch(self.members(3)[0]).read())


class LeaderFollower(Raft):
    strategy = "leader-follower"
