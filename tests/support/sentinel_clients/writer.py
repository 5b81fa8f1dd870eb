"""Writes numbered keys through redis-py's Sentinel, and prints each acknowledged one with its time.

Arguments: the master's name, a prefix, and the sentinels as HOST:PORT. The variables SECRET and CA
turn on a login and TLS.
"""
import itertools
import os
import sys
import time

from redis import RedisError, Sentinel
from redis.backoff import NoBackoff
from redis.retry import Retry

name, prefix, *members = sys.argv[1:]
options = {"socket_timeout": 1, "password": os.environ.get("SECRET")}
if "CA" in os.environ:
    options |= {"ssl": True, "ssl_ca_certs": os.environ["CA"]}
sentinels = [(host, int(port)) for host, port in (one.split(":") for one in members)]
ask_once = options | {"retry": Retry(NoBackoff(), 0)}
master = Sentinel(sentinels, sentinel_kwargs=ask_once, **options).master_for(name)
for number in itertools.count():
    try:
        master.set(f"{prefix}{number}", "v")
        print("written", number, time.time(), flush=True)
    except RedisError as error:
        print("failed:", error, flush=True)
    time.sleep(0.02)
