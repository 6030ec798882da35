//! A daemon's own copy of the CIB, with an empty status section.
//!
//! Owned by the daemon's core, which hands it what comes in ([`CibCopy::take`]) and
//! drains what it wants done ([`CibCopy::poll_output`]). Over a [`Session`]
//! it fetches the whole document and applies each patch that it is told of; one that
//! does not fit makes it fetch the whole again.
//!
//! ```text
//!   the session is ready ─▶ query ─▶ patches …
//!                             ▲         │ does not fit
//!                             └─────────┘
//! ```
//!
//! The CIB manager may go away and come back: the last copy stays meanwhile, and
//! [`Event::Outdated`] says so.
//!
//! Source: how `lib/cib` of Pacemaker 2.1.9 keeps the copies of its daemons.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

use cib::Operation;
use ha_xml::patchset::{self, Check, PatchError};
use ha_xml::{Document, EditError, NodeRef};
use messaging::ipc::Codec;
use sansio::edge::{self, Conn, Level};
use sansio::{Mono, Now};

use super::session::{self, Call, Session};
use super::{DIFF_NOTIFY, Incoming};

/// So many tries to connect are made in silence: the CIB manager may be starting, too.
const PATIENCE: u32 = 5;
/// The wait before a failed query is repeated.
const RETRY_AFTER: Duration = Duration::from_secs(5);

/// What happens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// There is a copy, or another one.
    Changed {
        /// Whether anything below `<configuration>` may have changed.
        configuration: bool,
    },
    /// The copy may be outdated until the next [`Event::Changed`], because the CIB manager has
    /// exited or the whole CIB is being fetched again.
    Outdated,
}

/// An output in the owner's hands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Routed<J> {
    /// To be handed on as it is.
    Output(edge::Output<J>),
    /// To be handled.
    Event(Event),
}

/// The copy. See the module's header.
#[derive(Clone, Debug)]
pub struct CibCopy {
    session: Session,
    document: Option<Document>,
    /// The call that fetches the whole: patches are of no use until it is there.
    fetching: Option<i32>,
    /// Set while the last query has failed. Patches are of no use then either.
    retry_at: Option<Mono>,
    out: VecDeque<Said>,
}

/// What the copy itself says.
#[derive(Clone, Debug)]
enum Said {
    Log(Level, String),
    Event(Event),
}

impl CibCopy {
    /// Nothing is said until [`CibCopy::start`]. `name` is the client's; it uses
    /// [`session::CONNS`] numbers of connections from `first_conn` on.
    pub fn new(codec: Codec, name: &'static str, first_conn: u64) -> Self {
        Self {
            session: Session::new(codec, name, &[DIFF_NOTIFY], first_conn),
            document: None,
            fetching: None,
            retry_at: None,
            out: VecDeque::new(),
        }
    }

    /// Begins the conversation.
    pub fn start(&mut self) {
        self.session.start();
    }

    /// The CIB as it is known; nothing before the first [`Event::Changed`].
    pub fn document(&self) -> Option<&Document> {
        self.document.as_ref()
    }

    /// Whether a connection is one of ours.
    pub fn owns(&self, conn: Conn) -> bool {
        self.session.owns(conn)
    }

    /// Handles an input if it concerns one of our connections, else gives it back.
    pub fn take<R>(&mut self, now: Now, input: edge::Input<R>) -> Option<edge::Input<R>> {
        self.session.take(now, input)
    }

    /// When [`CibCopy::handle_timeout`] wants to be called.
    pub fn poll_timeout(&self) -> Option<Mono> {
        self.session.poll_timeout().into_iter().chain(self.retry_at).min()
    }

    /// Tries to connect or query again, if it is time to.
    pub fn handle_timeout(&mut self, now: Now) {
        self.session.handle_timeout(now);
        if self.retry_at.is_some_and(|at| at <= now.mono) {
            self.fetch(now);
        }
    }

    /// The next thing to do, or to know.
    pub fn poll_output<J>(&mut self, now: Now) -> Option<Routed<J>> {
        loop {
            if let Some(said) = self.out.pop_front() {
                return Some(match said {
                    Said::Log(level, text) => {
                        Routed::Output(edge::Output::Log { part: "cib", level, text })
                    }
                    Said::Event(event) => Routed::Event(event),
                });
            }
            match self.session.poll_output()?.route() {
                session::Routed::Output(output) => return Some(Routed::Output(output)),
                session::Routed::Event(event) => self.event(now, event),
            }
        }
    }

    fn event(&mut self, now: Now, event: session::Event) {
        match event {
            session::Event::Ready => self.fetch(now),
            session::Event::Notice(notice) => self.notified(now, notice.root()),
            session::Event::Answer { call, rc, message } if self.fetching == Some(call) => {
                self.fetching = None;
                self.fetched(now, rc, message.as_ref().map(Document::root));
            }
            session::Event::Answer { .. } => {}
            session::Event::Lost { why } => {
                (self.fetching, self.retry_at) = (None, None);
                let text = format!("Lost connection to the CIB manager ({why}), reconnecting");
                self.log(Level::Error, text);
                self.out.push_back(Said::Event(Event::Outdated));
            }
            session::Event::Unreachable { attempts, why } => {
                if attempts.is_multiple_of(PATIENCE) {
                    let text = format!("Could not connect to the CIB manager (will retry): {why}");
                    self.log(Level::Warning, text);
                }
            }
        }
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Said::Log(level, text));
    }

    fn changed(&mut self, configuration: bool) {
        self.out.push_back(Said::Event(Event::Changed { configuration }));
    }

    fn fetch(&mut self, now: Now) {
        self.retry_at = None;
        if self.document.is_some() {
            self.out.push_back(Said::Event(Event::Outdated));
        }
        if self.fetching.is_none() {
            self.fetching = self.session.call(now, Call::local(Operation::Query));
        }
    }

    fn fetched(&mut self, now: Now, rc: i32, answer: Option<NodeRef<'_>>) {
        let data = answer.and_then(|root| Incoming(root).output());
        match data.filter(|data| rc == 0 && data.is("cib")) {
            Some(cib) => {
                self.document = without_status(cib).ok();
                self.changed(true);
            }
            None => {
                let text = format!("Could not retrieve the CIB (will retry) | rc={rc}");
                self.log(Level::Error, text);
                self.retry_at = Some(now.mono + RETRY_AFTER);
            }
        }
    }

    /// A change that failed changes nothing; one that does not fit makes the copy useless.
    fn notified(&mut self, now: Now, root: NodeRef<'_>) {
        let notification = Incoming(root);
        if notification.reports_failure() || self.fetching.is_some() || self.retry_at.is_some() {
            return;
        }
        let (Some(patch), Some(document)) = (notification.patchset(), &mut self.document) else {
            return self.fetch(now);
        };
        if paths(patch).any(|path| path.starts_with("/cib/status")) {
            if touches_configuration(patch) {
                self.fetch(now);
            }
            return;
        }
        // The copy has missed the status changes, which only `num_updates` counts.
        let source = patch.child("version").and_then(|version| version.child("source"));
        if let Some(count) = source.and_then(|source| source.attr("num_updates")) {
            let _ = document.set_attr(document.root().id(), "num_updates", count);
        }
        let check = Check { version: true, digest: None };
        match patchset::apply(document, patch, check) {
            Ok(()) => self.changed(touches_configuration(patch)),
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

/// Whether a patchset may change the configuration: of format 2 its paths say so.
fn touches_configuration(patch: NodeRef<'_>) -> bool {
    if patch.attr("format") != Some("2") {
        return true;
    }
    patch.elements().filter(|change| change.is("change")).any(|change| {
        let path = change.attr("path").unwrap_or_default();
        let is_status = path.starts_with("/cib/status");
        let is_head = path == "/cib" && change.attr("operation") == Some("modify");
        !is_status && !is_head
    })
}
