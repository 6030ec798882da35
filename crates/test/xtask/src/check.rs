//! `cargo xtask check`: formatting, lints, structural rules, rustdoc and the claim model. None of
//! these steps runs Systole's programs.

use std::path::PathBuf;
use std::process::Command;

use crate::run::{Failure, find_program, is_ci, run as run_program, timed};
use crate::setup;
use crate::test::report::Results;
use crate::test::selection::Selection;
use crate::tidy;
use crate::workspace::Workspace;

/// The result of one step.
enum Outcome {
    Passed,
    Failed(Failure),
    /// A required tool is missing. The message explains how to install it.
    Skipped(String),
}

/// The name and function of a step.
type Step = (&'static str, fn(&Workspace) -> Outcome);

const STEPS: &[Step] = &[
    ("rustfmt", rustfmt),
    ("clippy", clippy),
    ("rustfmt of the model", |workspace| standalone(workspace, "model", "fmt", &["--check"])),
    ("clippy of the model", |workspace| {
        standalone(
            workspace,
            "model",
            "clippy",
            &["--locked", "--all-targets", "--", "-D", "warnings"],
        )
    }),
    ("claim model", |workspace| {
        standalone(workspace, "model", "test", &["--locked", "--", "--nocapture"])
    }),
    ("rustfmt of the fuzz driver", |workspace| standalone(workspace, "fuzz", "fmt", &["--check"])),
    ("clippy of the fuzz driver", |workspace| {
        let args = ["--locked", "--no-default-features", "--", "-D", "warnings"];
        standalone(workspace, "fuzz", "clippy", &args)
    }),
    ("tidy", |workspace| outcome(tidy::run(workspace, &[]))),
    ("cargo-deny", deny),
    ("shellcheck", shellcheck),
    ("pyflakes", pyflakes),
    ("eslint", |workspace| page_tool(workspace, "eslint", "eslint.config.js")),
    ("tsc", |workspace| page_tool(workspace, "tsc", "--project")),
    ("rustdoc", rustdoc),
];

/// `cargo xtask check`
///
/// # Errors
/// When a step fails; in CI also when one cannot run.
pub(crate) fn run(workspace: &Workspace, args: &[String]) -> Result<(), Failure> {
    if !args.is_empty() {
        return Err(Failure::new("usage: cargo xtask check"));
    }
    let mut results = Results::default();
    STEPS.iter().for_each(|step| run_step(workspace, step, &mut results));
    println!("{}", results.totals());
    if results.totals().failed == 0 { Ok(()) } else { Err(Failure::already_reported()) }
}

/// The `check` tier of `cargo xtask test`. A failed step does not stop the others.
pub(crate) fn tier(workspace: &Workspace, selection: &Selection, results: &mut Results) {
    for step in STEPS {
        let condition = match step.0 {
            "rustdoc" => Some("long: runs rustdoc on every crate"),
            "claim model" => Some("long: explores every state of the model"),
            _ => None,
        };
        if selection.should_run(&format!("check {}", step.0), condition, results) {
            run_step(workspace, step, results);
        }
    }
}

fn run_step(workspace: &Workspace, (name, step): &Step, results: &mut Results) {
    let (outcome, elapsed) = timed(name, || step(workspace));
    let name = format!("check {name}");
    match outcome {
        Outcome::Passed => {
            println!("    passed in {:.1} s", elapsed.as_secs_f32());
            results.record(&name, Ok(()));
        }
        Outcome::Skipped(why) if !is_ci() => {
            println!("    skipped: {why}");
            results.skip(&name, &why);
        }
        Outcome::Failed(Failure(why)) | Outcome::Skipped(why) => {
            results.record(&name, Err(Failure(why)));
        }
    }
}

fn outcome(result: Result<(), Failure>) -> Outcome {
    result.map_or_else(Outcome::Failed, |()| Outcome::Passed)
}

fn rustfmt(workspace: &Workspace) -> Outcome {
    outcome(run_program(workspace.cargo().args(["fmt", "--all", "--check"])))
}

fn clippy(workspace: &Workspace) -> Outcome {
    outcome(run_program(workspace.cargo_for_tests().args([
        "clippy",
        "--locked",
        "--workspace",
        "--all-targets",
        "--",
        "-D",
        "warnings",
    ])))
}

/// Runs cargo on a directory of `tests` that is a workspace of its own.
fn standalone(workspace: &Workspace, name: &str, command: &str, args: &[&str]) -> Outcome {
    let mut cargo = workspace.cargo();
    cargo.env("CARGO_TARGET_DIR", format!("target/{name}"));
    cargo.args([command, "--manifest-path", &format!("tests/{name}/Cargo.toml")]);
    outcome(run_program(cargo.args(args)))
}

/// Checks licences, sources and bans. Advisories are checked manually, because they need the
/// network on every run and can change without a commit.
fn deny(workspace: &Workspace) -> Outcome {
    if !setup::has_cargo_tool(workspace, "deny") {
        return Outcome::Skipped("cargo-deny is missing; run `cargo xtask setup`".to_owned());
    }
    outcome(run_program(workspace.cargo().args([
        "deny",
        "--locked",
        "--log-level",
        "error",
        "check",
        "bans",
        "licenses",
        "sources",
    ])))
}

/// Runs one of the tools of `package.json` on the status page.
fn page_tool(workspace: &Workspace, name: &str, argument: &str) -> Outcome {
    let program = workspace.root.join("node_modules/.bin").join(name);
    if !program.exists() {
        return Outcome::Skipped(format!("{name} is missing; run `cargo xtask setup`"));
    }
    outcome(run_program(workspace.program(&program).args([argument, "crates/bin/systole/page"])))
}

fn shellcheck(workspace: &Workspace) -> Outcome {
    let scripts = match shell_scripts(workspace) {
        Ok(scripts) => scripts,
        Err(failure) => return Outcome::Failed(failure),
    };
    match find_program("shellcheck") {
        None => Outcome::Skipped("shellcheck is missing; run `cargo xtask setup`".to_owned()),
        Some(program) => {
            println!("    {} scripts", scripts.len());
            outcome(run_program(
                workspace.program(&program).arg("--external-sources").args(scripts),
            ))
        }
    }
}

fn pyflakes(workspace: &Workspace) -> Outcome {
    match find_program("pyflakes3") {
        None => Outcome::Skipped("pyflakes3 is missing; run `cargo xtask setup`".to_owned()),
        Some(program) => {
            outcome(run_program(workspace.program(&program).arg(workspace.root.join("crates"))))
        }
    }
}

/// The shell scripts among the tracked and unignored files, recognized by their first line.
fn shell_scripts(workspace: &Workspace) -> Result<Vec<PathBuf>, Failure> {
    let mut git = Command::new("git");
    git.current_dir(&workspace.root).args(["ls-files", "-co", "--exclude-standard"]);
    let listed = crate::run::capture(&mut git)?;
    let files = listed.lines().map(|path| workspace.root.join(path));
    let is_script = |path: &PathBuf| {
        std::fs::read_to_string(path)
            .is_ok_and(|text| is_shell(text.lines().next().unwrap_or_default()))
    };
    let mut scripts: Vec<PathBuf> = files.filter(is_script).collect();
    scripts.sort();
    Ok(scripts)
}

/// Whether a first line names a shell that shellcheck knows.
fn is_shell(first: &str) -> bool {
    // A file that is only sourced has a directive instead of an interpreter.
    let program = first.strip_prefix("#!").or(first.strip_prefix("# shellcheck shell="));
    let program = program.unwrap_or_default();
    program.split(['/', ' ']).any(|word| matches!(word, "sh" | "bash" | "dash" | "ksh"))
}

fn rustdoc(workspace: &Workspace) -> Outcome {
    let mut command = workspace.cargo();
    command.args([
        "doc",
        "--quiet",
        "--locked",
        "--workspace",
        "--no-deps",
        "--document-private-items",
    ]);
    outcome(run_program(command.env("RUSTDOCFLAGS", "-D warnings")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shell_scripts_are_known_by_their_first_line() {
        for first in ["#!/bin/sh", "#! /bin/sh -e", "#!/usr/bin/env bash", "# shellcheck shell=sh"]
        {
            assert!(is_shell(first), "{first}");
        }
        for first in ["#!/usr/bin/python3", "# /bin/sh", "#![allow(dead_code)]", ""] {
            assert!(!is_shell(first), "{first}");
        }
    }
}
