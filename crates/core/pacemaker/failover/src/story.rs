//! Facts of all nodes as one story.

use std::fmt;

use crate::{Fact, Said, Stamp};

/// What several nodes say within this time is one fact.
const SAME_MS: u64 = 5_000;
/// After so long a silence another cause begins another story.
const PAUSE_MS: u64 = 60_000;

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
}

/// The last story in what all nodes said, in whatever order; None where no node was
/// lost, no resource failed and nobody left.
pub fn last(mut said: Vec<Said>) -> Option<Story> {
    said.sort();
    let said = once(said);
    let begin = beginning(&said)?;
    let began = said[begin].at;
    let end = said.iter().rposition(|said| matches!(said.fact, Fact::Done(..) | Fact::Fenced(..)));
    let told = &said[begin..=end.unwrap_or(begin).max(begin)];
    let steps = told.iter().filter(|said| said.fact != Fact::Idle).map(|said| Step {
        after_ms: said.at.since(began),
        by: said.by.clone(),
        fact: said.fact.clone(),
        took_ms: took(told, said),
    });
    Some(Story { began, steps: steps.collect() })
}

/// Leaves out what another node has said shortly before.
fn once(said: Vec<Said>) -> Vec<Said> {
    let mut kept: Vec<Said> = Vec::new();
    for next in said {
        let same = |kept: &&Said| kept.fact == next.fact && kept.by != next.by;
        let recent = kept.iter().rev().take_while(|kept| next.at.since(kept.at) <= SAME_MS);
        if recent.clone().all(|kept| !same(&kept)) {
            kept.push(next);
        }
    }
    kept
}

fn is_cause(fact: &Fact) -> bool {
    matches!(
        fact,
        Fact::Silent(_) | Fact::Left(_) | Fact::Lost(_) | Fact::Leaves(_) | Fact::Failed(..)
    )
}

/// Where the last story begins: the first of the causes that no rest of the cluster
/// and no long silence divides from the last one.
fn beginning(said: &[Said]) -> Option<usize> {
    let mut begin = said.iter().rposition(|said| is_cause(&said.fact))?;
    let mut later = said[begin].at;
    for (index, said) in said.iter().enumerate().take(begin).rev() {
        if said.fact == Fact::Idle || later.since(said.at) > PAUSE_MS {
            break;
        }
        later = said.at;
        if is_cause(&said.fact) {
            begin = index;
        }
    }
    Some(begin)
}

/// How long an action took: from its last order before the result.
fn took(told: &[Said], result: &Said) -> Option<u64> {
    let (action, node) = match &result.fact {
        Fact::Done(action, node, _) => (action, Some(node)),
        Fact::Fenced(node, _) => (node, None),
        _ => return None,
    };
    let ordered = told.iter().rev().filter(|said| said.at <= result.at).find(|said| {
        match (&said.fact, node) {
            (Fact::Ordered(what, place), Some(node)) => what == action && place == node,
            (Fact::FencingAsked(target), None) => target == action,
            _ => false,
        }
    })?;
    Some(result.at.since(ordered.at))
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
            Self::Reason(why) => f.write_str(why),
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
