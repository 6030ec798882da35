//! Tests of one controller among mock daemons and peers.

mod claims;
mod deltas;
mod fenced;
mod graphs;
mod hostile;
mod kit;
mod level;
mod messages;
mod missed_failures;
mod partition;
mod partition_changes;
mod probe_queue;
mod remote;
mod results;
mod returns;
mod roll_call;
mod rules;
mod spare_ids;
mod takeover;
mod terminations;
mod throttle;
mod tickets;
mod timeouts;
mod traffic;
mod users;
mod watchdog;
