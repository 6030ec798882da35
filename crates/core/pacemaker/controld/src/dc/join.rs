//! The DC's side of a join round. The DC takes part in its own round like any other node.
//!
//! ```text
//!   DC     offer ──▶            ──▶ best CIB to all ──▶ result ──▶
//!   node          ◀── request                                   ◀── confirm, with its history
//! ```
//!
//! This file has the offers and requests (integration), and `finalize` has the rest.

mod admission;
mod finalize;
mod history;
mod partitions;
mod tickets;

use std::collections::BTreeMap;
use std::time::Duration;

use cib::CallOptions;
use cib_status::NodeState;
use ha_xml::{Document, NodeRef};
use messaging::cluster::{MembershipState, Peer};
use pcmk_types::FeatureSet;
use sansio::edge::Level;
use sansio::{Mono, mutant};

use self::admission::Admission;
pub(crate) use self::finalize::RestartRound;
use self::partitions::Partitions;
use super::transition::{Abort, Transition};
use crate::executors::Executors;
use crate::fsm::{Finalizing, Fsm, Signal, State};
use crate::join::FEATURE_LIMIT;
use crate::links::cib::{CibLink, CibReply, CibRequest, Purpose};
use crate::message::{CrmMessage, Header, system};
use crate::nodes::{Expected, JoinPhase, Nodes};
use crate::options::Options;
use crate::runtime::{Runtime, Timer};

/// How long a fenced node has to answer its offer. Later it joins in a round of its own.
const FENCED_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the round waits for a node that has not joined before.
const NEWCOMER_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(crate) struct JoinRound {
    id: i32,
    admission: Admission,
    partitions: Partitions,
    /// The call ID and the node of the query of ticket states for which the sync waits.
    ticket_query: Option<(i32, String)>,
    /// The conflict for which a node was asked to raise its epoch since the last sync.
    conflict: Option<partitions::Conflict>,
    /// The end of `join-integration-timeout`.
    deadline: Mono,
    /// Nodes that got an offer although they were fenced.
    fenced: Vec<u32>,
    /// By node name: the call ID of a CIB query, and the incomplete history that is written once
    /// that query is answered.
    incomplete: BTreeMap<String, (i32, Document)>,
    /// Consecutive rounds in which the node with the best CIB was unreachable.
    sync_retries: u32,
    /// The membership for which the offers were made.
    offered_membership: u64,
    /// The latest membership for which new offers were requested.
    noticed_membership: u64,
}

impl JoinRound {
    /// Readmits a node whose CIB could not be synchronized, because it has left the cluster.
    /// If the node was asked to raise its epoch, returns the call ID of the query that follows that.
    pub(crate) fn on_node_left(&mut self, name: &str) -> Option<i32> {
        self.admission.clear_failed_sync(name);
        self.conflict.take_if(|conflict| conflict.quorate == name).map(|conflict| conflict.query)
    }

    /// Raises the signal for the next phase if no node is outstanding, or for new offers if the
    /// membership has changed.
    pub(crate) fn check(&mut self, fsm: &mut Fsm, nodes: &Nodes, cib: &CibLink) {
        if !fsm.is_dc() {
            return;
        }
        let membership = nodes.membership_id();
        if self.offered_membership != membership {
            if self.noticed_membership < membership {
                self.noticed_membership = membership;
                fsm.raise_first(Signal::NodeJoin(None));
            }
            return;
        }
        let is_empty = |phase| nodes.roster().count(phase) == 0;
        let outstanding = [JoinPhase::Welcomed, JoinPhase::Integrated, JoinPhase::Finalized];
        match fsm.state() {
            // [CTRL-78] The reply starts the round again.
            State::Integration if cib.is_pending(&Purpose::DcOptions) => {}
            State::Integration if is_empty(JoinPhase::Welcomed) => {
                fsm.raise_first(Signal::Integrated);
            }
            State::Finalizing(Finalizing::Confirming)
                if outstanding.into_iter().all(is_empty) && !cib.has_pending_updates() =>
            {
                fsm.raise(Signal::Finalized);
            }
            _ => {}
        }
    }

    #[cfg(test)]
    pub(crate) fn id(&self) -> i32 {
        self.id
    }
}

pub(crate) struct DcJoin<'a> {
    pub(crate) round: &'a mut JoinRound,
    pub(crate) rt: &'a mut Runtime,
    pub(crate) fsm: &'a mut Fsm,
    pub(crate) options: &'a Options,
    pub(crate) nodes: &'a mut Nodes,
    pub(crate) cib: &'a mut CibLink,
    pub(crate) executors: &'a mut Executors,
    pub(crate) transition: &'a mut Transition,
}

impl DcJoin<'_> {
    /// Starts a new round with all nodes.
    pub(crate) fn offer_all(&mut self) {
        self.round.id = messaging::counter::next(self.round.id);
        self.rt.log(Level::Debug, format!("Starting new join round join-{}", self.round.id));
        self.nodes.roster_mut().reset_joins();
        self.round.admission.start_round();
        (self.round.partitions, self.round.ticket_query) = (Partitions::default(), None);
        self.fsm.unset_dc(self.rt);
        for peer in self.nodes.peers() {
            self.offer(&peer, false);
        }
        if !self.lost_without_expectation().is_empty() {
            let query =
                CibRequest::query("/cib/status/node_state[@in_ccm]").with(CallOptions::XPATH);
            self.cib.send(self.rt, query, Purpose::ExpectedStates);
        }
        self.log_outstanding();
    }

    /// Adds a node to the round, or without a name every node that has not joined.
    pub(crate) fn offer_new(&mut self, name: Option<&str>) {
        let Some(name) = name else {
            for peer in self.nodes.peers() {
                self.offer(&peer, true);
            }
            return self.check();
        };
        // The DC joins again too, so that its own CIB is compared with the new node's.
        let local = (!self.nodes.is_local(name)).then(|| self.nodes.local_name().to_owned());
        for name in std::iter::once(name).chain(local.as_deref()) {
            if let Some(peer) = self.nodes.peer_named(name).cloned() {
                self.offer(&peer, false);
            }
        }
        self.transition.abort(self.rt, self.fsm, Abort::restart("Node join"));
        self.log_outstanding();
    }

    /// [CTRL-17] Gives a fenced node only a short time to answer its offer. It may be hung, and the
    /// recovery of its resources must not wait for the full integration timeout.
    pub(crate) fn limit_wait_for_fenced(&mut self, name: &str) {
        if *self.fsm.state() == State::Integration {
            self.round.fenced.extend(self.nodes.id_of(name));
            self.rt.arm(Timer::FencedJoin, FENCED_TIMEOUT);
        }
    }

    /// [CTRL-35] Decides, from the CIB's node states, which lost nodes are expected to be members
    /// and so must be fenced.
    ///
    /// For a node that was lost together with the previous DC, the CIB holds what that DC expected.
    /// If the CIB has nothing, the node may be the DC of another partition, and must be fenced. So
    /// must a node that was lost with a controller that no DC had admitted yet, because its entry
    /// may be older than that controller.
    pub(crate) fn on_expected_states(&mut self, reply: &CibReply) {
        let root = reply.output();
        let all = root.into_iter().flat_map(|root| std::iter::once(root).chain(root.descendants()));
        let states = all.filter(|node| node.is_element() && node.is("node_state"));
        let listed: Vec<u32> = states.filter_map(|state| state.xml_id()?.parse().ok()).collect();
        for node in self.lost_without_expectation() {
            let roster = self.nodes.roster_mut();
            let record = roster.get(node);
            let is_reliable =
                record.is_idle || listed.contains(&node) && !record.lost_with_controller;
            if mutant::active("CTRL-35/remove") {
                roster.expect(node, Expected::Down);
            } else if !is_reliable && !mutant::active("CTRL-35/weaken") {
                roster.expect(node, Expected::Member);
            }
        }
    }

    /// Logs a warning if the announcing node has an incompatible feature set. Such a node exits
    /// when it gets an offer, and otherwise only its own log would show why.
    pub(crate) fn warn_if_incompatible(&mut self, announcement: NodeRef<'_>) {
        let cluster = self.fsm.feature_set();
        if let Some((name, joiner)) = announcement.attr("src").zip(announcement.attr("version"))
            && !cluster.accepts_joiner(FeatureSet::parse(joiner))
        {
            let text = format!(
                "Node {name} cannot join: its feature set {joiner} is incompatible with the \
                 cluster's ({cluster}). Upgrade the node"
            );
            self.rt.log(Level::Warning, text);
        }
    }

    /// [CTRL-10] Admits or rejects the sender of a join request. Requests of other rounds are
    /// ignored.
    pub(crate) fn on_request(&mut self, request: NodeRef<'_>) {
        let Some((node, name)) = self.nodes.sender(request) else {
            return self.rt.log(Level::Error, "Ignoring invalid join request without node name");
        };
        let round = self.round.id;
        if !self.is_current_round(request) && !mutant::active("CTRL-10/remove") {
            let text =
                format!("Ignoring join request from {name}: the current round is join-{round}");
            self.rt.log(Level::Debug, text);
            return self.check();
        }
        // [CTRL-10] The round has gone on without this node, which now waits for a result.
        if self.nodes.roster().get(node).join == JoinPhase::None && self.nodes.is_active(node) {
            return self.offer_new(Some(name));
        }
        let joiner = request.attr("crm_feature_set");
        let max = request.attr(FEATURE_LIMIT).or(joiner).map(FeatureSet::parse);
        self.nodes.roster_mut().set_max_feature_set(node, max);
        let queues_probes = request.attr(crate::probe_queue::SUPPORTED).is_some();
        self.nodes.roster_mut().set_queues_probes(node, queues_probes);
        let verdict = self.round.admission.admit(self.nodes, self.fsm.feature_set(), name, request);
        let (phase, expected) = match verdict {
            Ok(()) => {
                self.round.partitions.record(name, request);
                (JoinPhase::Integrated, Expected::Member)
            }
            Err(rejection) => {
                let text =
                    format!("Rejecting join-{round} request from node {name} because {rejection}");
                self.rt.log(Level::Error, text);
                let understands = FeatureSet::parse_or_zero(joiner).has_join_nack();
                (if understands { JoinPhase::Nack } else { JoinPhase::NackQuiet }, Expected::Banned)
            }
        };
        self.set_phase(node, phase);
        self.nodes.roster_mut().expect(node, expected);
        self.check();
    }

    pub(crate) fn arm_integration(&mut self) {
        let timeout = self.options.integration_timeout;
        self.round.deadline = self.rt.now().mono + timeout;
        self.rt.arm(Timer::Integration, timeout.min(NEWCOMER_TIMEOUT));
    }

    /// [CTRL-12] Drops the unresponsive nodes that the CIB's status does not show as joined. No
    /// action begins during a join, so only a node that has been a working member gets the full
    /// timeout: leaving such a node out would get it fenced.
    pub(crate) fn on_joined_nodes(&mut self, reply: &CibReply) {
        let roster = self.nodes.roster();
        if *self.fsm.state() != State::Integration || roster.count(JoinPhase::Integrated) == 0 {
            return;
        }
        let Some(status) = reply.output().filter(|_| reply.is_ok()) else { return };
        let has_joined = |node: &u32| {
            let state = status.child_with_id("node_state", &node.to_string()).map(NodeState);
            state.is_some_and(|it| it.join() == Some("member") && it.expected() == Some("member"))
        };
        let mut silent = roster.in_phase(JoinPhase::Welcomed);
        silent.retain(|node| !has_joined(node));
        self.continue_without(silent);
        self.check();
    }

    /// Continues the round with the nodes that have answered, once `join-integration-timeout` has
    /// expired. Before that, it queries the status for [`Self::on_joined_nodes`].
    pub(crate) fn on_integration_timeout(&mut self) {
        let left = self.round.deadline.since(self.rt.now().mono);
        if !left.is_zero() {
            self.cib.send(self.rt, CibRequest::query("status"), Purpose::JoinedNodes);
            return self.rt.arm(Timer::Integration, left.min(NEWCOMER_TIMEOUT));
        }
        if self.nodes.roster().count(JoinPhase::Integrated) == 0 {
            return self.fsm.raise(Signal::Elect("no node responded to the join offer".to_owned()));
        }
        self.continue_without(self.nodes.roster().in_phase(JoinPhase::Welcomed));
        self.fsm.raise(Signal::Integrated);
    }

    /// [CTRL-17] Drops the fenced nodes that have not answered their offers. All other nodes keep
    /// their full timeout.
    pub(crate) fn on_fenced_timeout(&mut self) {
        let mut silent = std::mem::take(&mut self.round.fenced);
        silent.retain(|node| self.nodes.roster().get(*node).join == JoinPhase::Welcomed);
        if *self.fsm.state() == State::Integration && !silent.is_empty() {
            self.continue_without(silent);
            self.check();
        }
    }

    pub(crate) fn check(&mut self) {
        self.round.check(self.fsm, self.nodes, self.cib);
    }

    fn offer(&mut self, peer: &Peer, only_if_new: bool) {
        let Some(node) = peer.node.map(|node| node.0) else { return };
        let round = self.round.id;
        let Some(name) = peer.name.as_deref().filter(|_| peer.is_active()) else {
            let name = peer.name.as_deref().unwrap_or("with unknown name");
            let text = format!("Not making join-{round} offer to inactive node {name}");
            return self.rt.log(Level::Info, text);
        };
        self.round.offered_membership = self.nodes.membership_id();
        if only_if_new && self.nodes.roster().get(node).join > JoinPhase::None {
            return;
        }
        let feature_set = self.fsm.feature_set().to_string();
        let offer = self.message("join_offer", name).with("crm_feature_set", &feature_set);
        self.rt.log(Level::Info, format!("Sending join-{round} offer to {name}"));
        self.nodes.send(self.rt, name, &offer);
        self.nodes.roster_mut().set_join(node, JoinPhase::Welcomed);
    }

    /// The nodes that this controller saw leave uncleanly while it was not the DC.
    fn lost_without_expectation(&self) -> Vec<u32> {
        let lost = self.nodes.iter().filter(|peer| peer.state == Some(MembershipState::Lost));
        let ids = lost.filter_map(|peer| peer.node).map(|node| node.0);
        ids.filter(|node| self.nodes.roster().get(*node).expected.is_none()).collect()
    }

    fn continue_without(&mut self, silent: Vec<u32>) {
        for node in silent {
            let name = self.nodes.name_of(node).unwrap_or_else(|| node.to_string());
            let text =
                format!("Node {name} failed to respond to join offer, continuing without it");
            self.rt.log(Level::Warning, text);
            self.set_phase(node, JoinPhase::None);
        }
    }

    /// A message of the current round to one node.
    fn message(&mut self, task: &str, node: &str) -> CrmMessage {
        let header = Header { task, to: system::CONTROLLER, from: system::DC, host: Some(node) };
        CrmMessage::request(self.rt, self.fsm, header)
            .with("join_id", &self.round.id.to_string())
            .with("dc-leaving", &self.fsm.is_shutting_down().to_string())
    }

    fn is_current_round(&self, message: NodeRef<'_>) -> bool {
        message.attr("join_id").and_then(|text| text.parse().ok()) == Some(self.round.id)
    }

    fn log_outstanding(&mut self) {
        let (round, count) = (self.round.id, self.nodes.roster().count(JoinPhase::Welcomed));
        let text = format!("Waiting on join-{round} requests from {count} outstanding nodes");
        self.rt.log(Level::Info, text);
    }

    fn set_phase(&mut self, node: u32, next: JoinPhase) {
        let current = self.nodes.roster().get(node).join;
        if current == next || current.may_become(next) {
            return self.nodes.roster_mut().set_join(node, next);
        }
        let (round, current, next) = (self.round.id, current.name(), next.name());
        let text =
            format!("Rejecting join-{round} phase update for node {node}: {current} to {next}");
        self.rt.log(Level::Warning, text);
    }
}
