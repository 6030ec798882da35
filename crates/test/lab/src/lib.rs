//! Clusters of real nodes on one machine, in namespaces or in virtual machines (`vm`).
//!
//! ```text
//!  lab run / up / demo          host
//!    | lifeline (pipe)
//!  keeper                       host: cleans up when anything above or below it dies
//!    | lifeline, PDEATHSIG
//!  hub                          pid 1 of an outer pid namespace, own mount namespace,
//!    |                          own network namespace (the switch); power switch, faults
//!    +-- monitor n1 -- pid 1 of n1 -- corosync, pacemakerd, probe ...
//!    +-- monitor n2 -- ...
//! ```
//!
//! A lifeline is a pipe whose closing shows the child that its parent has died.
//!
//! All resources of a lab depend on the hub. When it dies, the kernel kills every process in its
//! PID namespace. That destroys their network, mount, IPC and UTS namespaces, bridges and mounts,
//! none of which has a name on the host. Only one directory and the cgroups of full nodes remain.
//! The keeper removes them, or else the next lab that starts ([`layout::reap`]).
//!
//! The command, the keeper, the hub, a node's init, the probe and the fence agent are all modes of
//! the `lab` binary.

pub mod agents;
pub mod cli;
mod client;
mod cluster;
mod config;
pub mod debian11;
pub mod demo;
pub mod diagnosis;
pub mod elf;
mod fence;
mod hub;
pub mod image;
mod intruder;
pub mod journal;
mod keeper;
pub mod layout;
pub mod mix;
mod node;
mod plants;
mod probe;
pub mod procs;
pub mod remote;
pub mod requirements;
mod runner;
mod running_daemon;
mod spec;
mod suite;
mod tool;
mod vm;

pub use client::{Lab, format_nodes};
pub use cluster::LabCluster;
pub use mix::{Mix, Stack};
pub use runner::{Outcome, RunOptions, run_file, run_text};
pub use spec::{Kind, Spec};
pub use suite::Suite;

/// The second octet of the lab network, `10.NET.0.0/24`. Each lab has its own network namespace, so
/// all use the same addresses.
pub const NET: u8 = 77;

/// The mount point in a node of the share, a directory that the lab and all nodes can access. It
/// holds the power switch's socket, the journals and the probes' control files.
pub const NODE_SHARE: &str = "/run/systole-lab";

/// A file in the share that exists if the nodes run Corosync without Pacemaker.
const MEMBERSHIP_ONLY: &str = "membership-only";

/// A file in the share that exists if [`Spec::views_only`] is set.
const VIEWS_ONLY: &str = "views-only";

/// The path of the `lab` binary inside a node.
pub const NODE_PROGRAM: &str = "/usr/lib/systole-lab/lab";
