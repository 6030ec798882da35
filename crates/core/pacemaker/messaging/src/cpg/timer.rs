//! The timers of the connections to Corosync.

use sansio::TimerId;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timer {
    /// cmap is connected again, or the node list read again.
    Names,
    /// cpg is connected, or the group joined, again.
    Group,
    /// A message that was refused is sent again.
    Resend,
    /// Our messages should have come back.
    Stuck,
    /// A step of leaving the group has timed out.
    Leave,
    /// quorum is connected again.
    Quorum,
    /// cfg is connected again.
    Watch,
}

impl TimerId for Timer {
    const ALL: &'static [Self] = &[
        Self::Names,
        Self::Group,
        Self::Resend,
        Self::Stuck,
        Self::Leave,
        Self::Quorum,
        Self::Watch,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Names => "names",
            Self::Group => "group",
            Self::Resend => "resend",
            Self::Stuck => "stuck",
            Self::Leave => "leave",
            Self::Quorum => "quorum",
            Self::Watch => "watch",
        }
    }
}
