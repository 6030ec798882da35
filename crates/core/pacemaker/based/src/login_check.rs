//! The exchange with the process that checks a remote login.
//!
//! The daemon executes its own program with [`ARGUMENT`] and the name of the PAM service. It puts
//! the client's address in [`ADDRESS_VARIABLE`], and writes the user, a NUL and the password to
//! standard input. The process prints [`ACCEPTED`] and exits with 0, or prints the reason for a
//! refusal. Unlike a thread, a process can be killed when a PAM module hangs, and a module that
//! crashes cannot take the daemon with it.

use std::time::Duration;

use sansio::edge::{Child, ChildEvent, Spawn, SpawnOptions};
use sansio::mutant;

use crate::rc;

/// The first argument of the process.
pub const ARGUMENT: &str = "--check-remote-login";

/// The environment variable with the client's IP address.
pub const ADDRESS_VARIABLE: &str = "SYSTOLE_CLIENT_ADDRESS";

/// The whole output of the process if the login is valid.
pub const ACCEPTED: &str = "accepted";

/// The daemon's own executable. This path still names the running version after a package upgrade
/// has replaced the file.
const PROGRAM: &str = "/proc/self/exe";

/// Splits the standard input of the process into the user and the password.
pub fn decode(input: &str) -> Option<(&str, &str)> {
    input.split_once('\0')
}

/// Builds the standard input of the process: the user, a NUL and the password. Both arrived in XML,
/// so neither can contain a NUL.
pub(crate) fn encode(user: &str, password: &str) -> Vec<u8> {
    format!("{user}\0{password}").into_bytes()
}

pub(crate) fn spawn(
    child: Child,
    service: &str,
    address: &str,
    stdin: Vec<u8>,
    timeout: Duration,
) -> Spawn {
    Spawn {
        child,
        program: PROGRAM.into(),
        args: vec![ARGUMENT.into(), service.into()],
        env: vec![(ADDRESS_VARIABLE.into(), address.into())],
        stdin,
        timeout_ms: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX),
        stdout_max: 1024,
        options: SpawnOptions::default(),
    }
}

/// Why a login is refused.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoginError {
    /// The process refused the login, and printed this reason.
    #[error("{}", String::from_utf8_lossy(stdout))]
    Refused { stdout: Vec<u8> },
    #[error("the login check exited with status {status} and without a result")]
    NoVerdict { status: i32 },
    #[error("the login check was killed by signal {signal}")]
    Killed { signal: i32 },
    #[error("PAM did not answer in time")]
    TimedOut,
    #[error("cannot start the login check: {}", rc::from_errno(*errno).text())]
    SpawnFailed { errno: i32 },
    #[error("cannot start the login check: {reason}")]
    NoSecret { reason: String },
}

/// [BASED-25] A login is valid only if the process has explicitly accepted it.
pub(crate) fn verdict(event: &ChildEvent) -> Result<(), LoginError> {
    match event {
        _ if mutant::active("BASED-25/remove") => Ok(()),
        ChildEvent::Exited { code: 0, output } if output.stdout == ACCEPTED.as_bytes() => Ok(()),
        ChildEvent::Exited { code: 1, output } if !output.stdout.is_empty() => {
            Err(LoginError::Refused { stdout: output.stdout.clone() })
        }
        _ if mutant::active("BASED-25/weaken") => Ok(()),
        ChildEvent::Exited { code, .. } => Err(LoginError::NoVerdict { status: *code }),
        ChildEvent::Signalled { signal, .. } => Err(LoginError::Killed { signal: *signal }),
        ChildEvent::TimedOut { .. } => Err(LoginError::TimedOut),
        ChildEvent::SpawnFailed { errno, .. } => Err(LoginError::SpawnFailed { errno: *errno }),
        ChildEvent::NoSecret { why } => Err(LoginError::NoSecret { reason: why.clone() }),
    }
}
