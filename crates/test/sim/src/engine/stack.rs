//! What runs on a node: the daemons of a stack, and how they call agents.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use sansio::Now;
use sansio::edge::Spawn;
use sansio::observe::Node;

use crate::Machine;

/// One daemon of a stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DaemonSpec {
    /// Its name, as scenario files use it.
    pub name: &'static str,
    /// The local services that it serves.
    pub services: &'static [&'static str],
    /// Whether the node's datagram sockets are its own.
    pub datagrams: bool,
}

/// A node that is no member of the cluster, and is reached only by TCP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteNode {
    /// Its number, which is above those of the cluster nodes.
    pub node: Node,
    /// For a guest node, the resource whose start and stop switch its power.
    pub container: Option<String>,
}

/// What every node of a cluster is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// Address of each node on each link.
    pub addresses: BTreeMap<Node, Vec<SocketAddr>>,
    /// The resource to keep running, by the name that agents are called with.
    pub rsc: String,
    /// What it is made of, in order, as observations name it: itself, or the
    /// members of a group.
    pub members: Vec<String>,
}

/// What a daemon is told at its start.
pub struct Boot<'a> {
    /// Where it runs.
    pub node: Node,
    /// The time.
    pub now: Now,
    /// A number that no other life of a daemon on this node has.
    pub epoch: u64,
    /// The cluster.
    pub layout: &'a Layout,
    /// Reads a file of its state directory.
    pub read: &'a dyn Fn(&str) -> Option<Vec<u8>>,
    /// Which of its configurations the node's files hold, by the stack's own
    /// numbers; 0: the first.
    pub configuration: u32,
    /// Whether to check that its recording replays.
    pub shadow: bool,
    /// Whether it replaces a daemon that exited while the node's cluster software was running.
    pub is_respawn: bool,
    /// Whether no daemon has used its runtime directory since the node was powered on.
    pub is_runtime_empty: bool,
}

/// What a program that a daemon starts is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AgentCall {
    /// A resource agent.
    Resource {
        /// The resource.
        rsc: String,
        /// What it is to do.
        verb: Verb,
    },
    /// A fence agent.
    Fence {
        /// The node.
        target: Node,
        /// Whether it gets its power back.
        reboot: bool,
    },
    /// An agent that is only asked: it succeeds.
    Says {
        /// What it writes.
        text: String,
    },
}

/// What a resource agent is to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verb {
    /// Start the resource.
    Start,
    /// Stop it.
    Stop,
    /// Look whether it is active: exit status 0, 8 when it is promoted, or 7 when it
    /// is not.
    Monitor,
    /// Promote it.
    Promote,
    /// Demote it.
    Demote,
}

/// What a daemon's core can be in and what can wake it, by name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Coverage {
    /// Its states.
    pub states: Vec<&'static str>,
    /// Its timers.
    pub timers: Vec<&'static str>,
}

impl Coverage {
    /// What `D` says of itself.
    pub fn of<D: sansio::Inspect>() -> Self {
        Self { states: D::states().to_vec(), timers: D::timers() }
    }
}

/// A stack: which daemons a node runs and how they start.
pub trait Stack {
    /// Its name in the head of scenario files.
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
    fn boot(&self, slot: usize, boot: &Boot<'_>) -> Box<dyn Machine>;

    /// Every state and every timer of the daemon in `slot`, for coverage.
    fn coverage(&self, slot: usize) -> Coverage;

    /// What a program is; None: there is no such program.
    fn agent(&self, spawn: &Spawn) -> Option<AgentCall>;

    /// Whether the daemons hold a resource for stopped that a look did not find, also after a
    /// stop that failed.
    fn trusts_looks(&self) -> bool {
        false
    }

    /// What observations call the resource of that name on a node: instances of a clone
    /// have names of their own.
    fn seen_as(&self, _: Node, rsc: &str) -> String {
        rsc.into()
    }

    /// What is on a new disk of the node: daemon, file, content.
    fn first_files(&self, _: Node) -> Vec<(&'static str, &'static str, Vec<u8>)> {
        Vec::new()
    }

    /// The disk of a node is lost for good, and another one in its place.
    fn disk_lost(&self, _: Node) {}

    /// Everything has been repaired.
    fn healed(&self) {}

    /// What the stack's own oracle still misses of a healed cluster.
    ///
    /// # Panics
    /// With the rule's name, where what is missing will never come.
    fn obstacle(&self) -> Option<String> {
        None
    }

    /// What the stack's own oracle has counted.
    fn tally(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// What a daemon of the node reads when its files hold this configuration.
    fn configuration(&self, _: Node, _: &Layout, _: u32) -> Result<Vec<u8>, String> {
        Err("there are no files here".into())
    }
}
