// Polls the server, and shows the status and the reasons.

import { graph, latestActivity, timeline } from "./charts.js";
import { byId, html, note, onFold, timeOfDay, update, valueOf, whyLink } from "./dom.js";
import { showFindings } from "./findings.js";
import { showIncidents } from "./incidents.js";
import { reasons } from "./reasons.js";
import { showFailCounts, showResources } from "./resources.js";

const POLL_MS = 1000;
const TIMEOUT_MS = 4000;
/** @type {Record<string, string>} */
const NODE_CLASSES = { online: "good", unclean: "bad", offline: "bad" };
/** @type {Status} */
const NO_ANSWER = {
  health: "unknown",
  verdict: "unknown",
  message: "The status server does not answer, so the state of the cluster is unknown.",
  failed_fencing: [],
  check: null,
  cluster: null,
  corosync: null,
  links: [],
};
const NO_NAME = "Click a resource or a node.";

/** @type {{status: Status, events: TimelineEvent[], transitions: Transition[], incidents: Incidents | null, why: Why | string}} */
const shown = { status: NO_ANSWER, events: [], transitions: [], incidents: null, why: NO_NAME };
/** The time of the transition that the user has chosen. Empty means the latest one. */
let chosenTransition = "";

/** @type {(path: string) => Promise<any>} */
async function load(path) {
  const response = await fetch(`api/${path}`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) {
    throw new Error(await response.text());
  }
  return response.json();
}

async function poll() {
  try {
    const [status, events, transitions, incidents] = await Promise.all(["status", "timeline", "transitions", "incidents"].map(load));
    Object.assign(shown, { status, events, transitions, incidents });
    showStatus();
    showCharts();
    await loadReasons();
  } catch {
    Object.assign(shown, { status: NO_ANSWER });
    showStatus();
  }
  setTimeout(poll, POLL_MS);
}

function showStatus() {
  const { health, verdict, message, cluster, corosync, failed_fencing } = shown.status;
  const state = health.startsWith("no_") ? health.replace("_", " ") : verdict;
  document.title = `Systole: ${failed_fencing.length > 0 ? "fencing failed" : state}`;
  byId("health").className = health;
  byId("health").dataset.verdict = verdict;
  const end = message.indexOf(". ") + 1 || message.length;
  update("health", [html("b", {}, message.slice(0, end)), html("span", {}, message.slice(end))]);
  Object.assign(byId("content"), { className: health, hidden: !cluster });
  const { nodes, resources } = cluster ?? { nodes: [], resources: [] };
  update("nodes", nodes.map((node) => nodeCard(node, shown.status)));
  showFindings(shown.status);
  showIncidents(shown.incidents);
  showFailCounts(nodes, resources);
  showResources(resources);
  if (cluster && corosync) {
    byId("name").textContent = cluster.name;
    byId("restricted").hidden = !cluster.restricted;
    byId("votes").textContent = `${corosync.votes} of ${corosync.expected_votes} votes, ${corosync.quorum_votes} needed`;
  }
}

/** @type {(node: NodeRow, status: Status) => Element} */
function nodeCard(node, { links, failed_fencing }) {
  const lines = links
    .filter((link) => link.node_id === node.id)
    .map(({ link, up }) => html("small", { class: up ? "" : "bad" }, `link ${link} ${up ? "up" : "down"}`));
  const hasFailed = failed_fencing.some((failure) => failure.node === node.name);
  const state = [node.state, hasFailed && "fencing failed", node.dc && "DC", node.id === null && "remote"].filter(Boolean).join(", ");
  const style = hasFailed ? "bad" : NODE_CLASSES[node.state] || "warn";
  return html("div", { class: style }, html("b", {}, whyLink(node.name)), ` ${state}`, ...lines);
}

function showCharts() {
  const events = valueOf("range") === "all" ? shown.events : latestActivity(shown.events);
  update("timeline", timeline(events, byId("timeline").clientWidth));
  const options = shown.transitions.map(({ time_ms, action_count }) =>
    html("option", { value: time_ms }, `${timeOfDay(time_ms)}, actions: ${action_count}`),
  );
  update("transitions", [html("option", { value: "" }, "Latest"), ...options]);
  const chosen = shown.transitions.find((transition) => String(transition.time_ms) === chosenTransition);
  Object.assign(byId("transitions"), { value: chosen ? chosenTransition : "" });
  update("graph", graph(chosen || shown.transitions[0]));
}

async function loadReasons() {
  const { hash } = location;
  const name = new URLSearchParams(hash.slice(1)).get("why");
  const why = name ? await load(`why?${new URLSearchParams({ name })}`).catch((error) => error.message) : NO_NAME;
  // The user may have clicked another name meanwhile.
  if (hash === location.hash) {
    shown.why = why;
    showReasons();
  }
}

function showReasons() {
  byId("reasons").classList.toggle("empty", shown.why === NO_NAME);
  update("why", typeof shown.why === "string" ? [note(shown.why)] : reasons(shown.why));
}

onFold(() => {
  showStatus();
  showReasons();
});
byId("filter").addEventListener("input", showStatus);
byId("range").addEventListener("change", showCharts);
byId("transitions").addEventListener("change", () => {
  chosenTransition = valueOf("transitions");
  showCharts();
});
window.addEventListener("hashchange", loadReasons);
poll();
