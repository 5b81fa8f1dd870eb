// The node's main figures, and charts of its rates.
import { Chart } from "./chart.js";
import { count, duration, make, part, plural, size } from "./dom.js";

/** @type {(microseconds: number) => string} */
const latency = (microseconds) => duration(microseconds / 1e6);

/** @type {[Chart, string[]][]} Each chart with its columns of the section "rates". */
const charts = [
  [new Chart("Requests per second", ["reads", "writes", "failed"], count),
    ["reads_per_second", "writes_per_second", "failed_per_second"]],
  [new Chart("Written per second", ["by clients", "to tables"], size),
    ["user_bytes_per_second", "table_bytes_per_second"]],
  [new Chart("Read latency", ["p50", "p99"], latency), ["read_p50_us", "read_p99_us"]],
  [new Chart("Write latency", ["p50", "p99"], latency), ["write_p50_us", "write_p99_us"]],
  [new Chart("Waiting data", ["memtable", "pending compaction"], size), ["memtable_bytes", "pending_compaction_bytes"]],
];

/** @type {(rates: any) => void} */
export function showRates(rates) {
  for (const [chart, columns] of charts) chart.draw(rates.age_ms, columns.map((name) => rates[name]));
  part("charts").replaceChildren(...charts.map(([chart]) => chart.element));
}

/** @type {(status: any) => void} */
export function showOverview({ node, engine, replication, sessions }) {
  const backupAge = Math.max(0, engine.now_ms - node.last_backup_ms) / 1000;
  const facts = {
    Role: replication.strategy === "none" ? "standalone" : `${replication.strategy} ${replication.role}`,
    Uptime: duration(node.uptime_seconds),
    [plural(engine.tables, "table")]: size(engine.table_bytes),
    "Free disk space": size(node.disk_free_bytes),
    Sessions: count(sessions),
    "Last backup": node.last_backup_ms ? `${duration(backupAge)} ago` : "none known",
  };
  part("facts").replaceChildren(...Object.entries(facts).map(
    ([name, value]) => make("div", "", make("dt", "", name), make("dd", "", value))));
}
