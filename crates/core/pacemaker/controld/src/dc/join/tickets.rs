//! [CTRL-69] Keeps the ticket states of the quorate partition through a join.
//!
//! Tickets are the only part of the status section that no node reports at a join. The CIB with
//! the highest version may come from a node that has missed a grant or a revocation.

use std::collections::BTreeMap;

use ha_xml::{Document, Form, NodeRef};
use pcmk_types::boolean::is_true;
use sansio::edge::Level;
use sansio::mutant;

use super::DcJoin;
use crate::join::{KEPT_QUORUM, TICKETS};
use crate::links::cib::CibRequest;

/// What the join requests of a round have reported, by node name.
#[derive(Debug, Default)]
pub(super) struct TicketReports(BTreeMap<String, Report>);

#[derive(Debug)]
struct Report {
    has_kept_quorum: bool,
    tickets: Option<Document>,
}

impl TicketReports {
    /// Upstream's nodes report nothing.
    pub(super) fn record(&mut self, node: &str, request: NodeRef<'_>) {
        if let Some(has_kept_quorum) = request.attr(KEPT_QUORUM).map(is_true) {
            let tickets = request.child("tickets").map(Document::from_node);
            self.0.insert(node.to_owned(), Report { has_kept_quorum, tickets });
        }
    }

    /// The report that must replace the tickets in the CIB of `source`.
    fn correction(&self, source: &str) -> Option<&Report> {
        let stale = self.0.get(source).filter(|report| !report.has_kept_quorum)?;
        let current = self.0.values().find(|report| report.has_kept_quorum)?;
        let text = |it: &Report| it.tickets.as_ref().map(|it| it.root().to_text(Form::UNFORMATTED));
        (text(stale) != text(current)).then_some(current)
    }
}

impl DcJoin<'_> {
    pub(super) fn restore_tickets(&mut self, source: &str) {
        let reports = std::mem::take(&mut self.round.tickets);
        let Some(current) = reports.correction(source) else { return };
        if mutant::active("CTRL-69/remove") {
            return;
        }
        let text = format!("Restoring the ticket states that the CIB of {source} has missed");
        self.rt.log(Level::Notice, text);
        if !mutant::active("CTRL-69/weaken") {
            self.cib.update(self.rt, CibRequest::delete_all(TICKETS), "Deletion of ticket states");
        }
        if let Some(tickets) = &current.tickets {
            self.cib.update(self.rt, CibRequest::modify("status", tickets), "Ticket update");
        }
    }
}
