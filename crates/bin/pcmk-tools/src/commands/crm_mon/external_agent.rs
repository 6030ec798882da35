//! The program of the administrator that is told of operations and of fencing.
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
use pcmk_proto::fencer::{Incoming, NOTIFY_FENCE, Verdict};
use pcmk_types::ExecStatus;
use pcmk_types::key::{parse_op_key, parse_transition_key, parse_transition_magic};
use pcmk_types::ocf::{self, agent_status_text};

use super::daemonize::BACKGROUND;
use super::options::Settings;
use crate::print::print_error;

/// The program, and those of it that run.
pub(super) struct Agent {
    program: String,
    recipient: Option<String>,
    running: Vec<Pid>,
}

/// What it is told.
#[derive(Clone, Debug, PartialEq, Eq)]
struct News {
    node: String,
    rsc: Option<String>,
    task: String,
    target_rc: i32,
    rc: i32,
    status: i32,
    text: String,
}

impl Agent {
    pub(super) fn new(settings: &Settings) -> Option<Self> {
        let (program, recipient) = (settings.agent.clone()?, settings.recipient.clone());
        Some(Self { program, recipient, running: Vec::new() })
    }

    /// Collects the runs that have ended, so that none stays as a zombie.
    pub(super) fn reap(&mut self) {
        let runs =
            |pid: &Pid| waitpid(*pid, Some(WaitPidFlag::WNOHANG)) == Ok(WaitStatus::StillAlive);
        self.running.retain(runs);
    }

    fn tell(&mut self, news: &News) {
        let mut environment: BTreeMap<_, _> =
            std::env::vars_os().filter(|(name, _)| name != BACKGROUND).collect();
        for (name, value) in [
            ("node", Some(news.node.clone())),
            ("task", Some(news.task.clone())),
            ("desc", Some(news.text.clone())),
            ("rc", Some(news.rc.to_string())),
            ("target_rc", Some(news.target_rc.to_string())),
            ("status", Some(news.status.to_string())),
            ("rsc", news.rsc.clone()),
            ("recipient", self.recipient.clone()),
        ] {
            environment
                .extend(value.map(|value| (format!("CRM_notify_{name}").into(), value.into())));
        }
        match self.spawn(&environment) {
            Ok(pid) => self.running.push(pid),
            Err(why) => print_error(&format!("crm_mon: {}: {why}\n", self.program)),
        }
    }

    /// Not by `Command`, which hands on the signals that we block: nothing could end the program.
    fn spawn(&self, environment: &BTreeMap<OsString, OsString>) -> io::Result<Pid> {
        let mut signals = PosixSpawnAttr::init()?;
        signals.set_sigmask(&SigSet::empty())?;
        signals.set_sigdefault(&SigSet::all())?;
        signals.set_flags(
            PosixSpawnFlags::POSIX_SPAWN_SETSIGMASK | PosixSpawnFlags::POSIX_SPAWN_SETSIGDEF,
        )?;
        let (mut files, nothing) =
            (PosixSpawnFileActions::init()?, std::fs::File::open("/dev/null")?);
        files.add_dup2(nothing.as_raw_fd(), io::stdin().as_raw_fd())?;
        let pairs =
            environment.iter().map(|(name, value)| [name.as_bytes(), value.as_bytes()].join(&b'='));
        let pairs = pairs.map(CString::new).collect::<Result<Vec<_>, _>>()?;
        let program = CString::new(self.program.as_str())?;
        Ok(posix_spawnp(&program, &files, &signals, &[&program], &pairs)?)
    }

    /// Tells of the operations in a change of the CIB.
    pub(super) fn changed(&mut self, notification: &Document) {
        let patch = pcmk_proto::cib::Incoming(notification.root()).patchset();
        for change in patch.into_iter().flat_map(NodeRef::elements) {
            let path = change.attr("path").unwrap_or_default();
            let made = match change.attr("operation") {
                Some("create") => Some(change),
                Some("modify") => change.child("change-result"),
                _ => None,
            };
            for entry in made.into_iter().flat_map(cib_status::Entry::all_in) {
                if let Some(news) = news(entry.0, path) {
                    self.tell(&news);
                }
            }
        }
    }

    /// Tells of a fencing.
    pub(super) fn fenced(&mut self, event: &Document) {
        if let Some(news) = fencing(event.root()) {
            self.tell(&news);
        }
    }
}

/// What is told of a fencing: the event's name as the task, and all else in a sentence.
///
/// Source: `stonith__event_description()` of Pacemaker 2.1.9.
fn fencing(event: NodeRef<'_>) -> Option<News> {
    let told = Incoming(event).fence_event()?;
    let result = Verdict::read(event);
    let how = match result.status {
        Some(ExecStatus::Done) if result.is_ok() => "OK",
        Some(ExecStatus::Done) => ExecStatus::Error.text(),
        Some(other) => other.text(),
        None => "UNKNOWN!",
    };
    let reason = result.reason.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
    let sentence = format!(
        "Operation {} of {} by {} for {}@{}: {how}{reason} (ref={})",
        told.action.unwrap_or(NOTIFY_FENCE),
        told.target.unwrap_or("no node"),
        told.executioner.unwrap_or("the cluster"),
        told.client.unwrap_or("a client"),
        told.origin.unwrap_or("a node"),
        told.id.unwrap_or("(none)"),
    );
    Some(News {
        node: told.target.unwrap_or_default().to_owned(),
        rsc: None,
        task: NOTIFY_FENCE.to_owned(),
        target_rc: 0,
        rc: result.legacy_code(),
        status: 0,
        text: sentence,
    })
}

/// What is told of an entry of the history: nothing of a resource that was found not to
/// run where that was expected.
fn news(entry: NodeRef<'_>, path: &str) -> Option<News> {
    let (status, rc, key) = parse_transition_magic(entry.attr("transition-magic")?)?;
    let (.., target_rc, _) = parse_transition_key(key)?;
    let name = entry.attr("operation_key").or(entry.attr("id"))?;
    let (rsc, task, _) = parse_op_key(name)?;
    let text = match status {
        ExecStatus::Done if rc == target_rc && rc == ocf::NOT_RUNNING => return None,
        ExecStatus::Done if rc == target_rc => "OK".to_owned(),
        ExecStatus::Done => agent_status_text(rc).to_owned(),
        status => status.text().to_owned(),
    };
    let node = entry.attr("on_node").or_else(|| state_of(path));
    Some(News {
        node: node?.to_owned(),
        rsc: Some(rsc.to_owned()),
        task: task.to_string(),
        target_rc,
        rc,
        status: status.number(),
        text,
    })
}

/// The node's id in a path like `/cib/status/node_state[@id='1']/lrm`.
fn state_of(path: &str) -> Option<&str> {
    let (_, id) = path.split_once("node_state[@id='")?;
    id.split_once('\'').map(|(id, _)| id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_are_told_with_their_results() {
        let entry = |magic: &str| {
            let text = format!(
                "<lrm_rsc_op id='db_last_0' operation_key='db_start_0' \
                 transition-magic='{magic}'/>"
            );
            Document::parse(text.as_bytes()).expect("well-formed")
        };
        let path = "/cib/status/node_state[@id='7']/lrm[@id='7']";
        let told = |magic: &str| news(entry(magic).root(), path);
        let good = told("0:0;3:1:0:uuid").expect("news");
        assert_eq!((good.node.as_str(), good.rsc.as_deref()), ("7", Some("db")));
        assert_eq!((good.task.as_str(), good.text.as_str(), good.rc), ("start", "OK", 0));
        assert_eq!(told("0:7;3:1:7:uuid"), None, "it does not run, as expected");
        assert_eq!(told("0:1;3:1:0:uuid").expect("news").text, "error");
        assert_eq!(told("2:1;3:1:0:uuid").expect("news").text, "Timed Out");
        assert_eq!(told("nonsense"), None);
    }
    #[test]
    fn fencings_are_told_in_a_sentence() {
        let event = |result: &str| {
            let text = format!(
                "<notify subt='st_notify_fence' {result}><st_calldata><st_notify_fence \
                 st_target='n2' st_device_action='reboot' st_delegate='n1' st_clientname='admin.7' \
                 st_origin='n3' st_remote_op='a-b'/></st_calldata></notify>"
            );
            Document::parse(text.as_bytes()).expect("well-formed")
        };
        let good = fencing(event("rc-code='0' op-status='0'").root()).expect("news");
        assert_eq!((good.node.as_str(), good.task.as_str(), good.rc), ("n2", "st_notify_fence", 0));
        assert_eq!(good.text, "Operation reboot of n2 by n1 for admin.7@n3: OK (ref=a-b)");
        let bad = event("rc-code='1' op-status='10' exit-reason='no device'");
        let bad = fencing(bad.root()).expect("news");
        assert!(bad.text.contains(": No fence device (no device) (ref="), "{}", bad.text);
        assert_eq!(bad.rc, -19);
    }
}
