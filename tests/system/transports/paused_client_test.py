"""A client that was paused past its deadline still takes the reply that has arrived meanwhile."""
import os
import select
import signal
import socket
import subprocess
import time

from nodes import BUILD, PATIENCE_S, FieldTest

TIMEOUT_S = PATIENCE_S // 6


class PausedClient(FieldTest):
    def relay_until(self, wanted, client, server):
        """Returns the server's bytes that contain `wanted`, without passing them on."""
        while True:
            source = select.select([client, server], [], [], PATIENCE_S)[0][0]
            self.assertTrue(data := source.recv(65536))
            if wanted in data:
                return data
            (client if source is server else server).sendall(data)

    def test_the_reply_is_read_before_the_deadline_is_checked(self):
        node = self.node().start().wait_ready()
        node.kvctl("put", "key", "awaited")
        proxy = self.enterContext(socket.create_server((node.host, 0)))
        proxy.settimeout(PATIENCE_S)
        process = self.enterContext(subprocess.Popen(
            [BUILD / "bin/kvctl", "--endpoint", f"{node.host}:{proxy.getsockname()[1]}",
             "--timeout", f"{TIMEOUT_S}s", "get", "key"], stdout=subprocess.PIPE))
        self.addCleanup(process.kill)
        with proxy.accept()[0] as client, socket.create_connection(
                node.endpoint.split(":"), PATIENCE_S) as server:
            reply = self.relay_until(b"awaited", client, server)
            time.sleep(1)  # After 0.3 s, the caller leaves the reading to the connection's thread.
            process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            client.sendall(reply)
            time.sleep(TIMEOUT_S + 3)
            process.send_signal(signal.SIGCONT)
            self.assertEqual(process.communicate(timeout=PATIENCE_S)[0].strip(), b"awaited")
