//! The display options of node and resource lists.

use pcmk_types::FeatureSet;
use sched_model::Role;

/// The level of detail of node and resource lists, like upstream's `pcmk_show_opt_e`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ShowOptions {
    /// Include inactive resources.
    pub inactive: bool,
    /// Show pending operations, as in `Starting`.
    pub pending: bool,
    /// Show counts by agent instead of each primitive.
    pub brief: bool,
    /// List resources under their nodes.
    pub by_node: bool,
    /// Show node IDs and the hosts of guest nodes.
    pub node_ids: bool,
    /// List every instance of a clone.
    pub clone_detail: bool,
    /// Include implicit resources, such as a bundle's containers and connections.
    pub implicit: bool,
    /// Show each node's feature set.
    pub feature_sets: bool,
    /// Show the resources' descriptions.
    pub descriptions: bool,
    /// Omit the nodes on which resources are active.
    pub resource_only: bool,
    /// XML follows API version 2.38 (Pacemaker 2.1.9) instead of 2.25 (Pacemaker 2.1.5).
    pub newer_api: bool,
    /// The status is that of a running cluster, and not of a file.
    pub is_live: bool,
}

impl ShowOptions {
    /// Whether XML follows API version 2.38 or later. The cluster's feature set can require version
    /// 2.42, which includes the changes of 2.38.
    pub(crate) fn has_newer_api(&self, cluster: &sched_model::Cluster) -> bool {
        self.newer_api || cluster.feature_set.has_fencing_names()
    }

    /// Whether roles are called `Master` and `Slave`. The agents and shells of a cluster that was
    /// migrated from Pacemaker 2.0 search the status for these names.
    pub fn has_legacy_roles(&self, cluster: &sched_model::Cluster) -> bool {
        // `Cluster::feature_set` is never below that of Pacemaker 2.1.9.
        let stated = FeatureSet::parse_or_zero(cluster.document.root().attr("crm_feature_set"));
        self.is_live && !stated.in_effect().has_promoted_role_names()
    }

    pub(crate) fn role_text(&self, cluster: &sched_model::Cluster, role: Role) -> &'static str {
        match role {
            Role::Promoted if self.has_legacy_roles(cluster) => "Master",
            Role::Unpromoted if self.has_legacy_roles(cluster) => "Slave",
            _ => role.text(),
        }
    }

    /// The options that `crm_simulate` uses.
    pub const SIMULATION: Self = Self {
        inactive: true,
        pending: false,
        brief: false,
        by_node: false,
        node_ids: false,
        clone_detail: false,
        implicit: false,
        feature_sets: false,
        descriptions: false,
        resource_only: false,
        newer_api: false,
        is_live: false,
    };
}
