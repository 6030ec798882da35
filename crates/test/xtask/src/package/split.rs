//! Which package contains which file.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use super::Job;
use crate::dist::{notices, paths, within};
use crate::run::Failure;

pub(super) const SCHEMAS: &str = "systole-schemas";
pub(super) const ADMIN: &str = "systole-admin";
pub(super) const CLI: &str = "systole-cli";

/// The paths in each package. A directory is listed only if it is empty.
pub(super) type Contents = BTreeMap<&'static str, Vec<String>>;

/// Moves the tree's files to `stage/PACKAGE` in the work directory. `remap` can override a file's
/// package and path.
pub(super) fn stage(
    job: &Job<'_>,
    remap: impl Fn(&'static str, &str) -> (&'static str, String),
) -> Result<Contents, Failure> {
    let is_leaf = |path: &String| {
        fs::read_dir(within(&job.tree, path)).map_or(true, |mut entries| entries.next().is_none())
    };
    let leaves: Vec<String> = paths(&job.tree).into_iter().filter(is_leaf).collect();
    job.layout.relocate(&job.tree)?;
    let mut contents = Contents::new();
    for (package, path) in leaves.iter().filter_map(|path| Some((package_of(path)?, path))) {
        let path = job.layout.convert(path);
        let (package, installed) =
            remap(package, &path.replace("/systole/upgrade-", "/pacemaker/upgrade-"));
        let staged = within(&job.work.join("stage").join(package), &installed);
        fs::create_dir_all(staged.parent().unwrap_or(&job.work))?;
        fs::rename(within(&job.tree, &path), staged)?;
        contents.entry(package).or_default().push(installed);
    }
    Ok(contents)
}

/// Copies licence files of the tree to a package's directory. Each package needs its own copies,
/// because no package is common to all installations.
pub(super) fn copy_licences(job: &Job<'_>, names: &[&str], to: &Path) -> Result<(), Failure> {
    fs::create_dir_all(to)?;
    for name in names {
        fs::copy(within(&job.tree, notices::DIRECTORY).join(name), to.join(name))?;
    }
    Ok(())
}

/// The package of a path in the table. The init scripts and the example cluster are in none, and
/// the licences are left to [`copy_licences`].
fn package_of(path: &str) -> Option<&'static str> {
    let name = path.rsplit('/').next().unwrap_or(path);
    let starts = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
    if path.starts_with("/etc/init.d/")
        || path.starts_with(notices::DIRECTORY)
        || starts(&["miniatured"])
    {
        None
    } else if starts(&["systole", "90-systole"]) {
        Some(ADMIN)
    } else if path.contains("corosync") || starts(&["votequorum", "cmap_keys"]) {
        Some("systole-corosync")
    } else if name.ends_with(".rng") || name.ends_with(".xsl") {
        Some(SCHEMAS)
    } else if starts(&["pacemaker-remote", "pacemaker_remote"]) {
        Some("systole-remote")
    } else if starts(&["pacemaker-", "pacemakerd", "pacemaker.service", "fence_"]) {
        Some("systole-pacemaker")
    } else {
        Some(CLI)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_where_users_of_upstream_expect_them() {
        for (path, package) in [
            ("/usr/sbin/corosync-cfgtool", "systole-corosync"),
            ("/etc/corosync/uidgid.d", "systole-corosync"),
            ("/usr/lib/pacemaker/pacemaker-based", "systole-pacemaker"),
            ("/usr/lib/systemd/system/pacemaker.service", "systole-pacemaker"),
            ("/usr/sbin/pacemaker_remoted", "systole-remote"),
            ("/usr/lib/ocf/resource.d/pacemaker/Dummy", CLI),
            ("/etc/default/pacemaker", CLI),
            ("/usr/share/pacemaker/pacemaker-3.9.rng", SCHEMAS),
        ] {
            assert_eq!(package_of(path), Some(package), "{path}");
        }
        assert_eq!(package_of("/etc/init.d/corosync"), None);
    }
}
