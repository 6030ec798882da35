//! Reads what a node's CIB claims about the cluster.

use based::Based;
use ha_xml::NodeRef;
use pcmk_types::ocf;
use sansio::observe::Node;

use crate::World;
use crate::stacks::whole::generated::config::{Role, Verb};
use crate::stacks::whole::generated::replica::remote_name;
use crate::stacks::whole::generated::xml::VERSION_PROPERTY;
use crate::stacks::whole::remotes::is_remote;

#[derive(Clone, Copy)]
pub(in crate::stacks::whole::generated) struct Status<'a>(
    pub(in crate::stacks::whole::generated) NodeRef<'a>,
);

fn number(entry: NodeRef<'_>, name: &str) -> i32 {
    entry.attr(name).and_then(|it| it.parse().ok()).unwrap_or(-1)
}

fn elements<'a>(
    start: Option<NodeRef<'a>>,
    path: &[&str],
) -> impl Iterator<Item = NodeRef<'a>> + use<'a> {
    let parent = start.and_then(|start| path.iter().try_fold(start, |at, name| at.child(name)));
    parent.into_iter().flat_map(NodeRef::elements)
}

/// The role that a history entry shows, or `None` for a failure or a pending action.
fn role_after(entry: NodeRef<'_>) -> Option<Role> {
    let verb = Verb::parse(entry.attr("operation")?).filter(|_| number(entry, "op-status") == 0)?;
    match (verb, number(entry, "rc-code")) {
        (Verb::Stop | Verb::MigrateTo, ocf::OK) | (Verb::Monitor, ocf::NOT_RUNNING) => {
            Some(Role::Stopped)
        }
        (Verb::Promote, ocf::OK) | (Verb::Monitor, ocf::PROMOTED | ocf::DEGRADED_PROMOTED) => {
            Some(Role::Promoted)
        }
        (_, ocf::OK | ocf::DEGRADED) => Some(Role::Started),
        _ => None,
    }
}

fn is_failure(entry: NodeRef<'_>) -> bool {
    let is_unexpected = entry.xml_id().is_some_and(|id| id.ends_with("_last_failure_0"));
    let has_failed = role_after(entry).is_none() && number(entry, "op-status") != -1;
    has_failed || is_unexpected && number(entry, "interval") > 0
}

/// The entry that shows a resource's current state. A monitor's call ID shows only when it was
/// started, so its failure is later than the unchanged success of a monitor that was started after it.
fn latest_result(history: NodeRef<'_>) -> Option<NodeRef<'_>> {
    let changed_s = |it: NodeRef<'_>| number(it, "last-rc-change");
    let order = |it: &NodeRef<'_>| (number(*it, "call-id"), changed_s(*it), is_failure(*it));
    let latest = history.elements().max_by_key(order)?;
    let recurs = |it: NodeRef<'_>| number(it, "interval") > 0;
    let is_current = |failure: &NodeRef<'_>| {
        let is_sibling = |it: &NodeRef<'_>| {
            recurs(*it) && it.attr("operation_key") != failure.attr("operation_key")
        };
        let mut later = history.elements().filter(|it| order(it) > order(failure));
        later.all(|it| is_sibling(&it) && changed_s(it) < changed_s(*failure))
    };
    let mut failures = history.elements().filter(|it| recurs(*it) && is_failure(*it));
    Some(failures.find(is_current).unwrap_or(latest))
}

impl<'a> Status<'a> {
    pub(in crate::stacks::whole::generated) fn on(world: &'a World, node: Node) -> Option<Self> {
        Some(Self(world.core::<Based>(node)?.cib().document().root()))
    }

    pub(in crate::stacks::whole::generated) fn root(self) -> NodeRef<'a> {
        self.0
    }

    pub(in crate::stacks::whole::generated) fn properties(
        self,
    ) -> impl Iterator<Item = NodeRef<'a>> {
        elements(Some(self.0), &["configuration", "crm_config", "cluster_property_set"])
    }

    /// The index of the CIB's configuration in `Truth::versions`.
    pub(in crate::stacks::whole::generated) fn version(self) -> usize {
        let pair = self.properties().find(|it| it.attr("name") == Some(VERSION_PROPERTY));
        pair.and_then(|it| it.attr("value")?.parse().ok()).unwrap_or(0)
    }

    pub(in crate::stacks::whole::generated) fn has_ticket(self) -> bool {
        elements(Some(self.0), &["status", "tickets"]).any(|it| it.attr("granted") == Some("true"))
    }

    fn node_state(self, node: Node) -> Option<NodeRef<'a>> {
        let id = if is_remote(node) { remote_name(node) } else { node.0.to_string() };
        self.0.child("status")?.child_with_id("node_state", &id)
    }

    pub(in crate::stacks::whole::generated) fn is_online(self, node: Node) -> bool {
        self.node_state(node).is_some_and(|state| {
            let is_set = |name| !matches!(state.attr(name), None | Some("false" | "0" | "offline"));
            let has_joined = is_set("crmd") && state.attr("join") == Some("member");
            is_set("in_ccm") && if is_remote(node) { self.may_have_host(node) } else { has_joined }
        })
    }

    /// The tools show a remote node as offline while its connection is stopped on every node.
    fn may_have_host(self, remote: Node) -> bool {
        let ids = elements(Some(self.0), &["status"]).filter_map(|it| it.xml_id()?.parse().ok());
        ids.map(Node).any(|host| self.role(host, &remote_name(remote)) != Some(Role::Stopped))
    }

    fn attributes(self, node: Node) -> impl Iterator<Item = (&'a str, &'a str)> {
        let pairs =
            elements(self.node_state(node), &["transient_attributes", "instance_attributes"]);
        pairs.filter_map(|it| it.attr("name").zip(it.attr("value")))
    }

    pub(in crate::stacks::whole::generated) fn attribute(
        self,
        node: Node,
        name: &str,
    ) -> Option<&'a str> {
        self.attributes(node).find(|(other, _)| *other == name).map(|(_, value)| value)
    }

    pub(in crate::stacks::whole::generated) fn all_histories(
        self,
        node: Node,
    ) -> impl Iterator<Item = NodeRef<'a>> {
        elements(self.node_state(node), &["lrm", "lrm_resources"])
    }

    /// The `lrm_resource` of each instance of a primitive.
    pub(in crate::stacks::whole::generated) fn histories(
        self,
        node: Node,
        rsc: &str,
    ) -> impl Iterator<Item = NodeRef<'a>> {
        self.all_histories(node)
            .filter(move |it| it.xml_id().and_then(|id| id.split(':').next()) == Some(rsc))
    }

    /// The highest role of a primitive on a node, or `None` if its last action has failed.
    pub(in crate::stacks::whole::generated) fn role(self, node: Node, rsc: &str) -> Option<Role> {
        self.histories(node, rsc).try_fold(Role::Stopped, |highest, history| {
            let role = latest_result(history).map_or(Some(Role::Stopped), role_after);
            Some(highest.max(role?))
        })
    }

    pub(super) fn pending_action(self, node: Node, rsc: &str) -> Option<&'a str> {
        let mut entries = self.histories(node, rsc).flat_map(NodeRef::elements);
        entries
            .find(|it| number(*it, "op-status") == -1 && number(*it, "interval") == 0)?
            .attr("operation")
    }

    /// The sum of the fail counts of a primitive's recurring monitors on a node.
    pub(in crate::stacks::whole::generated) fn monitor_fail_count(
        self,
        node: Node,
        rsc: &str,
    ) -> u32 {
        let counts = self.attributes(node).filter_map(|(name, value)| {
            let (id, operation) = name.strip_prefix("fail-count-")?.split_once('#')?;
            let is_recurring = operation.starts_with("monitor_") && operation != "monitor_0";
            (is_recurring && id.split(':').next() == Some(rsc))
                .then(|| value.parse::<u32>().ok())?
        });
        counts.sum()
    }

    /// The history IDs of the resources with a failed action or a fail count on a node.
    pub(in crate::stacks::whole::generated) fn failed(
        self,
        node: Node,
    ) -> impl Iterator<Item = &'a str> {
        let failed = self.all_histories(node).filter(|it| it.elements().any(is_failure));
        let counted = self
            .attributes(node)
            .filter_map(|(name, _)| name.strip_prefix("fail-count-")?.split('#').next());
        let ids: std::collections::BTreeSet<_> =
            failed.filter_map(NodeRef::xml_id).chain(counted).collect();
        ids.into_iter()
    }
}
