//! Formats the cluster's status, planned changes and executed actions for the command-line tools.
//!
//! Each section is built in two forms: as a tree of [`OutputItem`]s, which is rendered as text or
//! HTML, and as XML ([`Element`]). The wording, order and attributes are those of Pacemaker's
//! `crm_mon` and `crm_simulate`. `docs/spec/status.md` has the rules.

mod actions;
mod attributes;
mod bans;
mod bundles;
mod clones;
mod fail_counts;
mod failures;
mod fencing;
mod filter;
mod history;
mod html;
mod nodes;
mod offline;
mod options;
mod output_item;
mod planned;
mod primitive;
mod report;
mod resources;
mod sections;
mod summary;
pub mod tables;
mod tickets;
mod xml;

pub use actions::{executed_action_line, executed_action_xml};
pub use attributes::{attribute_list, attribute_list_xml};
pub use bans::Ban;
pub use fail_counts::{fail_count_list, fail_count_list_xml};
pub use failures::{failed_action_list, failed_action_list_xml, failed_action_sentences};
pub use fencing::{FenceEvent, FenceState, reduce_fencing, sort_fencing};
pub use filter::{NameFilter, StatusFilter};
use ha_xml::Element;
pub use html::html;
pub use nodes::{node_list, node_list_for_html, node_list_xml, node_name};
pub use offline::include_offline_members;
pub use options::ShowOptions;
pub use output_item::OutputItem;
pub use planned::{PlannedChange, planned_change_list, planned_change_xml};
pub use report::{PacemakerdState, StatusReport, TimeFormatters, health_line};
pub use resources::{resource_entry, resource_line, resource_list};
pub use sections::Sections;
pub use xml::{resource_list_xml, resource_xml_alone as resource_xml};

use sched_model::Cluster;

/// The node list and the resource list, separated by a blank line.
pub fn cluster_status(
    cluster: &Cluster,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Vec<OutputItem> {
    let mut entries = node_list(cluster, filter, show);
    let resources = resource_list(cluster, filter, show, true);
    output_item::join(&mut entries, resources);
    entries
}

/// Nodes and resources for [`html()`].
pub fn cluster_status_for_html(
    cluster: &Cluster,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Vec<OutputItem> {
    let mut entries = node_list_for_html(cluster, filter, show);
    entries.extend(resource_list(cluster, filter, show, true));
    entries
}

/// Nodes and resources as XML.
pub fn cluster_status_xml(
    cluster: &Cluster,
    filter: &StatusFilter,
    show: ShowOptions,
) -> Vec<Element> {
    let mut elements = vec![node_list_xml(cluster, filter, show)];
    elements.extend(resource_list_xml(cluster, filter, show));
    elements
}
