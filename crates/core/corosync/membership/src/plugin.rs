//! Starts and stops Pacemaker if a 1.x file loads its plugin with `ver: 0` [CONF-13].
//!
//! In 1.x the plugin started and stopped Pacemaker together with Corosync. Here the host's service
//! manager starts it once the first ring has formed, and stops it before the daemon leaves the ring
//! on a signal. With `ver: 1`, or without the plugin, this module does nothing.

use std::time::Duration;

use corosync_conf::Config;
use corosync_conf::host::ServiceManager;
use sansio::cluster::Node;
use sansio::edge::{Child, ChildEvent, Level, Output, Spawn, SpawnOptions};
use services::cpg::Cpg;

use crate::child::{PACEMAKER_START, PACEMAKER_STOP, PATH, describe_failure};
use crate::outbox::Outbox;

const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Pacemaker itself gives its resources 20 minutes to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(25 * 60);
/// How much of the service manager's output is logged, in bytes.
const MAX_OUTPUT_LEN: u32 = 2048;

/// The process groups of Pacemaker's daemons, which include the NUL in the name.
const PACEMAKER_GROUPS: [&[u8]; 4] = [b"cib\0", b"crmd\0", b"attrd\0", b"stonith-ng\0"];

#[derive(Clone, Debug, Default)]
pub(crate) struct PacemakerPlugin {
    /// Whether the service manager has been run to stop Pacemaker.
    is_stopping: bool,
}

impl PacemakerPlugin {
    /// Starts Pacemaker if the configuration asks for it. Call this when the daemon begins to
    /// accept clients.
    pub(crate) fn start(config: &Config, out: &mut Outbox) {
        if !config.legacy.starts_pacemakerd {
            return;
        }
        let Some(manager) = &config.service_manager else {
            let text = "Cannot start Pacemaker for 'service pacemaker' with 'ver: 0': no service \
                        manager was found. Start pacemakerd manually and set 'ver: 1'";
            return out.log("MAIN", Level::Error, text);
        };
        let text = format!(
            "Starting Pacemaker with {} unless it is running, because 'service pacemaker' has \
             'ver: 0'",
            manager.program
        );
        out.log("MAIN", Level::Notice, text);
        out.push(Output::Spawn(manager_command(PACEMAKER_START, manager, "start", START_TIMEOUT)));
    }

    /// Begins to stop Pacemaker, and returns whether the daemon must wait for that before it
    /// leaves. Leaving first would get the node fenced. A second stop request does not wait.
    pub(crate) fn stop(&mut self, config: &Config, cpg: &Cpg, out: &mut Outbox) -> bool {
        if !config.legacy.starts_pacemakerd
            || self.is_stopping
            || !is_pacemaker_running(cpg, config.local.node)
        {
            return false;
        }
        let Some(manager) = &config.service_manager else { return false };
        self.is_stopping = true;
        let text = format!(
            "Stopping Pacemaker with {} before leaving the cluster, because 'service pacemaker' \
             has 'ver: 0'. A second stop request makes this node leave immediately",
            manager.program
        );
        out.log("MAIN", Level::Notice, text);
        out.push(Output::Spawn(manager_command(PACEMAKER_STOP, manager, "stop", STOP_TIMEOUT)));
        true
    }

    /// Logs a failure of the service manager, and returns whether the daemon must now leave.
    pub(crate) fn on_manager_exit(child: Child, event: &ChildEvent, out: &mut Outbox) -> bool {
        if let Some(failure) = describe_failure(event) {
            let text = if child == PACEMAKER_START {
                format!("Cannot start Pacemaker: {failure}. Start pacemakerd manually")
            } else {
                format!("Cannot stop Pacemaker: {failure}. Leaving the cluster anyway")
            };
            out.log("MAIN", Level::Error, text);
        }
        child == PACEMAKER_STOP
    }
}

fn is_pacemaker_running(cpg: &Cpg, me: Node) -> bool {
    let mut processes = cpg.processes().iter();
    processes.any(|process| process.node == me && PACEMAKER_GROUPS.contains(&process.group.bytes()))
}

fn manager_command(
    child: Child,
    manager: &ServiceManager,
    action: &str,
    timeout: Duration,
) -> Spawn {
    let variable = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    Spawn {
        child,
        program: manager.program.clone(),
        args: manager.arguments("pacemaker", action),
        env: vec![variable("PATH", PATH), variable("LANG", "C")],
        stdin: Vec::new(),
        timeout_ms: u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX),
        stdout_max: MAX_OUTPUT_LEN,
        options: SpawnOptions::default(),
    }
}
