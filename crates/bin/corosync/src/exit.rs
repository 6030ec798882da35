//! The exit statuses, which are upstream's `COROSYNC_DONE_*`. Those for an invalid configuration
//! come from [`corosync_conf::ConfigError::exit_code`].

pub(crate) const FORK: u8 = 4;
pub(crate) const LOGGING: u8 = 7;
pub(crate) const CONFIGURATION: u8 = 8;
pub(crate) const NETWORK: u8 = 15;
pub(crate) const NO_STATE_DIRECTORY: u8 = 16;
pub(crate) const PID_FILE: u8 = 17;
pub(crate) const ALREADY_RUNNING: u8 = 18;
pub(crate) const QUORUM: u8 = 20;
/// A file in the state directory cannot be read or written.
pub(crate) const STATE_FILE: u8 = 21;
