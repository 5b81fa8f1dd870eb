"""Independent requests that arrive together share their syncs, and keep their order."""
import struct
from concurrent.futures import ThreadPoolExecutor

from nodes import PATIENCE_S, FieldTest
from lua.script_test import configure_resp
from secure import OK, Redis, Tcp, counted
from shards import ShardedFieldTest, slot_of

REQUESTS = 300
MOST_SYNCS = 10
ATTEMPTS = 10
RELEASE = "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end"


def patient(node):
    """Lifts the limits in real time, which would end a batch of scripts on a slow machine."""
    node.config["node.request_timeout"] = f"{PATIENCE_S}s"
    return configure_resp(node, script_loop_time="1h")


class SharedSyncs:
    def count_syncs(self, work, prepare=lambda keys: None):
        counts = []
        for attempt in range(ATTEMPTS):
            keys = [f"{attempt}/{number}" for number in range(REQUESTS)]
            prepare(keys)
            before = self.one.metric("kvhost_wal_sync_duration_seconds_count")
            work(keys)
            counts.append(self.one.metric("kvhost_wal_sync_duration_seconds_count") - before)
        print(self.id(), "syncs:", counts)
        self.assertGreater(min(counts), 0)
        return counts

    def connect(self, kind):
        client = kind(self.one.host)
        self.addCleanup(client.close)
        return client

    def test_conditional_writes(self):
        redis = self.connect(Redis)

        def lock(keys):
            # Inline commands fit into the node's first read, so they are one turn of its loop.
            redis.socket.sendall("".join(f"SET {key} me NX PX 600000\r\n" for key in keys).encode())
            self.assertEqual([redis.reply() for _ in keys], ["OK"] * REQUESTS)
        # A commit thread that is still awake from an earlier write takes the first ones early.
        self.assertLessEqual(min(self.count_syncs(lock)), MOST_SYNCS)

    def test_scripts(self):
        redis = self.connect(Redis)

        def lock(keys):
            redis.pipeline(*(["SET", key, "me"] for key in keys))

        def release(keys):
            replies = redis.pipeline(*(["EVAL", RELEASE, 1, key, "me"] for key in keys))
            self.assertEqual(replies, [1] * REQUESTS)
        self.assertLessEqual(max(self.count_syncs(release, lock)), MOST_SYNCS)

    def test_the_writes_of_a_key_keep_their_order(self):
        commands = [["SET", "k", 1], ["INCR", "k"], ["SET", "k", 7, "NX"], ["DEL", "k"],
                    ["SET", "k", 5, "NX"], ["EVAL", RELEASE, 1, "k", 5], ["GET", "k"]]
        self.assertEqual(self.connect(Redis).pipeline(*commands * 30),
                         ["OK", 2, None, 1, "OK", 1, None] * 30)

    def test_binary_writes_have_their_own_versions(self):
        tcp = self.connect(Tcp)
        for number in range(REQUESTS):
            put = bytes([1, 0]) + counted("k") + counted(str(number))
            tcp.send(0x11, struct.pack("<I", 1) + put + struct.pack("<I", 0))
        replies = [tcp.reply() for _ in range(REQUESTS)]
        self.assertEqual({code for code, _ in replies}, {OK})
        versions = {struct.unpack("<Q", payload[:8])[0] for _, payload in replies}
        self.assertEqual(len(versions), REQUESTS)
        self.assertEqual(self.one.get("k"), str(REQUESTS - 1))


class Standalone(SharedSyncs, FieldTest):
    def setUp(self):
        super().setUp()
        self.one = patient(self.node({"engine.wal_sync": "always"})).start().wait_ready()


class Raft(SharedSyncs, FieldTest):
    strategy = "raft"

    def setUp(self):
        super().setUp()
        self.one = self.leader(self.start([patient(node) for node in self.members(3)]))


class RaftMoves(ShardedFieldTest):
    def test_pipelines_through_a_follower_keep_their_order(self):
        self.make_shard(self.new_group(3), initial_shards=["shard2"])
        self.make_shard(self.new_group(1))
        self.start(self.nodes)
        leader = self.leader(self.groups[0])
        follower = next(node for node in self.groups[0] if node is not leader)
        redis = self.keep(Redis(follower.host))
        keys = [key for key in (f"k{number}" for number in range(60)) if slot_of(key) < 8192]
        acknowledged = {}

        def move_back_and_forth():
            for target in ("shard2", "shard1") * 2:
                self.move("0-4095", target)

        with ThreadPoolExecutor(1) as pool:
            moves = pool.submit(move_back_and_forth)
            turn = 0
            while not moves.done():
                turn += 1
                writes = [["SET", key, f"{turn}.{step}"] for step in range(3) for key in keys]
                for (_, key, value), reply in zip(writes, redis.pipeline(*writes)):
                    if reply == "OK":
                        acknowledged[key] = value
                    else:
                        self.assertLess(slot_of(key), 4096, reply)
                        self.assertRegex(reply, f"^MOVED {slot_of(key)} ")
                staying = [key for key in keys if slot_of(key) >= 4096]
                self.assertEqual(redis.pipeline(*(["GET", key] for key in staying)),
                                 [f"{turn}.2"] * len(staying))
            moves.result()
        self.wait_for_moves(self.nodes)
        self.assertEqual(self.contents(), acknowledged)
