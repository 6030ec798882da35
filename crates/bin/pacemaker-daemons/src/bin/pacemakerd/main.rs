//! `pacemakerd`: prepares the system for Pacemaker's daemons, and runs the core of the `supervisor`
//! crate, which starts and monitors them.
//!
//! Its command line, exit statuses, files, environment and log messages match upstream's wherever
//! tools, agents or administrators depend on them.

mod arguments;
mod features;
mod shutdown;
mod system;

use std::path::Path;
use std::process::ExitCode;

use arguments::{Command, RunOptions};
use host::privileges::Role;
use host::{InitialCore, Service};
use pacemaker_daemons::startup::{self, EXIT_FATAL};
use pcmk_client::ipc::{ClusterUser, ClusterUserError};
use pcmk_daemon::{Environment, LogOptions, ProcessSetup};
use sansio::Now;
use sansio::edge::{Account, Level};
use supervisor::{PanicAction, Supervisor};

const DAEMON: &str = "pacemakerd";
/// The directory of the other daemons, which is a setting of the build.
const DAEMON_DIR: &str = match option_env!("SYSTOLE_DAEMON_DIR") {
    Some(directory) => directory,
    None => "/usr/lib/pacemaker",
};
/// The variable that names the directory of the flight recordings. Without it, nothing is recorded.
const RECORDING_VARIABLE: &str = "SYSTOLE_RECORDING";

const EXIT_USAGE: u8 = 64;
const EXIT_NO_USER: u8 = 67;

#[derive(Debug, thiserror::Error)]
enum StartupError {
    #[error("Aborting start-up because active Pacemaker instance found")]
    AlreadyRunning,
    #[error("Failed to create pacemakerd server: {0}")]
    IpcServer(ClusterUserError),
}

fn main() -> ExitCode {
    match arguments::parse(std::env::args_os()) {
        Ok(Command::Help) => {
            print!("{}", arguments::help());
            ExitCode::SUCCESS
        }
        Ok(Command::Version(output)) => features::show_version(&output),
        Ok(Command::Features(output)) => features::show_features(&output),
        Ok(Command::ShutDown) => shutdown::shut_down(),
        Ok(Command::Run(run)) => serve(run),
        Err(error) => {
            eprintln!("{DAEMON}: {error}");
            ExitCode::from(EXIT_USAGE)
        }
    }
}

fn serve(run: RunOptions) -> ExitCode {
    let user = match ClusterUser::find() {
        Ok(user) => system::account_of(user),
        Err(error) => {
            eprintln!("{DAEMON}: {error}, aborting Pacemaker startup");
            return ExitCode::from(EXIT_NO_USER);
        }
    };
    let mut errors = system::create_directories(&user);
    errors.extend(system::allow_core_dumps().err());
    if let Some(directory) = recording_dir() {
        errors.extend(system::create_recording_directories(&directory, &user));
    }
    let mut startup_warnings: Vec<String> = errors.iter().map(ToString::to_string).collect();
    let environment = Environment::from_process();
    let options = LogOptions { verbosity: run.verbose, log_files: Vec::new() };
    let ProcessSetup { config: mut process, warnings } =
        pcmk_daemon::prepare_process(Role::Pacemakerd, &environment, &options);
    startup_warnings.extend(warnings);
    startup_warnings.extend(pcmk_daemon::ignored_settings(&environment));
    if let Err(error) = prepare(&mut process) {
        return startup::fail(&process, &error);
    }
    let detail_log = process.logs.iter().find_map(|sink| match &sink.target {
        host::log::Target::File { path, .. } => Some(path.display().to_string()),
        _ => None,
    });
    host::run(process, move |now, _| {
        if let Some(path) = detail_log {
            let text = format!("Additional logging available in {path}");
            host::log::emit("main", Level::Notice, &text);
        }
        startup::log_start(&startup_warnings, pcmk_daemon::initial_feature_set().release());
        let config = core_config(now, &environment, run, user);
        Ok(InitialCore { setup: config.encode(), core: Supervisor::new(now, config) })
    })
}

/// Adds the IPC service, unless another pacemakerd is running.
fn prepare(process: &mut host::Config) -> Result<(), StartupError> {
    if pcmk_client::ipc::Client::connect(supervisor::SERVICE).is_ok() {
        return Err(StartupError::AlreadyRunning);
    }
    let (config, rule) =
        pcmk_client::ipc::server_config(supervisor::SERVICE).map_err(StartupError::IpcServer)?;
    process.services.push(Service { config, rule, waits_for_ready: false });
    process.is_supervisor = true;
    process.exit_codes.cannot_start = EXIT_FATAL;
    // The core checks the credentials of each endpoint that it probes, and sends nothing to it.
    process.connect = qb_ipc::ConnectOptions::new(ipc_buffer_bytes());
    process.connect.trusted_server = qb_ipc::TrustedServer::Anyone;
    process.recorder = recording_dir()
        .map(|directory| recorder::Config::in_directory(Path::new(&directory).join(DAEMON)));
    Ok(())
}

/// The directory of all daemons' flight recordings, if they are enabled.
fn recording_dir() -> Option<String> {
    std::env::var(RECORDING_VARIABLE).ok().filter(|directory| !directory.is_empty())
}

fn ipc_buffer_bytes() -> u32 {
    u32::try_from(pcmk_client::ipc::codec().buffer).unwrap_or(u32::MAX)
}

fn core_config(
    now: Now,
    settings: &Environment,
    run: RunOptions,
    cluster_user: Account,
) -> supervisor::Config {
    let is_on = |name: &str| settings.option(name).is_some_and(pcmk_types::boolean::is_true);
    let delay = settings.option("shutdown_delay").and_then(pcmk_types::interval::interval_ms);
    supervisor::Config {
        daemon_dir: DAEMON_DIR.into(),
        environment: system::environment(settings, run.standby),
        recording_dir: recording_dir(),
        cluster_user,
        host_name: startup::host_name(),
        pid: std::process::id(),
        buffer: pcmk_client::ipc::codec().buffer,
        seed: pcmk_daemon::seed(now),
        fail_fast: is_on("fail_fast"),
        panic_action: PanicAction::parse(settings.option("panic_action")),
        sbd_sync: pcmk_daemon::sbd::syncs_startup(),
        query_program: Some("/usr/sbin/systole".into()),
        shutdown_delay: delay.map(|ms| std::time::Duration::from_millis(ms.into())),
    }
}
