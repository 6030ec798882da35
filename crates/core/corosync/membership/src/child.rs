//! What the daemon's child processes have in common.

use sansio::edge::{Child, ChildEvent};

/// The service manager, while it starts Pacemaker.
pub(crate) const PACEMAKER_START: Child = Child(1);
/// The service manager, while it stops Pacemaker.
pub(crate) const PACEMAKER_STOP: Child = Child(2);
pub(crate) const NOZZLE_SCRIPT: Child = Child(3);

/// The value of `PATH` in every child's environment.
pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Describes for the log why a child has failed. `None` if it has succeeded.
pub(crate) fn describe_failure(event: &ChildEvent) -> Option<String> {
    match event {
        ChildEvent::Exited { code: 0, .. } => None,
        ChildEvent::Exited { code, output } => {
            let stdout = String::from_utf8_lossy(&output.stdout).trim().replace('\n', " / ");
            Some(format!("exit status {code} {stdout}"))
        }
        ChildEvent::SpawnFailed { errno, .. } => Some(format!("system error {errno}")),
        ChildEvent::NoSecret { why } => Some(why.clone()),
        ChildEvent::Signalled { signal, .. } => Some(format!("killed by signal {signal}")),
        ChildEvent::TimedOut { .. } => Some("timed out".to_owned()),
    }
}
