//! Tests of the scheduler's decisions on small clusters.

mod blocked_stops;
mod chains;
mod claims;
mod clones;
mod cluster;
mod deletions;
mod detail_log;
mod explain;
mod hostile;
mod implied_orders;
mod migrations;
mod moves;
mod names;
mod nodes;
mod old_entries;
mod orders;
mod paths;
mod planned;
mod recheck;
mod recovery;
mod recurring;
mod relations;
mod roles;
mod settling;
mod summaries;
mod tags;
