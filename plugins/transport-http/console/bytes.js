// Keys as strings with one character for each byte. They compare in the store's order.

/** @type {(text: string) => string} */
export const bytesOf = (text) =>
  Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join("");

/** @type {(entry: {key?: string, key_base64?: string}) => string} */
export const keyOf = ({ key, key_base64: encoded }) => (key === undefined ? atob(encoded || "") : bytesOf(key));

/** @type {(bytes: string) => string} For a URL. */
export const escapeBytes = (bytes) =>
  bytes.replace(/[^\w./:~-]/g, (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);

/** @type {(text: string) => string} */
export const unescapeBytes = (text) =>
  bytesOf(text).replace(/%([0-9a-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16)));

/** @type {(bytes: string) => string | undefined} Undefined unless the bytes are UTF-8. */
export function textOf(bytes) {
  try {
    return decodeURIComponent(escapeBytes(bytes));
  } catch (error) {
    return undefined;
  }
}

/** @type {(prefix: string) => string} The first key after all that have the prefix, or "" if there is none. */
export function endOf(prefix) {
  const stem = prefix.replace(/\xff+$/, "");
  return stem && stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
}
