//! The cluster as the scheduler sees it.
//!
//! [`Cluster::unpack`] reads a CIB: options, nodes, resources with all their instances,
//! and the history of what was done, with what failures mean. Everything lies in
//! tables and is named by its place in one ([`NodeIdx`], [`RscIdx`], [`ActionIdx`]).
//!
//! Reading the history already says that some actions are needed (a node must be
//! fenced, a failed resource stopped); that is why the table of actions
//! ([`action::Actions`]) is here, with the rules by which an action is made ([`create`]).
//! What is decided beyond that is the scheduler's.
//!
//! ```text
//!   document ─▶ options, nodes, definitions ─▶ resources and instances
//!            ─▶ history ─▶ roles, failures, where all is active ─▶ first actions
//! ```

pub mod action;
pub mod attributes;
pub mod bundle;
pub mod cluster;
pub mod create;
pub mod definition;
pub mod digest;
pub mod failcount;
pub mod flags;
pub mod history;
pub mod ids;
pub mod meta;
pub mod names;
pub mod node;
pub mod node_table;
pub mod options;
pub mod reasons;
pub mod report;
pub mod resource;
pub mod role;
pub mod rules;
pub mod sort;
mod target_role;
pub mod text;
mod unpack;

pub use ::rules::Patterns;
pub use cluster::{Cluster, Whence};
pub use definition::Kind;
pub use flags::{ActionFlags, Relation, RscFlags};
pub use ids::{ActionIdx, NodeIdx, RscIdx};
pub use report::{Report, Reports};
pub use resource::Resource;
pub use role::Role;
pub use unpack::{TooNew, View, feature_set_of};
