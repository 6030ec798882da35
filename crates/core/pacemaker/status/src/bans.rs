//! The "Negative Location Constraints" section.

use sched_model::{Cluster, NodeIdx, RscIdx};

use crate::output_item::OutputItem;
use crate::report::StatusReport;
use crate::{Element, node_name};

/// A location constraint with a negative score for a resource on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ban {
    /// The ID of the constraint or of its rule.
    pub constraint: String,
    pub rsc: RscIdx,
    pub node: NodeIdx,
    /// Always negative.
    pub score: i32,
    /// Whether the ban applies only to the promoted role.
    pub promoted_only: bool,
}

impl StatusReport<'_> {
    fn shown_bans<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Ban> {
        self.bans.iter().filter(|ban| {
            let outermost = cluster.uber_parent(ban.rsc);
            let is_selected =
                |rsc: RscIdx| self.filter.resources.accepts_resource(cluster[rsc].display_id());
            ban.constraint.starts_with(self.ban_prefix)
                && (is_selected(ban.rsc) || is_selected(outermost))
        })
    }

    /// The section, or nothing if no ban is shown.
    pub(crate) fn ban_list(&self, cluster: &Cluster) -> Vec<OutputItem> {
        let lines = self.shown_bans(cluster).map(|ban| {
            let node = node_name(cluster, ban.node, self.show.node_ids);
            let role = if ban.promoted_only { "in Promoted role " } else { "" };
            let (constraint, rsc) = (&ban.constraint, &cluster[ban.rsc].id);
            OutputItem::item(format!("{constraint}\tprevents {rsc} from running {role}on {node}"))
        });
        let lines: Vec<OutputItem> = lines.collect();
        if lines.is_empty() {
            lines
        } else {
            vec![OutputItem::list("Negative Location Constraints", lines)]
        }
    }

    /// As [`Self::ban_list`], in XML.
    pub(crate) fn ban_list_xml(&self, cluster: &Cluster) -> Option<Element> {
        let elements = self.shown_bans(cluster).map(|ban| {
            Element::new("ban")
                .with("id", &*ban.constraint)
                .with("resource", &*cluster[ban.rsc].id)
                .with("node", &*cluster[ban.node].name)
                .with("weight", ban.score.to_string())
                .flag("promoted-only", ban.promoted_only)
                .flag("master_only", ban.promoted_only)
        });
        let elements: Vec<Element> = elements.collect();
        (!elements.is_empty()).then(|| Element::new("bans").with_children(elements))
    }
}
