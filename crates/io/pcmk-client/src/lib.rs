//! Blocking clients of Pacemaker's daemons, CIB files and agents, for tools and for the startup
//! code of daemons.
//!
//! | Module | Purpose |
//! |---|---|
//! | [`ipc`] | Local IPC: a client for any daemon, the settings of a daemon's own service, and the cluster user |
//! | [`cib`] | A client of the CIB manager, over local IPC or TCP |
//! | [`fencer`] | A client for the fencer's queries and notifications |
//! | [`cib_files`] | Reads `cib.xml` together with its journal, without the CIB manager |
//! | [`local_agents`] | Lists and runs the agents on this machine, without the executor |
//!
//! `cib` and `fencer` build on `ipc`. The other two modules are independent.

pub mod cib;
pub mod cib_files;
pub mod fencer;
pub mod ipc;
pub mod local_agents;
