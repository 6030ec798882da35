//! Why a transition is aborted, and what follows.

use pcmk_types::score::INFINITY;
use transition::NextStep;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Abort<'a> {
    pub(super) next: NextStep,
    pub(super) reason: &'static str,
    pub(super) source: Option<&'a str>,
    pub(super) priority: i32,
    pub(super) spares_probes: bool,
}

impl<'a> Abort<'a> {
    pub(crate) fn new(next: NextStep, reason: &'static str) -> Self {
        Self { next, reason, source: None, priority: INFINITY, spares_probes: false }
    }

    /// The scheduler runs again when the pending actions have completed.
    pub(crate) fn restart(reason: &'static str) -> Self {
        Self::new(NextStep::Restart, reason)
    }

    /// Names the node, action or CIB path that caused the abort, for the log.
    pub(crate) fn by(self, source: impl Into<Option<&'a str>>) -> Self {
        Self { source: source.into(), ..self }
    }

    /// Lets the remaining probes continue for a while, unless another abort stops them.
    pub(crate) fn sparing_probes(self, spares_probes: bool) -> Self {
        Self { spares_probes, ..self }
    }

    /// Lets synapses with at least this priority continue.
    pub(crate) fn below(self, priority: i32) -> Self {
        Self { priority, ..self }
    }
}
