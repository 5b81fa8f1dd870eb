// Chooses the view and the theme, handles the login, and polls the node once a second.
import { ApiError, call, isLoggedIn, logIn, logOut, messageOf } from "./api.js";
import { showCluster, showShards } from "./cluster.js";
import { find, part, say } from "./dom.js";
import { searchKeys, stopWatching } from "./keys.js";
import { noteEvents, showLsm } from "./lsm.js";
import { chartRates, showOverview } from "./overview.js";
import { showPlugins } from "./plugins.js";

const POLL_MS = 1000;
const VIEWS = ["overview", "lsm", "cluster", "plugins", "keys"];

let needsLogin = false;
/** @type {{time: number, stats: any} | null} */
let lastSample = null;
/**
 * A denied section is not polled again, because every denial adds a line to the audit log.
 * @type {Map<string, ApiError>}
 */
const denied = new Map();

const currentView = () => VIEWS.find((name) => location.hash === `#${name}`) || VIEWS[0];

/** @type {(name: string) => Promise<any>} */
async function section(name) {
  if (denied.has(name)) throw denied.get(name);
  return call(name).catch((error) => {
    if (error.status === 403) denied.set(name, error);
    throw error;
  });
}

function showView() {
  for (const name of VIEWS) part(`view-${name}`).hidden = needsLogin || name !== currentView();
  document.querySelectorAll("nav a").forEach((link) => {
    if (link.getAttribute("href") === `#${currentView()}`) link.setAttribute("aria-current", "page");
    else link.removeAttribute("aria-current");
  });
  part("login").hidden = !needsLogin;
  part("views").hidden = needsLogin;
  part("log-out").hidden = !isLoggedIn();
  stopWatching();
  if (needsLogin) part("login-secret").focus();
  else if (currentView() === "keys") searchKeys();
}

/** @type {(text: string, isGood: boolean) => void} */
function showHealth(text, isGood) {
  say("health", text);
  part("health").className = `badge ${isGood ? "good" : "bad"}`;
}

async function sampleRates() {
  const stats = await section("stats");
  const time = performance.now();
  if (lastSample) {
    chartRates(lastSample.stats, stats, (time - lastSample.time) / 1000);
    noteEvents(lastSample.stats, stats);
  }
  lastSample = { time, stats };
}

/** @type {(error: unknown) => string} */
function handleFailure(error) {
  const status = error instanceof ApiError ? error.status : -1;
  if (status === 0) showHealth("no answer", false);
  if (status === 401) {
    const reason = isLoggedIn() ? `The login failed: ${messageOf(error)}` : "";
    logOut();
    needsLogin = true;
    showView();
    return reason;
  }
  // The key browser needs no right to see the node's status.
  return status === 403 && currentView() === "keys" ? "" : messageOf(error);
}

async function refresh() {
  try {
    const { ready, reasons } = await call("ready?verbose=true");
    showHealth(ready ? "ready" : "not ready", ready);
    const status = await section("status");
    say("node-name", status.node.id);
    document.title = `${status.node.id} – kvhost`;
    showOverview(status);
    showCluster(status);
    await sampleRates();
    if (currentView() === "cluster" && status.shard) showShards(await section("shards"));
    if (currentView() === "lsm") showLsm(await section("lsm"));
    if (currentView() === "plugins") showPlugins(await section("plugins"), status);
    say("problem", ready ? "" : `The node is not ready: ${reasons.join("; ")}`);
  } catch (error) {
    say("problem", handleFailure(error));
  }
}

async function poll() {
  if (!needsLogin && !document.hidden) await refresh();
  setTimeout(poll, POLL_MS);
}

const systemTheme = matchMedia("(prefers-color-scheme: dark)");
function applyTheme() {
  document.documentElement.dataset.theme =
    localStorage.getItem("kvhost-theme") || (systemTheme.matches ? "dark" : "light");
}
systemTheme.addEventListener("change", applyTheme);
part("theme").addEventListener("click", () => {
  localStorage.setItem("kvhost-theme", document.documentElement.dataset.theme === "dark" ? "light" : "dark");
  applyTheme();
});

// Reloading the page drops everything that the previous user could see.
part("login").addEventListener("submit", (event) => {
  event.preventDefault();
  logIn(find("login-user", HTMLInputElement).value, find("login-secret", HTMLInputElement).value);
  location.reload();
});
part("log-out").addEventListener("click", () => {
  logOut();
  location.reload();
});
window.addEventListener("hashchange", () => {
  showView();
  if (!needsLogin) refresh();
});

applyTheme();
showView();
poll();
