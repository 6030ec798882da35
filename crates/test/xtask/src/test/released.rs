//! Builds an earlier release from the repository's history, for mixed-version clusters.

use std::fs;
use std::path::{Path, PathBuf};

use crate::run::{Failure, run as run_program};
use crate::workspace::Workspace;

/// The tree of the release. It is built once, by that commit's own `cargo xtask dist`, and
/// kept in the target directory.
pub(super) fn tree(workspace: &Workspace, commit: &str) -> Result<PathBuf, Failure> {
    let directory = workspace.target().join(format!("released-{commit}"));
    let (source, tree) = (directory.join("source"), directory.join("dist"));
    // The source is removed last, so an interrupted build is repeated.
    if tree.is_dir() && !source.exists() {
        return Ok(tree);
    }
    println!("--- building the release {commit}");
    fs::create_dir_all(&source)?;
    let archive = directory.join("source.tar");
    let mut git = workspace.program(Path::new("git"));
    run_program(git.args(["archive", commit, "--output"]).arg(&archive)).map_err(|failure| {
        Failure(format!("{failure}; a shallow clone needs `git fetch --unshallow` first"))
    })?;
    run_program(
        workspace.program(Path::new("tar")).arg("-xf").arg(&archive).arg("-C").arg(&source),
    )?;
    let mut cargo = workspace.cargo();
    cargo.current_dir(&source).args(["xtask", "dist", "--debug"]).arg(&tree);
    cargo.env("CARGO_TARGET_DIR", source.join("target")).env("CARGO_INCREMENTAL", "0");
    // Every lab copies these programs to its nodes.
    run_program(cargo.env("CARGO_PROFILE_DEV_DEBUG", "false"))?;
    fs::remove_file(archive)?;
    fs::remove_dir_all(source)?;
    Ok(tree)
}
