//! Finds out what the controller must wait for before it exits.

use sansio::Now;
use sansio::edge::Level;

use crate::local_resources::resources::LocalResources;

/// What remains on a node whose controller is about to exit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ShutdownStatus {
    /// The operation keys of the pending non-recurring actions.
    pub(crate) pending: Vec<String>,
    /// The IDs of the resources that the history shows as active.
    pub(crate) active: Vec<String>,
    /// Whether the history or a claim shows a resource that may be active.
    pub(crate) has_claims: bool,
    /// Whether an active resource outlasts Pacemaker, unlike a fence device or a connection.
    pub(crate) has_services: bool,
}

impl ShutdownStatus {
    /// Whether the controller may exit. Active resources do not prevent that; as upstream, they are
    /// only logged as an error.
    pub(crate) fn is_complete(&self) -> bool {
        self.pending.is_empty()
    }
}

impl LocalResources {
    /// Cancels all recurring actions, and returns what remains. The caller repeats this after each
    /// event until [`ShutdownStatus::is_complete`].
    pub(crate) fn wind_down(&mut self, _: Now) -> ShutdownStatus {
        if self.cancel_where(false, |_| true) {
            self.log(Level::Info, "Cancelling recurring operations before shutdown".to_owned());
        }
        let all = self.active.values().chain(self.link.unconfirmed());
        let non_recurring = all.filter(|active| active.op.interval_ms == 0);
        let pending = non_recurring.map(|active| active.op.op_key()).collect();
        let active = self.history.iter().filter(|(_, record)| record.is_active());
        let active: Vec<String> = active.map(|(rsc, _)| rsc.clone()).collect();
        // A service that is still migrating can arrive after Pacemaker has exited.
        let mut claims = self.claims.iter().chain(self.claims.arrivals());
        let has_claims = !active.is_empty() || claims.next().is_some();
        ShutdownStatus { pending, active, has_claims, has_services: self.has_services() }
    }

    /// [FENCE-32] Whether a remote node runs no service, and none is starting or arriving there.
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_services() && self.claims.iter().next().is_none()
    }

    pub(crate) fn has_services(&self) -> bool {
        let mut active = self.history.values().filter(|it| it.is_active()).map(|it| &it.agent);
        active.any(|it| !it.is_connection() && !it.class.eq_ignore_ascii_case("stonith"))
            || self.claims.arrivals().next().is_some()
    }
}
