//! Where resources must not run.

use sched_model::{Cluster, NodeIdx, RscIdx};

use crate::entry::Entry;
use crate::report::Report;
use crate::{Element, node_name};

/// What a constraint says against a resource on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ban {
    /// The constraint, or the rule in it.
    pub constraint: String,
    /// The resource.
    pub rsc: RscIdx,
    /// The node.
    pub node: NodeIdx,
    /// Below zero.
    pub score: i32,
    /// It must not be promoted there, but may run.
    pub promoted_only: bool,
}

impl Report<'_> {
    fn shown_bans<'a>(&'a self, cluster: &'a Cluster) -> impl Iterator<Item = &'a Ban> {
        self.bans.iter().filter(|ban| {
            let outermost = cluster.uber_parent(ban.rsc);
            let asked = |rsc: RscIdx| self.only.resources.resource(cluster[rsc].shown_id());
            ban.constraint.starts_with(self.ban_prefix) && (asked(ban.rsc) || asked(outermost))
        })
    }

    /// The bans; nothing where there are none.
    pub(crate) fn ban_list(&self, cluster: &Cluster) -> Vec<Entry> {
        let lines = self.shown_bans(cluster).map(|ban| {
            let node = node_name(cluster, ban.node, self.show.node_ids);
            let role = if ban.promoted_only { "in Promoted role " } else { "" };
            let (constraint, rsc) = (&ban.constraint, &cluster[ban.rsc].id);
            Entry::item(format!("{constraint}\tprevents {rsc} from running {role}on {node}"))
        });
        let lines: Vec<Entry> = lines.collect();
        if lines.is_empty() {
            lines
        } else {
            vec![Entry::list("Negative Location Constraints", lines)]
        }
    }

    /// The same as XML.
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
