//! Node states in the CIB that contradict what the DC has observed.

use ha_xml::{Document, NodeRef};
use sansio::mutant;

use super::DcView;
use super::status::{cluster_node_states, is_lost, is_member, states};
use crate::nodes::status::{Fields, node_state, unseen_state};
use crate::nodes::{Expected, JoinPhase, Nodes};
use crate::options::Options;

/// Corrected states for absent nodes that the CIB shows as present, or as safely down.
pub(super) fn absent_nodes(view: DcView<'_>, options: &Options, cib: NodeRef<'_>) -> Vec<Document> {
    let absent = cluster_node_states(cib).filter(|state| {
        is_unseen(view.nodes, *state) || (options.fences_unseen && is_unknown(*state))
    });
    let corrected = absent.filter_map(|state| {
        // A member without an expected state may have been about to join.
        let is_trusted = !options.fences_unseen && state.attr("expected").is_some();
        let must_fence = !is_trusted && !mutant::active("CTRL-41/weaken");
        let expected = must_fence.then_some(Expected::Member);
        Some(unseen_state(view.fsm, state.xml_id()?, state.attr("uname")?, expected))
    });
    corrected.chain(unconfirmed_down(view, options, cib)).collect()
}

/// Corrected states for joined members that the CIB expects down, because a late update of the
/// previous DC says so. The scheduler would neither use such a node nor fence it.
pub(super) fn rejoined_members(view: DcView<'_>, cib: NodeRef<'_>) -> Vec<Document> {
    let expected_down = states(cib).filter(|state| {
        state.attr("join") == Some("member") && state.attr("expected") == Some("down")
    });
    let joined = expected_down.filter_map(node_id).filter(|node| {
        let record = view.nodes.roster().get(*node);
        record.join == JoinPhase::Confirmed && record.expected == Some(Expected::Member)
    });
    joined.filter_map(|node| node_state(view.nodes, view.fsm, node, Fields::ALL)).collect()
}

/// [CTRL-41] A node that became DC alone may have a CIB that lists members it has never seen.
fn is_unseen(nodes: &Nodes, state: NodeRef<'_>) -> bool {
    let is_unseen = node_id(state).is_some_and(|node| !nodes.has_seen(node));
    is_member(state) && is_unseen && !mutant::active("CTRL-41/remove")
}

/// [CTRL-42] Whether a node was lost before any DC had its history. That is as unsafe as a node
/// that was never seen, which `startup-fencing` covers.
fn is_unknown(state: NodeRef<'_>) -> bool {
    let is_known = state.attr("expected").is_some() || state.child("lrm").is_some();
    let is_trusted = mutant::active("CTRL-42/weaken") && state.attr("join") == Some("down");
    let has_left = state.attr("in_ccm").is_some() && !is_member(state);
    has_left && !is_known && !is_trusted && !mutant::active("CTRL-42/remove")
}

/// [CTRL-53] The states, marked for fencing, of nodes that only an inherited CIB shows as down.
///
/// Such a node may have started again behind the split, with a CIB that shows this node as
/// down. Each would fence the other's companions and then start the same resources.
fn unconfirmed_down(view: DcView<'_>, options: &Options, cib: NodeRef<'_>) -> Vec<Document> {
    let acts_without_quorum = options.ignores_quorum && !view.nodes.is_quorate();
    // Nodes that all left cleanly are no sign of a split.
    let is_split = cluster_node_states(cib).any(is_lost);
    if !(acts_without_quorum && is_split && options.fences_unseen)
        || mutant::active("CTRL-53/remove")
    {
        return Vec::new();
    }
    let down = cluster_node_states(cib).filter(|state| {
        let is_trusted = mutant::active("CTRL-53/weaken") && state.attr("join") == Some("down");
        !is_member(*state) && state.attr("expected") == Some("down") && !is_trusted
    });
    let unconfirmed = down.filter_map(|state| {
        let (id, name) = (state.xml_id()?, state.attr("uname")?);
        let is_confirmed = has_observed(view.nodes, node_id(state)?);
        (!is_confirmed).then(|| unseen_state(view.fsm, id, name, Some(Expected::Member)))
    });
    unconfirmed.collect()
}

/// Whether this controller has seen the node as a member, or was notified of its fencing.
fn has_observed(nodes: &Nodes, node: u32) -> bool {
    nodes.has_seen(node) || nodes.roster().get(node).expected == Some(Expected::Down)
}

fn node_id(state: NodeRef<'_>) -> Option<u32> {
    state.xml_id()?.parse().ok()
}
