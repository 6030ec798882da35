//! A node's side of a join round. `dc::join` has the DC's side.

use ha_xml::{Document, NodeRef};
use messaging::cluster::MembershipState;
use pcmk_types::FeatureSet;
use pcmk_types::boolean::is_true;
use sansio::edge::Level;
use sansio::mutant;

use crate::dc::throttle::Throttle;
use crate::executors::Executors;
use crate::fsm::{Fsm, State};
use crate::lineage::LineageTracker;
use crate::links::attrd::AttrdLink;
use crate::links::cib::{CibLink, CibReply, CibRequest, Purpose};
use crate::message::{CrmMessage, Header, system};
use crate::nodes::status::{Fields, node_state};
use crate::nodes::{Expected, Nodes};
use crate::options::Options;
use crate::revocations::{self, Revocations};
use crate::runtime::{Exit, Runtime, Timer};
use crate::xml::{add, element, set_root};

/// Systole's addition to a join request: the highest feature set that the node supports.
pub(crate) const FEATURE_LIMIT: &str = "feature_limit";
/// In a join request: the feature set that the node's CIB had, if the DC has offered a lower one.
pub(crate) const FORMER_FEATURE_SET: &str = "former_feature_set";
/// In a join result: the node was fenced since it last joined.
pub(crate) const WAS_FENCED: &str = "was_fenced";
/// In a join confirmation: whether the history covers all that the node has reported before.
pub(crate) const IS_COMPLETE: &str = "history_is_complete";
/// In a join request: whether the node has had quorum ever since its last join.
pub(crate) const KEPT_QUORUM: &str = "kept_quorum";
/// In a join request: the [`Revocations`] of a node that has joined before.
pub(crate) const REVOKED_TICKETS: &str = "revoked_tickets";

#[derive(Debug, Default)]
pub(crate) struct JoinState {
    /// `PCMK_node_start_state`
    start_state: Option<String>,
    has_joined: bool,
    /// The call ID of the pending query of the CIB's version.
    generation_call: Option<i32>,
    /// The IDs of the set and the `nvpair` that hold this node's `standby` attribute.
    standby_ids: Option<(String, String)>,
    /// What the next join request reports.
    revocations: Revocations,
    pub(crate) lineage: LineageTracker,
}

impl JoinState {
    /// Takes the reply to [`Purpose::OwnTickets`].
    pub(crate) fn on_tickets(&mut self, reply: &CibReply) {
        let tickets = reply.output().filter(|_| reply.is_ok());
        self.revocations = tickets.map(Revocations::read).unwrap_or_default();
    }

    pub(crate) fn has_joined(&self) -> bool {
        self.has_joined
    }

    pub(crate) fn new(start_state: Option<String>) -> Self {
        Self { start_state, ..Self::default() }
    }

    /// Records the IDs of the local node's existing `standby` attribute, so that the start state
    /// overwrites it. A second `nvpair` after it would have no effect.
    pub(crate) fn on_standby_query(&mut self, nodes: &Nodes, reply: &CibReply) {
        let entry = reply.output().zip(nodes.local());
        let entry =
            entry.and_then(|(list, local)| list.child_with_id("node", &local.id.to_string()));
        let sets = entry.into_iter().flat_map(NodeRef::elements);
        let mut sets =
            sets.filter(|set| set.is("instance_attributes") && set.child("rule").is_none());
        self.standby_ids = sets.find_map(|set| {
            let pair = set.elements().find(|pair| pair.attr("name") == Some("standby"))?;
            Some((set.xml_id()?.to_owned(), pair.xml_id()?.to_owned()))
        });
    }
}

pub(crate) struct MemberJoin<'a> {
    pub(crate) state: &'a mut JoinState,
    pub(crate) rt: &'a mut Runtime,
    pub(crate) fsm: &'a mut Fsm,
    pub(crate) options: &'a Options,
    pub(crate) nodes: &'a mut Nodes,
    pub(crate) cib: &'a mut CibLink,
    pub(crate) attrd: &'a mut AttrdLink,
    pub(crate) executors: &'a mut Executors,
    pub(crate) throttle: &'a Throttle,
}

impl MemberJoin<'_> {
    /// Asks for an offer from whichever node is the DC, and waits `dc-deadtime` for it.
    pub(crate) fn announce(&mut self) {
        if !self.fsm.is_dc() {
            self.fsm.unset_dc(self.rt);
        }
        let message = self.message("join_announce", None);
        self.nodes.broadcast(self.rt, &message);
        self.rt.arm(Timer::DcDeadtime, self.options.dc_deadtime);
    }

    /// [CTRL-19] Whether an offer is this node's own from when it was the DC, or comes from
    /// another node than the DC that it has joined. A request for it would never be answered.
    pub(crate) fn is_stray(&self, from: &str) -> bool {
        (self.nodes.is_local(from) && !self.fsm.is_dc())
            || (*self.fsm.state() == State::Member && self.fsm.dc_is_not(from))
    }

    /// Adopts the DC's feature set, and queries the CIB's version for the join request.
    pub(crate) fn on_offer(&mut self, offer: NodeRef<'_>) {
        let dc_feature_set =
            offer.attr("crm_feature_set").map_or(FeatureSet::UNSTATED_DC, FeatureSet::parse);
        let max = self.fsm.max_feature_set();
        if !dc_feature_set.accepts_joiner(max) {
            let dc_feature_set =
                offer.attr("crm_feature_set").map_or(dc_feature_set.to_string(), str::to_owned);
            let text = format!(
                "Local feature set ({max}) is incompatible with DC's ({dc_feature_set}): the cluster is \
                 newer than this node supports, so upgrade the node"
            );
            self.rt.log(Level::Error, text);
            return self.rt.exit(Exit::Fatal);
        }
        // [FL-8] An offer of an old release states the feature set only as the message's version.
        let stated = offer.attr("crm_feature_set").or(offer.attr("version")).map(FeatureSet::parse);
        if let Some(stated) = stated.filter(|stated| *stated < FeatureSet::LOWEST) {
            let text = format!(
                "The DC has feature set {stated}, but Systole can join only clusters with {} \
                 (Pacemaker 2.0.5) or later. Upgrade Pacemaker on the other nodes first, or stop \
                 the cluster on all nodes and migrate them together",
                FeatureSet::LOWEST
            );
            self.rt.log(Level::Error, text);
            return self.rt.exit(Exit::Fatal);
        }
        if !self.fsm.is_dc() {
            self.fsm.set_feature_set(dc_feature_set);
        }
        if self.accept_dc(offer) {
            if self.state.start_state.is_some() && !self.state.has_joined {
                self.cib.send(self.rt, CibRequest::query("nodes"), Purpose::Standby);
            }
            if self.state.has_joined {
                self.cib.send(self.rt, revocations::query(), Purpose::OwnTickets);
            }
            let purpose = Purpose::Generation(offer.attr("join_id").unwrap_or_default().to_owned());
            let call = self.cib.send(self.rt, CibRequest::query_root(), purpose);
            self.state.generation_call = Some(call);
        }
        if *self.fsm.state() == State::Pending {
            // The DC may fail before it sends the result, but it may also wait this long for others.
            let timeout = self.options.integration_timeout + self.options.finalization_timeout;
            self.rt.arm(Timer::DcDeadtime, timeout);
        }
    }

    /// Sends the join request, if the query belongs to the latest offer.
    pub(crate) fn on_generation(&mut self, round: &str, reply: &CibReply) {
        if self.state.generation_call.take_if(|call| *call == reply.call).is_none() {
            return;
        }
        let Some(cib) = reply.output().filter(|_| reply.is_ok()) else {
            let error = reply.error();
            let text = format!("Could not retrieve version details for join-{round}: {error}");
            return self.rt.fail(Level::Error, text);
        };
        let Some(dc) = self.fsm.dc().map(str::to_owned) else { return };
        let mut tuple = element("generation_tuple", &[]);
        cib.attrs().for_each(|attr| set_root(&mut tuple, attr.name, attr.value));
        let mut request = self
            .message("join_request", Some(&dc))
            .with_data(tuple.root())
            .with("join_id", round)
            .with("crm_feature_set", &self.fsm.feature_set().to_string())
            .with(crate::probe_queue::SUPPORTED, "true")
            .with(FEATURE_LIMIT, &self.fsm.max_feature_set().to_string())
            .with(KEPT_QUORUM, &self.nodes.has_kept_quorum().to_string());
        request = self.state.lineage.lineage().add_to(request);
        if !self.state.revocations.is_empty() {
            request = request.with(REVOKED_TICKETS, &self.state.revocations.to_string());
        }
        let former = self.fsm.settled_feature_set();
        if former.has_schema_4_0() && former > self.fsm.feature_set() {
            request = request.with(FORMER_FEATURE_SET, &former.to_string());
        }
        self.rt.log(Level::Debug, format!("Respond to join offer join-{round} from {dc}"));
        self.nodes.send(self.rt, &dc, &request);
    }

    /// Confirms an accepted join with this node's history. Returns whether it did.
    pub(crate) fn on_result(&mut self, result: NodeRef<'_>) -> bool {
        let round = result.attr("join_id").unwrap_or_default();
        let from = result.attr("src").unwrap_or_default();
        if !result.attr("join_ack_nack").is_some_and(is_true) {
            self.on_rejection(round, from);
            return false;
        }
        if !self.fsm.is_dc() && self.nodes.is_local(from) {
            self.rt.log(Level::Warning, "Discarding our own welcome - we're no longer the DC");
            return false;
        }
        if !self.accept_dc(result) {
            return false;
        }
        self.fsm.settle_feature_set();
        self.nodes.note_join();
        let (name, feature_set) = (self.nodes.local_name(), self.fsm.feature_set().to_string());
        self.attrd.set(self.rt, name, "#feature-set", Some(&feature_set));
        let is_complete = self.state.has_joined.to_string();
        if let Some(resources) = self
            .executors
            .local()
            .filter(|_| result.attr(WAS_FENCED).is_some() && !self.state.has_joined)
        {
            resources.release_claims();
        }
        let Some(state) = local_state(self.rt, self.fsm, self.nodes, self.executors) else {
            let text = format!(
                "Could not confirm join-{round} with {from}: the local node state is unavailable"
            );
            self.rt.fail(Level::Error, text);
            return false;
        };
        if !std::mem::replace(&mut self.state.has_joined, true) && !self.fsm.is_shutting_down() {
            // [CTRL-18] The attribute managers may have outlived a controller that asked to leave.
            self.attrd.set(self.rt, name, "shutdown", None);
            self.apply_start_state();
        }
        self.executors.rewrite_remote_histories(self.rt, self.fsm, self.cib);
        if self.throttle.must_report_at_join() {
            self.throttle.report(self.rt, self.fsm, self.nodes);
        }
        let confirm = self.message("join_confirm", Some(from)).with_data(state.root());
        let text = format!("Confirming join-{round}: sending local operation history to {from}");
        self.rt.log(Level::Debug, text);
        self.nodes.send(
            self.rt,
            from,
            &confirm.with("join_id", round).with(IS_COMPLETE, &is_complete),
        );
        self.adopt_remote_nodes(result);
        true
    }

    /// [CTRL-38] Exits and stays down after a rejected join, unless the sender is not the DC.
    fn on_rejection(&mut self, round: &str, from: &str) {
        let is_from_other = if self.fsm.is_dc() {
            !self.nodes.is_local(from)
        } else {
            self.fsm.dc_is_not(from) && !mutant::active("CTRL-38/weaken")
        };
        if is_from_other && !mutant::active("CTRL-38/remove") {
            let text = format!("Ignoring join-{round} rejection from {from}, which is not the DC");
            return self.rt.log(Level::Warning, text);
        }
        self.rt.stay_down();
        let text = format!(
            "Shutting down because cluster join with leader {from} failed | join-{round} NACK'd"
        );
        self.rt.fail(Level::Error, text);
    }

    /// Records the sender of a message as the DC. If that contradicts the known DC, this node
    /// announces itself to find out which is right, and false is returned.
    fn accept_dc(&mut self, message: NodeRef<'_>) -> bool {
        let Some((from, version)) = message.attr("src").zip(message.attr("version")) else {
            return false;
        };
        if (self.fsm.is_dc() && !self.nodes.is_local(from)) || self.fsm.dc_is_not(from) {
            let dc = self.fsm.dc().unwrap_or("this node");
            self.rt.log(Level::Warning, format!("New DC {from} is not {dc}"));
            self.announce();
            return false;
        }
        self.fsm.set_dc_feature_set(FeatureSet::parse(version));
        let is_new = self.fsm.dc().is_none();
        if is_new {
            self.rt.log(Level::Info, format!("Set DC to {from} ({version})"));
            self.fsm.set_dc(from);
        }
        if let Some(node) = self.nodes.id_of(from) {
            if message.attr("dc-leaving").is_some_and(is_true) {
                self.nodes.roster_mut().expect(node, Expected::Leaving);
            } else if is_new {
                self.nodes.roster_mut().expect(node, Expected::Member);
            }
        }
        true
    }

    /// Sets `standby` as `PCMK_node_start_state` demands.
    fn apply_start_state(&mut self) {
        let Some(start_state) = &self.state.start_state else { return };
        let standby = match start_state.to_ascii_lowercase().as_str() {
            "standby" => "true",
            "online" => "false",
            "default" | "" => return,
            _ => {
                let text = format!("Unrecognized start state '{start_state}', using 'default'");
                return self.rt.log(Level::Warning, text);
            }
        };
        let Some(local) = self.nodes.local() else { return };
        let (id, name) = (local.id.to_string(), &local.name);
        let text = format!(
            "Forcing node {name} to join in {start_state} state per configured environment"
        );
        self.rt.log(Level::Notice, text);
        let new_ids = || (format!("nodes-{id}"), format!("nodes-{id}-standby"));
        let (set_id, pair_id) = self.state.standby_ids.take().unwrap_or_else(new_ids);
        let mut node = element("node", &[("id", &id), ("uname", name)]);
        let root = node.root().id();
        let set = add(&mut node, root, "instance_attributes", &[("id", &set_id)]);
        add(&mut node, set, "nvpair", &[("id", &pair_id), ("name", "standby"), ("value", standby)]);
        let description = "Update of the local node's start state";
        self.cib.update(self.rt, CibRequest::modify("nodes", &node), description);
    }

    /// Takes the states of remote nodes from the DC's join result.
    fn adopt_remote_nodes(&mut self, result: NodeRef<'_>) {
        // The DC's own cache may have changed while the result went around the ring.
        if self.fsm.is_dc() {
            return;
        }
        let list = result.child("nodes").into_iter().flat_map(NodeRef::elements);
        for remote in list.filter(|node| node.is("node")) {
            let state = match remote.attr("node_state") {
                Some("member") => MembershipState::Member,
                Some("lost") => MembershipState::Lost,
                _ => continue,
            };
            if let Some(name) = remote.xml_id() {
                self.nodes.adopt_remote(self.rt.now(), name, state, remote.attr("connection_host"));
            }
        }
    }

    fn message(&mut self, task: &str, dc: Option<&str>) -> CrmMessage {
        let header = Header { task, to: system::DC, from: system::CONTROLLER, host: dc };
        CrmMessage::request(self.rt, self.fsm, header)
    }
}

/// The local `<node_state>`, with the history of its resources.
pub(crate) fn local_state(
    rt: &Runtime,
    fsm: &Fsm,
    nodes: &Nodes,
    executors: &mut Executors,
) -> Option<Document> {
    let node = nodes.local()?.id;
    let history = executors.local()?.history(rt.now());
    let mut state = node_state(nodes, fsm, node, Fields::MEMBER | Fields::CONTROLLER)?;
    let root = state.root().id();
    let _ = state.insert_copy(root, None, history.0.root());
    Some(state)
}
