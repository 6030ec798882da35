//! How a cluster is shown: nodes, resources, what is to happen and what happens.
//!
//! Each section is made twice: as lists ([`Entry`]), which are printed as text
//! or HTML, and as XML ([`Element`]). Words, order and attributes are those of
//! Pacemaker's `crm_simulate` and `crm_mon`; `docs/spec/status.md` has the rules.

mod actions;
mod attributes;
mod bans;
mod bundles;
mod clones;
mod entry;
mod failures;
mod fencing;
mod filter;
mod history;
mod html;
mod nodes;
mod offline;
mod planned;
mod primitive;
mod report;
mod resources;
mod sections;
mod summary;
pub mod tables;
mod tickets;
mod xml;

pub use actions::{executed, executed_xml};
pub use attributes::{attribute_list, attribute_list_xml, failure_list, failure_list_xml};
pub use bans::Ban;
pub use entry::Entry;
pub use failures::{failed_action_list, failed_action_list_xml, failed_action_sentences};
pub use fencing::{FenceEvent, FenceState, reduce_fencing, sort_fencing};
pub use filter::{Names, Only};
use ha_xml::Element;
pub use html::html;
pub use nodes::{node_list, node_list_for_html, node_list_xml, node_name};
pub use offline::include_offline_members;
pub use planned::{Planned, planned, planned_xml};
pub use report::{Clock, Launcher, Report, health_line};
pub use resources::{resource_entry, resource_line, resource_list};
pub use sections::Sections;
pub use xml::{resource_list_xml, resource_xml_alone as resource_xml};

use sched_model::Cluster;

/// What is shown of it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Show {
    /// What is not active, too.
    pub inactive: bool,
    /// Operations under way.
    pub pending: bool,
    /// Numbers instead of each resource.
    pub brief: bool,
    /// Resources below their nodes.
    pub by_node: bool,
    /// Ids and hosts of nodes.
    pub node_ids: bool,
    /// Each instance of a clone.
    pub clone_detail: bool,
    /// Resources that the cluster made for itself.
    pub implicit: bool,
    /// The versions of the nodes.
    pub feature_sets: bool,
    /// What the administrator wrote about resources.
    pub descriptions: bool,
    /// Without the nodes that resources are on.
    pub resource_only: bool,
    /// XML follows API version 2.38 (Pacemaker 2.1.9) instead of 2.25 (Pacemaker 2.1.5).
    pub newer_api: bool,
}

impl Show {
    /// API version 2.42, which the feature set can require, includes the changes of 2.38.
    pub(crate) fn has_newer_api(&self, cluster: &sched_model::Cluster) -> bool {
        self.newer_api || cluster.feature_set.has_fencing_names()
    }

    /// As `crm_simulate` shows it.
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
    };
}

/// Nodes and resources, as lists with a blank line between them.
pub fn cluster_status(cluster: &Cluster, only: &Only, show: Show) -> Vec<Entry> {
    let mut entries = node_list(cluster, only, show);
    let resources = resource_list(cluster, only, show, true);
    entry::join(&mut entries, resources);
    entries
}

/// Nodes and resources for [`html()`].
pub fn cluster_status_for_html(cluster: &Cluster, only: &Only, show: Show) -> Vec<Entry> {
    let mut entries = node_list_for_html(cluster, only, show);
    entries.extend(resource_list(cluster, only, show, true));
    entries
}

/// Nodes and resources as XML.
pub fn cluster_status_xml(cluster: &Cluster, only: &Only, show: Show) -> Vec<Element> {
    let mut elements = vec![node_list_xml(cluster, only, show)];
    elements.extend(resource_list_xml(cluster, only, show));
    elements
}
