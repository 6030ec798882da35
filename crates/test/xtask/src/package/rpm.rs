//! RPM packages, built by rpmbuild from `packaging/rpm/systole.spec`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use super::{Job, split};
use crate::dist::{Profile, notices, within};
use crate::run::{Failure, capture};

/// The subdirectory for the packages that have the distribution's names.
const NATIVE: &str = "native";

/// Writes the `systole-*` packages into the job's work directory, and the set under the
/// distribution's names into [`NATIVE`] there.
pub(super) fn pack(job: &Job<'_>) -> Result<(), Failure> {
    let stage = job.work.join("stage");
    for (package, paths) in split::stage(job, |package, path| (package, path.to_owned()))? {
        let root = stage.join(package);
        let licence = format!("/usr/share/licenses/{package}");
        let names = ["COPYING", "GPL-3", notices::CRATES, notices::STANDARD_LIBRARY];
        split::copy_licences(job, &names, &within(&root, &licence))?;
        let list = format!("%license {licence}\n{}", file_list(&root, &paths));
        fs::write(stage.join(format!("{package}.files")), list)?;
    }
    build(job, &stage, false)?;
    build(job, &stage, true)
}

/// Replaces the packages under the distribution's names in `destination` with those of the job.
pub(super) fn copy_native(job: &Job<'_>, destination: &Path) -> Result<(), Failure> {
    let destination = destination.join(NATIVE);
    fs::create_dir_all(&destination)?;
    for entry in fs::read_dir(&destination)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        if name.contains("systole") && entry.path().extension().is_some_and(|it| it == "rpm") {
            fs::remove_file(entry.path())?;
        }
    }
    for entry in fs::read_dir(job.work.join(NATIVE))? {
        let entry = entry?;
        // pacemaker-libs requires the distribution's own schemas, so these stay installed.
        if !entry.file_name().to_string_lossy().starts_with(split::SCHEMAS) {
            fs::copy(entry.path(), destination.join(entry.file_name()))?;
        }
    }
    Ok(())
}

fn build(job: &Job<'_>, stage: &Path, is_native: bool) -> Result<(), Failure> {
    let output = if is_native { job.work.join(NATIVE) } else { job.work.clone() };
    let pacemaker = if job.layout.is_for_pacemaker_3() { "3.0.0" } else { "2.1.9" };
    let mut definitions = vec![
        format!("systole_version {}", job.version),
        format!("systole_stage {}", stage.display()),
        format!("systole_daemon_dir {}", job.layout.daemon_directory()),
        format!("systole_dist {}", job.layout.distribution()),
        format!("systole_pacemaker_version {pacemaker}"),
        format!("systole_native {}", u8::from(is_native)),
        format!("_topdir {}", job.work.join("rpmbuild").display()),
        format!("_rpmdir {}", output.display()),
        "_build_name_fmt %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm".to_owned(),
    ];
    if job.profile == Profile::Dev {
        definitions.push("_binary_payload w1.gzdio".to_owned());
    }
    let mut build = job.workspace.program(Path::new("rpmbuild"));
    build.args(["--quiet", "-bb", "packaging/rpm/systole.spec"]);
    build.args(job.workspace.foreign.iter().flat_map(|it| ["--target", it.name]));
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
