//! How Pacemaker's daemons exchange messages, locally and between nodes.

pub mod cluster;
pub mod cpg;
pub mod election;
pub mod ipc;
pub mod peer_query;
