//! [PLAN-9] Migrations to a node on which the resource has no history.
//!
//! The scheduler leaves it to a probe to find the resource on such a target. With
//! `enable-startup-probes=false` or `resource-discovery`, there may be none.

use cib_status::{Entry, History, NodeState, Record, Times, add, nodes};
use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::key::{clone_strip, op_key, unplanned_transition_key};
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::mutant;

use crate::members::is_idle;
use crate::migrations::entries;
use crate::placeholders::limits_probes;
use crate::status::runs_on_a_member;

/// A migration's target that has no history of the resource.
struct UnprobedTarget {
    rsc: String,
    /// The attributes of the source's `<lrm_resource>`, which name the agent.
    agent: Vec<(&'static str, String)>,
    /// The target's `<node_state>`.
    state: NodeId,
    /// The time of the `migrate_to`, in seconds since 1970.
    migrated_s: i64,
    /// The source has stopped since, so the migration cannot continue.
    is_abandoned: bool,
}

/// Gives each such target the entry from which the scheduler concludes that the resource may be
/// active there.
pub(crate) fn assume_reached(input: &mut Document) {
    let migrations = entries(input, &Task::MigrateTo).filter(|(_, entry)| !entry.is_pending());
    let found = migrations.filter_map(|(source, entry)| UnprobedTarget::find(input, source, entry));
    let targets: Vec<UnprobedTarget> = found.collect();
    if !targets.is_empty() && limits_probes(input.root()) && !mutant::active("PLAN-9/remove") {
        targets.iter().for_each(|target| target.write(input));
    }
}

/// [PLAN-22] Replaces the claim of a target that has no other entry with a probe from before the
/// migration, which then continues. A real probe would miss a service that arrives in `migrate_from`.
pub(crate) fn continue_on_claimed(input: &mut Document) {
    let migrations = entries(input, &Task::MigrateTo).filter(|(source, entry)| {
        entry.is_success_of(&Task::MigrateTo)
            && source.last_action().is_some_and(|last| last.0.id() == entry.0.id())
            && source.node().is_some_and(|node| node.is_member() && node.has_controller())
            && !source.is_connection()
    });
    let claimed = migrations.filter_map(|(source, migrate_to)| {
        let is_target = |node: &NodeState<'_>| Some(node.name()) == migrate_to.migration_target();
        let target = nodes(input.root()).find(is_target).filter(|node| node.has_controller())?;
        let mut entries = target.history(source.id())?.entries();
        let claim = entries.next().filter(|it| it.claim().is_some() && entries.next().is_none())?;
        Some((claim.0.id(), UnprobedTarget::new(source, migrate_to, target, false)))
    });
    for (claim, target) in Vec::from_iter(claimed) {
        // Two sources may name the same target.
        if input.remove(claim).is_ok() {
            target.write(input);
        }
    }
}

impl UnprobedTarget {
    fn new(
        source: History<'_>,
        migrate_to: Entry<'_>,
        target: NodeState<'_>,
        is_abandoned: bool,
    ) -> Self {
        let attribute = |name| Some((name, source.0.attr(name)?.to_owned()));
        Self {
            rsc: source.id().to_owned(),
            agent: ["id", "class", "provider", "type"].into_iter().filter_map(attribute).collect(),
            state: target.0.id(),
            migrated_s: migrate_to.changed_s().unwrap_or(0),
            is_abandoned,
        }
    }

    fn find(input: &Document, source: History<'_>, migrate_to: Entry<'_>) -> Option<Self> {
        let is_target = |node: &NodeState<'_>| Some(node.name()) == migrate_to.migration_target();
        let target = nodes(input.root())
            .find(is_target)
            .filter(|node| node.is_member() && !is_idle(*node))?;
        let is_known = target.history(source.id()).is_some_and(|it| it.entries().next().is_some());
        let is_abandoned = source.last_action()?.task() != Task::MigrateTo;
        // A `migrate_to` stays in the history long after the resource has been recovered.
        let is_past = is_abandoned
            && (runs_on_a_member(input.root(), source.id())
                || is_leftover(input.root(), source)
                || mutant::active("PLAN-9/weaken"));
        (!is_known && !is_past && !source.is_connection())
            .then(|| Self::new(source, migrate_to, target, is_abandoned))
    }

    /// Adds a probe from before the `migrate_to`, or a pending start if the migration is abandoned.
    fn write(&self, input: &mut Document) {
        let (task, rc) = if self.is_abandoned {
            (Task::Start, ocf::OK)
        } else {
            (Task::Monitor, ocf::NOT_RUNNING)
        };
        let (id, key) = (format!("{}_last_0", self.rsc), op_key(&self.rsc, &task, 0));
        let transition = unplanned_transition_key(0, rc);
        let pending = Record::pending(&id, &key, &task, &transition);
        let times = Some(Times::at(self.migrated_s.saturating_sub(1)));
        let probe = Record { call_id: 0, rc, status: ExecStatus::Done, times, ..pending };
        let history = self.history(input);
        if self.is_abandoned { pending } else { probe }.write(input, history);
    }

    fn history(&self, input: &mut Document) -> NodeId {
        let mut list = self.state;
        for name in ["lrm", "lrm_resources"] {
            let found = input.node(list).child(name).map(NodeRef::id);
            list = found.unwrap_or_else(|| add(input, list, name, &[]));
        }
        let found = input.node(list).child_with_id("lrm_resource", &self.rsc);
        let agent: Vec<_> =
            self.agent.iter().map(|(name, value)| (*name, value.as_str())).collect();
        found.map(NodeRef::id).unwrap_or_else(|| add(input, list, "lrm_resource", &agent))
    }
}

/// Whether a deleted resource's history remains only because its node has no controller. The
/// target's history was then removed after its stop.
fn is_leftover(cib: NodeRef<'_>, source: History<'_>) -> bool {
    let resources = cib.child("configuration").and_then(|all| all.child("resources"));
    let is_source = |it: NodeRef<'_>| it.xml_id() == Some(clone_strip(source.id()));
    !source
        .node()
        .is_some_and(|node| node.is_member() && (node.is_remote() || node.has_controller()))
        && resources.is_some_and(|all| !all.descendants().any(is_source))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// The task of the entry that n2 gets, if the last action on n1 is `last`.
    fn assumed(option: &str, last: &str) -> Option<String> {
        assumed_with("<primitive id='vm'/>", option, last)
    }

    fn assumed_with(resources: &str, option: &str, last: &str) -> Option<String> {
        assumed_on("", resources, option, last)
    }

    fn assumed_on(target: &str, resources: &str, option: &str, last: &str) -> Option<String> {
        let entry = |task: &str, call: u32| {
            format!(
                "<lrm_rsc_op id='vm_{call}' operation='{task}' interval='0' call-id='{call}' \
                 rc-code='0' op-status='0' migrate_target='n2' last-rc-change='7'/>"
            )
        };
        let entries = entry("migrate_to", 5) + &entry(last, 6);
        let cib = format!(
            "<cib><configuration><nvpair name='{option}' value='false'/>\
             <resources>{resources}</resources></configuration><status>\
             <node_state uname='n1' in_ccm='true'><lrm><lrm_resources><lrm_resource id='vm'>\
             {entries}</lrm_resource></lrm_resources></lrm></node_state>\
             <node_state uname='n2' in_ccm='true' {target}/></status></cib>"
        );
        let mut cib = Document::parse(cib.as_bytes()).expect("XML");
        assume_reached(&mut cib);
        Some(nodes(cib.root()).nth(1)?.history("vm")?.last()?.task().to_string())
    }

    #[test]
    pub(crate) fn a_migration_reaches_a_target_without_a_history() {
        assert_eq!(assumed("enable-startup-probes", "migrate_to").as_deref(), Some("monitor"));
        assert_eq!(assumed("enable-startup-probes", "stop").as_deref(), Some("start"));
        assert_eq!(assumed("enable-startup-probes", "start"), None, "it is back on the source");
        assert_eq!(assumed("stonith-enabled", "migrate_to"), None, "a probe will find it");
    }

    /// [PLAN-22]
    #[test]
    fn a_claim_on_the_target_of_an_unfinished_migration_becomes_an_earlier_probe() {
        for (last, is_replaced) in [("migrate_to", true), ("stop", false)] {
            let cib = format!(
                "<cib><status><node_state uname='n1' in_ccm='true' crmd='online'><lrm><lrm_resources>\
                 <lrm_resource id='vm'><lrm_rsc_op id='a' operation='{last}' interval='0' call-id='5' \
                 rc-code='0' op-status='0' migrate_target='n2' last-rc-change='7'/></lrm_resource>\
                 </lrm_resources></lrm></node_state><node_state uname='n2' in_ccm='true' crmd='online'>\
                 <lrm><lrm_resources><lrm_resource id='vm'><lrm_rsc_op id='vm_last_0' \
                 operation='monitor' crm-debug-origin='claim' transition-key='0:-1:0:x' op-status='-1'/>\
                 </lrm_resource></lrm_resources></lrm></node_state></status></cib>"
            );
            let mut cib = Document::parse(cib.as_bytes()).expect("XML");
            continue_on_claimed(&mut cib);
            let entry = nodes(cib.root()).nth(1).and_then(|it| it.history("vm")?.last()).unwrap();
            assert_eq!(entry.rc() == Some(ocf::NOT_RUNNING), is_replaced, "{last}");
        }
    }

    #[test]
    fn nothing_is_assumed_on_a_target_that_is_idle_since_its_fencing() {
        let (idle, vm) = ("crmd='0' expected='down'", "<primitive id='vm'/>");
        assert_eq!(assumed_on(idle, vm, "enable-startup-probes", "stop"), None);
    }

    #[test]
    fn a_deleted_resource_is_not_assumed_again_because_of_an_offline_source() {
        assert_eq!(assumed_with("", "enable-startup-probes", "stop"), None);
    }
}
