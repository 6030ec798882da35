//! Detects repeated attributes in a start tag.

use crate::names::{CommonSet, Name};

/// The attribute names of the current element, for detecting repeated ones.
#[derive(Default)]
pub(super) struct SeenAttributes {
    /// The serial number of the current element.
    element: u32,
    common: CommonSet,
    /// For each uncommon name, the serial number of the last element that had it. This table
    /// therefore needs no clearing between elements.
    by_name: Vec<u32>,
}

impl SeenAttributes {
    pub(super) fn begin_element(&mut self) {
        self.element += 1;
        self.common = CommonSet::default();
    }

    /// Records a name, and returns whether the element already had it.
    #[inline]
    pub(super) fn insert(&mut self, name: Name) -> bool {
        if name.is_common() {
            return !self.common.insert(name);
        }
        let index = usize::from(name.0);
        if index >= self.by_name.len() {
            self.by_name.resize(index + 64, 0);
        }
        std::mem::replace(&mut self.by_name[index], self.element) == self.element
    }
}
