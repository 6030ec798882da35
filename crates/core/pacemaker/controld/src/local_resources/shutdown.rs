//! The controller wants to leave: what is still to be waited for.

use sansio::Now;
use sansio::edge::Level;

use crate::local_resources::resources::LocalResources;

/// What is not over when the controller wants to leave.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rest {
    /// Actions under way that do not recur, by key.
    pub pending: Vec<String>,
    /// Resources that are active here.
    pub active: Vec<String>,
    /// Whether the history or a claim shows a resource that may be active.
    pub has_claims: bool,
}

impl Rest {
    /// Whether the controller can leave: nothing is under way. Resources that are
    /// still active do not hold it up (the reference logs them as an error).
    pub fn is_over(&self) -> bool {
        self.pending.is_empty()
    }
}

impl LocalResources {
    /// Ends recurring actions before the controller leaves, and says what is not
    /// over; to be asked again after each event until [`Rest::is_over`].
    pub fn wind_down(&mut self, _: Now) -> Rest {
        if self.cancel_where(false, |_| true) {
            self.log(Level::Info, "Cancelling recurring operations before shutdown".to_owned());
        }
        let all = self.active.values().chain(self.link.ordered());
        let once = all.filter(|active| active.op.interval_ms == 0);
        let pending = once.map(|active| active.op.name()).collect();
        let active = self.history.iter().filter(|(_, record)| record.is_active());
        let active: Vec<String> = active.map(|(rsc, _)| rsc.clone()).collect();
        let has_claims = !active.is_empty() || self.claims.iter().next().is_some();
        Rest { pending, active, has_claims }
    }
}
