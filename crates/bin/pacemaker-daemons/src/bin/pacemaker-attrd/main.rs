//! pacemaker-attrd: opens the attribute manager's socket and lets the driver run the
//! core of the crate `attrs`.
//!
//! Command line, exit status, environment and log lines are those of Pacemaker's
//! attribute manager, where tools and administrators depend on them.

mod arguments;

use std::process::ExitCode;
use std::sync::Arc;

use attrd::{Attrs, Config};
use host::privileges::{Capabilities, Role};
use host::{Made, Service};
use messaging::cluster::Kind;
use pcmk_client::ipc::ClusterUser;
use pcmk_daemon::{Arguments, Environment, Machine, Started};
use pcmk_proto::attrd::SERVICE;
use pcmk_types::FeatureSet;
use sansio::Now;

const DAEMON: &str = "pacemaker-attrd";

/// `crm_exit_t` of what happens before there is a core.
mod exit {
    pub(crate) const FATAL: u8 = 100;
}

fn main() -> ExitCode {
    arguments::PROGRAM.run(std::env::args_os(), serve)
}

fn serve(given: &Arguments) -> ExitCode {
    let environment = Environment::of_process();
    let stand_alone = given.has(arguments::STAND_ALONE);
    let Started { config: mut process, warnings } =
        pcmk_daemon::start(Role::Attrd, &environment, &given.logs);
    if stand_alone
        && let Some(privileges) = &mut process.privileges
        && nix::unistd::Uid::effective().is_root()
    {
        // Without pacemakerd, nothing has told corosync to admit the cluster group. The daemon
        // stays root, as upstream's does.
        (privileges.user, privileges.group) = (None, None);
        privileges.capabilities = Capabilities::All;
    }
    let respawned = environment.option("respawned").is_some_and(pcmk_types::boolean::is_true);
    process.recorder = pcmk_daemon::recorder();
    if pcmk_client::ipc::Client::connect(SERVICE).is_ok() {
        let why = format!("{DAEMON} is already active, aborting startup");
        host::say_once(&process, "main", &[(sansio::edge::Level::Error, &why)]);
        return ExitCode::SUCCESS;
    }
    let user = match (pcmk_client::ipc::service(SERVICE), ClusterUser::find()) {
        (Ok((config, rule)), Ok(user)) => {
            process.services.push(Service { config, rule, waits_for_ready: true });
            user
        }
        (Err(why), _) | (_, Err(why)) => {
            let why = format!("Failed to create IPC server: {why}: shutting down and staying down");
            host::say_once(&process, "main", &[(sansio::edge::Level::Error, &why)]);
            return ExitCode::from(exit::FATAL);
        }
    };
    process.exits.cannot_start = exit::FATAL;
    process.connect = pcmk_client::ipc::connect_options(user);
    host::run(process, move |now, _| {
        for warning in warnings {
            host::log::say("main", sansio::edge::Level::Warning, &warning);
        }
        let text = "Starting Pacemaker node attribute manager";
        host::log::say("main", sansio::edge::Level::Notice, text);
        let config = config(now, stand_alone, user);
        let setup = config.encode(respawned);
        let core = Attrs::new(config).respawned(respawned).with_zone_name(Machine::zone_name);
        Ok(Made { core, setup })
    })
}

fn config(now: Now, stand_alone: bool, user: ClusterUser) -> Config {
    let host_name = nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned();
    let feature_limit = pcmk_daemon::feature_limit()
        .map_or(FeatureSet::HIGHEST, |limit| FeatureSet::parse(&limit).min(FeatureSet::HIGHEST));
    let machine = Arc::new(Machine::default());
    Config {
        cluster: messaging::cpg::Config {
            kind: Some(Kind::ATTRD),
            pid: std::process::id(),
            host_name,
            quorum: false,
            watch: false,
            admit_gid: None,
            reaping: true,
            first_conn: 1,
        },
        stand_alone,
        codec: pcmk_client::ipc::codec(),
        cluster_uid: Some(user.uid),
        seed: pcmk_daemon::seed(now),
        feature_limit,
        age: machine.clone(),
        patterns: Arc::new(pcmk_daemon::patterns::matching),
        users: machine,
    }
}
