// Shows the answers of `systole why`.

import { fold, html, note, timeOfDay, whyLink, withCommands } from "./dom.js";

/** @type {(why: Why) => Element[]} */
export function reasons({ warnings, answers, omitted, transitions }) {
  const past = transitions.flatMap((it) => [html("h3", {}, `At ${timeOfDay(it.time_ms)}`), ...it.answers.map(inFull)]);
  return [
    ...warnings.map((text) => html("p", { class: "bad" }, text)),
    ...answers.flatMap(briefFirst),
    ...(omitted > 0 ? [note(`${omitted} more members are not shown.`)] : []),
    ...(past.length > 0 ? [fold("past", "Earlier decisions", past)] : []),
  ];
}

/** @type {(answer: Answer) => Element[]} */
function briefFirst(answer) {
  const { subject, brief } = answer;
  if (!brief) {
    return [inFull(answer), nextStep(answer)];
  }
  return [
    explanation(subject, brief.headline, brief.notes, brief.root_causes),
    nextStep(brief),
    fold(`details ${subject}`, "Scores and all causes", [inFull(answer)]),
  ];
}

/** @type {(answer: {next_step: string}) => Element} */
const nextStep = ({ next_step }) => html("p", {}, "Next step: ", ...withCommands(next_step));

/** @type {(answer: Answer) => Element} */
const inFull = ({ subject, answer, details, causes }) => explanation(subject, answer, details, causes);

/** @type {(name: string, headline: string, notes: string[], causes: Cause[]) => Element} */
function explanation(name, headline, notes, causes) {
  const items = causes.map(({ subject, text, sources }) => {
    const about = subject === name ? [] : [whyLink(subject), ": "];
    return html("li", {}, ...about, text, ...sources.map((source) => html("code", {}, source.text)));
  });
  return html("div", {}, html("p", {}, html("b", {}, headline)), ...notes.map(note), html("ul", {}, ...items));
}
