//! Actions that must wait while a member has no controller that has joined the DC, or while a
//! remote node has no host.

use std::collections::{BTreeMap, BTreeSet};

use ha_xml::NodeRef;
use sansio::mutant;

use super::status::{
    cluster_node_states, connections, entry, has_controller, is_failed_probe, is_member, is_remote,
    is_unprobed, resources_of, running_on, runs_on_a_member, states,
};
use super::{guests, placeholders};

/// [CTRL-37] [CTRL-54] The promotions and starts that a transition must not initiate.
#[derive(Debug, Default)]
pub(crate) struct Holds {
    /// No DC has ever had the history of some member, so any resource may run there.
    has_unknown_member: bool,
    /// The clones that were last known to be promoted on such a member. Resources keep running
    /// when Pacemaker is stopped in maintenance mode.
    promoted: BTreeSet<String>,
    /// The names of those members.
    nodes: Vec<String>,
    /// A member that cannot be probed yet. The scheduler starts no connection until it is.
    pending_member: Option<String>,
    /// Resources that seem active only because a probe failed, while a member is unknown.
    doubtful: BTreeSet<String>,
    /// Resources and clones that may run on a disconnected remote node, with its name.
    unprobed: BTreeMap<String, String>,
    /// The remote nodes that have lost their hosts, each with the resources that it can run, or
    /// with `None` if it has no history.
    hostless: BTreeMap<String, Option<BTreeSet<String>>>,
    /// The IDs of the resources that run on nodes with a working controller, if any is hostless.
    supervised: BTreeSet<String>,
    /// The remote nodes that another partition without quorum may be managing.
    contested: BTreeSet<String>,
    /// For each guest node, the resource that contains it.
    containers: BTreeMap<String, String>,
    /// For connected remote nodes, the unprobed resources that may be exempt from probes.
    placeholders: BTreeMap<String, BTreeSet<String>>,
}

impl Holds {
    pub(super) fn read(cib: NodeRef<'_>) -> Self {
        let mut found = Self { containers: guests::containers(cib), ..Self::default() };
        found.read_remotes(cib);
        for state in cluster_node_states(cib).filter(|state| is_unattended(*state)) {
            let expected = state.attr("expected");
            // An expected node that lost its controller is fenced, and the graph waits for that.
            let stays = expected.is_none() || (has_controller(state) && expected != Some("down"));
            let is_unknown = stays && state.child("lrm").is_none();
            if resources_of(state).next().is_none() {
                found.pending_member = state.attr("uname").map(str::to_owned);
            }
            let promoted = resources_of(state).filter(|resource| is_promoted(*resource));
            let ids: Vec<String> = promoted.filter_map(NodeRef::xml_id).map(clone_of).collect();
            if is_unknown || !ids.is_empty() {
                found.nodes.extend(state.attr("uname").map(str::to_owned));
            }
            found.has_unknown_member |= is_unknown;
            found.promoted.extend(ids);
        }
        if found.has_unknown_member {
            found.doubtful = only_failed_probes(cib);
        }
        found
    }

    /// [REM-8] Finds the remote nodes that have lost their hosts. The scheduler takes one without
    /// history entries for offline and empty, and neither probes nor fences it.
    fn read_remotes(&mut self, cib: NodeRef<'_>) {
        let may_run = |state: &NodeRef<'_>| {
            is_member(*state) || was_stopped_unprobed(*state) || has_failed_reconnect(cib, *state)
        };
        let mut remotes = states(cib).filter(|state| is_remote(*state)).filter(may_run).peekable();
        if remotes.peek().is_none() {
            return;
        }
        let is_host = |state: &NodeRef<'_>| {
            is_member(*state) && (has_controller(*state) || mutant::active("REM-8/weaken"))
        };
        let mut running: BTreeSet<&str> =
            running_on(cluster_node_states(cib).filter(is_host)).collect();
        let (hosted, hostless): (Vec<_>, Vec<_>) =
            remotes.partition(|state| state.xml_id().is_some_and(|node| running.contains(node)));
        self.placeholders = placeholders::find(cib, &hosted);
        if hostless.is_empty() {
            return;
        }
        running.extend(running_on(hosted.into_iter()));
        self.supervised = running.into_iter().map(str::to_owned).collect();
        let connections: BTreeSet<&str> = connections(cib).collect();
        for state in hostless {
            let node = state.xml_id().unwrap_or_default();
            let names = |wanted: fn(&NodeRef<'_>) -> bool| {
                resources_of(state).filter(wanted).filter_map(NodeRef::xml_id).map(clone_of)
            };
            // A guest ends with its container, so REM-9's wait for the reconnect is enough.
            let is_unknown = is_member(state) || was_stopped_unprobed(state);
            if is_unknown && connections.contains(node) && !mutant::active("REM-8/remove") {
                let unprobed = names(|resource| is_unprobed(*resource));
                self.unprobed.extend(unprobed.map(|name| (name, node.to_owned())));
            }
            let can_run = resources_of(state).next().map(|_| names(|r| is_installed(*r)).collect());
            self.hostless.insert(node.to_owned(), can_run);
        }
    }

    /// [REM-27] Treats remote nodes that were never seen like those that have lost their hosts.
    pub(super) fn add_unseen(&mut self, cib: NodeRef<'_>, nodes: BTreeSet<String>) {
        if nodes.is_empty() {
            return;
        }
        let running: BTreeSet<&str> =
            running_on(states(cib).filter(|state| is_member(*state))).collect();
        for node in nodes.into_iter().filter(|node| !running.contains(node.as_str())) {
            self.hostless.entry(node).or_insert(None);
        }
        if self.supervised.is_empty() {
            self.supervised = running.into_iter().map(str::to_owned).collect();
        }
    }

    /// Whether this resource must not start, because it may be running on an unknown member.
    pub(crate) fn holds_start_of(&self, resource: &str) -> bool {
        self.doubtful.contains(resource)
    }

    /// Whether this resource or clone must wait for a probe on a remote node.
    pub(crate) fn awaits_remote_probe(&self, name: &str) -> bool {
        self.unprobed.contains_key(name)
    }

    pub(super) fn hold_fencing_of(&mut self, remote_nodes: BTreeSet<String>) {
        self.contested = remote_nodes;
    }

    /// [REM-17] Whether this partition must not fence the node and take over its resources.
    pub(crate) fn is_contested(&self, node: &str) -> bool {
        self.contested.contains(node)
    }

    pub(crate) fn placeholders(&self) -> &BTreeMap<String, BTreeSet<String>> {
        &self.placeholders
    }

    pub(crate) fn container_of(&self, guest: &str) -> Option<&str> {
        self.containers.get(guest).map(String::as_str)
    }

    /// Whether this remote node seems connected, but no working controller hosts its connection.
    pub(crate) fn has_no_host(&self, node: &str) -> bool {
        self.hostless.contains_key(node)
    }

    /// Whether the lost host of a remote node may have started or promoted this resource there.
    /// It cannot have started one that still runs elsewhere.
    pub(crate) fn may_be_on(&self, node: &str, id: &str, as_promoted: bool) -> bool {
        let name = &clone_of(id);
        self.hostless
            .get(node)
            .is_some_and(|known| known.as_ref().is_none_or(|all| all.contains(name)))
            && (as_promoted || !self.supervised.contains(id))
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.has_unknown_member
            && self.promoted.is_empty()
            && self.unprobed.is_empty()
            && self.blocked_reconnects().next().is_none()
    }

    /// [REM-9] The remote nodes without a host, if a pending member keeps their connections from
    /// being started. The graph then has no reconnect to wait for.
    fn blocked_reconnects(&self) -> impl Iterator<Item = &str> {
        self.hostless.keys().filter(|_| self.pending_member.is_some()).map(String::as_str)
    }

    /// The warning for a transition that could not complete because of these holds.
    pub(crate) fn advice(&self) -> Option<String> {
        if let Some((resource, node)) = self.unprobed.first_key_value() {
            return Some(format!(
                "Resources such as {resource} wait for a probe on the remote node {node}, where \
                 they may be running. Start its connection, or fence the node"
            ));
        }
        if let Some((remote, member)) = self.blocked_reconnects().zip(&self.pending_member).next() {
            return Some(format!(
                "Promotions wait for the remote node {remote}, which cannot be reconnected before \
                 {member} has joined. Start Pacemaker on {member}, or stop Corosync there"
            ));
        }
        let nodes = self.nodes.join(", ");
        let held = if self.doubtful.is_empty() { "Promotions" } else { "Starts and promotions" };
        let text = format!(
            "{held} wait for {nodes}: a cluster member that has not joined the DC may be \
             running these resources. Start or upgrade Pacemaker there, or fence the node"
        );
        (!self.is_empty()).then_some(text)
    }

    /// Whether an instance of this clone may be promoted on a node that cannot be probed now.
    pub(crate) fn holds_promotion_of(&self, clone: &str) -> bool {
        self.has_unknown_member
            || self.promoted.contains(clone)
            || self.blocked_reconnects().any(|node| self.may_be_on(node, clone, true))
    }
}

/// [CTRL-54] The resources whose last action on some node is a failed probe, and that run on no
/// member. The scheduler recovers them without waiting for a member that it cannot probe.
fn only_failed_probes(cib: NodeRef<'_>) -> BTreeSet<String> {
    let is_last = |entry: &NodeRef<'_>| entry.xml_id().is_some_and(|id| id.ends_with("_last_0"));
    let is_doubtful = |entry: NodeRef<'_>| {
        let is_missed = mutant::active("CTRL-54/weaken") && entry.attr("rc-code") != Some("1");
        is_failed_probe(entry) && !is_missed && !mutant::active("CTRL-54/remove")
    };
    let failed = states(cib)
        .flat_map(resources_of)
        .filter(|resource| resource.elements().filter(is_last).any(is_doubtful));
    let names = failed.filter_map(NodeRef::xml_id).filter(|name| !runs_on_a_member(cib, name));
    names.map(str::to_owned).collect()
}

/// Whether a remote node is down only because a failed start of its connection was followed by a
/// stop. The scheduler fences it when the start has failed on every cluster node.
fn has_failed_reconnect(cib: NodeRef<'_>, remote: NodeRef<'_>) -> bool {
    let known = cluster_node_states(cib).flat_map(resources_of);
    let mut failures = known
        .filter(|resource| resource.xml_id() == remote.xml_id())
        .filter_map(|connection| entry(connection, "_last_failure_0"));
    remote.attr("node_fenced") == Some("0")
        && failures.any(|failure| failure.attr("operation") == Some("start"))
}

/// Whether a connection was stopped between its start and the probes, as when quorum is lost.
fn was_stopped_unprobed(remote: NodeRef<'_>) -> bool {
    resources_of(remote).any(is_unprobed)
}

/// The name that all instances of a clone share.
pub(crate) fn clone_of(id: &str) -> String {
    id.split(':').next().unwrap_or_default().to_owned()
}

/// Whether no probe has shown that the resource's agent is missing on the node.
fn is_installed(resource: NodeRef<'_>) -> bool {
    entry(resource, "_last_0").is_none_or(|entry| entry.attr("rc-code") != Some("5"))
}

/// Whether a member has no controller, or one that has not joined.
fn is_unattended(state: NodeRef<'_>) -> bool {
    is_member(state) && (!has_controller(state) || state.attr("join") == Some("down"))
}

/// Whether a resource's latest action may have left it promoted.
fn is_promoted(resource: NodeRef<'_>) -> bool {
    let last = entry(resource, "_last_0");
    last.is_some_and(|entry| match (entry.attr("operation"), entry.attr("rc-code")) {
        (Some("promote"), _) | (_, Some("8" | "9")) => true,
        (Some("demote"), rc) => rc != Some("0"),
        _ => false,
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    #[test]
    pub(crate) fn an_unprobed_resource_waits_while_its_remote_node_has_no_host() {
        let entry = "<lrm_rsc_op operation='start' interval='0' rc-code='0' call-id='3'/>";
        let history = |id: &str, entries: &str| {
            format!(
                "<lrm><lrm_resources><lrm_resource id='{id}'>{entries}</lrm_resource></lrm_resources></lrm>"
            )
        };
        for (host, remote, entries, waits) in [
            ("in_ccm='5' crmd='5'", "5", "", false),
            ("in_ccm='0' crmd='0'", "5", "", true),
            ("in_ccm='5' crmd='0'", "5", "", true),
            ("in_ccm='0' crmd='0'", "5", entry, false),
            ("in_ccm='0' crmd='0'", "0", "", true),
            ("in_ccm='0' crmd='0'", "0", entry, false),
        ] {
            let cib = format!(
                "<cib><configuration><resources><primitive id='far' provider='pacemaker' \
                 type='remote'/></resources></configuration><status><node_state id='2' {host}>{}\
                 </node_state><node_state id='far' remote_node='true' in_ccm='{remote}'>{}\
                 </node_state></status></cib>",
                history("far", entry),
                history("db:1", entries),
            );
            let awaits = |cib: &str| {
                let cib = ha_xml::Document::parse(cib.as_bytes()).expect("XML");
                Holds::read(cib.root()).awaits_remote_probe("db")
            };
            assert_eq!(awaits(&cib), waits, "{host} {remote}");
            assert!(!awaits(&cib.replace("type='remote'", "type='VirtualDomain'")), "a guest");
        }
    }
}
