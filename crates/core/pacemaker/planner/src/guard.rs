//! [PLAN-4] The guard: refuses a start or promotion beyond the allowed count, whatever the graph
//! says. It reads the history by itself, and shares no logic with the scheduler.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use cib_status::{Entry, History, NodeState, Selection, cluster_nodes, nodes};
use ha_xml::NodeRef;
use pcmk_types::key::clone_strip;
use pcmk_types::{Task, ocf};
use sansio::mutant;
use transition::{Action, ActionKind};

use crate::notable::Notable;
use crate::status::{connections, has_joined, is_running, may_be_active, may_be_promoted};

/// An instance that may be active.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The resource's ID in the history.
    pub rsc: String,
    /// The node's name.
    pub node: String,
    /// Whether the instance may be promoted.
    pub is_promoted: bool,
}

/// The instances that may be active, as a transition proceeds.
#[derive(Debug, Default)]
pub struct Guard {
    /// The instances, by the ID of their primitive without an instance number.
    holders: BTreeMap<String, Vec<Holder>>,
}

impl Guard {
    /// Finds the instances that may be active according to a scheduler input.
    pub(crate) fn read(input: NodeRef<'_>, notable: &Notable, has_fencing: bool) -> Self {
        let hosted = LazyCell::new(|| {
            let histories =
                cluster_nodes(input).filter(|it| has_joined(*it)).flat_map(|it| notable.on(it));
            BTreeSet::from_iter(histories.filter(|it| is_connected(*it)).map(History::id))
        });
        let ignores_failures = LazyCell::new(|| {
            configured_with(input, "on-fail", |it| it.eq_ignore_ascii_case("ignore"))
        });
        let needs_no_fencing = LazyCell::new(|| without_fencing(input));
        let migration_targets =
            crate::migrations::unfinished_targets(input, notable.histories(input));
        let mut guard = Self::default();
        for node in nodes(input) {
            let is_present = has_joined(node) || node.is_remote() && hosted.contains(node.id());
            let awaits_fencing = !is_present
                && has_fencing
                && is_configured(input, node)
                && !mutant::active("PLAN-4/weaken");
            let arrivals = migration_targets.iter().filter(|(target, _)| *target == node.name());
            let arrivals = arrivals.filter_map(|(_, rsc)| node.history(rsc));
            for history in notable.on(node).filter(|it| is_holder(*it)).chain(arrivals) {
                let has_failed = history.latest_failure().map(Entry::call_id)
                    == history.last_action().map(Entry::call_id);
                let is_ignored = has_failed && ignores_failures.contains(history.id());
                if !is_ignored
                    && (is_present || awaits_fencing && !needs_no_fencing.contains(history.id()))
                {
                    let (rsc, node) = (history.id().to_owned(), node.name().to_owned());
                    guard.add(Holder { rsc, node, is_promoted: may_be_promoted(history) });
                }
            }
        }
        guard
    }

    /// The instances on other nodes, if a start or promotion would exceed the number that the
    /// resource allows. `None` if the action may run.
    pub fn objection(&self, action: &Action) -> Option<Vec<Holder>> {
        let (rsc, node) =
            instance_of(action).filter(|_| action.header.kind == ActionKind::Resource)?;
        let number = |name| action.meta(name).and_then(|text| text.parse().ok());
        let is_promotion = action.header.operation == Task::Promote;
        let limit = match action.header.operation {
            Task::Promote => number("promoted_max").unwrap_or(1),
            // Each instance of a unique clone is a service of its own.
            Task::Start if rsc.contains(':') => 1,
            Task::Start => number("clone_max").unwrap_or(1),
            _ => return None,
        };
        let others = self.holders.get(clone_strip(rsc))?.iter().filter(|holder| {
            let competes = if is_promotion { holder.is_promoted } else { holder.rsc == rsc };
            competes && !holder.is(rsc, node)
        });
        let others: Vec<Holder> = others.cloned().collect();
        (others.len() >= limit.max(1) && !mutant::active("PLAN-4/remove")).then_some(others)
    }

    /// Counts the instance of a start or promotion that the DC has sent to its node.
    pub fn on_initiated(&mut self, action: &Action) {
        let task = &action.header.operation;
        let is_guarded = action.header.kind == ActionKind::Resource
            && matches!(task, Task::Start | Task::Promote)
            && action
                .resource
                .as_ref()
                .is_some_and(|it| !is_exempt(it.class.as_deref(), it.agent.as_deref()));
        if let Some((rsc, node)) = instance_of(action).filter(|_| is_guarded) {
            let is_promoted = *task == Task::Promote;
            self.add(Holder { rsc: rsc.to_owned(), node: node.to_owned(), is_promoted });
        }
    }

    /// Updates the holders after an action has returned its expected result: removes the instances
    /// that are now stopped, and marks those that are now unpromoted. Pseudo-actions are ignored,
    /// except the fencing of a guest node.
    pub fn on_success(&mut self, action: &Action) {
        let Some(node) = action.header.node.as_ref().map(|node| &*node.name) else { return };
        let task = &action.header.operation;
        if *task == Task::Stonith && action.meta("stonith_action") != Some("on") {
            self.holders.values_mut().for_each(|all| all.retain(|holder| holder.node != node));
        }
        let rsc = instance_of(action).filter(|_| action.header.kind == ActionKind::Resource);
        let Some((rsc, _)) = rsc else { return };
        let Some(holders) = self.holders.get_mut(clone_strip(rsc)) else { return };
        let probed = action.meta("op_target_rc").filter(|_| action.is_probe());
        if *task == Task::Stop || *task == Task::MigrateTo || probed == Some("7") {
            holders.retain(|holder| !holder.is(rsc, node));
        } else if *task == Task::Demote || action.is_probe() && probed != Some("8") {
            let own = holders.iter_mut().filter(|holder| holder.is(rsc, node));
            own.for_each(|holder| holder.is_promoted = false);
        }
    }

    /// Whether the instance of an action may be promoted on the action's node.
    pub fn may_be_promoted(&self, action: &Action) -> bool {
        instance_of(action).is_some_and(|(rsc, node)| {
            let mut holders = self.holders.get(clone_strip(rsc)).into_iter().flatten();
            holders.any(|holder| holder.is(rsc, node) && holder.is_promoted)
        })
    }

    pub(crate) fn has(&self, holder: &Holder) -> bool {
        self.holders.get(clone_strip(&holder.rsc)).is_some_and(|all| all.contains(holder))
    }

    fn add(&mut self, new: Holder) {
        let holders = self.holders.entry(clone_strip(&new.rsc).to_owned()).or_default();
        match holders.iter_mut().find(|holder| holder.is(&new.rsc, &new.node)) {
            Some(holder) => holder.is_promoted |= new.is_promoted,
            None => holders.push(new),
        }
    }
}

impl Holder {
    fn is(&self, rsc: &str, node: &str) -> bool {
        self.rsc == rsc && self.node.eq_ignore_ascii_case(node)
    }
}

/// The resource's ID in the history, and the node's name.
fn instance_of(action: &Action) -> Option<(&str, &str)> {
    Some((&action.resource.as_ref()?.id, &action.header.node.as_ref()?.name))
}

/// Whether an agent is a fence device or a remote connection, which leave nothing running on their
/// nodes.
fn is_exempt(class: Option<&str>, agent: Option<&str>) -> bool {
    class == Some("stonith") || agent == Some("remote")
}

/// Whether a connection has been started, and its monitor has not failed since.
fn is_connected(history: History<'_>) -> bool {
    let failure = history.last_failure().filter(|entry| entry.is_recurring());
    is_running(history)
        && failure.is_none_or(|it| it.call_id() < history.last_action().and_then(Entry::call_id))
}

/// Whether the guard counts a history as an instance that may be active.
fn is_holder(history: History<'_>) -> bool {
    let Some(last) = history.last_action().filter(|_| may_be_active(history)) else { return false };
    // If an unmanaged resource is stopped by hand, its history has no stop. The only evidence is a
    // later "not running" result.
    let has_ended = history.entries().any(|entry| {
        entry.rc() == Some(ocf::NOT_RUNNING)
            && last.call_id().is_some()
            && entry.call_id() > last.call_id()
    });
    let has_result = !last.is_pending() || last.task() != Task::Stop;
    has_result && !has_ended && !is_exempt(history.0.attr("class"), history.0.attr("type"))
}

/// Whether the node is still in the configuration. The scheduler ignores the state of a node that
/// has been removed.
fn is_configured(cib: NodeRef<'_>, node: NodeState<'_>) -> bool {
    if node.is_remote() {
        return connections(cib).any(|id| id == node.id());
    }
    let list = cib.child("configuration").and_then(|all| all.child("nodes"));
    let entry = list.and_then(|list| list.child_with_id("node", node.id()));
    entry.is_some_and(|entry| entry.attr("uname") == Some(node.name()))
}

/// The primitives that may be configured to start without a fencing.
pub(crate) fn without_fencing(cib: NodeRef<'_>) -> Selection {
    configured_with(cib, "requires", |it| !it.ends_with("fencing"))
}

/// The primitives for which `option` may have a value that `selects` accepts. Rules are not
/// evaluated and references are not resolved, so the result may include too many.
fn configured_with(cib: NodeRef<'_>, option: &str, selects: fn(&str) -> bool) -> Selection {
    let has = |scope: NodeRef<'_>| {
        scope.descendants().any(|element| {
            let pair = element.attr("value").filter(|_| element.attr("name") == Some(option));
            element.attr(option).or(pair).is_some_and(selects)
        })
    };
    let mut ids = BTreeSet::new();
    let sections = cib.child("configuration").into_iter().flat_map(NodeRef::elements);
    for section in sections.filter(|section| has(*section)) {
        for top in section.elements() {
            let tree = || std::iter::once(top).chain(top.descendants());
            let inherits = |it: NodeRef<'_>| it.attr("id-ref").or(it.attr("template")).is_some();
            if !section.is("resources") {
                return Selection::AllExcept(BTreeSet::new());
            } else if has(top) || tree().any(inherits) {
                let primitives = tree().filter(|element| element.is("primitive"));
                ids.extend(primitives.filter_map(NodeRef::xml_id).map(str::to_owned));
            }
        }
    }
    Selection::Only(ids)
}

#[cfg(test)]
pub(crate) mod tests {
    use ha_xml::Document;
    use transition::Graph;

    use super::*;

    const JOINED: &str = "in_ccm='5' crmd='5' join='member'";
    const LOST: &str = "in_ccm='0' crmd='0' join='down'";

    fn guard(state: &str, last: &str, meta: &str, has_fencing: bool) -> Guard {
        let failure = format!("<lrm_rsc_op id='db_last_failure_0' call-id='3' {last}/>");
        let failure = if last.contains("rc-code='1'") { &*failure } else { "" };
        let cib = format!(
            "<cib><configuration><nodes><node id='2' uname='n2'/></nodes><resources><primitive \
             id='db'>{meta}</primitive></resources></configuration><status><node_state id='2' \
             uname='n2' {state}><lrm><lrm_resources><lrm_resource id='db'><lrm_rsc_op \
             id='db_last_0' interval='0' call-id='3' {last}/>{failure}</lrm_resource></lrm_resources></lrm>\
             </node_state></status></cib>"
        );
        let cib = Document::parse(cib.as_bytes()).unwrap();
        Guard::read(cib.root(), &Notable::of(&cib), has_fencing)
    }

    fn action(element: &str, task: &str, node: &str, meta: &str) -> Action {
        let graph = format!(
            "<transition_graph transition_id='1' cluster-delay='1s'><synapse id='0'><action_set>\
             <{element} id='1' operation='{task}' on_node='{node}' on_node_uuid='{node}'>\
             <primitive id='db'/><attributes {meta}/></{element}></action_set></synapse>\
             </transition_graph>"
        );
        let graph = Graph::read(Document::parse(graph.as_bytes()).unwrap().root()).unwrap();
        graph.synapses[0].actions[0].clone()
    }

    #[test]
    pub(crate) fn a_start_needs_a_vacancy() {
        let on = |task, node| action("rsc_op", task, node, "");
        let mut guard = guard(JOINED, "operation='promote' rc-code='0'", "", false);
        assert_eq!(guard.objection(&on("start", "n1")).unwrap()[0].node, "n2");
        assert_eq!(guard.objection(&on("start", "n2")), None, "a repeated start");
        assert_eq!(
            guard.objection(&action("rsc_op", "start", "n1", "CRM_meta_clone_max='2'")),
            None
        );
        assert!(guard.objection(&on("promote", "n1")).is_some());
        guard.on_success(&on("demote", "n2"));
        assert_eq!(guard.objection(&on("promote", "n1")), None);
        guard.on_success(&on("stop", "n2"));
        assert_eq!(guard.objection(&on("start", "n1")), None);
        guard.on_initiated(&on("start", "n1"));
        assert!(guard.objection(&on("start", "n3")).is_some());
    }

    #[test]
    pub(crate) fn a_lost_node_holds_its_resources_until_it_is_fenced() {
        let (started, start) =
            ("operation='start' rc-code='0'", action("rsc_op", "start", "n1", ""));
        let mut lost = guard(LOST, started, "", true);
        lost.on_success(&action("pseudo_event", "stop", "n2", ""));
        assert!(lost.objection(&start).is_some());
        lost.on_success(&action("crm_event", "stonith", "n2", ""));
        assert_eq!(lost.objection(&start), None);
        assert_eq!(guard(LOST, started, "", false).objection(&start), None);
        let quorum = "<nvpair name='requires' value='quorum'/>";
        assert_eq!(guard(LOST, started, quorum, true).objection(&start), None);
    }

    #[test]
    fn a_lost_result_holds_the_resource_until_a_later_transition_has_stopped_it() {
        for (transition, holds) in [(1, true), (3, false)] {
            let entries = format!(
                "operation='stop' rc-code='0' transition-key='1:{transition}:0:dc'/><lrm_rsc_op \
                 id='db_last_failure_0' operation='start' interval='0' call-id='-1' rc-code='198' \
                 op-status='2' transition-key='1:2:0:dc'"
            );
            let start = action("rsc_op", "start", "n1", "");
            assert_eq!(guard(JOINED, &entries, "", true).objection(&start).is_some(), holds);
        }
    }

    #[test]
    fn a_failed_stop_holds_the_resource_unless_it_is_ignored() {
        let (failed, start) = ("operation='stop' rc-code='1'", action("rsc_op", "start", "n1", ""));
        assert!(guard(JOINED, failed, "", false).objection(&start).is_some());
        assert_eq!(guard(JOINED, failed, "<op on-fail='ignore'/>", false).objection(&start), None);
    }
}
