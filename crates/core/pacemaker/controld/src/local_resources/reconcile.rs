//! [CLAIM-9] Corrects the node's history in the CIB where it differs from what the node knows.

use std::collections::{BTreeMap, BTreeSet};

use cib_status::{Entry, History};
use ha_xml::NodeRef;
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::entry::entry_ids;
use crate::local_resources::op::Op;
use crate::local_resources::resource_history::ResourceHistory;
use crate::local_resources::resources::LocalResources;
use crate::local_resources::xpath::quoted;

impl LocalResources {
    /// A number that changes with each update of the CIB that this executor's results cause.
    pub(crate) fn revision(&self) -> u64 {
        self.cib_requests.last_id()
    }

    /// The XPath of the node's `<lrm>`, if a query now would show all of this node's updates.
    pub(crate) fn history_query(&self) -> Option<String> {
        let name = quoted(&self.node.name).filter(|_| !self.has_unwritten())?;
        Some(format!("/cib/status/node_state[@uname={name}]/lrm"))
    }

    /// Compares the result of [`LocalResources::history_query`] with the node's own records.
    pub(crate) fn reconcile(&mut self, now: Now, lrm: Option<NodeRef<'_>>) {
        let in_cib = lrm.into_iter().flat_map(History::all_in);
        let in_cib: BTreeMap<&str, History<'_>> = in_cib.map(|it| (it.id(), it)).collect();
        let claimed = self.claims.iter().map(|(rsc, _)| rsc);
        let recorded = self.history.keys().map(String::as_str).chain(claimed);
        let all: BTreeSet<String> =
            recorded.chain(in_cib.keys().copied()).map(str::to_owned).collect();
        for rsc in all {
            let entries = Vec::from_iter(in_cib.get(&*rsc).into_iter().flat_map(|it| it.entries()));
            // The DC records an action whose result it did not receive, and recovers from that
            // itself.
            let is_lost = |entry: &Entry<'_>| entry.call_id().is_none() && !entry.is_pending();
            if self.is_busy(&rsc) || entries.iter().any(is_lost) || mutant::active("CLAIM-9/remove")
            {
                continue;
            }
            let obsolete = self.obsolete_monitors(&rsc, &entries);
            let is_outdated = match self.history.get(&rsc) {
                Some(record) => lacks_results(record, &entries),
                None => entries.is_empty() && self.is_unverified(&rsc),
            };
            if is_outdated || !obsolete.is_empty() {
                let text =
                    format!("Correcting the outdated history of {rsc} on {}", self.node.name);
                self.log(Level::Notice, text);
            }
            if is_outdated {
                self.rewrite_history(now, &rsc);
            }
            obsolete.iter().for_each(|id| self.delete_entry(&rsc, id, 0));
        }
    }

    fn is_busy(&self, rsc: &str) -> bool {
        let mut own = self.active.values().filter(|active| active.op.rsc == rsc);
        own.any(|active| !active.has_result || active.is_cancelled)
            || self.link.unconfirmed().any(|active| active.op.rsc == rsc)
            || self.queue.iter().any(|queued| queued.rsc == rsc)
    }

    /// The IDs of the entries from which the scheduler would wrongly conclude that a monitor is
    /// running. A remote node has none, because its monitors can belong to its previous host.
    fn obsolete_monitors(&self, rsc: &str, entries: &[Entry<'_>]) -> Vec<String> {
        let last_call =
            entries.iter().filter(|it| !it.is_recurring()).filter_map(|it| it.call_id());
        let last_call =
            last_call.max().max(self.last_result(rsc).and_then(|it| it.call_id.try_into().ok()));
        let obsolete = entries.iter().filter(|entry| {
            entry.is_recurring()
                && !entry.is_last_failure()
                && entry.call_id() > last_call
                && self.in_flight(rsc).all(|op| op.op_key() != entry.id())
                && !self.node.is_remote
                && !mutant::active("CLAIM-9/weaken")
        });
        obsolete.map(|entry| entry.id().to_owned()).collect()
    }
}

/// Whether the entries lack a result of the record, or have an earlier one in its place.
fn lacks_results(record: &ResourceHistory, entries: &[Entry<'_>]) -> bool {
    let mut expected: BTreeMap<String, &Op> = BTreeMap::new();
    for op in record.recurring.iter().chain(&record.last) {
        let ids = entry_ids(op).into_iter().filter(|id| !id.ends_with("_last_failure_0"));
        expected.extend(ids.map(|id| (id, op)));
    }
    expected.extend(
        record
            .failed
            .iter()
            .flat_map(|op| entry_ids(op).into_iter().take(1).map(move |id| (id, op))),
    );
    expected.iter().any(|(id, op)| {
        let entry = entries.iter().find(|entry| entry.id() == id);
        entry
            .is_none_or(|it| it.call_id() != op.call_id.try_into().ok() || it.rc() != Some(op.exit))
    })
}
