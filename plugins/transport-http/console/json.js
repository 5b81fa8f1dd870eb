// Changes only the white space of JSON. JSON.stringify() would round large numbers and reorder members.

/** @type {(text: string) => string[]} */
const tokensOf = (text) => text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s{}[\],:"]+/g) || [];

/** @type {(text: string) => boolean} */
export function isJson(text) {
  try {
    JSON.parse(text);
    return true;
  } catch (error) {
    return false;
  }
}

/** @type {(json: string) => string} */
export const compact = (json) => tokensOf(json).join("");

/** @type {(json: string) => string} */
export function indented(json) {
  let depth = 0;
  return tokensOf(json).map((token, i, tokens) => {
    const follows = tokens[i - 1];
    const [isFirst, isClosing] = [follows === "{" || follows === "[", token === "}" || token === "]"];
    depth += Number(isFirst) - Number(isClosing);
    if (follows === "," || isFirst !== isClosing) return `\n${"  ".repeat(Math.min(depth, 40))}${token}`;
    return follows === ":" ? ` ${token}` : token;
  }).join("");
}
