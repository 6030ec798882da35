//! The phases of pacemakerd. It passes through them in order, and may skip some.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Phase {
    /// Waiting for Corosync [PCMKD-3].
    Connecting,
    /// Finding out whether sbd and each subdaemon are already running [PCMKD-5].
    Discovering,
    /// Waiting for sbd to query the state before anything is started [PCMKD-9].
    WaitingForSbd,
    /// Starting the missing subdaemons, one at a time.
    Starting,
    Running,
    /// Stopping the subdaemons, one at a time.
    Stopping,
    /// All subdaemons have exited. Waiting for sbd to see that, or for the shutdown delay.
    Stopped,
    /// After a fatal error, Corosync has been asked to exit as well [PCMKD-2].
    StoppingCorosync,
}

impl Phase {
    /// The `pacemakerd_state` in the reply to a ping.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Connecting | Self::Discovering => "init",
            Self::WaitingForSbd => "wait_for_ping",
            Self::Starting => "starting_daemons",
            Self::Running => "running",
            Self::Stopping => "shutting_down",
            Self::Stopped | Self::StoppingCorosync => "shutdown_complete",
        }
    }

    pub(crate) fn is_shutting_down(self) -> bool {
        self >= Self::Stopping
    }
}
