//! [CTRL-69] Keeps the ticket states of the quorate partition through a join.
//!
//! Tickets are the only part of the status section that no node reports at a join. The CIB with
//! the highest version may come from a node that has missed a grant or a revocation.

use cib::{CallOptions, Operation};
use ha_xml::Document;
use sansio::mutant;

use super::DcJoin;
use crate::fsm::{Finalizing, State};
use crate::links::cib::{CibReply, CibRequest, Purpose};

const TICKETS: &str = "/cib/status/tickets";
/// The result of a query that matches nothing.
const NO_SUCH_OBJECT: i32 = -6;

impl DcJoin<'_> {
    /// Starts the sync of the CIB of `source`, or first queries a node with better ticket states.
    /// The tickets are corrected before the sync, because an election may follow the sync at once.
    pub(super) fn sync_with_tickets(&mut self, source: &str) {
        let host = self.round.partitions.quorate_instead_of(source, self.nodes);
        if host.is_none() || mutant::active("CTRL-69/remove") {
            return self.sync_from(source);
        }
        let query = CibRequest::new(Operation::Query).with(CallOptions::XPATH);
        let query = CibRequest { host, section: Some(TICKETS), ..query };
        let call = self.cib.send(self.rt, query, Purpose::Tickets(source.to_owned()));
        self.round.ticket_query = Some(call);
    }

    pub(crate) fn on_tickets(&mut self, source: &str, reply: &CibReply) {
        let is_awaited = self.round.ticket_query.take_if(|call| *call == reply.call).is_some();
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
