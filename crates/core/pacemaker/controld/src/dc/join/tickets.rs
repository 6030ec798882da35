//! [CTRL-69] Keeps the ticket states of the quorate partition through a join, and all revocations.
//!
//! Tickets are the only part of the status section that no node reports at a join. The CIB with
//! the highest version may come from a node that has missed a grant or a revocation.

use ha_xml::{Document, NodeRef};
use sansio::edge::Level;
use sansio::mutant;

use super::DcJoin;
use crate::fsm::{Finalizing, State};
use crate::links::cib::{CibReply, CibRequest, Purpose};
use crate::revocations::{self, TICKETS};
use crate::xml::{add, element};

/// The result of a query that matches nothing.
const NO_SUCH_OBJECT: i32 = -6;

impl DcJoin<'_> {
    /// Starts the sync of the CIB of `source`, or first queries the ticket states if another node
    /// may have better ones. The tickets are corrected before the sync, because an election may
    /// follow the sync at once.
    pub(super) fn sync_with_tickets(&mut self, source: &str) {
        self.round.ticket_query = None;
        let partitions = &self.round.partitions;
        let host = partitions.quorate_instead_of(source, self.nodes).unwrap_or(source);
        let is_best = host == source && partitions.revocations(host).is_empty();
        if is_best || mutant::active("CTRL-69/remove") {
            return self.sync_from(source);
        }
        let query = CibRequest { host: Some(host), ..revocations::query() };
        let call = self.cib.send(self.rt, query, Purpose::Tickets(source.to_owned()));
        self.round.ticket_query = Some((call, host.to_owned()));
    }

    pub(crate) fn on_tickets(&mut self, source: &str, reply: &CibReply) {
        let query = self.round.ticket_query.take_if(|(call, _)| *call == reply.call);
        let is_syncing = *self.fsm.state() == State::Finalizing(Finalizing::Syncing);
        let Some((_, host)) = query.filter(|_| is_syncing) else { return };
        let tickets = reply.output().filter(|it| reply.is_ok() && it.is("tickets"));
        if !reply.is_ok() && reply.rc != NO_SUCH_OBJECT {
            let text = format!("Could not query the ticket states of {host}: {}", reply.error());
            self.rt.log(Level::Warning, text);
        } else if host != source {
            self.replace_tickets(tickets);
        }
        let revocations = self.round.partitions.revocations(&host);
        for id in tickets.into_iter().flat_map(|it| revocations.among(it)) {
            self.repeat_revocation(id);
        }
        self.sync_from(source);
    }

    fn replace_tickets(&mut self, tickets: Option<NodeRef<'_>>) {
        if !mutant::active("CTRL-69/weaken") {
            self.cib.update(self.rt, CibRequest::delete_all(TICKETS), "Deletion of ticket states");
        }
        if let Some(tickets) = tickets.map(Document::from_node) {
            self.cib.update(self.rt, CibRequest::modify("status", &tickets), "Ticket update");
        }
    }

    /// [CTRL-90] Keeps a revocation that the best ticket states lack.
    fn repeat_revocation(&mut self, id: &str) {
        let text = format!("Revoking ticket {id}, because a joining node has revoked it");
        self.rt.log(Level::Warning, text);
        let mut tickets = element("tickets", &[]);
        let root = tickets.root().id();
        add(&mut tickets, root, "ticket_state", &[("id", id), ("granted", "false")]);
        self.cib.update(self.rt, CibRequest::modify("status", &tickets), "Ticket update");
    }
}
