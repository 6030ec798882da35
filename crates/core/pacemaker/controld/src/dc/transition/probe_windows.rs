//! [CTRL-59] Adapts the size of probe batches to each node's speed.

use std::collections::BTreeMap;

use crate::links::cib::batch_scale;
use crate::probe_queue::WINDOW;

/// After this many rounds without a return, a node's batches double again.
const ROUNDS_TO_RECOVER: u32 = 4;
const MAX_HALVINGS: u32 = 6;

/// For each node that has returned probes, the rounds until its batches have their full size.
#[derive(Debug, Default)]
pub(super) struct ProbeWindows(BTreeMap<String, u32>);

impl ProbeWindows {
    pub(super) fn size(&self, node: &str, active_nodes: usize) -> u32 {
        let halvings = self.0.get(node).map_or(0, |rounds| rounds.div_ceil(ROUNDS_TO_RECOVER));
        // The request for a larger batch might have to be compressed.
        (WINDOW * batch_scale(active_nodes).min(2)) >> halvings
    }

    pub(super) fn on_returned(&mut self, node: &str) {
        let rounds = self.0.entry(node.to_owned()).or_default();
        *rounds = (rounds.div_ceil(ROUNDS_TO_RECOVER) + 1).min(MAX_HALVINGS) * ROUNDS_TO_RECOVER;
    }

    pub(super) fn on_sent(&mut self, node: &str) {
        if let Some(rounds) = self.0.get_mut(node) {
            *rounds = rounds.saturating_sub(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_recover_after_a_brief_overload() {
        let mut windows = ProbeWindows::default();
        (0..2).for_each(|_| windows.on_returned("n1"));
        let sizes = [(); 9].map(|()| {
            let size = windows.size("n1", 3);
            windows.on_sent("n1");
            size
        });
        assert_eq!(sizes, [8, 8, 8, 8, 16, 16, 16, 16, 32]);
        assert_eq!(windows.size("n2", 32), 64);
    }
}
