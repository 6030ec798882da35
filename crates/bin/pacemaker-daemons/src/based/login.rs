//! The process that checks one remote login, and the privilege that it needs.
//!
//! The daemon executes its own program for this. [`based::login_check`] describes the exchange.

use std::fmt;
use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use based::login_check::{ACCEPTED, ADDRESS_VARIABLE, decode};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::prctl;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Group, Pid, User, getpid};

const GROUP: &str = "haclient";

/// The minimum time that a refusal takes. It limits the rate of guesses, processes and log lines,
/// even for refusals that PAM does not delay.
const REFUSAL_DELAY: Duration = Duration::from_secs(2);

/// The timeout of a check. It is a little less than the daemon allows, so that this process can
/// kill its own children.
const TIMEOUT_MS: u16 = 19_000;

/// The size limit of the credentials. It exceeds the largest message that a client can send before
/// its login.
const MAX_INPUT_BYTES: u64 = 64 << 10;

enum Refusal {
    NoCredentials,
    UnknownUser,
    NotMember,
    Pam(system_libs::pam::LoginError),
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoCredentials => f.write_str("the login check received no credentials"),
            Self::UnknownUser => f.write_str("the user does not exist"),
            Self::NotMember => write!(f, "the user is not a member of {GROUP}"),
            Self::Pam(error) if prctl::get_no_new_privs() == Ok(true) => write!(
                f,
                "{error}; PAM may be unable to read the password because this daemon runs with \
                 no_new_privs: restart Pacemaker on this node, without NoNewPrivileges"
            ),
            Self::Pam(error) => error.fmt(f),
        }
    }
}

/// Whether the stored CIB names a port for remote access.
///
/// pam_unix reads passwords through the setgid program `unix_chkpwd`, which `no_new_privs`
/// disables. That flag is set before the core reads the CIB and cannot be cleared, so the files
/// are searched beforehand. A false match only leaves the flag unset.
pub(crate) fn may_be_needed(directory: &Path) -> bool {
    let files = ["cib.xml", "cib.journal"].map(|name| directory.join(name));
    let contents = files.iter().filter(|file| file.is_file()).flat_map(std::fs::read);
    contents.into_iter().any(|bytes| {
        let text = String::from_utf8_lossy(&bytes);
        based::PORT_ATTRIBUTES.iter().any(|name| text.contains(name))
    })
}

/// Reads the credentials from standard input, and prints the verdict.
pub(crate) fn check(service: &str) -> ExitCode {
    let started = Instant::now();
    // The exec has made the process dumpable again, and it is about to read a password.
    let output =
        prctl::set_dumpable(false).ok().and_then(|()| system_libs::pam::silence_output().ok());
    let Some(mut output) = output else { return ExitCode::FAILURE };
    let _ = prctl::set_name(c"cib-login");
    if let Ok(pipe) = output.try_clone() {
        std::thread::spawn(move || run_watchdog(&pipe));
    }
    match verify(service) {
        Ok(()) if output.write_all(ACCEPTED.as_bytes()).is_ok() => ExitCode::SUCCESS,
        Ok(()) => ExitCode::FAILURE,
        Err(refusal) => {
            std::thread::sleep(REFUSAL_DELAY.saturating_sub(started.elapsed()));
            let _ = write!(output, "{refusal}");
            ExitCode::FAILURE
        }
    }
}

fn verify(service: &str) -> Result<(), Refusal> {
    let mut input = String::new();
    let read = std::io::stdin().take(MAX_INPUT_BYTES).read_to_string(&mut input);
    let (name, password) = read.ok().and_then(|_| decode(&input)).ok_or(Refusal::NoCredentials)?;
    // Some user directories ignore the case of a name, but ACLs do not.
    let user = User::from_name(name).ok().flatten().filter(|user| user.name == name);
    let user = user.ok_or(Refusal::UnknownUser)?;
    // The group is checked first, so that a client cannot make PAM lock out other accounts.
    let group = Group::from_name(GROUP).ok().flatten();
    if !group.is_some_and(|group| group.gid == user.gid || group.mem.contains(&user.name)) {
        return Err(Refusal::NotMember);
    }
    let address = std::env::var(ADDRESS_VARIABLE).unwrap_or_default();
    system_libs::pam::check(service, name, password, &address).map_err(Refusal::Pam)
}

/// Kills a check that has timed out, or whose daemon has closed the pipe. Otherwise a hung check
/// would outlive the daemon, and pacemakerd would mistake it for a running CIB manager.
fn run_watchdog(mut pipe: &File) {
    let timeout = PollTimeout::from(TIMEOUT_MS);
    while poll(&mut [PollFd::new(pipe.as_fd(), PollFlags::empty())], timeout).is_err() {}
    // pam_exec gives its command a new session, which the daemon's signals would not reach.
    let children = std::fs::read_to_string(format!("/proc/self/task/{}/children", getpid()));
    let children: Vec<Pid> = children
        .iter()
        .flat_map(|list| list.split_whitespace().flat_map(str::parse))
        .map(Pid::from_raw)
        .collect();
    // Write this first, so that the output cannot be an acceptance, however PAM reacts to the kill.
    let _ = write!(pipe, "PAM did not answer in time");
    for child in children {
        let _ = killpg(child, Signal::SIGKILL).or_else(|_| kill(child, Signal::SIGKILL));
    }
    std::process::exit(1);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_port_is_found_in_the_cib_and_in_the_journal() {
        let temporary = tempfile::tempdir().unwrap();
        let directory = temporary.path().to_owned();
        let write = |name, bytes: &[u8]| std::fs::write(directory.join(name), bytes).unwrap();
        assert!(!may_be_needed(&directory));
        write("cib.xml", b"<cib><nvpair name='remote-port'/></cib>");
        assert!(!may_be_needed(&directory));
        write("cib.journal", b"\xff\0<change-attr name='remote-tls-port'/>");
        assert!(may_be_needed(&directory));
        write("cib.journal", b"");
        write("cib.xml", b"<cib remote-clear-port='1234'/>");
        assert!(may_be_needed(&directory));
        temporary.close().unwrap();
    }
}
