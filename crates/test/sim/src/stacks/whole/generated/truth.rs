//! What has really happened to the nodes and the services, whatever the cluster believes.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use sansio::observe::Node;

use super::case::Software;
use super::config::{Config, Member, Role, Verb};
use super::replica::{Replica, primitive_of};
use super::service::{Instance, InstanceId};

#[derive(Default)]
pub(super) struct Truth {
    pub now: u64,
    /// Every configuration that the administrator has written.
    pub versions: Vec<Rc<Config>>,
    pub nodes: BTreeMap<Node, NodeTruth>,
    pub instances: BTreeMap<InstanceId, Instance>,
    /// The roles that were lost with a cluster node's power. The cluster cannot know that until it
    /// has fenced the node or the node has booted.
    pub unconfirmed: BTreeMap<InstanceId, Role>,
    /// The agents' failures since the last cleanup.
    pub failures: Vec<Failure>,
    /// How many runs of recurring monitors have not returned success, by primitive and node.
    pub unsuccessful_monitors: BTreeMap<(String, Node), u32>,
    /// Each primitive with each node on which it has ever run.
    pub has_run: BTreeSet<(String, Node)>,
    /// The primitives that the configuration has allowed to run too often.
    pub doubled: BTreeSet<String>,
    /// The primitives whose history the administrator has erased.
    pub refreshed: BTreeSet<String>,
    /// The primitives that were active on a node when it failed or its Pacemaker exited.
    pub left_behind: BTreeSet<String>,
    /// The node whose shutdown stopped a primitive, until the primitive starts again.
    pub stopped_by_shutdown: BTreeMap<String, Node>,
    /// The ticket has been granted at some time.
    pub has_granted_ticket: bool,
    /// The ticket has been revoked, or lost with the status when Pacemaker was down on all nodes.
    pub has_lost_ticket: bool,
    /// When the lease on the ticket ends, if it has one.
    pub lease_ends_at: Option<u64>,
    /// Pacemaker has been down on all nodes since a resource first ran.
    pub has_lost_status: bool,
    /// See [`Trait::KeepsGuest`](super::case::Trait::KeepsGuest).
    pub keeps_guest: bool,
    /// See [`Action::ExpectNoStop`](super::case::Action::ExpectNoStop).
    pub expects_no_stop: bool,
    /// A node without claims has run.
    pub has_upstream_peer: bool,
    /// A fault has hit a remote node or its host at some time.
    pub has_disturbed_remote: bool,
    /// The node that the network separates from all others.
    pub isolated: Option<Node>,
    /// Until then, a remote connection's monitor may still time out because of an isolation.
    pub remotes_recover_at: u64,
    pub episode: Episode,
}

#[derive(Default)]
pub(super) struct NodeTruth {
    /// What the node runs while it has power.
    pub software: Software,
    /// `None` while the node has no power.
    pub booted_at: Option<u64>,
    /// Pacemaker was asked to stop, and has not exited yet.
    pub is_stopping: bool,
    pub daemons: BTreeSet<&'static str>,
    pub controller_state: &'static str,
    pub ring: BTreeSet<Node>,
    pub is_quorate: bool,
    pub had_quorum_since_boot: bool,
    pub is_unfenced: bool,
    /// The node has started its daemons before the fencer reported its fencing.
    pub has_booted_during_fencing: bool,
    /// The node has been part of a working cluster while it ran sbd.
    pub has_shown_watchdog: bool,
    /// Pacemaker was stopped on purpose, after which sbd no longer guards the node.
    pub has_released_sbd: bool,
    /// A fault has hit the node since it was last a member of a settled cluster.
    pub is_suspect: bool,
    /// When the node last lost power, unless a fencing has succeeded since.
    pub unfenced_power_loss_at: Option<u64>,
    /// A fault may have made an action fail here that its agent completed.
    pub may_have_lost_results: bool,
}

pub(super) struct Failure {
    pub rsc: String,
    pub node: Node,
    pub verb: Verb,
    pub code: i32,
}

/// What has happened since the cluster last settled.
#[derive(Default)]
pub(super) struct Episode {
    pub began_at: u64,
    /// The configurations that a transition may have used. The last one is the newest.
    pub configs: Vec<Rc<Config>>,
    /// The primitives that have failed, or that the administrator has changed or moved.
    pub affected: BTreeSet<String>,
    /// The primitives of which a constraint on the promoted role or a promotion score has changed.
    pub switched: BTreeSet<String>,
    /// The primitives that have lost an instance or a role without a stop or a demotion.
    pub lost: BTreeSet<String>,
    /// The primitives that were active on a node when it lost power, with that node.
    pub lost_with_node: BTreeSet<(String, Node)>,
    /// Something has changed that concerns every resource, such as quorum or a cluster option.
    pub affects_all: bool,
    pub has_node_change: bool,
    /// A node was removed from the CIB, perhaps to return with another name.
    pub has_purged_node: bool,
    /// The nodes that have neither joined nor been fenced since a moment without any controller,
    /// in which the cluster lost its status.
    pub forgotten: BTreeSet<Node>,
    /// An earlier fault has left a remote connection with a failure. When that expires or is
    /// cleaned up, the connection has another possible host, which may change the placement.
    pub has_failed_connection: bool,
    /// A shutdown lock may reach `shutdown-lock-limit`, which may change the placement.
    pub has_expiring_lock: bool,
    /// When the earlier episode began in which a shutdown was requested that is still pending.
    pub shutdown_since: Option<u64>,
    /// Each node with each member that it has seen leave.
    pub departures: BTreeSet<(Node, Node)>,
    pub has_daemon_fault: bool,
    pub has_replaced_cib: bool,
}

impl Truth {
    pub(super) fn config(&self) -> &Rc<Config> {
        self.episode.configs.last().expect("an episode begins with a configuration")
    }

    pub(super) fn node(&mut self, node: Node) -> &mut NodeTruth {
        self.nodes.entry(node).or_default()
    }

    pub(super) fn node_named(&self, name: &str) -> Option<Node> {
        let mut nodes = self.versions.iter().flat_map(|config| &config.nodes);
        nodes.find(|(_, node)| node.name == name).map(|(id, _)| *id)
    }

    /// The instances of a primitive, including those that have died and are not stopped yet.
    pub(super) fn instances_of<'a>(
        &'a self,
        rsc: &'a str,
    ) -> impl Iterator<Item = (Node, &'a Instance)> {
        self.instances.iter().filter(move |(_, it)| it.rsc == rsc).map(|(id, it)| (id.node, it))
    }

    /// The nodes on which a primitive works in this role or a higher one.
    pub(super) fn serving(&self, rsc: &str, role: Role) -> BTreeSet<Node> {
        self.instances_of(rsc).filter(|(_, it)| it.serves(role)).map(|(node, _)| node).collect()
    }

    pub(super) fn failures_of<'a>(&'a self, rsc: &'a str) -> impl Iterator<Item = &'a Failure> {
        self.failures.iter().filter(move |failure| failure.rsc == rsc)
    }

    /// Whether the cluster has a reason to record a failure of the primitive.
    pub(super) fn may_have_failed(&self, member: Member<'_>) -> bool {
        self.failures_of(member.id()).next().is_some()
            || self.nodes.values().any(|node| node.may_have_lost_results)
    }

    pub(super) fn has_inquorate_dc(&self) -> bool {
        self.nodes.values().any(|node| node.is_dc() && !node.is_quorate)
    }

    pub(super) fn has_suspect_remote(&self) -> bool {
        self.nodes
            .iter()
            .any(|(id, node)| crate::stacks::whole::remotes::is_remote(*id) && node.is_suspect)
    }

    /// The node whose history has the actions of a primitive on `node`. For a bundle, that is the
    /// replica whose container runs there.
    pub(super) fn history_node(&self, member: Member<'_>, node: Node) -> Option<Node> {
        if !member.resource.is_bundle() {
            return Some(node);
        }
        let runs_here = |it: &Replica| self.serving(&it.container(), Role::Started).contains(&node);
        Replica::of_resource(member.resource).find(runs_here).map(Replica::node)
    }

    /// The failure of a container counts as one of the primitive in it.
    pub(super) fn record_failure(&mut self, mut failure: Failure) {
        failure.rsc = primitive_of(&failure.rsc);
        self.episode.affected.insert(failure.rsc.clone());
        self.expects_no_stop = false;
        self.failures.push(failure);
    }

    /// Records that a node joins, leaves or changes, which may move what runs on it.
    pub(super) fn change_node(&mut self, node: Node) {
        self.episode.has_node_change = true;
        let is_concerned =
            |id: &InstanceId| id.node == node || crate::stacks::whole::remotes::is_remote(id.node);
        let here = self.instances.iter().filter(|(id, _)| is_concerned(id));
        self.episode.affected.extend(here.map(|(_, it)| primitive_of(&it.rsc)));
    }

    /// Records a fault of a node. Remote nodes share it, because it may be their host.
    pub(super) fn disturb(&mut self, node: Node) {
        self.change_node(node);
        let here = self.instances.iter().filter(|(id, _)| id.node == node);
        self.left_behind.extend(here.map(|(_, it)| primitive_of(&it.rsc)));
        for (id, state) in &mut self.nodes {
            let may_be_hosted = crate::stacks::whole::remotes::is_remote(*id)
                && !crate::stacks::whole::remotes::is_remote(node);
            if *id == node || may_be_hosted {
                (state.is_suspect, state.may_have_lost_results) = (true, true);
                self.has_disturbed_remote |= crate::stacks::whole::remotes::is_remote(*id);
            }
        }
    }
}

impl NodeTruth {
    /// Whether the node has power and is meant to run resources.
    pub(super) fn is_up(&self) -> bool {
        self.booted_at.is_some() && self.software == Software::Everything && !self.is_stopping
    }

    pub(super) fn has_pacemaker(&self) -> bool {
        self.daemons.iter().any(|daemon| daemon.starts_with("pacemaker"))
    }

    pub(super) fn is_dc(&self) -> bool {
        crate::stacks::whole::campaign::ELECTION_AND_DC_STATES[1..].contains(&self.controller_state)
    }
}
