// Shows the incidents of `systole timeline`.

import { byId, fold, html, note, timeOfDay, update } from "./dom.js";

const UNFOLDED_MAX = 2;
/** @type {Record<string, string>} */
const STYLES = { no_outage: "note", recovered: "note", down: "bad", pending: "bad" };

/** @param {Incidents | null} sample */
export function showIncidents(sample) {
  const entries = (sample ? sample.incidents : []).map(entry);
  const limits = sample && [`as of ${timeOfDay(sample.time_ms)}`, sample.incomplete && "some records are missing"];
  byId("incidents-age").textContent = limits ? limits.filter(Boolean).join("; ") : "";
  const empty = sample ? "The available records show no incident." : "The incidents are not available. Run systole timeline on a node.";
  const earlier = entries.slice(UNFOLDED_MAX);
  update("incidents", [
    ...(entries.length === 0 ? [note(empty)] : entries.slice(0, UNFOLDED_MAX)),
    ...(earlier.length > 0 ? [fold("incidents", `Earlier incidents (${earlier.length})`, earlier)] : []),
  ]);
}

/** @type {(incident: Incident) => Element} */
function entry({ began_ms, outcome, summary }) {
  const title = `${new Date(began_ms).toLocaleString()}, ${outcome.replace("_", " ")}: `;
  return html("div", { class: `finding ${STYLES[outcome] || "warn"}` }, html("p", {}, html("b", {}, title), html("span", {}, summary)));
}
