//! Simulates events and transitions on a copy of a CIB.
//!
//! [`SimulatedCib`] injects node, ticket and operation events, and executes a transition graph by
//! recording the result that each action would have. It writes the CIB as `crm_simulate` of
//! Pacemaker 2.1.9 does. Nothing is printed here: the caller receives [`Event`]s.
//!
//! Such a CIB is not exact enough to schedule a further transition from. The methods in
//! `controller` and `node_loss` write what a real cluster would instead.

mod cib;
mod controller;
mod error;
mod event;
mod execute;
mod history;
mod inject;
mod node_loss;
mod op_spec;

pub use self::cib::{NodeChange, SimulatedCib, TicketChange};
pub use self::controller::Progress;
pub use self::error::{OperationError, SimulationError};
pub use self::event::Event;
pub use self::execute::deadlocked_resources;

#[cfg(test)]
mod tests;
