//! `--settle`: the files of a daemon that has ended, made ready for others.
//!
//! A daemon that was killed may leave changes in `cib.journal` that `cib.xml` does
//! not have. Units run this behind the daemon, scripts before the packages are
//! removed, and administrators before another program reads the file.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use host::privileges::Role;
use nix::unistd::Uid;
use pcmk_client::cib_files::Settled;
use pcmk_client::ipc::ClusterUser;
use pcmk_daemon::{Environment, Options};
use pcmk_types::codes::ExitCode as Exit;
use sansio::edge::Level;

use crate::based::DAEMON;

/// How long a daemon that is about to end is waited for.
const PATIENCE: Duration = Duration::from_secs(10);

/// Settles the files in a folder; 0 also where there is nothing to do.
pub(crate) fn settle(folder: &Path) -> ExitCode {
    let (code, lines) = settled(folder);
    let environment = Environment::of_process();
    let options = Options { verbosity: 0, log_files: Vec::new() };
    let process = pcmk_daemon::start(Role::Based, &environment, &options).config;
    let lines: Vec<_> = lines.iter().map(|(level, text)| (*level, text.as_str())).collect();
    host::say_once(&process, "cib", &lines);
    for (_, text) in lines.iter().filter(|(level, _)| *level != Level::Error) {
        println!("{text}");
    }
    ExitCode::from(code.status())
}

fn settled(folder: &Path) -> (Exit, Vec<(Level, String)>) {
    let failed = |code, why: String| (code, vec![(Level::Error, why)]);
    if !folder.exists() {
        return (Exit::OK, Vec::new());
    }
    if let Err((code, why)) = become_cluster_user() {
        return failed(code, why);
    }
    match pcmk_client::cib_files::settle(folder, None, PATIENCE) {
        Ok(Settled::Nothing) => (Exit::OK, Vec::new()),
        Ok(Settled::Done(said)) => {
            let is_bad = said.iter().any(|(level, _)| *level == Level::Error);
            (if is_bad { Exit::DATAERR } else { Exit::OK }, said)
        }
        Ok(Settled::InUse) => failed(
            Exit::TEMPFAIL,
            format!(
                "The CIB files in {} are in use by a running CIB manager. Stop the cluster on this \
                 node first, or read the CIB with cibadmin --query",
                folder.display()
            ),
        ),
        Err(why) => failed(Exit::IOERR, why),
    }
}

/// The files are the cluster's user's, and nothing here needs more than he may.
fn become_cluster_user() -> Result<(), (Exit, String)> {
    let user = ClusterUser::find().map_err(|why| (Exit::NOUSER, why))?;
    match Uid::effective() {
        me if me.as_raw() == user.uid => Ok(()),
        me if me.is_root() => {
            let refused = |refusal: host::privileges::Refusal| (Exit::OSERR, refusal.to_string());
            Role::Based.privileges().apply().map_err(refused)
        }
        _ => {
            let why = format!("{DAEMON} --settle must be run as root or hacluster");
            Err((Exit::INSUFFICIENT_PRIV, why))
        }
    }
}
