//! [PLAN-15] Migrations whose source cannot show whether the resource has reached the target.

use cib_status::{
    ClaimEntry, Entry, Held, History, Hold, NodeState, Selection, Subject, nodes, set,
};
use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::Task;
use pcmk_types::key::{clone_strip, op_key};
use sansio::mutant;

use crate::doubts::Doubts;
use crate::guard::without_fencing;
use crate::migrations::follows;
use crate::notable::Notable;
use crate::status::{has_joined, is_lost};

/// A `migrate_to` that may still be running.
#[derive(Debug)]
pub struct PendingMigration {
    /// The resource's ID in the history.
    pub rsc: String,
    /// The name of the node that the resource leaves.
    pub source: String,
    /// The name of the node that it goes to.
    pub target: String,
    /// How the end of the migration will become known.
    pub source_state: Source,
}

/// The state of the source of a [`PendingMigration`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// Its controller has joined the DC, and will report the result.
    Reporting,
    /// It is a member, but it may take a join or a probe to show the end.
    Member,
    /// It must return or be fenced.
    Lost,
    /// It has left the cluster in another way.
    Down,
}

impl PendingMigration {
    fn of(source: History<'_>) -> Option<Self> {
        let (entry, target) = source.pending_migration()?;
        // A controller gets no result of an action that its predecessor has requested.
        let gets_result = entry.claim().is_none();
        let node = source.node().filter(|_| !source.is_connection())?;
        let source_state = match node.is_member() {
            true if gets_result && has_joined(node) && !node.is_remote() => Source::Reporting,
            true => Source::Member,
            false if is_lost(node) => Source::Lost,
            false => Source::Down,
        };
        let [rsc, source, target] = [source.id(), node.name(), target].map(str::to_owned);
        Some(Self { rsc, source, target, source_state })
    }
}

pub(crate) fn pending_migrations(cib: NodeRef<'_>, notable: &Notable) -> Vec<PendingMigration> {
    notable.histories(cib).filter_map(PendingMigration::of).collect()
}

/// [CTRL-80] The resources whose `migrate_from` is pending on a node that will report its result,
/// each with the name of that node.
pub(crate) fn pending_arrivals(cib: NodeRef<'_>, notable: &Notable) -> Vec<(String, String)> {
    let targets = nodes(cib).filter(|it| it.is_member() && has_joined(*it) && !it.is_remote());
    let arrivals = targets.flat_map(|node| {
        let arriving = notable.on(node).filter(|history| {
            let is_arriving = |it: Entry<'_>| it.task() == Task::MigrateFrom && it.is_pending();
            !history.is_connection() && history.last_action().is_some_and(is_arriving)
        });
        arriving.map(move |history| (history.id().to_owned(), node.name().to_owned()))
    });
    arrivals.collect()
}

/// The holds for the resources that may still be migrating from a node that has yet to be fenced, or
/// may have arrived on a remote node that cannot be probed.
pub(crate) fn holds(cib: NodeRef<'_>, notable: &Notable, doubts: &Doubts) -> Vec<Hold> {
    let unfenced = doubts.pending_migrations().iter().filter(|migration| {
        migration.source_state == Source::Lost
            && !without_fencing(cib).contains(&migration.rsc)
            && !mutant::active("PLAN-15/weaken")
    });
    let holds = unfenced.map(|PendingMigration { rsc, source, .. }| Hold {
        held: Held::Start,
        resources: Selection::Only([clone_strip(rsc).to_owned()].into()),
        subject: Subject::Node(source.clone()),
        reason: format!("its migration may still be running on the lost node {source}"),
        remedy: format!("Fence {source}."),
    });
    holds.chain(disconnected_targets(cib, notable, doubts)).collect()
}

/// A guest is left out, because it ends with its container.
fn disconnected_targets(cib: NodeRef<'_>, notable: &Notable, doubts: &Doubts) -> Vec<Hold> {
    let targets = nodes(cib).filter(|node| {
        node.is_remote() && !node.is_member() && doubts.container_of(node.id()).is_none()
    });
    let expected = targets.flat_map(|node| notable.on(node).map(move |it| (node.id(), it)));
    let held =
        expected.filter(|(_, it)| it.expects_arrival() && !without_fencing(cib).contains(it.id()));
    let holds = held.map(|(node, history)| Hold {
        held: Held::Start,
        resources: Selection::Only([clone_strip(history.id()).to_owned()].into()),
        subject: Subject::Node(node.to_owned()),
        reason: format!("it may have migrated to the remote node {node}, which is disconnected"),
        remedy: format!("Start the connection to {node}, or fence that node."),
    });
    holds.collect()
}

/// A history on a migration's target that needs a probe.
struct Unverified {
    history: NodeId,
    /// The `_last_0` entry and its operation key.
    last: Option<(NodeId, String)>,
    rsc: String,
    node: String,
    time_s: i64,
}

/// Adds a claim to each history that expects an arrival, if the migration is no longer pending and
/// the scheduler would not conclude from the source's history that the resource may have arrived.
pub(crate) fn claim_on_targets(input: &mut Document, notable: &Notable, doubts: &Doubts) {
    let can_probe =
        |node: &NodeState<'_>| node.is_member() && (node.is_remote() || node.has_controller());
    let cib = input.root();
    let found = nodes(cib).filter(can_probe).flat_map(|target| {
        let unverified = notable.on(target).filter(move |history| {
            history.expects_arrival()
                && !doubts.is_migrating_to(history.id(), target.name())
                && !is_shown_by_source(cib, target, *history)
                && !mutant::active("PLAN-15/remove")
        });
        unverified.map(move |history| Unverified {
            history: history.0.id(),
            last: history.last().map(|it| (it.0.id(), op_key(history.id(), &it.task(), 0))),
            rsc: history.id().to_owned(),
            node: target.name().to_owned(),
            time_s: history.last_action().and_then(Entry::changed_s).unwrap_or(0),
        })
    });
    for Unverified { history, last, rsc, node, time_s } in found.collect::<Vec<_>>() {
        // The last result stays, because it supersedes the entries of earlier migrations.
        last.into_iter().for_each(|(entry, key)| set(input, entry, "id", &key));
        let claim = ClaimEntry { is_promoted: false, is_refreshed: false };
        claim.write(input, history, &rsc, &node, time_s);
    }
}

/// Whether a member's last action is a `migrate_to` to the target, and later than the target's.
fn is_shown_by_source(cib: NodeRef<'_>, target: NodeState<'_>, on_target: History<'_>) -> bool {
    let members = nodes(cib).filter(|node| node.is_member());
    let mut last_actions = members.filter_map(|node| node.history(on_target.id())?.last_action());
    last_actions.any(|migrate_to| {
        migrate_to.task() == Task::MigrateTo
            && migrate_to.migration_target() == Some(target.name())
            && on_target.last_action().is_some_and(|last| !follows(last, migrate_to))
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use sched_model::UnpackOptions;

    use super::*;
    use crate::{Input, Planner};

    const MEMBER: &str = "in_ccm='5' crmd='5' join='member'";
    const PENDING: &str = "call-id='-1' op-status='-1' rc-code='193'";
    const DONE: &str = "call-id='9' op-status='0' rc-code='0'";

    /// n2 has stopped `vm` in second 7 with call 4, and expects it after the call `mark`.
    fn prepare(source_state: &str, migrate_to: Option<(&str, u32)>, mark: u32) -> Input {
        let migrate_to = migrate_to.map_or(String::new(), |(result, time_s)| {
            format!(
                "<lrm_rsc_op id='vm_migrate_to_0' operation='migrate_to' {result} \
                 migrate_source='n1' migrate_target='n2' last-rc-change='{time_s}'/>"
            )
        });
        let cib = format!(
            "<cib have-quorum='1'><configuration/><status>\
             <node_state id='1' uname='n1' {source_state}><lrm><lrm_resources>\
             <lrm_resource id='vm'>{migrate_to}</lrm_resource></lrm_resources></lrm></node_state>\
             <node_state id='2' uname='n2' {MEMBER}><lrm><lrm_resources>\
             <lrm_resource id='vm' arrival-expected-after='{mark}'><lrm_rsc_op id='vm_last_0' \
             operation='stop' call-id='4' op-status='0' rc-code='0' last-rc-change='7'/>\
             </lrm_resource></lrm_resources></lrm></node_state></status></cib>"
        );
        let cib = Document::parse(cib.as_bytes()).expect("XML");
        Planner::default().prepare(cib, UnpackOptions::default())
    }

    #[test]
    pub(crate) fn a_target_is_probed_after_the_end_of_a_migration_that_it_has_stopped() {
        let waiting = prepare("in_ccm='0' expected='member'", Some((PENDING, 5)), 4);
        assert!(!waiting.has_claims);
        assert!(waiting.doubts.holds().iter().any(|hold| hold.covers(&Task::Start, "vm")));

        let fenced = prepare("in_ccm='0' expected='down'", None, 4);
        for ended in [prepare(MEMBER, Some((DONE, 5)), 4), fenced] {
            assert!(ended.has_claims);
            assert_eq!(ended.doubts.holds(), []);
        }
        assert!(!prepare(MEMBER, Some((PENDING, 5)), 4).has_claims, "the source is migrating");
        assert!(!prepare(MEMBER, Some((DONE, 8)), 4).has_claims, "the migration continues");
        assert!(!prepare(MEMBER, None, 3).has_claims, "the mark predates the stop");
    }

    /// [CTRL-80]
    #[test]
    fn an_arrival_is_awaited_while_its_node_can_report_it() {
        for (state, result, count) in [(MEMBER, PENDING, 1), (MEMBER, DONE, 0), ("", PENDING, 0)] {
            let cib = format!(
                "<cib><configuration/><status><node_state id='2' uname='n2' {state}><lrm>\
                 <lrm_resources><lrm_resource id='vm'><lrm_rsc_op id='vm_last_0' operation='stop' \
                 call-id='4' op-status='0' rc-code='0'/><lrm_rsc_op id='vm_migrate_from_0' \
                 operation='migrate_from' {result}/></lrm_resource></lrm_resources></lrm>\
                 </node_state></status></cib>"
            );
            let doubts = Doubts::of(&Document::parse(cib.as_bytes()).unwrap());
            assert_eq!(doubts.pending_arrivals().len(), count, "{state} {result}");
        }
    }

    #[test]
    fn a_resource_waits_for_the_disconnected_remote_node_that_expects_it() {
        for (mark, in_ccm, is_held) in [(3, 0, true), (2, 0, false), (3, 5, false)] {
            let cib = format!(
                "<cib><configuration><resources><primitive id='vm'/></resources></configuration>\
                 <status><node_state id='far' remote_node='true' in_ccm='{in_ccm}'><lrm>\
                 <lrm_resources><lrm_resource id='vm' arrival-expected-after='{mark}'><lrm_rsc_op \
                 id='vm_last_0' operation='monitor' interval='0' rc-code='7' call-id='3'/>\
                 </lrm_resource></lrm_resources></lrm></node_state></status></cib>"
            );
            let cib = Document::parse(cib.as_bytes()).unwrap();
            let found = holds(cib.root(), &Notable::of(&cib), &Doubts::of(&cib));
            assert_eq!(
                found.iter().any(|it| it.covers(&Task::Start, "vm")),
                is_held,
                "{mark} {in_ccm}"
            );
        }
    }
}
