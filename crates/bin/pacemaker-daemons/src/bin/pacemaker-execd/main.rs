//! `pacemaker-execd`: runs the executor of the `execd` crate. Before it serves any client, it kills
//! the agents that a previous, killed executor has left running.
//!
//! Its command line, exit statuses, files, environment and log messages match upstream's wherever
//! tools, agents or administrators depend on them.

mod arguments;

use std::process::ExitCode;

use execd::Executor;
use host::InitialCore;
use host::privileges::Role;
use pacemaker_daemons::startup;
use pcmk_daemon::{Arguments, Environment, ProcessSetup};

const DAEMON: &str = "pacemaker-execd";

fn main() -> ExitCode {
    arguments::PROGRAM.run(std::env::args_os(), serve)
}

fn serve(args: &Arguments) -> ExitCode {
    let environment = Environment::from_process();
    let mut setup = pcmk_daemon::prepare_process(Role::Execd, &environment, &args.logs);
    let user = match pcmk_daemon::executor::prepare(&mut setup) {
        Ok(user) => user,
        Err(status) => return status,
    };
    let ProcessSetup { config: process, warnings } = setup;
    host::run(process, move |now, _| {
        startup::log_start(&warnings, "local executor");
        let config = pcmk_daemon::executor::core_config(now, &environment, user, DAEMON);
        Ok(InitialCore { setup: config.encode(), core: Executor::new(now, config) })
    })
}
