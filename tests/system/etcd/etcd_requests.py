"""Seeded random requests of etcd's API, as dictionaries.

A revision in a request is a Revision, which each server's client replaces with its own number.
"""
import random
from collections import namedtuple

Revision = namedtuple("Revision", "etcd kvhost")
FUTURE = Revision(10 ** 12, 10 ** 12)
KEYS = [b"a", b"a\0", b"a/1", b"a/2", b"a/3", b"b", b"b/1", b"b/2", b"c", b"\xff"]
VALUES = [b"", b"1", b"2", b"10", b"\xff\0", b"x" * 17_000]
LEASES = [1, 2, -3, 2 ** 63 - 1]
TARGETS = ["version", "create_revision", "mod_revision", "value", "lease"]


class Requests:
    def __init__(self, seed, revisions, may_be_stale):
        self.random = random.Random(seed)
        self.revisions = revisions
        self.may_be_stale = may_be_stale

    def chance(self, probability):
        return self.random.random() < probability

    def flags(self, probability, *names):
        return {name: True for name in names if self.chance(probability)}

    def revision(self):
        if self.chance(0.05):
            return FUTURE
        return self.random.choice(self.revisions[-self.random.choice([3, 12, 60]):])

    def key(self):
        return b"" if self.chance(0.005) else self.random.choice(KEYS)

    def keys(self, is_ordinary=False):
        """One key or a range. An ordinary range has an end that follows its start."""
        if self.chance(0.5):
            return {"key": self.key()}
        start, end = sorted(self.random.sample(KEYS, 2))
        if not is_ordinary and self.chance(0.3):
            start, end = self.random.choice([(start, b"\0"), (b"\0", b"\0"), (end, start)])
        return {"key": start, "range_end": end}

    def range(self):
        request = self.keys() | self.flags(0.15, "keys_only", "count_only")
        if self.chance(0.4):
            request["limit"] = self.random.randint(-1, 4)
        if self.chance(0.25):
            request["revision"] = self.revision()
        if self.chance(0.4):
            request |= {"sort_order": self.random.randint(1, 2),
                        "sort_target": self.random.randrange(5)}
        for name in ("min_mod", "max_mod", "min_create", "max_create"):
            if self.chance(0.07):
                request[f"{name}_revision"] = self.revision()
        return request | (self.flags(0.3, "serializable") if self.may_be_stale else {})

    def put(self):
        request = {"key": self.key()} | self.flags(0.3, "prev_kv")
        request |= self.flags(0.07, "ignore_value", "ignore_lease")
        if "ignore_value" not in request or self.chance(0.1):
            request["value"] = self.random.choice(VALUES)
        if self.chance(0.03 if "ignore_lease" in request else 0.25):
            request["lease"] = self.random.choice(LEASES)
        return request

    def delete(self, is_ordinary=False):
        return self.keys(is_ordinary) | self.flags(0.5, "prev_kv")

    def compare(self):
        target = self.random.randrange(5)
        revision = 0 if self.chance(0.3) else self.revision()
        operand = [self.random.randrange(4), revision, revision, self.random.choice(VALUES),
                   self.random.choice([0] + LEASES)][target]
        keys = self.keys() if self.chance(0.4) else {"key": self.key()}
        return keys | {"result": self.random.randrange(4), "target": target,
                       TARGETS[target]: operand}

    def branch(self, depth, has_writes):
        ops = []
        for _ in range(self.random.choice([0, 1, 1, 2, 3, 4])):
            kind = self.random.randrange(8 if has_writes else 4)
            # etcd misses some overlaps between two nested transactions, so a branch has only one.
            if kind == 0 and depth < 3 and not any("request_txn" in op for op in ops):
                ops.append({"request_txn": self.txn(depth + 1, has_writes)})
            elif kind < 4:
                ops.append({"request_range": self.range()})
            elif kind < 7:
                ops.append({"request_put": self.put()})
            else:
                ops.append({"request_delete_range": self.delete(is_ordinary=True)})
        return ops

    def txn(self, depth=0, has_writes=True):
        return {"compare": [self.compare() for _ in range(self.random.choice([0, 1, 1, 1, 2, 3]))],
                "success": self.branch(depth, has_writes),
                "failure": self.branch(depth, has_writes)}

    def watch(self):
        filters = [kind for kind in (0, 1) if self.chance(0.2)]
        return self.keys() | self.flags(0.5, "prev_kv") | {"filters": filters}

    def next(self):
        """Returns a method and its request."""
        lease = {"ID": self.random.choice(LEASES)}
        weights, methods, makers = zip(
            (22, "Put", self.put), (20, "Range", self.range), (4, "DeleteRange", self.delete),
            (35, "Txn", self.txn), (6, "Txn", lambda: self.txn(has_writes=False)),
            (1, "Compact", lambda: {"revision": self.revision(), "physical": True}),
            (7, "LeaseGrant", lambda: lease | {"TTL": self.random.choice([3600, 7200, 10 ** 10])}),
            (2, "LeaseRevoke", lambda: lease), (1, "LeaseLeases", dict),
            (2, "LeaseTimeToLive", lambda: lease | self.flags(0.8, "keys")))
        chosen, = self.random.choices(range(len(weights)), weights)
        return methods[chosen], makers[chosen]()
