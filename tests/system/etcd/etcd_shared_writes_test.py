"""etcd's watchers see every delete, although Redis commands share their writes."""
from etcd_api import EtcdFieldTest
from secure import Redis

RELEASE = ("EVAL", "return redis.call('del', KEYS[1])", 1, "lock")
TAKE = ("EVAL", "return redis.call('set', KEYS[1], 'mine', 'NX')", 1, "lock")
CYCLES = 20


class SharedWrites(EtcdFieldTest):
    def test_a_lock_that_a_pipeline_releases_and_takes_again(self):
        node, etcd = self.serve()
        redis = Redis(node.host)
        self.addCleanup(redis.close)
        redis(*TAKE)
        watch = etcd.stream()
        self.addCleanup(watch.close)
        watch.watch(key=b"lock")
        for cycle in (RELEASE, TAKE), (("GETDEL", "lock"), ("APPEND", "lock", "mine")):
            redis.pipeline(*cycle * CYCLES)
            events = [event for reply in watch.until_progress() for event in reply.events]
            self.assertEqual([event.EventType.Name(event.type) for event in events],
                             ["DELETE", "PUT"] * CYCLES)
