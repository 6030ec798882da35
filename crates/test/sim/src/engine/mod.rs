//! The simulated world in which daemons run.
//!
//! [`world::World`] drives daemons by the same rules as the process driver: due deadlines are
//! handled before an input, and all outputs are drained after it. [`stack`] and [`machine`] are its
//! interfaces to the daemons. The other modules each model one part of their surroundings.
//!
//! A *weather* is a set of delays and fault rates for a link, a disk, the agents or the processes.
//! A *slot* is the index of a daemon in its stack's list.
//!
//! ```text
//!   World ─┬─ queue: all future events, and the trace of past ones
//!          ├─ node: clock, disk, agents, and the resources that are really active
//!          │    └─ daemons (Machine) ── local connections with flow control
//!          ├─ network: datagrams and TCP streams, with loss, delay, reordering and cuts
//!          ├─ ideal ring: ordered messages and memberships without totem
//!          └─ power switch
//! ```

mod archive;
mod clock;
pub(crate) mod disk;
pub(crate) mod ideal;
pub(crate) mod limits;
mod local;
pub(crate) mod machine;
pub(crate) mod network;
mod queue;
pub(crate) mod stack;
mod stream;
pub(crate) mod trace;
pub(crate) mod world;
