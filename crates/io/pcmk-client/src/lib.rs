//! Blocking clients of Pacemaker's daemons, CIB files and agents.

pub mod cib;
pub mod cib_files;
pub mod fencer;
pub mod ipc;
pub mod local_agents;
