//! Placement: which node each resource is to run on.

mod bundle;
mod clone;
pub(crate) mod colocation;
mod group;
pub(crate) mod group_tail;
mod influence;
pub(crate) mod instances;
mod interleave;
mod neutral;
mod primitive;
mod promotable;
mod utilization;
pub(crate) mod walks;
