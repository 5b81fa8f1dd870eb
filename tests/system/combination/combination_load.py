"""The load of combination_test.py, and the checks of what its clients and watchers saw."""
import contextlib
import itertools
import random
import subprocess
import threading
import time
import traceback
from collections import Counter

from combination_clients import CLIENTS, FAILURES, START, HttpClient, Refused
from nodes import BUILD, PATIENCE_S, wait_until

REGISTERS = [f"{START}register/{number}" for number in range(8)]
OPERATIONS_PER_STEP = 3
BATCHES_PER_WATCH = 100


def listing(node):
    """Returns a version, and the state at that version as {key: (value, version)}."""
    page = node.write("GET", f"/v1/kv?prefix={START}&limit=1000").body
    return page["version"], {row["key"]: (row["value"], row["version"]) for row in page["items"]}


def apply(state, batch):
    state = dict(state)
    for event in batch:
        if event.type == "put":
            state[event.key] = event.value, event.version
        elif event.type == "delete":
            state.pop(event.key, None)
        else:
            state = {key: row for key, row in state.items() if not event.key <= key < event.value}
    return state


def assert_same(actual, expected, what):
    for number, pair in enumerate(itertools.zip_longest(actual, expected)):
        assert pair[0] == pair[1], f"{what}: item {number} is {pair[0]} instead of {pair[1]}"


class Watcher:
    """Follows the changes after `start`, and resumes on one member after another."""

    def __init__(self, start):
        self.start = self.position = start
        self.batches = []

    def follow(self, client, is_done):
        for position, batch in itertools.islice(client.watch(self.position), BATCHES_PER_WATCH):
            versions = [self.position] + [event.version for event in batch]
            assert versions == sorted(versions) and self.position not in versions[1:] \
                and position >= self.position, f"{position}, {batch} follows {self.position}"
            if batch:
                self.batches.append(batch)
            self.position = position
            if is_done():
                return

    def between(self, start, end):
        return [batch for batch in self.batches if start < batch[-1].version <= end]


class Load:
    """Each transport has one client on each member, and one watcher if it offers watches.

    A load lasts until a restore. The caller may change `group` in place, and may set `login`.
    """

    def __init__(self, group, login, seed):
        self.group, self.login, self.seed = group, login, seed
        self.first_version, self.first_state = listing(group[0])
        self.history = [("put", key, self.first_state[key][0], 1, 2)
                        for key in REGISTERS if key in self.first_state]
        self.end = None  # the version of the last write
        self.first_writes = len(self.history)
        self.successes = {}  # by transport and index in the group
        self.errors = Counter()
        self.faults = []
        self.clients, self.watchers = [], {}
        self.clients_stop, self.watchers_stop = threading.Event(), threading.Event()

    def add(self, transport):
        for index in range(len(self.group)):
            self.successes[transport, index] = Counter()
            self.clients.append(self.spawn(self.use_registers, transport, index))
        if transport == "etcd":
            # The revisions from before the transport's first start are compacted.
            self.wait_for_clients()
        if transport != "resp":
            start = listing(self.group[0])[0] if transport == "etcd" else self.first_version
            self.watchers[transport] = Watcher(start)
            self.spawn(self.watch, transport)

    def spawn(self, function, *arguments):
        def run():
            try:
                function(*arguments)
            except Exception:
                self.faults.append(f"{arguments}: {traceback.format_exc()}")
        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    @contextlib.contextmanager
    def tolerating_failures(self, transport):
        try:
            yield
        except FAILURES as error:
            self.errors[f"{transport} {type(error).__name__} {error}"] += 1
            time.sleep(0.1)

    def connect(self, transport, index):
        return contextlib.closing(CLIENTS[transport](self.group[index], *self.login))

    def use_registers(self, transport, index):
        name = f"{transport}{index}-{self.seed}"
        choose, serials = random.Random(name).choice, itertools.count()
        while not self.clients_stop.is_set():
            with self.tolerating_failures(transport), self.connect(transport, index) as client:
                while not self.clients_stop.wait(0.03):
                    kind, key = choose(("put", "get")), choose(REGISTERS)
                    self.record(client, kind, key, f"{name}-{next(serials)}")
                    self.successes[transport, index][kind] += 1

    def record(self, client, kind, key, value):
        begin = time.monotonic_ns()
        try:
            if kind == "put":
                client.put(key, value)
            else:
                value = client.get(key) or "-"
        except FAILURES as error:
            if kind == "put" and not isinstance(error, Refused):
                self.history.append((kind, key, value, begin, 0))
            raise
        self.history.append((kind, key, value, begin, time.monotonic_ns()))

    def watch(self, transport):
        for index in itertools.cycle(range(len(self.group))):
            if self.watchers_stop.is_set():
                return
            with self.tolerating_failures(f"{transport} watch"), \
                    self.connect(transport, index) as client:
                self.watchers[transport].follow(client, self.watchers_stop.is_set)

    def wait_for(self, laggards, what):
        def is_done():
            assert not self.faults, self.faults[0]
            for node in self.group:
                assert node.is_running(), f"{node.id} exited with {node.process.returncode}"
            return not laggards()
        try:
            wait_until(is_done, what)
        except AssertionError as error:
            raise AssertionError(f"{error}\nwaiting for: {laggards()}\n{self.errors}") from None

    def wait_for_clients(self):
        goals = {(client, kind): counts[kind] + OPERATIONS_PER_STEP
                 for client, counts in self.successes.items() for kind in ("put", "get")}
        self.wait_for(lambda: [(client, kind) for (client, kind), goal in goals.items()
                               if self.successes[client][kind] < goal],
                      "every transport reads and writes on every member")

    def wait_for_watchers(self, version):
        self.wait_for(lambda: [(name, watcher.position) for name, watcher in self.watchers.items()
                               if watcher.position < version], f"the watchers reach {version}")

    def wait_for_progress(self):
        """Afterwards, one member may lose its history without leaving a watcher behind."""
        self.wait_for_clients()
        self.wait_for_watchers(listing(self.group[0])[0])

    def state_at(self, version):
        """Replays the changes that the HTTP watcher has seen."""
        if not self.watchers_stop.is_set():
            self.wait_for_watchers(version)
        state = self.first_state
        for batch in self.watchers["http"].between(0, version):
            state = apply(state, batch)
        return state

    def stop(self):
        self.clients_stop.set()
        self.watchers_stop.set()

    def finish(self):
        """Stops the load, and checks everything that it has seen."""
        self.clients_stop.set()
        self.wait_for(lambda: [one for one in self.clients if one.is_alive()], "the clients end")
        listings = {node.id: listing(node) for node in self.group}
        end = self.end = self.group[0].put(f"{START}end")
        self.wait_for_watchers(end)
        self.stop()
        for name, (version, state) in listings.items():
            assert_same(sorted(state.items()), sorted(self.state_at(version).items()), name)
        self.check_linearizability()
        self.check_events(end)
        self.check_etcd_events(end)
        for node in self.group:
            self.check_history_of(node, end)

    def check_linearizability(self):
        checked = subprocess.run(
            [BUILD / "tests/system/harness/kvhost_check_history"], text=True, capture_output=True,
            input="\n".join(" ".join(map(str, line)) for line in self.history),
            timeout=2 * PATIENCE_S)
        assert checked.returncode == 0, checked.stdout[:5000]

    def check_events(self, end):
        batches = self.watchers["http"].between(0, end)
        seen = Counter((event.key, event.value) for batch in batches for event in batch
                       if event.key in REGISTERS)
        for kind, key, value, _, acknowledged in self.history[self.first_writes:]:
            if kind == "put":
                count = seen.pop((key, value), 0)
                assert count == 1 or count == acknowledged == 0, f"{value} has {count} events"
        assert not seen, f"these writes were refused or never sent: {seen}"
        assert_same(self.watchers["tcp"].between(0, end), batches, "the TCP watch")

    def check_etcd_events(self, end):
        """A revision has one event for each key that its batch has changed."""
        watcher = self.watchers["etcd"]
        state, expected = self.state_at(watcher.start), []
        for batch in self.watchers["http"].between(watcher.start, end):
            before, state = state, apply(state, batch)
            expected.append({key: state.get(key, [""])[0] for key in before.keys() | state.keys()
                             if before.get(key) != state.get(key)})
        expected = [changes for changes in expected if changes]
        actual = [{event.key: event.value for event in batch} for batch in watcher.batches]
        assert_same(actual[:len(expected)], expected, "the etcd watch")

    def check_history_of(self, node, end):
        """A new watch reads from the member's files what the others saw as it happened."""
        watcher = Watcher(max(self.first_version, node.status()["history"]["floor_version"]))

        def has_read_all():
            with self.tolerating_failures("http replay"):
                while watcher.position < end:
                    with contextlib.closing(HttpClient(node, *self.login)) as client:
                        watcher.follow(client, lambda: watcher.position >= end)
                return True
        wait_until(has_read_all, f"{node.id} has sent its history")
        assert_same(watcher.between(0, end), self.watchers["http"].between(watcher.start, end),
                    f"the history of {node.id}")
