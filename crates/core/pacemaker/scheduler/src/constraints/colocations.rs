//! The table of colocations.

use std::cmp::Ordering;
use std::ops::Index;
use std::sync::Arc;

use ha_xml::NodeId;
use sched_model::sort::insert_sorted;
use sched_model::{Cluster, Resource, ResourceKind, Role, RscFlags, RscIdx};

/// A preference for running `dependent` on the same node as `primary`, or on another one.
#[derive(Debug, Clone)]
pub(crate) struct Colocation {
    pub(crate) dependent: RscIdx,
    /// The resource that is assigned first.
    pub(crate) primary: RscIdx,
    /// Negative for an anti-colocation. `INFINITY` and `-INFINITY` make it mandatory.
    pub(crate) score: i32,
    /// `Role::Unknown` matches any role.
    pub(crate) dependent_role: Role,
    /// `Role::Unknown` matches any role.
    pub(crate) primary_role: Role,
    /// The `node-attribute`. Nodes on which it has the same value count as the same location.
    pub(crate) attribute: Arc<str>,
    /// Whether the dependent's preferences count for the primary even while the primary is active.
    pub(crate) influence: bool,
    /// Whether it is configured, and not implied by a group, bundle or container.
    pub(crate) explicit: bool,
    /// The `rsc_colocation` element of an explicit colocation.
    pub(crate) source: Option<NodeId>,
    /// The `resource_set` element, if both resources are members of the same set.
    pub(crate) set: Option<NodeId>,
}

impl Colocation {
    /// Whether it compares the nodes themselves, and not a custom attribute.
    pub(crate) fn is_by_node(&self) -> bool {
        &*self.attribute == "#uname"
    }
}

/// An index into [`Colocations`].
pub(crate) type ColocationIdx = usize;

/// All colocations, and for each resource the sorted lists of those that name it.
#[derive(Debug)]
pub(crate) struct Colocations {
    all: Vec<Colocation>,
    by_dependent: Vec<Vec<ColocationIdx>>,
    by_primary: Vec<Vec<ColocationIdx>>,
}

impl Colocations {
    pub(super) fn new(resource_count: usize) -> Self {
        let lists = || vec![Vec::new(); resource_count];
        Self { all: Vec::new(), by_dependent: lists(), by_primary: lists() }
    }

    /// Adds a colocation. The caller adds the orderings that a mandatory anti-colocation implies.
    pub(super) fn add(&mut self, cluster: &Cluster, colocation: Colocation) {
        debug_assert_ne!(colocation.score, 0, "a colocation without effect is not stored");
        let index = self.all.len();
        let (dependent, primary) = (colocation.dependent.index(), colocation.primary.index());
        self.all.push(colocation);
        let mut list = std::mem::take(&mut self.by_dependent[dependent]);
        self.insert_this_with(cluster, &mut list, index);
        self.by_dependent[dependent] = list;
        let mut list = std::mem::take(&mut self.by_primary[primary]);
        self.insert_with_this(cluster, &mut list, index);
        self.by_primary[primary] = list;
    }

    /// Adds a colocation that follows from the structure of a group, bundle or container.
    pub(crate) fn add_implicit(
        &mut self,
        cluster: &Cluster,
        dependent: RscIdx,
        primary: RscIdx,
        score: i32,
        influence: bool,
    ) {
        debug_assert!(score > 0, "an anti-colocation would need orderings too");
        let colocation = Colocation {
            dependent,
            primary,
            score,
            dependent_role: Role::Unknown,
            primary_role: Role::Unknown,
            attribute: "#uname".into(),
            influence,
            explicit: false,
            source: None,
            set: None,
        };
        self.add(cluster, colocation);
    }

    /// The colocations that name `rsc` itself as the dependent, most important primary first.
    pub(crate) fn with_dependent(&self, rsc: RscIdx) -> &[ColocationIdx] {
        &self.by_dependent[rsc.index()]
    }

    /// The colocations that name `rsc` itself as the primary, most important dependent first.
    pub(crate) fn with_primary(&self, rsc: RscIdx) -> &[ColocationIdx] {
        &self.by_primary[rsc.index()]
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Colocation> {
        self.all.iter()
    }

    /// Inserts a colocation into a list that is sorted by the importance of the primaries.
    pub(super) fn insert_this_with(
        &self,
        cluster: &Cluster,
        list: &mut Vec<ColocationIdx>,
        index: ColocationIdx,
    ) {
        insert_sorted(list, index, &mut |a, b| {
            compare_importance(cluster, self[a].primary, self[b].primary)
        });
    }

    /// Inserts a colocation into a list that is sorted by the importance of the dependents.
    pub(super) fn insert_with_this(
        &self,
        cluster: &Cluster,
        list: &mut Vec<ColocationIdx>,
        index: ColocationIdx,
    ) {
        insert_sorted(list, index, &mut |a, b| {
            compare_importance(cluster, self[a].dependent, self[b].dependent)
        });
    }
}

impl Index<ColocationIdx> for Colocations {
    type Output = Colocation;

    fn index(&self, index: ColocationIdx) -> &Colocation {
        &self.all[index]
    }
}

/// Sorts by descending priority, then bundles before clones, groups and primitives, then promotable
/// clones before other clones, and finally by ID.
fn compare_importance(cluster: &Cluster, one: RscIdx, two: RscIdx) -> Ordering {
    let (one, two) = (&cluster[one], &cluster[two]);
    let promotable =
        |clone: &Resource| clone.kind() == ResourceKind::Clone && clone.is(RscFlags::PROMOTABLE);
    two.priority
        .cmp(&one.priority)
        .then_with(|| two.kind().cmp(&one.kind()))
        .then_with(|| promotable(two).cmp(&promotable(one)))
        .then_with(|| one.id.cmp(&two.id))
}
