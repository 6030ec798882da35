//! Checks the answers of `systole why` while the DC is idle and the scheduler plans nothing.

use inspect::diagnosis::{Answer, Diagnosis, Subject};
use pcmk_types::Task;

use super::{Checker, Violation};

/// The phrases that announce an action.
const ANNOUNCEMENTS: [&str; 10] = [
    "will start",
    "will move",
    "will be started",
    "will be stopped",
    "will be restarted",
    "will be recovered",
    "will be reloaded",
    "will be promoted",
    "will be demoted",
    "will be fenced",
];

pub(super) fn check(diagnosis: &Diagnosis) -> Option<Violation> {
    let actions = diagnosis.plan().graph().synapses.iter().flat_map(|synapse| &synapse.actions);
    let mut real = actions.filter(|it| it.header.kind != transition::ActionKind::Pseudo);
    if real.any(|it| it.header.operation != Task::Monitor) {
        return None;
    }
    let problems = diagnosis.problems();
    let nodes = diagnosis.plan().node_order.iter().map(|node| Subject::Node(*node));
    nodes.chain(diagnosis.primitives().map(Subject::Resource)).find_map(|subject| {
        let answer = diagnosis.explain(subject);
        let fault =
            fault_of(&answer, diagnosis.is_stopped(subject) && problems.contains(&subject))?;
        let text = format!("`why` {fault}: {} {}", answer.answer, answer.next_step);
        Some(Violation::new(Checker::Explanation, text))
    })
}

fn fault_of(answer: &Answer, is_down: bool) -> Option<&'static str> {
    let (outcome, _) = answer.answer.split_once(": ").unwrap_or((&answer.answer, ""));
    if ANNOUNCEMENTS.iter().any(|it| outcome.contains(it)) {
        Some("announces an action")
    } else if answer.causes.iter().any(|cause| cause.kind == "unknown") {
        Some("has no cause")
    } else if is_down && answer.next_step == scheduler::NO_ACTION {
        Some("has no remedy")
    } else {
        None
    }
}
