//! [REM-34] Refuses a change that would erase the only record of a resource that may be active.
//! crmsh deletes a node's entry and state even after `crm_node --remove` has refused.

use cib_status::{History, NodeState, nodes};
use ha_xml::Document;
use pcmk_proto::cib::{Call, CallOptions, Operation};
use planner::may_be_active;
use sched_model::UnpackOptions;

use super::error::CibadminError;
use crate::cib_source::{CibSource, query_xpath};

/// Tries `call` on a copy of the live CIB, and compares the nodes' histories and entries.
pub(super) fn check(cib: &mut CibSource, call: Call<'_>) -> Result<(), CibadminError> {
    let is_delete = match Operation::from_wire(call.operation) {
        Some(Operation::Delete) => true,
        Some(Operation::Replace) => false,
        _ => return Ok(()),
    };
    let is_relevant =
        |it| matches!(it, "status" | "all") || is_delete && matches!(it, "nodes" | "configuration");
    let has_xpath = call.options.contains(CallOptions::XPATH);
    if !cib.is_live() || !(has_xpath || call.section.is_none_or(is_relevant)) {
        return Ok(());
    }
    // If the query fails, so does the call.
    let Ok(live) = query_xpath(cib, "/cib") else { return Ok(()) };
    let records = planner::only_records(&live, UnpackOptions::default());
    if records.is_empty() {
        return Ok(());
    }
    let mut copy = CibSource::in_memory("cibadmin", live.snapshot());
    // A call that fails leaves the copy unchanged.
    copy.call(Call { host: None, user: None, ..call });
    let Some(changed) = copy.into_document() else { return Ok(()) };
    // Without its entry, a node would leave maintenance mode, and crmsh could not remove it later.
    let is_unlisted = |id| is_delete && has_entry(&live, id) && !has_entry(&changed, id);
    match records.iter().find(|state| !is_kept(**state, &changed) || is_unlisted(state.id())) {
        Some(state) => Err(CibadminError::MayBeActive(state.name().to_owned())),
        None => Ok(()),
    }
}

/// Whether `changed` still shows every resource that may be active on the node.
fn is_kept(state: NodeState<'_>, changed: &Document) -> bool {
    let kept = nodes(changed.root()).find(|it| it.id() == state.id());
    let is_shown = |id| kept.and_then(|it| it.history(id)).is_some_and(may_be_active);
    state.histories().filter(|it| may_be_active(*it)).map(History::id).all(is_shown)
}

fn has_entry(cib: &Document, id: &str) -> bool {
    let list = cib.root().child("configuration").and_then(|it| it.child("nodes"));
    list.is_some_and(|it| it.child_with_id("node", id).is_some())
}
