// The dialog that creates, changes or deletes one key.
//
// It writes with POST /v1/batch, because a browser would rewrite keys such as ".." in a URL. Each
// write has a condition, so it never overwrites a change that the user has not seen.
import { ApiError, base64, call, messageOf } from "./api.js";
import { find, part, say } from "./dom.js";
import { hideHistory, showHistory } from "./history.js";

const LONGEST_EDITABLE = 1 << 20;

/**
 * @typedef {object} Entry
 * @property {string} [key]
 * @property {string} [key_base64]
 * @property {string} [value]
 * @property {string} [value_base64]
 * @property {string} version
 * @property {number} [ttl] The seconds that were left when the entry was read.
 * @property {number} readAt
 */

const dialog = /** @type {HTMLElement & {showModal(): void, close(): void}} */ (part("editor"));
const key = find("edit-key", HTMLInputElement);
const value = find("edit-value", HTMLTextAreaElement);
const ttl = find("edit-ttl", HTMLInputElement);
const remove = find("edit-delete", HTMLButtonElement);

/**
 * @param {Entry | null} entry Null for a new key.
 * @param {string} keyText
 * @param {(outcome: string) => void} onChange
 */
export function openEditor(entry, keyText, onChange) {
  const text = entry ? entry.value : "";
  // A text area would turn carriage returns into line feeds.
  const isBinary = text === undefined || /[\r\0]/.test(text);
  const original = isBinary ? (entry && entry.value_base64) || base64(text || "") : text;
  const secondsLeft = () =>
    entry && entry.ttl ? Math.max(0.001, entry.ttl - (performance.now() - entry.readAt) / 1000) : 0;
  const shownTtl = secondsLeft() ? String(Math.ceil(secondsLeft())) : "";

  say("editor-title", entry ? "Edit key" : "New key");
  say("edit-problem", "");
  hideHistory();
  key.value = keyText;
  key.readOnly = entry !== null;
  value.disabled = original.length > LONGEST_EDITABLE;
  value.value = value.disabled ? "" : original;
  say("edit-value-label", value.disabled ? "Value (too large to edit here)" : isBinary ? "Value in base64" : "Value");
  ttl.value = shownTtl;
  remove.hidden = entry === null;
  remove.textContent = "Delete";

  const nameOfKey = () => (entry ? { key: entry.key, key_base64: entry.key_base64 } : { key: key.value });
  /** @type {(operation: object, outcome: string) => Promise<void>} */
  const write = async (operation, outcome) => {
    const name = nameOfKey();
    const condition = entry ? { version: entry.version } : { absent: true };
    try {
      await call("batch", { if: [{ ...name, ...condition }], ops: [{ ...name, ...operation }] });
      dialog.close();
      onChange(outcome);
    } catch (error) {
      const conflict = entry ? "The key has changed since it was listed. Search again to see it."
        : "This key already exists.";
      say("edit-problem", error instanceof ApiError && error.status === 412 ? conflict : messageOf(error));
    }
  };
  part("editor-form").onsubmit = (event) => {
    event.preventDefault();
    const seconds = ttl.value === shownTtl ? secondsLeft() : Number(ttl.value);
    const content = value.disabled ? original : value.value;
    write({
      op: "put",
      ...(isBinary ? { value_base64: content.replace(/\s/g, "") } : { value: content }),
      ttl: seconds || undefined,
    }, "The key was saved.");
  };
  part("edit-history").onclick = () =>
    showHistory(nameOfKey(), entry && entry.version, (operation) => write(operation, "The value was restored."));
  remove.onclick = () => {
    if (remove.textContent === "Delete") remove.textContent = "Delete permanently?";
    else write({ op: "delete" }, "The key was deleted.");
  };
  dialog.showModal();
  (entry && !value.disabled ? value : key).focus();
}

// The listed values belong to the key that was in the field.
key.addEventListener("input", hideHistory);
part("edit-cancel").addEventListener("click", () => dialog.close());
