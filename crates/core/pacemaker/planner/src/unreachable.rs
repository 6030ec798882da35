//! [PLAN-14] Remote nodes that the cluster would otherwise wait for forever.

use std::collections::BTreeSet;

use cib_status::{Entry, NodeState, cluster_nodes, nodes};
use ha_xml::{Document, NodeRef};
use pcmk_types::Task;
use sched_model::{Cluster, UnpackOptions};

use crate::reach::without_status;
use crate::status::{is_current_failed_start, runs_on_a_member};

#[derive(Debug, Default)]
pub(crate) struct Unreachable {
    /// Without fencing, the nodes that count as empty.
    pub(crate) assumed_empty: BTreeSet<String>,
    /// With fencing, the nodes that may run resources until they are fenced.
    pub(crate) to_fence: BTreeSet<String>,
}

/// `unseen` are the remote nodes that may run resources from before the cluster restarted.
pub(crate) fn find(
    cib: &Document,
    unpack_options: UnpackOptions,
    unseen: &BTreeSet<String>,
) -> Unreachable {
    let down = nodes(cib.root())
        .filter(|node| node.is_remote() && !node.is_member() && !node.is_in_maintenance());
    let mut failed: Vec<_> = down.filter(|it| has_last_attempt_failed(cib.root(), *it)).collect();
    let has_fencing = !failed.is_empty() && crate::options_of(cib, unpack_options).fencing_enabled;
    if has_fencing {
        // Nothing waits for a node that was fenced, or that the administrator has just added.
        failed.retain(|node| node.is_fenced() == Some(false) || unseen.contains(node.id()));
    }
    let mut found = Unreachable::default();
    if !failed.is_empty()
        && let Ok(mut cluster) = Cluster::unpack_with_options(&without_status(cib), unpack_options)
    {
        let ids = failed.into_iter().map(NodeState::id);
        let set = if has_fencing { &mut found.to_fence } else { &mut found.assumed_empty };
        set.extend(ids.filter(|id| cluster.is_retried_endlessly(id)).map(str::to_owned));
    }
    found
}

/// Whether a start of the connection has failed, and nothing shows that it has worked since. A
/// later failure of another action, such as a monitor, does show that.
fn has_last_attempt_failed(cib: NodeRef<'_>, remote: NodeState<'_>) -> bool {
    let connection = remote.id();
    let failures = cluster_nodes(cib).filter_map(|host| host.history(connection)?.last_failure());
    let (starts, others): (Vec<_>, Vec<_>) = failures.partition(|it| it.task() == Task::Start);
    let mut current = starts.into_iter().filter(|start| is_current_failed_start(*start, remote));
    current.any(|start| others.iter().all(|other| is_earlier(*other, start)))
        && !runs_on_a_member(cib, connection)
}

/// The hosts' clocks decide only if different DCs have requested the actions.
pub(crate) fn is_earlier(entry: Entry<'_>, other: Entry<'_>) -> bool {
    match entry.transition_order(other) {
        Some(order) => order.is_lt(),
        None => entry.changed_s() <= other.changed_s(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Doubts;

    /// The start on n1 has failed in transition 5, and the monitor on n2 was from transition 2.
    const CIB: &str = "<cib><configuration><crm_config><cluster_property_set id='o'>\
        <nvpair id='f' name='stonith-enabled' value='false'/>\
        <nvpair id='s' name='start-failure-is-fatal' value='true'/></cluster_property_set>\
        </crm_config><nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes><resources>\
        <primitive id='far' class='ocf' provider='pacemaker' type='remote'>\
        <instance_attributes id='i'><nvpair id='r' name='parameter' value='600'/>\
        </instance_attributes><meta_attributes id='m'><nvpair id='t' name='meta' value='30'/>\
        </meta_attributes></primitive></resources></configuration><status>\
        <node_state id='1' uname='n1' in_ccm='5' crmd='5'><lrm><lrm_resources>\
        <lrm_resource id='far'><lrm_rsc_op id='far_last_failure_0' operation='start' interval='0' \
        rc-code='1' transition-key='1:5:0:x'/></lrm_resource></lrm_resources></lrm></node_state>\
        <node_state id='2' uname='n2' in_ccm='5' crmd='5'><lrm><lrm_resources>\
        <lrm_resource id='far'><lrm_rsc_op id='far_last_failure_0' operation='monitor' \
        interval='9000' rc-code='1' transition-key='1:2:0:x'/></lrm_resource></lrm_resources></lrm>\
        </node_state><node_state id='far' remote_node='true' in_ccm='0' node_fenced='0'/>\
        </status></cib>";

    /// [PLAN-14]
    #[test]
    fn no_start_waits_for_endless_attempts_to_connect() {
        let reconnect = ("'parameter'", "'reconnect_interval'");
        let expiry = ("'meta'", "'failure-timeout'");
        for (edits, is_unreachable) in [
            (vec![], false),
            (vec![reconnect], true),
            (vec![expiry], true),
            (vec![expiry, ("'30'", "'1h'")], false),
            (vec![("'meta' value='30'", "'migration-threshold' value='0'")], true),
            (vec![("value='true'", "value='false'")], true),
            (vec![reconnect, ("1:2:0:x", "1:6:0:x")], false),
            (vec![reconnect, ("in_ccm='0'", "in_ccm='5'")], false),
        ] {
            let cib = edits.iter().fold(CIB.to_owned(), |cib, &(old, new)| cib.replace(old, new));
            let doubts = Doubts::of(&Document::parse(cib.as_bytes()).expect("XML"));
            assert_eq!(doubts.verdict().unreachable.contains("far"), is_unreachable, "{edits:?}");
            assert_eq!(doubts.may_be_on("far", "db", false), !is_unreachable, "{edits:?}");
        }
    }

    /// [PLAN-14]
    #[test]
    fn with_fencing_starts_wait_until_an_unreachable_node_is_fenced() {
        let cib = CIB.replace("'parameter'", "'reconnect_interval'");
        let cib = cib.replace("value='false'", "value='true'");
        for (state, needs_fencing) in [("node_fenced='0'", true), ("node_fenced='9'", false)] {
            let cib = cib.replace("node_fenced='0'", state);
            let doubts = Doubts::of(&Document::parse(cib.as_bytes()).expect("XML"));
            assert_eq!(doubts.verdict().unreachable.contains("far"), needs_fencing, "{state}");
            assert_eq!(doubts.may_be_on("far", "db", false), needs_fencing, "{state}");
        }
    }

    /// [REM-28]
    #[test]
    fn a_failed_start_does_not_count_once_the_node_has_answered() {
        let cib = CIB.replace("'parameter'", "'reconnect_interval'");
        let cib = cib.replace("value='false'", "value='true'");
        for (key, is_held) in [("1:6:0:x", true), ("1:5:0:x", false), ("1:6:0:y", false)] {
            let state = format!(
                "node_fenced='0' node_shut_down='1'><lrm><lrm_resources><lrm_resource id='db'>\
                 <lrm_rsc_op id='db_last_0' operation='stop' interval='0' rc-code='0' \
                 transition-key='{key}'/></lrm_resource></lrm_resources></lrm></node_state>"
            );
            let cib = cib.replace("node_fenced='0'/>", &state);
            let doubts = Doubts::of(&Document::parse(cib.as_bytes()).expect("XML"));
            let has_hold = doubts.holds().iter().any(|hold| hold.covers(&Task::Connect, "far"));
            assert_eq!(has_hold, is_held, "{key}");
            assert_eq!(doubts.verdict().unreachable.contains("far"), !is_held, "{key}");
        }
    }
}
