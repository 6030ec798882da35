//! `cargo xtask sim`: builds the simulator and hands its arguments on.

use std::process::Command;

use crate::run::{Failure, hand_over};
use crate::workspace::Workspace;

/// `cargo xtask sim ARGUMENTS`; ends with the simulator's exit status.
///
/// # Errors
/// When it cannot be started.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    hand_over(command(workspace, args).args(args))
}

/// Cargo, about to run the simulator; its arguments are to follow.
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
        command(&Workspace { root: ".".into() }, &args).get_args().any(|arg| arg == word)
    }

    #[test]
    fn mutants_and_single_seeds_use_the_profile_of_the_tests() {
        assert!(passes_to_cargo(&["--mutants", "--seeds", "3"], "dev"));
        assert!(passes_to_cargo(&["--seed", "3"], "dev"));
        assert!(passes_to_cargo(&["--seeds", "3"], "campaign"));
    }
}
