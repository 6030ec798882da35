//! The table of colocations.

use std::cmp::Ordering;
use std::ops::Index;
use std::sync::Arc;

use ha_xml::NodeId;
use sched_model::sort::insert_sorted;
use sched_model::{Cluster, Kind, Resource, Role, RscFlags, RscIdx};

/// Resources that should, or should not, run on one node.
#[derive(Debug, Clone)]
pub(crate) struct Colocation {
    /// What is placed with the other.
    pub(crate) dependent: RscIdx,
    /// The other.
    pub(crate) primary: RscIdx,
    /// How important that is.
    pub(crate) score: i32,
    /// The role of the first that it is about.
    pub(crate) dependent_role: Role,
    /// The role of the other that it is about.
    pub(crate) primary_role: Role,
    /// The attribute that is alike on nodes that count as one.
    pub(crate) attribute: Arc<str>,
    /// Whether the dependent has a say in where the other runs.
    pub(crate) influence: bool,
    /// Whether somebody configured it.
    pub(crate) explicit: bool,
    /// The constraint that says so; nothing where it follows from what the two are.
    pub(crate) source: Option<NodeId>,
    /// The set in it whose members these are.
    pub(crate) set: Option<NodeId>,
}

impl Colocation {
    /// Whether each node counts as itself.
    pub(crate) fn is_by_node(&self) -> bool {
        &*self.attribute == "#uname"
    }
}

/// A colocation's place in their table.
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
        let (dependent, primary) = (colocation.dependent.at(), colocation.primary.at());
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
        &self.by_dependent[rsc.at()]
    }

    /// The colocations that name `rsc` itself as the primary, most important dependent first.
    pub(crate) fn with_primary(&self, rsc: RscIdx) -> &[ColocationIdx] {
        &self.by_primary[rsc.at()]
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
        |clone: &Resource| clone.kind() == Kind::Clone && clone.is(RscFlags::PROMOTABLE);
    two.priority
        .cmp(&one.priority)
        .then_with(|| two.kind().cmp(&one.kind()))
        .then_with(|| promotable(two).cmp(&promotable(one)))
        .then_with(|| one.id.cmp(&two.id))
}
