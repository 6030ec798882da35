// Polls the server, and shows the status and the reasons.

import { graph, latestActivity, timeline } from "./charts.js";
import { byId, html, note, timeOfDay, update, valueOf, whyTarget } from "./dom.js";

const POLL_MS = 1000;
const TIMEOUT_MS = 4000;
/** @type {Record<string, string>} */
const NODE_CLASSES = { online: "good", unclean: "bad", offline: "bad" };

/** @type {{resources: ResourceRow[], events: TimelineEvent[], transitions: Transition[]}} */
const shown = { resources: [], events: [], transitions: [] };
/** The time of the transition that the user has chosen. Empty means the latest one. */
let chosenTransition = "";

/** @type {(path: string) => Promise<any>} */
async function load(path) {
  const abort = new AbortController();
  setTimeout(() => abort.abort(), TIMEOUT_MS);
  const response = await fetch(`api/${path}`, { signal: abort.signal });
  if (!response.ok) {
    throw new Error(await response.text());
  }
  return response.json();
}

async function poll() {
  try {
    const [status, events, transitions] = await Promise.all(["status", "timeline", "transitions"].map(load));
    Object.assign(shown, { events, transitions });
    showStatus(status);
    showCharts();
    await showReasons();
  } catch (error) {
    const message = "The status server does not answer, so the state of the cluster is unknown.";
    showStatus({ health: "unknown", message, cluster: null, corosync: null, links: [] });
  }
  setTimeout(poll, POLL_MS);
}

/** @param {Status} status */
function showStatus({ health, message, cluster, corosync, links }) {
  document.title = `Systole: ${health.replace("_", " ")}`;
  // A screen reader announces each assignment.
  if (byId("health").textContent !== message) {
    Object.assign(byId("health"), { className: health, textContent: message });
  }
  Object.assign(byId("content"), { className: health, hidden: !cluster });
  shown.resources = cluster ? cluster.resources : [];
  update("nodes", cluster ? cluster.nodes.map((node) => nodeCard(node, links)) : []);
  showResources();
  if (cluster && corosync) {
    byId("name").textContent = cluster.name;
    byId("restricted").hidden = !cluster.restricted;
    byId("votes").textContent = `${corosync.votes} of ${corosync.expected_votes} votes, ${corosync.quorum_votes} needed`;
  }
}

/** @type {(name: string) => Element} */
const whyLink = (name) => html("a", whyTarget(name), name);

/** @type {(node: NodeRow, links: Link[]) => Element} */
function nodeCard(node, links) {
  const lines = links
    .filter((link) => link.node_id === node.id)
    .map(({ link, up }) => html("small", { class: up ? "" : "bad" }, `link ${link} ${up ? "up" : "down"}`));
  const state = ` ${node.state}${node.dc ? ", DC" : ""}${node.id === null ? ", remote" : ""}`;
  return html("div", { class: NODE_CLASSES[node.state] || "warn" }, html("b", {}, whyLink(node.name)), state, ...lines);
}

/** @type {(row: ResourceRow) => string} */
const roleOf = (row) =>
  [row.role, row.failed && "failed", !row.enabled && "disabled", !row.managed && "unmanaged"].filter(Boolean).join(", ");

function showResources() {
  const words = valueOf("filter").toLowerCase().split(" ");
  const rows = shown.resources.filter((row) => {
    const text = [row.id, row.parent, row.agent, roleOf(row), ...row.nodes].join(" ").toLowerCase();
    return words.every((word) => text.includes(word));
  });
  rows.sort((a, b) => Number(b.needs_attention) - Number(a.needs_attention));
  byId("counts").textContent = `${rows.length} of ${shown.resources.length}`;
  update("resources", rows.map(resourceRow));
}

/** @type {(row: ResourceRow) => Element} */
function resourceRow(row) {
  const isFine = row.managed && !["Stopped", "Unknown"].includes(row.role);
  const role = html("span", { class: row.needs_attention ? "bad" : isFine ? "good" : "warn" }, roleOf(row));
  const cells = [whyLink(row.id), row.parent && whyLink(row.parent), row.agent, role, row.nodes.join(", "), row.last_failure];
  return html("tr", {}, ...cells.map((cell) => html("td", {}, cell || "")));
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

async function showReasons() {
  const { hash } = location;
  const name = new URLSearchParams(hash.slice(1)).get("why");
  const content = name
    ? await load(`why?${new URLSearchParams({ name })}`).then(reasons, (error) => [note(error.message)])
    : [note("Click a resource or a node.")];
  // The user may have clicked another name meanwhile.
  if (hash === location.hash) {
    update("why", content);
  }
}

/** @type {(why: Why) => Element[]} */
function reasons({ warnings, answers, omitted, transitions }) {
  return [
    ...warnings.map((text) => html("p", { class: "bad" }, text)),
    ...answers.flatMap((answer) => [explanation(answer), html("p", {}, `Next step: ${answer.next_step}`)]),
    ...(omitted > 0 ? [note(`${omitted} more members are not shown.`)] : []),
    ...transitions.flatMap((past) => [html("h3", {}, `At ${timeOfDay(past.time_ms)}`), ...past.answers.map(explanation)]),
  ];
}

/** @type {(answer: Answer) => Element} */
function explanation(answer) {
  const causes = answer.causes.map(({ subject, text, sources }) => {
    const about = subject === answer.subject ? [] : [whyLink(subject), ": "];
    return html("li", {}, ...about, text, ...sources.map((source) => html("code", {}, source.text)));
  });
  return html("div", {}, html("p", {}, html("b", {}, answer.answer)), ...answer.details.map(note), html("ul", {}, ...causes));
}

byId("filter").addEventListener("input", showResources);
byId("range").addEventListener("change", showCharts);
byId("transitions").addEventListener("change", () => {
  chosenTransition = valueOf("transitions");
  showCharts();
});
window.addEventListener("hashchange", showReasons);
poll();
