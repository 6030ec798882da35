//! The project's development commands: `cargo xtask COMMAND`.
//!
//! Each command has one module. This crate builds in seconds and depends on no other crate of the
//! workspace, so it can check a tree that does not compile.

mod architecture;
mod bench;
mod beside;
mod cases;
mod check;
mod comparison;
mod demo;
mod dist;
mod fuzz;
mod golden;
mod lab;
mod package;
mod qualify;
mod ratchet;
mod release;
mod run;
mod setup;
mod sim;
mod test;
mod tidy;
mod workspace;

use std::process::ExitCode;

use run::Failure;
use workspace::Workspace;

/// A command: its name, its arguments, one line of help, and the function that runs it.
struct Command {
    name: &'static str,
    arguments: &'static str,
    help: &'static str,
    run: fn(&Workspace, &[String]) -> Result<(), Failure>,
}

impl Command {
    fn synopsis(&self) -> String {
        format!("{} {}", self.name, self.arguments).trim_end().to_owned()
    }
}

const COMMANDS: &[Command] = &[
    Command {
        name: "test",
        arguments: test::ARGUMENTS,
        help: "Install missing packages and run the tests",
        run: test::run,
    },
    Command {
        name: "check",
        arguments: "",
        help: "Check formatting, lints, structure, licences, shell scripts and rustdoc",
        run: check::run,
    },
    Command {
        name: "tidy",
        arguments: "[--update]",
        help: "Check only the project's structural rules",
        run: tidy::run,
    },
    Command {
        name: "setup",
        arguments: "[--long | --guests]",
        help: "Install the Debian packages and cargo tools that the tests need",
        run: setup::run,
    },
    Command {
        name: "sim",
        arguments: "[ARGUMENTS]",
        help: "Run the simulator; see `cargo xtask sim --help`",
        run: sim::run,
    },
    Command {
        name: "lab",
        arguments: "[ARGUMENTS]",
        help: "Run clusters of real daemons in namespaces; see `cargo xtask lab --help`",
        run: lab::run,
    },
    Command {
        name: "fuzz",
        arguments: fuzz::ARGUMENTS,
        help: "Fuzz the parsers with libFuzzer, and report coverage and findings",
        run: fuzz::run,
    },
    Command {
        name: "demo",
        arguments: "[--reference]",
        help: "Show a failover on three nodes, with Systole or with Debian's packages",
        run: demo::run,
    },
    Command {
        name: "bench",
        arguments: "[ipc|sim|xml|cib|cib-tools|execd|all|sched|cluster|attributes|corosync|failover|max-pause|remote|scale] ...",
        help: "Run benchmarks, most of which compare Systole with upstream",
        run: bench::run,
    },
    Command {
        name: "golden",
        arguments: "[--update] [--failed] [CASE ...]",
        help: "Compare the scheduler's results with upstream's regression cases",
        run: |workspace, args| golden::COMPARISON.run(workspace, args),
    },
    Command {
        name: "beside",
        arguments: "[--update] [--failed] [CASE ...]",
        help: "Compare crm_mon and crm_resource with Debian's on upstream's regression cases",
        run: |workspace, args| beside::COMPARISON.run(workspace, args),
    },
    Command {
        name: "dist",
        arguments: "[--debug | --check] [--layout NAME] [--arch NAME] DIR",
        help: "Build the installation tree in DIR, or check an existing tree",
        run: dist::run,
    },
    Command {
        name: "package",
        arguments: package::ARGUMENTS,
        help: "Build Debian or RPM packages in DIR",
        run: package::run,
    },
    Command {
        name: "repository",
        arguments: package::repository::ARGUMENTS,
        help: "Build a signed apt or dnf repository in DIR, with the distribution's package names",
        run: package::repository::run,
    },
    Command {
        name: "qualify",
        arguments: qualify::ARGUMENTS,
        help: "Run everything that a release must pass, in parts, and record the results",
        run: qualify::run,
    },
    Command {
        name: "release",
        arguments: "source DIR [--verify]",
        help: "Write the source archive to DIR; --verify builds it without network access",
        run: release::run,
    },
];

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let Some((name, rest)) = args.split_first() else {
        eprint!("{}", usage());
        return ExitCode::from(2);
    };
    if matches!(name.as_str(), "help" | "--help" | "-h") {
        print!("{}", usage());
        return ExitCode::SUCCESS;
    }
    let Some(command) = COMMANDS.iter().find(|command| command.name == name) else {
        eprint!("xtask: unknown command {name:?}\n\n{}", usage());
        return ExitCode::from(2);
    };
    if !matches!(command.name, "sim" | "lab")
        && rest.iter().any(|arg| arg == "--help" || arg == "-h")
    {
        println!("usage: cargo xtask {}\n\n{}", command.synopsis(), command.help);
        return ExitCode::SUCCESS;
    }
    match Workspace::find().and_then(|workspace| (command.run)(&workspace, rest)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !failure.0.is_empty() {
                eprintln!("xtask {name}: {failure}");
            }
            ExitCode::FAILURE
        }
    }
}

/// The help text, made from the table of commands.
fn usage() -> String {
    let mut text = String::from("usage: cargo xtask COMMAND [ARGUMENTS]\n\n");
    for command in COMMANDS {
        text.push_str(&format!("  {}\n      {}\n", command.synopsis(), command.help));
    }
    text
}
