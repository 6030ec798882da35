//! Rings of several cores in one process, and rings that are shared with Corosync.

mod forming;
mod hostile;
mod messages;
#[cfg(debug_assertions)]
mod mutants;
mod net;
mod nodelists;
mod order;
mod wire;
