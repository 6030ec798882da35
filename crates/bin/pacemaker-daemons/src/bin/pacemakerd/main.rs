//! pacemakerd: prepares the machine for Pacemaker's daemons and lets the driver run
//! the core of the crate `supervisor`, which starts them and looks after them.
//!
//! Command line, exit status, files, environment and log lines are those of
//! Pacemaker's daemon, where tools, units and administrators depend on them.

mod arguments;
mod features;
mod shutdown;
mod system;

use std::path::Path;
use std::process::ExitCode;

use arguments::{Command, Run};
use host::privileges::Role;
use host::{Made, Service};
use pcmk_daemon::{Environment, Options, Started};
use sansio::Now;
use sansio::edge::{Account, Level};
use supervisor::{PanicAction, Supervisor};

const DAEMON: &str = "pacemakerd";
/// The directory of the other daemons, which is a setting of the build.
const PROGRAMS: &str = match option_env!("SYSTOLE_DAEMON_DIR") {
    Some(directory) => directory,
    None => "/usr/lib/pacemaker",
};
/// Names the folder of the flight recording; without it nothing is recorded.
const RECORDING_VARIABLE: &str = "SYSTOLE_RECORDING";

/// `crm_exit_t` of what happens before there is a core.
mod exit {
    pub(crate) const USAGE: u8 = 64;
    pub(crate) const NO_USER: u8 = 67;
    pub(crate) const FATAL: u8 = 100;
}

fn main() -> ExitCode {
    match arguments::parse(std::env::args_os()) {
        Ok(Command::Help) => {
            print!("{}", arguments::help());
            ExitCode::SUCCESS
        }
        Ok(Command::Version(output)) => features::show_version(&output),
        Ok(Command::Features(output)) => features::show(&output),
        Ok(Command::ShutDown) => shutdown::shut_down(),
        Ok(Command::Run(run)) => serve(run),
        Err(why) => {
            eprintln!("{DAEMON}: {why}");
            ExitCode::from(exit::USAGE)
        }
    }
}

fn serve(run: Run) -> ExitCode {
    let user = match system::cluster_user() {
        Ok(user) => user,
        Err(why) => {
            eprintln!("{DAEMON}: {why}, aborting Pacemaker startup");
            return ExitCode::from(exit::NO_USER);
        }
    };
    let mut troubles = system::folders(&user);
    troubles.extend(system::allow_core_dumps());
    if let Some(folder) = recordings() {
        troubles.extend(system::folders_of_recordings(&folder, &user));
    }
    let environment = Environment::of_process();
    let options = Options { verbosity: run.verbose, log_files: Vec::new() };
    let Started { config: mut process, warnings } =
        pcmk_daemon::start(Role::Pacemakerd, &environment, &options);
    troubles.extend(warnings);
    troubles.extend(pcmk_daemon::ignored_settings(&environment));
    if let Err(why) = prepare(&mut process) {
        host::say_once(&process, "main", &[(Level::Error, &why)]);
        return ExitCode::from(exit::FATAL);
    }
    let detail_log = process.logs.iter().find_map(|sink| match &sink.target {
        host::log::Target::File { path, .. } => Some(path.display().to_string()),
        _ => None,
    });
    host::run(process, move |now, _| {
        if let Some(path) = detail_log {
            let text = format!("Additional logging available in {path}");
            host::log::say("main", Level::Notice, &text);
        }
        for trouble in troubles {
            host::log::say("main", Level::Warning, &trouble);
        }
        let starting =
            format!("Starting Pacemaker {}", pcmk_daemon::initial_feature_set().release());
        host::log::say("main", Level::Notice, &starting);
        let config = core_config(now, &environment, run, user);
        Ok(Made { setup: config.encode(), core: Supervisor::new(now, config) })
    })
}

/// Opens the socket, unless somebody else has it.
fn prepare(process: &mut host::Config) -> Result<(), String> {
    if pcmk_client::ipc::Client::connect(supervisor::SERVICE).is_ok() {
        return Err("Aborting start-up because active Pacemaker instance found".into());
    }
    let (config, rule) = pcmk_client::ipc::service(supervisor::SERVICE)
        .map_err(|why| format!("Failed to create pacemakerd server: {why}"))?;
    process.services.push(Service { config, rule, waits_for_ready: false });
    process.supervises = true;
    process.exits.cannot_start = exit::FATAL;
    // The core looks at who serves a name before it says anything.
    process.connect = qb_ipc::ConnectOptions::new(process_buffer());
    process.connect.expect = qb_ipc::Expectation::Anyone;
    process.recorder = recordings()
        .map(|folder| host::recorder::Config::in_folder(Path::new(&folder).join(DAEMON)));
    Ok(())
}

/// The folder of all daemons' flight recordings, if they are to keep any.
fn recordings() -> Option<String> {
    std::env::var(RECORDING_VARIABLE).ok().filter(|folder| !folder.is_empty())
}

fn process_buffer() -> u32 {
    u32::try_from(pcmk_client::ipc::codec().buffer).unwrap_or(u32::MAX)
}

fn core_config(
    now: Now,
    settings: &Environment,
    run: Run,
    cluster_user: Account,
) -> supervisor::Config {
    let host_name = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
    let is_on = |name: &str| settings.option(name).is_some_and(pcmk_types::boolean::is_true);
    let delay = settings.option("shutdown_delay").and_then(pcmk_types::interval::interval_ms);
    supervisor::Config {
        programs: PROGRAMS.into(),
        environment: system::environment(settings, run.standby),
        recordings: recordings(),
        cluster_user,
        host_name,
        pid: std::process::id(),
        buffer: pcmk_client::ipc::codec().buffer,
        seed: u64::try_from(now.wall.0).unwrap_or(0) ^ u64::from(std::process::id()) << 40,
        fail_fast: is_on("fail_fast"),
        panic_action: PanicAction::parse(settings.option("panic_action")),
        sbd_sync: pcmk_daemon::sbd::syncs_startup(),
        query_program: Some("/usr/sbin/systole".into()),
        shutdown_delay: delay.map(|ms| std::time::Duration::from_millis(ms.into())),
    }
}
