//! The CIB that the DC would have just after a node has failed, for `systole check`.
//!
//! These functions write what a real cluster shows. The events of `crm_simulate` follow upstream
//! instead, which leaves a failed node's controller online and accepts only some agent classes.

use cib_status::{Record, Times};
use ha_xml::{Document, NodeId};
use pcmk_types::key::op_key;
use pcmk_types::{ExecStatus, Task, ocf};
use sched_model::{Cluster, NodeIdx, RscIdx};

use super::cib::SimulatedCib;

const LOST: [(&str, &str); 3] = [("in_ccm", "false"), ("crmd", "offline"), ("join", "down")];
const TRANSITION_KEY: &str = "1:1:0:00000000-0000-0000-0000-000000000000";
/// Higher than any real call ID, so that the failure is the latest entry of its history.
const LATEST_CALL_ID: i64 = 2_000_000_000;

/// The CIB after a cluster node has left the membership without a clean shutdown. The state of a
/// remote node stays the same, because it is not a member.
pub fn with_lost_node(cluster: &Cluster, node: NodeIdx, keeps_quorum: bool) -> Document {
    let mut cib = SimulatedCib::new(cluster.document.snapshot(), cluster.feature_set);
    let root = cib.document().root().id();
    // Only an element at the limit of 1,024 attributes can refuse these.
    if let Some(state) = state_of(cluster, node).filter(|_| !cluster[node].is_remote()) {
        let _ = cib.set_attrs(state, &LOST);
    }
    let _ = cib.set_attrs(root, &[("have-quorum", if keeps_quorum { "1" } else { "0" })]);
    cib.into_document()
}

/// The CIB after a recurring monitor has found a resource stopped on `node`. Returns `None` if
/// the resource has no agent, the node has no state, or the document has reached a size limit.
pub fn with_failed_monitor(
    cluster: &Cluster,
    rsc: RscIdx,
    interval_ms: u32,
    node: NodeIdx,
) -> Option<Document> {
    let (id, state) = (&*cluster[rsc].id, state_of(cluster, node)?);
    let mut cib = SimulatedCib::new(cluster.document.snapshot(), cluster.feature_set);
    let lrm = cib.child_with_id_or_new(state, "lrm", &cluster[node].id).ok()?;
    let resources = cib.child_or_new(lrm, "lrm_resources", None).ok()?;
    let history = cib.child_with_id_or_new(resources, "lrm_resource", id).ok()?;
    cib.set_agent(history, cluster[rsc].def.agent()?).ok()?;
    let key = op_key(id, &Task::Monitor, interval_ms);
    let failure = Record {
        interval_ms,
        call_id: LATEST_CALL_ID,
        rc: ocf::NOT_RUNNING,
        status: ExecStatus::Done,
        times: Some(Times::at(cluster.now)),
        ..Record::pending("simulated-failure", &key, &Task::Monitor, TRANSITION_KEY)
    };
    failure.write(&mut cib.document, history);
    // The scheduler adds up the fail counts of all operations, so this is one more failure.
    let sets = cib.child_or_new(state, "transient_attributes", None).ok()?;
    let set = cib.add_child(sets, "instance_attributes", &[("id", "simulated")]).ok()?;
    for (prefix, value) in [("fail-count", "1"), ("last-failure", &cluster.now.to_string())] {
        let name = format!("{prefix}-{id}#simulated_0");
        cib.add_child(set, "nvpair", &[("id", prefix), ("name", &name), ("value", value)]).ok()?;
    }
    Some(cib.into_document())
}

fn state_of(cluster: &Cluster, node: NodeIdx) -> Option<NodeId> {
    let status = cluster.document.root().child("status")?;
    Some(status.child_with_id("node_state", &cluster[node].id)?.id())
}
