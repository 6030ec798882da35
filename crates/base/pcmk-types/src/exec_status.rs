//! The execution status of an action: `op-status` in messages and in the resource history.

use std::fmt;

use crate::FeatureSet;

macro_rules! exec_statuses {
    ($($(#[$attribute:meta])+ $name:ident = $number:literal, $text:literal;)+) => {
        /// Whether an action was executed, and why not (`enum pcmk_exec_status`).
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
        pub enum ExecStatus {
            $($(#[$attribute])+ $name,)+
            /// A history entry has a number that no status has.
            Unknown(i32),
        }

        impl ExecStatus {
            /// The status of a history entry. An unknown number is kept, so that it can be logged.
            pub fn from_history(number: i32) -> Self {
                match number {
                    $($number => Self::$name,)+
                    _ => Self::Unknown(number),
                }
            }

            /// The number in messages and in the history.
            pub fn number(self) -> i32 {
                match self {
                    $(Self::$name => $number,)+
                    Self::Unknown(number) => number,
                }
            }

            /// The status as logs and tools print it.
            pub fn text(self) -> &'static str {
                match self {
                    $(Self::$name => $text,)+
                    Self::Unknown(_) => "UNKNOWN!",
                }
            }
        }
    };
}

exec_statuses! {
    /// The action has not completed.
    Pending = -1, "pending";
    /// The action was executed, and its exit status is the result.
    #[default]
    Done = 0, "complete";
    /// The action was cancelled.
    Cancelled = 1, "Cancelled";
    /// The action timed out.
    Timeout = 2, "Timed Out";
    /// The agent does not implement the action.
    NotSupported = 3, "NOT SUPPORTED";
    /// The action failed and may be retried.
    Error = 4, "Error";
    /// The action failed and must not be retried on this node.
    ErrorHard = 5, "Hard error";
    /// The action failed and must not be retried on any node.
    ErrorFatal = 6, "Fatal error";
    /// The agent is not installed.
    NotInstalled = 7, "Not installed";
    /// There is no connection to the daemon that would execute the action.
    NotConnected = 8, "Internal communication failure";
    /// The action cannot be attempted now.
    Invalid = 9, "Cannot execute now";
    /// No fence device can execute the action.
    NoFenceDevice = 10, "No fence device";
    /// A CIB secret is missing.
    NoSecrets = 11, "CIB secrets unavailable";
}

impl ExecStatus {
    /// The status in a result from the executor or the fencer. Such an action has completed, so
    /// a pending or unknown status is an error.
    pub fn from_number(number: i32) -> Self {
        match Self::from_history(number) {
            Self::Pending | Self::Unknown(_) => Self::Error,
            status => status,
        }
    }

    /// The status as tools and alerts report it in a cluster with this feature set.
    pub fn text_at(self, feature_set: FeatureSet) -> &'static str {
        match self {
            _ if !feature_set.has_pacemaker_3_wording() => self.text(),
            Self::Pending => "Pending",
            Self::Done => "Done",
            Self::Timeout => "Timed out",
            Self::NotSupported => "Unsupported",
            Self::Unknown(_) => "Unrecognized status (bug?)",
            _ => self.text(),
        }
    }

    /// Whether a history entry may have this status. Cancelled actions are removed from the
    /// history instead of being recorded.
    pub fn is_valid_in_history(self) -> bool {
        !matches!(self, Self::Cancelled | Self::Unknown(_))
    }
}

impl fmt::Display for ExecStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_numbers_round_trip() {
        for number in 0..12 {
            assert_eq!(ExecStatus::from_number(number).number(), number);
        }
        assert_eq!(ExecStatus::from_number(77), ExecStatus::Error);
        assert_eq!(ExecStatus::from_number(-1), ExecStatus::Error);
    }

    #[test]
    fn the_history_keeps_any_number() {
        for number in -3..14 {
            let status = ExecStatus::from_history(number);
            assert_eq!(status.number(), number);
            assert_eq!(status.is_valid_in_history(), (-1..=11).contains(&number) && number != 1);
        }
        let texts = [-2, -1, 2].map(|number| ExecStatus::from_history(number).text());
        assert_eq!(texts, ["UNKNOWN!", "pending", "Timed Out"]);
    }
}
