//! What the processes of pacemaker-execd and pacemaker-remoted share: the executor's socket,
//! systemd, the records of running agents and of claims, and the environment that agents inherit.

mod agent_environment;

use std::os::unix::fs::DirBuilderExt;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;

use crate::{Environment, Started};
use agents::standard::Places;
use host::Service;
use pcmk_client::ipc::ClusterUser;
use sansio::Now;
use sansio::edge::{Level, User};
use sysbus::Systemd;

/// Where agents keep what need not survive a reboot.
const AGENTS_STATE: &str = "/run/resource-agents";

/// The `crm_exit_t` with which a daemon stays down.
const FATAL: u8 = 100;

/// Sets a process up to run agents, and returns the cluster's user.
///
/// # Errors
/// The exit status, if the executor's socket cannot be set up. The reason has been logged.
pub fn prepare(started: &mut Started) -> Result<ClusterUser, ExitCode> {
    let Started { config: process, warnings } = started;
    if let Err(why) = make_directory(Path::new(AGENTS_STATE)) {
        warnings.push(format!(
            "Could not create resource agent temporary directory {AGENTS_STATE}: {why}"
        ));
    }
    let user = match (pcmk_client::ipc::service(pcmk_proto::executor::SERVICE), ClusterUser::find())
    {
        (Ok((config, rule)), Ok(user)) => {
            process.services.push(Service { config, rule, waits_for_ready: true });
            user
        }
        (Err(why), _) | (_, Err(why)) => return Err(cannot_serve(process, &why)),
    };
    process.recorder = crate::recorder();
    // The agents that a killed daemon has left running. A reboot clears the record.
    process.leftovers = Some(format!("/run/{}.children", process.daemon).into());
    let claims = format!("/run/{}.claims", process.daemon);
    // If this fails, the core warns about the first file that it cannot read or write.
    let _ = std::fs::DirBuilder::new().mode(0o700).create(&claims);
    process.runtime_folder = Some(claims.into());
    let systemd = Arc::new(Systemd::default());
    process.units = Some(Arc::new(move |call| {
        let systemd = systemd.clone();
        Box::pin(async move { systemd.perform(call).await })
    }));
    process.exits.cannot_start = FATAL;
    process.connect = pcmk_client::ipc::connect_options(user);
    Ok(user)
}

/// Logs that an IPC service cannot be set up, and returns the exit status.
pub fn cannot_serve(process: &host::Config, why: &str) -> ExitCode {
    let why = format!("Failed to create IPC server: {why}: shutting down and staying down");
    host::say_once(process, "main", &[(Level::Error, &why)]);
    ExitCode::from(FATAL)
}

/// The executor's settings in the daemon with this name.
pub fn core_config(
    now: Now,
    environment: &Environment,
    user: ClusterUser,
    daemon: &str,
) -> execd::Config {
    let text = |name: &str, default: &str| {
        std::env::var(name).ok().filter(|value| !value.is_empty()).unwrap_or(default.into())
    };
    let ocf_root = "/usr/lib/ocf".to_owned();
    execd::Config {
        places: Places {
            ocf_path: text("OCF_RA_PATH", &format!("{ocf_root}/resource.d")),
            ocf_root,
            secrets: "/var/lib/pacemaker/lrm/secrets".into(),
            environment: agent_environment::environment(environment, daemon),
        },
        cluster_user: Some(User { uid: user.uid, gid: user.gid }),
        buffer: pcmk_client::ipc::codec().buffer,
        seed: crate::seed(now),
        sbd_timeout_ms: crate::sbd::timeout_ms(),
        start_state: environment.option("node_start_state").map(str::to_owned),
        stores_claims: true,
    }
}

/// Creates a directory and its parents, readable for all as far as the umask allows.
///
/// # Errors
/// The system's.
pub fn make_directory(path: &Path) -> std::io::Result<()> {
    std::fs::DirBuilder::new().recursive(true).mode(0o755).create(path)
}
