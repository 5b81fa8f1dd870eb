// The dialog that creates, changes or deletes one key.
//
// It writes with POST /v1/batch, because a browser would rewrite keys such as ".." in a URL. Each
// write has a condition, so it never overwrites a change that the user has not seen.
import { covers } from "./access.js";
import { ApiError, base64, call, messageOf } from "./api.js";
import { escapeBytes, keyOf } from "./bytes.js";
import { find, part, say } from "./dom.js";
import { hideHistory, showHistory } from "./history.js";
import { compact, indented, isJson } from "./json.js";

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
const format = find("edit-format", HTMLInputElement);
const remove = find("edit-delete", HTMLButtonElement);

/**
 * @param {Entry | null} entry Null for a new key.
 * @param {string} keyText
 * @param {(outcome: string) => void} onChange
 */
export function openEditor(entry, keyText, onChange) {
  const text = entry ? entry.value : "";
  // A text area turns each CR or CRLF into LF, so it can edit only text with one kind of line end.
  const isCrlf = text !== undefined && text.includes("\r\n") && !/[\r\n]/.test(text.replace(/\r\n/g, ""));
  const isBinary = text === undefined || text.includes("\0") || (text.includes("\r") && !isCrlf);
  const isReadOnly = entry !== null && !covers("write", keyOf(entry));
  const original = isBinary ? (entry && entry.value_base64) || base64(text || "") : text;
  const secondsLeft =
    entry && entry.ttl ? Math.max(0.001, entry.ttl - (performance.now() - entry.readAt) / 1000) : 0;
  const shownTtl = secondsLeft ? String(Math.ceil(secondsLeft)) : "";

  say("editor-title", isReadOnly ? "View key" : entry ? "Edit key" : "New key");
  say("edit-problem", "");
  hideHistory();
  key.value = keyText;
  key.readOnly = entry !== null;
  value.disabled = original.length > LONGEST_EDITABLE;
  format.checked = !value.disabled && /^[{[][^\r\n]*$/.test(original) && isJson(original);
  part("edit-json").hidden = !format.checked;
  value.value = value.disabled ? "" : format.checked ? indented(original) : original;
  const showLabel = () => say("edit-value-label", value.disabled ? "Value (too large to edit here)"
    : isBinary ? "Value in base64" : isCrlf ? "Value (lines end in CRLF)"
      : format.checked && !isReadOnly ? "Value (a change is saved as compact JSON)" : "Value");
  showLabel();
  ttl.value = shownTtl;
  value.readOnly = ttl.readOnly = part("edit-save").hidden = isReadOnly;
  remove.hidden = entry === null || isReadOnly;
  remove.textContent = "Delete";

  /** @type {(json: string) => string} An unchanged value keeps its own spacing. */
  const unformatted = (json) => (compact(json) === compact(original) ? original : compact(json));
  format.onchange = () => {
    if (isJson(value.value)) value.value = format.checked ? indented(value.value) : unformatted(value.value);
    showLabel();
  };
  const nameOfKey = () => (entry ? { key: entry.key, key_base64: entry.key_base64 } : { key: key.value });
  /** @type {(operation: {op: string, ttl?: number, keep_ttl?: boolean}, outcome: string) => Promise<void>} */
  const write = async (operation, outcome) => {
    const name = nameOfKey();
    const condition = entry ? { version: entry.version } : { absent: true };
    try {
      // A put ends the key's lease unless it names it. A TTL takes the place of the lease.
      const mayHaveLease = entry && operation.op === "put" && !operation.ttl && !operation.keep_ttl;
      const lease = mayHaveLease ? (await call(`lease-of?key=${escapeBytes(keyOf(entry))}`)).lease : null;
      const ops = [{ ...name, ...operation, lease: lease ?? undefined }];
      await call("batch", { if: [{ ...name, ...condition }], ops });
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
    if (isReadOnly) return;
    if (format.checked && !isJson(value.value)) {
      return say("edit-problem", "The value is not valid JSON. To save it as text, turn off Format JSON.");
    }
    const content = value.disabled ? original : format.checked ? unformatted(value.value)
      : isCrlf && !isBinary ? value.value.replace(/\n/g, "\r\n") : value.value;
    write({
      op: "put",
      ...(isBinary ? { value_base64: content.replace(/\s/g, "") } : { value: content }),
      ...(shownTtl && ttl.value === shownTtl ? { keep_ttl: true } : { ttl: Number(ttl.value) || undefined }),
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

export const closeEditor = () => dialog.close();

// The listed values belong to the key that was in the field.
key.addEventListener("input", hideHistory);
part("edit-cancel").addEventListener("click", closeEditor);
