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
use crate::status::{is_failed_probe, is_lost, is_running, may_be_active, runs_on_a_member};

/// Presents a migration as a pending start on its target, if [CTRL-43] the source's history has
/// lost the `migrate_to`, or [CTRL-44] the target is lost.
pub(crate) fn assume_started_on_target(input: &mut Document) {
    let pending = entries(input, &Task::MigrateFrom).filter(|(_, entry)| entry.is_pending());
    let orphaned = pending.filter(|(history, entry)| {
        lacks_source_entry(input, *history, *entry) || lost_target(input, *entry).is_some()
    });
    present_as_starts(
        orphaned.map(|(it, entry)| (entry.0.id(), it.id().to_owned())).collect(),
        input,
    );
    for start in starts_on_lost_targets(input) {
        start.write(input);
    }
}

/// [PLAN-8] Removes a `migrate_from` that belongs to an earlier migration than the source's
/// `migrate_to`. The scheduler would pair the two, and conclude that the migration has completed
/// and that the resource has since stopped on the target.
pub(crate) fn drop_stale_migrate_from(input: &mut Document) {
    let (mut outdated, mut open) = (Vec::new(), Vec::new());
    for (source, migrate_to) in entries(input, &Task::MigrateTo) {
        let Some(target_history) = on_target(input.root(), source, migrate_to) else { continue };
        let migrate_from =
            target_history.entries().find(|entry| entry.is_success_of(&Task::MigrateFrom));
        let Some(migrate_from) = migrate_from.filter(|_| !is_running(target_history)) else {
            continue;
        };
        let is_last = source.last_action().is_some_and(|last| last.task() == Task::MigrateTo);
        let is_outdated = match migrate_from.transition_order(migrate_to) {
            Some(order) => order.is_lt(),
            None => {
                !mutant::active("PLAN-8/weaken")
                    && (is_last || migrate_from.changed_s() < migrate_to.changed_s())
            }
        };
        if is_outdated && !mutant::active("PLAN-8/remove") {
            outdated.push(migrate_from.0.id());
            let is_new =
                |it: Entry<'_>| it.transition_order(migrate_to).is_some_and(Ordering::is_gt);
            let is_open = is_last && !target_history.last_action().is_some_and(is_new);
            open.extend(time_after(target_history, migrate_to).filter(|_| is_open));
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
pub(crate) fn unfinished_targets<'a>(
    cib: NodeRef<'a>,
    sources: impl Iterator<Item = History<'a>>,
) -> BTreeSet<(&'a str, &'a str)> {
    let open = sources.filter_map(|source| {
        let migrate_to =
            source.last_action().filter(|last| last.is_success_of(&Task::MigrateTo))?;
        let last = on_target(cib, source, migrate_to)?.last_action()?;
        let is_open = last.transition_order(migrate_to)?.is_lt();
        is_open.then_some((migrate_to.migration_target()?, source.id()))
    });
    open.collect()
}

/// The resource's history on the target of a `migrate_to`.
fn on_target<'a>(
    cib: NodeRef<'a>,
    source: History<'_>,
    migrate_to: Entry<'_>,
) -> Option<History<'a>> {
    nodes(cib).find(|it| Some(it.name()) == migrate_to.migration_target())?.history(source.id())
}

/// The element of a `migrate_to`, and a time that puts it after all entries of its target. `None`
/// if it is already later than those.
fn time_after(target_history: History<'_>, migrate_to: Entry<'_>) -> Option<(NodeId, i64)> {
    let latest = target_history.entries().filter_map(Entry::changed_s).max();
    let latest = latest.filter(|time| Some(*time) >= migrate_to.changed_s())?;
    Some((migrate_to.0.id(), latest.saturating_add(1)))
}

/// [PLAN-6] Removes or redates a successful `migrate_to` whose target has no `migrate_from`. The
/// scheduler would consider a finished migration unfinished after a refresh of the target, and an
/// unfinished one finished if the target's clock is ahead.
pub(crate) fn settle_unanswered(input: &mut Document) {
    let migrations =
        entries(input, &Task::MigrateTo).filter(|(_, it)| it.is_success_of(&Task::MigrateTo));
    let (mut finished, mut open) = (Vec::new(), Vec::new());
    for (source, migrate_to) in migrations {
        let Some(target_history) = on_target(input.root(), source, migrate_to) else { continue };
        if target_history.entries().any(|entry| entry.task() == Task::MigrateFrom) {
            continue;
        }
        let has_left = source.last_action().is_some_and(|last| {
            last.is_success_of(&Task::Stop)
                || last.is_probe() && last.rc() == Some(ocf::NOT_RUNNING)
        });
        let is_earlier =
            |entry: Entry<'_>| entry.transition_order(migrate_to).is_some_and(Ordering::is_le);
        if has_left && is_running(target_history) {
            finished.push(migrate_to.0.id());
        } else if target_history.last_action().is_some_and(is_earlier) {
            open.extend(time_after(target_history, migrate_to));
        }
    }
    for entry in finished {
        // Only the root element cannot be removed.
        let _ = input.remove(entry);
    }
    open.into_iter().for_each(|(entry, time_s)| advance(input, entry, time_s));
}

/// [PLAN-16] Removes the pending stop or the failed probe on the source of a migration that has
/// succeeded. The scheduler would take the resource for active on both nodes, and restart it on the target.
pub(crate) fn drop_unfinished_on_source(input: &mut Document) {
    let sources = entries(input, &Task::MigrateTo).filter(|(source, migrate_to)| {
        let is_unfinished =
            |it: Entry<'_>| it.is_pending() && it.task() == Task::Stop || is_failed_probe(it);
        let target = on_target(input.root(), *source, *migrate_to);
        let arrival = target.and_then(History::last_action);
        let has_arrived = arrival.is_some_and(|it| {
            it.is_success_of(&Task::MigrateFrom)
                && it.migration_source() == migrate_to.migration_source()
                && !it.transition_order(*migrate_to).is_some_and(Ordering::is_lt)
        });
        // After a refresh, only a probe shows the arrival.
        let was_found = arrival.is_some_and(|it| {
            it.is_probe() && it.rc() == Some(ocf::OK) && follows(it, *migrate_to)
        });
        let is_awaited = target.is_some_and(History::expects_arrival)
            && arrival.is_some_and(|it| !follows(it, *migrate_to));
        let may_continue = source.last().is_some_and(is_failed_probe)
            && !source.entries().any(|it| it.is_recurring() && it.call_id() > migrate_to.call_id())
            && (was_found || is_awaited);
        source.last().is_some_and(is_unfinished)
            && migrate_to.is_success_of(&Task::MigrateTo)
            && (has_arrived || may_continue)
    });
    let omitted = sources.flat_map(|(source, _)| {
        source.last().into_iter().chain(source.last_failure().filter(|it| is_failed_probe(*it)))
    });
    for entry in Vec::from_iter(omitted.map(|it| it.0.id())) {
        // Only the root element cannot be removed.
        let _ = input.remove(entry);
    }
}

/// [PLAN-11] Presents a lost source's pending or failed `migrate_to` as a start there, once its
/// target has stopped the resource. Every graph would repeat that stop until the source is fenced.
pub(crate) fn suspend_until_fencing(input: &mut Document) {
    let pending = entries(input, &Task::MigrateTo).filter(|(source, migrate_to)| {
        let stop = on_target(input.root(), *source, *migrate_to).and_then(History::last_action);
        let is_last = source.last_action().is_some_and(|it| it.0.id() == migrate_to.0.id());
        let has_failed = !migrate_to.is_success_of(&Task::MigrateTo)
            && (is_last || source.last_action().is_some_and(Entry::is_pending));
        (migrate_to.is_pending() || has_failed)
            && source.node().is_some_and(is_lost)
            && stop
                .is_some_and(|stop| stop.is_success_of(&Task::Stop) && follows(stop, *migrate_to))
    });
    present_as_starts(
        pending.map(|(it, entry)| (entry.0.id(), it.id().to_owned())).collect(),
        input,
    );
}

/// [PLAN-12] Presents a lost source's `migrate_to` as a pending start on its target, until the
/// target has acted on the resource. Without fencing, the scheduler ignores the source's history.
pub(crate) fn assume_left_unfenced_source(input: &mut Document) {
    let cib = input.root();
    let sources = nodes(cib).filter(|node| is_lost(*node)).flat_map(NodeState::histories);
    let starts = sources.filter(|source| !source.is_connection()).filter_map(|source| {
        let migrate_to = source.last_action().filter(|last| last.task() == Task::MigrateTo)?;
        let target_history = on_target(cib, source, migrate_to)?;
        let members = nodes(cib).filter(|node| node.is_member());
        let is_settled = follows(target_history.last_action()?, migrate_to)
            || members.filter_map(|node| node.history(source.id())).any(may_be_active);
        (!is_settled).then(|| AssumedStart::new(target_history, migrate_to))
    });
    let starts: Vec<AssumedStart> = starts.collect();
    for start in starts {
        start.write(input);
    }
}

/// Whether an entry of a migration's target is later than the `migrate_to`.
pub(crate) fn follows(entry: Entry<'_>, migrate_to: Entry<'_>) -> bool {
    match entry.transition_order(migrate_to) {
        Some(order) => order.is_gt(),
        None => entry.changed_s() >= migrate_to.changed_s(),
    }
}

fn present_as_starts(entries: Vec<(NodeId, String)>, input: &mut Document) {
    for (entry, rsc) in entries {
        set(input, entry, "operation", Task::Start.as_str());
        set(input, entry, "operation_key", &op_key(&rsc, &Task::Start, 0));
    }
}

/// Whether no history has a `migrate_to` on the source that a `migrate_from` names.
fn lacks_source_entry(input: &Document, history: History<'_>, migrate_from: Entry<'_>) -> bool {
    let all = nodes(input.root()).filter_map(|node| node.history(history.id()));
    let is_known = all.flat_map(History::entries).any(|entry| {
        (entry.task() == Task::MigrateTo || mutant::active("CTRL-43/weaken"))
            && entry.node_name() == migrate_from.migration_source()
    });
    !is_known && !mutant::active("CTRL-43/remove")
}

fn lost_target<'a>(input: &'a Document, migration: Entry<'_>) -> Option<NodeState<'a>> {
    let name = migration.migration_target()?;
    nodes(input.root()).find(|node| node.name() == name).filter(|node| is_lost(*node))
}

/// The pending start that is assumed on a migration's target that has recorded no `migrate_from`.
struct AssumedStart {
    /// The `<lrm_resource>` on the target.
    resource: NodeId,
    name: String,
    target: String,
    key: String,
}

fn starts_on_lost_targets(input: &Document) -> Vec<AssumedStart> {
    // Even a failed `migrate_to` may have moved the resource.
    let migrations = entries(input, &Task::MigrateTo)
        .filter(|(_, entry)| !entry.is_pending() && !mutant::active("CTRL-44/weaken"));
    let unrecorded = migrations.filter_map(|(history, migrate_to)| {
        let (name, target) = (history.id(), lost_target(input, migrate_to)?);
        let target_history = target.history(name)?;
        let is_recorded = |entry: Entry<'_>| {
            entry.migration_source().is_some_and(|source| migrate_to.node_name() == Some(source))
        };
        // A `migrate_to` stays in the history long after the resource has been recovered.
        (!target_history.entries().any(is_recorded) && !runs_on_a_member(input.root(), name))
            .then(|| AssumedStart::new(target_history, migrate_to))
    });
    unrecorded.collect()
}

impl AssumedStart {
    fn new(target_history: History<'_>, migrate_to: Entry<'_>) -> Self {
        Self {
            resource: target_history.0.id(),
            name: target_history.id().to_owned(),
            target: migrate_to.migration_target().unwrap_or_default().to_owned(),
            key: migrate_to.transition_key().unwrap_or_default().to_owned(),
        }
    }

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

    /// [PLAN-11]
    #[test]
    fn the_target_of_a_lost_sources_failed_migration_is_stopped_once() {
        for (rc, stopped_s, is_suspended) in [(1, 9, true), (1, 5, false), (0, 9, false)] {
            let migrate_to = LEAVES.replace("rc-code='0'", &format!("rc-code='{rc}'"));
            let cib = format!(
                "<cib><status><node_state uname='n1' in_ccm='0' expected='member'><lrm>\
                 <lrm_resources><lrm_resource id='vm'>{migrate_to}</lrm_resource></lrm_resources>\
                 </lrm></node_state><node_state uname='n2' in_ccm='5'><lrm><lrm_resources>\
                 <lrm_resource id='vm'><lrm_rsc_op id='vm_last_0' operation='stop' call-id='4' \
                 rc-code='0' op-status='0' last-rc-change='{stopped_s}'/></lrm_resource>\
                 </lrm_resources></lrm></node_state></status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            suspend_until_fencing(&mut cib);
            assert_eq!(entries(&cib, &Task::Start).count() == 1, is_suspended, "{rc} {stopped_s}");
        }
    }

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

    /// n1 was lost during a `migrate_to` of second 7, and n2 has stopped the resource at this time.
    fn with_lost_source(stopped_s: u32) -> Document {
        let leaving = LEAVES.replace("op-status='0'", "op-status='-1'");
        let cib = format!(
            "<cib><status><node_state uname='n1' in_ccm='false'><lrm><lrm_resources>\
             <lrm_resource id='vm'>{leaving}</lrm_resource></lrm_resources></lrm></node_state>\
             <node_state uname='n2'><lrm><lrm_resources><lrm_resource id='vm'><lrm_rsc_op \
             operation='stop' rc-code='0' last-rc-change='{stopped_s}'/></lrm_resource>\
             </lrm_resources></lrm></node_state></status></cib>"
        );
        Document::parse(cib.as_bytes()).expect("XML")
    }

    #[test]
    fn an_unfenced_sources_migration_counts_until_the_targets_stop() {
        for (stopped_s, expected) in [(6, Some("n2")), (8, None)] {
            let mut cib = with_lost_source(stopped_s);
            assume_left_unfenced_source(&mut cib);
            let task = Task::Start;
            let node = entries(&cib, &task).find_map(|(_, start)| start.node_name());
            assert_eq!(node, expected);
        }
    }

    #[test]
    fn a_lost_sources_migration_is_suspended_after_the_targets_stop() {
        for (stopped_s, migrations) in [(6, 1), (8, 0)] {
            let mut cib = with_lost_source(stopped_s);
            suspend_until_fencing(&mut cib);
            assert_eq!(entries(&cib, &Task::MigrateTo).count(), migrations);
        }
    }

    /// Whether n2's `migrate_from` stays, and whether the guard expects an arrival there. Each
    /// argument is a transition's number and DC.
    fn after_return(migrate_from: &str, stop: &str, migrate_to: &str) -> (bool, bool) {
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
        let status = state("n1", entry("migrate_to", 5, migrate_to))
            + &state("n2", entry("migrate_from", 1, migrate_from) + &entry("stop", 2, stop));
        let cib = format!("<cib><status>{status}</status></cib>");
        let mut cib = Document::parse(cib.as_bytes()).expect("XML");
        drop_stale_migrate_from(&mut cib);
        (
            entries(&cib, &Task::MigrateFrom).count() == 1,
            !unfinished_targets(cib.root(), histories(cib.root())).is_empty(),
        )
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
        for (task, rc, migrations) in [("stop", 0, 0), ("monitor", 7, 0), ("monitor", 0, 1)] {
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
            assert_eq!(entries(&cib, &Task::MigrateTo).count(), migrations, "{task} {rc}");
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

    /// [PLAN-16]
    #[test]
    fn only_a_finished_migration_hides_what_is_left_on_its_source() {
        let stop = "operation='stop' op-status='-1' rc-code='193'";
        let probe = |rc| format!("operation='monitor' op-status='0' rc-code='{rc}'");
        for (last, task, arrival, is_omitted) in [
            (stop, "migrate_from", 0, true),
            (stop, "migrate_from", 1, false),
            (&probe(1), "migrate_from", 0, true),
            (&probe(0), "migrate_from", 0, false),
            (&probe(1), "monitor", 0, true),
            (&probe(1), "monitor", 7, false),
            (stop, "monitor", 0, false),
        ] {
            let leaves = LEAVES.replace("on_node", "migrate_source='n1' on_node");
            let result =
                format!("'0' interval='0' rc-code='{arrival}' call-id='4' last-rc-change='8'");
            let arrives = ARRIVES.replace("'-1'", &result).replace("migrate_from", task);
            let cib = format!(
                "<cib><status><node_state uname='n1'><lrm><lrm_resources><lrm_resource id='vm'>\
                 {leaves}<lrm_rsc_op id='vm_last_0' {last}/></lrm_resource></lrm_resources></lrm>\
                 </node_state><node_state uname='n2'><lrm><lrm_resources><lrm_resource id='vm'>\
                 {arrives}</lrm_resource></lrm_resources></lrm></node_state></status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            drop_unfinished_on_source(&mut cib);
            let is_kept = cib.root().descendants().any(|it| it.xml_id() == Some("vm_last_0"));
            assert_eq!(is_kept, !is_omitted, "{last} {task} {arrival}");
        }
    }

    /// [PLAN-16]
    #[test]
    fn a_migration_continues_after_a_failed_probe_on_its_source_if_the_target_expects_it() {
        for (mark, stopped_s, is_omitted) in [(4, 5, true), (3, 5, false), (4, 9, false)] {
            let cib = format!(
                "<cib><status><node_state uname='n1'><lrm><lrm_resources><lrm_resource id='vm'>\
                 {LEAVES}<lrm_rsc_op id='vm_last_0' operation='monitor' op-status='0' rc-code='1'/>\
                 </lrm_resource></lrm_resources></lrm></node_state><node_state uname='n2'><lrm>\
                 <lrm_resources><lrm_resource id='vm' arrival-expected-after='{mark}'><lrm_rsc_op \
                 id='vm_last_0' operation='stop' interval='0' call-id='4' op-status='0' rc-code='0' \
                 last-rc-change='{stopped_s}'/></lrm_resource></lrm_resources></lrm></node_state>\
                 </status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            drop_unfinished_on_source(&mut cib);
            assert_eq!(
                entries(&cib, &Task::Monitor).count() == 0,
                is_omitted,
                "{mark} {stopped_s}"
            );
        }
    }
}
