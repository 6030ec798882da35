//! Keeps the scheduler from starting a migrating resource elsewhere when one end of the migration
//! cannot report.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use cib_status::{Entry, History, NodeState, Record, histories, nodes, set};
use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::key::op_key;
use pcmk_types::{Task, ocf};
use sansio::mutant;

use crate::expiry::advance;
use crate::status::{is_lost, is_running, runs_on_a_member};

/// Presents a migration as a pending start on its target, if [CTRL-43] the source's history has
/// lost the `migrate_to`, or [CTRL-44] the target is lost.
pub(crate) fn assume_started_on_target(input: &mut Document) {
    let pending = entries(input, &Task::MigrateFrom).filter(|(_, entry)| entry.is_pending());
    let arriving = pending.filter(|(history, entry)| {
        lacks_source_entry(input, *history, *entry) || lost_target(input, *entry).is_some()
    });
    present_as_starts(
        arriving.map(|(it, entry)| (entry.0.id(), it.id().to_owned())).collect(),
        input,
    );
    for arrival in unrecorded_arrivals(input) {
        arrival.write(input);
    }
}

/// [PLAN-8] Removes a `migrate_from` that belongs to an earlier migration than the source's
/// `migrate_to`. The scheduler would take it for the answer, and so the target for stopped.
pub(crate) fn drop_earlier_arrivals(input: &mut Document) {
    let (mut outdated, mut open) = (Vec::new(), Vec::new());
    for (source, departure) in entries(input, &Task::MigrateTo) {
        let Some(there) = on_target(input.root(), source, departure) else { continue };
        let arrival = there.entries().find(|entry| entry.is_success_of(&Task::MigrateFrom));
        let Some(arrival) = arrival.filter(|_| !is_running(there)) else { continue };
        let is_last = source.last_action().is_some_and(|last| last.task() == Task::MigrateTo);
        let is_outdated = match order_of_transitions(arrival, departure) {
            Some(order) => order.is_lt(),
            None => {
                !mutant::active("PLAN-8/weaken")
                    && (is_last || arrival.changed_s() < departure.changed_s())
            }
        };
        if is_outdated && !mutant::active("PLAN-8/remove") {
            outdated.push(arrival.0.id());
            let is_new = |it| order_of_transitions(it, departure).is_some_and(Ordering::is_gt);
            let is_open = is_last && !there.last_action().is_some_and(is_new);
            open.extend(time_after(there, departure).filter(|_| is_open));
        }
    }
    open.into_iter().for_each(|(entry, time_s)| advance(input, entry, time_s));
    for entry in outdated {
        // Two sources may name the same entry.
        let _ = input.remove(entry);
    }
}

/// The node name and the resource of each migration that has left its source, and that its target
/// has neither completed nor stopped.
pub(crate) fn open_arrivals(cib: NodeRef<'_>) -> BTreeSet<(&str, &str)> {
    let open = histories(cib).filter_map(|source| {
        let departure = source.last_action().filter(|last| last.is_success_of(&Task::MigrateTo))?;
        let last = on_target(cib, source, departure)?.last_action()?;
        let is_open = order_of_transitions(last, departure)?.is_lt();
        Some((departure.migration_target()?, source.id())).filter(|_| is_open)
    });
    open.collect()
}

pub(crate) fn pending_departures(cib: &Document) -> BTreeSet<String> {
    let pending = entries(cib, &Task::MigrateTo).filter(|(_, entry)| entry.is_pending());
    pending.map(|(history, _)| history.id().to_owned()).collect()
}

fn on_target<'a>(
    cib: NodeRef<'a>,
    source: History<'_>,
    departure: Entry<'_>,
) -> Option<History<'a>> {
    nodes(cib).find(|it| Some(it.name()) == departure.migration_target())?.history(source.id())
}

/// Transitions can be compared only if one DC has numbered both.
fn order_of_transitions(one: Entry<'_>, other: Entry<'_>) -> Option<Ordering> {
    let ((number, dc), (other_number, other_dc)) = one.transition().zip(other.transition())?;
    (dc == other_dc).then(|| number.cmp(&other_number))
}

/// The time that puts a departure after all entries of its target, unless it is already.
fn time_after(there: History<'_>, departure: Entry<'_>) -> Option<(NodeId, i64)> {
    let latest = there.entries().filter_map(Entry::changed_s).max();
    let latest = latest.filter(|time| Some(*time) >= departure.changed_s())?;
    Some((departure.0.id(), latest.saturating_add(1)))
}

/// [PLAN-6] Corrects a `migrate_to` whose target has no `migrate_from`. The scheduler takes it for
/// open after a refresh of the target, and for past if the target's clock is ahead.
pub(crate) fn settle_unanswered(input: &mut Document) {
    let departures =
        entries(input, &Task::MigrateTo).filter(|(_, it)| it.is_success_of(&Task::MigrateTo));
    let (mut finished, mut open) = (Vec::new(), Vec::new());
    for (source, departure) in departures {
        let Some(there) = on_target(input.root(), source, departure) else { continue };
        if there.entries().any(|entry| entry.task() == Task::MigrateFrom) {
            continue;
        }
        let has_left = source.last_action().is_some_and(|last| {
            last.is_success_of(&Task::Stop)
                || last.is_probe() && last.rc() == Some(ocf::NOT_RUNNING)
        });
        let is_earlier =
            |entry| order_of_transitions(entry, departure).is_some_and(Ordering::is_le);
        if has_left && is_running(there) {
            finished.push(departure.0.id());
        } else if there.last_action().is_some_and(is_earlier) {
            open.extend(time_after(there, departure));
        }
    }
    for entry in finished {
        // Only the root element cannot be removed.
        let _ = input.remove(entry);
    }
    open.into_iter().for_each(|(entry, time_s)| advance(input, entry, time_s));
}

/// [PLAN-11] Presents a lost source's pending `migrate_to` as a pending start there, once its
/// target has stopped the resource. Every graph would repeat that stop until the source is fenced.
pub(crate) fn suspend_until_fencing(input: &mut Document) {
    let pending = entries(input, &Task::MigrateTo).filter(|(source, departure)| {
        let stop = on_target(input.root(), *source, *departure).and_then(History::last_action);
        let follows = |stop: Entry<'_>| match order_of_transitions(stop, *departure) {
            Some(order) => order.is_gt(),
            None => stop.changed_s() >= departure.changed_s(),
        };
        departure.is_pending()
            && source.node().is_some_and(is_lost)
            && stop.is_some_and(|stop| stop.is_success_of(&Task::Stop) && follows(stop))
    });
    present_as_starts(
        pending.map(|(it, entry)| (entry.0.id(), it.id().to_owned())).collect(),
        input,
    );
}

fn present_as_starts(entries: Vec<(NodeId, String)>, input: &mut Document) {
    for (entry, rsc) in entries {
        set(input, entry, "operation", Task::Start.as_str());
        set(input, entry, "operation_key", &op_key(&rsc, &Task::Start, 0));
    }
}

fn lacks_source_entry(input: &Document, history: History<'_>, arrival: Entry<'_>) -> bool {
    let all = nodes(input.root()).filter_map(|node| node.history(history.id()));
    let is_known = all.flat_map(History::entries).any(|entry| {
        (entry.task() == Task::MigrateTo || mutant::active("CTRL-43/weaken"))
            && entry.node_name() == arrival.migration_source()
    });
    !is_known && !mutant::active("CTRL-43/remove")
}

fn lost_target<'a>(input: &'a Document, migration: Entry<'_>) -> Option<NodeState<'a>> {
    let name = migration.migration_target()?;
    nodes(input.root()).find(|node| node.name() == name).filter(|node| is_lost(*node))
}

/// A migration whose target was lost before it recorded a `migrate_from`.
struct UnrecordedArrival {
    /// The `<lrm_resource>` on the target.
    resource: NodeId,
    name: String,
    target: String,
    key: String,
}

fn unrecorded_arrivals(input: &Document) -> Vec<UnrecordedArrival> {
    // Even a failed `migrate_to` may have moved the resource.
    let departures = entries(input, &Task::MigrateTo)
        .filter(|(_, entry)| !entry.is_pending() && !mutant::active("CTRL-44/weaken"));
    let unrecorded = departures.filter_map(|(history, departure)| {
        let (name, target) = (history.id(), lost_target(input, departure)?);
        let there = target.history(name)?;
        let is_recorded = |entry: Entry<'_>| {
            entry.migration_source().is_some_and(|source| departure.node_name() == Some(source))
        };
        // A `migrate_to` stays in the history long after the resource has been recovered.
        (!there.entries().any(is_recorded) && !runs_on_a_member(input.root(), name)).then(|| {
            UnrecordedArrival {
                resource: there.0.id(),
                name: name.to_owned(),
                target: target.name().to_owned(),
                key: departure.transition_key().unwrap_or_default().to_owned(),
            }
        })
    });
    unrecorded.collect()
}

impl UnrecordedArrival {
    /// Adds a pending start.
    fn write(&self, input: &mut Document) {
        let id = op_key(&self.name, &Task::MigrateFrom, 0);
        let key = op_key(&self.name, &Task::Start, 0);
        let start = Record::pending(&id, &key, &Task::Start, &self.key);
        Record { on_node: Some(&self.target), ..start }.write(input, self.resource);
    }
}

/// Every entry of a task, with its history.
pub(crate) fn entries<'a>(
    input: &'a Document,
    task: &'a Task,
) -> impl Iterator<Item = (History<'a>, Entry<'a>)> {
    let all = histories(input.root()).flat_map(|it| it.entries().map(move |entry| (it, entry)));
    all.filter(move |(_, entry)| entry.task() == *task)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const LEAVES: &str = "<lrm_rsc_op id='vm_migrate_to_0' operation='migrate_to' on_node='n1' \
                          migrate_target='n2' rc-code='0' op-status='0' last-rc-change='7'/>";
    const ARRIVES: &str = "<lrm_rsc_op id='vm_migrate_from_0' operation='migrate_from' \
                           op-status='-1' migrate_source='n1' migrate_target='n2' on_node='n2'/>";

    /// The nodes on which the input has a pending start, given the histories of both ends.
    fn started(is_here: bool, source: &str, target: &str) -> Vec<String> {
        let history = |node: &str, is_here: bool, entry: &str| {
            format!(
                "<node_state uname='{node}' in_ccm='{is_here}'><lrm><lrm_resources>\
                 <lrm_resource id='vm'>{entry}</lrm_resource></lrm_resources></lrm></node_state>"
            )
        };
        let status = history("n1", true, source) + &history("n2", is_here, target);
        let cib = format!("<cib><status>{status}</status></cib>");
        let mut cib = Document::parse(cib.as_bytes()).expect("XML");
        assume_started_on_target(&mut cib);
        let starts = cib.root().descendants().filter(|e| e.attr("operation") == Some("start"));
        let starts = starts.filter(|start| start.attr("operation_key") == Some("vm_start_0"));
        starts.filter_map(|start| Some(start.attr("on_node")?.to_owned())).collect()
    }

    #[test]
    pub(crate) fn a_migrating_resource_is_not_started_elsewhere() {
        let probed = "<lrm_rsc_op id='vm_last_0' operation='monitor' on_node='n1'/>";
        assert_eq!(started(true, LEAVES, ARRIVES), [""; 0], "the migration goes on");
        assert_eq!(started(true, probed, ARRIVES), ["n2"]);
        assert_eq!(started(true, "", ARRIVES), ["n2"]);
    }

    #[test]
    fn a_lost_sources_migration_is_suspended_after_the_targets_stop() {
        for (stopped_s, departures) in [(6, 1), (8, 0)] {
            let leaving = LEAVES.replace("op-status='0'", "op-status='-1'");
            let cib = format!(
                "<cib><status><node_state uname='n1' in_ccm='false'><lrm><lrm_resources>\
                 <lrm_resource id='vm'>{leaving}</lrm_resource></lrm_resources></lrm></node_state>\
                 <node_state uname='n2'><lrm><lrm_resources><lrm_resource id='vm'><lrm_rsc_op \
                 operation='stop' rc-code='0' last-rc-change='{stopped_s}'/></lrm_resource>\
                 </lrm_resources></lrm></node_state></status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            suspend_until_fencing(&mut cib);
            assert_eq!(pending_departures(&cib).len(), departures);
        }
    }

    /// Whether n2's `migrate_from` stays, and whether the guard expects an arrival there. Each
    /// argument is a transition's number and DC.
    fn after_return(arrival: &str, stop: &str, departure: &str) -> (bool, bool) {
        let entry = |task: &str, call: u32, transition: &str| {
            let (number, dc) = transition.split_once(' ').expect("two words");
            format!(
                "<lrm_rsc_op id='vm_{task}_0' operation='{task}' interval='0' call-id='{call}' \
                 rc-code='0' op-status='0' migrate_source='n1' migrate_target='n2' \
                 last-rc-change='7' transition-key='1:{number}:0:{dc}'/>"
            )
        };
        let state = |node: &str, entries: String| {
            format!(
                "<node_state uname='{node}'><lrm><lrm_resources><lrm_resource id='vm'>{entries}\
                 </lrm_resource></lrm_resources></lrm></node_state>"
            )
        };
        let status = state("n1", entry("migrate_to", 5, departure))
            + &state("n2", entry("migrate_from", 1, arrival) + &entry("stop", 2, stop));
        let cib = format!("<cib><status>{status}</status></cib>");
        let mut cib = Document::parse(cib.as_bytes()).expect("XML");
        drop_earlier_arrivals(&mut cib);
        (entries(&cib, &Task::MigrateFrom).count() == 1, !open_arrivals(cib.root()).is_empty())
    }

    #[test]
    pub(crate) fn an_earlier_arrival_does_not_answer_a_new_departure() {
        assert_eq!(after_return("3 a", "4 a", "9 a"), (false, true));
        assert_eq!(after_return("3 a", "4 a", "1 b"), (false, false), "the DC has changed");
        assert_eq!(after_return("9 a", "10 a", "9 a"), (true, false), "it arrived and has stopped");
    }

    #[test]
    fn a_departure_is_over_once_the_resource_runs_only_on_the_target() {
        let action = |task: &str, rc: i32| {
            format!(
                "<lrm_rsc_op operation='{task}' interval='0' call-id='9' rc-code='{rc}' op-status='0'/>"
            )
        };
        for (task, rc, departures) in [("stop", 0, 0), ("monitor", 7, 0), ("monitor", 0, 1)] {
            let state = |node: &str, entries: String| {
                format!(
                    "<node_state uname='{node}'><lrm><lrm_resources><lrm_resource id='vm'>\
                     {entries}</lrm_resource></lrm_resources></lrm></node_state>"
                )
            };
            let status = state("n1", LEAVES.replace("/>", " call-id='5'/>") + &action(task, rc))
                + &state("n2", action("start", 0));
            let cib = format!("<cib><status>{status}</status></cib>");
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            settle_unanswered(&mut cib);
            assert_eq!(entries(&cib, &Task::MigrateTo).count(), departures, "{task} {rc}");
        }
    }

    #[test]
    pub(crate) fn a_resource_may_run_on_its_lost_target() {
        let arrived = ARRIVES.replace("-1", "0");
        let stopped = "<lrm_rsc_op id='vm_last_0' operation='stop' on_node='n2'/>";
        assert_eq!(started(false, LEAVES, ARRIVES), ["n2"], "its result is unknown");
        assert_eq!(started(false, LEAVES, stopped), ["n2"], "the target recorded nothing");
        assert_eq!(started(false, LEAVES, &arrived), [""; 0], "the scheduler knows that it runs");
        assert_eq!(started(true, LEAVES, stopped), [""; 0], "it has yet to begin");
        let leaving = LEAVES.replace("op-status='0'", "op-status='-1'");
        assert_eq!(started(false, &leaving, stopped), [""; 0], "it is still where it was");
        let start = |call| {
            format!("<lrm_rsc_op operation='start' interval='0' rc-code='0' call-id='{call}'/>")
        };
        let left = |call| LEAVES.replace("/>", &format!(" interval='0' call-id='{call}'/>"));
        assert_eq!(started(false, &(left(5) + &start(9)), stopped), [""; 0], "it is back");
        assert_eq!(started(false, &(left(5) + &start(3)), stopped), ["n2"]);
        assert_eq!(started(false, &(left(-1) + &start(3)), stopped), ["n2"], "its result was lost");
    }
}
