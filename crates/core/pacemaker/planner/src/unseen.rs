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
        self.added.extend(nodes(cib).filter(|it| it.was_added()).map(|it| it.id().to_owned()));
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

    /// The added nodes whose states do not say so yet, as the next DC and the tools need.
    pub(crate) fn unrecorded(&self, cib: NodeRef<'_>) -> Vec<String> {
        let added = nodes(cib).filter(|it| self.added.contains(it.id()) && !it.was_added());
        added.map(|it| it.id().to_owned()).collect()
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

    /// A CIB in which the disabled connection of `far` has stopped, and has left this state.
    fn disconnected(state: &str, edit: (&str, &str)) -> Document {
        let far = "<primitive id='far' class='ocf' provider='pacemaker' type='remote'><meta_attributes \
                   id='m'><nvpair id='r' name='target-role' value='Stopped'/></meta_attributes></primitive>";
        let state =
            format!("<node_state id='far' uname='far' remote_node='true' in_ccm='0' {state}/>");
        let text = cib(far, "").to_text(ha_xml::Form::UNFORMATTED);
        let text = text.replace("</status>", &format!("{state}</status>")).replace(edit.0, edit.1);
        Document::parse(text.replace("<cib ", "<cib dc-uuid='1' ").as_bytes()).unwrap()
    }

    fn count_fencings(cib: &Document) -> usize {
        let options = UnpackOptions { now: 100, ..UnpackOptions::default() };
        let cluster = Cluster::unpack_with_options(&crate::predicted(cib, options), options);
        let plan = scheduler::Plan::make(cluster.unwrap(), Default::default());
        let actions = crate::pending_actions(&plan).into_iter();
        actions.filter(|(_, it)| plan.actions[*it].task == pcmk_types::Task::Stonith).count()
    }

    /// [REM-27]
    #[test]
    fn a_node_stays_unclean_after_a_failed_attempt_unless_it_was_fenced_or_added() {
        for (state, is_unclean) in
            [("", true), ("node_fenced='50'", false), ("node_added='1'", false)]
        {
            let (cib, options) = (disconnected(state, ("", "")), UnpackOptions::default());
            assert_eq!(count_fencings(&cib), usize::from(is_unclean), "{state}");
            let shown =
                Cluster::unpack_with_options(&crate::observed(&cib, options), options).unwrap();
            assert_eq!(shown[shown.node_named("far").unwrap()].unclean, is_unclean, "{state}");
        }
    }

    /// [REM-27]
    #[test]
    fn the_dc_that_has_seen_the_addition_records_it() {
        let (mut planner, options) = (Planner::default(), UnpackOptions::default());
        planner.prepare(cib("", ""), options);
        for (state, expected) in [("", &["far"][..]), ("node_added='1'", &[])] {
            assert_eq!(
                planner.prepare(disconnected(state, ("", "")), options).added_remotes,
                expected
            );
        }
    }

    /// [REM-27]
    #[test]
    fn a_dc_that_shuts_down_leaves_the_fencing_to_the_next() {
        let request = "<transient_attributes id='1'><instance_attributes id='t'><nvpair id='s' \
                       name='shutdown' value='90'/></instance_attributes></transient_attributes><lrm>";
        let cib = disconnected("", ("<lrm>", request));
        assert_eq!(count_fencings(&cib), 0);
        let input = Planner::default().prepare(cib, UnpackOptions::default());
        assert!(input.doubts.holds().iter().any(|it| it.covers(&"start".into(), "db")));
    }
}
