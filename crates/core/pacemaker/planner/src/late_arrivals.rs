//! [PLAN-15] Migrations that deliver their resource after the target has stopped or probed it.

use cib_status::{ClaimEntry, Entry, Held, History, Hold, NodeState, Selection, nodes, set};
use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::key::op_key;
use pcmk_types::{Task, ocf};
use sansio::mutant;

use crate::doubts::Doubts;
use crate::guard::without_fencing;
use crate::members::ids;
use crate::migrations::pending_migrate_to;
use crate::notable::Notable;
use crate::status::is_lost;

/// The holds for the resources whose `migrate_to` is pending on a node that has yet to be fenced.
pub(crate) fn holds(cib: NodeRef<'_>, notable: &Notable) -> Vec<Hold> {
    let lost = nodes(cib).filter(|node| is_lost(*node) && !mutant::active("PLAN-15/weaken"));
    let holds = lost.filter_map(|source| {
        let leaving = notable.on(source).filter(|history| {
            pending_migrate_to(*history).is_some()
                && !history.is_connection()
                && !without_fencing(cib).contains(history.id())
        });
        let (resources, node) = (ids(leaving), source.name());
        (!resources.is_empty()).then(|| Hold {
            held: Held::Start,
            resources: Selection::Only(resources),
            node: node.to_owned(),
            reason: format!("its migration may still be running on the lost node {node}"),
            remedy: format!("Fence {node}."),
        })
    });
    holds.collect()
}

/// A result that shows a resource as stopped, and that may predate its arrival.
struct EarlyResult {
    history: NodeId,
    entry: NodeId,
    rsc: String,
    key: String,
    host: String,
    time_s: i64,
}

/// Adds a claim to each early result whose migration has ended, so that the scheduler probes the
/// target before it starts the resource.
pub(crate) fn claim_on_targets(input: &mut Document, notable: &Notable, doubts: &Doubts) {
    let can_probe =
        |node: &NodeState<'_>| node.is_member() && (node.is_remote() || node.has_controller());
    let targets = nodes(input.root()).filter(can_probe);
    let found = targets.flat_map(|target| {
        let ended = notable.on(target).filter(move |history| {
            !doubts.is_migrating_to(history.id(), target.name())
                && !mutant::active("PLAN-15/remove")
        });
        ended.filter_map(EarlyResult::find)
    });
    for result in found.collect::<Vec<_>>() {
        // The result stays, because it supersedes the entries of earlier migrations.
        set(input, result.entry, "id", &result.key);
        let claim = ClaimEntry { is_promoted: false, is_refreshed: false };
        claim.write(input, result.history, &result.rsc, &result.host, result.time_s);
    }
}

impl EarlyResult {
    fn find(history: History<'_>) -> Option<Self> {
        let shows_stopped = |entry: &Entry<'_>| {
            entry.is_success_of(&Task::Stop)
                || entry.is_probe() && entry.rc() == Some(ocf::NOT_RUNNING)
        };
        let last =
            history.last().filter(|last| last.is_during_migration()).filter(shows_stopped)?;
        (history.last_action()?.id() == last.id()).then(|| Self {
            history: history.0.id(),
            entry: last.0.id(),
            rsc: history.id().to_owned(),
            key: op_key(history.id(), &last.task(), 0),
            host: last.0.attr("on_node").unwrap_or_default().to_owned(),
            time_s: last.changed_s().unwrap_or(0),
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use sched_model::UnpackOptions;

    use crate::{Input, Planner};

    const KEY: &str = "3:2:0:00000001-0000-4000-8000-000000000008";
    const PENDING: &str = "<lrm_rsc_op id='vm_migrate_to_0' operation='migrate_to' call-id='-1' \
                           op-status='-1' rc-code='193' migrate_source='n1' migrate_target='n2'/>";

    /// n2 has stopped `vm`, and `marked` is the key of the action that ran during a migration.
    fn prepare(source_state: &str, source_entry: &str, marked: &str) -> Input {
        let history = |entry: &str| {
            format!(
                "<lrm><lrm_resources><lrm_resource id='vm'>{entry}</lrm_resource></lrm_resources></lrm>"
            )
        };
        let stop = format!(
            "<lrm_rsc_op id='vm_last_0' operation='stop' call-id='4' op-status='0' rc-code='0' \
             transition-key='{KEY}' during-migration='{marked}'/>"
        );
        let cib = format!(
            "<cib have-quorum='1'><configuration/><status>\
             <node_state id='1' uname='n1' {source_state}>{}</node_state>\
             <node_state id='2' uname='n2' in_ccm='5' crmd='5' join='member'>{}</node_state>\
             </status></cib>",
            history(source_entry),
            history(&stop)
        );
        let cib = ha_xml::Document::parse(cib.as_bytes()).expect("XML");
        Planner::default().prepare(cib, UnpackOptions::default())
    }

    #[test]
    pub(crate) fn a_target_is_probed_after_the_end_of_a_migration_that_it_has_stopped() {
        let (lost, back) = ("in_ccm='0' expected='member'", "in_ccm='5' crmd='5' join='member'");
        let waiting = prepare(lost, PENDING, KEY);
        assert!(!waiting.has_claims);
        assert!(waiting.doubts.holds().iter().any(|hold| hold.covers(&super::Task::Start, "vm")));

        let done = PENDING.replace("'-1'", "'0'").replace("'193'", "'0'");
        for ended in [prepare(back, &done, KEY), prepare("in_ccm='0' expected='down'", "", KEY)] {
            assert!(ended.has_claims);
            assert_eq!(ended.doubts.holds(), []);
        }
        assert!(!prepare(back, PENDING, KEY).has_claims, "the source is still migrating");
        assert!(!prepare(back, &done, "1:1:0:other").has_claims, "the mark is of an earlier stop");
    }
}
