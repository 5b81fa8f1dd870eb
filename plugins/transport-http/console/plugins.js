// The installed plugins, and the control that switches the compaction policy.
import { may } from "./access.js";
import { call, messageOf } from "./api.js";
import { find, make, part, say, table } from "./dom.js";

const choice = find("policy", HTMLSelectElement);
let shownPolicy = "";

/** @type {(list: any, status: any) => void} */
export function showPlugins(list, status) {
  /** @type {{kind: string, name: string, plugin: any}[]} */
  const components = list.plugins.flatMap((/** @type {any} */ plugin) =>
    (plugin.components || [{ kind: "", name: plugin.file }]).map(
      (/** @type {object} */ component) => ({ ...component, plugin })));
  components.sort((a, b) => `${a.kind} ${a.name}`.localeCompare(`${b.kind} ${b.name}`));
  part("plugin-list").replaceChildren(table(["Component", "Kind", "Plugin", "Version", "State"],
    components.map(({ kind, name, plugin }) => [
      name, kind.replace(/^kvhost\.|\/\d+$/g, ""), plugin.id || "", plugin.version || "",
      make("span", ["failed", "changed"].includes(plugin.state) ? "prose bad" : "",
        [plugin.state, plugin.reason].filter(Boolean).join(": ")),
    ])));

  for (const control of [choice, find("switch-policy", HTMLButtonElement)]) control.disabled = !may("admin");
  // Rebuilding the list at every poll would undo what the user is selecting.
  const active = status.engine.compaction_policy;
  if (active === shownPolicy) return;
  shownPolicy = active;
  const policies = components.filter(({ kind }) => kind.startsWith("kvhost.compaction/"));
  const names = new Set([...policies.map(({ name }) => name), active]);
  choice.replaceChildren(...Array.from(names, (name) => new Option(name, name, false, name === active)));
  say("policy-note", `The active policy is ${active}. A switch applies to this node until it restarts.`);
}

part("policy-form").addEventListener("submit", (event) => {
  event.preventDefault();
  call("admin/compaction-use", { name: choice.value })
    .catch((error) => say("policy-note", `The policy was not switched: ${messageOf(error)}`));
});
