//! The language of `tests/scenarios`, and the safety [`checkers`] that examine each run's trace.
//! The same file runs in the simulator and in the lab, on upstream's stack and on Systole.
//!
//! A file has a header that describes the cluster, followed by steps: actions and expected
//! conditions. `#` starts a comment. docs/TESTING.md has examples. [`parse()`] rejects unknown
//! input with the line number and the reason.
//!
//! ```text
//! title     the node that runs a service is killed and fenced; the service moves
//! nodes     3
//! resource  vip ocf:heartbeat:IPaddr2 ip=10.{net}.0.100 cidr_netmask=24
//!
//! start all
//! within 60s quorate all
//! within 60s active vip
//! name victim = holder(vip)
//! kill $victim
//! within 60s fenced $victim
//! within 60s active vip on rest($victim)
//! ```
//!
//! Conditions are evaluated on an [`ObservedState`], which is built only from observations, so they
//! mean the same in every environment.

pub mod checkers;
#[cfg(test)]
mod corpus;
mod observed_state;
mod parse;
mod run;

use std::fmt;

pub use observed_state::ObservedState;
pub use parse::{ScenarioError, parse};
pub use run::{Cluster, Failure, NodeSet, Report, run};

/// A parsed scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// One line for the table of results.
    pub title: String,
    /// The number of cluster nodes, which are numbered from 1.
    pub nodes: u32,
    pub fencing: Fencing,
    /// Whether Pacemaker runs. Without it, a scenario tests only membership, quorum and messaging.
    pub pacemaker: bool,
    /// Totem transport on real nodes.
    pub transport: String,
    /// The nodes in the initial nodelist. Empty means all.
    pub members: Vec<u32>,
    /// Settings of corosync.conf as path and value, such as `totem.interface.mcastaddr`. An empty
    /// value removes the default setting.
    pub corosync: Vec<(String, String)>,
    /// The stacks that the scenario applies to. Empty means all.
    pub stacks: Vec<String>,
    /// Cluster properties to set, in order.
    pub properties: Vec<(String, String)>,
    pub resources: Vec<Resource>,
    /// Groups of resources: name and members in order.
    pub groups: Vec<(String, Vec<String>)>,
    pub clones: Vec<CloneResource>,
    pub steps: Vec<Step>,
}

/// Whether a scenario's cluster can fence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fencing {
    /// Fencing is configured, and every checker applies.
    On,
    /// Fencing is not configured, so the checker `fence-before-start` is disabled.
    Off {
        /// The reason, which is printed in the report.
        because: String,
    },
}

/// A primitive resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resource {
    pub id: String,
    /// `class:provider:type`.
    pub agent: String,
    /// Parameters; `{net}` in a value stands for the second octet of the lab's network.
    pub params: Vec<(String, String)>,
}

/// A clone, with an instance on every node. Conditions refer to an instance as `RESOURCE:n1`, and
/// to the promoted role as `RESOURCE@promoted`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CloneResource {
    pub id: String,
    /// The ID of the cloned primitive.
    pub resource: String,
    /// Whether one instance is promoted.
    pub promotable: bool,
}

/// A step and its source line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// Line in the file, from 1.
    pub line: usize,
    /// The step as written.
    pub text: String,
    pub kind: StepKind,
}

/// What a step does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepKind {
    /// Apply an action to the cluster.
    Do(Action<Nodes>),
    /// Bind a name to the nodes that the expression currently selects.
    Name(String, Nodes),
    /// Wait until the condition is true, with a timeout in milliseconds.
    Within(u64, Condition),
    /// Retry the action until it succeeds, with a timeout in milliseconds.
    Try(u64, Action<Nodes>),
    /// The condition must be true now and remain true for this many milliseconds.
    Hold(u64, Condition),
    /// Wait for this many milliseconds.
    Pass(u64),
    /// Require all active resources on these nodes to keep running. The scenario fails as soon as
    /// an agent stops, demotes or restarts one. This replaces the previous `Keep`.
    Keep(Nodes),
    /// The named checker must report a violation in this run; others must not.
    Caught(String),
}

/// An action on the cluster. `N` is [`Nodes`] as parsed, and [`NodeSet`] once resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action<N> {
    /// Start the cluster software.
    Start(N),
    /// Stop the cluster software cleanly.
    Stop(N),
    /// Cut the power.
    Kill(N),
    /// Restore the power. The node starts its cluster software if it was started before.
    Boot(N),
    /// Stop all of the node's processes without killing them.
    Freeze(N),
    /// Resume frozen nodes.
    Thaw(N),
    /// Write a nodelist of exactly these nodes on all nodes, and reload it on the running ones.
    Reload(N),
    /// Kill one daemon of a node: SIGKILL to the process of that name.
    KillDaemon(N, String),
    /// Set a trap for the first of these nodes that writes the text (third field) to Pacemaker's
    /// log. It kills the daemon (second field) there, or cuts the power if that is `power`.
    Ambush(N, String, String),
    /// Partition the network, so that only nodes in the same set can communicate.
    Cut(Vec<N>),
    /// Drop all packets from the first set to the second.
    OneWay(N, N),
    /// Remove all partitions, packet loss and delays.
    Heal,
    /// Drop this many of every 1000 packets on all links.
    Loss(u32),
    /// Delay packets on all links by this many milliseconds.
    Slow(u64),
    /// Set how the power switch handles requests to fence these nodes.
    Power(PowerMode, N),
    /// Run a client that repeatedly changes the configuration on each of these nodes, and stop the
    /// clients on all others.
    Write(N),
    /// Install the run's upgrade programs on these nodes, whose cluster software must be stopped.
    /// This does nothing if the run has no such programs.
    Upgrade(N),
    /// Restore the original programs.
    Downgrade(N),
    /// Run an administrative command on each of these nodes, and require it to succeed. An argument
    /// `$name` is replaced by the nodes bound to that name.
    Run(N, Vec<String>),
    /// Plant a violation that a checker must catch.
    Plant(Plant, N),
}

/// How the power switch handles a fencing request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PowerMode {
    /// Switches the power and reports success.
    Ok,
    /// Does nothing and reports failure.
    Fail,
    /// Does not answer.
    Hang,
    /// Does nothing and reports success.
    Lie,
}

/// Violations that a scenario can plant, one for each checker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plant {
    /// Starts a resource that is active elsewhere: `single-active`.
    DoubleStart,
    /// Starts a resource of a lost node without fencing: `fence-before-start`.
    UnfencedStart,
    /// Reports quorum without a majority: `quorum`.
    FalseQuorum,
    /// Reports other members for the same ring: `views`.
    FalseView,
    /// Reports deliveries in another order: `order`.
    Reorder,
    /// Reports another digest for the same version: `state`.
    FalseState,
    /// Reports an acknowledgement of a change that no client requested: `lost-write`.
    FalseAck,
    /// Keeps a resource active without quorum: `minority-stops`.
    KeepRunning,
    /// Answers success for a node that still has power: `fencing-truth`.
    FalseFence,
}

/// All plants with their names in scenario files and the checker that catches each.
pub const PLANTS: &[(Plant, &str, &str)] = &[
    (Plant::DoubleStart, "double-start", "single-active"),
    (Plant::UnfencedStart, "unfenced-start", "fence-before-start"),
    (Plant::FalseQuorum, "false-quorum", "quorum"),
    (Plant::FalseView, "false-view", "views"),
    (Plant::Reorder, "reorder", "order"),
    (Plant::FalseState, "false-state", "state"),
    (Plant::FalseAck, "false-ack", "lost-write"),
    (Plant::KeepRunning, "keep-running", "minority-stops"),
    (Plant::FalseFence, "false-fence", "fencing-truth"),
];

/// An expression that selects nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Nodes {
    /// Every node of the cluster.
    All,
    /// By number: `n1,n3`.
    List(Vec<u32>),
    /// A name that an earlier step bound: `$victim`.
    Named(String),
    /// Where the resource is active now: `holder(vip)`.
    Holder(String),
    /// All but these: `rest($victim)`.
    Rest(Box<Nodes>),
}

/// A condition on the observed state of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Condition {
    /// Each of these nodes reports quorum.
    Quorate(Nodes),
    /// Each of these nodes is inquorate or down.
    Inquorate(Nodes),
    /// Each of these nodes has a membership of exactly these nodes.
    View(Nodes),
    /// The resource (or each member of the group) is active on exactly one
    /// node, and on one of these, if given.
    Active(String, Option<Nodes>),
    /// The resource (or each member) is active on none of these nodes.
    Inactive(String, Nodes),
    /// Each of these nodes has been fenced successfully since it was last
    /// started (or since the run began).
    Fenced(Nodes),
    /// Each of these nodes has power.
    Up(Nodes),
    /// None of these nodes has power.
    Down(Nodes),
    /// These nodes have the same CIB version and digest.
    Agree(Nodes),
}

impl fmt::Display for Plant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let row = PLANTS.iter().find(|(plant, ..)| plant == self);
        f.write_str(row.map_or("?", |(_, name, _)| name))
    }
}
