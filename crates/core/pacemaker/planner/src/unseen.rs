//! Remote nodes that the status section knows nothing about, as after a restart of the cluster.

use std::collections::BTreeSet;

use cib_status::{Held, Hold, NodeState, Selection, nodes};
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
        self.added.retain(|node| unseen.contains(node));
        self.configured = Some(configured);
        &unseen - &self.added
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
    let hold = |node: &String| Hold {
        held: Held::Fencing,
        resources: Selection::Only(BTreeSet::new()),
        node: node.clone(),
        reason: "no node can connect to it while all are in maintenance".to_owned(),
        remedy: "End the maintenance of a cluster node.".to_owned(),
    };
    unseen.iter().filter(|_| applies).map(hold).collect()
}

/// Whether a remote node was connected or fenced since the cluster started. Only those two events
/// write `node_fenced`. `in_ccm` is no evidence, because the stop after a failed start writes it
/// too.
fn is_seen(node: NodeState<'_>) -> bool {
    let is_tried = mutant::active("REM-27/weaken") && node.has_left();
    node.is_fenced().is_some() || is_tried
}
