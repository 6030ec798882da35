// Draws the timeline and the transition graph.

import { note, svg, timeOfDay, whyTarget } from "./dom.js";

const ROW = 22;
const ROWS_MAX = 300;
const CHARACTER = 6.8;
/** A longer pause separates the latest activity from the one before. */
const PAUSE_MS = 30000;

/** @type {(event: TimelineEvent) => number} */
const endOf = (event) => event.start_ms + event.duration_ms;

/** @type {(ms: number) => string} */
const duration = (ms) => (ms < 1000 ? `${Math.round(ms)} ms` : `${(ms / 1000).toFixed(1)} s`);

/** @type {(texts: string[]) => number} */
const widthOf = (texts) => Math.max(...texts.map((text) => text.length)) * CHARACTER + 16;

/** @type {(events: TimelineEvent[]) => TimelineEvent[]} */
export function latestActivity(events) {
  let first = 0;
  let end = 0;
  events.forEach((event, index) => {
    first = event.start_ms - end > PAUSE_MS ? index : first;
    end = Math.max(end, endOf(event));
  });
  return events.slice(first);
}

/** @type {(all: TimelineEvent[], available: number) => Element[]} */
export function timeline(all, available) {
  const events = all.slice(-ROWS_MAX);
  if (events.length === 0) {
    return [note("Nothing has happened since this server started.")];
  }
  const start = events[0].start_ms;
  const span = Math.max(100, ...events.map((event) => endOf(event) - start));
  const labels = 70 + widthOf(events.map((event) => event.text));
  // On a narrow screen, each bar is drawn below its label.
  const drop = available < labels + 310 ? ROW - 4 : 0;
  const left = drop ? 20 : labels;
  const plot = Math.max(160, available - left - 70);
  const height = ROW + events.length * (ROW + drop);
  const ticks = (drop ? [0, 0.5, 1] : [0, 0.25, 0.5, 0.75, 1]).flatMap((share) => {
    const x = left + share * plot;
    return [
      svg("line", { x1: x, x2: x, y1: ROW - 4, y2: height }),
      svg("text", { x, y: 12, "text-anchor": "middle" }, `+${duration(share * span)}`),
    ];
  });
  const rows = events.map((event, index) => {
    const x = left + ((event.start_ms - start) / span) * plot;
    const width = Math.max(4, (event.duration_ms / span) * plot);
    return svg(
      "g",
      { transform: `translate(0 ${ROW + index * (ROW + drop)})` },
      svg("text", { y: 14 }, timeOfDay(event.start_ms)),
      svg("a", whyTarget(event.subject), svg("text", { x: 70, y: 14 }, event.text)),
      svg("rect", { x, y: drop + 3, width, height: 14, rx: 2, class: event.failed ? "bad" : "good" }),
      svg("text", { x: x + width + 5, y: drop + 14 }, event.duration_ms > 0 ? duration(event.duration_ms) : ""),
    );
  });
  const part = events.length < all.length ? `The last ${events.length} of ${all.length} events, from` : "From";
  return [svg("svg", { width: Math.max(labels, left + plot + 65), height }, ...ticks, ...rows), note(`${part} ${new Date(start).toDateString()}.`)];
}

/**
 * Puts each action one column to the right of all that it waits for.
 * @type {(actions: GraphAction[]) => Record<number, {column: number, row: number}>}
 */
function layOut(actions) {
  const inputs = Object.fromEntries(actions.map((action) => [action.id, action.after]));
  /** @type {Record<number, {column: number, row: number}>} */
  const cells = {};
  const heights = new Array(actions.length + 1).fill(0);
  /** @type {(id: number) => number} */
  const place = (id) => {
    if (!(id in cells)) {
      // The provisional cell ends the recursion in an ordering loop.
      cells[id] = { column: -1, row: 0 };
      const column = Math.max(-1, ...inputs[id].map(place)) + 1;
      cells[id] = { column, row: heights[column]++ };
    }
    return cells[id].column;
  };
  actions.forEach((action) => place(action.id));
  return cells;
}

/** @type {(transition: Transition | undefined) => Element[]} */
export function graph(transition) {
  if (!transition) {
    return [note("There has been no transition since this server started.")];
  }
  const { actions } = transition;
  const cells = layOut(actions);
  const box = widthOf(actions.map((action) => action.name));
  /** @type {(id: number) => number[]} */
  const at = (id) => [1 + cells[id].column * (box + 40), 15 + cells[id].row * 38];
  const edges = actions.flatMap((action) => {
    // An edge adds nothing if another input of the action waits for the same one.
    const implied = new Set(actions.filter((other) => action.after.includes(other.id)).flatMap((other) => other.after));
    return action.after.filter((id) => !implied.has(id)).map((id) => {
      const [[x1, y1], [x2, y2]] = [at(id), at(action.id)];
      const d = `M${x1 + box} ${y1} C${x1 + box + 24} ${y1} ${x2 - 24} ${y2} ${x2} ${y2} m-6 -4 l6 4 l-6 4`;
      return svg("path", { class: "edge", d });
    });
  });
  const boxes = actions.map((action) => {
    const [x, y] = at(action.id);
    return svg(
      "a",
      whyTarget(action.subject),
      svg("rect", { class: "action", x, y: y - 14, width: box, height: 28, rx: 5 }),
      svg("text", { x: x + box / 2, y: y + 4, "text-anchor": "middle" }, action.name),
    );
  });
  const [right, bottom] = [0, 1].map((axis) => Math.max(...actions.map((action) => at(action.id)[axis])));
  const omitted = transition.action_count - actions.length;
  const drawing = svg("svg", { width: right + box + 2, height: bottom + 16 }, ...edges, ...boxes);
  return omitted > 0 ? [note(`${omitted} more actions are not drawn.`), drawing] : [drawing];
}
