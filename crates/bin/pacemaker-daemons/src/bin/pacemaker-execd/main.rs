//! pacemaker-execd: opens the executor's socket, finds out what agents are to
//! inherit, and lets the driver run the core of the crate `executor`.
//!
//! Command line, exit status, environment and log lines are those of Pacemaker's
//! executor, where tools, agents and administrators depend on them. What a life
//! that was killed left running is ended before anybody is served.

mod arguments;

use std::process::ExitCode;

use execd::Executor;
use host::Made;
use host::privileges::Role;
use pcmk_daemon::{Arguments, Environment, Started};
use sansio::edge::Level;

const DAEMON: &str = "pacemaker-execd";

fn main() -> ExitCode {
    arguments::PROGRAM.run(std::env::args_os(), serve)
}

fn serve(given: &Arguments) -> ExitCode {
    let environment = Environment::of_process();
    let mut started = pcmk_daemon::start(Role::Execd, &environment, &given.logs);
    let user = match pcmk_daemon::executor::prepare(&mut started) {
        Ok(user) => user,
        Err(status) => return status,
    };
    let Started { config: process, warnings } = started;
    host::run(process, move |now, _| {
        for warning in warnings {
            host::log::say("main", Level::Warning, &warning);
        }
        host::log::say("main", Level::Notice, "Starting Pacemaker local executor");
        let config = pcmk_daemon::executor::core_config(now, &environment, user, DAEMON);
        Ok(Made { setup: config.encode(), core: Executor::new(now, config) })
    })
}
