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

/// Cargo, about to run the simulator; its arguments are to follow. A mutant can
/// only be switched on where it was compiled in.
fn command(workspace: &Workspace, args: &[String]) -> Command {
    // Who asks for another stack need not build all daemons.
    let whole = args.windows(2).any(|pair| pair == ["--stack", "whole"]);
    cargo_run(workspace, whole, args.iter().any(|arg| arg.starts_with("--mutant")))
}

/// The same for a simulator with all stacks and mutants: one build for many campaigns.
pub(crate) fn complete(workspace: &Workspace) -> Command {
    cargo_run(workspace, true, true)
}

fn cargo_run(workspace: &Workspace, whole: bool, mutants: bool) -> Command {
    let mut command = workspace.cargo();
    let (package, program) = if whole { ("whole", "whole-sim") } else { ("world", "sim") };
    command.args(["run", "--locked", "--release", "--package", package, "--bin", program]);
    if mutants {
        command.args(["--features", "mutants"]);
    }
    command.arg("--");
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_whole_stack_is_built_only_where_it_is_asked_for() {
        let workspace = Workspace { root: ".".into() };
        let package = |args: &[&str]| {
            let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
            command(&workspace, &args).get_args().any(|arg| arg == "whole")
        };
        assert!(package(&["--seeds", "3", "--stack", "whole"]));
        assert!(!package(&["--stack", "corosync"]));
    }

    #[test]
    fn only_a_run_of_mutants_has_them_compiled_in() {
        let workspace = Workspace { root: ".".into() };
        let words = |args: &[&str]| {
            let args: Vec<String> = args.iter().map(|arg| (*arg).to_owned()).collect();
            let command = command(&workspace, &args);
            command.get_args().any(|arg| arg == "--features")
        };
        assert!(words(&["--mutants"]));
        assert!(!words(&["--seeds", "3"]));
    }
}
