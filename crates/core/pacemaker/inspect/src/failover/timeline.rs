//! Facts of all nodes as one story.

use std::collections::BTreeMap;
use std::fmt;

use crate::failover::boundaries::last_failover;
use crate::failover::{Fact, Said, Stamp};

/// What several nodes say within this time is one fact.
const SAME_MS: u64 = 5_000;
/// The DC logs a cause on its own node twice within this time.
const ECHO_MS: u64 = 500;

/// One step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// Milliseconds since the cause.
    pub after_ms: u64,
    /// Who said it first.
    pub by: String,
    /// What.
    pub fact: Fact,
    /// For a result: how long it took from the order.
    pub took_ms: Option<u64>,
}

/// What happened, from its cause to the last result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Story {
    /// When its cause was noticed.
    pub began: Stamp,
    /// In order of time.
    pub steps: Vec<Step>,
    /// Whether an action is still pending, or a node still has to be fenced.
    pub is_unfinished: bool,
}

/// The last story in what all nodes said, in whatever order; None where no node was
/// lost, no resource failed and nobody left.
pub fn last(said: Vec<Said>) -> Option<Story> {
    let events = merged(said);
    let (events, is_unfinished) = last_failover(&events)?;
    Some(Story { is_unfinished, ..story_of(events)? })
}

/// All events as one timeline, or `None` if there are none.
pub fn all(said: Vec<Said>) -> Option<Story> {
    story_of(&merged(said))
}

/// Sorts the events, and drops those that another node has logged shortly before.
fn merged(mut events: Vec<Said>) -> Vec<Said> {
    events.sort();
    let mut latest: BTreeMap<Fact, (Stamp, String)> = BTreeMap::new();
    events.retain(|event| {
        let earlier = latest.get(&event.fact).filter(|_| event.fact != Fact::Idle);
        let is_new = earlier.is_none_or(|(at, by)| {
            let gap_ms = event.at.since(*at);
            if *by == event.by {
                !event.fact.is_cause() || gap_ms > ECHO_MS
            } else {
                gap_ms > SAME_MS
            }
        });
        if is_new {
            latest.insert(event.fact.clone(), (event.at, event.by.clone()));
        }
        is_new
    });
    events
}

fn story_of(events: &[Said]) -> Option<Story> {
    let shown = || events.iter().filter(|event| event.fact != Fact::Idle);
    let began = shown().next()?.at;
    let mut initiated: BTreeMap<(&str, &str), Stamp> = BTreeMap::new();
    let steps = shown().map(|event| {
        let start = match &event.fact {
            Fact::Ordered(action, node) => initiated.insert((action, node), event.at).and(None),
            Fact::FencingAsked(node) => initiated.insert(("", node), event.at).and(None),
            Fact::Done(action, node, _) => initiated.remove(&(action, node)),
            Fact::Fenced(node, _) => initiated.remove(&("", node)),
            _ => None,
        };
        let took_ms = start.map(|start| event.at.since(start));
        Step {
            after_ms: event.at.since(began),
            by: event.by.clone(),
            fact: event.fact.clone(),
            took_ms,
        }
    });
    Some(Story { began, steps: steps.collect(), is_unfinished: false })
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent(why) => write!(f, "Corosync suspects a node failure: {why}"),
            Self::Left(nodes) => write!(f, "New membership without node ID {nodes}"),
            Self::Lost(node) => write!(f, "Node {node} is lost"),
            Self::Leaves(node) => write!(f, "Node {node} is shutting down"),
            Self::Back(node) => write!(f, "Node {node} rejoined"),
            Self::Failed(node, rsc, end) => write!(f, "Monitor of {rsc} on {node} failed: {end}"),
            Self::Quorum(true) => f.write_str("Quorum acquired"),
            Self::Quorum(false) => f.write_str("Quorum lost"),
            Self::DcLost(node) => write!(f, "The controller on the DC ({node}) has left"),
            Self::Elected(node) => write!(f, "Node {node} is the DC"),
            Self::Changed(why) | Self::Reason(why) => f.write_str(why),
            Self::Planned(what) => write!(f, "Scheduled: {what}"),
            Self::FencingAsked(node) => write!(f, "Requested fencing of {node}"),
            Self::Fenced(node, end) => write!(f, "Result of fencing {node}: {end}"),
            Self::Ordered(action, node) => write!(f, "Initiated {action} on {node}"),
            Self::Done(action, node, end) => write!(f, "Result of {action} on {node}: {end}"),
            Self::Idle => write!(f, "The cluster is idle"),
        }
    }
}

/// One line a step, the time since the cause first; then what it came to.
impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "The last failover began at {}.", self.began)?;
        writeln!(f, "   Elapsed  Log of    Event")?;
        for step in &self.steps {
            write!(f, "{:>10}  {:<8}  {}", seconds(step.after_ms), step.by, step.fact)?;
            match step.took_ms {
                Some(took) => writeln!(f, ", took {}", seconds(took))?,
                None => writeln!(f)?,
            }
        }
        let is_fenced = |fact: &Fact| matches!(fact, Fact::Fenced(_, end) if end.starts_with("OK"));
        let is_start = |fact: &Fact| matches!(fact, Fact::Done(action, _, end) if end == "ok" && action.starts_with("start"));
        let after = |wanted: &dyn Fn(&Fact) -> bool| {
            let found = self.steps.iter().rev().find(|step| wanted(&step.fact));
            found.map(|step| seconds(step.after_ms))
        };
        for (what, time) in [
            ("Time until the last node was fenced:", after(&is_fenced)),
            ("Time until the last resource started:", after(&is_start)),
        ] {
            if let Some(time) = time {
                writeln!(f, "{what} {time}")?;
            }
        }
        Ok(())
    }
}

fn seconds(ms: u64) -> String {
    format!("{}.{:03} s", ms / 1000, ms % 1000)
}
