//! Checks that other nodes can rely on this node's watchdog.
//!
//! With `stonith-watchdog-timeout`, they assume that a lost node is down after that time. If sbd
//! does not run here, or has a longer timeout, resources could run twice. The node then shuts down.

use std::fmt;
use std::time::Duration;

use cib_status::Entry;
use ha_xml::NodeRef;
use pcmk_proto::fencer::WatchdogReport;
use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::interval::{interval_ms, stonith_watchdog_ms};
use sansio::edge::Level;
use sansio::mutant;

use crate::links::fencer::FencerLink;
use crate::nodes::Roster;
use crate::options::Options;
use crate::runtime::{Runtime, Timer};

/// The delays before retries of the query, which fails if the fencer has not seen the option yet.
const RETRIES: [Duration; 3] =
    [Duration::from_millis(500), Duration::from_secs(5), Duration::from_secs(5)];

#[derive(Debug)]
pub(crate) struct WatchdogCheck {
    /// `SBD_WATCHDOG_TIMEOUT`, or 0.
    sbd_timeout_ms: u32,
    /// The call ID of the pending query to the fencer.
    call: Option<i32>,
    attempts: usize,
    /// The nodes with watchdog fencing, as the fencer last listed them.
    nodes: Option<String>,
    has_failed: bool,
    /// Whether services are still running, once the controller has completed its shutdown.
    leaves_services: Option<bool>,
    /// An input of this DC has had a node with a transient `maintenance` attribute.
    has_seen_maintenance: bool,
    /// The remote nodes that the DC's last input showed on hosts that send no reports, and
    /// whether each is still connected.
    foreign: Vec<(String, bool)>,
    /// The last report that was sent to the fencer.
    reported: Option<WatchdogReport>,
}

impl WatchdogCheck {
    pub(crate) fn new(sbd_timeout: Option<&str>) -> Self {
        let sbd_timeout_ms = sbd_timeout.and_then(interval_ms).unwrap_or(0);
        Self {
            sbd_timeout_ms,
            call: None,
            attempts: 0,
            nodes: None,
            has_failed: false,
            leaves_services: None,
            has_seen_maintenance: false,
            foreign: Vec::new(),
            reported: None,
        }
    }

    /// [CTRL-33] Starts the check, after the options were read or the fencer has connected.
    pub(crate) fn start(&mut self, rt: &mut Runtime, options: &Options, fencer: &mut FencerLink) {
        (self.call, self.attempts, self.reported) = (None, 0, None);
        self.query(rt, options, fencer);
    }

    /// Asks the fencer which nodes use watchdog fencing.
    pub(crate) fn query(&mut self, rt: &mut Runtime, options: &Options, fencer: &mut FencerLink) {
        if self.is_enabled(options) && fencer.is_ready() {
            self.attempts += 1;
            self.call = Some(fencer.list_watchdog_nodes(rt));
        }
    }

    pub(crate) fn is_enabled(&self, options: &Options) -> bool {
        let timeout = options.watchdog_timeout.as_deref();
        timeout.is_some_and(|text| stonith_watchdog_ms(text, self.sbd_timeout_ms) > 0)
    }

    /// Whether the cluster would wait for a node's watchdog before it recovers its services.
    pub(crate) fn is_used_for(&self, options: &Options, node: &str) -> bool {
        let is_covered = self.nodes.as_deref().is_some_and(|list| is_listed(list, node));
        options.has_fencing && self.is_enabled(options) && is_covered
    }

    /// [REM-7] `stonith-watchdog-timeout`, if a remote node must be able to honor it.
    pub(crate) fn timeout_for(&self, options: &Options, node: &str) -> Option<String> {
        let list = self.nodes.as_deref().filter(|_| !mutant::active("REM-7/remove"))?;
        let is_missed = list.trim().is_empty() && mutant::active("REM-7/weaken");
        let is_checked = self.is_enabled(options) && is_listed(list, node) && !is_missed;
        let text = options.watchdog_timeout.as_deref().filter(|_| is_checked)?;
        // The remote node would derive a negative value from its own sbd, not from the cluster's.
        let derived = || format!("{}ms", stonith_watchdog_ms(text, self.sbd_timeout_ms));
        Some(if text.trim_start().starts_with('-') { derived() } else { text.to_owned() })
    }

    /// [FENCE-32] Finds the remote nodes that a host of another version has connected. The DC
    /// reports them in that host's place. Also notes a node's transient maintenance.
    pub(crate) fn presume_from(&mut self, cib: NodeRef<'_>, roster: &Roster) {
        let sends_reports = |id: &str| id.parse().is_ok_and(|node| roster.get(node).reconciles);
        let mut pairs =
            cib_status::nodes(cib).flat_map(|it| it.attributes(|it| it == "maintenance"));
        self.has_seen_maintenance |= pairs.any(|pair| is_true(pair.attr("value")));
        self.foreign.clear();
        for host in cib_status::cluster_nodes(cib).filter(|host| !sends_reports(host.id())) {
            for history in host.histories().filter(|history| history.is_connection()) {
                let tasks = [Task::Start, Task::Monitor, Task::MigrateFrom, Task::Reload];
                let is_start = |entry: &Entry<'_>| tasks.iter().any(|it| entry.is_success_of(it));
                let Some(start) = history.last_action().filter(is_start) else { continue };
                let has_failed =
                    history.last_failure().is_some_and(|it| it.call_id() > start.call_id());
                let is_connected = host.is_member() && host.has_controller() && !has_failed;
                self.foreign.push((history.id().to_owned(), is_connected));
            }
        }
    }

    /// Clears what [`Self::presume_from`] has found. Only the DC reports the connections of other
    /// hosts.
    pub(crate) fn clear_presumptions(&mut self) {
        self.foreign.clear();
    }

    /// [FENCE-32] Sends the fencer the result of the local check, and which remote nodes are
    /// connected. `remotes` has each one's name, and whether it has a watchdog.
    /// `needs_fencing` returns whether a local service would be recovered only after a fencing.
    pub(crate) fn report<'a>(
        &mut self,
        rt: &mut Runtime,
        fencer: &mut FencerLink,
        local_name: &'a str,
        needs_fencing: impl FnOnce() -> bool,
        remotes: impl Iterator<Item = (&'a str, bool)>,
    ) {
        let Some(list) = self.nodes.as_deref().filter(|_| fencer.is_ready()) else { return };
        let mut report = WatchdogReport {
            leaves_no_services: self.leaves_services == Some(false),
            needs_fencing_if_lost: self.leaves_services.is_none() && needs_fencing(),
            has_seen_maintenance: self.has_seen_maintenance,
            ..WatchdogReport::default()
        };
        let is_armed = !self.has_failed && self.leaves_services != Some(true);
        let all = std::iter::once((local_name, is_armed)).chain(remotes);
        for (name, has_watchdog) in all.filter(|(name, _)| is_listed(list, name)) {
            let names = if has_watchdog { &mut report.armed } else { &mut report.unarmed };
            names.push(name.to_owned());
        }
        for (name, is_connected) in self.foreign.iter().filter(|(name, _)| is_listed(list, name)) {
            let names = if *is_connected { &mut report.armed } else { &mut report.presumed };
            names.push(name.clone());
        }
        if self.reported.as_ref() != Some(&report) {
            fencer.report_watchdogs(rt, self.reported.insert(report));
        }
    }

    /// [FENCE-32] Records how an approved shutdown has ended. sbd then exits without a reset, even if
    /// services are running.
    pub(crate) fn on_shutdown(&mut self, leaves_services: bool) {
        self.leaves_services = Some(leaves_services);
    }

    pub(crate) fn has_shut_down(&self) -> bool {
        self.leaves_services.is_some()
    }

    /// Whether a check has found that this node must leave the cluster.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed
    }

    pub(crate) fn is_waiting_for(&self, call: i32) -> bool {
        self.call == Some(call)
    }

    /// Checks the local watchdog, given the fencer's list of nodes with watchdog fencing. `list` is
    /// `None` if the query failed. An empty list means all nodes.
    pub(crate) fn on_reply(
        &mut self,
        rt: &mut Runtime,
        options: &Options,
        local_name: &str,
        list: Option<&str>,
    ) {
        self.call = None;
        let Some(list) = list else {
            if let Some(delay) = RETRIES.get(self.attempts.saturating_sub(1)) {
                rt.arm(Timer::WatchdogQuery, *delay);
            }
            return;
        };
        self.nodes = Some(list.to_owned());
        let timeout = options.watchdog_timeout.as_deref();
        let Some(timeout) = timeout.filter(|_| is_listed(list, local_name)) else { return };
        if let Err(error) = validate(timeout, self.sbd_timeout_ms, rt.machine().has_sbd()) {
            rt.log(Level::Critical, format!("Shutting down: stonith-watchdog-timeout {error}"));
            self.has_failed = true;
        }
    }
}

fn is_listed(list: &str, node: &str) -> bool {
    let mut names = list.split([',', ';', ' ', '\n', '\t']);
    list.trim().is_empty() || names.any(|name| name.eq_ignore_ascii_case(node))
}

/// Why the value of `stonith-watchdog-timeout` is unsafe on this node.
#[derive(Debug, PartialEq, Eq)]
enum UnsafeTimeout<'a> {
    NoSbd(&'a str),
    TooShort { timeout: &'a str, sbd_ms: u32 },
}

impl fmt::Display for UnsafeTimeout<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoSbd(timeout) => write!(f, "configured ({timeout}) but SBD not active"),
            Self::TooShort { timeout, sbd_ms } => {
                write!(f, "({timeout}) too short (must be >{sbd_ms}ms)")
            }
        }
    }
}

fn validate(timeout: &str, sbd_ms: u32, has_sbd: bool) -> Result<(), UnsafeTimeout<'_>> {
    let timeout_ms = stonith_watchdog_ms(timeout, sbd_ms);
    if timeout_ms == 0 || mutant::active("CTRL-33/remove") {
        Ok(())
    } else if !has_sbd {
        Err(UnsafeTimeout::NoSbd(timeout))
    } else if timeout_ms < sbd_ms && !mutant::active("CTRL-33/weaken") {
        Err(UnsafeTimeout::TooShort { timeout, sbd_ms })
    } else {
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    #[test]
    fn only_a_connection_on_a_host_of_another_version_is_presumed_to_have_a_watchdog() {
        let host = |id: u32, remote: &str, task: &str, rc: i32| {
            format!(
                "<node_state id='{id}' in_ccm='{}' crmd='online'>\
                 <lrm><lrm_resources><lrm_resource id='{remote}' \
                 provider='pacemaker' type='remote'><lrm_rsc_op id='{remote}_last_0' call-id='1' \
                 operation='{task}' rc-code='{rc}' op-status='0' interval='0'/>\
                 </lrm_resource></lrm_resources></lrm></node_state>",
                id != 5
            )
        };
        let hosts = [
            host(1, "reported", "start", 0),
            host(2, "connected", "start", 0),
            host(3, "unreachable", "start", 1),
            host(4, "stopped", "stop", 0),
            host(5, "lost", "start", 0),
        ];
        let cib = format!("<cib><status>{}</status></cib>", hosts.concat());
        let mut roster = Roster::default();
        roster.set_reconciles(1, true);
        let mut check = WatchdogCheck::new(None);
        check.presume_from(ha_xml::Document::parse(cib.as_bytes()).expect("XML").root(), &roster);
        assert_eq!(check.foreign, [("connected".into(), true), ("lost".into(), false)]);
    }

    #[test]
    pub(crate) fn the_timeout_must_cover_the_watchdog() {
        assert_eq!(validate("0", 5000, false), Ok(()));
        assert_eq!(validate("auto", 5000, true), Ok(()));
        assert!(validate("auto", 5000, false).is_err());
        assert_eq!(validate("10s", 5000, true), Ok(()));
        assert_eq!(validate("-1", 5000, true), Ok(()));
        assert!(validate("3s", 5000, true).is_err());
        assert!(validate("10s", 5000, false).is_err());
        assert!(validate("-1", 5000, false).is_err());
    }
}
