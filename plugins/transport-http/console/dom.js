// Builds elements and formats numbers. Strings always become text nodes, never markup.

const PREVIEW_CHARACTERS = 100;
/** @type {Record<string, string>} */
const ESCAPES = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/**
 * @template {HTMLElement} T
 * @param {string} id
 * @param {new () => T} type
 * @returns {T}
 */
export function find(id, type) {
  const found = document.getElementById(id);
  if (found instanceof type) return found;
  throw new Error(`the page has no element ${id}`);
}

/** @type {(id: string) => HTMLElement} */
export const part = (id) => find(id, HTMLElement);

/** @type {(tag: string, className: string, ...children: (Node | string)[]) => HTMLElement} */
export function make(tag, className, ...children) {
  const element = document.createElement(tag);
  if (className) element.className = className;
  element.append(...children);
  return element;
}

/** @type {(headings: string[], rows: (Node | string)[][]) => HTMLElement} */
export function table(headings, rows) {
  const head = make("tr", "", ...headings.map((heading) => make("th", "", heading)));
  const body = rows.map((row) => make("tr", "", ...row.map((cell) => make("td", "", cell))));
  return make("table", "", make("thead", "", head), make("tbody", "", ...body));
}

/**
 * Changes nothing if the text is the same, so that a screen reader does not repeat it.
 * @type {(id: string, text: string) => void}
 */
export function say(id, text) {
  if (part(id).textContent !== text) part(id).textContent = text;
  part(id).hidden = text === "";
}

/**
 * Makes invisible characters visible, including those that reverse the direction of text.
 * @type {(text: string | undefined, encoded: string | undefined) => string}
 */
export function visible(text, encoded) {
  if (text === undefined) return `(base64) ${encoded}`;
  return text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, (character) => ESCAPES[character] ||
    `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`);
}

/** @type {(text: string | undefined, encoded: string | undefined) => HTMLElement} */
export function preview(text, encoded) {
  const isCut = (text || encoded || "").length > PREVIEW_CHARACTERS;
  const [shortText, shortEncoded] = [text, encoded].map((one) => one && one.slice(0, PREVIEW_CHARACTERS));
  return make("code", "", visible(shortText, shortEncoded), isCut ? "…" : "");
}

/** @type {(number: number) => string} */
export const count = (number) =>
  number.toLocaleString("en-US", { maximumFractionDigits: number < 10 ? 1 : 0 });

/** @type {(number: number, noun: string) => string} */
export const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? "" : "s"}`;

/** @type {(bytes: number) => string} */
export function size(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1);
  return `${count(bytes / 1024 ** power)} ${units[power]}`;
}

/** @type {(seconds: number) => string} */
export function duration(seconds) {
  /** @type {[number, string][]} */
  const units = [[86400, "d"], [3600, "h"], [60, "min"], [1, "s"], [1e-3, "ms"]];
  const [factor, name] = units.find(([least]) => seconds >= least) || [1e-6, "µs"];
  return seconds === 0 ? "0 s" : `${count(seconds / factor)} ${name}`;
}
