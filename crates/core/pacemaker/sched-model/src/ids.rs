//! Indices into the cluster's tables.

/// Declares an index.
macro_rules! index {
    ($(#[$about:meta])* $name:ident) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(u32);

        impl $name {
            /// The index of a position.
            ///
            /// # Panics
            /// Where a table has more entries than 32 bits count.
            #[inline]
            pub fn new(at: usize) -> Self {
                Self(u32::try_from(at).expect("tables are bounded by the document"))
            }

            /// The position.
            #[inline]
            pub const fn at(self) -> usize {
                self.0 as usize
            }
        }
    };
}

index! {
    /// A node.
    NodeIdx
}
index! {
    /// A resource, an instance of one, or one inside another.
    RscIdx
}
index! {
    /// An action.
    ActionIdx
}

impl ActionIdx {
    /// The number that graphs show; they count from 1.
    pub const fn number(self) -> u32 {
        self.0 + 1
    }
}
