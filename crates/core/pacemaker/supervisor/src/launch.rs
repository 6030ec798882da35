//! The executable, user and environment with which a subdaemon is started.

use sansio::edge::Launch;

use crate::config::Config;
use crate::subdaemon::SubdaemonSpec;

/// The variable that names the directory of a daemon's flight recording.
const RECORDING_VARIABLE: &str = "SYSTOLE_RECORDING";

/// The run-time facts that a subdaemon learns through its environment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LaunchContext {
    /// Corosync's `logging.debug`, which applies unless `PCMK_debug` or `HA_debug` is set.
    pub(crate) corosync_debug: bool,
    pub(crate) has_sbd: bool,
    /// Whether the initial startup is over, so that the subdaemon replaces one that has exited.
    pub(crate) is_respawn: bool,
}

pub(crate) fn executable(config: &Config, spec: &SubdaemonSpec) -> String {
    format!("{}/{}", config.daemon_dir, spec.name)
}

pub(crate) fn prepare(config: &Config, spec: &SubdaemonSpec, context: LaunchContext) -> Launch {
    Launch {
        program: executable(config, spec),
        env: environment(config, spec.name, context),
        account: spec.as_cluster_user.then(|| config.cluster_user.clone()),
    }
}

fn environment(config: &Config, daemon: &str, context: LaunchContext) -> Vec<(String, String)> {
    let mut variables = config.environment.clone();
    let mut set = |name: &str, value: &str| {
        variables.retain(|(existing, _)| existing != name);
        variables.push((name.to_owned(), value.to_owned()));
    };
    let is_inherited = |name: &str| config.environment.iter().any(|(existing, _)| existing == name);
    if !is_inherited("PCMK_debug") && !is_inherited("HA_debug") {
        for name in ["PCMK_debug", "HA_debug"] {
            set(name, if context.corosync_debug { "1" } else { "0" });
        }
    }
    for name in ["PCMK_cluster_type", "HA_cluster_type", "PCMK_quorum_type", "HA_quorum_type"] {
        set(name, "corosync");
    }
    for name in ["PCMK_mcp", "HA_mcp"] {
        set(name, "true");
    }
    set("PCMK_watchdog", if context.has_sbd { "true" } else { "false" });
    if context.is_respawn {
        set("PCMK_respawned", "true");
    }
    if let Some(directory) = &config.recording_dir {
        set(RECORDING_VARIABLE, &format!("{directory}/{daemon}"));
    }
    variables
}
