//! The timers of the connections to Corosync.

sansio::timers! {
    pub(super) enum Timer {
        /// Reconnect to cmap, or read the node list again.
        Cmap => "names",
        /// Reconnect to CPG, or retry the join.
        Group => "group",
        /// Resend a fragment that was rejected.
        Resend => "resend",
        /// No message in flight has been delivered for too long.
        Stuck => "stuck",
        /// A step of leaving the group has timed out.
        Leave => "leave",
        /// Reconnect to the quorum service.
        Quorum => "quorum",
        /// Renew the permit for fast failover.
        Permit => "permit",
        /// Reconnect to cfg.
        Cfg => "watch",
    }
}
