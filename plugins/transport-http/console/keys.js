// Lists the keys with a prefix, one page at a time, and reads the page again when a key changes.
import { call, messageOf, nextChange } from "./api.js";
import { duration, find, make, part, plural, preview, say, table, visible } from "./dom.js";
import { openEditor } from "./editor.js";

const PAGE_ROWS = 50;
const REFRESH_MS = 500;

const prefix = find("prefix", HTMLInputElement);
let shownQuery = "";
let nextQuery = "";
let shownPrefix = "";
let shownRows = "";
let reading = new AbortController();

/** @type {(outcome: string) => Promise<void>} */
async function afterChange(outcome) {
  await showPage(shownQuery, outcome);
  prefix.focus();
}

/** @type {(entry: import("./editor.js").Entry) => (Node | string)[]} */
function rowOf(entry) {
  const name = preview(entry.key, entry.key_base64);
  const edit = make("button", "", "Edit");
  edit.setAttribute("aria-label", `Edit ${name.textContent}`);
  edit.addEventListener("click", () => openEditor(entry, visible(entry.key, entry.key_base64), afterChange));
  return [name, preview(entry.value, entry.value_base64), entry.ttl ? duration(entry.ttl) : "", edit];
}

/** @type {(items: any[]) => void} */
function showRows(items) {
  const list = part("key-list");
  const focused = document.activeElement;
  const label = focused && list.contains(focused) ? focused.getAttribute("aria-label") : null;
  const readAt = performance.now();
  const rows = items.map((item) => rowOf({ ...item, readAt }));
  list.replaceChildren(rows.length > 0 ? table(["Key", "Value", "TTL", "Action"], rows) : "");
  const same = Array.from(list.querySelectorAll("button")).find((one) => one.getAttribute("aria-label") === label);
  if (same) same.focus();
}

/** @type {(page: any, signal: AbortSignal) => Promise<void>} */
async function refreshOnChange(page, signal) {
  // Expiry sends no event.
  const seconds = Math.min(3600, ...page.items.map((/** @type {any} */ item) => item.ttl || Infinity));
  const waits = [new Promise((resolve) => setTimeout(resolve, page.error ? 2000 : seconds * 1000))];
  if (!page.error) waits.push(nextChange(`prefix=${shownPrefix}&from=${page.version}`, signal).catch(() => 0));
  await Promise.race(waits);
  // The editor returns the focus to the button that opened it.
  do await new Promise((resolve) => setTimeout(resolve, REFRESH_MS));
  while (document.querySelector("dialog[open]") && !signal.aborted);
  if (!signal.aborted) showPage(shownQuery, null);
}

/** @type {(query: string, outcome?: string | null) => Promise<void>} The outcome of a refresh is null. */
async function showPage(query, outcome = "") {
  shownQuery = query;
  stopWatching();
  const { signal } = reading;
  const page = await call(`kv?limit=${PAGE_ROWS}&${query}`).catch((error) => ({ error, items: [] }));
  if (signal.aborted) return; // The user has started another search.
  // Every denial would add a line to the audit log.
  if (!page.error || page.error.status === 0 || page.error.status >= 500) refreshOnChange(page, signal);
  const versions = page.items.map((/** @type {any} */ item) => item.version);
  const rows = JSON.stringify([versions, !page.next_cursor, !page.error]);
  if (outcome === null && rows === shownRows) return;
  shownRows = rows;
  showRows(page.items);
  nextQuery = `cursor=${encodeURIComponent(page.next_cursor)}`;
  part("next-keys").hidden = !page.next_cursor;
  const found = versions.length > 0 ? `This page has ${plural(versions.length, "key")}.` : "No key has this prefix.";
  const scope = page.shard ? ` Only the keys of ${page.shard} are listed.` : "";
  say("keys-note", `${outcome || ""} ${page.error ? messageOf(page.error) : found + scope}`.trim());
}

export function stopWatching() {
  reading.abort();
  reading = new AbortController();
}

export function searchKeys() {
  shownPrefix = encodeURIComponent(prefix.value);
  return showPage(`prefix=${shownPrefix}`);
}

part("search").addEventListener("submit", (event) => {
  event.preventDefault();
  searchKeys();
});
part("next-keys").addEventListener("click", () => showPage(nextQuery));
part("new-key").addEventListener("click", () => openEditor(null, prefix.value, afterChange));
