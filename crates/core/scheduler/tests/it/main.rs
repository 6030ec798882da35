//! What the scheduler decides about small clusters.

mod clones;
mod cluster;
mod explain;
mod hostile;
mod moves;
mod nodes;
mod paths;
mod relations;
