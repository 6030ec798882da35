//! The index of resources by name. It is a hash table because every resource history needs a
//! lookup, and histories are most of a large CIB.

use std::hash::{BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use crate::ids::RscIdx;

#[expect(clippy::disallowed_types, reason = "used only for lookups, never iterated")]
type Table = std::collections::HashMap<Arc<str>, Vec<RscIdx>, BuildHasherDefault<DefaultHasher>>;

/// Maps IDs and history IDs to resources. It offers no iteration, because a hash table's order is
/// arbitrary.
#[derive(Debug, Clone, Default)]
pub struct ResourceIndex(Table);

impl ResourceIndex {
    /// The resources with this name, in order of creation.
    pub fn get(&self, name: &str) -> &[RscIdx] {
        self.0.get(name).map_or(&[], |resources| resources)
    }

    /// Adds a name for a resource, which keeps its other names.
    pub(crate) fn add(&mut self, name: &Arc<str>, rsc: RscIdx) {
        let resources = self.0.entry(Arc::clone(name)).or_default();
        if let Err(at) = resources.binary_search(&rsc) {
            resources.insert(at, rsc);
        }
    }

    pub(crate) fn remove(&mut self, name: &str, rsc: RscIdx) {
        if let Some(resources) = self.0.get_mut(name) {
            resources.retain(|other| *other != rsc);
        }
    }

    /// Removes all resources whose index is `first` or higher.
    pub(crate) fn truncate(&mut self, first: usize) {
        self.0.retain(|_, resources| {
            resources.retain(|rsc| rsc.index() < first);
            !resources.is_empty()
        });
    }
}
