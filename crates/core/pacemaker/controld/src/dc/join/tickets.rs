//! [CTRL-69] Keeps the ticket states of the quorate partition through a join.
//!
//! Tickets are the only part of the status section that no node reports at a join. The CIB with
//! the highest version may come from a node that has missed a grant or a revocation.

use std::collections::BTreeMap;

use cib::{CallOptions, Operation};
use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use sansio::mutant;

use super::DcJoin;
use crate::fsm::{Finalizing, State};
use crate::join::KEPT_QUORUM;
use crate::links::cib::{CibReply, CibRequest, Purpose};
use crate::nodes::{JoinPhase, Nodes};

const TICKETS: &str = "/cib/status/tickets";
/// The result of a query that matches nothing.
const NO_SUCH_OBJECT: i32 = -6;

#[derive(Debug, Default)]
pub(super) struct TicketSources {
    /// By node name, whether the node has kept quorum, according to its join request in this round.
    /// Upstream's nodes do not report that.
    has_kept_quorum: BTreeMap<String, bool>,
    /// The call ID of the query for which the sync waits.
    query: Option<i32>,
}

impl TicketSources {
    pub(super) fn record(&mut self, node: &str, request: NodeRef<'_>) {
        let stated = request.attr(KEPT_QUORUM).map(is_true);
        self.has_kept_quorum.extend(stated.map(|it| (node.to_owned(), it)));
    }

    /// A node that has kept quorum, if `source` has not. Its tickets must replace those of
    /// `source`. A round lasts until the next election, so a node that is not admitted now may
    /// have restarted since its request.
    fn better_than(&self, source: &str, nodes: &Nodes) -> Option<&str> {
        self.has_kept_quorum.get(source).filter(|it| !**it)?;
        let is_admitted = |name: &str| {
            nodes.id_of(name).is_some_and(|it| nodes.roster().get(it).join >= JoinPhase::Integrated)
        };
        let mut requests = self.has_kept_quorum.iter();
        requests.find(|(name, it)| **it && is_admitted(name)).map(|(name, _)| name.as_str())
    }
}

impl DcJoin<'_> {
    /// Starts the sync of the CIB of `source`, or first queries a node with better ticket states.
    /// The tickets are corrected before the sync, because an election may follow the sync at once.
    pub(super) fn sync_with_tickets(&mut self, source: &str) {
        let host = self.round.tickets.better_than(source, self.nodes);
        if host.is_none() || mutant::active("CTRL-69/remove") {
            return self.sync_from(source);
        }
        let query = CibRequest::new(Operation::Query).with(CallOptions::XPATH);
        let query = CibRequest { host, section: Some(TICKETS), ..query };
        let call = self.cib.send(self.rt, query, Purpose::Tickets(source.to_owned()));
        self.round.tickets.query = Some(call);
    }

    pub(crate) fn on_tickets(&mut self, source: &str, reply: &CibReply) {
        let is_awaited = self.round.tickets.query.take_if(|call| *call == reply.call).is_some();
        if !is_awaited || *self.fsm.state() != State::Finalizing(Finalizing::Syncing) {
            return;
        }
        if (reply.is_ok() || reply.rc == NO_SUCH_OBJECT) && !mutant::active("CTRL-69/weaken") {
            self.cib.update(self.rt, CibRequest::delete_all(TICKETS), "Deletion of ticket states");
        }
        if let Some(tickets) = reply.output().filter(|it| reply.is_ok() && it.is("tickets")) {
            let tickets = Document::from_node(tickets);
            self.cib.update(self.rt, CibRequest::modify("status", &tickets), "Ticket update");
        }
        self.sync_from(source);
    }
}
