//! pacemaker-based: reads the CIB's files, opens its sockets, and lets the
//! driver run the core of the crate `based`.
//!
//! Command line, exit status, files, environment and log lines are those of
//! Pacemaker's CIB manager, where tools and administrators depend on them.

mod arguments;
mod folder;
mod login;
mod schemas;
mod settle;
mod start;

use std::process::ExitCode;

use arguments::{Command, Run};
use host::Service;
use host::privileges::Role;
use pcmk_daemon::{Environment, Options, Started};
use sansio::edge::Level;

/// The daemon's name, in logs and in the settings that name daemons.
const DAEMON: &str = "pacemaker-based";

/// `crm_exit_t` of what happens before there is a core.
mod exit {
    pub(crate) const NO_INPUT: u8 = 66;
    pub(crate) const FATAL: u8 = 100;
}

/// The program: the status that it ends with.
pub fn main() -> ExitCode {
    let args: Vec<_> = std::env::args_os().collect();
    if let [_, first, service] = &args[..]
        && first == based::login_check::ARGUMENT
    {
        return login::check(&service.to_string_lossy());
    }
    arguments::PROGRAM.run(args, |given| match Command::new(given) {
        Command::Settle(folder) => settle::settle(&folder),
        Command::Run(run) => serve(run),
    })
}

fn serve(run: Run) -> ExitCode {
    let environment = Environment::of_process();
    let options = Options { verbosity: run.verbose, log_files: Vec::new() };
    let Started { config: mut process, warnings } =
        pcmk_daemon::start(Role::Based, &environment, &options);
    process.state_folder = Some(run.root.clone());
    process.recorder = pcmk_daemon::recorder();
    if pcmk_client::ipc::Client::connect(based::SERVICES[0]).is_ok() {
        let why = format!("{DAEMON} is already active, aborting startup");
        host::say_once(&process, "main", &[(Level::Error, &why)]);
        return ExitCode::SUCCESS;
    }
    if run.root != std::path::Path::new(arguments::CIB_ROOT) {
        let text = format!("Using custom config location: {}", run.root.display());
        host::say_once(&process, "main", &[(Level::Notice, &text)]);
    }
    if let Err(why) = folder::check(&run.root) {
        let root = run.root.display();
        eprintln!("ERROR: Bad permissions on {root} (see logs for details)");
        let text = format!("Terminating due to bad permissions on {root}: {why}");
        return fail(&process, exit::FATAL, &text);
    }
    if let Some(privileges) = &mut process.privileges {
        privileges.no_new_privs &= !login::may_be_needed(&run.root);
    }
    for name in based::SERVICES {
        match pcmk_client::ipc::service(name) {
            Ok((mut config, rule)) => {
                config.limits.queue_blocked_messages = BACKLOG_MESSAGES;
                config.limits.queue_blocked_bytes = BACKLOG_BYTES;
                config.limits.queue_messages = based::DAEMON_BACKLOG;
                config.limits.queue_bytes = QUEUE_BYTES;
                config.limits.queue_bytes_of_all = 2 * QUEUE_BYTES;
                process.services.push(Service { config, rule, waits_for_ready: true });
            }
            Err(why) => return fail(&process, exit::FATAL, &why),
        }
    }
    process.exits = host::Exits { cannot_start: exit::NO_INPUT, ..host::Exits::default() };
    host::run(process, move |now, _| {
        for warning in warnings {
            host::log::say("main", Level::Warning, &warning);
        }
        host::log::say("main", Level::Notice, "Starting Pacemaker CIB manager");
        start::core(now, &run, &environment)
    })
}

/// What may wait for a client before it is told to be slow, by Pacemaker's
/// default; daemons of the cluster may go on up to the bounds below.
const BACKLOG_MESSAGES: usize = 500;
const BACKLOG_BYTES: usize = 32 << 20;
const QUEUE_BYTES: usize = 256 << 20;

/// Ends before there is a daemon.
fn fail(process: &host::Config, code: u8, why: &str) -> ExitCode {
    host::say_once(process, "main", &[(Level::Error, why)]);
    ExitCode::from(code)
}
