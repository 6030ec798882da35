//! Keeps `failure-timeout` from hiding a resource that may be active.
//!
//! The scheduler ignores every history entry that is older than `failure-timeout` and does not
//! have its expected result. If that entry is the only sign that the resource may be active on a
//! node, the scheduler starts it on another node as well.

use cib_status::{Entry, History, RECORDED_TIME, set};
use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::{Task, ocf};
use sansio::mutant;

use crate::notable::Notable;

/// Gives the current time to everything in the scheduler's input that must not expire yet.
pub(crate) fn postpone(input: &mut Document, notable: &Notable, now_s: i64) {
    keep_open_entries(input, notable, now_s);
    let losses =
        notable.histories(input.root()).filter_map(|history| connection_loss(history, now_s));
    for (failure, pairs, time_s) in losses.collect::<Vec<_>>() {
        advance(input, failure, time_s);
        for pair in pairs {
            set(input, pair, "value", &time_s.to_string());
        }
    }
}

/// Gives the current time to pending actions, and to failures that have not been recovered.
pub(crate) fn keep_open_entries(input: &mut Document, notable: &Notable, now_s: i64) {
    date_merged_monitors(input, notable);
    let entries = notable.histories(input.root()).flat_map(|history| {
        let pending = history.entries().filter(|entry| is_pending_action(*entry));
        pending.map(|entry| entry.0.id()).chain(open_failures(history))
    });
    for entry in entries.collect::<Vec<_>>() {
        advance(input, entry, now_s);
    }
}

/// [PLAN-7] Dates a monitor's undated success just before the failure of the same call. A monitor
/// that was merged with a running one reports no time, and only the times order the two entries.
fn date_merged_monitors(input: &mut Document, notable: &Notable) {
    let undated = notable.histories(input.root()).filter_map(|history| {
        let failure = history.last_failure().filter(|failure| failure.is_recurring())?;
        let success =
            history.entry(failure.key()).filter(|it| it.call_id() == failure.call_id())?;
        let failed_s =
            failure.changed_s().filter(|_| success.changed_s().is_none_or(|it| it == 0))?;
        Some((success.0.id(), failed_s.saturating_sub(1)))
    });
    for (entry, time_s) in undated.collect::<Vec<_>>() {
        advance(input, entry, time_s);
    }
}

/// Sets the `last-rc-change` of an entry. The time that the node recorded is kept in another
/// attribute, for logs and tools.
pub(crate) fn advance(input: &mut Document, entry: NodeId, time_s: i64) {
    let element = input.node(entry);
    if let Some(recorded_s) =
        Entry(element).changed_s().filter(|_| element.attr(RECORDED_TIME).is_none())
    {
        set(input, entry, RECORDED_TIME, &recorded_s.to_string());
    }
    set(input, entry, "last-rc-change", &time_s.to_string());
}

/// [REM-3] The failed monitor of a connection that is not stopped yet, its `last-failure`
/// attributes, and the time to give them. The monitor fails only once. If the entry or the fail
/// count expired, the lost node would count as online for ever.
fn connection_loss(history: History<'_>, now_s: i64) -> Option<(NodeId, Vec<NodeId>, i64)> {
    if !history.is_connection() {
        return None;
    }
    let failure = history.last_failure().filter(|failure| failure.is_recurring())?;
    let others = || history.entries().filter(|entry| !entry.is_last_failure());
    if others().any(|entry| is_later(entry, failure)) {
        return None;
    }
    // The monitor's success has the same call ID, so only a later time makes the failure count.
    let latest = others().filter_map(Entry::changed_s).max();
    let time_s = latest.map_or(now_s, |latest| now_s.max(latest.saturating_add(1)));
    let prefix = format!("last-failure-{}#monitor_", history.id());
    let times = history.node()?.attributes(|name| name.starts_with(&prefix));
    Some((failure.0.id(), times.map(NodeRef::id).collect(), time_s))
}

/// [CTRL-52] Whether an entry is a pending action other than a monitor. Such an action has not
/// failed, but the scheduler expires it like a failure. Its entry is old enough for that if the
/// action is slow, its node is lost, or that node's clock is behind.
fn is_pending_action(entry: Entry<'_>) -> bool {
    let counts = match entry.task() {
        Task::Monitor => false,
        Task::Start => true,
        _ => !mutant::active("CTRL-52/weaken"),
    };
    counts && entry.is_pending() && !mutant::active("CTRL-52/remove")
}

/// [CTRL-40] The entries of failed actions that no other action has followed on this node.
fn open_failures(history: History<'_>) -> Vec<NodeId> {
    let is_open = |failure: &Entry<'_>| {
        // A demotion recovers only from a failed change of role. Otherwise a stop has yet to follow.
        let is_role_change = matches!(failure.task(), Task::Promote | Task::Demote);
        let recovers = |entry: Entry<'_>| is_role_change || entry.task() != Task::Demote;
        is_failed_action(*failure)
            && !history.entries().any(|entry| is_later(entry, *failure) && recovers(entry))
            && !mutant::active("CTRL-40/remove")
    };
    // A failure is recorded twice, as `_last_failure_0` and as `_last_0`.
    let calls = history.entries().filter(is_open).map(Entry::call_id);
    let copies = calls.flat_map(|call| history.entries().filter(move |it| it.call_id() == call));
    copies.map(|entry| entry.0.id()).collect()
}

fn is_failed_action(entry: Entry<'_>) -> bool {
    match entry.task() {
        // A migration has one entry, whatever its result.
        Task::MigrateTo | Task::MigrateFrom => entry.rc() != Some(ocf::OK) && !entry.is_pending(),
        Task::Start | Task::Stop if mutant::active("CTRL-40/weaken") => false,
        _ => entry.is_last_failure() && may_leave_active(entry),
    }
}

/// Whether the failure may have left the resource active. A recurring monitor changes nothing, and
/// the scheduler takes three results of a probe to mean that the resource is stopped.
fn may_leave_active(entry: Entry<'_>) -> bool {
    let is_stopped =
        matches!(entry.rc(), Some(ocf::INVALID_PARAM | ocf::NOT_INSTALLED | ocf::NOT_RUNNING));
    entry.task() != Task::Monitor || entry.is_probe() && !is_stopped
}

/// Whether `entry` is the result of an action that ran after `failure`.
fn is_later(entry: Entry<'_>, failure: Entry<'_>) -> bool {
    let Some(call) = entry.call_id() else { return false };
    if let Some(failed_call) = failure.call_id() {
        return call > failed_call;
    }
    // The DC recorded this failure when no result came, so only its transition orders it. A new
    // DC replaces the history of every node that joins, and the failure with it.
    entry.transition_order(failure) == Some(std::cmp::Ordering::Greater)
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
        let notable = Notable::of(&cib);
        postpone(&mut cib, &notable, 99);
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
        assert_eq!(postponed(&[failure("start", 1), last("demote", 6, 0)]), ["last_failure_0"]);
        assert_eq!(postponed(&[failure("promote", 1), last("demote", 6, 0)]), [""; 0]);
        assert_eq!(postponed(&[failure("monitor", 1), last("monitor", 5, 1)]), both);
        assert_eq!(postponed(&[failure("monitor", 5), last("monitor", 5, 5)]), [""; 0]);
        assert_eq!(postponed(&[last("start", 4, 0)]), [""; 0]);
    }

    #[test]
    fn a_failed_probe_that_needs_a_stop_does_not_expire_before_it() {
        for (rc, kept) in [(2, 0), (3, 2), (4, 2), (5, 0), (6, 2), (7, 0)] {
            let probe = |id| entry(id, "monitor", 5, rc, 1);
            assert_eq!(postponed(&[probe("last_failure_0"), probe("last_0")]).len(), kept, "{rc}");
            let stop = entry("last_0", "stop", 6, 0, 2);
            assert_eq!(postponed(&[probe("last_failure_0"), stop]), [""; 0], "{rc}");
        }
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
            connection_loss(History(resource), now_s)
                .map(|(_, pairs, time_s)| (pairs.len(), time_s))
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

    #[test]
    fn a_failure_follows_the_undated_success_of_its_call() {
        let cib = "<cib><status><node_state><lrm><lrm_resources><lrm_resource id='db'><lrm_rsc_op \
            id='db_monitor_5' interval='5' call-id='3'/><lrm_rsc_op id='db_last_failure_0' \
            operation='monitor' operation_key='db_monitor_5' interval='5' call-id='3' \
            last-rc-change='70'/></lrm_resource></lrm_resources></lrm></node_state></status></cib>";
        let mut input = Document::parse(cib.as_bytes()).unwrap();
        let notable = Notable::of(&input);
        keep_open_entries(&mut input, &notable, 100);
        let times = Vec::from_iter(Entry::all_in(input.root()).map(Entry::changed_s));
        assert_eq!(times, [Some(69), Some(70)]);
    }
}
