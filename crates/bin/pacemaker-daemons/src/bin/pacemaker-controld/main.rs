//! pacemaker-controld: opens the controller's socket and lets the driver run the core
//! of the crate `controller`.
//!
//! Command line, exit status, environment and log lines are those of Pacemaker's
//! controller, where tools and administrators depend on them.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use controld::{Config, Controller};
use host::privileges::Role;
use host::{Made, Service};
use messaging::cluster::Kind;
use pcmk_client::ipc::ClusterUser;
use pcmk_daemon::{Arguments, Environment, Machine, OUTPUT_OPTIONS, Program, Started, Word};
use pcmk_types::FeatureSet;
use pcmk_types::options::Daemon;
use sansio::Now;
use sansio::edge::Level;

const DAEMON: &str = "pacemaker-controld";

/// `crm_exit_t` of a start that failed and would fail again.
const FATAL: u8 = 100;

const PROGRAM: Program = Program {
    name: DAEMON,
    purpose: "The controller elects the DC and executes the scheduler's decisions.",
    options: OUTPUT_OPTIONS,
    words: &[
        Word {
            name: "metadata",
            help: "the controller's cluster options, as XML",
            text: || Daemon::Controller.metadata_at(pcmk_daemon::initial_feature_set()),
        },
        Word {
            name: "version",
            help: "the version in the format that crmsh reads",
            text: crm_version,
        },
    ],
    single_word: true,
};

fn main() -> ExitCode {
    PROGRAM.run(std::env::args_os(), serve)
}

/// The version as crmsh reads it before each command.
fn crm_version() -> String {
    format!("CRM Version: 2.1.9 (systole {})\n", env!("CARGO_PKG_VERSION"))
}

fn serve(given: &Arguments) -> ExitCode {
    let environment = Environment::of_process();
    let Started { config: mut process, warnings } =
        pcmk_daemon::start(Role::Controld, &environment, &given.logs);
    process.recorder = pcmk_daemon::recorder();
    process.exits.cannot_start = FATAL;
    if pcmk_client::ipc::Client::connect(controld::SERVICE).is_ok() {
        let why = format!("{DAEMON} is already active, aborting startup");
        host::say_once(&process, "main", &[(Level::Error, &why)]);
        return ExitCode::SUCCESS;
    }
    let user = match (pcmk_client::ipc::service(controld::SERVICE), ClusterUser::find()) {
        (Ok((config, rule)), Ok(user)) => {
            process.services.push(Service { config, rule, waits_for_ready: true });
            user
        }
        (Err(why), _) | (_, Err(why)) => {
            let why = format!("Failed to create IPC server: {why}: shutting down and staying down");
            host::say_once(&process, "main", &[(Level::Error, &why)]);
            return ExitCode::from(FATAL);
        }
    };
    // Without it only the wreck of a lost scheduler is not kept.
    let folder = std::path::Path::new(controld::FOLDER);
    process.state_folder = folder.is_dir().then(|| folder.to_owned());
    process.connect = pcmk_client::ipc::connect_options(user);
    host::run(process, move |now, _| {
        for warning in warnings {
            host::log::say("main", Level::Warning, &warning);
        }
        host::log::say("main", Level::Notice, "Starting Pacemaker controller");
        let config = core_config(now, &environment, user)?;
        let inherited = agent_environment();
        let setup = config.encode(&inherited);
        let machine = Arc::new(ControllerMachine(Machine::default(), remote_port(&environment)));
        let core = Controller::new(config, machine, Arc::new(Machine::default()))
            .with_agent_environment(inherited);
        Ok(Made { core, setup })
    })
}

fn core_config(now: Now, environment: &Environment, user: ClusterUser) -> Result<Config, String> {
    let feature_limit = pcmk_daemon::feature_limit()
        .map_or(FeatureSet::HIGHEST, |limit| FeatureSet::parse(&limit).min(FeatureSet::HIGHEST));
    let host_name = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
    Ok(Config {
        cluster: messaging::cpg::Config {
            kind: Some(Kind::CRMD),
            pid: std::process::id(),
            host_name,
            quorum: true,
            watch: false,
            admit_gid: None,
            reaping: false,
            first_conn: 1,
        },
        codec: pcmk_client::ipc::codec(),
        cluster_uid: Some(user.uid),
        seed: pcmk_daemon::seed(now),
        uuid: uuid()?,
        feature_limit,
        sbd_timeout: pcmk_daemon::sbd::watchdog_timeout(),
        start_state: environment.option("node_start_state").map(str::to_owned),
        action_limit: action_limit(environment),
    })
}

/// This process's environment, without the service manager's socket.
fn agent_environment() -> Vec<(String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .filter(|(name, _)| name != "NOTIFY_SOCKET")
        .collect()
}

fn action_limit(environment: &Environment) -> Option<u32> {
    let text = environment.option("node_action_limit").filter(|text| !text.is_empty())?;
    let limit = text.trim().parse().ok();
    if limit.is_none() {
        let warning = format!("Ignoring PCMK_node_action_limit={text}: expected a positive number");
        host::log::say("main", Level::Warning, &warning);
    }
    limit
}

fn remote_port(environment: &Environment) -> u16 {
    let warn = |why| host::log::say("main", Level::Warning, &format!("{why}"));
    environment.remote_port().map_err(warn).ok().flatten().unwrap_or(controld::REMOTE_PORT)
}

/// A UUID that nobody else has, from the kernel.
fn uuid() -> Result<String, String> {
    let file = "/proc/sys/kernel/random/uuid";
    let text = std::fs::read_to_string(file).map_err(|why| format!("cannot read {file}: {why}"))?;
    Ok(text.trim().to_owned())
}

/// Presents the daemons' common [`Machine`] and `PCMK_remote_port` to the controller.
struct ControllerMachine(Machine, u16);

impl messaging::election::ProcessorTime for ControllerMachine {
    fn user_time(&self) -> Duration {
        self.0.user_time()
    }
}

impl controld::Machine for ControllerMachine {
    fn zone_name(&self) -> Option<fn(i64) -> Option<String>> {
        Some(Machine::zone_name)
    }

    fn processors(&self) -> u32 {
        self.0.processors()
    }

    fn load(&self) -> Option<f64> {
        self.0.load()
    }

    fn time_of(&self, daemon: &str) -> Option<Duration> {
        self.0.time_of(daemon)
    }

    fn has_sbd(&self) -> bool {
        self.0.has_sbd()
    }

    fn patterns(&self) -> Option<&'static dyn controld::Patterns> {
        Some(&system_libs::regex::Extended)
    }

    fn remote_port(&self) -> u16 {
        Machine::remote_port(Some(self.1)).unwrap_or(self.1)
    }
}
