//! Simulates events and transitions on a copy of a CIB.
//!
//! [`SimulatedCib`] injects node, ticket and operation events, and executes a transition graph by
//! recording the result that each action would have. It writes the CIB as `crm_simulate` of
//! Pacemaker 2.1.9 does. Nothing is printed here: the caller receives [`Event`]s.

mod cib;
mod error;
mod event;
mod execute;
mod history;
mod inject;
mod node_loss;
mod op_spec;

pub use self::cib::{NodeChange, SimulatedCib, TicketChange};
pub use self::error::{OperationError, SimulationError};
pub use self::event::Event;
pub use self::execute::deadlocked_resources;
pub use self::node_loss::{with_failed_monitor, with_lost_node};

#[cfg(test)]
mod tests;
