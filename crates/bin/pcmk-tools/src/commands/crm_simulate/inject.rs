//! What is pretended to have happened before the cluster is looked at.

use pcmk_proto::cib::CallOptions;
use pcmk_types::Task;
use pcmk_types::codes::ExitCode;
use pcmk_types::key::parse_op_key;
use pcmk_types::score::{INFINITY, readable_score};
use sched_model::Cluster;

use super::Failure;
use super::imagined::{Agent, Imagined, Outcome};
use super::options::Settings;
use super::printer::{Lines, Said};
use crate::attributes::{self, Trouble, Wanted};
use crate::cib_source::CibSource;
use ha_xml::Element;

/// Options that change what the cluster is; quorum counts only beside one of them, as in
/// the reference.
const CHANGES: [&str; 9] = [
    "node-up",
    "node-down",
    "node-fail",
    "op-inject",
    "ticket-grant",
    "ticket-revoke",
    "ticket-standby",
    "ticket-activate",
    "watchdog",
];

/// Tickets: the option, the attribute, what it becomes, and how that is told.
const TICKETS: [(&str, &str, bool, &str); 4] = [
    ("ticket-grant", "granted", true, "Granting"),
    ("ticket-revoke", "granted", false, "Revoking"),
    ("ticket-standby", "standby", true, "Standby"),
    ("ticket-activate", "standby", false, "Activating"),
];

/// Whether anything is to be changed.
pub(super) fn is_asked_for(settings: &Settings<'_>) -> bool {
    CHANGES.iter().any(|option| settings.given.has(option))
}

/// Changes what is asked for, in the reference's order, and tells of it; also of what went
/// before a failure.
///
/// # Errors
/// A node is not known, or something is there twice.
pub(super) fn all(
    settings: &Settings<'_>,
    imagined: &mut Imagined,
    cluster: &Cluster,
    now: i64,
    said: &mut Lines,
) -> Result<(), Failure> {
    imagined.adds_nodes = settings.given.has("node-up");
    options(settings, imagined, said)?;
    nodes(settings, imagined, said)?;
    for (option, attribute, value, action) in TICKETS {
        for ticket in settings.all(option) {
            let text = match action {
                "Standby" => format!("Making ticket {ticket} standby"),
                _ => format!("{action} ticket {ticket}"),
            };
            let element = Element::new("modify_ticket").with("action", action);
            said.item(text, element.with("ticket", ticket));
            imagined.set_ticket(ticket, attribute, value)?;
        }
    }
    for spec in settings.all("op-inject") {
        let element = Element::new("inject_spec").with("spec", spec);
        said.item(format!("Injecting {spec} into the configuration"), element);
        operation(spec, imagined, cluster, now, said)?;
    }
    Ok(())
}

fn options(
    settings: &Settings<'_>,
    imagined: &mut Imagined,
    said: &mut Lines,
) -> Result<(), Failure> {
    let (quorum, watchdog) = (settings.given.value("quorum"), settings.given.value("watchdog"));
    for (what, value) in [("quorum", quorum), ("watchdog", watchdog)] {
        if let Some(value) = value {
            said.say(Said::Item(format!("Setting {what}: {value}")));
            said.attributes.push((what, value.to_owned()));
        }
    }
    if let Some(quorum) = quorum {
        imagined.set_quorum(quorum)?;
    }
    let Some(watchdog) = watchdog else { return Ok(()) };
    imagined.change(|document| {
        let mut cib = CibSource::in_memory("crm_simulate", document);
        let wanted =
            Wanted { section: "crm_config", name: Some("have-watchdog"), ..Wanted::default() };
        let options = CallOptions::SYNC_CALL.with(CallOptions::SCOPE_LOCAL);
        match attributes::update(&mut cib, wanted, watchdog, options) {
            Ok(()) => (cib.into_document(), Ok(())),
            Err(why) => {
                let cause = match why {
                    Trouble::Code(code) | Trouble::Refused(code, ..) => code.text(),
                    Trouble::Several(_) => "the CIB sets it more than once".to_owned(),
                };
                let why = format!("crm_simulate: cannot set have-watchdog: {cause}");
                (None, Err((ExitCode::ERROR, why)))
            }
        }
    })
}

fn nodes(
    settings: &Settings<'_>,
    imagined: &mut Imagined,
    said: &mut Lines,
) -> Result<(), Failure> {
    type Change = fn(&mut Imagined, &str) -> Result<(), Failure>;
    let kinds: [(&str, &str, Change); 3] = [
        ("node-up", "Online", Imagined::node_up),
        ("node-down", "Offline", Imagined::node_leaves),
        ("node-fail", "Failing", Imagined::node_fail),
    ];
    for (option, action, change) in kinds {
        for node in settings.all(option) {
            let text = match action {
                "Online" => format!("Bringing node {node} online"),
                "Offline" => format!("Taking node {node} offline"),
                _ => format!("Failing node {node}"),
            };
            let element = Element::new("modify_node").with("action", action);
            said.item(text, element.with("node", node));
            change(imagined, node)?;
        }
    }
    Ok(())
}

/// `KEY@NODE=RESULT`, taken apart; or how many of the three there are.
pub(super) fn spec(text: &str) -> Result<(&str, &str, i32), usize> {
    let (key, rest) = match text.split_once('@') {
        Some((key, rest)) => (key, rest),
        None => (text, ""),
    };
    if key.is_empty() {
        return Err(0);
    }
    let (node, result) = match rest.split_once('=') {
        Some((node, result)) => (node, result),
        None => (rest, ""),
    };
    if node.is_empty() {
        return Err(1);
    }
    match leading_number(result) {
        Some(result) => Ok((key, node, result)),
        None => Err(2),
    }
}

/// The number that a text begins with, as C's `scanf` finds it.
pub(super) fn leading_number(text: &str) -> Option<i32> {
    let text = text.trim_start();
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let digits = digits.len() - digits.trim_start_matches(|c: char| c.is_ascii_digit()).len();
    let sign = usize::from(text.starts_with(['-', '+']));
    text.get(..sign + digits).filter(|_| digits > 0)?.trim_start_matches('+').parse().ok()
}

/// An operation has had a result.
fn operation(
    text: &str,
    imagined: &mut Imagined,
    cluster: &Cluster,
    now: i64,
    said: &mut Lines,
) -> Result<(), Failure> {
    let (key, node, rc) = match spec(text) {
        Ok(parts) => parts,
        Err(found) => {
            let why = format!("Invalid operation spec: {text}.  Only found {found} fields");
            said.say(Said::Error(why));
            return Ok(());
        }
    };
    let Some((rsc, task, interval_ms)) = parse_op_key(key) else {
        let why =
            format!("Invalid operation spec: {text}: '{key}' is not RESOURCE_ACTION_INTERVAL");
        said.say(Said::Error(why));
        return Ok(());
    };
    let Some(found) = cluster.find(rsc) else {
        said.say(Said::Error(format!("Invalid resource name: {rsc}")));
        return Ok(());
    };
    let agent = cluster[found].def.agent();
    let agent = Agent {
        class: agent.map(|(class, ..)| class),
        provider: agent.and_then(|(_, provider, _)| provider),
        kind: agent.map(|(.., kind)| kind),
    };
    let state = imagined.node_state(node, None)?;
    fail_count(imagined, cluster, state, (rsc, &task, interval_ms), rc, now, said)?;
    let history = match imagined.history(state, rsc, rsc, &agent) {
        Ok(history) => history,
        Err(why) => {
            said.say(Said::Error(why));
            return Ok(());
        }
    };
    let name = imagined.document().node(history.0).attr("id").unwrap_or(rsc).to_owned();
    let outcome = Outcome {
        rsc: &name,
        task: &task,
        interval_ms,
        rc,
        expected: 0,
        why: "Simulated action result",
        action: None,
    };
    imagined.note(history, &outcome, now)
}

/// Counts a failed operation as the controller does: a failed stop, and a failed start if
/// `start-failure-is-fatal` is set, count as `INFINITY`, and any other failure as one more.
pub(super) fn fail_count(
    imagined: &mut Imagined,
    cluster: &Cluster,
    state: ha_xml::NodeId,
    (rsc, task, interval_ms): (&str, &Task, u32),
    rc: i32,
    now: i64,
    said: &mut Lines,
) -> Result<(), Failure> {
    if rc == 0 || (rc == 7 && interval_ms == 0) {
        return Ok(());
    }
    let count = format!("fail-count-{rsc}#{task}_{interval_ms}");
    let failures = imagined.fail_count(state, &count).saturating_add(1);
    let is_fatal =
        *task == Task::Stop || (*task == Task::Start && cluster.options.start_failure_fatal);
    let failures = readable_score(if is_fatal { INFINITY } else { failures });
    let last = format!("last-failure-{rsc}#{task}_{interval_ms}");
    for (name, value) in [(count, failures), (last, now.to_string())] {
        let id = imagined.document().node(state).attr("id").unwrap_or_default();
        let text = format!("Injecting attribute {name}={value} into /node_state '{id}'");
        let element = Element::new("inject_attr").with("name", &*name).with("value", &*value);
        said.item(text, element.with("node_path", "/node_state").with("cib_node", id));
        imagined.set_transient(state, &name, &value)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn specifications_are_taken_apart_as_c_does() {
        for (text, expected) in [
            ("db_monitor_10@n1=7", Ok(("db_monitor_10", "n1", 7))),
            ("db_monitor_10@n1= -7x", Ok(("db_monitor_10", "n1", -7))),
            ("db_monitor_10@n1=", Err(2)),
            ("db_monitor_10@n1", Err(2)),
            ("db_monitor_10@=7", Err(1)),
            ("db_monitor_10", Err(1)),
            ("", Err(0)),
        ] {
            assert_eq!(spec(text), expected, "{text}");
        }
    }
}
