//! Pacemaker's command line tools in one program.
//!
//! The name that it is called by says which tool it is; as `pcmk-tools` its
//! first argument does. Each command is one file in `commands`: it takes its
//! arguments apart (`arguments`), runs, and prints through `output`, which
//! knows the text and XML forms and the exit statuses.

mod arguments;
mod attributes;
mod cib_source;
mod commands;
mod daemons;
mod explain;
mod input;
mod journal;
mod nodes;
mod option_lists;
mod output;
mod planning;
mod print;
mod reports;
mod resources;
mod sched_view;
mod schemas;
mod times;
mod tool;
mod users;

// COMPAT: crate::common => crate::tool
use tool as common;
// COMPAT: crate::controller => crate::daemons::controller
use daemons::controller;
// COMPAT: crate::fencing => crate::daemons::fencer
use daemons::fencer as fencing;
// COMPAT: crate::launcher => crate::daemons::pacemakerd
use daemons::pacemakerd as launcher;

use std::process::ExitCode;

use nix::sys::stat::{Mode, umask};

pub(crate) use status::tables;

/// The program: the status that it ends with.
pub fn main() -> ExitCode {
    let mut args = std::env::args_os().map(|arg| arg.to_string_lossy().into_owned());
    let mut called = args.next().unwrap_or_default();
    let mut args: Vec<String> = args.collect();
    if file_name(&called) == "pcmk-tools" && !args.is_empty() {
        called = args.remove(0);
    }
    // Saved CIBs have the passwords of fence devices: as the reference, none for other users.
    let private = Mode::from_bits_truncate(0o026);
    umask(umask(private) | private);
    let name = file_name(&called);
    match commands::find(name) {
        Some(run) => {
            let code = run(&called, &args);
            if code == pcmk_types::codes::ExitCode::DISCONNECT {
                print::hint(print::NO_CLUSTER);
            }
            if code != pcmk_types::codes::ExitCode::OK {
                print::print_hint();
            }
            // A truncated backup or patch must not look like a complete one.
            let Some(why) = print::lost_output() else { return ExitCode::from(code.status()) };
            print::print_error(&format!(
                "Could not write the output: {}\n",
                output::of_system(why)
            ));
            ExitCode::from(pcmk_types::codes::ExitCode::IOERR.status())
        }
        None => {
            eprintln!("pcmk-tools: unknown tool '{name}'; use one of: {}", commands::names());
            ExitCode::from(pcmk_types::codes::ExitCode::USAGE.status())
        }
    }
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}
