//! The contract between a daemon's logic and the code that does its I/O.
//!
//! Every daemon is a [`Core`]: a deterministic state machine that reads no clock, socket, file,
//! environment variable or random source. A *driver* runs it: `host` in a process, the simulator, a
//! unit test, or the replay of a flight recording. Every driver follows these rules:
//!
//! 1. A deadline that has passed is handled before any input.
//! 2. All outputs are drained after *each* input and each deadline.
//! 3. Time reaches the core only as [`Now`], whose `mono` never decreases.
//!
//! A core can therefore rely on an empty outbox when a handler starts. In return, the outputs of
//! one handler must fit the bound of its [`Outbox`], and it must not iterate over an unordered
//! collection.
//!
//! [`edge`] defines the inputs and outputs of a daemon's outermost core. That core may own inner
//! cores with their own input and output types, and then acts as their driver.

pub mod cluster;
pub mod edge;
mod job;
pub mod mutant;
pub mod observe;
mod outbox;
mod record;
mod rng;
pub mod setup;
mod time;
mod timer;
pub mod wire;

use workspace_hack as _;

pub use job::{Cancel, Job, JobId, JobSlot, NoJob, STACK_BYTES};
pub use outbox::Outbox;
pub use record::{Elided, Record, RecordError, Recorded, Secrets};
pub use rng::Rng;
pub use time::{Mono, Now, Wall};
pub use timer::{TimerId, TimerTable};

/// From this many nodes on, totem, knet and the DC election accept some delay to send fewer messages.
pub const LARGE_CLUSTER_NODES: usize = 6;

/// A deterministic state machine with one stream of inputs, one stream of outputs and one next
/// deadline.
pub trait Core {
    type Input;
    /// A command for the driver. It is plain data, so that tests can compare it with `==`.
    type Output;

    /// Handles one input, and queues the resulting outputs for [`Core::poll_output`].
    fn handle(&mut self, now: Now, input: Self::Input);

    /// Handles *one* due deadline. The driver calls this when the time of [`Core::poll_timeout`] is
    /// reached, then drains the outputs and polls again.
    fn handle_timeout(&mut self, now: Now);

    /// Takes the oldest queued output.
    fn poll_output(&mut self) -> Option<Self::Output>;

    /// When the driver must next call [`Core::handle_timeout`], if at all.
    fn poll_timeout(&self) -> Option<Mono>;

    /// The longest stall of the driver's event loop that this core tolerates. The driver reports a
    /// longer one as the input `Paused`. With `None`, it reports no stall.
    fn pause_limit(&self) -> Option<std::time::Duration> {
        None
    }
}

/// Exposes a core's states and timers, so that a simulator campaign can report which of them it
/// covered.
pub trait Inspect {
    fn states() -> &'static [&'static str]
    where
        Self: Sized;

    fn timers() -> Vec<&'static str>
    where
        Self: Sized;

    fn state(&self) -> &'static str;

    /// The name of the timer that fired last, if any.
    fn last_timer(&self) -> Option<&'static str>;
}

/// Handles the due deadlines and then `input`, and returns all outputs.
///
/// This is a minimal driver for tests. Real drivers use the same order, but execute the outputs
/// between the steps.
pub fn step<C: Core>(core: &mut C, now: Now, input: C::Input) -> Vec<C::Output> {
    let mut outputs = run_due(core, now);
    core.handle(now, input);
    outputs.extend(std::iter::from_fn(|| core.poll_output()));
    outputs
}

/// Handles every deadline that has passed at `now`, draining after each.
pub fn run_due<C: Core>(core: &mut C, now: Now) -> Vec<C::Output> {
    let mut outputs = Vec::new();
    while core.poll_timeout().is_some_and(|at| at <= now.mono) {
        core.handle_timeout(now);
        outputs.extend(std::iter::from_fn(|| core.poll_output()));
    }
    outputs
}
