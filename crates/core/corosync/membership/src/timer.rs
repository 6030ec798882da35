//! The timers of the daemon. Totem, knet, the services and the failure detector have their own.

sansio::timers! {
    pub enum Timer {
        /// Notifies the cmap clients that track statistics of changed values.
        Stats => "stats",
        /// Checks the network interface of a node that is alone in its ring.
        Downcheck => "downcheck",
        /// Leaves the ring, after the services have had time to send their last messages.
        Leave => "leave",
        /// Cancels a reload on which a member has not voted.
        ReloadVote => "reload-vote",
    }
}

pub(crate) type Timers = sansio::TimerTable<Timer>;
