//! The process setup that pacemaker-execd and pacemaker-remoted share: the executor's IPC service,
//! the connection to systemd, the files in /run that outlast a restart of the daemon, and the
//! environment that agents inherit.

mod agent_environment;
mod claims_directory;

use std::fmt::Display;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use agents::standard::AgentSettings;
use host::Service;
use pcmk_client::ipc::ClusterUser;
use sansio::Now;
use sansio::edge::{Level, User};
use sysbus::Systemd;

use crate::{Environment, ProcessSetup};

/// Where agents store state that need not survive a reboot.
const AGENT_STATE_DIR: &str = "/run/resource-agents";

/// The exit status (`crm_exit_t`) after which a daemon is not respawned.
const EXIT_FATAL: u8 = 100;

/// Adds what the executor needs to a process's setup, and returns the cluster user.
///
/// # Errors
/// The exit status, if the executor's socket cannot be set up. The reason has been logged.
pub fn prepare(setup: &mut ProcessSetup) -> Result<ClusterUser, ExitCode> {
    let ProcessSetup { config: process, warnings } = setup;
    if let Err(error) = make_directory(Path::new(AGENT_STATE_DIR)) {
        warnings.push(format!(
            "Could not create resource agent temporary directory {AGENT_STATE_DIR}: {error}"
        ));
    }
    let user =
        match (pcmk_client::ipc::server_config(pcmk_proto::executor::SERVICE), ClusterUser::find())
        {
            (Ok((config, rule)), Ok(user)) => {
                process.services.push(Service { config, rule, waits_for_ready: true });
                user
            }
            (Err(error), _) | (_, Err(error)) => return Err(cannot_serve(process, &error)),
        };
    process.recorder = crate::recorder_config();
    // This registry lets the next run find the agents that a killed daemon has left running. A
    // reboot clears it.
    process.child_registry = Some(format!("/run/{}.children", process.daemon).into());
    let claims = format!("/run/{}.claims", process.daemon);
    if let Err(error) = claims_directory::prepare(Path::new(&claims), Path::new("/proc/self/exe")) {
        warnings
            .push(format!("Could not update the record of active resources in {claims}: {error}"));
    }
    process.runtime_dir = Some(claims.into());
    let systemd = Arc::new(Systemd::default());
    process.units = Some(Arc::new(move |call| {
        let systemd = systemd.clone();
        Box::pin(async move { systemd.perform(call).await })
    }));
    process.exit_codes.cannot_start = EXIT_FATAL;
    process.connect = pcmk_client::ipc::connect_options(user);
    Ok(user)
}

/// Logs that an IPC service cannot be set up, and returns the exit status.
pub fn cannot_serve(process: &host::Config, error: &dyn Display) -> ExitCode {
    let message = format!("Failed to create IPC server: {error}: shutting down and staying down");
    host::log_before_start(process, "main", &[(Level::Error, &message)]);
    ExitCode::from(EXIT_FATAL)
}

/// The configuration of the executor's core. `daemon` is the name of the daemon that contains it.
pub fn core_config(
    now: Now,
    environment: &Environment,
    user: ClusterUser,
    daemon: &str,
) -> execd::Config {
    let variable_or = |name: &str, default: &str| {
        std::env::var(name).ok().filter(|value| !value.is_empty()).unwrap_or(default.into())
    };
    let ocf_root = "/usr/lib/ocf".to_owned();
    execd::Config {
        places: AgentSettings {
            ocf_path: variable_or("OCF_RA_PATH", &format!("{ocf_root}/resource.d")),
            ocf_root,
            secrets: "/var/lib/pacemaker/lrm/secrets".into(),
            environment: agent_environment::for_agents(environment, daemon),
        },
        cluster_user: Some(User { uid: user.uid, gid: user.gid }),
        buffer: pcmk_client::ipc::codec().buffer,
        seed: crate::seed(now),
        sbd_timeout_ms: crate::sbd::timeout_ms(),
        start_state: environment.option("node_start_state").map(str::to_owned),
        stores_claims: true,
    }
}

/// Creates a directory and its parents with mode 0755, less the umask.
///
/// # Errors
/// The directory cannot be created.
pub fn make_directory(path: &Path) -> std::io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o755).create(path)
}
