//! `pacemaker-controld`: runs the controller of the `controld` crate.
//!
//! Its command line, exit statuses, files, environment and log messages match upstream's wherever
//! tools, agents or administrators depend on them.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use controld::{Config, Controller};
use host::InitialCore;
use host::privileges::Role;
use messaging::cluster::DaemonType;
use messaging::cpg;
use pacemaker_daemons::startup;
use pcmk_client::ipc::ClusterUser;
use pcmk_daemon::{
    Arguments, Environment, Machine, OUTPUT_OPTIONS, PrintCommand, ProcessSetup, Program,
};
use pcmk_types::options::Daemon;
use sansio::Now;
use sansio::edge::Level;

const DAEMON: &str = "pacemaker-controld";

const UUID_FILE: &str = "/proc/sys/kernel/random/uuid";

const PROGRAM: Program = Program {
    name: DAEMON,
    purpose: "The controller elects the DC and executes the scheduler's decisions.",
    options: OUTPUT_OPTIONS,
    commands: &[
        PrintCommand {
            name: "metadata",
            help: "the controller's cluster options, as XML",
            text: || Daemon::Controller.metadata_at(pcmk_daemon::initial_feature_set()),
        },
        PrintCommand {
            name: "version",
            help: "the version in the format that crmsh reads",
            text: crm_version,
        },
    ],
    single_operand: true,
};

fn main() -> ExitCode {
    PROGRAM.run(std::env::args_os(), serve)
}

/// The version as crmsh reads it before each command.
fn crm_version() -> String {
    format!("CRM Version: 2.1.9 (systole {})\n", env!("CARGO_PKG_VERSION"))
}

fn serve(args: &Arguments) -> ExitCode {
    let environment = Environment::from_process();
    let ProcessSetup { config: mut process, warnings } =
        pcmk_daemon::prepare_process(Role::Controld, &environment, &args.logs);
    let user = match startup::prepare_clustered(&mut process, DAEMON, controld::SERVICE) {
        Ok(user) => user,
        Err(status) => return status,
    };
    // The controller needs this directory only to save the CIB after a scheduler crash.
    let directory = std::path::Path::new(controld::SCHEDULER_INPUT_DIR);
    process.state_dir = directory.is_dir().then(|| directory.to_owned());
    host::run(process, move |now, _| {
        startup::log_start(&warnings, "controller");
        let uuid = random_uuid().map_err(|error| format!("cannot read {UUID_FILE}: {error}"))?;
        let config = core_config(now, &environment, user, uuid);
        let inherited = startup::child_environment();
        let setup = config.encode(&inherited);
        let machine = Arc::new(ControllerMachine(Machine::default(), remote_port(&environment)));
        let core = Controller::new(config, machine, Arc::new(Machine::default()))
            .with_agent_environment(inherited);
        Ok(InitialCore { core, setup })
    })
}

fn core_config(now: Now, environment: &Environment, user: ClusterUser, uuid: String) -> Config {
    Config {
        cluster: cpg::Config {
            track_quorum: true,
            reaping: false,
            ..startup::cpg_config(DaemonType::CRMD)
        },
        codec: pcmk_client::ipc::codec(),
        cluster_uid: Some(user.uid),
        seed: pcmk_daemon::seed(now),
        uuid,
        feature_limit: startup::feature_limit(),
        sbd_timeout: pcmk_daemon::sbd::watchdog_timeout(),
        start_state: environment.option("node_start_state").map(str::to_owned),
        action_limit: action_limit(environment),
    }
}

fn action_limit(environment: &Environment) -> Option<u32> {
    let text = environment.option("node_action_limit").filter(|text| !text.is_empty())?;
    let limit = text.trim().parse().ok();
    if limit.is_none() {
        let warning = format!("Ignoring PCMK_node_action_limit={text}: expected a positive number");
        host::log::emit("main", Level::Warning, &warning);
    }
    limit
}

fn remote_port(environment: &Environment) -> u16 {
    let warn = |error| host::log::emit("main", Level::Warning, &format!("{error}"));
    environment.remote_port().map_err(warn).ok().flatten().unwrap_or(controld::REMOTE_PORT)
}

/// A random UUID from the kernel.
fn random_uuid() -> std::io::Result<String> {
    Ok(std::fs::read_to_string(UUID_FILE)?.trim().to_owned())
}

/// Presents the daemons' common [`Machine`] and `PCMK_remote_port` to the controller.
struct ControllerMachine(Machine, u16);

impl messaging::election::CpuTime for ControllerMachine {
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
        self.0.cpu_time_of(daemon)
    }

    fn has_sbd(&self) -> bool {
        self.0.has_sbd()
    }

    fn patterns(&self) -> Option<&'static dyn controld::RegexMatcher> {
        Some(&system_libs::regex::PosixMatcher)
    }

    fn remote_port(&self) -> u16 {
        Machine::remote_port(Some(self.1)).unwrap_or(self.1)
    }
}
