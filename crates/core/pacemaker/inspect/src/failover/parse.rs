//! Parses log lines into events.

use pcmk_types::Task;

use super::event::{ClusterEvent, LogEntry};
use super::log_time::LogTime;

/// Extracts the events from a log of Corosync or of Pacemaker's daemons. Lines that are malformed
/// or have no [`ClusterEvent`] are skipped.
pub fn parse_log(log: &str) -> Vec<LogEntry> {
    log.lines().filter_map(parse_line).collect()
}

fn parse_line(line: &str) -> Option<LogEntry> {
    let (time, rest) = LogTime::parse_prefix(line)?;
    // After the time, Corosync logs its process ID in brackets, and Pacemaker the node's name.
    let (node, event) = match rest.strip_prefix('[') {
        Some(rest) => parse_corosync_line(rest)?,
        None => parse_pacemaker_line(rest)?,
    };
    Some(LogEntry { time, logged_by: node.to_owned(), event })
}

/// Returns the node and the event of the rest of a line such as
/// `73] n1 corosync notice  [TOTEM ] A new membership (1.11) was formed. Members left: 2`.
fn parse_corosync_line(rest: &str) -> Option<(&str, ClusterEvent)> {
    let (_, rest) = rest.split_once("] ")?;
    let (node, rest) = rest.split_once(' ')?;
    let (_, text) = rest.split_once("] ")?;
    if let Some((_, reason)) = text.split_once("A processor failed, forming new configuration: ") {
        return Some((node, ClusterEvent::TokenLost { reason: reason.to_owned() }));
    }
    let (_, node_ids) = text.split_once("was formed. Members")?.1.split_once("left:")?;
    Some((node, ClusterEvent::MembersLeft { node_ids: node_ids.trim().to_owned() }))
}

/// Returns the node and the event of the rest of a line such as
/// `n1 pacemaker-fenced [45] (function) <tab>notice: Operation ... | details`.
fn parse_pacemaker_line(rest: &str) -> Option<(&str, ClusterEvent)> {
    let (node, rest) = rest.split_once(' ')?;
    let (origin, rest) = rest.split_once('\t')?;
    let (_, text) = rest.split_once(": ")?;
    let (text, details) = text.split_once(" | ").unwrap_or((text, ""));
    let event = if origin.starts_with("pacemaker-controld") {
        controller_event(text, details, node)
    } else if origin.starts_with("pacemaker-fenced") {
        fencer_event(text)
    } else if origin.starts_with("pacemaker-schedulerd") {
        scheduler_event(text)
    } else {
        None
    };
    Some((node, event?))
}

fn controller_event(text: &str, details: &str, logged_by: &str) -> Option<ClusterEvent> {
    if text.starts_with("Node ") && text.ends_with("state is now lost") {
        return Some(ClusterEvent::NodeLost { node: word_after(text, "Node ")? });
    }
    if text.starts_with("Node ") && text.ends_with("state is now member") {
        let node = word_after(text, "Node ")?;
        return details.contains("previous=lost").then_some(ClusterEvent::NodeRejoined { node });
    }
    if text.starts_with("Requesting fencing") {
        // Pacemaker 2.1.5 logs "of node", and 2.1.9 "targeting node".
        return Some(ClusterEvent::FencingRequested { target: word_after(text, " node ")? });
    }
    if text.starts_with("Initiating controller shutdown sequence") {
        return Some(ClusterEvent::ShuttingDown { node: logged_by.to_owned() });
    }
    if let Some(rest) = text.strip_prefix("Initiating ") {
        return initiated_action(rest);
    }
    if let Some(rest) = text.strip_prefix("Result of ") {
        return operation_result(rest);
    }
    let node_after =
        |prefix| text.strip_prefix(prefix)?.split([' ', ')']).next().map(str::to_owned);
    if let Some(node) = node_after("Creating shutdown request for ") {
        return Some(ClusterEvent::ShuttingDown { node });
    }
    if let Some(node) = node_after("Our peer on the DC (") {
        return Some(ClusterEvent::DcLost { node });
    }
    if text.starts_with("Transition ") && text.contains("): expected '") {
        return unexpected_result(text);
    }
    if let Some((_, source)) = text.split_once(" aborted by ") {
        return cib_change(source);
    }
    match text {
        "Quorum acquired" => Some(ClusterEvent::QuorumChanged { has_quorum: true }),
        "Quorum lost" => Some(ClusterEvent::QuorumChanged { has_quorum: false }),
        "State transition S_ELECTION -> S_INTEGRATION" => {
            Some(ClusterEvent::DcElected { node: logged_by.to_owned() })
        }
        _ => text.ends_with("S_IDLE").then_some(ClusterEvent::Idle),
    }
}

fn fencer_event(text: &str) -> Option<ClusterEvent> {
    if text.starts_with("Operation '") && text.contains(" by ") {
        let (_, result) = text.rsplit_once(": ")?;
        let target = word_after(text, "targeting ")?;
        return Some(ClusterEvent::FencingResult { target, result: result.to_owned() });
    }
    // The scheduler logs the reasons for the controller's requests. `(on)` is unfencing.
    let is_manual_request = text.contains(" wants to fence (")
        && !text.starts_with("Client pacemaker-controld")
        && !text.contains("(on)");
    is_manual_request.then(|| ClusterEvent::FencingReason { message: text.to_owned() })
}

fn scheduler_event(text: &str) -> Option<ClusterEvent> {
    if let Some(node) = text.trim().strip_prefix("* Shutdown ") {
        return Some(ClusterEvent::ShuttingDown { node: node.to_owned() });
    }
    if let Some(columns) = text.strip_prefix("Actions: ") {
        let summary = columns.split_whitespace().collect::<Vec<_>>().join(" ");
        return Some(ClusterEvent::ActionScheduled { summary });
    }
    text.contains(" will be fenced: ")
        .then(|| ClusterEvent::FencingReason { message: text.to_owned() })
}

/// Parses what follows `Initiating`, such as `start operation vip_start_0 on n3`.
fn initiated_action(text: &str) -> Option<ClusterEvent> {
    let (task, rest) = text.split_once(" operation ")?;
    let (key, rest) = rest.split_once(" on ")?;
    let key = key.split(' ').next()?;
    let node = rest.split(' ').next()?.to_owned();
    let action = action_name(task, resource_of_key(key, task));
    // These are so frequent that they would hide the actions that change something.
    let is_routine = matches!(task.into(), Task::Monitor | Task::Cancel | Task::Notify);
    (!is_routine).then_some(ClusterEvent::ActionInitiated { action, node })
}

/// Parses what follows `Result of`, such as `start operation for vip on n3: ok`.
fn operation_result(text: &str) -> Option<ClusterEvent> {
    let (task, rest) = text.split_once(" operation for ")?;
    let (resource, rest) = rest.split_once(" on ")?;
    let (node, result) = rest.split_once(": ")?;
    let result = result.split(" (").next()?.trim();
    let is_monitor = matches!(task, "monitor" | "probe") || task.starts_with("recurring");
    if is_monitor {
        // A probe may find any state, and a monitor is cancelled before every stop.
        let has_failed = task != "probe"
            && !matches!(result, "ok" | "OK" | "Promoted" | "promoted" | "Cancelled");
        return has_failed.then(|| ClusterEvent::MonitorFailed {
            node: node.to_owned(),
            resource: resource.to_owned(),
            result: result.to_owned(),
        });
    }
    (task != "notify").then(|| ClusterEvent::ActionResult {
        action: action_name(task, resource),
        node: node.to_owned(),
        result: result.to_owned(),
    })
}

/// Parses `Transition 4 action 7 (vip_start_0 on n3): expected 'ok' but got 'error'`.
///
/// The DC logs this, so a failure is known even if the log of the action's node is unavailable.
fn unexpected_result(text: &str) -> Option<ClusterEvent> {
    let (key, rest) = text.split_once('(')?.1.split_once(" on ")?;
    let node = rest.split(')').next()?.to_owned();
    let result = rest.split('\'').nth(3)?.to_owned();
    match pcmk_types::key::parse_op_key(key)? {
        // A probe may find any state.
        (_, Task::Monitor, 0) => None,
        (resource, Task::Monitor, _) => {
            Some(ClusterEvent::MonitorFailed { node, resource: resource.to_owned(), result })
        }
        (resource, task, _) => {
            let action = action_name(task.as_str(), resource);
            Some(ClusterEvent::ActionResult { action, node, result })
        }
    }
}

/// Parses what follows `aborted by`, such as `db-p doing modify passwd=x: Configuration change`.
fn cib_change(text: &str) -> Option<ClusterEvent> {
    let (source, reason) = text.rsplit_once(": ")?;
    // Only the element is kept, because the rest can quote the value of a parameter.
    let element = source.trim_start_matches("deletion of ").split(' ').next()?;
    // A deleted element is given as an XPath step such as `nvpair[@id='db-p']`.
    let element = element.rsplit('\'').nth(1).unwrap_or(element);
    let is_change = ["Configuration change", "Transient attribute change"].contains(&reason);
    is_change.then(|| ClusterEvent::CibChanged { description: format!("{reason}: {element}") })
}

/// The text between the first occurrence of `marker` and the next space or the end.
fn word_after(text: &str, marker: &str) -> Option<String> {
    let (_, rest) = text.split_once(marker)?;
    Some(rest.split_once(' ').map_or(rest, |(word, _)| word).to_owned())
}

fn action_name(task: &str, resource: &str) -> String {
    format!("{task} of {resource}")
}

/// The resource in an operation key such as `vip_start_0`.
fn resource_of_key<'a>(key: &'a str, task: &str) -> &'a str {
    key.rfind(&format!("_{task}_")).map_or(key, |end| &key[..end])
}
