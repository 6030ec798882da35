//! `pacemaker-attrd`: runs the attribute manager of the `attrd` crate.
//!
//! Its command line, exit statuses, environment and log messages match upstream's wherever
//! tools, agents or administrators depend on them.

mod arguments;

use std::process::ExitCode;
use std::sync::Arc;

use attrd::{AttributeManager, Config};
use host::InitialCore;
use host::privileges::{Capabilities, Role};
use messaging::cluster::DaemonType;
use pacemaker_daemons::startup;
use pcmk_client::ipc::ClusterUser;
use pcmk_daemon::{Arguments, Environment, Machine, ProcessSetup};
use pcmk_proto::attrd::SERVICE;
use sansio::Now;

const DAEMON: &str = "pacemaker-attrd";

fn main() -> ExitCode {
    arguments::PROGRAM.run(std::env::args_os(), serve)
}

fn serve(args: &Arguments) -> ExitCode {
    let environment = Environment::from_process();
    let stand_alone = args.has(arguments::STAND_ALONE);
    let ProcessSetup { config: mut process, warnings } =
        pcmk_daemon::prepare_process(Role::Attrd, &environment, &args.logs);
    if stand_alone
        && let Some(privileges) = &mut process.privileges
        && nix::unistd::Uid::effective().is_root()
    {
        // Without pacemakerd, Corosync has not been configured to admit the cluster group. The
        // daemon stays root, as upstream's does.
        (privileges.user, privileges.group) = (None, None);
        privileges.capabilities = Capabilities::All;
    }
    let respawned = environment.option("respawned").is_some_and(pcmk_types::boolean::is_true);
    let user = match startup::prepare_clustered(&mut process, DAEMON, SERVICE) {
        Ok(user) => user,
        Err(status) => return status,
    };
    host::run(process, move |now, _| {
        startup::log_start(&warnings, "node attribute manager");
        let config = core_config(now, stand_alone, user);
        let setup = config.encode(respawned);
        let core =
            AttributeManager::new(config).respawned(respawned).with_zone_name(Machine::zone_name);
        Ok(InitialCore { core, setup })
    })
}

fn core_config(now: Now, stand_alone: bool, user: ClusterUser) -> Config {
    let machine = Arc::new(Machine::default());
    Config {
        cluster: startup::cpg_config(DaemonType::ATTRD),
        stand_alone,
        codec: pcmk_client::ipc::codec(),
        cluster_uid: Some(user.uid),
        seed: pcmk_daemon::seed(now),
        feature_limit: startup::feature_limit(),
        cpu_time: machine.clone(),
        patterns: Arc::new(pcmk_daemon::patterns::match_each),
        users: machine,
    }
}
