// Shows failed fencing and the findings of the check.

import { byId, fold, html, note, update, whyLink, withCommands } from "./dom.js";

/** Further findings are folded, so that the nodes and resources stay in view. */
const UNFOLDED_MAX = 3;

/** @param {Status} status */
export function showFindings({ check, cluster, failed_fencing }) {
  const { findings, not_checked } = check || { findings: [], not_checked: [] };
  const names = new Set(cluster && [
    ...cluster.nodes.map((node) => node.name),
    ...cluster.resources.flatMap((row) => [row.id.split(":")[0], row.parent]),
  ]);
  const others = findings.filter((it) => it.code !== "fencing-failed" || !failed_fencing.some(({ node }) => node === it.subject));
  others.sort((a, b) => urgency(b) - urgency(a));
  /** @type {(acknowledged: boolean) => Element[]} */
  const entries = (acknowledged) =>
    others.filter((it) => it.acknowledged === acknowledged).map((it) => findingEntry(it, names.has(it.subject)));
  const open = [...failed_fencing.map(fencingEntry), ...entries(false)];
  const folded = Object.entries({
    "More findings": open.slice(UNFOLDED_MAX),
    "Acknowledged": entries(true),
    "Not checked": not_checked.map((text) => html("p", { class: "note" }, ...withCommands(text))),
  });
  byId("checked").textContent = !check ? "the check has no result" : check.current ? "" : "from before the latest change";
  update("findings", [
    ...(check && open.length === 0 ? [note("No problems found.")] : open.slice(0, UNFOLDED_MAX)),
    ...folded.filter(([, all]) => all.length > 0).map(([label, all]) => fold(label, `${label} (${all.length})`, all)),
  ]);
}

/**
 * Among the warnings, an outage comes before the risks.
 * @type {(finding: Finding) => number}
 */
const urgency = ({ severity, code }) => (severity === "error" ? 2 : Number(code === "resource-down"));

/** @type {(failure: FencingFailure) => Element} */
const fencingEntry = (failure) =>
  entry("bad", ["failed fencing ", whyLink(failure.node), `, ${new Date(failure.time_ms).toLocaleString()}`], failure);

/** @type {(finding: Finding, hasReasons: boolean) => Element} */
function findingEntry(finding, hasReasons) {
  const { severity, code, subject, acknowledged } = finding;
  const style = acknowledged ? "note" : severity === "error" ? "bad" : "warn";
  return entry(style, [`${severity} [${code}] `, hasReasons ? whyLink(subject) : subject], finding);
}

/** @type {(style: string, title: (Element | string)[], text: {message: string, next_step: string}) => Element} */
const entry = (style, title, { message, next_step }) =>
  html(
    "div",
    { class: `finding ${style}` },
    html("p", {}, html("b", {}, ...title, ": "), html("span", {}, ...withCommands(message))),
    html("p", { class: "note" }, ...withCommands(next_step)),
  );
