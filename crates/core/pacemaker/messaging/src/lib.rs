//! How Pacemaker's daemons exchange messages, locally and between nodes.
//!
//! | Module | Contents | Specification in `docs/spec` |
//! |---|---|---|
//! | [`ipc`] | The format of local messages inside libqb frames, and a server's table of clients | `messages.md` |
//! | [`cluster`] | The format of messages between nodes, and the peer cache | `messages.md` |
//! | [`cpg`] | A daemon's connections to Corosync, which carry those messages and update the peer cache | `messages.md` |
//! | [`counter`] | The numbering of messages, calls and rounds | `counters.md` |
//! | [`election`] | The election of the DC and of the attribute writer | `election.md` |
//! | [`peer_query`] | Read-only queries from a `systole` command to all nodes | `peer-query.md` |
//!
//! No module performs I/O. A daemon's core owns these types, passes its inputs to them and polls
//! their outputs. `cluster` is the lowest layer: `ipc` uses its compression, `cpg` and `election`
//! use its peer cache, and `peer_query` runs on top of `cpg`.

pub mod cluster;
pub mod counter;
pub mod cpg;
pub mod election;
pub mod ipc;
pub mod peer_query;
