//! Prepares what the subdaemons need from the system: their account, directories, resource limits
//! and environment.

use std::ffi::CString;
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, lchown};
use std::path::{Path, PathBuf};

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use nix::unistd::{Gid, Uid, getgrouplist};
use pacemaker_daemons::startup;
use pcmk_client::ipc::{CLUSTER_USER, ClusterUser};
use pcmk_daemon::Environment;
use sansio::edge::Account;

/// The directories that belong to the cluster user, parents first. Agents expect `/run/crm`.
const DIRECTORIES: &[&str] = &[
    "/run/crm",
    "/var/lib/pacemaker",
    "/var/lib/pacemaker/cores",
    "/var/lib/pacemaker/blackbox",
    "/var/lib/pacemaker/pengine",
    "/var/lib/pacemaker/cib",
];

/// The log file of all daemons, unless `PCMK_logfile` is set.
const DEFAULT_LOG_FILE: &str = "/var/log/pacemaker/pacemaker.log";

/// A step of the preparation that has failed. pacemakerd logs it as a warning and continues.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SetupError {
    #[error("Could not create directory {0}: {1}")]
    CreateDirectory(PathBuf, io::Error),
    #[error("Cannot check the ownership of {0}: {1}")]
    ReadOwner(PathBuf, io::Error),
    #[error("Cannot change the ownership of {0}: {1}")]
    ChangeOwner(PathBuf, io::Error),
    #[error("Unable to raise system limit on core file size: {0}")]
    CoreLimit(nix::Error),
}

/// The cluster user's account with its supplementary groups, which grant access to the daemons.
pub(crate) fn account_of(ClusterUser { uid, gid }: ClusterUser) -> Account {
    let primary = Gid::from_raw(gid);
    let groups = CString::new(CLUSTER_USER).ok().and_then(|name| getgrouplist(&name, primary).ok());
    let groups = groups.unwrap_or_else(|| vec![primary]);
    Account { uid, gid, groups: groups.into_iter().map(Gid::as_raw).collect() }
}

/// Creates the missing directories of the cluster user, and makes that user their owner.
pub(crate) fn create_directories(user: &Account) -> Vec<SetupError> {
    DIRECTORIES
        .iter()
        .filter_map(|directory| create_owned(Path::new(directory), user).err())
        .collect()
}

/// Creates a directory in `parent` for each daemon's flight recording, owned by that daemon's user.
pub(crate) fn create_recording_directories(parent: &str, user: &Account) -> Vec<SetupError> {
    let (parent, root) = (Path::new(parent), Account::default());
    // The administrator chooses the parent, so an existing one keeps its owner and mode.
    let mut results = vec![create(parent, 0o755), create_owned(&parent.join("pacemakerd"), &root)];
    for daemon in supervisor::SUBDAEMONS {
        let owner = if daemon.as_cluster_user { user } else { &root };
        results.push(create_owned(&parent.join(daemon.name), owner));
    }
    results.into_iter().filter_map(Result::err).collect()
}

fn create(directory: &Path, mode: u32) -> Result<(), SetupError> {
    let result = DirBuilder::new().recursive(true).mode(mode).create(directory);
    result.map_err(|error| SetupError::CreateDirectory(directory.into(), error))
}

fn create_owned(directory: &Path, owner: &Account) -> Result<(), SetupError> {
    create(directory, 0o750)?;
    let metadata = directory
        .symlink_metadata()
        .map_err(|error| SetupError::ReadOwner(directory.into(), error))?;
    if (metadata.uid(), metadata.gid()) == (owner.uid, owner.gid) {
        return Ok(());
    }
    lchown(directory, Some(owner.uid), Some(owner.gid))
        .map_err(|error| SetupError::ChangeOwner(directory.into(), error))
}

/// Raises the limit on the size of core dumps, for this process and all that it starts.
pub(crate) fn allow_core_dumps() -> Result<(), SetupError> {
    let Ok((_, hard)) = getrlimit(Resource::RLIMIT_CORE) else { return Ok(()) };
    let hard = if hard == 0 && Uid::effective().is_root() { RLIM_INFINITY } else { hard };
    setrlimit(Resource::RLIMIT_CORE, hard, hard).map_err(SetupError::CoreLimit)
}

/// The environment of the subdaemons, except for the variables that the core adds.
pub(crate) fn environment(settings: &Environment, standby: bool) -> Vec<(String, String)> {
    with_daemon_settings(startup::child_environment(), settings, standby)
}

fn with_daemon_settings(
    mut variables: Vec<(String, String)>,
    settings: &Environment,
    standby: bool,
) -> Vec<(String, String)> {
    let mut set = |name: &str, value: &str| {
        variables.retain(|(existing, _)| existing != name);
        variables.push((name.to_owned(), value.to_owned()));
    };
    // The daemons' output is compared between nodes and parsed by tools.
    set("LC_ALL", "C");
    set("PCMK_service", "pacemakerd");
    set("OCF_OUTPUT_FORMAT", "text");
    if standby {
        set("PCMK_node_start_state", "standby");
    }
    let facility = settings.option("logfacility").unwrap_or("daemon");
    for (name, value) in [
        ("logfacility", facility),
        ("logfile", settings.option("logfile").unwrap_or(DEFAULT_LOG_FILE)),
    ] {
        set(&format!("PCMK_{name}"), value);
        set(&format!("HA_{name}"), value);
    }
    // Agents read the facility from this variable.
    if !facility.eq_ignore_ascii_case("none") {
        set("HA_LOGFACILITY", facility);
    }
    // The service manager accepts notifications only from this process.
    variables.retain(|(name, _)| name != "NOTIFY_SOCKET");
    variables
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn daemons_inherit_what_they_need() {
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let old = vec![pair("NOTIFY_SOCKET", "/x"), pair("LC_ALL", "de_DE"), pair("PATH", "/bin")];
        let none = Environment::from_pairs(&[("PCMK_logfacility", "none")]);
        let variables = with_daemon_settings(old.clone(), &none, false);
        let expected = [
            pair("PATH", "/bin"),
            pair("LC_ALL", "C"),
            pair("PCMK_service", "pacemakerd"),
            pair("OCF_OUTPUT_FORMAT", "text"),
            pair("PCMK_logfacility", "none"),
            pair("HA_logfacility", "none"),
            pair("PCMK_logfile", DEFAULT_LOG_FILE),
            pair("HA_logfile", DEFAULT_LOG_FILE),
        ];
        assert_eq!(variables, expected);
        let local = Environment::from_pairs(&[("PCMK_logfacility", "local1")]);
        let variables = with_daemon_settings(old, &local, true);
        assert!(variables.contains(&pair("PCMK_node_start_state", "standby")));
        assert!(variables.contains(&pair("HA_LOGFACILITY", "local1")));
    }
}
