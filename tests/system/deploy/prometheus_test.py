"""The alert rules and the dashboard, against promtool and a Prometheus that scrapes a cluster."""
import contextlib
import ctypes
import json
import re
import subprocess
import urllib.parse
from pathlib import Path

from backups import UPLOAD
from nodes import PATIENCE_S, FieldTest, wait_until
from requirements import denied, program
from shards import ShardedFieldTest

SOURCE = Path(__file__).parents[3]
RULES = SOURCE / "deploy/monitoring/alerts.yml"
METRICS = set(re.findall(r"kvhost_\w+", RULES.read_text()))
SHARD_METRICS = {name for name in METRICS if name.startswith("kvhost_shard_")}
DASHBOARD = json.loads((SOURCE / "deploy/monitoring/dashboard.json").read_text())
PANELS = {target["expr"].replace("$instance", ".*").replace("$__rate_interval", "1m")
          for panel in DASHBOARD["panels"] for target in panel["targets"]}
SHARD_PANELS = {expression for expression in PANELS if "kvhost_shard_" in expression
                and "kvhost_backup_" not in expression}
CLONE_NEWNS = 0x20000
# For each alert: series without the prefix "kvhost_", with values that are fine and that are not.
CASES = {
    "Down": [("up", "1+0", "0+0")],
    "NotReady": [("node_ready", "1+0", "0+0")],
    "NoLeader": [("replication_has_leader", "1+0", "0+0")],
    "PeerDisconnected": [("replication_peer_connected", "1+0", "0+0")],
    "ReplicaLagging": [("replication_peer_lag_entries", "50+0", "200000+0")],
    "LeaderUnstable": [("replication_leader_changes_total", "9+0", "0+1")],
    "DiskAlmostFull": [("disk_free_bytes", "11+0", "9+0"), ("disk_size_bytes", "100+0", "100+0")],
    "DiskFull": [("disk_free_bytes", "999999999+0", "4096+0"), ("node_ready", "0+0", "0+0")],
    "Corruption": [('store_requests_total{status="corruption"', "0+0", "1+0")],
    "DiskHangs": [("disk_hanging", "0+0", "1+0")],
    "MemberRolledBack": [("disk_rolled_back_members", "0+0", "1+0")],
    "MemberReplacing": [("disk_replacing", "0+0", "1+0")],
    "MemberHealed": [("disk_damaged_directory", "0+0", "1+0")],
    "ReplicasDiffer": [("comparison_withdrawn", "0+0", "1+0")],
    "HistoryGap": [("history_gaps_total", "2+0", "0+1")],
    "SlowSyncs": [('wal_sync_duration_seconds_bucket{le="0.1"', "0+100", "0+90"),
                  ('wal_sync_duration_seconds_bucket{le="1"', "0+100", "0+100"),
                  ('wal_sync_duration_seconds_bucket{le="+Inf"', "0+100", "0+100")],
    "LogStuck": [("replication_stuck_seconds", "0+0", "20+60")],
    "ReloadFailed": [("config_last_reload_successful", "1+0", "0+0")],
    "WritesStalled": [("write_stall_seconds_total", "0+1", "0+30")],
    "PolicyQuarantined": [("compaction_policy_quarantined", "0+0", "1+0")],
    "PluginFaults": [("plugin_faults_total", "2+0", "0+1")],
    "FileLimitNear": [("process_open_files", "80+0", "95+0"),
                      ("process_max_open_files", "100+0", "100+0")],
    "ClockSkew": [("clock_skew_seconds", "1+0", "-600+0")],
    "BackupOld": [("backup_last_success_timestamp_seconds", "0+0", "-200000+0")],
    "BackupUploadOld": [("backup_last_upload_timestamp_seconds", "0+0", "-200000+0")],
    "BackupHistoryOld": [("backup_history_timestamp_seconds", "0+60", "0+0")],
    "BackupCorrupt": [("backup_corrupt_files", "0+0", "1+0")],
    "BackupUnverified": [("backup_verification_failing", "0+0", "1+0")],
    "CertificateExpiring": [("certificate_expiry_timestamp_seconds", "9000000+0", "900000+0")],
    "AuditEventsDropped": [("audit_dropped_events_total", "5+0", "0+1")],
    "QuotaNear": [("filter_usage_ratio", "0.8+0", "0.95+0")],
    "ShardProblem": [("shard_problem", "0+0", "1+0")],
    "ShardPausesLong": [("shard_pause_seconds_sum", "0+0.01", "0+5"),
                        ("shard_pause_seconds_count", "0+1", "0+1")],
}


class Rules(FieldTest):
    def check_rules(self, rules, tests):
        path = self.folder / "tests.yml"
        path.write_text(json.dumps({"rule_files": [str(rules)], "tests": tests}))
        subprocess.run([program("promtool"), "test", "rules", path], check=True, timeout=PATIENCE_S)

    def test_each_alert_fires_only_for_its_fault_and_has_a_runbook_entry(self):
        alerts = re.findall(r"- alert: (\w+)", RULES.read_text())
        self.assertEqual(alerts, ["Kvhost" + name for name in CASES])
        runbook = (SOURCE / "docs/operating/RUNBOOK.md").read_text()
        self.assertEqual(alerts, re.findall(r"## (\w+)", runbook))

        def selector(name):
            prefix = "" if name == "up" else "kvhost_"
            return prefix + name + ("," if "{" in name else "{") + 'job="kvhost",instance="a"}'
        # promtool evaluates every rule for every case, so each alert gets a file of its own.
        header, *rules = re.split(r"(?m)^(?= +- alert: )", RULES.read_text())
        for (alert, series), rule in zip(CASES.items(), rules, strict=True):
            path = self.folder / f"{alert}.yml"
            path.write_text(header + rule)
            self.check_rules(path, [{
                "interval": "1m",
                "input_series": [{"series": selector(name), "values": values[fires] + "x70"}
                                 for name, *values in series],
                "promql_expr_test": [{
                    "expr": f'count(ALERTS{{alertname="Kvhost{alert}",alertstate="firing"}})',
                    "eval_time": "70m", "exp_samples": [{"labels": "{}", "value": 1}] * fires}],
            } for fires in (0, 1)])

    def test_the_backups_of_one_shard_do_not_silence_the_alerts_of_another(self):
        members = {"a": ("shard1", 0), "b": ("shard1", -200000), "c": ("shard2", -200000)}
        tests = [{
            "interval": "1m",
            "input_series": [
                {"series": f'kvhost_{name}job="kvhost",instance="{instance}"}}',
                 "values": f"{value}+0x70"}
                for instance, (shard, time) in members.items()
                for name, value in ((CASES[alert][0][0] + "{", time),
                                    (f'shard_slots{{shard="{shard}",', 0))],
            "promql_expr_test": [{
                "expr": f'count by (shard) (ALERTS{{alertname="Kvhost{alert}"}})',
                "eval_time": "70m", "exp_samples": [{"labels": '{shard="shard2"}', "value": 1}]}],
        } for alert in ("BackupOld", "BackupUploadOld")]
        self.check_rules(RULES, tests)


class Prometheus:
    def start_prometheus(self, nodes):
        # The test above checks the waiting times, so they can be short here.
        (self.folder / "rules.yml").write_text(re.sub(r"for: \w+", "for: 1s", RULES.read_text()))
        (self.folder / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": "1s", "evaluation_interval": "500ms"},
            "rule_files": ["rules.yml"],
            "scrape_configs": [{"job_name": "kvhost", "static_configs": [
                {"targets": [f"{node.host}:12112" for node in nodes]}]}]}))
        server = subprocess.Popen(
            [program("prometheus"), "--config.file=prometheus.yml", "--storage.tsdb.path=tsdb",
             "--log.level=error", f"--web.listen-address={nodes[0].host}:19099"], cwd=self.folder)
        self.server = server

    def tearDown(self):
        with contextlib.suppress(AttributeError):
            self.server.kill()
            self.server.wait()
        for node in self.nodes:
            if node.is_running():
                node.kill()
            if node.data.is_mount():
                subprocess.run(["umount", node.data], check=True)
        super().tearDown()

    def query(self, expression):
        reply = self.nodes[0].request(
            "GET", "/api/v1/query?query=" + urllib.parse.quote(expression), port=19099)
        self.assertIn(reply.status, (200, 503), reply.body)
        return reply.body["data"]["result"] if reply.status == 200 else []

    def firing(self):
        return {(one["metric"]["alertname"], one["metric"].get("instance", "").split(":")[0])
                for one in self.query('ALERTS{alertstate="firing"}')}


class RaftShardMetrics(Prometheus, ShardedFieldTest):
    def test_a_shard_exports_the_metrics_of_its_alerts(self):
        node, = self.shards(1)
        page = node.request("GET", "/metrics", port=12112).body.decode()
        self.assertTrue(SHARD_METRICS)
        for name in SHARD_METRICS:
            self.assertRegex(page, rf"(?m)^{name}[ {{]")

    def test_the_panels_for_shards_have_data(self):
        self.start_prometheus(self.shards(1))
        self.assertTrue(SHARD_PANELS)
        for expression in SHARD_PANELS:
            wait_until(lambda: self.query(expression), f"{expression} has data")


class Scraped(Prometheus):
    def test_the_dashboard_has_data_and_faults_raise_alerts(self):
        if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
            raise denied("mounts")
        subprocess.run(["mount", "--make-rprivate", "/"], check=True)
        nodes = self.members(3)
        for node in nodes:
            node.data.mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g", "none", node.data], check=True)
        self.start_prometheus(nodes)
        leader = self.leader(self.start(nodes))
        leader.put("flushed")
        leader.kvctl("flush")
        leader.kvctl("backup", "create", self.folder / "saved")

        for expression in sorted(PANELS - SHARD_PANELS):
            wait_until(lambda: leader.put("k") and self.query(expression), f"{expression} has data")
        for node in nodes:
            self.assertGreater(node.metric("kvhost_wal_sync_duration_seconds_count"), 0)
        self.assertGreater(leader.metric('kvhost_transport_requests_total{'), 0)
        page = leader.request("GET", "/metrics", port=12112).body.decode()
        reference = (SOURCE / "docs/reference/metrics.md").read_text()
        reference += (SOURCE / "docs/operating/SERVICES.md").read_text()
        for name in METRICS - SHARD_METRICS - {UPLOAD, "kvhost_backup_history_timestamp_seconds"}:
            self.assertTrue(name in page or f"`{name}`" in reference, name)
        wait_until(lambda: not self.firing(), "a healthy cluster raises no alert")

        subprocess.run(["dd", "if=/dev/zero", f"of={leader.data}/filler", "bs=1M"],
                       capture_output=True, timeout=PATIENCE_S)
        value = json.dumps({"value": "x" * 1_000_000})
        wait_until(lambda: leader.request("PUT", "/big", value)
                   and ("KvhostDiskFull", leader.host) in self.firing(), "the disk alert fires")
        (leader.data / "filler").unlink()
        wait_until(lambda: not self.firing(), "the disk alert ends")

        survivor = next(node for node in nodes if node is not self.leader(nodes))
        for node in set(nodes) - {survivor}:
            node.kill()
        wait_until(lambda: {("KvhostNoLeader", survivor.host), ("KvhostNotReady", survivor.host)}
                   <= self.firing(), "the leader alert fires")


class RaftScraped(Scraped, FieldTest):
    strategy = "raft"


class LeaderFollowerScraped(Scraped, FieldTest):
    strategy = "leader-follower"
