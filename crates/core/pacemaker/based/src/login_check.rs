//! The exchange with the process that checks a remote login.
//!
//! The daemon executes its own program with [`ARGUMENT`] and the name of the PAM service. It puts the
//! client's address in [`ADDRESS_VARIABLE`], and writes the user, a NUL and the password to its standard input. The process prints [`ACCEPTED`]
//! and exits with 0, or prints the reason for a refusal. Unlike a thread, a process can be killed
//! when a PAM module hangs, and a module that crashes cannot take the daemon with it.

use std::time::Duration;

use sansio::edge::{Care, Child, ChildEvent, Spawn};
use sansio::mutant;

/// The first argument of the process.
pub const ARGUMENT: &str = "--check-remote-login";

/// The environment variable with the client's IP address.
pub const ADDRESS_VARIABLE: &str = "SYSTOLE_CLIENT_ADDRESS";

/// The whole output of the process if the login is valid.
pub const ACCEPTED: &str = "accepted";

/// This path still names the running version after a package upgrade has replaced the file.
const PROGRAM: &str = "/proc/self/exe";

/// Splits the standard input of the process into the user and the password.
pub fn decode(input: &str) -> Option<(&str, &str)> {
    input.split_once('\0')
}

/// XML cannot contain a NUL, so the input is unambiguous.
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
        care: Care::default(),
    }
}

/// [BASED-25] The reason to refuse a login, unless the process has explicitly accepted it.
pub(crate) fn refusal(event: &ChildEvent) -> Option<String> {
    Some(match event {
        _ if mutant::active("BASED-25/remove") => return None,
        ChildEvent::Exited { code: 0, said } if said.stdout == ACCEPTED.as_bytes() => return None,
        ChildEvent::Exited { code: 1, said } if !said.stdout.is_empty() => {
            String::from_utf8_lossy(&said.stdout).into_owned()
        }
        _ if mutant::active("BASED-25/weaken") => return None,
        ChildEvent::Exited { code, .. } => {
            format!("the login check exited with status {code} and without a result")
        }
        ChildEvent::Signalled { signal, .. } => {
            format!("the login check was killed by signal {signal}")
        }
        ChildEvent::TimedOut { .. } => "PAM did not answer in time".into(),
        ChildEvent::SpawnFailed { errno, .. } => {
            format!("cannot start the login check: {}", crate::rc::text(-errno))
        }
        ChildEvent::NoSecret { why } => format!("cannot start the login check: {why}"),
    })
}
