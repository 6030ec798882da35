//! The steps of a daemon's startup that several executables share.

use std::fmt::Display;
use std::process::ExitCode;

use host::Service;
use messaging::cluster::DaemonType;
use messaging::cpg;
use pcmk_client::ipc::{self, ClusterUser};
use pcmk_types::FeatureSet;
use sansio::edge::Level;

/// The exit status that tells pacemakerd not to respawn the daemon, because the startup would fail
/// again.
pub const EXIT_FATAL: u8 = 100;

/// Logs why the daemon cannot start, and returns the fatal exit status.
pub fn fail(process: &host::Config, error: &dyn Display) -> ExitCode {
    host::log_before_start(process, "main", &[(Level::Error, &error.to_string())]);
    ExitCode::from(EXIT_FATAL)
}

/// Like [`fail`], for an error that keeps the IPC server from starting.
pub fn cannot_serve(process: &host::Config, error: &dyn Display) -> ExitCode {
    pcmk_daemon::executor::cannot_serve(process, error)
}

/// Configures the process of a clustered daemon: its flight recorder, its IPC service, and its
/// connections to other daemons. Returns the cluster user.
///
/// # Errors
/// The daemon must exit with this status, and the reason has been logged. The status is 0 if
/// another instance is already running.
pub fn prepare_clustered(
    process: &mut host::Config,
    daemon: &str,
    service: &str,
) -> Result<ClusterUser, ExitCode> {
    process.recorder = pcmk_daemon::recorder_config();
    if ipc::Client::connect(service).is_ok() {
        let text = format!("{daemon} is already active, aborting startup");
        host::log_before_start(process, "main", &[(Level::Error, &text)]);
        return Err(ExitCode::SUCCESS);
    }
    let (config, rule) =
        ipc::server_config(service).map_err(|error| cannot_serve(process, &error))?;
    let user = ClusterUser::find().map_err(|error| cannot_serve(process, &error))?;
    process.services.push(Service { config, rule, waits_for_ready: true });
    process.exit_codes.cannot_start = EXIT_FATAL;
    process.connect = ipc::connect_options(user);
    Ok(user)
}

/// Logs the warnings that were collected before the log was open, and then that `component` is starting.
pub fn log_start(warnings: &[String], component: &str) {
    for warning in warnings {
        host::log::emit("main", Level::Warning, warning);
    }
    host::log::emit("main", Level::Notice, &format!("Starting Pacemaker {component}"));
}

pub fn host_name() -> String {
    nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned()
}

/// The highest feature set that this node may use, which `SYSTOLE_FEATURE_SET` can lower.
pub fn feature_limit() -> FeatureSet {
    pcmk_daemon::feature_limit()
        .map_or(FeatureSet::HIGHEST, |limit| FeatureSet::parse(&limit).min(FeatureSet::HIGHEST))
}

/// The Corosync connection of a daemon that joins its process group, does not track quorum, and
/// removes lost nodes from its peer cache.
pub fn cpg_config(daemon: DaemonType) -> cpg::Config {
    cpg::Config {
        kind: Some(daemon),
        pid: std::process::id(),
        host_name: host_name(),
        track_quorum: false,
        veto_shutdown: false,
        admit_gid: None,
        reaping: true,
        first_conn: 1,
    }
}

/// The environment that child processes inherit. It lacks variables that are not UTF-8, and the
/// service manager's notification socket, which is for this process alone.
pub fn child_environment() -> Vec<(String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .filter(|(name, _)| name != "NOTIFY_SOCKET")
        .collect()
}
