//! What the daemons find on the machine: their user, their folders, their limits,
//! their environment.

use std::fs::DirBuilder;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, lchown};
use std::path::Path;

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, setrlimit};
use nix::unistd::{Uid, getgrouplist};
use pcmk_client::ipc::{CLUSTER_USER, ClusterUser};
use pcmk_daemon::Environment;
use sansio::edge::Account;

/// Folders of the cluster's user, those above others first. Agents expect the first.
const FOLDERS: &[&str] = &[
    "/run/crm",
    "/var/lib/pacemaker",
    "/var/lib/pacemaker/cores",
    "/var/lib/pacemaker/blackbox",
    "/var/lib/pacemaker/pengine",
    "/var/lib/pacemaker/cib",
];

/// Where all daemons write, unless they are told otherwise.
const LOG: &str = "/var/log/pacemaker/pacemaker.log";

/// The cluster's user with all his groups, by which he may talk to the daemons.
///
/// # Errors
/// There is none, with the remedy.
pub(crate) fn cluster_user() -> Result<Account, String> {
    let ClusterUser { uid, gid } = ClusterUser::find()?;
    let group = nix::unistd::Gid::from_raw(gid);
    let name = std::ffi::CString::new(CLUSTER_USER).map_err(|why| why.to_string())?;
    let groups = getgrouplist(&name, group).unwrap_or_else(|_| vec![group]);
    Ok(Account { uid, gid, groups: groups.into_iter().map(nix::unistd::Gid::as_raw).collect() })
}

/// Makes the folders that are missing and gives them to the cluster's user; says
/// what could not be done.
pub(crate) fn folders(user: &Account) -> Vec<String> {
    FOLDERS.iter().filter_map(|folder| make(Path::new(folder), user).err()).collect()
}

/// Makes a folder for each daemon's flight recording, which is its own; says what
/// could not be done.
pub(crate) fn folders_of_recordings(within: &str, user: &Account) -> Vec<String> {
    let root = Account::default();
    let of = |role: &supervisor::Role| {
        let owner = if role.as_cluster_user { user } else { &root };
        make(&Path::new(within).join(role.name), owner).err()
    };
    // It may be anybody's folder: it is made where it is missing, and never changed.
    let above = DirBuilder::new().recursive(true).mode(0o755).create(within);
    let above = above.err().map(|why| format!("Could not create directory {within}: {why}"));
    let own = make(&Path::new(within).join("pacemakerd"), &root).err();
    above.into_iter().chain(own).chain(supervisor::DAEMONS.iter().filter_map(of)).collect()
}

fn make(folder: &Path, user: &Account) -> Result<(), String> {
    let named = |what: &str, why: std::io::Error| format!("{what} {}: {why}", folder.display());
    let made = DirBuilder::new().recursive(true).mode(0o750).create(folder);
    made.map_err(|why| named("Could not create directory", why))?;
    let found =
        folder.symlink_metadata().map_err(|why| named("Cannot check the ownership of", why))?;
    if (found.uid(), found.gid()) == (user.uid, user.gid) {
        return Ok(());
    }
    let owned = lchown(folder, Some(user.uid), Some(user.gid));
    owned.map_err(|why| named("Cannot change the ownership of", why))
}

/// Lets this process and all that it starts leave their memory behind when they
/// crash; says why not.
pub(crate) fn allow_core_dumps() -> Option<String> {
    let (_, hard) = getrlimit(Resource::RLIMIT_CORE).ok()?;
    let hard = if hard == 0 && Uid::effective().is_root() { RLIM_INFINITY } else { hard };
    let set = setrlimit(Resource::RLIMIT_CORE, hard, hard);
    set.err().map(|why| format!("Unable to raise system limit on core file size: {why}"))
}

/// The environment of the daemons, as far as it does not depend on the cluster.
pub(crate) fn environment(settings: &Environment, standby: bool) -> Vec<(String, String)> {
    let texts = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    completed(texts.collect(), settings, standby)
}

fn completed(
    mut all: Vec<(String, String)>,
    settings: &Environment,
    standby: bool,
) -> Vec<(String, String)> {
    let mut set = |name: &str, value: &str| {
        all.retain(|(known, _)| known != name);
        all.push((name.to_owned(), value.to_owned()));
    };
    // Their lines are compared between nodes and read by tools.
    set("LC_ALL", "C");
    set("PCMK_service", "pacemakerd");
    set("OCF_OUTPUT_FORMAT", "text");
    if standby {
        set("PCMK_node_start_state", "standby");
    }
    let facility = settings.option("logfacility").unwrap_or("daemon");
    for (name, value) in
        [("logfacility", facility), ("logfile", settings.option("logfile").unwrap_or(LOG))]
    {
        set(&format!("PCMK_{name}"), value);
        set(&format!("HA_{name}"), value);
    }
    // Agents know it under this name.
    if !facility.eq_ignore_ascii_case("none") {
        set("HA_LOGFACILITY", facility);
    }
    // The service manager listens to this process alone.
    all.retain(|(name, _)| name != "NOTIFY_SOCKET");
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn daemons_inherit_what_they_need() {
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        let old = vec![pair("NOTIFY_SOCKET", "/x"), pair("LC_ALL", "de_DE"), pair("PATH", "/bin")];
        let none = Environment::of(&[("PCMK_logfacility", "none")]);
        let all = completed(old.clone(), &none, false);
        let wanted = [
            pair("PATH", "/bin"),
            pair("LC_ALL", "C"),
            pair("PCMK_service", "pacemakerd"),
            pair("OCF_OUTPUT_FORMAT", "text"),
            pair("PCMK_logfacility", "none"),
            pair("HA_logfacility", "none"),
            pair("PCMK_logfile", LOG),
            pair("HA_logfile", LOG),
        ];
        assert_eq!(all, wanted);
        let local = Environment::of(&[("PCMK_logfacility", "local1")]);
        let all = completed(old, &local, true);
        assert!(all.contains(&pair("PCMK_node_start_state", "standby")));
        assert!(all.contains(&pair("HA_LOGFACILITY", "local1")));
    }
}
