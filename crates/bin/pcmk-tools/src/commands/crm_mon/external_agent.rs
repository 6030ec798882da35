//! The program of `--external-agent`, which is run for each operation result and fencing event.
//!
//! Source: `crm_mon --external-agent` of Pacemaker 2.1.9.

use std::collections::BTreeMap;
use std::ffi::{CString, OsString};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;

use ha_xml::{Document, NodeRef};
use nix::spawn::{PosixSpawnAttr, PosixSpawnFileActions, PosixSpawnFlags, posix_spawnp};
use nix::sys::signal::SigSet;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;
use pcmk_proto::fencer::{ActionResult, Incoming, NOTIFY_FENCE};
use pcmk_types::ExecStatus;
use pcmk_types::key::{parse_op_key, parse_transition_key, parse_transition_magic};
use pcmk_types::ocf::{self, agent_status_text};

use super::daemonize::DAEMON_MARKER;
use super::settings::Settings;
use crate::print::print_error;

pub(super) struct ExternalAgent {
    program: String,
    recipient: Option<String>,
    children: Vec<Pid>,
}

/// An event, which the agent receives in `CRM_notify_*` environment variables.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Notification {
    node: String,
    rsc: Option<String>,
    task: String,
    target_rc: i32,
    rc: i32,
    status: i32,
    description: String,
}

impl ExternalAgent {
    pub(super) fn new(settings: &Settings) -> Option<Self> {
        let (program, recipient) =
            (settings.external_agent.clone()?, settings.external_recipient.clone());
        Some(Self { program, recipient, children: Vec::new() })
    }

    /// Reaps the children that have exited, so that none remains as a zombie.
    pub(super) fn reap(&mut self) {
        let is_alive =
            |pid: &Pid| waitpid(*pid, Some(WaitPidFlag::WNOHANG)) == Ok(WaitStatus::StillAlive);
        self.children.retain(is_alive);
    }

    fn notify(&mut self, event: &Notification) {
        let mut environment: BTreeMap<_, _> =
            std::env::vars_os().filter(|(name, _)| name != DAEMON_MARKER).collect();
        for (name, value) in [
            ("node", Some(event.node.clone())),
            ("task", Some(event.task.clone())),
            ("desc", Some(event.description.clone())),
            ("rc", Some(event.rc.to_string())),
            ("target_rc", Some(event.target_rc.to_string())),
            ("status", Some(event.status.to_string())),
            ("rsc", event.rsc.clone()),
            ("recipient", self.recipient.clone()),
        ] {
            environment
                .extend(value.map(|value| (format!("CRM_notify_{name}").into(), value.into())));
        }
        match self.spawn(&environment) {
            Ok(pid) => self.children.push(pid),
            Err(error) => print_error(&format!("crm_mon: {}: {error}\n", self.program)),
        }
    }

    /// Uses `posix_spawn` to reset the signal mask. With `std::process::Command`, the child would
    /// inherit the signals that `crm_mon` blocks, and ignore `SIGTERM`.
    fn spawn(&self, environment: &BTreeMap<OsString, OsString>) -> io::Result<Pid> {
        let mut signals = PosixSpawnAttr::init()?;
        signals.set_sigmask(&SigSet::empty())?;
        signals.set_sigdefault(&SigSet::all())?;
        signals.set_flags(
            PosixSpawnFlags::POSIX_SPAWN_SETSIGMASK | PosixSpawnFlags::POSIX_SPAWN_SETSIGDEF,
        )?;
        let (mut files, null) = (PosixSpawnFileActions::init()?, std::fs::File::open("/dev/null")?);
        files.add_dup2(null.as_raw_fd(), io::stdin().as_raw_fd())?;
        let pairs =
            environment.iter().map(|(name, value)| [name.as_bytes(), value.as_bytes()].join(&b'='));
        let pairs = pairs.map(CString::new).collect::<Result<Vec<_>, _>>()?;
        let program = CString::new(self.program.as_str())?;
        Ok(posix_spawnp(&program, &files, &signals, &[&program], &pairs)?)
    }

    /// Runs the agent for each history entry that a CIB diff notification creates or modifies.
    pub(super) fn on_cib_diff(&mut self, notification: &Document) {
        let patch = pcmk_proto::cib::Incoming(notification.root()).patchset();
        for change in patch.into_iter().flat_map(NodeRef::elements) {
            let path = change.attr("path").unwrap_or_default();
            let content = match change.attr("operation") {
                Some("create") => Some(change),
                Some("modify") => change.child("change-result"),
                _ => None,
            };
            for entry in content.into_iter().flat_map(cib_status::Entry::all_in) {
                if let Some(event) = operation_notification(entry.0, path) {
                    self.notify(&event);
                }
            }
        }
    }

    /// Runs the agent for a notification of the fencer.
    pub(super) fn on_fencing(&mut self, event: &Document) {
        if let Some(notification) = fencing_notification(event.root()) {
            self.notify(&notification);
        }
    }
}

/// Describes a fencing event. The task is the name of the notification, and the details are in the
/// description.
///
/// Source: `stonith__event_description()` of Pacemaker 2.1.9.
fn fencing_notification(event: NodeRef<'_>) -> Option<Notification> {
    let fence = Incoming(event).fence_event()?;
    let result = ActionResult::read(event);
    let outcome = match result.status {
        Some(ExecStatus::Done) if result.is_ok() => "OK",
        Some(ExecStatus::Done) => ExecStatus::Error.text(),
        Some(other) => other.text(),
        None => "UNKNOWN!",
    };
    let reason = result.reason.as_ref().map(|reason| format!(" ({reason})")).unwrap_or_default();
    let description = format!(
        "Operation {} of {} by {} for {}@{}: {outcome}{reason} (ref={})",
        fence.action.unwrap_or(NOTIFY_FENCE),
        fence.target.unwrap_or("no node"),
        fence.executioner.unwrap_or("the cluster"),
        fence.client.unwrap_or("a client"),
        fence.origin.unwrap_or("a node"),
        fence.id.unwrap_or("(none)"),
    );
    Some(Notification {
        node: fence.target.unwrap_or_default().to_owned(),
        rsc: None,
        task: NOTIFY_FENCE.to_owned(),
        target_rc: 0,
        rc: result.legacy_code(),
        status: 0,
        description,
    })
}

/// Describes a history entry. Returns `None` if it is malformed, or if the resource was found
/// stopped as expected. `path` locates the change in the CIB.
fn operation_notification(entry: NodeRef<'_>, path: &str) -> Option<Notification> {
    let (status, rc, key) = parse_transition_magic(entry.attr("transition-magic")?)?;
    let (.., target_rc, _) = parse_transition_key(key)?;
    let name = entry.attr("operation_key").or(entry.attr("id"))?;
    let (rsc, task, _) = parse_op_key(name)?;
    let description = match status {
        ExecStatus::Done if rc == target_rc && rc == ocf::NOT_RUNNING => return None,
        ExecStatus::Done if rc == target_rc => "OK".to_owned(),
        ExecStatus::Done => agent_status_text(rc).to_owned(),
        status => status.text().to_owned(),
    };
    let node = entry.attr("on_node").or_else(|| node_id_in(path));
    Some(Notification {
        node: node?.to_owned(),
        rsc: Some(rsc.to_owned()),
        task: task.to_string(),
        target_rc,
        rc,
        status: status.number(),
        description,
    })
}

/// The node ID in a path such as `/cib/status/node_state[@id='1']/lrm`.
fn node_id_in(path: &str) -> Option<&str> {
    let (_, id) = path.split_once("node_state[@id='")?;
    id.split_once('\'').map(|(id, _)| id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_operation_notification_has_the_result() {
        let entry = |magic: &str| {
            let text = format!(
                "<lrm_rsc_op id='db_last_0' operation_key='db_start_0' \
                 transition-magic='{magic}'/>"
            );
            Document::parse(text.as_bytes()).expect("well-formed")
        };
        let path = "/cib/status/node_state[@id='7']/lrm[@id='7']";
        let describe = |magic: &str| operation_notification(entry(magic).root(), path);
        let good = describe("0:0;3:1:0:uuid").expect("a notification");
        assert_eq!((good.node.as_str(), good.rsc.as_deref()), ("7", Some("db")));
        assert_eq!((good.task.as_str(), good.description.as_str(), good.rc), ("start", "OK", 0));
        assert_eq!(describe("0:7;3:1:7:uuid"), None, "it does not run, as expected");
        assert_eq!(describe("0:1;3:1:0:uuid").expect("a notification").description, "error");
        assert_eq!(describe("2:1;3:1:0:uuid").expect("a notification").description, "Timed Out");
        assert_eq!(describe("nonsense"), None);
    }
    #[test]
    fn a_fencing_notification_describes_the_event() {
        let event = |result: &str| {
            let text = format!(
                "<notify subt='st_notify_fence' {result}><st_calldata><st_notify_fence \
                 st_target='n2' st_device_action='reboot' st_delegate='n1' st_clientname='admin.7' \
                 st_origin='n3' st_remote_op='a-b'/></st_calldata></notify>"
            );
            Document::parse(text.as_bytes()).expect("well-formed")
        };
        let good = fencing_notification(event("rc-code='0' op-status='0'").root())
            .expect("a notification");
        assert_eq!((good.node.as_str(), good.task.as_str(), good.rc), ("n2", "st_notify_fence", 0));
        assert_eq!(good.description, "Operation reboot of n2 by n1 for admin.7@n3: OK (ref=a-b)");
        let bad = event("rc-code='1' op-status='10' exit-reason='no device'");
        let bad = fencing_notification(bad.root()).expect("a notification");
        assert!(
            bad.description.contains(": No fence device (no device) (ref="),
            "{}",
            bad.description
        );
        assert_eq!(bad.rc, -19);
    }
}
