//! The configured constraints of a plan, for the tools that display them.

use sched_model::{NodeIdx, Role, RscIdx};

use super::Plan;

/// A location constraint, or one of its rules, as it applies to one resource.
#[derive(Clone, Copy, Debug)]
pub struct ConfiguredLocation<'a> {
    /// The ID of the constraint or rule.
    pub id: &'a str,
    pub rsc: RscIdx,
    /// `Role::Unknown` matches any role.
    pub role: Role,
    /// The nodes that it applies to, each with its score.
    pub nodes: &'a [(NodeIdx, i32)],
}

/// A colocation constraint as it applies to two resources.
#[derive(Clone, Copy, Debug)]
pub struct ConfiguredColocation<'a> {
    /// The ID of the constraint, or of the set that contains both resources.
    pub id: &'a str,
    /// The dependent and its role. `Role::Unknown` matches any role.
    pub dependent: (RscIdx, Role),
    /// The primary and its role.
    pub primary: (RscIdx, Role),
    pub score: i32,
    /// The `node-attribute`, which is `#uname` by default.
    pub attribute: &'a str,
}

impl Plan {
    fn id_of(&self, source: ha_xml::NodeId) -> &str {
        self.cluster.document.node(source).attr("id").unwrap_or_default()
    }

    fn location(&self, idx: usize) -> Option<ConfiguredLocation<'_>> {
        let location = &self.constraints.locations[idx];
        Some(ConfiguredLocation {
            id: self.id_of(location.source?),
            rsc: location.rsc,
            role: location.role,
            nodes: &location.nodes,
        })
    }

    fn colocation(&self, idx: usize) -> Option<ConfiguredColocation<'_>> {
        let colocation = &self.constraints.colocations[idx];
        Some(ConfiguredColocation {
            id: self.id_of(colocation.set.or(colocation.source)?),
            dependent: (colocation.dependent, colocation.dependent_role),
            primary: (colocation.primary, colocation.primary_role),
            score: colocation.score,
            attribute: &colocation.attribute,
        })
    }

    /// All configured locations, in the reverse order of the configuration.
    pub fn configured_locations(&self) -> impl Iterator<Item = ConfiguredLocation<'_>> {
        (0..self.constraints.locations.len()).rev().filter_map(|idx| self.location(idx))
    }

    /// The configured locations of a resource, in the reverse order of the configuration.
    pub fn locations_of(&self, rsc: RscIdx) -> impl Iterator<Item = ConfiguredLocation<'_>> {
        self.constraints.locations.of(rsc).iter().rev().filter_map(|idx| self.location(*idx))
    }

    /// The configured colocations in which a resource is the dependent, most important first.
    pub fn primaries_of(&self, rsc: RscIdx) -> impl Iterator<Item = ConfiguredColocation<'_>> {
        self.constraints
            .colocations
            .with_dependent(rsc)
            .iter()
            .filter_map(|idx| self.colocation(*idx))
    }

    /// The configured colocations in which a resource is the primary, most important first.
    pub fn dependents_of(&self, rsc: RscIdx) -> impl Iterator<Item = ConfiguredColocation<'_>> {
        self.constraints
            .colocations
            .with_primary(rsc)
            .iter()
            .filter_map(|idx| self.colocation(*idx))
    }
}
