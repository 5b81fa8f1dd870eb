"""Counts with redis-py's cluster client until stdin ends: cluster_client.py HOST PORT"""
import logging
import select
import sys

from redis.cluster import RedisCluster

# redis-py 4.3 logs every redirect that it follows.
logging.disable()

cluster = RedisCluster(host=sys.argv[1], port=int(sys.argv[2]), decode_responses=True)
keys = [f"key{number}" for number in range(40)]
rounds = 0
while not select.select([sys.stdin], [], [], 0)[0]:
    rounds += 1
    assert [cluster.incr(key) for key in keys] == [rounds] * len(keys)
    pipeline = cluster.pipeline()
    for key in keys:
        pipeline.set(f"{{{key}}}copy", rounds, ex=600)
    assert all(pipeline.execute())
    for key in keys:
        assert cluster.mget(key, f"{{{key}}}copy") == [str(rounds)] * 2
    assert cluster.eval("return redis.call('incr', KEYS[1])", 1, "scripted") == rounds
    if rounds == 1:
        print("running", flush=True)
assert len(set(cluster.scan_iter())) == 2 * len(keys) + 1
print("ok")
