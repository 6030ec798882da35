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
    /// The ID of the node, its awaited attribute, and the end of the wait. Further failures do not
    /// extend it.
    awaited: Option<(String, String, Mono)>,
}

impl FailCountWait {
    pub(crate) fn on_input(&mut self, cib_nodes: usize) {
        *self = Self { is_cib_large: cib_nodes >= LARGE_CIB_NODES, awaited: None };
    }

    pub(crate) fn on_requested(&mut self, now: Mono, node_id: &str, attribute: String) {
        if self.is_cib_large {
            self.awaited.get_or_insert((node_id.to_owned(), attribute, now + MAX_WAIT));
        }
    }

    pub(crate) fn on_written(&mut self, node_id: Option<&str>, element: NodeRef<'_>) {
        let mut pairs = std::iter::once(element).chain(element.descendants());
        self.awaited.take_if(|(node, name, _)| {
            node_id == Some(node) && pairs.any(|pair| pair.attr("name") == Some(name))
        });
    }

    pub(crate) fn deadline(&self, now: Mono) -> Option<Mono> {
        self.awaited.as_ref().map(|(.., until)| *until).filter(|until| now < *until)
    }
}
