// The node's problems and their remedies, as `kvctl doctor` reports them.
import { may } from "./access.js";
import { call } from "./api.js";
import { make, part, plural, say } from "./dom.js";

// Each administrative command adds a line to the audit log.
const BACKUP_POLL_MS = 60000;

/**
 * @typedef {{check: string, found: string, remedy: string, ok: boolean, warning: boolean, examined: boolean}} Finding
 */

/** @type {{time: number, finding: Promise<Partial<Finding>>} | null} */
let backups = null;
let shown = "";

/** @type {() => Promise<Partial<Finding>>} Only an administrator may ask the backup service. */
function examineBackups() {
  if (backups && performance.now() - backups.time < BACKUP_POLL_MS) return backups.finding;
  const finding = call("admin/service/backup/status", {}).then(({ problems }) => {
    const found = [problems || []].flat().join("; ");
    return { examined: true, ok: !found, found, remedy: found && "fix the cause, then run `kvctl service backup now`" };
  }, () => ({}));
  backups = { time: performance.now(), finding };
  return finding;
}

/** @type {() => Promise<Finding[]>} */
export async function readFindings() {
  /** @type {Finding[]} */
  const findings = (await call("findings")).findings;
  const unexamined = findings.find(({ check }) => check === "backups");
  if (unexamined && may("admin")) Object.assign(unexamined, await examineBackups());
  return findings;
}

/** @type {(findings: Finding[]) => string} Such as "1 problem", or empty if all is well. */
export function summaryOf(findings) {
  const problems = findings.filter(({ ok }) => !ok).length;
  const warnings = findings.filter(({ warning }) => warning).length;
  return problems > 0 ? plural(problems, "problem") : warnings > 0 ? plural(warnings, "warning") : "";
}

/** @type {(text: string) => (Node | string)[]} */
const withCommands = (text) => text.split("`").map((piece, i) => (i % 2 ? make("code", "", piece) : piece));

/** @type {(findings: Finding[], isReplicated: boolean) => void} */
export function showFindings(findings, isReplicated) {
  const unexamined = findings.filter(({ examined }) => !examined).map(({ check }) => check);
  say("findings-note", [
    unexamined.length > 0 && `Not examined: ${unexamined.join(", ")}.`,
    isReplicated && "To examine the other nodes too, run kvctl doctor.",
  ].filter(Boolean).join(" "));
  const faults = findings.filter(({ remedy }) => remedy).sort((a, b) => Number(a.ok) - Number(b.ok));
  // Rebuilding the list would clear a command that the user is selecting.
  if (JSON.stringify(faults) === shown) return;
  shown = JSON.stringify(faults);
  const items = faults.map(({ check, found, remedy, warning }) => make("li", warning ? "warning" : "bad",
    make("strong", "", `${warning ? "Warning about" : "Problem with"} ${check}: `), ...withCommands(found),
    make("p", "", "What to do: ", ...withCommands(remedy))));
  if (items.length === 0) items.push(make("li", "good", "This node has found no problem."));
  part("findings").replaceChildren(...items);
}
