//! The progress of a simulation, as it is reported to the caller.

use transition::Action;

use super::error::OperationError;

/// A step of a simulation.
#[derive(Debug)]
pub enum Event<'a> {
    /// An action of the graph is executed. `resource` is the scheduler's name for its resource.
    ActionExecuted { action: &'a Action, resource: Option<&'a str> },
    /// The action that was just executed fails with `rc`, because the caller requested that.
    ActionFailed { action: &'a Action, rc: i32 },
    /// A fail count or the time of a failure is set as a transient attribute of a node.
    AttributeSet { node_id: &'a str, name: &'a str, value: &'a str },
    /// An operation or its specification is invalid.
    Rejected(OperationError),
}

/// Receives the events in the order in which they occur.
pub(super) type Observer<'a> = &'a mut dyn FnMut(Event<'_>);
