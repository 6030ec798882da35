//! pacemaker-schedulerd: opens the scheduler's socket and lets the driver run the core of
//! the crate `schedulerd`.
//!
//! Command line, exit status, files, environment and log lines are those of Pacemaker's
//! scheduler, where tools and administrators depend on them.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::ExitCode;

use host::privileges::Role;
use host::{Made, Service};
use pcmk_client::ipc::ClusterUser;
use pcmk_daemon::{Arguments, Environment, OUTPUT_OPTIONS, Program, Started, Word};
use pcmk_types::options::Daemon;
use sansio::Now;
use sansio::edge::{Level, User};
use schedulerd::Schedulerd;

const DAEMON: &str = "pacemaker-schedulerd";

/// `crm_exit_t` of a start that failed and would fail again.
const FATAL: u8 = 100;

const PROGRAM: Program = Program {
    name: DAEMON,
    purpose: "The scheduler calculates the actions that bring the cluster to its configured\n\
              state.",
    options: OUTPUT_OPTIONS,
    words: &[Word {
        name: "metadata",
        help: "the scheduler's cluster options, as XML",
        text: || Daemon::Scheduler.metadata_at(pcmk_daemon::initial_feature_set()),
    }],
    single_word: true,
};

fn main() -> ExitCode {
    PROGRAM.run(std::env::args_os(), serve)
}

fn serve(given: &Arguments) -> ExitCode {
    let environment = Environment::of_process();
    let Started { config: mut process, warnings } =
        pcmk_daemon::start(Role::Schedulerd, &environment, &given.logs);
    process.state_folder = Some(schedulerd::FOLDER.into());
    process.recorder = pcmk_daemon::recorder();
    process.exits.cannot_start = FATAL;
    let user = match prepare(&mut process) {
        Ok(user) => user,
        Err(why) => {
            host::say_once(&process, "main", &[(Level::Error, &why)]);
            return ExitCode::from(FATAL);
        }
    };
    host::run(process, move |now, _| {
        for warning in warnings {
            host::log::say("main", Level::Warning, &warning);
        }
        host::log::say("main", Level::Notice, "Starting Pacemaker scheduler");
        let config = core_config(now, user);
        let core = Schedulerd::new(config, &system_libs::regex::Extended);
        Ok(Made { core, setup: config.encode() })
    })
}

/// Looks whether inputs can be kept, and opens the socket.
fn prepare(process: &mut host::Config) -> Result<ClusterUser, String> {
    let user = ClusterUser::find()?;
    can_write(Path::new(schedulerd::FOLDER), user).map_err(|why| {
        format!("Terminating due to bad permissions on {}: {why}", schedulerd::FOLDER)
    })?;
    let (config, rule) = pcmk_client::ipc::service(schedulerd::SERVICE).map_err(|why| {
        format!(
            "Failed to create pacemaker-schedulerd server: {why}: exiting and inhibiting respawn"
        )
    })?;
    process.services.push(Service { config, rule, waits_for_ready: true });
    Ok(user)
}

/// Whether the cluster's user may make files in a folder.
fn can_write(folder: &Path, user: ClusterUser) -> Result<(), String> {
    let found = std::fs::metadata(folder).map_err(|why| why.to_string())?;
    let by_user = found.uid() == user.uid && found.mode() & 0o300 == 0o300;
    let by_group = found.gid() == user.gid && found.mode() & 0o030 == 0o030;
    match (found.is_dir(), by_user || by_group) {
        (true, true) => Ok(()),
        (false, _) => Err("it is not a directory".into()),
        (true, false) => Err(format!(
            "it must be owned and writable by user {} or group {}",
            pcmk_client::ipc::CLUSTER_USER,
            pcmk_client::ipc::CLUSTER_GROUP
        )),
    }
}

fn core_config(now: Now, user: ClusterUser) -> schedulerd::Config {
    schedulerd::Config {
        buffer: pcmk_client::ipc::codec().buffer,
        cluster_user: Some(User { uid: user.uid, gid: user.gid }),
        seed: pcmk_daemon::seed(now),
    }
}
