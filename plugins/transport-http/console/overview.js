// The node's main figures, and charts of its rates.
import { Chart } from "./chart.js";
import { count, duration, make, part, plural, size } from "./dom.js";

const READS = ["get", "multi_get", "scan"];
const WRITES = ["put", "delete", "delete_range", "increment", "batch"];
const ANSWERS = ["ok", "key-absent", "condition-failed"];

const requests = new Chart("Requests per second", ["reads", "writes", "failed"], count);
const latency = new Chart("Mean latency", ["reads", "writes"], duration);
const written = new Chart("Written per second", ["by clients", "to tables"], size);
const backlog = new Chart("Waiting data", ["memtable", "pending compaction"], size);
part("charts").append(requests.element, latency.element, written.element, backlog.element);

/** @type {(stats: any, kinds: string[]) => {all: number, failed: number, seconds: number}} */
function totals(stats, kinds) {
  const sum = { all: 0, failed: 0, seconds: 0 };
  for (const kind of kinds.map((name) => stats.store.requests[name]).filter(Boolean)) {
    sum.all += kind.duration.count;
    sum.seconds += kind.duration.count * kind.duration.mean_seconds;
    for (const [status, number] of Object.entries(kind.by_status)) {
      if (!ANSWERS.includes(status)) sum.failed += Number(number);
    }
  }
  return sum;
}

/** @type {(before: any, stats: any, seconds: number) => void} */
export function chartRates(before, stats, seconds) {
  // Counters start again from zero when the node restarts.
  /** @type {(read: (sample: any) => number) => number} */
  const rate = (read) => Math.max(0, read(stats) - read(before)) / seconds;
  const [reads, writes] = [READS, WRITES].map((kinds) => ({
    all: rate((sample) => totals(sample, kinds).all),
    failed: rate((sample) => totals(sample, kinds).failed),
    seconds: rate((sample) => totals(sample, kinds).seconds),
  }));
  const now = performance.now();
  requests.add(now, [reads.all, writes.all, reads.failed + writes.failed]);
  latency.add(now, [reads, writes].map((kind) => (kind.all > 0 ? kind.seconds / kind.all : 0)));
  written.add(now, [
    rate(({ engine }) => engine.user_bytes_written),
    rate(({ engine }) => engine.flush_bytes_written + engine.compaction_bytes_written)]);
  backlog.add(now, [stats.engine.memtable_bytes, stats.engine.pending_compaction_bytes]);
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
