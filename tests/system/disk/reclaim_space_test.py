"""Deleting keys frees a full disk, even if no delete covers a whole SSTable."""
import json
import re
import shutil

from full_disk_test import MIB, SMALL, SmallDisks, delete, fill, noise, try_put
from nodes import FieldTest, wait_until

VALUE = noise(0)
TRACKED = {"history.retention": "1h"}


def stays_full(node, value_bytes):
    """A merge can raise the alarm with its second copy of the values, until soon after its end."""
    if sum(table.stat().st_size for table in node.tables()) > value_bytes + MIB:
        return False
    reserve = node.data / "RESERVE"
    free = shutil.disk_usage(node.data).free + (reserve.stat().st_size if reserve.exists() else 0)
    needed = re.search(r"until ([\d.]+) MiB is free", str(node.status()["engine"]))
    return needed and free < float(needed[1]) * MIB


class Reclaiming(SmallDisks):
    def full_node(self, config, size_mib=400):
        """Returns the node and its large keys. Every SSTable also has small keys, which stay."""
        nodes = self.members(1, config) if self.strategy else [self.node(config)]
        node, = self.start(self.mount(nodes, size_mib))
        if "history.retention" in config:
            wait_until(lambda: node.kvctl("track", check=False).returncode == 0,
                       "the space is tracked, as it is for the transport etcd")
        keys = []

        def is_full():
            # The order of the keys is scattered, so that the SSTables overlap.
            while node.request("POST", "/v1/batch", json.dumps({"ops": [
                    {"op": "put", "key": (key := f"big{len(keys) * 389 % 1009}"), "value": VALUE},
                    {"op": "put", "key": f"kept{len(keys)}", "value": "v"}]})).status == 200:
                keys.append(key)
            history = node.status().get("history", {})
            return history.get("bytes", 0) < MIB and stays_full(node, len(keys) * len(VALUE))
        wait_until(is_full, "the disk is full of keys")
        return node, keys

    def check_recovers(self, node, keys, kept=()):
        wait_until(lambda: sum(table.stat().st_size for table in node.tables())
                   < len(keys) * len(VALUE) / 2, "most of the space is free again")
        wait_until(lambda: try_put(node, "new") == 200, "the node accepts writes")
        node.kill()
        expected = {f"kept{number}": "v" for number in range(len(keys))} | {"new": "v"}
        self.assertEqual(node.start().wait_ready().get_all(), expected | dict.fromkeys(kept, VALUE))

    def test_a_range_delete_in_a_tracked_space(self):
        node, keys = self.full_node(TRACKED | {"engine.memtable_size": "32MiB"})
        delete(node, {"op": "delete_range", "start": "big", "end": "c"})
        self.check_recovers(node, keys)


class Standalone(Reclaiming, FieldTest):
    def test_single_deletes_under_another_policy(self):
        node, keys = self.full_node(SMALL | {"compaction.plugin": "tiered"}, 160)
        kept = keys[::16]
        delete(node, *({"op": "delete", "key": key} for key in keys if key not in kept))
        self.check_recovers(node, keys, kept)


class Raft(Reclaiming, FieldTest):
    strategy = "raft"

    def test_the_log_does_not_keep_a_small_disk_full(self):
        node, keys = self.full_node(TRACKED | {"engine.memtable_size": "32MiB"}, 256)
        delete(node, {"op": "delete_range", "start": "big", "end": "c"})
        wait_until(lambda: try_put(node, "new") == 200, "the node accepts writes")
        self.assertEqual(len(node.get_all()), len(keys) + 1)

    def test_expired_keys_leave_although_no_client_writes(self):
        node, = self.start(self.mount(self.members(1, SMALL)))
        node.put("expiring", VALUE, ttl=8)
        node.kvctl("flush")
        fill(node)
        wait_until(lambda: sum(table.stat().st_size for table in node.tables()) < len(VALUE) / 4,
                   "the expired value is gone")
