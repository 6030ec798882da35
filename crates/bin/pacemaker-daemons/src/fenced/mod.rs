//! pacemaker-fenced: opens the fencer's socket, finds out what agents are to inherit, and
//! lets the driver run the core of the crate `fencer`.
//!
//! Command line, exit status, environment and log lines are those of Pacemaker's fencer,
//! where tools, agents and administrators depend on them.

mod arguments;

use std::fs::File;
use std::io::Read;
use std::process::ExitCode;
use std::sync::Arc;

use arguments::Run;
use fenced::Fencer;
use fenced::engine::Settings;
use host::privileges::Role;
use host::{Made, Service};
use messaging::cluster::Kind;
use pcmk_client::ipc::ClusterUser;
use pcmk_daemon::{Arguments, Environment, Machine, Started};
use sansio::edge::Level;
use supervisor::PanicAction;

const DAEMON: &str = "pacemaker-fenced";

/// `crm_exit_t` of what happens before there is a core.
mod exit {
    pub(crate) const FATAL: u8 = 100;
}

/// The program: the status that it ends with.
pub fn main() -> ExitCode {
    arguments::PROGRAM.run(std::env::args_os(), serve)
}

fn serve(given: &Arguments) -> ExitCode {
    let environment = Environment::of_process();
    let run = Run::new(given);
    let Started { config: mut process, warnings } =
        pcmk_daemon::start(Role::Fenced, &environment, &given.logs);
    process.recorder = pcmk_daemon::recorder();
    process.state_folder = Some("/var/lib/pacemaker".into());
    if pcmk_client::ipc::Client::connect(pcmk_proto::fencer::SERVICE).is_ok() {
        let why = format!("{DAEMON} is already active, aborting startup");
        host::say_once(&process, "main", &[(Level::Error, &why)]);
        return ExitCode::SUCCESS;
    }
    let made = pcmk_client::ipc::service(pcmk_proto::fencer::SERVICE)
        .and_then(|(service, rule)| Ok((service, rule, ClusterUser::find()?, seed()?)));
    let (user, seed) = match made {
        Ok((config, rule, user, seed)) => {
            process.services.push(Service { config, rule, waits_for_ready: true });
            (user, seed)
        }
        Err(why) => {
            let why = format!("Failed to create IPC server: {why}: shutting down and staying down");
            host::say_once(&process, "main", &[(Level::Error, &why)]);
            return ExitCode::from(exit::FATAL);
        }
    };
    process.exits.cannot_start = exit::FATAL;
    process.connect = pcmk_client::ipc::connect_options(user);
    let panic_action = PanicAction::parse(environment.option("panic_action"));
    let config = fenced::Config {
        cluster: (!run.stand_alone).then(|| cluster(run)),
        with_cib: !run.stand_alone && !run.without_cib,
        codec: pcmk_client::ipc::codec(),
        cluster_uid: Some(user.uid),
        settings: Settings {
            own: String::new(),
            pid: std::process::id(),
            alone: run.stand_alone,
            environment: inherited(),
            seed,
            matches: pcmk_daemon::patterns::matches,
            sbd_timeout_ms: pcmk_daemon::sbd::configured_timeout_ms(),
        },
        reset: panic_action.reset,
        flush: panic_action.flush,
    };
    host::run(process, move |now, _| {
        for warning in warnings {
            host::log::say("main", Level::Warning, &warning);
        }
        host::log::say("main", Level::Notice, "Starting Pacemaker fencer");
        let setup = config.encode();
        let core = Fencer::new(now, config, Arc::new(Machine::default()));
        let core = core.with_patterns(&system_libs::regex::Extended);
        Ok(Made { core, setup })
    })
}

/// The environment of agents: that of this process, without the service manager's socket.
///
/// The fence agents' library looks for `PCMK_service=pacemaker-fenced`. It then turns off its own
/// login, shell and power timeouts, so that only the cluster's timeout applies.
fn inherited() -> Vec<(String, String)> {
    let texts = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    let kept = texts.filter(|(name, _)| !matches!(name.as_str(), "NOTIFY_SOCKET" | "PCMK_service"));
    kept.chain([("PCMK_service".to_owned(), DAEMON.to_owned())]).collect()
}

/// Ids of operations must differ on all nodes, and in all lives.
fn seed() -> Result<u64, String> {
    let mut random = [0; 8];
    File::open("/dev/urandom")
        .and_then(|mut source| source.read_exact(&mut random))
        .map_err(|why| format!("cannot read /dev/urandom: {why}"))?;
    Ok(u64::from_le_bytes(random))
}

fn cluster(run: Run) -> messaging::cpg::Config {
    let host_name = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
    messaging::cpg::Config {
        kind: Some(Kind::STONITH_NG),
        pid: std::process::id(),
        host_name,
        // Only watchdog fencing needs quorum, and only the CIB can enable it.
        quorum: !run.without_cib,
        watch: false,
        admit_gid: None,
        reaping: true,
        first_conn: 1,
    }
}
