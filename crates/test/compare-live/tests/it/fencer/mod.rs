//! Runs Systole's and Debian's `stonith_admin` against both fencers, each pair in its own sandbox.
//! The output, the exit statuses and the agents' input must match.

mod agent;
mod same;
