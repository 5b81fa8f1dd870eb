"""Large results of Lua scripts wait for memory."""
import contextlib
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

from nodes import PATIENCE_S, SANITIZED, FieldTest, wait_until
from secure import Redis

SIZE = 6 << 20
COMPUTED = f"return string.rep(string.rep('x', 65536), {SIZE >> 16})"
# Doubling is fast even under a sanitizer, so these scripts outrun the evictions.
COUNTED = (f"redis.call('incr', KEYS[1]) local s = string.rep('x', {SIZE >> 7}) "
           "for i = 1, 7 do s = s .. s end return s")


def send_until_closed(client, commands):
    with contextlib.suppress(OSError):
        client.send(*commands)


class LargeResults(FieldTest):
    def start_node(self, timeout_s=PATIENCE_S):
        self.one = self.node({"engine.memory": "64MiB", "engine.max_value_size": "6MiB",
                              "node.request_timeout": f"{timeout_s}s"}).start().wait_ready()

    def connect(self):
        client = Redis(self.one.host)
        self.addCleanup(client.close)
        return client

    def abandon(self, *commands, count=60):
        clients = [self.connect() for _ in range(count)]
        for client in clients:
            client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        for client in clients:
            threading.Thread(target=send_until_closed, args=(client, commands), daemon=True).start()
        return clients

    def check_unread(self, *commands, count=60):
        self.start_node()
        self.assertEqual(self.connect()("SET", "k", bytes(SIZE)), "OK")
        self.abandon(*commands, count=count)
        self.check_peak(6)

    def check_peak(self, result_mib):
        wait_until(lambda: self.one.log().count("disconnected the slow client") >= 4,
                   "the node closes some clients")
        self.assertEqual(self.connect()("EVAL", "return redis.call('incr', 'other')", 0), 1)
        print(f"the peak was {(peak := self.one.memory_mib()):.0f} MiB")
        if not SANITIZED:
            self.assertLess(peak, 2 * 64 + 2 * result_mib)

    def test_computed_results(self):
        self.check_unread(("EVAL", COMPUTED, 0))

    def test_scripts_wait_until_a_result_is_read_or_its_client_is_closed(self):
        # The kernel's buffers hide little of such a result, and the scripts outrun the evictions.
        self.start_node()
        self.abandon(("EVAL", COMPUTED.replace(str(SIZE >> 16), "256"), 0), count=30)
        self.check_peak(16)

    def test_returned_arguments(self):
        self.check_unread(("EVAL", "return ARGV[1]", 0, bytes(SIZE)), count=30)

    def test_values_of_declared_keys(self):
        self.check_unread(("EVAL", "return redis.call('get', KEYS[1])", 1, "k"))

    def test_values_of_undeclared_keys_in_a_transaction(self):
        self.check_unread(("MULTI",), ("EVAL", "return redis.call('get', 'k')", 0), ("EXEC",))

    def test_clients_that_read_get_their_results_and_each_script_writes_once(self):
        self.start_node()
        with ThreadPoolExecutor(8) as pool:
            sizes = pool.map(lambda _: len(self.connect()("EVAL", COUNTED, 1, "n")), range(8))
        self.assertEqual((set(sizes), self.connect()("GET", "n")), ({SIZE}, "8"))

    def test_the_time_behind_running_scripts_does_not_count(self):
        self.start_node(timeout_s=2)
        reader = self.connect()
        reader("SET", "large", "x" * 300_000)
        spin = ("local function now() local t = redis.call('time') return t[1] + t[2] / 1e6 end "
                "local stop = now() + 0.5 while now() < stop do end return #ARGV[1]")
        spinners = [self.connect() for _ in range(8)]
        for client in spinners:
            client.send(("EVAL", spin, 0, "x" * 300_000))
        self.assertEqual(spinners[0].reply(), 300_000)
        self.assertEqual(len(reader("EVAL", "return redis.call('get', KEYS[1])", 1, "large")),
                         300_000)
        self.assertEqual([client.reply() for client in spinners[1:]], [300_000] * 7)

    def test_a_script_that_waits_too_long_fails_and_writes_nothing(self):
        self.start_node(timeout_s=2)
        clients = self.abandon(("EVAL", COUNTED, 1, "n"))
        replies = [client.socket.recv(200) for client in clients]
        refused = sum(reply.startswith(b"-TIMEOUT the script wrote nothing") for reply in replies)
        self.assertGreater(refused, 0)
        self.assertLessEqual(int(self.connect()("GET", "n") or 0), len(clients) - refused)


class Garbage(FieldTest):
    def test_script_threads_keep_no_memory_of_finished_scripts(self):
        # The results are small, so the budget for requests sees none of this memory.
        for script, result in (
                ("return #string.rep(string.rep('x', 65536), 96)", 6 << 20),
                ("return #string.rep(string.rep('x', 65536), 20)", 20 << 16),
                ("local t = {} for i = 1, 200000 do t[i] = {i} end return #t", 200000)):
            with self.subTest(script):
                node = self.node({"engine.memory": "64MiB",
                                  "node.request_timeout": f"{PATIENCE_S}s"}).start().wait_ready()

                def evaluate(_):
                    with contextlib.closing(Redis(node.host)) as client:
                        return client("EVAL", script, 0)

                before = node.memory_mib("VmRSS")
                with ThreadPoolExecutor(16) as pool:
                    self.assertEqual(set(pool.map(evaluate, range(16))), {result})
                if not SANITIZED:
                    self.assertLess(node.memory_mib("VmRSS") - before, 16)
