//! Who has a name: each entry of the history asks, and they are most of a large CIB.

use std::hash::{BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use crate::ids::RscIdx;

#[expect(clippy::disallowed_types, reason = "asked for single names, never gone through")]
type Table = std::collections::HashMap<Arc<str>, Vec<RscIdx>, BuildHasherDefault<DefaultHasher>>;

/// Resources by name. There is no way to go through them, since that would have no order.
#[derive(Debug, Clone, Default)]
pub struct Names(Table);

impl Names {
    /// The resources of this name, the first made first.
    pub fn of(&self, name: &str) -> &[RscIdx] {
        self.0.get(name).map_or(&[], |named| named)
    }

    /// Gives a resource a name, beside others that it may have.
    pub(crate) fn add(&mut self, name: &Arc<str>, rsc: RscIdx) {
        let named = self.0.entry(Arc::clone(name)).or_default();
        if let Err(at) = named.binary_search(&rsc) {
            named.insert(at, rsc);
        }
    }

    /// Takes a name from a resource.
    pub(crate) fn remove(&mut self, name: &str, rsc: RscIdx) {
        if let Some(named) = self.0.get_mut(name) {
            named.retain(|other| *other != rsc);
        }
    }

    /// Forgets all resources from this one on.
    pub(crate) fn truncate(&mut self, first: usize) {
        self.0.retain(|_, named| {
            named.retain(|rsc| rsc.at() < first);
            !named.is_empty()
        });
    }
}
