//! `cargo xtask demo`: installs what is missing, builds once, and shows a failover in the lab.

use crate::dist::{self, Profile};
use crate::run::{Failure, run as run_program, run_and_forward_status};
use crate::setup::{self, Purpose};
use crate::workspace::Workspace;

/// `cargo xtask demo [--reference]`: runs Systole's daemons, or Debian's with `--reference`.
///
/// # Errors
/// When a required package cannot be installed, or the lab fails.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    let is_reference = match args {
        [] => false,
        [word] if word == "--reference" => true,
        _ => return Err(Failure::new("usage: cargo xtask demo [--reference]")),
    };
    setup::require_root("the demo creates namespaces and bridges", "cargo xtask demo")?;
    println!("=== 1/3: install missing Debian packages");
    setup::packages(if is_reference { Purpose::ReferenceDemo } else { Purpose::Demo })?;
    println!("\n=== 2/3: build (the first build takes about four minutes on two cores)");
    let mut lab = workspace.program(&Profile::Dev.directory(workspace).join("lab"));
    if is_reference {
        run_program(workspace.cargo().args(["build", "--locked", "--package", "lab"]))?;
        lab.args(["demo", "--mix", "reference"]);
    } else {
        let tree = dist::build_and_lay_out(workspace, Profile::Dev, &["lab"])?;
        lab.args(["demo", "--mix", "ours", "--dist"]).arg(tree);
    }
    println!("\n=== 3/3: run the failover");
    run_and_forward_status(&mut lab)
}
