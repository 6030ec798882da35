//! Queries of the CIB's status section.

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use sansio::mutant;

use crate::xml::number;

/// The children of `<status>`.
pub(super) fn states(cib: NodeRef<'_>) -> impl Iterator<Item = NodeRef<'_>> {
    cib.child("status").into_iter().flat_map(NodeRef::elements)
}

/// The `<node_state>` of every node that is not a remote node.
pub(super) fn cluster_node_states(cib: NodeRef<'_>) -> impl Iterator<Item = NodeRef<'_>> {
    states(cib).filter(|state| state.is("node_state") && !is_remote(*state))
}

pub(super) fn is_remote(state: NodeRef<'_>) -> bool {
    state.attr("remote_node").is_some_and(is_true)
}

/// Whether a `<primitive>` or an `<lrm_resource>` is the connection to a remote node.
pub(super) fn is_connection(resource: NodeRef<'_>) -> bool {
    resource.attr("type") == Some("remote") && resource.attr("provider") == Some("pacemaker")
}

/// The IDs of the configured `ocf:pacemaker:remote` resources.
pub(super) fn connections(cib: NodeRef<'_>) -> impl Iterator<Item = &str> {
    let resources = cib.child("configuration").and_then(|all| all.child("resources"));
    let all = resources.into_iter().flat_map(NodeRef::descendants);
    all.filter(|node| is_connection(*node)).filter_map(NodeRef::xml_id)
}

/// The node that the action of a history entry ran on. For a remote node, `on_node` names the
/// host of its connection.
pub(super) fn node_of(entry: NodeRef<'_>) -> Option<&str> {
    let remote = entry.ancestors().find(|state| state.is("node_state") && is_remote(*state));
    remote.map_or_else(|| entry.attr("on_node"), |state| state.attr("uname"))
}

/// Every `<lrm_resource>` of every node.
pub(super) fn resources(input: &Document) -> impl Iterator<Item = NodeRef<'_>> {
    states(input.root()).flat_map(resources_of)
}

pub(super) fn resources_of(state: NodeRef<'_>) -> impl Iterator<Item = NodeRef<'_>> {
    let list = state.child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
    list.into_iter().flat_map(NodeRef::elements)
}

/// The history entry of a resource whose ID ends with `suffix`.
pub(super) fn entry<'a>(resource: NodeRef<'a>, suffix: &str) -> Option<NodeRef<'a>> {
    resource.elements().find(|entry| entry.xml_id().is_some_and(|id| id.ends_with(suffix)))
}

/// `in_ccm` is a boolean or a timestamp, depending on the feature set.
pub(super) fn is_member(state: NodeRef<'_>) -> bool {
    state.attr("in_ccm").is_some_and(|since| since != "false" && since != "0")
}

pub(super) fn has_controller(state: NodeRef<'_>) -> bool {
    state.attr("crmd").is_some_and(|since| since != "offline" && since != "0")
}

/// Whether a node has left the membership without a clean shutdown, and is not fenced yet.
/// A remote node's state does not tell, but its host records the actions that fail with it.
pub(super) fn is_lost(state: NodeRef<'_>) -> bool {
    let is_present = is_member(state) || is_remote(state) || mutant::active("CTRL-44/remove");
    !is_present && state.attr("in_ccm").is_some() && state.attr("expected") != Some("down")
}

/// Whether a resource's entries were erased for a probe that has no result yet.
pub(super) fn is_unprobed(resource: NodeRef<'_>) -> bool {
    resource.elements().all(|entry| {
        entry.attr("operation") == Some("monitor")
            && entry.attr("interval") == Some("0")
            && entry.attr("rc-code") == Some("193")
    })
}

pub(super) fn is_failed_probe(entry: NodeRef<'_>) -> bool {
    let is_probe =
        entry.attr("operation") == Some("monitor") && entry.attr("interval") == Some("0");
    // The scheduler takes 2 and 5 for "not running", and starts nothing after 6.
    let is_failure = !matches!(
        entry.attr("rc-code"),
        Some("0" | "2" | "5" | "6" | "7" | "8" | "9" | "190" | "191" | "193")
    );
    let is_missed = mutant::active("CTRL-45/weaken") && entry.attr("rc-code") != Some("1");
    is_probe && is_failure && !is_missed && !mutant::active("CTRL-45/remove")
}

/// Whether a resource's latest action on some member has left it running.
pub(super) fn runs_on_a_member(cib: NodeRef<'_>, name: &str) -> bool {
    let known = states(cib).filter(|state| is_member(*state)).flat_map(resources_of);
    known.filter(|resource| resource.xml_id() == Some(name)).any(is_running)
}

/// The resources whose latest action on one of these nodes has left them running.
pub(super) fn running_on<'a>(
    states: impl Iterator<Item = NodeRef<'a>>,
) -> impl Iterator<Item = &'a str> {
    states.flat_map(resources_of).filter(|known| is_running(*known)).filter_map(NodeRef::xml_id)
}

/// The latest entry that is not recurring. One without a call ID is pending or lost, and counts as
/// the latest.
pub(super) fn last_action(resource: NodeRef<'_>) -> Option<NodeRef<'_>> {
    let actions = resource.elements().filter(|entry| entry.attr("interval") == Some("0"));
    actions.max_by_key(|entry| number(*entry, "call-id").unwrap_or(u32::MAX))
}

fn is_running(resource: NodeRef<'_>) -> bool {
    last_action(resource).is_some_and(|entry| {
        !matches!(entry.attr("operation"), Some("stop" | "migrate_to"))
            && matches!(entry.attr("rc-code"), Some("0" | "8"))
    })
}
