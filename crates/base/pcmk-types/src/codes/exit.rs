//! Exit statuses of Pacemaker's tools and daemons (`crm_exit_t`).
//!
//! The names and descriptions are those that `crm_error -X` of Pacemaker 2.1.5 prints. Status 114
//! is from Pacemaker 3.0.1.

/// An exit status. It can hold any number, including one without a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ExitCode(pub i32);

macro_rules! exit_codes {
    ($($number:literal $name:ident $text:literal,)+) => {
        impl ExitCode {
            $(
                #[doc = concat!($text, " (", stringify!($number), ").")]
                pub const $name: Self = Self($number);
            )+

            const TABLE: &'static [(i32, &'static str, &'static str)] =
                &[$(($number, concat!("CRM_EX_", stringify!($name)), $text),)+];
        }
    };
}

exit_codes! {
    0 OK "OK",
    1 ERROR "Error occurred",
    2 INVALID_PARAM "Invalid parameter",
    3 UNIMPLEMENT_FEATURE "Unimplemented",
    4 INSUFFICIENT_PRIV "Insufficient privileges",
    5 NOT_INSTALLED "Not installed",
    6 NOT_CONFIGURED "Not configured",
    7 NOT_RUNNING "Not running",
    8 PROMOTED "Promoted",
    9 FAILED_PROMOTED "Failed in promoted role",
    64 USAGE "Incorrect usage",
    65 DATAERR "Invalid data given",
    66 NOINPUT "Input file not available",
    67 NOUSER "User does not exist",
    68 NOHOST "Host does not exist",
    69 UNAVAILABLE "Necessary service unavailable",
    70 SOFTWARE "Internal software bug",
    71 OSERR "Operating system error occurred",
    72 OSFILE "System file not available",
    73 CANTCREAT "Cannot create output file",
    74 IOERR "I/O error occurred",
    75 TEMPFAIL "Temporary failure, try again",
    76 PROTOCOL "Protocol violated",
    77 NOPERM "Insufficient privileges",
    78 CONFIG "Invalid configuration",
    100 FATAL "Fatal error occurred, will not respawn",
    101 PANIC "System panic required",
    102 DISCONNECT "Not connected",
    103 OLD "Update was older than existing configuration",
    104 DIGEST "Digest mismatch",
    105 NOSUCH "No such object",
    106 QUORUM "Quorum required",
    107 UNSAFE "Operation not safe",
    108 EXISTS "Requested item already exists",
    109 MULTIPLE "Multiple items match request",
    110 EXPIRED "Requested item has expired",
    111 NOT_YET_IN_EFFECT "Requested item is not yet in effect",
    112 INDETERMINATE "Could not determine status",
    113 UNSATISFIED "Not applicable under current conditions",
    114 NO_DC "DC is not yet elected",
    124 TIMEOUT "Timeout occurred",
    190 DEGRADED "Service is active but might fail soon",
    191 DEGRADED_PROMOTED "Service is promoted but might fail soon",
    193 NONE "No exit status available",
}

/// The highest exit status of a process.
const MAX: i32 = 255;
/// Shells report a process that a signal has killed as this number plus the signal's.
const SIGNAL_BASE: i32 = 128;

impl ExitCode {
    /// All named exit statuses, in ascending order.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::TABLE.iter().map(|(number, _, _)| Self(*number))
    }

    /// The name of the C constant, or `CRM_EX_UNKNOWN` if there is none.
    pub fn name(self) -> &'static str {
        self.row().map_or("CRM_EX_UNKNOWN", |(_, name, _)| name)
    }

    /// The description that tools print.
    pub fn text(self) -> &'static str {
        match self.row() {
            Some((_, _, text)) => text,
            None if self.0 == MAX => "Error occurred",
            None if self.0 > SIGNAL_BASE && self.0 < MAX => "Interrupted by signal",
            None => "Unknown exit status",
        }
    }

    /// The status to pass to `exit`. A number outside 0 to 255 becomes [`ExitCode::ERROR`].
    pub fn status(self) -> u8 {
        u8::try_from(self.0).unwrap_or(1)
    }

    fn row(self) -> Option<&'static (i32, &'static str, &'static str)> {
        Self::TABLE.iter().find(|(number, _, _)| *number == self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_have_names_and_texts() {
        assert_eq!(ExitCode::DISCONNECT.name(), "CRM_EX_DISCONNECT");
        assert_eq!(ExitCode::FATAL.text(), "Fatal error occurred, will not respawn");
        for (number, text) in [
            (41, "Unknown exit status"),
            (128, "Unknown exit status"),
            (129, "Interrupted by signal"),
            (254, "Interrupted by signal"),
            (255, "Error occurred"),
            (-1, "Unknown exit status"),
        ] {
            assert_eq!(
                (ExitCode(number).name(), ExitCode(number).text()),
                ("CRM_EX_UNKNOWN", text)
            );
        }
        assert_eq!((ExitCode(300).status(), ExitCode::NONE.status()), (1, 193));
    }
}
