// Calls the node's public HTTP API. The credentials last until the browser tab is closed.
import { bytesOf } from "./bytes.js";

const STORAGE_KEY = "kvhost-authorization";
const TIMEOUT_MS = 15000;

export class ApiError extends Error {
  /**
   * @param {number} status The HTTP status, or 0 if the node did not answer.
   * @param {string} message
   * @param {Record<string, string>} details
   */
  constructor(status, message, details = {}) {
    super(message);
    this.status = status;
    this.details = details;
  }
}

/** @type {(text: string) => string} */
export const base64 = (text) => btoa(bytesOf(text));

/** @type {(user: string, secret: string) => void} */
export function logIn(user, secret) {
  sessionStorage.setItem(STORAGE_KEY, `Basic ${base64(`${user}:${secret}`)}`);
}

export const logOut = () => sessionStorage.removeItem(STORAGE_KEY);
export const isLoggedIn = () => sessionStorage.getItem(STORAGE_KEY) !== null;

/** @type {(error: unknown) => string} */
export const messageOf = (error) => (error instanceof Error ? error.message : String(error));

/** @type {(type: string) => Headers} */
function headersFor(type) {
  const headers = new Headers({ Accept: type, "X-Requested-With": "kvhost-console" });
  const authorization = sessionStorage.getItem(STORAGE_KEY);
  if (authorization) headers.set("Authorization", authorization);
  return headers;
}

/**
 * Resolves when the range has changed or the watch has ended. EventSource cannot send credentials.
 * @param {string} query The parameters of /v1/watch.
 * @param {AbortSignal} signal
 * @returns {Promise<number>} The HTTP status.
 */
export async function nextChange(query, signal) {
  const headers = headersFor("application/x-ndjson");
  const response = await fetch(`../watch?${query}`, { headers, cache: "no-store", signal });
  if (!response.ok || !response.body) return response.status;
  const reader = response.body.getReader();
  const decoder = new TextDecoder();
  let text = "";
  while (!/"type":"(put|delete)/.test(text)) {
    const { done, value } = await reader.read();
    if (done) break;
    text = text.slice(-20) + decoder.decode(value);
  }
  await reader.cancel();
  return response.status;
}

/** @type {(text: string) => any} */
const parse = (text) => JSON.parse(text.replace(/([{,]"(?:version|lease)":)(-?\d+)/g, '$1"$2"'));

/**
 * Passes the events of a watch to `onEvent`, until that returns false.
 * @param {string} query The parameters of /v1/watch.
 * @param {(event: any) => boolean} onEvent
 * @returns {Promise<number>} The node's Unix time in milliseconds, to within a second.
 */
export async function readChanges(query, onEvent) {
  const response = await fetch(`../watch?${query}`, { headers: headersFor("application/x-ndjson"), cache: "no-store" });
  if (!response.ok || !response.body) throw new ApiError(response.status, (await response.json()).detail);
  const reader = response.body.getReader();
  const decoder = new TextDecoder();
  try {
    for (let rest = ""; ;) {
      const { done, value } = await reader.read();
      if (done) throw new ApiError(0, "The node has ended the list early.");
      const lines = (rest + decoder.decode(value, { stream: true })).split("\n");
      rest = lines.pop() || "";
      for (const event of lines.map(parse)) {
        if (event.error) throw new ApiError(event.error.status, event.error.detail);
        if (!onEvent(event)) return Date.parse(response.headers.get("Date") || "") || Date.now();
      }
    }
  } finally {
    await reader.cancel();
  }
}

/**
 * Sends a GET, or a POST if there is a body. A version or a lease can exceed the range of exact
 * JavaScript numbers, so it is a string in the body and in the result.
 * @param {string} path The part after /v1/.
 * @param {object} [body]
 * @returns {Promise<any>}
 */
export async function call(path, body) {
  const headers = headersFor("application/json");
  const timeout = new AbortController();
  const timer = setTimeout(() => timeout.abort(), TIMEOUT_MS);
  let status;
  let answer;
  try {
    const response = await fetch(`../${path}`, {
      method: body ? "POST" : "GET",
      body: body && JSON.stringify(body).replace(/([{,]"(?:version|lease)":)"(-?\d+)"/g, "$1$2"),
      headers,
      cache: "no-store",
      redirect: "manual",
      signal: timeout.signal,
    });
    status = response.type === "opaqueredirect" ? 307 : response.status;
    const text = status === 307 ? "{}" : await response.text();
    answer = parse(text);
  } catch (error) {
    throw new ApiError(0, `The node does not answer.${body ? " The change may have been applied." : ""}`);
  } finally {
    clearTimeout(timer);
  }
  if (status === 307) throw new ApiError(status, "Only the console of the leader, or of the key's shard, can do this.");
  if (status === 200 || "ready" in answer) return answer;
  throw new ApiError(status, answer.detail || answer.title, answer.details);
}
