//! Calls to the service manager (systemd) about its units.
//!
//! The driver makes one call and answers once, within the call's timeout. It does not wait for the
//! job that a start or stop enqueues. The core polls the unit's state, and decides for how long.

/// The ID of a [`UnitCall`]. It is not reused while the daemon runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UnitId(pub u64);

/// A query or a command for one unit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnitCall {
    /// The full name, such as `nginx.service`.
    pub unit: String,
    pub verb: UnitVerb,
    pub timeout_ms: u64,
}

#[derive(Clone, PartialEq, Eq)]
pub enum UnitVerb {
    /// Query the unit's state.
    Status,
    Start {
        /// The content of the cluster's drop-in file for the unit. The driver replaces any earlier
        /// one, and has the service manager load it before the start.
        drop_in: String,
        /// Whether the resource's type is the unit's full name, as in `systemd:srv.mount`.
        type_has_suffix: bool,
    },
    /// Stop the unit and remove the cluster's drop-in file.
    Stop,
    /// Stop the unit if it is running, and start it.
    Restart,
}

/// The result of a [`UnitCall`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnitAnswer {
    State(UnitState),
    /// The service manager has enqueued the command. The core must query the state for the result.
    Accepted,
    /// The call failed.
    Refused(UnitError),
}

/// A unit's properties, as the service manager reports them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UnitState {
    /// `LoadState`, such as `loaded`, `not-found` or `masked`.
    pub load: String,
    /// `ActiveState`, such as `active`, `inactive` or `activating`.
    pub active: String,
    /// A service's `Type`, such as `simple` or `notify`. It is empty for other units.
    pub kind: String,
    /// Whether a job for the unit is queued or running.
    pub has_job: bool,
    pub description: String,
    pub remains: Option<UnitRemains>,
}

/// What may still be running of a unit that the service manager regards as stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UnitRemains {
    /// Processes that the stop should have ended.
    Processes,
    /// Whatever a failed stop command should have ended.
    FailedStop,
    /// A unit that is `PartOf=` this one, and whose stop has not completed.
    StoppingPart,
}

/// Why a [`UnitCall`] failed. The strings are error messages for the log.
#[derive(Clone, PartialEq, Eq)]
pub enum UnitError {
    /// The service manager cannot be reached at the moment.
    Unreachable(String),
    /// The service manager did not answer in time.
    Timeout,
    /// The name is not a valid unit name.
    InvalidName(String),
    NoSuchUnit(String),
    /// The unit exists, but one that it requires does not.
    MissingDependency(String),
    /// Any other error that the service manager returned.
    Other(String),
}
