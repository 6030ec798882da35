//! The interface between the engine and a stack, which is the set of daemons that each node runs.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use sansio::Now;
use sansio::edge::Spawn;
use sansio::observe::Node;

use crate::Machine;

/// One daemon of a stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DaemonSpec {
    /// The name by which scenario files refer to the daemon.
    pub name: &'static str,
    /// The names of the local IPC services that the daemon provides.
    pub services: &'static [&'static str],
    /// Whether the daemon owns the node's datagram sockets.
    pub datagrams: bool,
}

/// A node that is no member of the cluster, and is reached only by TCP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteNode {
    /// The node ID, which is higher than those of the cluster nodes.
    pub node: Node,
    /// For a guest node, the resource whose start and stop switch its power.
    pub container: Option<String>,
    /// For a container, the port of its host that leads to its `pacemaker-remoted`.
    pub published_port: Option<u16>,
}

/// The cluster's addresses and its resource, which are the same for every node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterLayout {
    /// Address of each node on each link.
    pub addresses: BTreeMap<Node, Vec<SocketAddr>>,
    /// The resource to keep running, by the name that its agent receives.
    pub rsc: String,
    /// The names under which observations report that resource: its own, or those of a group's
    /// members in start order.
    pub members: Vec<String>,
}

/// The environment in which a daemon starts.
pub struct BootContext<'a> {
    pub node: Node,
    pub now: Now,
    /// The incarnation number, which no other daemon process on this node has had.
    pub epoch: u64,
    pub layout: &'a ClusterLayout,
    /// Reads a file from the daemon's state directory.
    pub read: &'a dyn Fn(&str) -> Option<Vec<u8>>,
    /// The number of the configuration in the node's files. The stack defines the numbers, and the
    /// initial one is 0.
    pub configuration: u32,
    /// Whether to run a shadow core, which checks that the daemon's recording replays.
    pub shadow: bool,
    /// Whether it replaces a daemon that exited while the node's cluster software was running.
    pub is_respawn: bool,
    /// [VQ-17] Whether no daemon has used its runtime directory since the node was powered on, or
    /// none has started since Corosync exited on an idle node.
    pub is_idle: bool,
}

/// What a child process that a daemon spawns does in the simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AgentCall {
    /// A resource agent.
    Resource { rsc: String, verb: ResourceAction },
    /// A fence agent.
    Fence {
        target: Node,
        /// Whether the target is powered on again afterwards.
        reboot: bool,
    },
    /// An informational action such as `meta-data`, which prints `text` and succeeds.
    Says { text: String },
}

/// The action of a resource agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResourceAction {
    Start,
    Stop,
    /// Exits with 0 if the resource is active, 8 if it is promoted, and 7 if it is not running.
    Monitor,
    Promote,
    Demote,
}

/// The names of a core's states and timers, all of which a long campaign must reach.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage {
    pub states: Vec<&'static str>,
    pub timers: Vec<&'static str>,
}

impl Coverage {
    /// The states and timers that `D` declares.
    pub fn of<D: sansio::Inspect>() -> Self {
        Self { states: D::states().to_vec(), timers: D::timers() }
    }
}

/// A stack: which daemons a node runs and how they start.
pub trait Stack {
    /// The name that the headers of scenario files use.
    fn name(&self) -> &'static str;

    /// The daemons of a node in the order in which they start.
    fn daemons(&self) -> &[DaemonSpec];

    /// The remote and guest nodes.
    fn remote_nodes(&self) -> Vec<RemoteNode> {
        Vec::new()
    }

    /// Whether the node runs the daemon in `slot` of [`Stack::daemons`].
    fn runs(&self, _: Node, _slot: usize) -> bool {
        true
    }

    /// The slot of a daemon that needs the one in `slot` in order to stop. While that daemon runs,
    /// the one in `slot` is respawned even if the node is shutting down.
    fn needed_by(&self, _slot: usize) -> Option<usize> {
        None
    }

    /// The time after which the daemon in `slot` is killed if it does not stop on request.
    fn stop_timeout_ns(&self, _slot: usize) -> u64 {
        60_000_000_000
    }

    /// The MTU of a healthy network, if the transport is knet. Otherwise IP fragments datagrams.
    fn knet_mtu(&self) -> Option<usize> {
        None
    }

    /// A number for the key in this configuration, or `None` for clear text.
    fn key(&self, _configuration: u32) -> Option<u32> {
        None
    }

    /// Starts the daemon in `slot` of [`Stack::daemons`].
    fn boot(&self, slot: usize, boot: &BootContext<'_>) -> Box<dyn Machine>;

    /// Every state and every timer of the daemon in `slot`, for coverage.
    fn coverage(&self, slot: usize) -> Coverage;

    /// Interprets a spawn request. `None` means that the program does not exist.
    fn agent(&self, spawn: &Spawn) -> Option<AgentCall>;

    /// Whether the daemons consider a resource stopped when a probe does not find it, even after a
    /// failed stop.
    fn trusts_probes(&self) -> bool {
        false
    }

    /// The name under which observations report a resource on a node. Clone instances have their
    /// own names.
    fn observed_name(&self, _: Node, rsc: &str) -> String {
        rsc.into()
    }

    /// The files on a new disk of the node, as (daemon, file name, content).
    fn initial_files(&self, _: Node) -> Vec<(&'static str, &'static str, Vec<u8>)> {
        Vec::new()
    }

    /// Called when a node's disk is replaced by a new one.
    fn disk_lost(&self, _: Node) {}

    /// Called when all faults have been repaired.
    fn healed(&self) {}

    /// Why the stack's own oracle does not consider the healed cluster recovered yet, or `None` if
    /// it does.
    ///
    /// # Panics
    /// If the cluster can never recover. The message starts with the violated rule's name.
    fn obstacle(&self) -> Option<String> {
        None
    }

    /// The counters of the stack's own oracle.
    fn tally(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// The bytes that a daemon on the node reads when its files hold the configuration with this
    /// number.
    fn configuration(&self, _: Node, _: &ClusterLayout, _: u32) -> Result<Vec<u8>, String> {
        Err("there are no files here".into())
    }
}
