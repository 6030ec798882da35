//! Replaces the history of a node that has joined.

use cib::CallOptions;
use cib_status::{EXPECTED_ARRIVAL, History, MIGRATING_TO, NodeState, OwedNotification};
use ha_xml::{Document, NodeRef};
use sansio::edge::Level;
use sansio::mutant;

use super::DcJoin;
use crate::links::cib::{CibReply, CibRequest, Purpose, Replacement};
use crate::nodes::JoinPhase;
use crate::reconcile;
use crate::xml::{add, set};

/// Selects the resources that a probe did not find stopped, or that have run since.
const MAY_BE_ACTIVE: &str = "lrm_rsc_op[not(@rc-code='7')]";

impl DcJoin<'_> {
    /// Writes a joined node's history to the CIB. A history is complete if its controller has
    /// joined before and lists its pending actions. Any other is first compared with the CIB in
    /// [`Self::on_shown_history`].
    pub(super) fn record_history(&mut self, name: &str, state: Document, is_complete: bool) {
        if is_complete || mutant::active("CLAIM-8/remove") {
            return self.replace_history(name, &state);
        }
        let xpath = format!(
            "/cib/status/node_state[@uname='{name}']/lrm/lrm_resources/lrm_resource\
             [{MAY_BE_ACTIVE} or @{EXPECTED_ARRIVAL}]"
        );
        let query = CibRequest::query(&xpath).with(CallOptions::XPATH);
        let call = self.cib.send(self.rt, query, Purpose::ShownHistory(name.to_owned()));
        self.round.incomplete.insert(name.to_owned(), (call, state));
    }

    /// [CLAIM-8] Keeps, as claims, the resources that the CIB shows as active and that the node's
    /// own history does not account for.
    pub(crate) fn on_shown_history(&mut self, name: &str, reply: &CibReply) {
        let is_current =
            self.round.incomplete.get(name).is_some_and(|(call, _)| *call == reply.call);
        let Some((_, mut state)) = is_current.then(|| self.round.incomplete.remove(name)).flatten()
        else {
            return;
        };
        if !self.fsm.is_dc() {
            return;
        }
        let found = reply
            .output()
            .into_iter()
            .flat_map(|root| std::iter::once(root).chain(root.elements()));
        for cib_history in found.filter(|element| element.is("lrm_resource")).map(History) {
            let node_history = NodeState(state.root()).history(cib_history.id());
            let is_missed = mutant::active("CLAIM-8/weaken") && node_history.is_some();
            let Some(claim) =
                planner::carried_claim(cib_history, node_history).filter(|_| !is_missed)
            else {
                continue;
            };
            let outdated = node_history.map(|history| history.0.id());
            // [CLAIM-10] The node reports each of them only once.
            let owed = node_history.into_iter().flat_map(History::owed_notifications);
            let owed = Vec::from_iter(owed.map(|it| (it.task, it.nodes.to_owned())));
            let list = state.root().child("lrm").and_then(|lrm| lrm.child("lrm_resources"));
            let Some(list) = list.map(NodeRef::id) else { continue };
            // Only the root element cannot be removed.
            let _ = outdated.map(|history| state.remove(history));
            // The mark refers to a call of the previous executor.
            let attributes = cib_history.0.attrs().filter(|it| it.name != EXPECTED_ARRIVAL);
            let attributes = Vec::from_iter(attributes.map(|it| (it.name, it.value)));
            let history = add(&mut state, list, "lrm_resource", &attributes);
            let entry = claim.write(&mut state, history, cib_history.id(), name, self.rt.epoch_s());
            if let Some((_, target)) = cib_history.pending_migration() {
                set(&mut state, entry, MIGRATING_TO, target);
            }
            for (task, nodes) in owed {
                OwedNotification { task, nodes: &nodes }.write(&mut state, history);
            }
        }
        self.replace_history(name, &state);
    }

    pub(crate) fn on_histories_written(&mut self, names: &[String], reply: &CibReply) {
        if !reply.is_ok() {
            let (round, error, names) = (self.round.id, reply.error(), names.join(", "));
            let text = format!("join-{round} node history update for node {names} failed: {error}");
            return self.rt.fail(Level::Critical, text);
        }
        for name in names {
            let record = self.nodes.id_of(name).map(|node| self.nodes.roster().get(node));
            if record.is_some_and(|it| it.join == JoinPhase::Confirmed && it.reconciles)
                && self.fsm.is_dc()
            {
                self.request_verification(name);
            }
        }
        self.check();
    }

    /// [CLAIM-10] Asks the joined nodes to report the post-notifications that their clone instances
    /// are still waiting for.
    pub(crate) fn request_owed_notifications(&mut self) {
        for node in self.nodes.roster().in_phase(JoinPhase::Confirmed) {
            let name =
                self.nodes.name_of(node).filter(|_| self.nodes.roster().get(node).reconciles);
            name.into_iter().for_each(|name| self.request_verification(&name));
        }
    }

    fn request_verification(&mut self, name: &str) {
        let request = self.message(reconcile::TASK, name);
        self.nodes.send(self.rt, name, &request);
    }

    fn replace_history(&mut self, name: &str, state: &Document) {
        let node = format!("/cib/status/node_state[@uname='{name}']");
        // A locked resource keeps its element. The scheduler decides when the lock has expired.
        let xpath = if self.options.shutdown_lock {
            format!(
                "{node}//lrm_resource[@shutdown-lock>0]/*|{node}//lrm_resource[not(@shutdown-lock) or @shutdown-lock=0]"
            )
        } else {
            format!("{node}/lrm")
        };
        let has_transactions = self.fsm.feature_set().has_transactions();
        self.cib.replace_history(self.rt, &Replacement { name, xpath, state, has_transactions });
        // [CTRL-76] Only a node that reconciles writes again what a late replacement overwrites.
        let roster = self.nodes.roster();
        let reconciles = self.nodes.id_of(name).is_some_and(|node| roster.get(node).reconciles);
        if !reconciles || roster.count(JoinPhase::Finalized) == 0 {
            self.cib.flush_history(self.rt);
        }
    }
}
