//! A controller that tells when it begins to decide, and when it ends.

use sansio::edge::{Level, Output};
use sansio::observe::Event;

use crate::{Around, Machine};

/// What it tells.
pub(crate) const DECIDES: &str = "decides";
pub(crate) const FOLLOWS: &str = "follows";

/// The states of one that decides.
const LEADS: [&str; 5] =
    ["S_INTEGRATION", "S_FINALIZE_JOIN", "S_POLICY_ENGINE", "S_TRANSITION_ENGINE", "S_IDLE"];

/// The exit status after which `pacemakerd` does not start it again, and the one reason for it
/// that faults may give.
const FOR_GOOD: u8 = 100;
const FENCED: &str = "We were allegedly just fenced";

/// See the module's header.
pub(crate) struct Deciding {
    inner: Box<dyn Machine>,
    told: Option<bool>,
    /// The last error in its log.
    complaint: String,
}

impl Deciding {
    pub(crate) fn new(inner: Box<dyn Machine>) -> Self {
        Self { inner, told: None, complaint: String::new() }
    }
}

impl Around for Deciding {
    type Inner = dyn Machine;

    fn inner(&self) -> &Self::Inner {
        &*self.inner
    }

    fn inner_mut(&mut self) -> &mut Self::Inner {
        &mut *self.inner
    }

    fn says(&mut self) -> Option<Output<&'static str>> {
        let decides = LEADS.contains(&self.inner.state());
        if self.told.replace(decides) != Some(decides) {
            let text = if decides { DECIDES } else { FOLLOWS }.into();
            return Some(Output::Observe(Event::Mark { text }));
        }
        let output = self.inner.poll_output();
        match &output {
            Some(Output::Log { level: Level::Error | Level::Critical, text, .. }) => {
                self.complaint.clone_from(text);
            }
            Some(Output::Exit { code: FOR_GOOD }) => {
                // The world starts it again, and so would hide a node that is lost to its cluster.
                let why = &self.complaint;
                assert!(why.starts_with(FENCED), "stays-down: a controller ends for good: {why}");
            }
            _ => {}
        }
        output
    }
}
