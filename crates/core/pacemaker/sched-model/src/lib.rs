//! The scheduler's model of the cluster, which corresponds to Pacemaker's `lib/pengine`.
//!
//! [`Cluster::unpack`] reads a CIB: the options, the nodes, the resources with all their instances,
//! and the resource history. The results are stored in tables and referred to by index
//! ([`NodeIdx`], [`RscIdx`], [`ActionIdx`]).
//!
//! Unpacking already creates some actions, such as the fencing of an unclean node or the stop of a
//! failed resource. The action table ([`action::Actions`]) and the code that creates actions
//! ([`create`]) therefore belong to this crate. All other decisions are made by the `scheduler`
//! crate.
//!
//! ```text
//!   CIB ─▶ options, nodes, definitions ─▶ resources and instances
//!       ─▶ history ─▶ roles, failures, current nodes ─▶ recovery actions
//! ```

pub mod action;
mod attr_map;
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
mod unfencing;
mod unpack;

pub use ::rules::RegexMatcher;
pub use cluster::{Cluster, LocationKind};
pub use definition::ResourceKind;
pub use flags::{ActionFlags, OrderingFlags, RscFlags};
pub use ids::{ActionIdx, NodeIdx, RscIdx};
pub use report::{Report, Reports};
pub use resource::Resource;
pub use role::Role;
pub use unpack::{FeatureSetTooNew, UnpackOptions, feature_set_of};
