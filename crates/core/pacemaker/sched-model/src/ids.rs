//! Indices into the cluster's tables.

/// Declares a typed index.
macro_rules! index {
    ($(#[$about:meta])* $name:ident) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(u32);

        impl $name {
            /// The index for a position in its table.
            ///
            /// # Panics
            /// If the position does not fit in 32 bits.
            #[inline]
            pub fn new(at: usize) -> Self {
                Self(u32::try_from(at).expect("tables are bounded by the document"))
            }

            /// The position in the table.
            #[inline]
            pub const fn index(self) -> usize {
                self.0 as usize
            }
        }
    };
}

index! {
    /// An index into `Cluster::nodes`.
    NodeIdx
}
index! {
    /// An index into `Cluster::resources`, which includes group members and clone instances.
    RscIdx
}
index! {
    /// An index into `Cluster::actions`.
    ActionIdx
}

impl ActionIdx {
    /// The action's ID in the transition graph, which counts from 1.
    pub const fn graph_id(self) -> u32 {
        self.0 + 1
    }
}
