//! The tier `dist`: the tree that packages are made of.

use std::path::Path;

use super::Context;
use super::report::Results;
use crate::dist::{self, Profile};
use crate::package::{self, Format};
use crate::run::{Failure, run as run_program};
use crate::workspace::Workspace;

const RELEASE: Option<&str> = Some("long: needs a release build");

type Check = fn(&Workspace) -> Result<(), Failure>;

/// Name, condition and function. Laying out a tree also compares it with the table, and the
/// manual is checked in the tree that the first check leaves.
const CHECKS: &[(&str, Option<&str>, Check)] = &[
    ("dist layout", None, |workspace| dist::lay_out_built(workspace, Profile::Dev).map(drop)),
    ("dist manual", None, |workspace| dist::check_manual(workspace, Profile::Dev)),
    ("dist release_fails_over", RELEASE, release_fails_over),
    ("dist debs_pass_lintian", RELEASE, debs_pass_lintian),
    (
        "dist dnf_verifies_the_repository",
        Some("long: builds RPM packages"),
        dnf_verifies_repository,
    ),
    ("dist release_is_reproducible", RELEASE, release_is_reproducible),
];

pub(super) fn tier(context: &Context<'_>, results: &mut Results) -> Result<(), Failure> {
    for (name, condition, check) in CHECKS {
        if context.selection.should_run(name, *condition, results) {
            println!("--- {name}");
            results.record(name, check(context.workspace));
        }
    }
    Ok(())
}

/// The other labs run the dev profile; this one runs the programs that ship.
fn release_fails_over(workspace: &Workspace) -> Result<(), Failure> {
    let tree = dist::build_and_lay_out(workspace, Profile::Release, &[])?;
    let mut lab = workspace.program(&Profile::Dev.directory(workspace).join("lab"));
    lab.args(["run", "tests/scenarios/03-node-killed.scn", "--mix", "ours", "--dist"]);
    run_program(lab.arg(tree))
}

fn debs_pass_lintian(workspace: &Workspace) -> Result<(), Failure> {
    let directory = workspace.target().join("debs");
    let mut packages = package::build(workspace, Format::Deb, Profile::Release, &directory)?;
    let directory = directory.join("debian-names");
    packages.extend(package::build_with_debians_names(workspace, Profile::Release, &directory)?);
    let mut lintian = workspace.program(Path::new("lintian"));
    run_program(lintian.args(["--allow-root", "--fail-on", "error,warning"]).args(packages))
}

/// dnf accepts the signatures of the index and of every package, and refuses a changed index.
fn dnf_verifies_repository(workspace: &Workspace) -> Result<(), Failure> {
    // With Debian's directories, the programs need not be compiled again.
    let repository = package::repository::build_for_tests(workspace, Format::Rpm, "debian")?;
    let mut shell = workspace.program(Path::new("sh"));
    run_program(shell.args(["-c", include_str!("dnf-repository.sh"), "sh"]).arg(repository))
}

/// Two independent builds of one source give the same bytes.
fn release_is_reproducible(workspace: &Workspace) -> Result<(), Failure> {
    let first = dist::build_and_lay_out(workspace, Profile::Release, &[])?;
    let second = workspace.target().join("dist-again");
    run_program(workspace.cargo().args(["clean", "--release"]))?;
    run_program(workspace.cargo().args(["clean", "--profile", dist::SMALL_PROFILE]))?;
    dist::build(workspace, Profile::Release, &[])?;
    dist::lay_out(workspace, Profile::Release, &second)?;
    let mut diff = workspace.program(Path::new("diff"));
    run_program(diff.args(["--recursive", "--brief"]).arg(first).arg(&second))?;
    Ok(std::fs::remove_dir_all(second)?)
}
