//! A daemon's own copy of the CIB, with an empty status section.
//!
//! The daemon's core passes its inputs to [`CibCopy::try_handle`] and drains
//! [`CibCopy::poll_output`]. The copy queries the whole CIB over a [`Session`] and then applies the
//! patchset of each diff notification. If a patchset does not apply, it queries the CIB again.
//!
//! ```text
//!   session ready ─▶ query ─▶ apply patchsets …
//!                      ▲         │ one does not apply
//!                      └─────────┘
//! ```
//!
//! While the CIB manager is unreachable, the last copy remains available, and [`Event::Outdated`]
//! marks it as possibly stale.
//!
//! Source: how `lib/cib` of Pacemaker 2.1.9 keeps the copies of its daemons.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

use cib::Operation;
use ha_xml::patchset::{self, ApplyChecks, PatchError};
use ha_xml::{Document, EditError, NodeRef};
use messaging::ipc::Codec;
use sansio::edge::{self, Conn, Level};
use sansio::{Mono, Now};

use super::session::{self, Call, Session};
use super::{DIFF_NOTIFY, Incoming};

/// A warning is logged only after each run of this many failed connection attempts, because the CIB
/// manager may still be starting.
const ATTEMPTS_PER_WARNING: u32 = 5;
/// The wait before a failed query is repeated.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// A change in the state of the copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// The copy was retrieved or patched.
    Changed {
        /// Whether anything below `<configuration>` may have changed.
        configuration: bool,
    },
    /// The copy may be outdated until the next [`Event::Changed`], because the CIB manager has
    /// exited or the whole CIB is being fetched again.
    Outdated,
}

/// An output, sorted by its recipient.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Routed<J> {
    /// For the driver.
    Output(edge::Output<J>),
    /// For the daemon's core.
    Event(Event),
}

/// A copy of the CIB's configuration that follows the local CIB manager.
#[derive(Clone, Debug)]
pub struct CibCopy {
    session: Session,
    document: Option<Document>,
    /// The call ID of the pending query. Patchsets are ignored until its reply arrives.
    pending_query: Option<i32>,
    /// When a failed query is repeated. Patchsets are ignored until then, too.
    retry_at: Option<Mono>,
    out: VecDeque<OwnOutput>,
}

/// An output of the copy itself, as opposed to one of its session.
#[derive(Clone, Debug)]
enum OwnOutput {
    Log(Level, String),
    Event(Event),
}

impl CibCopy {
    /// Creates an empty copy, which connects at [`CibCopy::start`]. `name` is the client name. The
    /// copy reserves [`session::CONN_ID_COUNT`] connection IDs, starting at `first_conn`.
    pub fn new(codec: Codec, name: &'static str, first_conn: u64) -> Self {
        Self {
            session: Session::new(codec, name, &[DIFF_NOTIFY], first_conn),
            document: None,
            pending_query: None,
            retry_at: None,
            out: VecDeque::new(),
        }
    }

    /// Connects to the CIB manager.
    pub fn start(&mut self) {
        self.session.start();
    }

    /// The copy, or `None` before the first [`Event::Changed`].
    pub fn document(&self) -> Option<&Document> {
        self.document.as_ref()
    }

    /// Whether the connection ID is in the reserved range.
    pub fn owns(&self, conn: Conn) -> bool {
        self.session.owns(conn)
    }

    /// Handles an input that concerns the connection to the CIB manager, and returns any other.
    pub fn try_handle<R>(&mut self, now: Now, input: edge::Input<R>) -> Option<edge::Input<R>> {
        self.session.try_handle(now, input)
    }

    /// When [`CibCopy::handle_timeout`] must be called next.
    pub fn poll_timeout(&self) -> Option<Mono> {
        self.session.poll_timeout().into_iter().chain(self.retry_at).min()
    }

    /// Retries the connection or the query if that is due.
    pub fn handle_timeout(&mut self, now: Now) {
        self.session.handle_timeout(now);
        if self.retry_at.is_some_and(|at| at <= now.mono) {
            self.fetch(now);
        }
    }

    /// Returns the next output. This also processes the session's queued events.
    pub fn poll_output<J>(&mut self, now: Now) -> Option<Routed<J>> {
        loop {
            if let Some(own) = self.out.pop_front() {
                return Some(match own {
                    OwnOutput::Log(level, text) => {
                        Routed::Output(edge::Output::Log { part: "cib", level, text })
                    }
                    OwnOutput::Event(event) => Routed::Event(event),
                });
            }
            match self.session.poll_output()?.route() {
                session::Routed::Output(output) => return Some(Routed::Output(output)),
                session::Routed::Event(event) => self.on_session_event(now, event),
            }
        }
    }

    fn on_session_event(&mut self, now: Now, event: session::Event) {
        match event {
            session::Event::Ready => self.fetch(now),
            session::Event::Notification(notification) => {
                self.on_notification(now, notification.root());
            }
            session::Event::Reply { call, rc, message } if self.pending_query == Some(call) => {
                self.pending_query = None;
                self.on_query_reply(now, rc, message.as_ref().map(Document::root));
            }
            session::Event::Reply { .. } => {}
            session::Event::Lost { why } => {
                (self.pending_query, self.retry_at) = (None, None);
                let text = format!("Lost connection to the CIB manager ({why}), reconnecting");
                self.log(Level::Error, text);
                self.out.push_back(OwnOutput::Event(Event::Outdated));
            }
            session::Event::Unreachable { attempts, why } => {
                if attempts.is_multiple_of(ATTEMPTS_PER_WARNING) {
                    let text = format!("Could not connect to the CIB manager (will retry): {why}");
                    self.log(Level::Warning, text);
                }
            }
        }
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(OwnOutput::Log(level, text));
    }

    fn report_change(&mut self, configuration: bool) {
        self.out.push_back(OwnOutput::Event(Event::Changed { configuration }));
    }

    fn fetch(&mut self, now: Now) {
        self.retry_at = None;
        if self.document.is_some() {
            self.out.push_back(OwnOutput::Event(Event::Outdated));
        }
        if self.pending_query.is_none() {
            self.pending_query = self.session.call(now, Call::local(Operation::Query));
        }
    }

    fn on_query_reply(&mut self, now: Now, rc: i32, reply: Option<NodeRef<'_>>) {
        let data = reply.and_then(|root| Incoming(root).output());
        match data.filter(|data| rc == 0 && data.is("cib")) {
            Some(cib) => {
                self.document = without_status(cib).ok();
                self.report_change(true);
            }
            None => {
                let text = format!("Could not retrieve the CIB (will retry) | rc={rc}");
                self.log(Level::Error, text);
                self.retry_at = Some(now.mono + RETRY_AFTER);
            }
        }
    }

    /// Applies a diff notification, or queries the CIB again if that is not possible.
    fn on_notification(&mut self, now: Now, root: NodeRef<'_>) {
        debug_assert!(self.pending_query.is_none() || self.retry_at.is_none());
        let notification = Incoming(root);
        if notification.reports_failure() || self.pending_query.is_some() || self.retry_at.is_some()
        {
            return;
        }
        let (Some(patch), Some(document)) = (notification.patchset(), &mut self.document) else {
            return self.fetch(now);
        };
        // A patchset that changes the status cannot be applied, because the copy has none.
        if paths(patch).any(|path| path.starts_with("/cib/status")) {
            if touches_configuration(patch) {
                self.fetch(now);
            }
            return;
        }
        // A document frees the text that edits have replaced only at a commit [XML-15].
        document.begin();
        // The copy has missed the status changes, which only `num_updates` counts.
        let source = patch.child("version").and_then(|version| version.child("source"));
        if let Some(count) = source.and_then(|source| source.attr("num_updates")) {
            let _ = document.set_attr(document.root().id(), "num_updates", count);
        }
        let check = ApplyChecks { version: true, digest: None };
        let result = patchset::apply(document, patch, check);
        document.commit();
        match result {
            Ok(()) => self.report_change(touches_configuration(patch)),
            Err(PatchError::TooOld { .. }) => {}
            Err(why) => {
                let text =
                    format!("Requesting the full CIB because a diff could not be applied: {why}");
                self.log(Level::Info, text);
                self.fetch(now);
            }
        }
    }
}

fn without_status(cib: NodeRef<'_>) -> Result<Document, EditError> {
    let mut copy = Document::new("cib")?;
    let root = copy.root().id();
    for attr in cib.attrs() {
        copy.set_attr(root, attr.name, attr.value)?;
    }
    for section in cib.elements() {
        match section.is("status") {
            true => copy.add_element(root, "status")?,
            false => copy.insert_copy(root, None, section)?,
        };
    }
    Ok(copy)
}

fn paths(patch: NodeRef<'_>) -> impl Iterator<Item = &str> {
    patch.elements().filter_map(|change| change.attr("path"))
}

/// Whether a patchset may change the configuration. Only format 2 has paths that can rule it out.
fn touches_configuration(patch: NodeRef<'_>) -> bool {
    if patch.attr("format") != Some("2") {
        return true;
    }
    patch.elements().filter(|change| change.is("change")).any(|change| {
        let path = change.attr("path").unwrap_or_default();
        let is_status = path.starts_with("/cib/status");
        let is_root_attrs = path == "/cib" && change.attr("operation") == Some("modify");
        !is_status && !is_root_attrs
    })
}
