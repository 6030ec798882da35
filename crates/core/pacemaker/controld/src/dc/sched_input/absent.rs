//! Nodes that may have started in another partition, where the policy lets every partition run
//! resources.

use ha_xml::{Document, NodeRef};
use sansio::mutant;

use crate::Controller;
use crate::arrivals::is_lost;
use crate::note::is_true;
use crate::options::Options;
use crate::roster::Expected;
use crate::seen::is_member;

impl Controller {
    /// [CTRL-53] The states, marked for fencing, of nodes that only an inherited CIB shows as down.
    ///
    /// Such a node may have started again behind the split, with a CIB that shows this node as
    /// down. Each would fence the other's companions and then start the same resources.
    pub(crate) fn unconfirmed_down(&self, options: &Options, cib: NodeRef<'_>) -> Vec<Document> {
        let states = cib.child("status").into_iter().flat_map(NodeRef::elements);
        let is_remote = |state: &NodeRef<'_>| state.attr("remote_node").is_some_and(is_true);
        let states: Vec<_> = states.filter(|s| s.is("node_state") && !is_remote(s)).collect();
        let acts_without_quorum = options.ignores_quorum && !self.membership.quorate;
        // Nodes that all left cleanly are no sign of a split.
        let is_split = states.iter().any(|state| is_lost(*state));
        if !(acts_without_quorum && is_split && options.fences_unseen)
            || mutant::active("CTRL-53/remove")
        {
            return Vec::new();
        }
        let down = states.into_iter().filter(|state| {
            let is_trusted = mutant::active("CTRL-53/weaken") && state.attr("join") == Some("down");
            !is_member(*state) && state.attr("expected") == Some("down") && !is_trusted
        });
        let unconfirmed = down.filter_map(|state| {
            let (id, name) = (state.xml_id()?, state.attr("uname")?);
            (!self.has_observed(id.parse().ok()?)).then(|| self.unseen(id, name, Some("member")))
        });
        unconfirmed.collect()
    }

    /// Whether this controller has seen the node as a member, or was notified of its fencing.
    fn has_observed(&self, node: u32) -> bool {
        self.peer(node).is_some_and(|peer| peer.state.is_some())
            || self.roster.get(node).expected == Some(Expected::Down)
    }
}
