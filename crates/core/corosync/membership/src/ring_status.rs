//! What the daemon reports to its driver about the ring: the membership, quorum and readiness.

use sansio::cluster::RingId;
use sansio::edge::Output;
use sansio::observe::Event;

use crate::outbox::Outbox;

#[derive(Clone, Debug, Default)]
pub(crate) struct RingStatus {
    /// The regular ring that was installed last.
    installed: Option<RingId>,
    /// Whether the services have completed their first synchronization.
    is_ready: bool,
}

impl RingStatus {
    pub(crate) fn is_ready(&self) -> bool {
        self.is_ready
    }

    pub(crate) fn install(&mut self, ring: RingId) {
        self.installed = Some(ring);
    }

    /// Reports quorum for the ring that was installed last, even while the next one is forming.
    /// Before the first ring there is no membership to which the result could apply.
    pub(crate) fn report_quorum(&self, quorate: bool, out: &mut Outbox) {
        out.extend(self.installed.map(|ring| Output::Observe(Event::Quorum { ring, quorate })));
    }

    /// After the first synchronization, lets the driver accept clients and returns true.
    pub(crate) fn on_synchronized(&mut self, out: &mut Outbox) -> bool {
        let is_first = !std::mem::replace(&mut self.is_ready, true);
        out.extend(is_first.then_some(Output::Ready));
        is_first
    }
}
