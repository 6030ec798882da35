//! What some lab tests need besides the tree: packages, an installer, or an earlier release.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use super::catalog::TestCase;
use super::released;
use super::report::Results;
use crate::package::{
    Format, build_aarch64_for_tests, build_debian_13_for_tests, build_for_tests, repository,
};
use crate::run::{Failure, capture, run as run_program};
use crate::workspace::Workspace;

type Builder = fn(&Workspace) -> Result<PathBuf, Failure>;

/// For each input: its environment variable, patterns for the tests that need it, and its builder.
const INPUTS: &[(&str, &[&str], Builder)] = &[
    ("SYSTOLE_DIST_D29B48D", &["released::release_d29b48d::"], |workspace| {
        released::tree(workspace, "d29b48d")
    }),
    ("SYSTOLE_DIST_549456FE", &["released::release_549456fe::"], |workspace| {
        released::tree(workspace, "549456fe")
    }),
    ("SYSTOLE_INSTALLER", &["packages::full_nodes_install_from"], installer),
    ("SYSTOLE_RPMS", &["_rpms_"], |workspace| {
        build_for_tests(&workspace.for_other_layouts(), Format::Rpm)
    }),
    ("SYSTOLE_PACKAGES", &["debs_", "libvirt::"], |workspace| {
        build_for_tests(workspace, Format::Deb)
    }),
    ("SYSTOLE_AARCH64_PACKAGES", &["aarch64::"], build_aarch64_for_tests),
    ("SYSTOLE_DEBIAN13_PACKAGES", &["debian13::packages_"], |workspace| {
        build_debian_13_for_tests(&workspace.for_other_layouts())
    }),
    ("SYSTOLE_REPOSITORY", &["guides::", "repository::"], |workspace| {
        repository::build_for_tests(workspace, Format::Deb, "debian")
    }),
    ("SYSTOLE_DEBIAN13_REPOSITORY", &["debian13::packages_"], |workspace| {
        repository::build_for_tests(&workspace.for_other_layouts(), Format::Deb, "debian13")
    }),
];

/// Builds what the tests need and returns the variables. A test whose input does not build
/// fails, and is taken out of `tests`.
pub(super) fn build(
    workspace: &Workspace,
    tests: &mut Vec<&TestCase>,
    results: &mut Results,
) -> Vec<(&'static str, OsString)> {
    let mut environment = Vec::new();
    for (variable, names, builder) in INPUTS {
        let needs = |test: &TestCase| names.iter().any(|name| test.path.contains(name));
        if !tests.iter().any(|test| needs(test)) {
            continue;
        }
        match builder(workspace) {
            Ok(path) => environment.push((*variable, path.into())),
            Err(failure) => {
                for test in tests.extract_if(.., |test| needs(test)) {
                    results.record(&test.name(), Err(failure.clone()));
                }
            }
        }
    }
    environment
}

/// The `systole` command of the current commit, installed from git as a user would.
fn installer(workspace: &Workspace) -> Result<PathBuf, Failure> {
    let root = workspace.target().join("installer");
    let commit = capture(workspace.program(Path::new("git")).args(["rev-parse", "HEAD"]))?;
    let mut cargo = workspace.cargo();
    cargo.args(["install", "--locked", "--git", &format!("file://{}", workspace.root.display())]);
    run_program(cargo.args(["--rev", commit.trim(), "systole", "--root"]).arg(&root))?;
    Ok(root.join("bin/systole"))
}
