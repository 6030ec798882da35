//! `cargo xtask package deb|rpm DIR`: packages from the tree of `cargo xtask dist`.
//!
//! The tree is split into one directory for each package, and the distribution's own tools pack
//! these. Their input is in `packaging/debian` and `packaging/rpm`.

mod deb;
pub(crate) mod repository;
mod rpm;
mod split;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::dist::{self, Commit, Layout, Profile, RELEASE};
use crate::run::{Failure, capture, find_program};
use crate::workspace::Workspace;

pub(crate) const ARGUMENTS: &str = "deb|rpm [--debug] [--layout NAME] [--arch NAME] DIR";

/// A package format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Deb,
    Rpm,
}

impl Format {
    pub(crate) fn extension(self) -> &'static str {
        match self {
            Self::Deb => "deb",
            Self::Rpm => "rpm",
        }
    }
}

/// The names of a set of packages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Names {
    /// `systole-corosync` and so on, which conflict with the distribution's packages.
    Systole,
    /// `corosync` and so on, which are later versions of the distribution's packages.
    Distribution,
}

/// What both formats are built from.
struct Job<'a> {
    workspace: &'a Workspace,
    profile: Profile,
    layout: Layout,
    names: Names,
    /// An empty directory for intermediate files.
    work: PathBuf,
    /// The installation tree, which is still in Debian's layout.
    tree: PathBuf,
    version: String,
    /// The time of the commit, in seconds since 1970.
    timestamp: String,
}

/// `cargo xtask package deb|rpm [--debug] [--layout NAME] [--arch NAME] DIR`
///
/// # Errors
/// As [`build`].
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    let usage = || Failure(format!("usage: cargo xtask package {ARGUMENTS}"));
    let mut args = args.to_vec();
    let workspace = &workspace.take_architecture(&mut args)?;
    let layout = Layout::take_name(&mut args);
    let (format, profile, directory) = parse(&args).ok_or_else(usage)?;
    for file in build_for(workspace, format, profile, layout.as_deref(), Names::Systole, directory)?
    {
        println!("{}", file.display());
    }
    Ok(())
}

/// Parses `deb|rpm [--debug] DIR`.
fn parse(args: &[String]) -> Option<(Format, Profile, &Path)> {
    let (format, profile, directory) = match args {
        [format, flag, directory] if flag == "--debug" => (format, Profile::Dev, directory),
        [format, directory] if !directory.starts_with('-') => (format, Profile::Release, directory),
        _ => return None,
    };
    let format = [Format::Deb, Format::Rpm].into_iter().find(|known| known.extension() == format);
    Some((format?, profile, Path::new(directory)))
}

/// Builds packages with the dev profile, and returns their directory.
pub(crate) fn build_for_tests(workspace: &Workspace, format: Format) -> Result<PathBuf, Failure> {
    let directory = workspace.target().join(format!("{}s-dev", format.extension()));
    build(workspace, format, Profile::Dev, &directory)?;
    Ok(directory)
}

/// Like [`build_for_tests`], for Debian 13.
pub(crate) fn build_debian_13_for_tests(workspace: &Workspace) -> Result<PathBuf, Failure> {
    let directory = workspace.target().join("debs13-dev");
    build_for(workspace, Format::Deb, Profile::Dev, Some("debian13"), Names::Systole, &directory)?;
    Ok(directory)
}

/// Like [`build_for_tests`], under Debian's names and for Arm.
pub(crate) fn build_aarch64_for_tests(workspace: &Workspace) -> Result<PathBuf, Failure> {
    let directory = workspace.target().join("debs-aarch64-dev");
    build_with_debians_names(&workspace.for_architecture("aarch64")?, Profile::Dev, &directory)?;
    Ok(directory)
}

/// Builds the packages into `destination`, in place of earlier ones, and returns their paths.
///
/// # Errors
/// When a tool is missing, something does not build, or a file cannot be written.
pub(crate) fn build(
    workspace: &Workspace,
    format: Format,
    profile: Profile,
    destination: &Path,
) -> Result<Vec<PathBuf>, Failure> {
    build_for(workspace, format, profile, None, Names::Systole, destination)
}

/// [`build`], for the Debian packages that have Debian's own names.
pub(crate) fn build_with_debians_names(
    workspace: &Workspace,
    profile: Profile,
    destination: &Path,
) -> Result<Vec<PathBuf>, Failure> {
    build_for(workspace, Format::Deb, profile, None, Names::Distribution, destination)
}

/// [`build`], with other names, or another layout than the format's usual one.
fn build_for(
    workspace: &Workspace,
    format: Format,
    profile: Profile,
    layout: Option<&str>,
    names: Names,
    destination: &Path,
) -> Result<Vec<PathBuf>, Failure> {
    let (tool, package, usual_layout) = match format {
        Format::Deb => ("dh", "debhelper", Layout::native_debian()),
        Format::Rpm => ("rpmbuild", "rpm (rpm-build on RHEL)", "rhel"),
    };
    if find_program(tool).is_none() {
        return Err(Failure(format!("{tool} is missing; install the package {package}")));
    }
    fs::create_dir_all(destination)
        .map_err(|error| Failure(format!("{}: {error}", destination.display())))?;
    let work = workspace.target().join("package").join(format.extension());
    dist::remove(&work)?;
    let (layout, tree) = (Layout::named(layout.unwrap_or(usual_layout))?, work.join("tree"));
    dist::build_for(workspace, profile, &layout, &[])?;
    dist::lay_out(workspace, profile, &tree)?;
    let (version, timestamp) = version(workspace)?;
    let job = Job { workspace, profile, layout, names, work, tree, version, timestamp };
    match format {
        Format::Deb => deb::pack(&job)?,
        Format::Rpm => rpm::pack(&job).and_then(|()| rpm::copy_native(&job, destination))?,
    }
    // Otherwise `apt install ./*.deb` would find two versions.
    packages_in(destination, format)?.iter().try_for_each(fs::remove_file)?;
    for file in packages_in(&job.work, format)? {
        fs::copy(&file, destination.join(file.file_name().unwrap_or_default()))?;
    }
    dist::remove(&job.work)?;
    packages_in(destination, format)
}

/// Systole's packages in a directory, sorted.
fn packages_in(directory: &Path, format: Format) -> Result<Vec<PathBuf>, Failure> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        // A package with the distribution's name has this word in its version.
        if name.contains("systole") && name.ends_with(&format!(".{}", format.extension())) {
            found.push(directory.join(name));
        }
    }
    found.sort();
    Ok(found)
}

/// The version, and the time of the commit. The packages of a later commit are an upgrade.
fn version(workspace: &Workspace) -> Result<(String, String), Failure> {
    let Some(commit) = Commit::of(workspace) else {
        let timestamp = std::env::var("SOURCE_DATE_EPOCH").unwrap_or_else(|_| now().to_string());
        return Ok((RELEASE.to_owned(), timestamp));
    };
    let timestamp = commit.timestamp.to_string();
    let mut date = Command::new("date");
    let date = capture(date.args(["--utc", &format!("--date=@{timestamp}"), "+%Y%m%d%H%M%S"]))?;
    Ok((format!("{RELEASE}+git{}.{}", date.trim_end(), commit.short_id()), timestamp))
}

fn now() -> u64 {
    std::time::UNIX_EPOCH.elapsed().map_or(0, |elapsed| elapsed.as_secs())
}
