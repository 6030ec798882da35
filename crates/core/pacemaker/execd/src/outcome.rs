//! How an action ended, in the terms of every client.

use std::fmt;

/// Exit statuses of the OCF standard, into which those of the others are mapped.
pub mod ocf {
    /// Success; of a monitor: active.
    pub const OK: i32 = 0;
    /// Failed, for no reason that has a number.
    pub const UNKNOWN_ERROR: i32 = 1;
    /// A parameter cannot be used on this node.
    pub const INVALID_PARAM: i32 = 2;
    /// The agent does not know the action.
    pub const UNIMPLEMENT_FEATURE: i32 = 3;
    /// Not allowed.
    pub const INSUFFICIENT_PRIV: i32 = 4;
    /// The agent or what it needs is not there.
    pub const NOT_INSTALLED: i32 = 5;
    /// A parameter cannot be used anywhere.
    pub const NOT_CONFIGURED: i32 = 6;
    /// Safely stopped.
    pub const NOT_RUNNING: i32 = 7;
    /// Failed, and perhaps promoted: the highest of the standard's block.
    pub const FAILED_PROMOTED: i32 = 9;
    /// Active, but likely to fail.
    pub const DEGRADED: i32 = 190;
    /// Promoted, but likely to fail.
    pub const DEGRADED_PROMOTED: i32 = 191;
}

/// Whether an action was executed, and why not (`enum pcmk_exec_status`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(i32)]
pub enum ExecStatus {
    /// It was, and its exit status says how it went.
    #[default]
    Done = 0,
    /// It was not wanted any more.
    Cancelled = 1,
    /// It took too long.
    Timeout = 2,
    /// The agent does not know it.
    NotSupported = 3,
    /// It could not be executed.
    Error = 4,
    /// It makes no sense on this node.
    ErrorHard = 5,
    /// It makes no sense anywhere.
    ErrorFatal = 6,
    /// The agent is not there.
    NotInstalled = 7,
    /// The daemon that would do it cannot be reached.
    NotConnected = 8,
    /// It cannot be tried now.
    Invalid = 9,
    /// There is no such fence device.
    NoFenceDevice = 10,
    /// A secret is missing.
    NoSecrets = 11,
}

impl ExecStatus {
    /// As it is sent.
    pub fn number(self) -> i32 {
        self as i32
    }

    /// The status with a number; of the fencer's answers.
    pub fn from_number(number: i32) -> Self {
        match number {
            0 => Self::Done,
            1 => Self::Cancelled,
            2 => Self::Timeout,
            3 => Self::NotSupported,
            5 => Self::ErrorHard,
            6 => Self::ErrorFatal,
            7 => Self::NotInstalled,
            8 => Self::NotConnected,
            9 => Self::Invalid,
            10 => Self::NoFenceDevice,
            11 => Self::NoSecrets,
            _ => Self::Error,
        }
    }
}

impl fmt::Display for ExecStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Done => "complete",
            Self::Cancelled => "Cancelled",
            Self::Timeout => "Timed Out",
            Self::NotSupported => "NOT SUPPORTED",
            Self::Error => "Error",
            Self::ErrorHard => "Hard error",
            Self::ErrorFatal => "Fatal error",
            Self::NotInstalled => "Not installed",
            Self::NotConnected => "Internal communication failure",
            Self::Invalid => "Cannot execute now",
            Self::NoFenceDevice => "No fence device",
            Self::NoSecrets => "CIB secrets unavailable",
        })
    }
}

/// How an action ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// One of [`ocf`]'s, or what an agent's standard passes on.
    pub exit: i32,
    /// Whether `exit` is the agent's.
    pub status: ExecStatus,
    /// Why, for people; of one line.
    pub reason: Option<String>,
    /// What the agent said: standard error, else standard output.
    pub output: Option<String>,
}

impl Outcome {
    /// Ended by itself with this status.
    pub fn done(exit: i32) -> Self {
        Self { exit, ..Self::default() }
    }

    /// Not executed, or not to its end.
    pub fn failed(exit: i32, status: ExecStatus, reason: impl Into<String>) -> Self {
        Self { exit, status, reason: Some(reason.into()), output: None }
    }

    /// Whether it succeeded.
    pub fn is_ok(&self) -> bool {
        self.exit == ocf::OK && self.status == ExecStatus::Done
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_of_statuses_go_both_ways() {
        for number in 0..12 {
            assert_eq!(ExecStatus::from_number(number).number(), number);
        }
        assert_eq!(ExecStatus::from_number(77), ExecStatus::Error);
    }
}
