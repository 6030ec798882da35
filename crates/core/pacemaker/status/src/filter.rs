//! Which nodes and resources are shown.

use sched_model::definition::Kind;
use sched_model::{Cluster, Resource, RscIdx};

/// Some names, or all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Names {
    /// All.
    #[default]
    All,
    /// These.
    Only(Vec<String>),
}

/// What is shown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Only {
    /// Of nodes.
    pub nodes: Names,
    /// Of resources.
    pub resources: Names,
}

impl Names {
    fn node(&self, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.iter().any(|known| known.eq_ignore_ascii_case(name)),
        }
    }

    /// Whether a resource is meant, by exactly this name.
    pub(crate) fn resource(&self, name: &str) -> bool {
        match self {
            Self::All => true,
            Self::Only(names) => names.iter().any(|known| known == name),
        }
    }
}

impl Only {
    /// The same nodes, and all resources: what is inside of something shown.
    pub(crate) fn all_resources(&self) -> Self {
        Self { nodes: self.nodes.clone(), resources: Names::All }
    }

    /// Whether a node is shown.
    pub(crate) fn has_node(&self, name: &str) -> bool {
        self.nodes.node(name)
    }

    /// Whether every resource is.
    pub(crate) fn is_every_resource(&self) -> bool {
        self.resources == Names::All
    }

    /// Whether a resource itself was asked for, by the name that it is shown with
    /// or by that of the instance.
    pub(crate) fn names(&self, resource: &Resource) -> bool {
        self.resources.resource(resource.shown_id())
            || (resource.id.contains(':') && self.resources.resource(&resource.id))
    }

    /// Whether a resource is shown: it, something in it, or (where asked) what it
    /// is in was asked for.
    pub(crate) fn has(&self, cluster: &Cluster, rsc: RscIdx, with_parents: bool) -> bool {
        if self.is_every_resource() {
            return true;
        }
        let resource = &cluster[rsc];
        let outermost = || &cluster[cluster.outermost(rsc)];
        match resource.kind() {
            Kind::Primitive => {
                self.names(resource)
                    || self.resources.resource(&resource.id)
                    || (with_parents && resource.parent.is_some() && {
                        let top = cluster.outermost(rsc);
                        top != rsc && self.has(cluster, top, false)
                    })
            }
            Kind::Group => {
                (with_parents && self.resources.resource(outermost().shown_id()))
                    || self.names(resource)
                    || self.has_any(cluster, &resource.children)
            }
            Kind::Clone => {
                let of = resource.def.children.first();
                self.resources.resource(resource.shown_id())
                    || of.is_some_and(|of| self.resources.resource(&of.id))
                    || self.has_any(cluster, &resource.children)
            }
            Kind::Bundle => {
                self.resources.resource(resource.shown_id()) || {
                    let replicas = resource.as_bundle().map(|bundle| &bundle.replicas);
                    replicas.into_iter().flatten().any(|replica| {
                        let parts =
                            [replica.ip, replica.child, Some(replica.container), replica.remote];
                        let parts: Vec<RscIdx> = parts.into_iter().flatten().collect();
                        self.has_any(cluster, &parts)
                    })
                }
            }
        }
    }

    fn has_any(&self, cluster: &Cluster, all: &[RscIdx]) -> bool {
        all.iter().any(|rsc| self.has(cluster, *rsc, false))
    }

    /// Whether a resource is active, and on no node that is shown.
    pub(crate) fn is_elsewhere(&self, cluster: &Cluster, rsc: RscIdx) -> bool {
        cluster.is_active(rsc, false) && !self.runs_here(cluster, rsc)
    }

    /// Whether a resource is active on a node that is shown.
    pub(crate) fn runs_here(&self, cluster: &Cluster, rsc: RscIdx) -> bool {
        cluster[rsc].running_on.iter().any(|node| self.has_node(&cluster[*node].name))
    }
}
