//! Locates shadow CIBs: the copies of the CIB that `crm_shadow` manages.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use nix::unistd::{User, geteuid};

use super::cluster_file;

/// The environment variable that names the active shadow CIB.
pub(crate) const SHADOW_VARIABLE: &str = "CIB_shadow";

pub(super) fn active_name() -> Option<String> {
    std::env::var(SHADOW_VARIABLE).ok().filter(|name| !name.is_empty())
}

/// The file of a shadow CIB. It is in the first of these directories that applies:
/// - `CIB_shadow_dir`
/// - the CIB manager's directory, for root and hacluster
/// - `~/.cib`, which this function creates
/// - the system's temporary directory
pub(crate) fn path(name: &str) -> PathBuf {
    directory().join(format!("shadow.{name}"))
}

fn directory() -> PathBuf {
    if let Some(directory) = super::variable("CIB_shadow_dir") {
        return directory.into();
    }
    let user = User::from_uid(geteuid()).ok().flatten();
    let name = user.as_ref().map(|user| user.name.clone()).or_else(|| std::env::var("USER").ok());
    let is_cluster = |name: &String| ["root", "hacluster"].contains(&name.to_lowercase().as_str());
    if name.is_some_and(|name| is_cluster(&name)) {
        return cluster_file::DIRECTORY.into();
    }
    let home = std::env::var_os("HOME").map(PathBuf::from).or(user.map(|user| user.dir));
    let in_home = home.filter(|home| home.is_absolute()).map(|home| home.join(".cib"));
    in_home.filter(|directory| ensure_exists(directory)).unwrap_or_else(std::env::temp_dir)
}

/// Returns whether the directory exists or could be created.
fn ensure_exists(directory: &Path) -> bool {
    directory.exists() || std::fs::DirBuilder::new().mode(0o700).create(directory).is_ok()
}
