//! Wraps a daemon, and reports its child processes, its exit and its fencing messages to the
//! driver.

use std::cell::RefCell;
use std::rc::Rc;

use ha_xml::Document;
use pcmk_proto::fencer::{Incoming, NOTIFY_FENCE};
use sansio::edge::{Channel, Child, Frame, Input, Output, Spawn};
use sansio::observe::Node;
use sansio::{NoJob, Now};

use super::stack::{FENCER, Shared};
use super::upstream_peer;
use crate::stacks::whole::dc_reporter::REFUSAL;
use crate::stacks::whole::{CONTROLLER, codec};
use crate::{Machine, MachineWrapper};

/// One incarnation of a daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Process {
    pub node: Node,
    pub daemon: &'static str,
    pub epoch: u64,
}

pub(super) enum Tapped {
    Started,
    /// The process is gone. It has an exit status unless it was killed.
    Exited(Option<u8>),
    Spawn(Box<Spawn>),
    Kill(Child),
    /// The daemon resets its node.
    Panic,
    /// The DC's guard has refused an action, with this log line.
    Refusal(String),
    /// The change of a transient attribute has aborted a running transition.
    AttributeAbort,
    ControllerState(&'static str),
    /// A client asked the fencer to fence the node with this name.
    FencingRequested(String),
    /// The fencer notified a client of the result of an operation.
    FencingReported {
        target: String,
        operation: String,
        is_ok: bool,
    },
}

pub(super) struct Tap {
    inner: Box<dyn Machine>,
    process: Process,
    is_upstream: bool,
    state: &'static str,
    exit_status: Option<u8>,
    shared: Rc<RefCell<Shared>>,
}

impl Tap {
    pub(super) fn new(
        inner: Box<dyn Machine>,
        process: Process,
        is_upstream: bool,
        shared: &Rc<RefCell<Shared>>,
    ) -> Self {
        let shared = Rc::clone(shared);
        let tap = Self { inner, process, is_upstream, state: "", exit_status: None, shared };
        tap.report(Some(Tapped::Started));
        tap
    }

    fn report(&self, event: Option<Tapped>) {
        self.shared.borrow_mut().events.extend(event.map(|event| (self.process, event)));
    }
}

impl Drop for Tap {
    fn drop(&mut self) {
        self.report(Some(Tapped::Exited(self.exit_status)));
    }
}

impl MachineWrapper for Tap {
    type Inner = dyn Machine;

    fn inner(&self) -> &Self::Inner {
        &*self.inner
    }

    fn inner_mut(&mut self) -> &mut Self::Inner {
        &mut *self.inner
    }

    fn before_input(&mut self, _: Now, input: Option<&Input<NoJob>>) {
        if let Some(Input::Frame { frame, .. }) = input
            && frame.channel == Channel::Request
            && self.process.daemon == FENCER
        {
            self.report(fencing_request(frame));
        }
    }

    fn next_output(&mut self) -> Option<Output<&'static str>> {
        if self.process.daemon == CONTROLLER && self.state != self.inner.state() {
            self.state = self.inner.state();
            self.report(Some(Tapped::ControllerState(self.state)));
        }
        loop {
            let event = match self.inner.poll_output()? {
                Output::Spawn(spawn) => Tapped::Spawn(Box::new(spawn)),
                Output::Kill(child) => Tapped::Kill(child),
                Output::Log { text, .. } if text.starts_with(REFUSAL) => Tapped::Refusal(text),
                Output::Log { level, text, part }
                    if text.ends_with("Transient attribute change | complete=false") =>
                {
                    self.report(Some(Tapped::AttributeAbort));
                    return Some(Output::Log { level, text, part });
                }
                Output::Reset(_) => Tapped::Panic,
                Output::Exit { code } => {
                    self.exit_status = Some(code);
                    return Some(Output::Exit { code });
                }
                Output::Frame { conn, mut frame } => {
                    if self.is_upstream {
                        upstream_peer::remove_extensions(&mut frame.body);
                    } else if frame.channel == Channel::Event && self.process.daemon == FENCER {
                        self.report(fencing_result(&frame));
                    }
                    return Some(Output::Frame { conn, frame });
                }
                other => return Some(other),
            };
            self.report(Some(event));
        }
    }
}

fn message_with(frame: &Frame, word: &str) -> Option<Document> {
    let text = String::from_utf8(codec().read(frame).ok()?.text).ok()?;
    text.contains(word).then(|| Document::parse(text.as_bytes()).ok())?
}

fn fencing_request(frame: &Frame) -> Option<Tapped> {
    let message = message_with(frame, "\"st_fence\"")?;
    let data = message.root().descendants().find(|it| it.attr("st_target").is_some())?;
    let target = data.attr("st_target").filter(|_| data.attr("st_device_action") != Some("on"))?;
    Some(Tapped::FencingRequested(target.to_owned()))
}

fn fencing_result(frame: &Frame) -> Option<Tapped> {
    let message = message_with(frame, NOTIFY_FENCE)?;
    let notification = Incoming(message.root());
    let event = notification.fence_event().filter(|event| event.action != Some("on"))?;
    let (target, operation) = (event.target?.to_owned(), event.id?.to_owned());
    Some(Tapped::FencingReported { target, operation, is_ok: notification.result().is_ok() })
}
