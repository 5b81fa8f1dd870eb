#!/usr/bin/env python3
"""redis-benchmark against a node and against redis-server, in turns, so that both meet the same machine.

  redis_benchmark.py BUILD_DIRECTORY [--keys N] [--rounds N] [--seconds S] [--json FILE]
                     [--tests ping,set,…] [--pipelines 1,16]
  or  scripts/bench --resp

redis-server keeps an append-only file and syncs it every second; the node has wal_sync = "interval". 50 clients,
values of 100 bytes, without pipelining and with 16 commands in a pipeline. The table shows medians of the rounds;
ratios are taken round by round, and the interval is the 95 % one of their median's bootstrap. Beside them: the
processor time of the server per request, which other programs on the machine disturb less than the rates. The next
row begins when the server has done what the last one left to do (compaction, a rewritten file), and that counts there."""

import argparse
import csv
import io
import json
import os
import random
import statistics
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../tests/system/resp"))
from resp_pair import Node, RedisServer, WorkFolder  # noqa: E402

NAMES = ("redis", "kvhost")
RESAMPLES = 2000
MOST_QUIET_S = 10
QUIET_LOOKS = 3


def benchmark(port, test, pipeline, requests, keys):
    """Requests per second of each row of redis-benchmark's answer."""
    said = subprocess.run(["redis-benchmark", "-p", str(port), "-t", test, "-c", "50", "-d", "100", "-P",
                           str(pipeline), "-n", str(requests), "-r", str(keys), "--csv"],
                          stdout=subprocess.PIPE, check=True).stdout.decode()
    return {row[0].split(" ")[0]: float(row[1])
            for row in csv.reader(io.StringIO(said)) if len(row) >= 2 and row[0] != "test"}


def processor_us(server):
    """What the server has used so far."""
    with open("/proc/%d/stat" % server.process.pid) as stat:
        fields = stat.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) * 1e6 / os.sysconf("SC_CLK_TCK")


def wait_until_quiet(server):
    """Until it uses less than a twentieth of a processor for a while: both servers notice only after some
    tenths of a second that there is time to tidy up."""
    until = time.monotonic() + MOST_QUIET_S
    used = processor_us(server)
    quiet = 0
    while quiet < QUIET_LOOKS and time.monotonic() < until:
        time.sleep(0.2)
        before, used = used, processor_us(server)
        quiet = quiet + 1 if used - before < 0.05 * 0.2e6 else 0


def measure(servers, arguments, speeds, results):
    """One round: every row, on one server after the other."""
    for pipeline in map(int, arguments.pipelines.split(",")):
        for test in arguments.tests.split(","):
            for name, server in servers:
                # As many requests as the last time took long enough.
                speed = speeds.get((pipeline, test, name), 20_000 * min(pipeline, 8))
                requests = max(10_000, int(speed * arguments.seconds))
                before_us = processor_us(server)
                rows = benchmark(server.port, test, pipeline, requests, arguments.keys)
                wait_until_quiet(server)
                us = (processor_us(server) - before_us) / requests / len(rows)
                speeds[(pipeline, test, name)] = min(rows.values())
                for row, rate in rows.items():
                    results.setdefault((pipeline, row), {}).setdefault(name, []).append((rate, us))


def interval(ratios):
    """Where the median of other such rounds would lie, 95 times of 100."""
    chance = random.Random(1)
    medians = sorted(statistics.median(chance.choices(ratios, k=len(ratios))) for _ in range(RESAMPLES))
    return medians[int(0.025 * RESAMPLES)], medians[int(0.975 * RESAMPLES)]


def summary(results):
    table = []
    for (pipeline, test), rates in sorted(results.items()):
        ratios = [ours[0] / theirs[0] for ours, theirs in zip(rates["kvhost"], rates["redis"])]
        low, high = interval(ratios)
        table.append({"pipeline": pipeline, "test": test,
                      **{name: round(statistics.median(rate for rate, _ in rates[name])) for name in NAMES},
                      "ratio": round(statistics.median(ratios), 2), "low": round(low, 2), "high": round(high, 2),
                      **{name + "_us": round(statistics.median(us for _, us in rates[name]), 2) for name in NAMES}})
    return table


def show(table):
    print("%-4s %-12s %12s %12s %6s   %-11s %9s %10s" % ("-P", "test", "redis 1/s", "kvhost 1/s", "ratio",
                                                         "interval", "redis us", "kvhost us"))
    for row in table:
        print("%-4d %-12s %12d %12d %6.2f   %.2f – %.2f %9.2f %10.2f" % tuple(row.values()))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("build", type=os.path.abspath)
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--seconds", type=float, default=1.5)
    parser.add_argument("--tests", default="ping,set,get,incr,mset")
    parser.add_argument("--pipelines", default="1,16")
    parser.add_argument("--json")
    arguments = parser.parse_args()
    speeds, results = {}, {}
    with WorkFolder() as redis_work, WorkFolder() as node_work:
        redis = RedisServer(redis_work, ("--appendonly", "yes", "--appendfsync", "everysec"))
        node = Node(arguments.build, node_work)
        try:
            servers = [("redis", redis), ("kvhost", node)]
            for _, server in servers:
                benchmark(server.port, "set", 64, arguments.keys, arguments.keys)
                wait_until_quiet(server)
            for _ in range(arguments.rounds):
                measure(servers, arguments, speeds, results)
                servers.reverse()  # neither is always the first
        finally:
            redis.stop()
            node.terminate()
    table = summary(results)
    show(table)
    if arguments.json:
        with open(arguments.json, "w") as out:
            json.dump({"keys": arguments.keys, "rounds": arguments.rounds, "seconds": arguments.seconds,
                       "rows": table}, out, indent=1)
    return 0


if __name__ == "__main__":
    sys.exit(main())
