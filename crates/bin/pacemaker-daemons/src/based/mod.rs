//! The `pacemaker-based` program: it checks the environment, opens the IPC services, and runs the
//! core from the `based` crate.
//!
//! The command line, exit statuses, files, environment variables and log lines are those of
//! Pacemaker's CIB manager wherever tools and administrators depend on them.

mod arguments;
mod directory;
mod login;
mod schemas;
mod settle;
mod start;

use std::process::ExitCode;

use arguments::{Command, ServeOptions};
use host::Service;
use host::privileges::Role;
use pcmk_daemon::{Environment, LogOptions, ProcessSetup};
use sansio::edge::Level;

/// The daemon's name, in logs and in the settings that name daemons.
const DAEMON: &str = "pacemaker-based";

/// The `crm_exit_t` values for failures before the core starts.
mod exit {
    pub(crate) const NO_INPUT: u8 = 66;
    pub(crate) const FATAL: u8 = 100;
}

/// Runs the program, and returns its exit status.
pub fn main() -> ExitCode {
    let args: Vec<_> = std::env::args_os().collect();
    if let [_, first, service] = &args[..]
        && first == based::login_check::ARGUMENT
    {
        return login::check(&service.to_string_lossy());
    }
    arguments::PROGRAM.run(args, |parsed| match Command::new(parsed) {
        Command::Settle(directory) => settle::settle(&directory),
        Command::Serve(options) => serve(options),
    })
}

fn serve(args: ServeOptions) -> ExitCode {
    let environment = Environment::from_process();
    let options = LogOptions { verbosity: args.verbose, log_files: Vec::new() };
    let ProcessSetup { config: mut process, warnings } =
        pcmk_daemon::prepare_process(Role::Based, &environment, &options);
    process.state_dir = Some(args.root.clone());
    process.recorder = pcmk_daemon::recorder_config();
    if pcmk_client::ipc::Client::connect(based::SERVICES[0]).is_ok() {
        let text = format!("{DAEMON} is already active, aborting startup");
        host::log_before_start(&process, "main", &[(Level::Error, &text)]);
        return ExitCode::SUCCESS;
    }
    if args.root != std::path::Path::new(arguments::CIB_ROOT) {
        let text = format!("Using custom config location: {}", args.root.display());
        host::log_before_start(&process, "main", &[(Level::Notice, &text)]);
    }
    if let Err(error) = directory::check(&args.root) {
        let root = args.root.display();
        eprintln!("ERROR: Bad permissions on {root} (see logs for details)");
        let text = format!("Terminating due to bad permissions on {root}: {error}");
        return fail(&process, exit::FATAL, &text);
    }
    if let Some(privileges) = &mut process.privileges {
        privileges.no_new_privs &= !login::may_be_needed(&args.root);
    }
    for name in based::SERVICES {
        match pcmk_client::ipc::server_config(name) {
            Ok((mut config, rule)) => {
                config.limits.queue_blocked_messages = BACKLOG_MESSAGES;
                config.limits.queue_blocked_bytes = BACKLOG_BYTES;
                config.limits.queue_messages = based::DAEMON_BACKLOG;
                config.limits.queue_bytes = DAEMON_BACKLOG_BYTES;
                config.limits.queue_bytes_total = 2 * DAEMON_BACKLOG_BYTES;
                process.services.push(Service { config, rule, waits_for_ready: true });
            }
            Err(error) => return fail(&process, exit::FATAL, &error.to_string()),
        }
    }
    process.exit_codes = host::StartupExitCodes {
        cannot_start: exit::NO_INPUT,
        ..host::StartupExitCodes::default()
    };
    host::run(process, move |now, _| {
        for warning in warnings {
            host::log::emit("main", Level::Warning, &warning);
        }
        host::log::emit("main", Level::Notice, "Starting Pacemaker CIB manager");
        Ok(start::core(now, &args, &environment)?)
    })
}

/// A client with a larger backlog is reported to the core as blocked, and evicted unless it is a
/// cluster daemon [BASED-5]. The number of messages is Pacemaker's default.
const BACKLOG_MESSAGES: usize = 500;
const BACKLOG_BYTES: usize = 32 << 20;
/// The backlog that a cluster daemon may have [BASED-22].
const DAEMON_BACKLOG_BYTES: usize = 256 << 20;

/// Logs an error that prevents startup.
fn fail(process: &host::Config, code: u8, error: &str) -> ExitCode {
    host::log_before_start(process, "main", &[(Level::Error, error)]);
    ExitCode::from(code)
}
