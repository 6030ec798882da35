//! `cargo xtask sim`: builds the simulator and runs it with the given arguments.

use std::process::Command;

use crate::run::{Failure, run_and_forward_status};
use crate::workspace::Workspace;

/// `cargo xtask sim ARGUMENTS`. Exits with the simulator's status.
///
/// # Errors
/// When it cannot be started.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    run_and_forward_status(command(workspace, args).args(args))
}

/// The `cargo run` command for the simulator. `args` only select the profile, and the caller
/// appends them.
fn command(workspace: &Workspace, args: &[String]) -> Command {
    // Both profiles have debug assertions. Only campaigns are long enough to repay an optimized
    // build.
    let needs_dev =
        |arg: &String| ["--mutant", "--mutants", "--seed", "--scenario"].contains(&&**arg);
    let profile = if args.iter().any(needs_dev) { "dev" } else { "campaign" };
    let mut command = workspace.cargo();
    command.args(["run", "--locked", "--profile", profile, "--package", "sim", "--"]);
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passes_to_cargo(args: &[&str], word: &str) -> bool {
        let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
        command(&Workspace::at("."), &args).get_args().any(|arg| arg == word)
    }

    #[test]
    fn mutants_and_single_seeds_use_the_profile_of_the_tests() {
        assert!(passes_to_cargo(&["--mutants", "--seeds", "3"], "dev"));
        assert!(passes_to_cargo(&["--seed", "3"], "dev"));
        assert!(passes_to_cargo(&["--seeds", "3"], "campaign"));
    }
}
