//! [STATUS-5] Filters the output by node and resource names.

use sched_model::definition::ResourceKind;
use sched_model::{Cluster, Resource, RscIdx};

/// The names that a filter accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum NameFilter {
    #[default]
    All,
    Only(Vec<String>),
}

/// The nodes and resources to show, as `--node` and `--resource` select them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StatusFilter {
    pub nodes: NameFilter,
    pub resources: NameFilter,
}

impl NameFilter {
    fn accepts_node(&self, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.iter().any(|accepted| accepted.eq_ignore_ascii_case(name)),
        }
    }

    /// Whether a resource name is accepted. Unlike node names, it is compared with case.
    pub(crate) fn accepts_resource(&self, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.iter().any(|accepted| accepted == name),
        }
    }
}

impl StatusFilter {
    /// The same filter without the restriction on resources, for the members of a resource that is
    /// shown.
    pub(crate) fn all_resources(&self) -> Self {
        Self { nodes: self.nodes.clone(), resources: NameFilter::All }
    }

    pub(crate) fn includes_node(&self, name: &str) -> bool {
        self.nodes.accepts_node(name)
    }

    /// Whether the filter accepts all resources.
    pub(crate) fn includes_all_resources(&self) -> bool {
        self.resources == NameFilter::All
    }

    /// Whether the filter names this resource itself, by its display ID or its instance ID.
    pub(crate) fn names_directly(&self, resource: &Resource) -> bool {
        self.resources.accepts_resource(resource.display_id())
            || (resource.id.contains(':') && self.resources.accepts_resource(&resource.id))
    }

    /// Whether the filter names a resource, one of its descendants, or, if `with_parents` is true,
    /// its topmost ancestor.
    pub(crate) fn includes(&self, cluster: &Cluster, rsc: RscIdx, with_parents: bool) -> bool {
        if self.includes_all_resources() {
            return true;
        }
        let resource = &cluster[rsc];
        let outermost = || &cluster[cluster.outermost(rsc)];
        match resource.kind() {
            ResourceKind::Primitive => {
                self.names_directly(resource)
                    || self.resources.accepts_resource(&resource.id)
                    || (with_parents && resource.parent.is_some() && {
                        let top = cluster.outermost(rsc);
                        top != rsc && self.includes(cluster, top, false)
                    })
            }
            ResourceKind::Group => {
                (with_parents && self.resources.accepts_resource(outermost().display_id()))
                    || self.names_directly(resource)
                    || self.includes_any(cluster, &resource.children)
            }
            ResourceKind::Clone => {
                let child = resource.def.children.first();
                self.resources.accepts_resource(resource.display_id())
                    || child.is_some_and(|child| self.resources.accepts_resource(&child.id))
                    || self.includes_any(cluster, &resource.children)
            }
            ResourceKind::Bundle => {
                self.resources.accepts_resource(resource.display_id()) || {
                    let replicas = resource.as_bundle().map(|bundle| &bundle.replicas);
                    replicas.into_iter().flatten().any(|replica| {
                        let parts =
                            [replica.ip, replica.child, Some(replica.container), replica.remote];
                        let parts: Vec<RscIdx> = parts.into_iter().flatten().collect();
                        self.includes_any(cluster, &parts)
                    })
                }
            }
        }
    }

    fn includes_any(&self, cluster: &Cluster, all: &[RscIdx]) -> bool {
        all.iter().any(|rsc| self.includes(cluster, *rsc, false))
    }

    /// Whether a resource is active, but only on nodes that are filtered out.
    pub(crate) fn runs_only_on_hidden_nodes(&self, cluster: &Cluster, rsc: RscIdx) -> bool {
        cluster.is_active(rsc, false) && !self.runs_on_shown_node(cluster, rsc)
    }

    /// Whether a resource is active on a node that passes the filter.
    pub(crate) fn runs_on_shown_node(&self, cluster: &Cluster, rsc: RscIdx) -> bool {
        cluster[rsc].running_on.iter().any(|node| self.includes_node(&cluster[*node].name))
    }
}

/// Whether a resource's history is shown. A group member's is shown only if the filter names it or
/// its group.
pub(crate) fn shows_history(cluster: &Cluster, rsc: RscIdx, filter: &StatusFilter) -> bool {
    let outermost = cluster.outermost(rsc);
    if cluster[outermost].kind() == ResourceKind::Group {
        filter.names_directly(&cluster[rsc]) || filter.names_directly(&cluster[outermost])
    } else {
        filter.includes(cluster, rsc, true)
    }
}
