//! A wrapper that reports when a controller becomes the DC, when it ceases to be, and when it
//! refuses an action.

use sansio::edge::{Level, Output};
use sansio::observe::Event;

use crate::{Machine, MachineWrapper};

/// The texts of the marks for becoming the DC and for not being the DC.
pub(crate) const DC_MARK: &str = "decides";
pub(crate) const NOT_DC_MARK: &str = "follows";

/// How the log message and the mark begin when the DC's second check stops a start or promotion.
pub(crate) const REFUSAL: &str = "Refusing to initiate";

/// The controller states of a DC.
const DC_STATES: [&str; 5] =
    ["S_INTEGRATION", "S_FINALIZE_JOIN", "S_POLICY_ENGINE", "S_TRANSITION_ENGINE", "S_IDLE"];

/// The exit status after which `pacemakerd` does not respawn the controller. The only cause that
/// faults may produce is [`FENCED_MESSAGE`].
const EXIT_FATAL: u8 = 100;
const FENCED_MESSAGE: &str = "We were allegedly just fenced";

pub(crate) struct DcReporter {
    inner: Box<dyn Machine>,
    reported: Option<bool>,
    /// The last error that the controller logged.
    last_error: String,
    /// A refusal that has been logged, but not marked yet.
    refusal: Option<String>,
}

impl DcReporter {
    pub(crate) fn new(inner: Box<dyn Machine>) -> Self {
        Self { inner, reported: None, last_error: String::new(), refusal: None }
    }
}

impl MachineWrapper for DcReporter {
    type Inner = dyn Machine;

    fn inner(&self) -> &Self::Inner {
        &*self.inner
    }

    fn inner_mut(&mut self) -> &mut Self::Inner {
        &mut *self.inner
    }

    fn next_output(&mut self) -> Option<Output<&'static str>> {
        let is_dc = DC_STATES.contains(&self.inner.state());
        if self.reported.replace(is_dc) != Some(is_dc) {
            let text = if is_dc { DC_MARK } else { NOT_DC_MARK }.into();
            return Some(Output::Observe(Event::Mark { text }));
        }
        if let Some(text) = self.refusal.take() {
            return Some(Output::Observe(Event::Mark { text }));
        }
        let output = self.inner.poll_output();
        match &output {
            Some(Output::Log { level: Level::Error | Level::Critical, text, .. }) => {
                self.last_error.clone_from(text);
                self.refusal = text.starts_with(REFUSAL).then(|| text.clone());
            }
            Some(Output::Exit { code: EXIT_FATAL }) => {
                // The world would respawn the controller, and so hide that the cluster has lost
                // this node.
                let why = &self.last_error;
                assert!(
                    why.starts_with(FENCED_MESSAGE),
                    "stays-down: a controller ends for good: {why}"
                );
            }
            _ => {}
        }
        output
    }
}
