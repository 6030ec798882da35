//! [CTRL-69] Keeps the ticket states of the quorate partition through a join, and all revocations.
//!
//! Tickets are the only part of the status section that no node reports at a join. The CIB with
//! the highest version may come from a node that has missed a grant or a revocation.

use std::collections::{BTreeMap, BTreeSet};

use cib::{CallOptions, Operation};
use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;
use sansio::edge::Level;
use sansio::mutant;

use super::DcJoin;
use crate::fsm::{Finalizing, State};
use crate::links::cib::{CibReply, CibRequest, Purpose};
use crate::xml::{add, element};

const TICKETS: &str = "/cib/status/tickets";
/// The result of a query that matches nothing.
const NO_SUCH_OBJECT: i32 = -6;

/// The queries for ticket states that precede a sync.
#[derive(Debug, Default)]
pub(super) struct TicketQueries {
    /// The queried node of each unanswered call.
    pending: BTreeMap<i32, String>,
    /// The node whose ticket states the cluster gets.
    base: String,
    /// The tickets that this node has as granted, with the times of the grants.
    grants: BTreeMap<String, i64>,
    /// The tickets that another node has as revoked, each with the time of the latest revoked grant.
    revocations: BTreeMap<String, i64>,
}

impl TicketQueries {
    fn record(&mut self, tickets: NodeRef<'_>, host: &str) {
        for state in tickets.elements() {
            let time_s = state.attr("last-granted").and_then(|it| it.parse::<i64>().ok());
            let Some((id, time_s)) = state.xml_id().zip(time_s) else { continue };
            let times = match (host == self.base, is_true(state.attr("granted"))) {
                (true, true) => &mut self.grants,
                (false, false) => &mut self.revocations,
                _ => continue,
            };
            let latest = times.entry(id.to_owned()).or_insert(time_s);
            *latest = time_s.max(*latest);
        }
    }

    /// The tickets whose grant another node has revoked.
    fn revoked(&self) -> impl Iterator<Item = &String> {
        let grants = self.grants.iter();
        grants.filter(|(id, time_s)| self.revocations.get(*id) >= Some(time_s)).map(|(id, _)| id)
    }
}

impl DcJoin<'_> {
    /// Starts the sync of the CIB of `source`, or first queries the nodes that may have better ticket
    /// states. The tickets are corrected before the sync, because an election may follow it at once.
    pub(super) fn sync_with_tickets(&mut self, source: &str) {
        let partitions = &self.round.partitions;
        let base = partitions.quorate_instead_of(source, self.nodes).unwrap_or(source);
        let hosts = BTreeSet::from_iter(partitions.inquorate(self.nodes).into_iter().chain([base]));
        if hosts.iter().eq([&source]) || mutant::active("CTRL-69/remove") {
            return self.sync_from(source);
        }
        let mut queries = TicketQueries { base: base.to_owned(), ..TicketQueries::default() };
        for host in hosts {
            let query = CibRequest::new(Operation::Query).with(CallOptions::XPATH);
            let query = CibRequest { host: Some(host), section: Some(TICKETS), ..query };
            let call = self.cib.send(self.rt, query, Purpose::Tickets(source.to_owned()));
            queries.pending.insert(call, host.to_owned());
        }
        self.round.ticket_queries = queries;
    }

    pub(crate) fn on_tickets(&mut self, source: &str, reply: &CibReply) {
        let Some(host) = self.round.ticket_queries.pending.remove(&reply.call) else { return };
        if *self.fsm.state() != State::Finalizing(Finalizing::Syncing) {
            return;
        }
        let tickets = reply.output().filter(|it| reply.is_ok() && it.is("tickets"));
        if host == self.round.ticket_queries.base && host != source {
            self.replace_tickets(reply, tickets);
        }
        if let Some(tickets) = tickets {
            self.round.ticket_queries.record(tickets, &host);
        }
        if self.round.ticket_queries.pending.is_empty() {
            self.repeat_revocations();
            self.sync_from(source);
        }
    }

    fn replace_tickets(&mut self, reply: &CibReply, tickets: Option<NodeRef<'_>>) {
        if (reply.is_ok() || reply.rc == NO_SUCH_OBJECT) && !mutant::active("CTRL-69/weaken") {
            self.cib.update(self.rt, CibRequest::delete_all(TICKETS), "Deletion of ticket states");
        }
        if let Some(tickets) = tickets.map(Document::from_node) {
            self.cib.update(self.rt, CibRequest::modify("status", &tickets), "Ticket update");
        }
    }

    /// [CTRL-90] Keeps the revocations that were made without quorum.
    fn repeat_revocations(&mut self) {
        for id in self.round.ticket_queries.revoked() {
            let text = format!("Ticket {id} stays revoked, as in one of the former partitions");
            self.rt.log(Level::Notice, text);
            let mut tickets = element("tickets", &[]);
            let root = tickets.root().id();
            add(&mut tickets, root, "ticket_state", &[("id", id), ("granted", "false")]);
            self.cib.update(self.rt, CibRequest::modify("status", &tickets), "Ticket update");
        }
    }
}
