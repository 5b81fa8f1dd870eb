"""With enable_sentinel = false, a Redis client keeps its connection while there is no quorum."""
import time

from lua.script_test import configure_resp
from nodes import wait_until
from secure import Redis, SecureFieldTest


class Raft(SecureFieldTest):
    strategy = "raft"

    def test_a_refused_client_retries_on_its_connection(self):
        node, peer = self.members(2, {"node.request_timeout": "1s"})
        self.start([node, peer])
        listener = self.keep(Redis(node.host))
        listener("SUBSCRIBE", "+switch-master")
        self.assertTrue(self.reload(configure_resp(node, enable_sentinel=False)))
        self.assertEqual(listener.rest(), b"")

        redis = self.keep(Redis(node.host))
        self.assertIn("unknown command", redis("SENTINEL", "MASTERS"))
        self.assertIn("unknown command", redis("SUBSCRIBE", "+switch-master"))
        peer.kill()
        wait_until(lambda: redis("SET", "k", "v").startswith("NOREPLICAS"), "a write is refused")
        # A sentinel would close the connection after 2 s, and looks once a second.
        time.sleep(4.5)
        self.assertRegex(redis("SET", "k", "v"), "^(NOREPLICAS|TIMEOUT)")
        peer.start()
        wait_until(lambda: redis("SET", "k", "v") == "OK", "the same connection writes")


class LeaderFollower(Raft):
    strategy = "leader-follower"
