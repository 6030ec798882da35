//! Where shadow copies lie.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use nix::unistd::{User, geteuid};

/// The variable that says which shadow copy is in use.
pub(crate) const ACTIVE: &str = "CIB_shadow";
/// Where the live CIB lies.
pub(super) const LIVE: &str = "/var/lib/pacemaker/cib";

/// The shadow copy in use.
pub(super) fn active() -> Option<String> {
    std::env::var(ACTIVE).ok().filter(|name| !name.is_empty())
}

/// The file of a shadow copy: in `CIB_shadow_dir`; beside the live CIB for
/// those who own it; else in `~/.cib`, which is made.
pub(crate) fn path(name: &str) -> PathBuf {
    folder().join(format!("shadow.{name}"))
}

fn folder() -> PathBuf {
    if let Some(folder) = super::variable("CIB_shadow_dir") {
        return folder.into();
    }
    let user = User::from_uid(geteuid()).ok().flatten();
    let name = user.as_ref().map(|user| user.name.clone()).or_else(|| std::env::var("USER").ok());
    let is_cluster = |name: &String| ["root", "hacluster"].contains(&name.to_lowercase().as_str());
    if name.is_some_and(|name| is_cluster(&name)) {
        return LIVE.into();
    }
    let home = std::env::var_os("HOME").map(PathBuf::from).or(user.map(|user| user.dir));
    let own = home.filter(|home| home.is_absolute()).map(|home| home.join(".cib"));
    own.filter(|own| is_there(own)).unwrap_or_else(std::env::temp_dir)
}

/// Whether the folder is there, or could be made.
fn is_there(folder: &Path) -> bool {
    folder.exists() || std::fs::DirBuilder::new().mode(0o700).create(folder).is_ok()
}
