//! pacemaker-remoted: the executor of a remote node, a guest node or a bundle's container.
//!
//! The command line, the environment and the exit status are those of Pacemaker 2.1.9's daemon.

mod env_file;
mod init;
mod services;
mod settings;

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use cli_help::Opt;
use execd::remoted::{Config, Remoted};
use host::InitialCore;
use host::privileges::Role;
use pcmk_daemon::{Arguments, Environment, LOGFILE_OPTION, ProcessSetup, Program, sbd};
use sansio::edge::Level;

use settings::SchemaDirectory;

const DAEMON: &str = "pacemaker-remoted";

/// The exit status that tells the service manager not to restart the daemon, because the startup
/// would fail again.
const EXIT_FATAL: u8 = 100;

const PROGRAM: Program = Program {
    name: DAEMON,
    purpose: "The remote executor runs resource agents on a node that is not a cluster member.",
    options: &[
        LOGFILE_OPTION,
        Opt::new("port", 'p', "Listen on this TCP port (default: PCMK_remote_port, or 3121)")
            .takes("PORT"),
    ],
    commands: &[],
    single_operand: false,
};

fn main() -> ExitCode {
    PROGRAM.run(std::env::args_os(), |args| {
        let environment = Environment::from_process();
        init::run_if_required(&environment).unwrap_or_else(|| serve(args, environment))
    })
}

fn serve(args: &Arguments, environment: Environment) -> ExitCode {
    // Create the schema directory before the daemon's umask is set, because all tools need to read
    // it.
    let schemas = SchemaDirectory::prepare(&environment);
    let mut setup = pcmk_daemon::prepare_process(Role::Remoted, &environment, &args.logs);
    let user = match pcmk_daemon::executor::prepare(&mut setup) {
        Ok(user) => user,
        Err(status) => return status,
    };
    let ProcessSetup { config: mut process, mut warnings } = setup;
    if let Err(error) = services::add(&mut process) {
        return pcmk_daemon::executor::cannot_serve(&process, &error);
    }
    let port = match settings::port(args, &environment, &mut warnings) {
        Ok(port) => port,
        Err(error) => {
            host::log_before_start(&process, "main", &[(Level::Error, &error.to_string())]);
            return ExitCode::from(EXIT_FATAL);
        }
    };
    warnings.extend(pcmk_daemon::ignored_settings(&environment));
    let schemas = schemas.map_err(|error| warnings.push(error.to_string())).ok();
    let (directory, newest_schema) = schemas.map(|found| (found.path, found.newest)).unzip();
    process.state_dir = directory;
    // A second SIGTERM must not end the daemon while the cluster is stopping its resources.
    process.is_supervisor = true;
    process.read_config =
        Some(Arc::new(|_| Ok(execd::remoted::encode_sbd_timeout(sbd::timeout_ms()))));
    // sbd has to see the loss of the cluster early enough to reset the node in time.
    let sbd_configured_ms = sbd::configured_timeout_ms().filter(|ms| *ms > 0);
    process.streams.user_timeout = sbd_configured_ms.map(|ms| Duration::from_millis(ms / 2));
    host::run(process, move |now, _| {
        for warning in warnings {
            host::log::emit("main", Level::Warning, &warning);
        }
        host::log::emit("main", Level::Notice, "Starting Pacemaker remote executor");
        let config = Config {
            executor: pcmk_daemon::executor::core_config(now, &environment, user, DAEMON),
            address: settings::value(&environment, "remote_address").map(str::to_owned),
            port,
            newest_schema,
            sbd_configured_ms,
        };
        Ok(InitialCore { setup: config.encode(), core: Remoted::new(now, config) })
    })
}
