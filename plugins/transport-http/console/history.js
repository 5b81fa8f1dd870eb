// Lists the earlier values of one key, newest first, in the editor.
/* global BigInt */
import { covers } from "./access.js";
import { ApiError, call, messageOf, readChanges } from "./api.js";
import { escapeBytes, keyOf } from "./bytes.js";
import { make, part, preview, say, table } from "./dom.js";

const MOST_ROWS = 20;
let request = 0;

/**
 * Returns the key's state at the oldest version that the node can read.
 * @type {(range: string) => Promise<any>}
 */
async function oldestState(range) {
  try {
    return await call(`kv?${range}&at=0`);
  } catch (error) {
    if (!(error instanceof ApiError && error.details.floor_version)) throw error;
    return call(`kv?${range}&at=${error.details.floor_version}`);
  }
}

/**
 * Returns the newest changes in order. Each has `expiresAt` by performance.now(), if it has a TTL.
 * @type {(keyInBytes: string) => Promise<any[]>}
 */
async function changesOf(keyInBytes) {
  const key = escapeBytes(keyInBytes);
  const range = `start=${key}&end=${key}%00`;
  const oldest = await oldestState(range);
  const changes = oldest.items.map((/** @type {any} */ item) =>
    ({ ...item, type: "put", expiresAt: item.ttl && performance.now() + item.ttl * 1000 }));
  const newest = BigInt((await call(`kv?${range}&keys_only`)).version);
  if (BigInt(oldest.version) >= newest) return changes;
  const nowMs = await readChanges(`${range}&from=${oldest.version}`, (event) => {
    if (event.type !== "progress") changes.push(event);
    if (changes.length > MOST_ROWS) changes.shift();
    return BigInt(event.version) < newest;
  });
  return changes.map((/** @type {any} */ change) =>
    ({ expiresAt: change.expires_at_ms && performance.now() + change.expires_at_ms - nowMs, ...change }));
}

export function hideHistory() {
  request += 1;
  say("history-note", "");
  part("history-list").replaceChildren();
}

/**
 * @param {{key?: string, key_base64?: string}} name
 * @param {string | null} currentVersion
 * @param {(operation: {op: string, value?: string, value_base64?: string, ttl?: number}) => void} restore
 */
export async function showHistory(name, currentVersion, restore) {
  hideHistory();
  const mine = request;
  say("history-note", "Reading the history…");
  /** @type {(change: any) => Node | string} */
  const actionOf = (change) => {
    const secondsLeft = () => Math.max(0.001, (change.expiresAt - performance.now()) / 1000);
    if (change.type !== "put") return "";
    if (change.version === currentVersion) return "current";
    if (change.expiresAt && change.expiresAt <= performance.now()) return "expired";
    if (!covers("write", keyOf(name))) return "";
    const button = make("button", "", "Restore");
    button.setAttribute("type", "button");
    button.setAttribute("aria-label", `Restore version ${change.version}`);
    button.addEventListener("click", () => restore({
      op: "put",
      value: change.value,
      value_base64: change.value_base64,
      ttl: change.expiresAt ? secondsLeft() : undefined,
    }));
    return button;
  };
  try {
    const changes = await changesOf(keyOf(name));
    if (mine !== request) return;
    const rows = changes.reverse().map((change) => [
      change.time_ms ? new Date(change.time_ms).toISOString().replace("T", " ").slice(0, 19) : "before the history",
      change.version,
      change.type === "put" ? preview(change.value, change.value_base64) : make("em", "", "deleted"),
      actionOf(change),
    ]);
    say("history-note", rows.length === 0 ? "The history has no value of this key."
      : rows.length === MOST_ROWS ? `These are the latest ${MOST_ROWS} changes. kvctl history lists all.` : "");
    if (rows.length === 0) return;
    part("history-list").replaceChildren(table(["Time (UTC)", "Version", "Value", "Action"], rows));
    part("edit-history").scrollIntoView();
  } catch (error) {
    if (mine === request) say("history-note", messageOf(error));
  }
}
