// A picture of the LSM tree, and a list of the flushes and compactions since the page was opened.
import { make, part, plural, size } from "./dom.js";

const MOST_BOXES = 150;
const MOST_EVENTS = 15;

/** @typedef {{id: number, bytes: number, busy: boolean, smallest_key: string, largest_key: string}} Table */

/** @type {string[]} */
const events = [];

/** @type {(before: any, stats: any) => void} */
export function noteEvents(before, stats) {
  /** @type {(name: string) => number} */
  const change = (name) => stats.engine[name] - before.engine[name];
  const time = new Date().toLocaleTimeString();
  if (change("flushes") > 0) {
    events.unshift(`${time}: flushed ${plural(change("flushes"), "memtable")}`);
  }
  if (change("compactions") > 0) {
    events.unshift(`${time}: finished ${plural(change("compactions"), "compaction")}; ` +
      `the tree now has ${plural(stats.engine.tables, "table")}`);
  }
  events.splice(MOST_EVENTS);
}

/**
 * In a long run, one box stands for several neighboring tables.
 * @type {(tables: Table[]) => HTMLElement[]}
 */
function boxes(tables) {
  const step = Math.ceil(tables.length / MOST_BOXES);
  const made = [];
  for (let first = 0; first < tables.length; first += step) {
    const group = tables.slice(first, first + step);
    const bytes = group.reduce((sum, one) => sum + one.bytes, 0);
    const box = make("span", group.some((one) => one.busy) ? "busy" : "");
    box.style.flexGrow = String(bytes);
    box.title = `${size(bytes)}, from ${group[0].smallest_key} to ${group[group.length - 1].largest_key}`;
    made.push(box);
  }
  return made;
}

/** @type {(lsm: any) => void} */
export function showLsm(lsm) {
  /** @type {{level: number, bytes: number, files: Table[]}[]} */
  const runs = lsm.runs;
  const largest = Math.max(1, lsm.memtable_bytes, ...runs.map((run) => run.bytes));
  /** @type {(name: string, detail: string, bytes: number, content: HTMLElement[]) => HTMLElement} */
  const row = (name, detail, bytes, content) => {
    const bar = make("div", "tables", ...content);
    // The square root keeps a small run visible beside a large one.
    bar.style.width = `${Math.max(1, 100 * Math.sqrt(bytes / largest))}%`;
    return make("div", "run", make("div", "", `${name} `, make("small", "", detail)), bar);
  };
  part("tree").replaceChildren(
    row("Memtable", size(lsm.memtable_bytes), lsm.memtable_bytes, [make("span", "memory")]),
    ...runs.map(({ level, bytes, files }) => {
      const busy = files.filter((one) => one.busy).length;
      const detail = `${size(bytes)}, ${plural(files.length, "table")}${busy ? `, ${busy} compacting` : ""}`;
      return row(`Level ${level}`, detail, bytes, boxes(files));
    }));
  const lines = events.length > 0 ? events : ["None has finished since you opened this page."];
  part("events").replaceChildren(...lines.map((line) => make("li", "", line)));
}
