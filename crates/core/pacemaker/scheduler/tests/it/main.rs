//! What the scheduler decides about small clusters.

mod clones;
mod cluster;
mod detail_log;
mod explain;
mod hostile;
mod moves;
mod names;
mod nodes;
mod orders;
mod paths;
mod relations;
mod roles;
mod summaries;
