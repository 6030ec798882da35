//! Remote nodes that the status section knows nothing about, as after a restart of the cluster.

use std::collections::BTreeSet;

use cib_status::{Hold, NodeState, histories, nodes};
use ha_xml::{Document, NodeRef};
use sansio::mutant;
use sched_model::{Cluster, UnpackOptions};

use crate::status::connections;

/// Tells remote nodes that an earlier run of the cluster may have used from those that the
/// administrator has just added.
#[derive(Debug, Default)]
pub(crate) struct UnseenRemotes {
    /// The connections in the previous scheduler input, once this DC has had one.
    configured: Option<BTreeSet<String>>,
    /// The connections that were added since the first input, and have never been started.
    added: BTreeSet<String>,
}

impl UnseenRemotes {
    /// [REM-27] The remote nodes that were neither connected nor fenced since the status section
    /// was lost. Their executors outlive the cluster, so they may still run any resource.
    pub(crate) fn update(&mut self, cib: NodeRef<'_>) -> BTreeSet<String> {
        let configured: BTreeSet<String> = connections(cib).map(str::to_owned).collect();
        if let Some(earlier) = &self.configured {
            self.added.extend(configured.difference(earlier).cloned());
        }
        let seen: BTreeSet<&str> =
            nodes(cib).filter(|node| is_seen(*node)).map(NodeState::id).collect();
        let mut unseen = configured.clone();
        unseen.retain(|node| !seen.contains(node.as_str()) && !mutant::active("REM-27/remove"));
        let is_recorded = |id: &str| histories(cib).any(|it| it.is_connection() && it.id() == id);
        self.added
            .retain(|node| unseen.contains(node) || !seen.contains(&**node) && is_recorded(node));
        self.configured = Some(configured);
        &unseen - &self.added
    }

    /// [PLAN-17] Holds the fencing of the nodes that were added and deleted again without ever being
    /// connected. The scheduler knows such a node for as long as its connection has a history.
    pub(crate) fn holds_for_deleted(&self) -> Vec<Hold> {
        let deleted = self.configured.iter().flat_map(|it| self.added.difference(it));
        let reason = "it was deleted before its first connection";
        deleted.map(|node| Hold::for_fencing(node, reason, "No action is needed.")).collect()
    }
}

/// [PLAN-17] Holds the fencing of the `unseen` nodes while all online nodes are in maintenance. No
/// resource can start until that ends, so none needs the fencing.
pub(crate) fn holds(
    cib: &Document,
    unpack_options: UnpackOptions,
    unseen: &BTreeSet<String>,
) -> Vec<Hold> {
    let is_maintenance = |it: NodeRef<'_>| it.attr("name") == Some("maintenance");
    let has_no_host = |cluster: Cluster| {
        let mut online = cluster.nodes.iter().filter(|node| node.online).peekable();
        online.peek().is_some() && online.all(|node| node.maintenance)
    };
    let applies = !unseen.is_empty()
        && cib.root().descendants().any(is_maintenance)
        && Cluster::unpack_with_options(cib, unpack_options).is_ok_and(has_no_host);
    let reason = "no node can connect to it while all are in maintenance";
    let hold =
        |node: &String| Hold::for_fencing(node, reason, "End the maintenance of a cluster node.");
    unseen.iter().filter(|_| applies).map(hold).collect()
}

/// Whether a remote node was connected or fenced since the cluster started. Only those two events
/// write `node_fenced`. `in_ccm` is no evidence, because the stop after a failed start writes it
/// too.
fn is_seen(node: NodeState<'_>) -> bool {
    let is_tried = mutant::active("REM-27/weaken") && node.has_left();
    node.is_fenced().is_some() || is_tried
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Planner;

    fn cib(resources: &str, history: &str) -> Document {
        let text = format!(
            "<cib have-quorum='1'><configuration><crm_config/><nodes><node id='1' uname='n1'/></nodes>\
             <resources><primitive id='f' class='stonith' type='fence_x'/>{resources}</resources>\
             </configuration><status><node_state id='1' uname='n1' in_ccm='5' crmd='5' \
             join='member' expected='member'><lrm><lrm_resources>{history}</lrm_resources></lrm>\
             </node_state></status></cib>"
        );
        Document::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn a_deleted_node_is_fenced_only_if_it_may_have_run_resources() {
        let far = "id='far' class='ocf' provider='pacemaker' type='remote'";
        let connection = format!("<primitive {far}/>");
        let failed = format!(
            "<lrm_resource {far}><lrm_rsc_op id='far_last_failure_0' operation_key='far_start_0' \
             operation='start' interval='0' call-id='2' rc-code='1' op-status='2' \
             transition-key='1:1:0:x'/></lrm_resource>"
        );
        let options = UnpackOptions { now: 100, ..UnpackOptions::default() };
        let fencings = |first: &str| {
            let mut planner = Planner::default();
            planner.prepare(cib(first, ""), options);
            planner.prepare(cib(&connection, ""), options);
            let input = planner.prepare(cib("", &failed), options);
            let cluster = Cluster::unpack_with_options(&input.cib, options).unwrap();
            let plan = scheduler::Plan::make(cluster, Default::default());
            let mut actions = crate::pending_actions(&plan).into_iter();
            assert!(actions.any(|(_, it)| &*plan.actions[it].key == "far_stop_0"));
            plan.node_changes().len()
        };
        assert_eq!([fencings(&connection), fencings("")], [1, 0]);
    }

    /// [REM-27]
    #[test]
    fn a_node_is_fenced_again_after_the_last_attempt_and_a_failed_fencing() {
        let far = "id='far' class='ocf' provider='pacemaker' type='remote'";
        let disabled = format!(
            "<primitive {far}><meta_attributes id='m'><nvpair id='r' name='target-role' \
             value='Stopped'/></meta_attributes></primitive>"
        );
        for (seen, fencings) in [("", 1), ("node_fenced='50'", 0)] {
            let state =
                format!("<node_state id='far' uname='far' remote_node='true' in_ccm='0' {seen}/>");
            let text = cib(&disabled, "").to_text(ha_xml::Form::UNFORMATTED);
            let text = text.replace("</status>", &format!("{state}</status>"));
            let options = UnpackOptions { now: 100, ..UnpackOptions::default() };
            let input = crate::predicted(&Document::parse(text.as_bytes()).unwrap(), options);
            let cluster = Cluster::unpack_with_options(&input, options).unwrap();
            let plan = scheduler::Plan::make(cluster, Default::default());
            assert_eq!(plan.node_changes().len(), fencings, "{seen}");
        }
    }
}
