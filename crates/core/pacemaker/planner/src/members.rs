//! [PLAN-1] Cluster members whose controllers have not joined the DC, so that they cannot be probed.

use std::collections::BTreeSet;

use cib_status::{
    Held, History, Hold, NodeState, Selection, Subject, Verdict, cluster_nodes, histories, nodes,
};
use ha_xml::NodeRef;
use pcmk_types::key::clone_strip;
use sansio::mutant;

use crate::guests::containers;
use crate::reach::Constraints;
use crate::status::{is_failed_probe, may_be_active, may_be_promoted, runs_on_a_member};

/// The holds and the idle nodes that result from such members.
pub(crate) fn verdict(cib: NodeRef<'_>, constraints: &Constraints<'_>) -> Verdict {
    let mut verdict = Verdict::default();
    for node in unjoined(cib).filter(|_| !mutant::active("PLAN-1/remove")) {
        let name = node.name();
        let hold = |held, resources| Hold::for_unknown_member(held, resources, node);
        // Resources keep running when Pacemaker is stopped in maintenance mode.
        let promoted = ids(node.histories().filter(|history| may_be_promoted(*history)));
        if !promoted.is_empty() {
            let state = match node.has_controller() {
                true => "which has not joined the DC",
                false => "where Pacemaker is not running",
            };
            let reason = format!("it was last known to be promoted on {name}, {state}");
            verdict.holds.push(Hold { reason, ..hold(Held::Promotion, Selection::Only(promoted)) });
        }
        if is_idle(node) {
            verdict.idle_nodes.insert(name.to_owned());
        } else if is_unknown(node) {
            let kept_off = constraints.kept_off(name);
            let doubtful = &only_failed_probes(cib) - &kept_off;
            if !doubtful.is_empty() {
                verdict.holds.push(hold(Held::Start, Selection::Only(doubtful)));
            }
            verdict.holds.extend(guest_holds(cib, node, &kept_off));
            verdict.holds.push(hold(Held::Promotion, Selection::AllExcept(kept_off)));
        }
    }
    verdict
}

/// A guest whose container seems stopped would count as fenced without any action.
fn guest_holds(cib: NodeRef<'_>, member: NodeState<'_>, kept_off: &BTreeSet<String>) -> Vec<Hold> {
    let mut guests = containers(cib);
    guests.retain(|guest, container| {
        let state = nodes(cib).find(|node| node.id() == guest);
        state.is_some_and(|node| node.histories().any(may_be_active))
            && !kept_off.contains(container)
            && !histories(cib).any(|it| it.id() == container && may_be_active(it))
    });
    let hold = Hold::for_unknown_member(Held::Fencing, Selection::Only(BTreeSet::new()), member);
    guests.into_keys().map(|node| Hold { subject: Subject::Node(node), ..hold.clone() }).collect()
}

/// A member for whose probes the scheduler waits before it starts any resource.
pub(crate) fn unprobed(cib: NodeRef<'_>) -> Option<&str> {
    let mut waiting = unjoined(cib).filter(|node| !is_idle(*node));
    waiting.find(|node| node.histories().next().is_none()).map(NodeState::name)
}

/// The members whose controller is not running or has not joined the DC.
fn unjoined(cib: NodeRef<'_>) -> impl Iterator<Item = NodeState<'_>> {
    let members = cluster_nodes(cib).filter(|node| node.is_member());
    members.filter(|node| !node.has_controller() || node.join() == Some("down"))
}

/// [PLAN-3] Whether a member has had no controller since it was fenced, shut down cleanly or booted.
pub(crate) fn is_idle(node: NodeState<'_>) -> bool {
    let is_down = node.expected() == Some("down") || mutant::active("PLAN-1/weaken");
    is_down && !node.has_controller()
}

/// Whether no DC has had a member's history. A member that was expected to run and has lost its
/// controller is fenced instead, and the graph waits for that.
fn is_unknown(node: NodeState<'_>) -> bool {
    let stays = node.expected().is_none_or(|expected| node.has_controller() && expected != "down");
    stays && !node.has_history()
}

/// The resources that seem active only because a probe failed. The scheduler recovers them without
/// waiting for a member that it cannot probe.
fn only_failed_probes(cib: NodeRef<'_>) -> BTreeSet<String> {
    let failed = histories(cib).filter(|history| history.last().is_some_and(is_failed_probe));
    ids(failed.filter(|history| !runs_on_a_member(cib, history.id())))
}

/// The resource IDs of these histories, without instance numbers.
pub(crate) fn ids<'a>(histories: impl Iterator<Item = History<'a>>) -> BTreeSet<String> {
    histories.map(|history| clone_strip(history.id()).to_owned()).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use ha_xml::Document;

    use crate::Doubts;

    /// What is held of `db`, which has failed its probe on n1, given the state of n2.
    fn held(state: &str, constraint: &str) -> String {
        let cib = format!(
            "<cib><configuration><nodes><node id='2' uname='n2'/></nodes><resources><primitive \
             id='db' class='lsb' type='db'/></resources><constraints>{constraint}</constraints>\
             </configuration><status><node_state in_ccm='5' crmd='5' join='member'><lrm>\
             <lrm_resources><lrm_resource id='db'><lrm_rsc_op id='db_last_0' operation='monitor' \
             interval='0' rc-code='1'/></lrm_resource></lrm_resources></lrm></node_state>\
             <node_state uname='n2' in_ccm='5' join='down' {state}</node_state></status></cib>"
        );
        let doubts = Doubts::of(&Document::parse(cib.as_bytes()).unwrap());
        let is_held =
            |task: &&str| doubts.holds().iter().any(|hold| hold.covers(&(*task).into(), "db"));
        let idle = doubts.verdict().idle_nodes.first().map(|_| "idle");
        Vec::from_iter(["start", "promote"].into_iter().filter(is_held).chain(idle)).join(" ")
    }

    #[test]
    pub(crate) fn a_member_without_a_controller_holds_only_what_it_may_run() {
        let ban = |more| format!("<rsc_location rsc='db' node='n2' score='-INFINITY' {more}/>");
        let promoted = "expected='down'><lrm><lrm_resources><lrm_resource id='db'><lrm_rsc_op \
             id='db_last_0' operation='promote' rc-code='0'/></lrm_resource></lrm_resources></lrm>";
        assert_eq!(held("crmd='0'>", ""), "start promote");
        assert_eq!(held("crmd='0' expected='down'>", ""), "idle", "it was fenced");
        assert_eq!(held("crmd='5' expected='banned'>", ""), "start promote");
        assert_eq!(held(promoted, ""), "promote idle", "it left in maintenance mode");
        assert_eq!(held("crmd='0'>", &ban("id='a'")), "start promote", "the ban may be new");
        assert_eq!(held("crmd='0'>", &ban("id='a' resource-discovery='never'")), "");
    }
}
