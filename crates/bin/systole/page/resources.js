// Shows the resources and their fail counts. A group, clone or bundle folds into one row.

import { byId, foldButton, html, isOpen, update, valueOf, whyLink } from "./dom.js";

const INFINITY = 1000000;
const NODES_MAX = 4;
/** A larger group stays folded even if it is partly down, so that it does not push the others out of view. */
const UNFOLDED_MAX = 8;

/** @type {(nodes: NodeRow[], resources: ResourceRow[]) => void} */
export function showFailCounts(nodes, resources) {
  const thresholds = new Map(resources.map((row) => [row.id.split(":")[0], row.migration_threshold]));
  const counts = nodes.flatMap(({ name, fail_counts }) => Object.entries(fail_counts).map(([id, count]) => ({ name, id, count })));
  const lines = counts.sort((a, b) => b.count - a.count).map(({ name, id, count }) => {
    const threshold = thresholds.get(id.split(":")[0]);
    const value = html("b", { class: count >= (threshold || INFINITY) ? "bad" : "warn" }, count >= INFINITY ? "INFINITY" : String(count));
    return html("p", {}, whyLink(id), ` on ${name}: `, value, threshold ? ` (migration-threshold is ${threshold})` : "");
  });
  byId("failures").hidden = lines.length === 0;
  update("fail-counts", lines);
}

/** @param {ResourceRow[]} resources */
export function showResources(resources) {
  const filter = valueOf("filter").trim().toLowerCase();
  const matching = new Set(resources.filter((row) => {
    const text = [row.id, row.parent, row.agent, roleOf(row), ...row.nodes].join(" ").toLowerCase();
    return filter.split(" ").every((word) => text.includes(word));
  }));
  /** @type {Map<string, ResourceRow[]>} */
  const byParent = new Map();
  for (const row of resources) {
    const key = row.parent || row.id;
    byParent.set(key, [...(byParent.get(key) || []), row]);
  }
  const sets = Array.from(byParent.values()).filter((members) => members.some((row) => matching.has(row)));
  sets.sort((a, b) => Number(needsAttention(b)) - Number(needsAttention(a)));
  byId("counts").textContent = `${matching.size} of ${resources.length}`;
  update("resources", sets.flatMap((members) => rowsOf(members, matching, filter)));
}

/**
 * The summary covers all members, including those that the filter hides.
 * @type {(members: ResourceRow[], matching: Set<ResourceRow>, filter: string) => Element[]}
 */
function rowsOf(members, matching, filter) {
  const { parent, parent_kind } = members[0];
  if (!parent) {
    return members.map((row) => primitiveRow(row, {}));
  }
  const isPartlyDown = needsAttention(members) && new Set(members.map(roleOf)).size > 1;
  // Each search starts with its results unfolded.
  const key = `members ${parent} ${filter}`;
  const open = isOpen(key, filter !== "" || (isPartlyDown && members.length <= UNFOLDED_MAX));
  const failed = open ? undefined : members.find((row) => row.last_failure);
  const summary = tableRow({}, [
    whyLink(parent),
    foldButton(key, open, `${parent_kind} of ${members.length}`),
    html("span", { class: styleOf(members) }, rolesOf(members)),
    nodesOf(members),
    failed ? `${failed.id}: ${failed.last_failure}` : "",
  ]);
  const rows = members.filter((row) => matching.has(row));
  return [summary, ...rows.map((row) => primitiveRow(row, open ? { class: "member" } : { hidden: "" }))];
}

/** @type {(row: ResourceRow, attributes: Record<string, string>) => Element} */
function primitiveRow(row, attributes) {
  const role = html("span", { class: styleOf([row]) }, roleOf(row));
  return tableRow(attributes, [whyLink(row.id), row.agent, role, row.nodes.join(", "), row.last_failure || ""]);
}

/** @type {(attributes: Record<string, string>, cells: (Element | string)[]) => Element} */
const tableRow = (attributes, cells) => html("tr", attributes, ...cells.map((cell) => html("td", {}, cell)));

/** @type {(rows: ResourceRow[]) => boolean} */
const needsAttention = (rows) => rows.some((row) => row.needs_attention);

/** @type {(rows: ResourceRow[]) => string} */
function styleOf(rows) {
  const isFine = rows.every((row) => row.managed && !["Stopped", "Starting", "Unknown"].includes(row.role));
  return needsAttention(rows) ? "bad" : isFine ? "good" : "warn";
}

/** @type {(row: ResourceRow) => string} */
const roleOf = (row) =>
  [row.role, row.failed && "failed", !row.enabled && "disabled", !row.managed && "unmanaged", row.awaits_ticket && "no ticket"]
    .filter(Boolean)
    .join(", ");

/** @type {(rows: ResourceRow[]) => string} */
function rolesOf(rows) {
  const roles = rows.map(roleOf);
  return Array.from(new Set(roles)).sort().map((role) => `${roles.filter((it) => it === role).length}\u00a0${role}`).join("; ");
}

/** @type {(rows: ResourceRow[]) => string} */
function nodesOf(rows) {
  const promoted = new Set(rows.filter((row) => row.role === "Promoted").flatMap((row) => row.nodes));
  const nodes = Array.from(new Set([...promoted, ...rows.flatMap((row) => row.nodes).sort()]));
  const named = nodes.slice(0, NODES_MAX).map((node) => (promoted.has(node) ? `${node} (promoted)` : node)).join(", ");
  return nodes.length > NODES_MAX ? `${named} and ${nodes.length - NODES_MAX} more` : named;
}
