//! Follows a decision through other resources and nodes to its root causes.
//!
//! The search visits questions, and not resources. "Why does the first member leave n1?" and "why
//! does the third member avoid n1?" have different answers, although each member's own decision
//! refers to the other one.

mod decisions;
mod scores;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use sched_model::reasons::Cause;
use sched_model::{NodeIdx, RscIdx};

use super::summary::PLACEMENT;
use crate::plan::Plan;

/// How many causes of each sort a trace keeps.
const CAUSES_MAX: usize = 40;
/// Bounds the search, because questions about different sets of nodes can multiply.
const QUESTIONS_MAX: usize = 20_000;

/// What a question is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Node(NodeIdx),
    /// A resource that contains no others.
    Resource(RscIdx),
}

/// The causes behind a decision, each with the subject that "it" refers to in its text.
#[derive(Debug, Default)]
pub struct Trace {
    /// The causes that follow from no other decision, the most important first.
    pub roots: Vec<(Subject, Cause)>,
    /// The dependencies that lead to the roots, nearest first.
    pub links: Vec<(Subject, Cause)>,
    /// The location preferences that have lost against the roots.
    pub outweighed: Vec<(Subject, Cause)>,
}

/// Traces the decisions of one plan, and answers each question only once.
#[derive(Debug, Default)]
pub struct Tracer {
    answers: BTreeMap<Question, (Trace, Vec<Question>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Question {
    /// Why does the plan treat a primitive as it does?
    Decision(RscIdx),
    /// Why is a primitive not assigned to any of these nodes?
    Absence(RscIdx, Vec<NodeIdx>),
    /// Why is an instance promoted, or not?
    Promotion(RscIdx),
    /// Which fencing does the change of a primitive wait for?
    Delay(RscIdx),
    /// Why is a node unavailable?
    Node(NodeIdx),
}

/// Collects the answer to one question.
struct Inquiry<'a> {
    plan: &'a Plan,
    found: Trace,
    next: Vec<Question>,
}

impl Tracer {
    /// Finds the root causes of the decision about a primitive, or of a node's unavailability. The
    /// plan must have kept its reasons, and must be the same in all calls.
    pub fn trace(&mut self, plan: &Plan, subject: Subject) -> Trace {
        let rsc = match subject {
            Subject::Node(node) => return self.search(plan, Question::Node(node)),
            Subject::Resource(rsc) => rsc,
        };
        let mut trace = self.search(plan, Question::Decision(rsc));
        let mut delays = self.search(plan, Question::Delay(rsc)).roots;
        // A delay is why a resource is still stopped, but it is not why an active one moves.
        if plan[rsc].running_on.is_empty() {
            std::mem::swap(&mut trace.roots, &mut delays);
        }
        merge(plan, &mut trace.roots, &delays);
        trace
    }

    fn search(&mut self, plan: &Plan, first: Question) -> Trace {
        let (mut trace, mut seen) = (Trace::default(), BTreeSet::from([first.clone()]));
        let mut queue = VecDeque::from([first]);
        while let Some(question) = queue.pop_front().filter(|_| seen.len() < QUESTIONS_MAX) {
            let (found, next) =
                &*self.answers.entry(question).or_insert_with_key(|it| Inquiry::answer(plan, it));
            merge(plan, &mut trace.roots, &found.roots);
            merge(plan, &mut trace.links, &found.links);
            merge(plan, &mut trace.outweighed, &found.outweighed);
            queue.extend(next.iter().filter(|it| seen.insert((*it).clone())).cloned());
        }
        // Dependencies that lead only to each other are the cause themselves.
        if trace.roots.is_empty() {
            trace.roots = std::mem::take(&mut trace.links);
        }
        trace.roots.sort_by_key(|(_, cause)| rank(cause));
        trace
    }
}

impl Inquiry<'_> {
    fn answer(plan: &Plan, question: &Question) -> (Trace, Vec<Question>) {
        let mut inquiry = Inquiry { plan, found: Trace::default(), next: Vec::new() };
        match question {
            Question::Decision(rsc) => inquiry.decision(*rsc),
            Question::Absence(rsc, nodes) => inquiry.absence(*rsc, nodes),
            Question::Promotion(rsc) => inquiry.promotion(*rsc),
            Question::Delay(rsc) => inquiry.delay(*rsc),
            Question::Node(node) => inquiry.node(*node),
        }
        (inquiry.found, inquiry.next)
    }

    fn root(&mut self, rsc: RscIdx, cause: Cause) {
        merge(self.plan, &mut self.found.roots, &[(Subject::Resource(rsc), cause)]);
    }

    fn link(&mut self, rsc: RscIdx, cause: Cause) {
        merge(self.plan, &mut self.found.links, &[(Subject::Resource(rsc), cause)]);
    }
}

impl Plan {
    /// The primitives in a resource, or the resource itself if it has none.
    pub fn members(&self, rsc: RscIdx) -> Vec<RscIdx> {
        let children = &self[rsc].children;
        if children.is_empty() {
            return vec![rsc];
        }
        let bundled =
            self[rsc].as_bundle().and_then(|it| it.child).filter(|it| !children.contains(it));
        children.iter().chain(&bundled).flat_map(|child| self.members(*child)).collect()
    }
}

/// Adds the causes that are new. Members that inherit a setting share its cause.
fn merge(plan: &Plan, into: &mut Vec<(Subject, Cause)>, causes: &[(Subject, Cause)]) {
    let top = |subject: Subject| match subject {
        Subject::Resource(rsc) => Some(plan.outermost(rsc)),
        Subject::Node(_) => None,
    };
    for (subject, cause) in causes {
        let is_same = |(other, known): &(Subject, Cause)| {
            known.text == cause.text
                && known.remedy == cause.remedy
                && (cause.kind == "option" || top(*other) == top(*subject))
        };
        if into.len() < CAUSES_MAX && !into.iter().any(is_same) {
            into.push((*subject, cause.clone()));
        }
    }
}

/// Faults and explicit settings come before constraints, and those before what is normal.
fn rank(cause: &Cause) -> u8 {
    match cause.kind {
        "fencing" => 0,
        "location" | "rule" | "capacity" | "exclusive" => 2,
        "node" | "promotion" => 3,
        "colocation" | "follows" | "order" => 4,
        "option" if cause.text.contains("symmetric-cluster") => 5,
        "stickiness" => 5,
        PLACEMENT | "instances" | "settling" | "bundle" | "remote" | "container" => 6,
        _ => 1,
    }
}
