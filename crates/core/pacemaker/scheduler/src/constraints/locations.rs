//! The table of location constraints.

use std::ops::{Index, IndexMut};

use ha_xml::NodeId;
use sched_model::role::Discovery;
use sched_model::{NodeIdx, Role, RscIdx};

/// The scores that a location constraint, one of its rules, or node health gives to a resource.
#[derive(Debug, Clone)]
pub(crate) struct Location {
    pub(crate) rsc: RscIdx,
    /// The nodes that it applies to, each with its score.
    pub(crate) nodes: Vec<(NodeIdx, i32)>,
    /// `Role::Unknown` matches any role.
    pub(crate) role: Role,
    /// The `resource-discovery` setting, which controls probes on these nodes.
    pub(crate) discovery: Discovery,
    /// The `rsc_location` or `rule` element. `None` for node health.
    pub(crate) source: Option<NodeId>,
}

/// An index into [`Locations`].
pub(crate) type LocationIdx = usize;

/// All locations, in the order in which they were unpacked. They are applied in reverse order.
#[derive(Debug)]
pub(crate) struct Locations {
    all: Vec<Location>,
    by_resource: Vec<Vec<LocationIdx>>,
}

impl Locations {
    pub(super) fn new(resource_count: usize) -> Self {
        Self { all: Vec::new(), by_resource: vec![Vec::new(); resource_count] }
    }

    pub(super) fn add(&mut self, location: Location) -> LocationIdx {
        let index = self.all.len();
        self.extend_to(location.rsc, index);
        self.all.push(location);
        index
    }

    /// Lists a location among those of `rsc`, which need not be the resource that it names.
    pub(crate) fn extend_to(&mut self, rsc: RscIdx, index: LocationIdx) {
        self.by_resource[rsc.index()].push(index);
    }

    /// The locations of a resource, oldest first, without those of its parents.
    pub(crate) fn of(&self, rsc: RscIdx) -> &[LocationIdx] {
        &self.by_resource[rsc.index()]
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Location> {
        self.all.iter()
    }
}

impl Index<LocationIdx> for Locations {
    type Output = Location;

    fn index(&self, index: LocationIdx) -> &Location {
        &self.all[index]
    }
}

impl IndexMut<LocationIdx> for Locations {
    fn index_mut(&mut self, index: LocationIdx) -> &mut Location {
        &mut self.all[index]
    }
}
