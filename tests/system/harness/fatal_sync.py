"""Lets a node kill itself after a chosen number of syncs."""
import struct
import unittest

from nodes import BUILD, overwrite

FATAL_SYNC = BUILD / "tests/system/strategy_change/libkvhost_fatal_sync.so"


def with_fatal_sync(node):
    if not FATAL_SYNC.exists():
        raise unittest.SkipTest("this build cannot preload a library")
    (counter := node.config_file.with_suffix(".syncs")).write_bytes(bytes(8))
    node.environment = {"LD_PRELOAD": str(FATAL_SYNC), "KVHOST_SYNCS_LEFT": str(counter)}
    return node


def arm(node, syncs):
    """0 disarms the node."""
    overwrite(node.environment["KVHOST_SYNCS_LEFT"], 0, struct.pack("q", syncs))
