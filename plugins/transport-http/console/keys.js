// Lists the keys with a prefix, one page at a time.
import { call, messageOf } from "./api.js";
import { duration, find, make, part, plural, say, table } from "./dom.js";
import { openEditor } from "./editor.js";

const PAGE_ROWS = 50;
const PREVIEW_CHARACTERS = 100;

const prefix = find("prefix", HTMLInputElement);
let shownQuery = "";
let nextQuery = "";

/**
 * Makes invisible characters visible, including those that reverse the direction of text.
 * @type {(text: string | undefined, encoded: string | undefined) => string}
 */
function visible(text, encoded) {
  if (text === undefined) return `(base64) ${encoded}`;
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, (character) =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** @type {(text: string | undefined, encoded: string | undefined) => HTMLElement} */
function preview(text, encoded) {
  const isCut = (text || encoded || "").length > PREVIEW_CHARACTERS;
  const [shortText, shortEncoded] = [text, encoded].map((one) => one && one.slice(0, PREVIEW_CHARACTERS));
  return make("code", "", visible(shortText, shortEncoded), isCut ? "…" : "");
}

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

/** @type {(query: string, outcome?: string) => Promise<void>} */
async function showPage(query, outcome = "") {
  shownQuery = query;
  const page = await call(`kv?limit=${PAGE_ROWS}&${query}`).catch((error) => ({ error, items: [] }));
  if (query !== shownQuery) return; // The user has started another search.
  const readAt = performance.now();
  const rows = page.items.map((/** @type {any} */ item) => rowOf({ ...item, readAt }));
  part("key-list").replaceChildren(rows.length > 0 ? table(["Key", "Value", "TTL", "Action"], rows) : "");
  nextQuery = `cursor=${encodeURIComponent(page.next_cursor)}`;
  part("next-keys").hidden = !page.next_cursor;
  const found = rows.length > 0 ? `This page has ${plural(rows.length, "key")}.` : "No key has this prefix.";
  say("keys-note", `${outcome} ${page.error ? messageOf(page.error) : found}`.trim());
}

export const searchKeys = () => showPage(`prefix=${encodeURIComponent(prefix.value)}`);

part("search").addEventListener("submit", (event) => {
  event.preventDefault();
  searchKeys();
});
part("next-keys").addEventListener("click", () => showPage(nextQuery));
part("new-key").addEventListener("click", () => openEditor(null, prefix.value, afterChange));
