//! Placement: which node each resource is to run on.

mod bundle;
pub(crate) mod causes;
mod clone;
pub(crate) mod colocation;
mod criteria;
mod group;
pub(crate) mod group_tail;
mod influence;
pub(crate) mod instances;
mod interleave;
mod neutral;
mod nodes;
mod primitive;
mod promotable;
mod together;
mod utilization;
pub(crate) mod walks;
