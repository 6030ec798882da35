//! [CTRL-75] Postpones an expensive calculation that a new fail count is about to invalidate.

use std::time::Duration;

use ha_xml::NodeRef;
use sansio::Mono;

/// With fewer XML nodes in the CIB, a calculation ends about when the fail count is written.
const LARGE_CIB_NODES: usize = 10_000;
const MAX_WAIT: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(crate) struct FailCountWait {
    is_cib_large: bool,
    /// The awaited attribute, and the end of the wait. Further failures do not extend it.
    awaited: Option<(String, Mono)>,
}

impl FailCountWait {
    pub(crate) fn on_input(&mut self, cib_nodes: usize) {
        *self = Self { is_cib_large: cib_nodes >= LARGE_CIB_NODES, awaited: None };
    }

    pub(crate) fn on_requested(&mut self, now: Mono, attribute: String) {
        if self.is_cib_large {
            self.awaited.get_or_insert((attribute, now + MAX_WAIT));
        }
    }

    pub(crate) fn on_written(&mut self, element: NodeRef<'_>) {
        let mut pairs = std::iter::once(element).chain(element.descendants());
        self.awaited.take_if(|(name, _)| pairs.any(|pair| pair.attr("name") == Some(name)));
    }

    pub(crate) fn deadline(&self, now: Mono) -> Option<Mono> {
        self.awaited.as_ref().map(|(_, until)| *until).filter(|until| now < *until)
    }
}
