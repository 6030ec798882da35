//! `pacemaker-schedulerd`: runs the scheduler of the `schedulerd` crate.
//!
//! Its command line, exit statuses, files, environment and log messages match upstream's wherever
//! tools, agents or administrators depend on them.

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::ExitCode;

use host::privileges::Role;
use host::{InitialCore, Service};
use pacemaker_daemons::startup::{self, EXIT_FATAL};
use pcmk_client::ipc::{CLUSTER_GROUP, CLUSTER_USER, ClusterUser, ClusterUserError};
use pcmk_daemon::{Arguments, Environment, OUTPUT_OPTIONS, PrintCommand, ProcessSetup, Program};
use pcmk_types::options::Daemon;
use sansio::Now;
use sansio::edge::User;
use schedulerd::Schedulerd;

const DAEMON: &str = "pacemaker-schedulerd";

const PROGRAM: Program = Program {
    name: DAEMON,
    purpose: "The scheduler calculates the actions that bring the cluster to its configured\n\
              state.",
    options: OUTPUT_OPTIONS,
    commands: &[PrintCommand {
        name: "metadata",
        help: "the scheduler's cluster options, as XML",
        text: || Daemon::Scheduler.metadata_at(pcmk_daemon::initial_feature_set()),
    }],
    single_operand: true,
};

#[derive(Debug, thiserror::Error)]
enum StartupError {
    #[error("{0}")]
    NoClusterUser(ClusterUserError),
    #[error("Terminating due to bad permissions on {path}: {0}", path = schedulerd::INPUT_DIR)]
    InputDirectory(DirectoryError),
    #[error("Failed to create pacemaker-schedulerd server: {0}: exiting and inhibiting respawn")]
    IpcServer(ClusterUserError),
}

/// Why the cluster user cannot create files in a directory.
#[derive(Debug, thiserror::Error)]
enum DirectoryError {
    #[error(transparent)]
    Inaccessible(#[from] io::Error),
    #[error("it is not a directory")]
    NotADirectory,
    #[error("it must be owned and writable by user {CLUSTER_USER} or group {CLUSTER_GROUP}")]
    NotWritable,
}

fn main() -> ExitCode {
    PROGRAM.run(std::env::args_os(), serve)
}

fn serve(args: &Arguments) -> ExitCode {
    let environment = Environment::from_process();
    let ProcessSetup { config: mut process, warnings } =
        pcmk_daemon::prepare_process(Role::Schedulerd, &environment, &args.logs);
    process.state_dir = Some(schedulerd::INPUT_DIR.into());
    process.recorder = pcmk_daemon::recorder_config();
    process.exit_codes.cannot_start = EXIT_FATAL;
    let user = match prepare(&mut process) {
        Ok(user) => user,
        Err(error) => return startup::fail(&process, &error),
    };
    host::run(process, move |now, _| {
        startup::log_start(&warnings, "scheduler");
        let config = core_config(now, user);
        let core = Schedulerd::new(config, &system_libs::regex::PosixMatcher);
        Ok(InitialCore { core, setup: config.encode() })
    })
}

/// Checks that scheduler inputs can be saved, and adds the IPC service.
fn prepare(process: &mut host::Config) -> Result<ClusterUser, StartupError> {
    let user = ClusterUser::find().map_err(StartupError::NoClusterUser)?;
    check_writable(Path::new(schedulerd::INPUT_DIR), user).map_err(StartupError::InputDirectory)?;
    let (config, rule) =
        pcmk_client::ipc::server_config(schedulerd::SERVICE).map_err(StartupError::IpcServer)?;
    process.services.push(Service { config, rule, waits_for_ready: true });
    Ok(user)
}

fn check_writable(directory: &Path, user: ClusterUser) -> Result<(), DirectoryError> {
    let metadata = std::fs::metadata(directory)?;
    let by_user = metadata.uid() == user.uid && metadata.mode() & 0o300 == 0o300;
    let by_group = metadata.gid() == user.gid && metadata.mode() & 0o030 == 0o030;
    match (metadata.is_dir(), by_user || by_group) {
        (true, true) => Ok(()),
        (false, _) => Err(DirectoryError::NotADirectory),
        (true, false) => Err(DirectoryError::NotWritable),
    }
}

fn core_config(now: Now, user: ClusterUser) -> schedulerd::Config {
    schedulerd::Config {
        buffer: pcmk_client::ipc::codec().buffer,
        cluster_user: Some(User { uid: user.uid, gid: user.gid }),
        seed: pcmk_daemon::seed(now),
    }
}
