//! What a line of a log says.

use pcmk_types::Task;
use serde::{Deserialize, Serialize};

use crate::failover::Stamp;

/// What was noticed, decided or done. Nodes exchange these by the names of the variants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Fact {
    /// A node gave no sign of life any more.
    Silent(String),
    /// A membership was formed without these nodes (their numbers).
    Left(String),
    /// A node is lost.
    Lost(String),
    /// A node wants to leave in good order.
    Leaves(String),
    /// A node is back.
    Back(String),
    /// A resource is not as it should be: node, resource, the monitor's result.
    Failed(String, String, String),
    /// The partition has gained or lost quorum.
    Quorum(bool),
    /// The controller on this DC has left.
    DcLost(String),
    /// This node has become the DC.
    Elected(String),
    /// A change of the configuration or of a node attribute has triggered a transition.
    Changed(String),
    /// Why something is to be done.
    Reason(String),
    /// What is to be done with a resource.
    Planned(String),
    /// A node is to be fenced.
    FencingAsked(String),
    /// A node was fenced, or not: node, how it ended.
    Fenced(String, String),
    /// An action on a resource was ordered: action, node.
    Ordered(String, String),
    /// An action has ended: action (start of x), node, result.
    Done(String, String, String),
    /// All that was planned is done.
    Idle,
}

/// A fact, who said it and when.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Said {
    /// By the clock of the node that said it.
    pub at: Stamp,
    /// The node whose log it is.
    pub by: String,
    /// What.
    pub fact: Fact,
}

/// Reads the log of `corosync` or of Pacemaker's daemons; lines that say nothing of
/// interest, or are no lines of a log, are left out.
pub fn read(log: &str) -> Vec<Said> {
    log.lines().filter_map(said).collect()
}

fn said(line: &str) -> Option<Said> {
    let (at, rest) = Stamp::take(line)?;
    let (by, fact) = match rest.strip_prefix('[') {
        Some(rest) => corosync(rest)?,
        None => pacemaker(rest)?,
    };
    Some(Said { at, by: by.to_owned(), fact })
}

/// `73] n1 corosync notice  [TOTEM ] A new membership (1.11) was formed. Members left: 2`
fn corosync(rest: &str) -> Option<(&str, Fact)> {
    let (_, rest) = rest.split_once("] ")?;
    let (node, rest) = rest.split_once(' ')?;
    let (_, text) = rest.split_once("] ")?;
    if let Some((_, why)) = text.split_once("A processor failed, forming new configuration: ") {
        return Some((node, Fact::Silent(why.to_owned())));
    }
    let (_, left) = text.split_once("was formed. Members")?.1.split_once("left:")?;
    Some((node, Fact::Left(left.trim().to_owned())))
}

/// `n1 pacemaker-fenced [45] (function) <tab>notice: Operation ...`
fn pacemaker(rest: &str) -> Option<(&str, Fact)> {
    let (node, rest) = rest.split_once(' ')?;
    let (origin, rest) = rest.split_once('\t')?;
    let (_, text) = rest.split_once(": ")?;
    let (text, more) = text.split_once(" | ").unwrap_or((text, ""));
    fact(origin, text, more, node).map(|fact| (node, fact))
}

fn fact(origin: &str, text: &str, more: &str, by: &str) -> Option<Fact> {
    let between = |start: &str, end: &str| {
        let rest = text.split_once(start)?.1;
        Some(rest.split_once(end).map_or(rest, |(found, _)| found).to_owned())
    };
    let is_of = |daemon: &str| origin.starts_with(daemon);
    if is_of("pacemaker-controld") {
        if text.starts_with("Node ") && text.ends_with("state is now lost") {
            return Some(Fact::Lost(between("Node ", " ")?));
        }
        if text.starts_with("Node ") && text.ends_with("state is now member") {
            return more
                .contains("previous=lost")
                .then(|| between("Node ", " ").map(Fact::Back))?;
        }
        if text.starts_with("Requesting fencing") {
            // Pacemaker 2.1.5 logs "of node", and 2.1.9 "targeting node".
            return Some(Fact::FencingAsked(between(" node ", " ")?));
        }
        if text.starts_with("Initiating controller shutdown sequence") {
            return Some(Fact::Leaves(by.to_owned()));
        }
        if let Some(rest) = text.strip_prefix("Initiating ") {
            let (task, rest) = rest.split_once(" operation ")?;
            let (key, place) = rest.split_once(" on ")?;
            let key = key.split(' ').next()?;
            let node = place.split(' ').next()?;
            let ordered = Fact::Ordered(action(task, resource(key, task)), node.to_owned());
            // These would drown the actions that change something.
            let is_routine = matches!(task.into(), Task::Monitor | Task::Cancel | Task::Notify);
            return (!is_routine).then_some(ordered);
        }
        if text.starts_with("Result of ") {
            return result(text);
        }
        return cluster_state(text, by);
    }
    if is_of("pacemaker-fenced") && text.starts_with("Operation '") && text.contains(" by ") {
        let (_, end) = text.rsplit_once(": ")?;
        return Some(Fact::Fenced(between("targeting ", " ")?, end.to_owned()));
    }
    if is_of("pacemaker-fenced") && text.contains(" wants to fence (") {
        let is_manual = !text.starts_with("Client pacemaker-controld") && !text.contains("(on)");
        return is_manual.then(|| Fact::Reason(text.to_owned()));
    }
    if is_of("pacemaker-schedulerd") {
        if let Some(node) = text.trim().strip_prefix("* Shutdown ") {
            return Some(Fact::Leaves(node.to_owned()));
        }
        if let Some(plan) = text.strip_prefix("Actions: ") {
            let plan = plan.split_whitespace().collect::<Vec<_>>().join(" ");
            return Some(Fact::Planned(plan));
        }
        if text.contains(" will be fenced: ") {
            return Some(Fact::Reason(text.to_owned()));
        }
    }
    None
}

fn cluster_state(text: &str, by: &str) -> Option<Fact> {
    let word_after = |start| text.strip_prefix(start)?.split([' ', ')']).next().map(str::to_owned);
    if let Some(node) = word_after("Creating shutdown request for ") {
        return Some(Fact::Leaves(node));
    }
    if let Some(node) = word_after("Our peer on the DC (") {
        return Some(Fact::DcLost(node));
    }
    if text.starts_with("Transition ") && text.contains("): expected '") {
        return unexpected_result(text);
    }
    if let Some((_, source)) = text.split_once(" aborted by ") {
        // Only the element is kept, because the rest can quote the value of a parameter.
        let (source, reason) = source.rsplit_once(": ")?;
        let element = source.trim_start_matches("deletion of ").split(' ').next()?;
        let element = element.rsplit('\'').nth(1).unwrap_or(element);
        let is_change = ["Configuration change", "Transient attribute change"].contains(&reason);
        return is_change.then(|| Fact::Changed(format!("{reason}: {element}")));
    }
    match text {
        "Quorum acquired" => Some(Fact::Quorum(true)),
        "Quorum lost" => Some(Fact::Quorum(false)),
        "State transition S_ELECTION -> S_INTEGRATION" => Some(Fact::Elected(by.to_owned())),
        _ => text.ends_with("S_IDLE").then_some(Fact::Idle),
    }
}

/// `Transition 4 action 7 (vip_start_0 on n3): expected 'ok' but got 'error'`
///
/// The DC logs this, so a failure is known even if its node cannot be asked.
fn unexpected_result(text: &str) -> Option<Fact> {
    let (key, rest) = text.split_once('(')?.1.split_once(" on ")?;
    let (node, got) = (rest.split(')').next()?.to_owned(), rest.split('\'').nth(3)?.to_owned());
    match pcmk_types::key::parse_op_key(key)? {
        (_, Task::Monitor, 0) => None,
        (resource, Task::Monitor, _) => Some(Fact::Failed(node, resource.to_owned(), got)),
        (resource, task, _) => Some(Fact::Done(action(task.as_str(), resource), node, got)),
    }
}

/// `Result of start operation for vip on n3: ok`
fn result(text: &str) -> Option<Fact> {
    let (task, rest) = text.strip_prefix("Result of ")?.split_once(" operation for ")?;
    let (resource, rest) = rest.split_once(" on ")?;
    let (node, end) = rest.split_once(": ")?;
    let end = end.split(" (").next()?.trim();
    let is_check = matches!(task, "monitor" | "probe") || task.starts_with("recurring");
    if is_check {
        // A probe may find any state, and a monitor is cancelled before every stop.
        let is_bad =
            task != "probe" && !matches!(end, "ok" | "OK" | "Promoted" | "promoted" | "Cancelled");
        return is_bad.then(|| Fact::Failed(node.to_owned(), resource.to_owned(), end.to_owned()));
    }
    (task != "notify").then(|| Fact::Done(action(task, resource), node.to_owned(), end.to_owned()))
}

fn action(task: &str, resource: &str) -> String {
    format!("{task} of {resource}")
}

/// The resource in `vip_start_0`.
fn resource<'a>(key: &'a str, task: &str) -> &'a str {
    key.rfind(&format!("_{task}_")).map_or(key, |end| &key[..end])
}
