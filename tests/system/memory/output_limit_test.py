"""A Redis client whose unread replies exceed `output_limit`."""
import re
import signal
import time

from nodes import wait_until
from lua.script_test import configure_resp
from secure import Redis, SecureFieldTest

VALUE = "v" * (1 << 20)


class Patience(SecureFieldTest):
    def test_only_the_time_in_which_the_node_runs_counts_against_a_client(self):
        node = configure_resp(self.node({"engine.max_value_size": "1MiB"}), output_limit="64KiB")
        node.start().wait_ready()
        observer, late, stuck = (self.keep(Redis(node.host)) for _ in range(3))
        self.assertEqual(observer("SET", "k", VALUE), "OK")

        def waiting():
            return len(re.findall(r" omem=\d{7}", observer("CLIENT", "LIST")))
        for client in (late, stuck):
            client.send(["MGET"] + ["k"] * 12)
        wait_until(lambda: waiting() == 2, "both replies are queued")
        node.pause()
        time.sleep(11)
        node.process.send_signal(signal.SIGCONT)
        time.sleep(1)
        self.assertEqual(waiting(), 2)
        self.assertTrue(late.reply() == [VALUE] * 12)
        wait_until(lambda: waiting() == 0, "the other client is disconnected")
        self.assertEqual(late("PING"), "PONG")
