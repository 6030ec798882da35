//! pacemaker-execd: opens the executor's socket, finds out what agents are to
//! inherit, and lets the driver run the core of the crate `executor`.
//!
//! Command line, exit status, environment and log lines are those of Pacemaker's
//! executor, where tools, agents and administrators depend on them. What a life
//! that was killed left running is ended before anybody is served.

mod arguments;
mod inherited;

use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use agent_metadata::standard::Places;
use execd::Executor;
use host::privileges::Role;
use host::{Made, Service};
use pcmk_daemon::{Arguments, Environment, Started};
use pcmk_ipc::ClusterUser;
use sansio::Now;
use sansio::edge::{Level, User};
use sysbus::Systemd;

const DAEMON: &str = "pacemaker-execd";
/// Where agents keep what need not survive a reboot.
const AGENTS_STATE: &str = "/run/resource-agents";
/// Whom a life that was killed has left running; gone after a reboot.
const LEFTOVERS: &str = "/run/pacemaker-execd.children";

/// `crm_exit_t` of what happens before there is a core.
mod exit {
    pub(crate) const FATAL: u8 = 100;
}

fn main() -> ExitCode {
    arguments::PROGRAM.run(std::env::args_os(), serve)
}

fn serve(given: &Arguments) -> ExitCode {
    let environment = Environment::of_process();
    let Started { config: mut process, mut warnings } =
        pcmk_daemon::start(Role::Execd, &environment, &given.logs);
    if let Err(why) = make_folder(Path::new(AGENTS_STATE)) {
        warnings.push(format!(
            "Could not create resource agent temporary directory {AGENTS_STATE}: {why}"
        ));
    }
    let user = match (pcmk_ipc::service(pcmk_proto::executor::SERVICE), ClusterUser::find()) {
        (Ok((config, rule)), Ok(user)) => {
            process.services.push(Service { config, rule, waits_for_ready: true });
            user
        }
        (Err(why), _) | (_, Err(why)) => {
            let why = format!("Failed to create IPC server: {why}: shutting down and staying down");
            host::say_once(&process, "main", &[(Level::Error, &why)]);
            return ExitCode::from(exit::FATAL);
        }
    };
    process.recorder = pcmk_daemon::recorder();
    process.leftovers = Some(LEFTOVERS.into());
    let systemd = Arc::new(Systemd::default());
    process.units = Some(Arc::new(move |call| {
        let systemd = systemd.clone();
        Box::pin(async move { systemd.perform(call).await })
    }));
    process.exits.cannot_start = exit::FATAL;
    process.connect = pcmk_ipc::connect_options(user);
    host::run(process, move |now, _| {
        for warning in warnings {
            host::log::say("main", Level::Warning, &warning);
        }
        host::log::say("main", Level::Notice, "Starting Pacemaker local executor");
        let config = core_config(now, &environment, user);
        Ok(Made { setup: config.encode(), core: Executor::new(now, config) })
    })
}

fn core_config(now: Now, environment: &Environment, user: ClusterUser) -> execd::Config {
    let text = |name: &str, default: &str| {
        std::env::var(name).ok().filter(|value| !value.is_empty()).unwrap_or(default.into())
    };
    let ocf_root = "/usr/lib/ocf".to_owned();
    execd::Config {
        places: Places {
            ocf_path: text("OCF_RA_PATH", &format!("{ocf_root}/resource.d")),
            ocf_root,
            secrets: "/var/lib/pacemaker/lrm/secrets".into(),
            environment: inherited::environment(environment, DAEMON),
        },
        cluster_user: Some(User { uid: user.uid, gid: user.gid }),
        buffer: pcmk_ipc::codec().buffer,
        seed: pcmk_daemon::seed(now),
        sbd_timeout_ms: pcmk_daemon::sbd::timeout_ms(),
        start_state: environment.option("node_start_state").map(str::to_owned),
    }
}

/// Root's, and readable for all.
fn make_folder(path: &Path) -> std::io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o755).create(path)
}
