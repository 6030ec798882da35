//! Pacemaker's command line tools in one multi-call program.
//!
//! The name by which the program is invoked selects the tool. If that is `pcmk-tools`, the first
//! argument selects it. Each tool is a module of `commands`, and works in four steps:
//!
//! 1. It parses its command line (`tool`, `arguments`) into an `...Args` type with a command enum.
//! 2. It resolves names and opens its input (`cib_source`, `input`, `nodes`, `resources`).
//! 3. It runs the command on the CIB or sends it to a daemon (`attributes`, `daemons`, `planning`).
//! 4. It prints the result as text or XML (`output`). Its error enum gives the message and the exit
//!    status of each failure.
//!
//! Scripts and management software parse the messages and exit statuses, so these match
//! Pacemaker's, including its spelling. Each tool's module names the release that it follows.

mod arguments;
mod attributes;
mod cib_source;
mod commands;
mod daemons;
mod errno;
mod explain;
mod input;
mod journal;
mod nodes;
mod option_lists;
mod output;
mod pattern;
mod planning;
mod print;
mod reports;
mod resources;
mod schemas;
mod times;
mod tool;
mod users;

use nix::sys::stat::{Mode, umask};
use pcmk_types::codes::ExitCode;

/// Runs the tool that the command line selects, and returns its exit status.
pub fn main() -> std::process::ExitCode {
    let mut args = std::env::args_os().map(|arg| arg.to_string_lossy().into_owned());
    let mut argv0 = args.next().unwrap_or_default();
    let mut args: Vec<String> = args.collect();
    if file_name(&argv0) == "pcmk-tools" && !args.is_empty() {
        argv0 = args.remove(0);
    }
    // A saved CIB contains the passwords of fence devices. As in Pacemaker, other users cannot read
    // the files that a tool creates.
    let private = Mode::from_bits_truncate(0o026);
    umask(umask(private) | private);
    run(&argv0, &args).status().into()
}

fn run(argv0: &str, args: &[String]) -> ExitCode {
    let name = file_name(argv0);
    let Some(run_tool) = commands::find(name) else {
        eprintln!("pcmk-tools: unknown tool '{name}'; use one of: {}", commands::names());
        return ExitCode::USAGE;
    };
    let code = run_tool(argv0, args);
    if code == ExitCode::DISCONNECT {
        print::hint(print::NO_CLUSTER);
    }
    if code != ExitCode::OK {
        print::print_hint();
    }
    // A truncated backup or patch must not look like a complete one.
    let Some(error) = print::lost_output() else { return code };
    print::print_error(&format!("Could not write the output: {}\n", errno::strerror(error)));
    ExitCode::IOERR
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}
