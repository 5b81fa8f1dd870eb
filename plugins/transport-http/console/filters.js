// The write filters, and how much of each limit is in use.
import { count, part, plural, say, size, table } from "./dom.js";

/** @type {(number: number, unit: string) => string} */
function amount(number, unit) {
  if (unit === "bytes") return size(number);
  return unit === "bytes/s" ? `${size(number)}/s` : `${count(number)} ${unit}`;
}

/** @type {(filter: string, limit: any) => string[]} */
function limitRow(filter, { scope, name, unit, used, limit }) {
  const subject = [filter, `${scope} "${name}"`];
  if (used === undefined) return [...subject, "not measured", amount(limit, unit), ""];
  const percent = limit === 0 ? 100 : Math.floor(100 * used / limit);
  return [...subject, amount(used, unit), amount(limit, unit), `${percent} %`];
}

/** @type {(filters?: any[]) => void} */
export function showFilters(filters = []) {
  part("filters").hidden = filters.length === 0;
  say("filter-refusals", filters.map(
    ({ name, refusals, faults }) => `${name} has refused ${plural(refusals + faults, "write")}.`).join(" "));
  const rows = filters.flatMap(({ name, limits }) => limits.map((/** @type {any} */ one) => limitRow(name, one)));
  const headings = ["Filter", "Applies to", "Used", "Limit", "Share"];
  part("filter-limits").replaceChildren(rows.length ? table(headings, rows) : "");
}
