//! Debian packages, built by dpkg-buildpackage from `packaging/debian`.

use std::fs;
use std::process::Command;

use super::{Job, split};
use crate::dist::Profile;
use crate::run::{Failure, capture, run as run_program};

/// Writes the packages into the job's work directory.
pub(super) fn pack(job: &Job<'_>) -> Result<(), Failure> {
    let is_debian_13 = job.layout.is_for_pacemaker_3();
    let contents = split::stage(job, |package, path| debian_location(package, path, is_debian_13))?;
    let source = job.work.join("source");
    fs::create_dir(&source)?;
    fs::rename(job.work.join("stage"), source.join("stage"))?;
    let debian = source.join("debian");
    let mut copy = job.workspace.program("cp".as_ref());
    run_program(copy.args(["-R", "packaging/debian"]).arg(&debian))?;
    for package in contents.keys().filter(|package| **package != split::ADMIN) {
        for script in ["preinst", "postinst", "prerm", "postrm"] {
            let shared = debian.join(format!("replacement.{script}"));
            fs::copy(shared, debian.join(format!("{package}.{script}")))?;
        }
    }
    if is_debian_13 {
        // These are the versions of the packages that Systole's replace.
        let control = fs::read_to_string(debian.join("control"))?;
        fs::write(
            debian.join("control"),
            control.replace("2.1.9", "3.0.0").replace("3.1.7", "3.1.9"),
        )?;
    }
    fs::write(debian.join("changelog"), changelog(job)?)?;
    let mut build = Command::new("dpkg-buildpackage");
    build.current_dir(&source).args(["--build=binary", "--no-sign", "--no-check-builddeps"]);
    if job.profile == Profile::Dev {
        // Tests build these packages often, and xz would take most of the time.
        build.env("DPKG_DEB_COMPRESSOR_TYPE", "none");
    }
    capture(&mut build).map(drop)
}

/// Maps a file to its Debian package and path, where these differ from the table.
fn debian_location(
    package: &'static str,
    path: &str,
    is_debian_13: bool,
) -> (&'static str, String) {
    let package = if package == split::SCHEMAS { split::CLI } else { package };
    let path = if path.ends_with(".example") {
        format!("/usr/share/doc/{package}/examples/corosync.conf")
    } else if path.starts_with("/etc/") && !path.ends_with(".d") {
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
