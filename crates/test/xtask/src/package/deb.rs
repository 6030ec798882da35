//! Debian packages, built by dpkg-buildpackage from `packaging/debian`.

use std::fs;
use std::process::Command;

use super::{Format, Job, Names, packages_in, split};
use crate::dist::{Profile, notices, within};
use crate::run::{Failure, capture, run as run_program};

/// Writes the packages into the job's work directory.
pub(super) fn pack(job: &Job<'_>) -> Result<(), Failure> {
    let is_debian_13 = job.layout.is_for_pacemaker_3();
    let contents =
        split::stage(job, |package, path| location(package, path, job.names, is_debian_13))?;
    if job.names == Names::Distribution {
        copy_crm_node(job, &contents)?;
    }
    for package in contents.keys() {
        // Debian has the texts of the GPL in /usr/share/common-licenses.
        let directory = job.work.join(format!("stage/{package}/usr/share/doc/{package}"));
        split::copy_licences(job, &[notices::CRATES, notices::STANDARD_LIBRARY], &directory)?;
    }
    let source = job.work.join("source");
    fs::create_dir(&source)?;
    fs::rename(job.work.join("stage"), source.join("stage"))?;
    let debian = source.join("debian");
    let mut copy = job.workspace.program("cp".as_ref());
    run_program(copy.args(["-R", "packaging/debian"]).arg(&debian))?;
    let scripts = if job.names == Names::Systole { "replacement" } else { "debian-names" };
    for package in contents.keys().filter(|package| **package != split::ADMIN) {
        for script in ["preinst", "postinst", "prerm", "postrm"] {
            let shared = debian.join(format!("{scripts}.{script}"));
            fs::copy(shared, debian.join(format!("{package}.{script}")))?;
        }
    }
    if is_debian_13 {
        // These are the versions of the packages that Systole's replace.
        for file in ["control", "rules"].map(|name| debian.join(name)) {
            let text = fs::read_to_string(&file)?;
            fs::write(file, text.replace("2.1.9", "3.0.0").replace("3.1.7", "3.1.9"))?;
        }
    }
    fs::write(debian.join("changelog"), changelog(job)?)?;
    let mut build = Command::new("dpkg-buildpackage");
    build.current_dir(&source).args(["--build=binary", "--no-sign", "--no-check-builddeps"]);
    if job.names == Names::Distribution {
        build.arg("--build-profiles=pkg.systole.debian-names");
    }
    if let Some(architecture) = job.workspace.foreign {
        build.args(["--host-arch", architecture.debian_name]);
    }
    if job.profile == Profile::Dev {
        // Tests build these packages often, and xz would take most of the time.
        build.env("DPKG_DEB_COMPRESSOR_TYPE", "none");
    }
    capture(&mut build)?;
    if job.names == Names::Distribution {
        for file in packages_in(&job.work, Format::Deb)? {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            fs::rename(&file, job.work.join(without_commit_time(&name)))?;
        }
    }
    Ok(())
}

/// Shortens a file name, which with upstream's version and Systole's would exceed Debian's limit
/// of 80 characters. The commit's ID keeps it unique, and apt reads the version from the package.
fn without_commit_time(name: &str) -> String {
    name.split_once("+git")
        .and_then(|(start, rest)| Some(format!("{start}+{}", rest.split_once('.')?.1)))
        .unwrap_or_else(|| name.to_owned())
}

/// Maps a file to its Debian package and path, where these differ from the table.
fn location(
    package: &'static str,
    path: &str,
    names: Names,
    is_debian_13: bool,
) -> (&'static str, String) {
    let package = match names {
        Names::Systole if package == split::SCHEMAS => split::CLI,
        Names::Systole => package,
        Names::Distribution => debians_package(package, path),
    };
    let path = if path.ends_with(".example") {
        format!("/usr/share/doc/{package}/examples/corosync.conf")
    } else if names == Names::Systole && path.starts_with("/etc/") && !path.ends_with(".d") {
        // postinst copies these templates.
        format!("/usr/share/systole{path}")
    } else if path.starts_with("/usr/lib/systemd/") && !is_debian_13 {
        // Debian 12 has its units here, and dpkg must see one path for each file.
        path.replacen("/usr", "", 1)
    } else {
        path.to_owned()
    };
    (package, path)
}

/// The package that has this file in Debian 12 and 13. A downgrade to Debian's packages fails if a
/// file is in another.
fn debians_package(package: &'static str, path: &str) -> &'static str {
    let name = path.rsplit('/').next().unwrap_or(path);
    let agent = name.strip_prefix("ocf_pacemaker_").or(path.contains("/ocf/").then_some(name));
    let is_tool = ["/sbin/", "/man8/", "/completions/", "/crm_mon"];
    match (package, agent.and_then(|agent| agent.split('.').next())) {
        ("systole-corosync", _) => "corosync",
        ("systole-remote", _) => "pacemaker-remote",
        (split::ADMIN, _) => split::ADMIN,
        ("systole-pacemaker", _) | (_, Some("controld" | "remote")) => "pacemaker",
        (_, Some(_)) => "pacemaker-resource-agents",
        _ if name.starts_with("crm_node") => "pacemaker",
        _ if is_tool.iter().any(|part| path.contains(part)) => "pacemaker-cli-utils",
        _ => "pacemaker-common",
    }
}

/// Agents on a remote node call `crm_node`, which Debian has in `pacemaker`. Both packages can
/// contain it, because they conflict.
fn copy_crm_node(job: &Job<'_>, contents: &split::Contents) -> Result<(), Failure> {
    let staged = |package: &str, path: &str| within(&job.work.join("stage").join(package), path);
    // The tools are hard links to one program, and these cannot span packages.
    let program = staged("pacemaker", "/usr/sbin/crm_node");
    fs::remove_file(&program)?;
    std::os::unix::fs::symlink("crm_mon", program)?;
    let paths = contents.get("pacemaker").into_iter().flatten();
    for path in paths.filter(|path| path.contains("/crm_node")) {
        let mut copy = Command::new("cp");
        run_program(
            copy.arg("-a").args(["pacemaker", "pacemaker-remote"].map(|p| staged(p, path))),
        )?;
    }
    Ok(())
}

fn changelog(job: &Job<'_>) -> Result<String, Failure> {
    let mut date = Command::new("date");
    let date = capture(date.args(["--utc", "--rfc-email", &format!("--date=@{}", job.timestamp)]))?;
    let control = fs::read_to_string(job.workspace.root.join("packaging/debian/control"))?;
    let maintainer = control.lines().find_map(|line| line.strip_prefix("Maintainer: "));
    let maintainer = maintainer.ok_or_else(|| Failure::new("debian/control has no Maintainer"))?;
    let suffix = if job.layout.is_for_pacemaker_3() { "+deb13" } else { "" };
    Ok(format!(
        "systole ({}{suffix}) unstable; urgency=medium\n\n  * Build from source.\n\n -- {maintainer}  {date}",
        job.version
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_file_name_is_within_lintians_limit() {
        // lintian counts the longest name of any architecture.
        let name = |commit: &str| {
            let release = crate::dist::RELEASE;
            format!("pacemaker-resource-agents_2.1.9+systole{release}{commit}_kfreebsd-amd64.deb")
        };
        let short = without_commit_time(&name("+git20270101060000.0123456789ab"));
        assert_eq!(short, name("+0123456789ab"));
        assert!(short.len() <= 80, "{short}");
        assert_eq!(without_commit_time(&name("")), name(""));
    }

    #[test]
    fn files_are_in_the_same_packages_as_debians() {
        for (path, package) in [
            ("/usr/sbin/crm_node", "pacemaker"),
            ("/usr/lib/ocf/resource.d/pacemaker/controld", "pacemaker"),
            ("/usr/share/man/man7/ocf_pacemaker_remote.7", "pacemaker"),
            ("/usr/lib/ocf/resource.d/pacemaker/ping", "pacemaker-resource-agents"),
            ("/etc/default/crm_mon", "pacemaker-cli-utils"),
            ("/etc/default/pacemaker", "pacemaker-common"),
        ] {
            assert_eq!(
                location(split::CLI, path, Names::Distribution, false),
                (package, path.into())
            );
        }
    }
}
