// What the user may do. The node enforces it; the console only avoids offering what would be denied.
import { call } from "./api.js";
import { bytesOf } from "./bytes.js";

/** @type {{user: string | null, rights: string[], grants: {space: number, prefix: string, access: string}[]}} */
let me = { user: null, rights: [], grants: [] };

/** @type {() => Promise<boolean>} Returns whether the access has changed. */
export async function readAccess() {
  const answer = await call("whoami");
  const hasChanged = JSON.stringify(answer) !== JSON.stringify(me);
  me = answer;
  return hasChanged;
}

export const userName = () => me.user || "";

/** @type {(right: string) => boolean} */
export const may = (right) => me.rights.includes(right);

/** @type {(access: "read" | "write") => string[]} The granted prefixes as bytes, sorted, none inside another. */
export function granted(access) {
  const all = me.grants.filter((grant) => grant.space === 0 && (access === "read" || grant.access === access))
    .map(({ prefix }) => bytesOf(prefix)).sort();
  return all.filter((prefix, i) => !all.slice(0, i).some((other) => prefix.startsWith(other)));
}

/** @type {(access: "read" | "write", bytes: string) => boolean} */
export const covers = (access, bytes) => granted(access).some((prefix) => bytes.startsWith(prefix));
