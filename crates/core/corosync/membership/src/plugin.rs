//! Pacemaker where a file of 1.x loads it with `ver: 0` [CONF-13].
//!
//! There it was a part of the daemon: it came and went with it. Here the
//! machine's service manager starts it once the first ring has formed, and stops
//! it before the daemon leaves the ring as asked. Nothing else of it is the
//! daemon's: `ver: 1` and files without the plugin see none of this.

use std::time::Duration;

use corosync_conf::host::ServiceManager;
use sansio::Now;
use sansio::edge::{Care, Child, ChildEvent, Level, Output, Spawn};

use crate::Membership;

/// How long the service manager may take to start Pacemaker.
const START_LIMIT: Duration = Duration::from_secs(120);
/// Likewise to stop it: Pacemaker gives its resources 20 minutes.
const STOP_LIMIT: Duration = Duration::from_secs(25 * 60);
/// How much of what a service manager says is logged, in bytes.
const SAID_MAX: u32 = 2048;

const STARTING: Child = Child(1);
const STOPPING: Child = Child(2);

/// The groups of Pacemaker's daemons, whose names it gives with their NUL.
const GROUPS: [&[u8]; 4] = [b"cib\0", b"crmd\0", b"attrd\0", b"stonith-ng\0"];

pub(crate) const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

impl Membership {
    /// The first ring has formed: clients are let in from now on.
    pub(crate) fn start_pacemaker(&mut self) {
        if !self.config.legacy.starts_pacemakerd || self.leaving {
            return;
        }
        let Some(manager) = self.config.service_manager.clone() else {
            let text = "Cannot start Pacemaker for 'service pacemaker' with 'ver: 0': no service \
                        manager was found. Start pacemakerd manually and set 'ver: 1'";
            return self.log("MAIN", Level::Error, text);
        };
        let text = format!(
            "Starting Pacemaker with {} unless it is running, because 'service pacemaker' has \
             'ver: 0'",
            manager.program
        );
        self.log("MAIN", Level::Notice, text);
        self.run_manager(STARTING, &manager, "start", START_LIMIT);
    }

    /// True: Pacemaker runs here as a part of this daemon, is being stopped, and
    /// the daemon leaves after it.
    pub(crate) fn stops_pacemaker_first(&mut self) -> bool {
        if !self.config.legacy.starts_pacemakerd || self.stopping || !self.pacemaker_runs() {
            return false;
        }
        let Some(manager) = self.config.service_manager.clone() else { return false };
        self.stopping = true;
        let text = format!(
            "Stopping Pacemaker with {} before leaving the cluster, because 'service pacemaker' \
             has 'ver: 0'. A second stop request makes this node leave immediately",
            manager.program
        );
        self.log("MAIN", Level::Notice, text);
        self.run_manager(STOPPING, &manager, "stop", STOP_LIMIT);
        true
    }

    fn pacemaker_runs(&self) -> bool {
        let me = self.me;
        let mut processes = self.services.cpg().processes().iter();
        processes.any(|p| p.node == me && GROUPS.contains(&p.group.bytes()))
    }

    fn run_manager(&mut self, child: Child, manager: &ServiceManager, verb: &str, limit: Duration) {
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        self.out.push_back(Output::Spawn(Spawn {
            child,
            program: manager.program.clone(),
            args: manager.arguments("pacemaker", verb),
            env: vec![pair("PATH", PATH), pair("LANG", "C")],
            stdin: Vec::new(),
            timeout_ms: u64::try_from(limit.as_millis()).unwrap_or(u64::MAX),
            stdout_max: SAID_MAX,
            care: Care::default(),
        }));
    }

    pub(crate) fn manager_ended(&mut self, now: Now, child: Child, event: &ChildEvent) {
        let is_start = child == STARTING;
        if let Some(why) = failure(event) {
            let text = if is_start {
                format!("Cannot start Pacemaker: {why}. Start pacemakerd manually")
            } else {
                format!("Cannot stop Pacemaker: {why}. Leaving the cluster anyway")
            };
            self.log("MAIN", Level::Error, text);
        }
        if child == STOPPING {
            self.leave(now);
        }
    }
}

/// None: it went well.
pub(crate) fn failure(event: &ChildEvent) -> Option<String> {
    match event {
        ChildEvent::Exited { code: 0, .. } => None,
        ChildEvent::Exited { code, said } => {
            let said = String::from_utf8_lossy(&said.stdout).trim().replace('\n', " / ");
            Some(format!("exit status {code} {said}"))
        }
        ChildEvent::SpawnFailed { errno, .. } => Some(format!("system error {errno}")),
        ChildEvent::NoSecret { why } => Some(why.clone()),
        ChildEvent::Signalled { signal, .. } => Some(format!("killed by signal {signal}")),
        ChildEvent::TimedOut { .. } => Some("timed out".to_owned()),
    }
}
