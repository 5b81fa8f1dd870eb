"""`kvctl compaction compare` predicts the bytes that a node writes.

KVHOST_PREDICTION="MEMTABLE_MIB SIZE_MIB SECONDS SCALE" runs AllWorkloads at another size.
"""
import itertools
import os
import subprocess
import sys

from comparisons import SHIPPED, ComparisonFieldTest
from nodes import BUILD, SANITIZED

PLAYER = BUILD / "tests/system/compaction/kvhost_play_workload"


class PredictionFieldTest(ComparisonFieldTest):
    def check(self, workload, policies, memtable_mib, size_mib, seconds, scale):
        if SANITIZED:
            self.skipTest("under a sanitizer, a node's merges fall behind")
        real = {}
        for policy in policies:
            node = self.node({"engine.memtable_size": f"{memtable_mib}MiB", "engine.memory": "1GiB",
                              "engine.wal_sync": "interval", "compaction.plugin": policy})
            node.start().wait_ready()
            sent = subprocess.check_output(
                [PLAYER, node.endpoint, workload, str(size_mib << 20), str(seconds)], timeout=600)
            real[policy] = sum(node.settle().metric(f"kvhost_{one}_written_bytes_total")
                               for one in ("flush", "compaction")) / int(sent)
            node.kill()
            node.wipe()
        rows = self.rows("--config", node.config_file, "--workload", workload, "--scale", scale,
                         "--size", f"{size_mib}MiB", "--duration", seconds, *policies)
        predicted = {policy: rows[policy]["write_amplification"] for policy in policies}
        for policy in policies:
            print(f"{workload:11}{policy:13} predicted {predicted[policy]:.2f},",
                  f"real {real[policy]:.2f}", file=sys.__stdout__, flush=True)
        for policy in policies:
            self.assertAlmostEqual(predicted[policy], real[policy], delta=real[policy] / 5)
        for one, other in itertools.permutations(policies, 2):
            if real[one] > 1.2 * real[other]:
                self.assertGreater(predicted[one], predicted[other])


class OneWorkload(PredictionFieldTest):
    def test_a_scaled_run_predicts_a_node(self):
        self.check("mix", ["tiered"], 2, 48, 4, 2)


class AllWorkloads(PredictionFieldTest):
    def test_every_workload_under_every_policy(self):
        size = [int(one) for one in os.environ.get("KVHOST_PREDICTION", "4 256 12 4").split()]
        for workload in ("overwrites", "appends", "sessions", "queue", "mix"):
            with self.subTest(workload):
                self.check(workload, SHIPPED, *size)
