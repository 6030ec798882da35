//! `--settle`: applies the journal of a stopped daemon to `cib.xml`, so that other programs can
//! read the file.
//!
//! A daemon that was killed may leave changes in `cib.journal` that `cib.xml` lacks. The systemd
//! unit runs this after the daemon, and package scripts before a removal. Administrators run it
//! before another program reads the file.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use host::privileges::Role;
use nix::unistd::Uid;
use pcmk_client::cib_files::SettleOutcome;
use pcmk_client::ipc::{ClusterUser, ClusterUserError};
use pcmk_daemon::{Environment, LogOptions};
use pcmk_types::codes::ExitCode as Exit;
use sansio::edge::Level;

use crate::based::DAEMON;

/// How long to wait for an exiting daemon to release the files.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// Applies the journal in a directory to `cib.xml`, and returns the exit status. It also succeeds
/// if there is no journal.
pub(crate) fn settle(directory: &Path) -> ExitCode {
    let (code, lines) = try_settle(directory);
    let environment = Environment::from_process();
    let options = LogOptions { verbosity: 0, log_files: Vec::new() };
    let process = pcmk_daemon::prepare_process(Role::Based, &environment, &options).config;
    let lines: Vec<_> = lines.iter().map(|(level, text)| (*level, text.as_str())).collect();
    host::log_before_start(&process, "cib", &lines);
    for (_, text) in lines.iter().filter(|(level, _)| *level != Level::Error) {
        println!("{text}");
    }
    ExitCode::from(code.status())
}

/// Returns the exit status and the lines to log.
fn try_settle(directory: &Path) -> (Exit, Vec<(Level, String)>) {
    let failed = |code, reason: String| (code, vec![(Level::Error, reason)]);
    if !directory.exists() {
        return (Exit::OK, Vec::new());
    }
    if let Err(error) = become_cluster_user() {
        return failed(error.exit_code(), error.to_string());
    }
    match pcmk_client::cib_files::settle(directory, None, LOCK_TIMEOUT) {
        Ok(SettleOutcome::NoJournal) => (Exit::OK, Vec::new()),
        Ok(SettleOutcome::Done(lines)) => {
            let has_errors = lines.iter().any(|(level, _)| *level == Level::Error);
            (if has_errors { Exit::DATAERR } else { Exit::OK }, lines)
        }
        Ok(SettleOutcome::InUse) => failed(
            Exit::TEMPFAIL,
            format!(
                "The CIB files in {} are in use by a running CIB manager. Stop the cluster on this \
                 node first, or read the CIB with cibadmin --query",
                directory.display()
            ),
        ),
        Err(error) => failed(Exit::IOERR, error.to_string()),
    }
}

/// Switches from root to the cluster user, if necessary. The files belong to that user, and
/// applying the journal needs no further privileges.
fn become_cluster_user() -> Result<(), SwitchUserError> {
    let user = ClusterUser::find().map_err(SwitchUserError::NoClusterUser)?;
    match Uid::effective() {
        uid if uid.as_raw() == user.uid => Ok(()),
        uid if uid.is_root() => Role::Based.privileges().apply().map_err(SwitchUserError::Failed),
        _ => Err(SwitchUserError::NotPrivileged),
    }
}

#[derive(Debug, thiserror::Error)]
enum SwitchUserError {
    #[error("{0}")]
    NoClusterUser(ClusterUserError),
    #[error("{0}")]
    Failed(host::privileges::PrivilegeError),
    #[error("{DAEMON} --settle must be run as root or hacluster")]
    NotPrivileged,
}

impl SwitchUserError {
    fn exit_code(&self) -> Exit {
        match self {
            Self::NoClusterUser(_) => Exit::NOUSER,
            Self::Failed(_) => Exit::OSERR,
            Self::NotPrivileged => Exit::INSUFFICIENT_PRIV,
        }
    }
}
