//! RPM packages, built by rpmbuild from `packaging/rpm/systole.spec`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::{Job, split};
use crate::dist::{Profile, within};
use crate::run::{Failure, capture};

/// Writes the packages into the job's work directory.
pub(super) fn pack(job: &Job<'_>) -> Result<(), Failure> {
    let stage = job.work.join("stage");
    for (package, paths) in split::stage(job, |package, path| (package, path.to_owned()))? {
        let root = stage.join(package);
        let licence = format!("/usr/share/licenses/{package}");
        fs::create_dir_all(within(&root, &licence))?;
        fs::copy(job.workspace.root.join("COPYING"), within(&root, &licence).join("COPYING"))?;
        let list = format!("%license {licence}\n{}", file_list(&root, &paths));
        fs::write(stage.join(format!("{package}.files")), list)?;
    }
    let mut definitions = vec![
        format!("systole_version {}", job.version),
        format!("systole_stage {}", stage.display()),
        format!("systole_daemon_dir {}", job.layout.daemon_directory()),
        format!("_topdir {}", job.work.join("rpmbuild").display()),
        format!("_rpmdir {}", job.work.display()),
        "_build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm".to_owned(),
    ];
    if job.profile == Profile::Dev {
        definitions.push("_binary_payload w1.gzdio".to_owned());
    }
    let mut build = job.workspace.program(Path::new("rpmbuild"));
    build.args(["--quiet", "-bb", "packaging/rpm/systole.spec"]);
    build.args(definitions.iter().flat_map(|definition| ["--define", definition]));
    capture(build.env("SOURCE_DATE_EPOCH", &job.timestamp)).map(drop)
}

/// The lines of a package's `%files` section.
fn file_list(root: &Path, paths: &[String]) -> String {
    let mut lines = BTreeSet::new();
    for path in paths {
        let attribute = match path {
            _ if within(root, path).is_dir() => "%dir ",
            _ if path.starts_with("/usr/share/man/") => "%doc ",
            _ if path.starts_with("/etc/") => "%config(noreplace) ",
            _ => "",
        };
        lines.insert(format!("{attribute}{path}\n"));
        // A package owns the cluster's own directories, but not those of the system.
        let parents = Path::new(path).ancestors().skip(1).filter_map(Path::to_str);
        let own = parents.filter(|path| path.contains("pacemaker") || path.contains("corosync"));
        lines.extend(own.map(|path| format!("%dir {path}\n")));
    }
    lines.into_iter().collect()
}
