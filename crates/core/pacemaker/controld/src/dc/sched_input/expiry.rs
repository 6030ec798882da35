//! Keeps `failure-timeout` from hiding a resource that may be active.
//!
//! The scheduler ignores every history entry that is older than `failure-timeout` and does not
//! have its expected result. If that entry is the only sign that the resource may be active on a
//! node, the scheduler starts it on another node as well.

use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::key::{key_of_magic, parse_transition_key};
use sansio::mutant;

use super::status::{self, is_connection, resources};
use crate::xml::{number, set};

/// Gives the current time to the entries of the scheduler's input that must not expire yet.
pub(super) fn postpone(input: &mut Document, now_s: i64) {
    let entries = resources(input).flat_map(|resource| {
        let pending = resource.elements().filter(|entry| is_pending_action(*entry));
        pending.map(NodeRef::id).chain(open_failures(resource))
    });
    for entry in entries.collect::<Vec<_>>() {
        set(input, entry, "last-rc-change", &now_s.to_string());
    }
    let losses = resources(input).filter_map(|resource| connection_loss(resource, now_s));
    for (failure, pairs, time_s) in losses.collect::<Vec<_>>() {
        set(input, failure, "last-rc-change", &time_s.to_string());
        for pair in pairs {
            set(input, pair, "value", &time_s.to_string());
        }
    }
}

/// [REM-3] The failed monitor of a connection that is not stopped yet, its `last-failure`
/// attributes, and the time to give them. The monitor fails only once. If the entry or the fail
/// count expired, the lost node would count as online for ever.
fn connection_loss(resource: NodeRef<'_>, now_s: i64) -> Option<(NodeId, Vec<NodeId>, i64)> {
    if !is_connection(resource) {
        return None;
    }
    let failure = status::entry(resource, "_last_failure_0")?;
    let others = || resource.elements().filter(|entry| entry.id() != failure.id());
    let is_followed = others().any(|entry| is_later(entry, failure));
    if failure.attr("interval") == Some("0") || is_followed {
        return None;
    }
    // The monitor's success has the same call ID, so only a later time makes the failure count.
    let latest = others().filter_map(|entry| number::<i64>(entry, "last-rc-change")).max();
    let time_s = latest.map_or(now_s, |latest| now_s.max(latest.saturating_add(1)));
    let prefix = format!("last-failure-{}#monitor_", resource.xml_id()?);
    let state = resource.ancestors().find(|node| node.is("node_state"))?;
    let pairs = state.child("transient_attributes").into_iter().flat_map(NodeRef::descendants);
    let times =
        pairs.filter(|pair| pair.attr("name").is_some_and(|name| name.starts_with(&prefix)));
    Some((failure.id(), times.map(NodeRef::id).collect(), time_s))
}

/// [CTRL-52] A pending action has not failed, but the scheduler expires it like a failure. It is
/// old if it is slow, if its node is lost, or if that node's clock is behind.
fn is_pending_action(entry: NodeRef<'_>) -> bool {
    let counts = match entry.attr("operation") {
        Some("monitor") => false,
        Some("start") => true,
        _ => !mutant::active("CTRL-52/weaken"),
    };
    counts && entry.attr("op-status") == Some("-1") && !mutant::active("CTRL-52/remove")
}

/// [CTRL-40] The entries of failed actions that no other action has followed on this node.
fn open_failures(resource: NodeRef<'_>) -> Vec<NodeId> {
    let is_open = |failure: &NodeRef<'_>| {
        is_failed_action(*failure)
            && !resource.elements().any(|entry| is_later(entry, *failure))
            && !mutant::active("CTRL-40/remove")
    };
    // A failure is recorded twice, as `_last_failure_0` and as `_last_0`.
    let copies =
        |failure| resource.elements().filter(move |entry| call_id(*entry) == call_id(failure));
    resource.elements().filter(is_open).flat_map(copies).map(NodeRef::id).collect()
}

fn is_failed_action(entry: NodeRef<'_>) -> bool {
    match entry.attr("operation") {
        // A migration has one entry, whatever its result.
        Some("migrate_to" | "migrate_from") => {
            entry.attr("rc-code") != Some("0") && entry.attr("op-status") != Some("-1")
        }
        Some("start" | "stop") if mutant::active("CTRL-40/weaken") => false,
        _ => {
            entry.xml_id().is_some_and(|id| id.ends_with("_last_failure_0")) && leaves_doubt(entry)
        }
    }
}

/// Whether the failure may have left the resource active. A recurring monitor changes nothing, and
/// some results of a probe mean that the agent cannot run on the node.
fn leaves_doubt(entry: NodeRef<'_>) -> bool {
    let is = |name: &str, value: &str| entry.attr(name) == Some(value);
    let cannot_run = entry.attr("rc-code").is_some_and(|rc| matches!(rc.parse(), Ok(2..=7)));
    match entry.attr("operation") {
        Some("monitor") => is("interval", "0") && !cannot_run,
        _ => true,
    }
}

/// Whether `entry` is the result of an action that ran after `failure`.
fn is_later(entry: NodeRef<'_>, failure: NodeRef<'_>) -> bool {
    let Some(call) = call_id(entry) else { return false };
    if let Some(failed_call) = call_id(failure) {
        return call > failed_call;
    }
    // The DC recorded this failure when no result came, so only its transition orders it. A new
    // DC replaces the history of every node that joins, and the failure with it.
    let transitions = transition(entry).zip(transition(failure));
    transitions
        .is_some_and(|((number, dc), (failed, failed_dc))| dc == failed_dc && number > failed)
}

/// The executor's number of an action. Pending actions and lost results have none.
fn call_id(entry: NodeRef<'_>) -> Option<u32> {
    entry.attr("call-id")?.parse().ok()
}

/// The number of the transition that requested an action, and the UUID of its DC.
fn transition(entry: NodeRef<'_>) -> Option<(i64, &str)> {
    let key = key_of_magic(entry.attr("transition-magic")?)?;
    parse_transition_key(key).map(|(_, number, _, dc)| (number, dc))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A history entry from transition `number`. Code 193 makes it pending.
    fn entry(id: &str, task: &str, call: i32, rc: u32, number: u32) -> String {
        let status = if rc == 193 { -1 } else { 0 };
        format!(
            "<lrm_rsc_op id='web_{id}' operation='{task}' interval='0' call-id='{call}' \
             rc-code='{rc}' op-status='{status}' transition-magic='{status}:{rc};4:{number}:0:dc' \
             last-rc-change='77'/>"
        )
    }

    /// The IDs of the entries that get the current time.
    fn postponed(entries: &[String]) -> Vec<String> {
        let cib = format!(
            "<cib><status><node_state id='2'><lrm id='2'><lrm_resources><lrm_resource id='web'>\
             {}</lrm_resource></lrm_resources></lrm></node_state></status></cib>",
            entries.concat()
        );
        let mut cib = Document::parse(cib.as_bytes()).expect("XML");
        postpone(&mut cib, 99);
        let new = cib.root().descendants().filter(|e| e.attr("last-rc-change") == Some("99"));
        new.filter_map(|entry| Some(entry.xml_id()?.strip_prefix("web_")?.to_owned())).collect()
    }

    #[test]
    pub(crate) fn a_failure_does_not_expire_before_its_recovery() {
        let failure = |task, rc| entry("last_failure_0", task, 5, rc, 1);
        let last = |task, call, rc| entry("last_0", task, call, rc, 1);
        let both = ["last_failure_0", "last_0"];
        assert_eq!(postponed(&[failure("start", 1), last("start", 5, 1)]), both);
        assert_eq!(postponed(&[failure("start", 1), last("monitor", 4, 7)]), ["last_failure_0"]);
        assert_eq!(postponed(&[failure("start", 1), last("stop", 6, 0)]), [""; 0]);
        assert_eq!(postponed(&[failure("monitor", 1), last("monitor", 5, 1)]), both);
        assert_eq!(postponed(&[failure("monitor", 5), last("monitor", 5, 5)]), [""; 0]);
        assert_eq!(postponed(&[last("start", 4, 0)]), [""; 0]);
    }

    #[test]
    fn a_failed_migration_does_not_expire_before_its_recovery() {
        for task in ["migrate_to", "migrate_from"] {
            let id = format!("{task}_0");
            let migration = |rc| entry(&id, task, 5, rc, 1);
            let probe = entry("last_0", "monitor", 4, 7, 0);
            assert_eq!(postponed(&[probe.clone(), migration(1)]), [id.as_str()]);
            assert_eq!(postponed(&[probe, migration(0)]), [""; 0]);
            assert_eq!(postponed(&[entry("last_0", "stop", 6, 0, 2), migration(1)]), [""; 0]);
        }
    }

    #[test]
    fn the_loss_of_a_remote_connection_does_not_expire_before_its_stop() {
        let failure =
            entry("last_failure_0", "monitor", 5, 1, 1).replace("interval='0'", "interval='9'");
        let success = entry("monitor_9", "monitor", 5, 0, 1);
        let loss = |agent: &str, last: String, now_s| {
            let text = format!(
                "<node_state><transient_attributes><nvpair name='last-failure-web#monitor_9'/>\
                 </transient_attributes><lrm_resource id='web' provider='pacemaker' \
                 type='{agent}'>{last}{success}{failure}</lrm_resource></node_state>"
            );
            let state = Document::parse(text.as_bytes()).expect("XML");
            let resource = state.root().child("lrm_resource").expect("a resource");
            connection_loss(resource, now_s).map(|(_, pairs, time_s)| (pairs.len(), time_s))
        };
        let start = || entry("last_0", "start", 4, 0, 1);
        assert_eq!(loss("remote", start(), 99), Some((1, 99)));
        assert_eq!(loss("remote", start(), 70), Some((1, 78)), "the host's clock is ahead");
        assert_eq!(loss("remote", entry("last_0", "stop", 6, 0, 2), 99), None);
        assert_eq!(loss("Dummy", start(), 99), None);
    }

    #[test]
    fn a_lost_result_does_not_expire_before_its_recovery() {
        let lost = entry("last_failure_0", "start", -1, 1, 3);
        let earlier = entry("migrate_to_0", "migrate_to", 8, 0, 2);
        assert_eq!(postponed(&[earlier, lost.clone()]), ["last_failure_0"]);
        assert_eq!(postponed(&[entry("last_0", "stop", 9, 0, 4), lost]), [""; 0]);
    }

    #[test]
    pub(crate) fn a_pending_action_does_not_expire() {
        for task in ["start", "stop", "promote", "migrate_from"] {
            assert_eq!(postponed(&[entry("last_0", task, -1, 193, 1)]), ["last_0"], "{task}");
        }
        assert_eq!(postponed(&[entry("last_0", "monitor", -1, 193, 1)]), [""; 0]);
    }
}
