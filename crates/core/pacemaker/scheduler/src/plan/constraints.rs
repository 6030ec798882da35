//! What constraints say, for tools that show them.

use sched_model::{NodeIdx, Role, RscIdx};

use super::Plan;

/// Where a constraint, or a rule in it, wants a resource.
#[derive(Clone, Copy, Debug)]
pub struct ConfiguredLocation<'a> {
    /// The id of the constraint or rule.
    pub id: &'a str,
    /// The resource.
    pub rsc: RscIdx,
    /// The role that it is about.
    pub role: Role,
    /// Nodes and the scores there.
    pub nodes: &'a [(NodeIdx, i32)],
}

/// Resources that a constraint wants together, or apart.
#[derive(Clone, Copy, Debug)]
pub struct ConfiguredColocation<'a> {
    /// The id of the constraint, or of the set in it.
    pub id: &'a str,
    /// What is placed with the other, and the role that it is about.
    pub dependent: (RscIdx, Role),
    /// The other, likewise.
    pub primary: (RscIdx, Role),
    /// How important that is.
    pub score: i32,
    /// The attribute that is alike on nodes that count as one.
    pub attribute: &'a str,
}

impl Plan {
    fn id_of(&self, source: ha_xml::NodeId) -> &str {
        self.cluster.document.node(source).attr("id").unwrap_or_default()
    }

    fn location(&self, at: usize) -> Option<ConfiguredLocation<'_>> {
        let location = &self.constraints.locations[at];
        Some(ConfiguredLocation {
            id: self.id_of(location.source?),
            rsc: location.rsc,
            role: location.role,
            nodes: &location.nodes,
        })
    }

    fn colocation(&self, at: usize) -> Option<ConfiguredColocation<'_>> {
        let colocation = &self.constraints.colocations[at];
        Some(ConfiguredColocation {
            id: self.id_of(colocation.set.or(colocation.source)?),
            dependent: (colocation.dependent, colocation.dependent_role),
            primary: (colocation.primary, colocation.primary_role),
            score: colocation.score,
            attribute: &colocation.attribute,
        })
    }

    /// All locations that were configured; the last one read comes first.
    pub fn configured_locations(&self) -> impl Iterator<Item = ConfiguredLocation<'_>> {
        (0..self.constraints.locations.len()).rev().filter_map(|at| self.location(at))
    }

    /// The locations that were configured for a resource, likewise.
    pub fn locations_of(&self, rsc: RscIdx) -> impl Iterator<Item = ConfiguredLocation<'_>> {
        self.constraints.locations.of(rsc).iter().rev().filter_map(|at| self.location(*at))
    }

    /// What a resource was configured to be placed with, the most important first.
    pub fn placed_with(&self, rsc: RscIdx) -> impl Iterator<Item = ConfiguredColocation<'_>> {
        self.constraints
            .colocations
            .with_dependent(rsc)
            .iter()
            .filter_map(|at| self.colocation(*at))
    }

    /// What was configured to be placed with a resource, the most important first.
    pub fn dependents_of(&self, rsc: RscIdx) -> impl Iterator<Item = ConfiguredColocation<'_>> {
        self.constraints.colocations.with_primary(rsc).iter().filter_map(|at| self.colocation(*at))
    }
}
