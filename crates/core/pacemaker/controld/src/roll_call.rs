//! [CTRL-73] Finds out at a cold start that no DC exists, so that the first election need not wait
//! for `dc-deadtime`.

use std::collections::BTreeSet;

use ha_xml::NodeRef;

use crate::fsm::{Fsm, Signal, State};
use crate::message::{CrmMessage, Header};
use crate::nodes::Nodes;
use crate::runtime::Runtime;

/// In a `noop`: the sender has seen neither a DC nor an election, and none of its nodes is absent.
const AWAITS_DC: &str = "awaits_dc";

#[derive(Debug, Default)]
pub(crate) struct RollCall {
    /// The nodes of Corosync's nodelist. Without a list, further nodes may appear at any time.
    listed: BTreeSet<u32>,
    /// The names of the cluster nodes in the local CIB, once they are known.
    in_cib: Option<Vec<String>>,
    /// The nodes whose present controller has reported [`AWAITS_DC`].
    waiting: BTreeSet<u32>,
    /// Whether all present controllers have received this node's report.
    has_reported: bool,
    is_over: bool,
}

impl RollCall {
    pub(crate) fn on_nodelist(&mut self, nodes: impl Iterator<Item = u32>) {
        self.listed = nodes.collect();
    }

    pub(crate) fn on_cib_nodes(&mut self, section: NodeRef<'_>) {
        let nodes = section.elements().filter(|node| node.attr("type") != Some("remote"));
        self.in_cib = Some(nodes.filter_map(|node| Some(node.attr("uname")?.to_owned())).collect());
    }

    pub(crate) fn on_peer_message(&mut self, node: u32, message: NodeRef<'_>) {
        match message.attr("crm_task") {
            Some("noop") if message.attr(AWAITS_DC).is_some() => _ = self.waiting.insert(node),
            Some("vote" | "join_offer") => self.is_over = true,
            _ => {}
        }
    }

    pub(crate) fn on_controller_left(&mut self, node: u32) {
        self.waiting.remove(&node);
        self.has_reported = false;
    }

    /// Sends this node's report or starts the election, if either is due. Returns whether it was.
    pub(crate) fn step(&mut self, rt: &mut Runtime, fsm: &mut Fsm, nodes: &mut Nodes) -> bool {
        if self.is_over || *fsm.state() != State::Pending || !self.are_all_present(nodes) {
            return false;
        }
        if !std::mem::replace(&mut self.has_reported, true) {
            let report = CrmMessage::request(rt, fsm, Header::to_controllers("noop"));
            nodes.broadcast(rt, &report.with(AWAITS_DC, "true"));
            return true;
        }
        let mut members = nodes.iter().filter(|peer| peer.is_active()).filter_map(|peer| peer.node);
        self.is_over = members.all(|node| self.waiting.contains(&node.0));
        if self.is_over {
            fsm.raise(Signal::Elect("all nodes are present, and none has a DC".into()));
        }
        self.is_over
    }

    fn are_all_present(&self, nodes: &Nodes) -> bool {
        !self.listed.is_empty()
            && self.listed.iter().all(|node| nodes.is_active(*node))
            && self
                .in_cib
                .as_ref()
                .is_some_and(|all| all.iter().all(|it| nodes.is_active_named(it)))
    }
}
