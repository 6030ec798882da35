//! The link to the attribute manager. It connects on demand and queues updates until then.

use std::collections::VecDeque;
use std::time::Duration;

use messaging::ipc::{Codec, Flags, STARTUP_TIMEOUT_S};
use pcmk_proto::attrd::{self, FailureFilter, INSTANCE_ATTRIBUTES, Request, SERVICE, Sender};
use pcmk_types::Task;
use sansio::Mono;
use sansio::edge::{Channel, Frame, Level};

use super::ipc::{IpcLink, LinkInput};
use crate::runtime::{LinkId, Runtime, Timer};

const RETRY: Duration = Duration::from_secs(1);
const QUEUE_MAX: usize = 10_000;

#[derive(Debug)]
pub(crate) enum AttrdEvent {
    /// All attempts to connect have failed, so shutdown requests and failures are not recorded.
    Unreachable { reason: String },
    /// The answer to [`AttrdLink::query`].
    Value { attribute: Attribute, value: Option<String> },
}

/// An attribute of one node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Attribute {
    pub(crate) node: String,
    pub(crate) name: String,
}

#[derive(Debug)]
struct Update {
    text: String,
    /// Whether the update is being resent after a lost connection. That is done only once, in case
    /// the update is what makes the daemon exit.
    is_repeat: bool,
    /// The attribute that the request asks for, if it is a query.
    queried: Option<Attribute>,
}

#[derive(Debug)]
pub(crate) struct AttrdLink {
    ipc: IpcLink,
    /// Since when updates have been waiting for a connection. Each update causes an attempt to
    /// connect, so the number of attempts does not measure this time.
    waiting_since: Option<Mono>,
    queued: VecDeque<Update>,
    /// Updates that are sent but not acknowledged, with their request numbers, oldest first.
    in_flight: VecDeque<(i32, Update)>,
}

impl AttrdLink {
    pub(crate) fn new(codec: Codec) -> Self {
        let ipc = IpcLink::new(LinkId::Attrd, SERVICE, "the attribute manager", codec);
        Self { ipc, waiting_since: None, queued: VecDeque::new(), in_flight: VecDeque::new() }
    }

    pub(crate) fn connect(&mut self, rt: &mut Runtime) {
        self.ipc.connect(rt);
    }

    /// Sets a transient attribute of a cluster node, or deletes it if `value` is `None`.
    pub(crate) fn set(&mut self, rt: &mut Runtime, node: &str, name: &str, value: Option<&str>) {
        self.set_on(rt, node, false, name, value);
    }

    /// Like [`AttrdLink::set`], for a node that may be a remote node.
    pub(crate) fn set_on(
        &mut self,
        rt: &mut Runtime,
        node: &str,
        is_remote: bool,
        name: &str,
        value: Option<&str>,
    ) {
        let (node, set_type) = (Some(node), Some(INSTANCE_ATTRIBUTES));
        let update =
            attrd::Update { node, is_remote, name, value, set_type, ..attrd::Update::default() };
        self.request(rt, Request::Update(update));
    }

    /// Asks for an attribute's value. The answer may not include the latest updates.
    pub(crate) fn query(&mut self, rt: &mut Runtime, attribute: Attribute) {
        let request = Request::Query { name: &attribute.name, node: Some(&attribute.node) };
        let text = request.to_xml(Sender::Controller);
        self.send(rt, Update { text, is_repeat: false, queried: Some(attribute) });
    }

    /// Makes all attribute managers forget a remote node and its attributes.
    pub(crate) fn purge(&mut self, rt: &mut Runtime, node: &str) {
        self.request(rt, Request::RemoveNode { node, is_id: false });
    }

    /// Sets a node's `shutdown` attribute, which makes the scheduler stop its resources.
    pub(crate) fn request_shutdown(&mut self, rt: &mut Runtime, node: &str) {
        let time = rt.epoch_s().to_string();
        self.set(rt, node, "shutdown", Some(&time));
    }

    /// Clears the failures of a resource on a node: all, or those of one action and interval.
    pub(crate) fn clear_failures(
        &mut self,
        rt: &mut Runtime,
        node: &str,
        resource: &str,
        action: Option<(&Task, u32)>,
        is_remote: bool,
    ) {
        let interval = action.filter(|(_, ms)| *ms > 0).map(|(_, ms)| format!("{ms}ms"));
        let failures = FailureFilter {
            node: Some(node),
            is_remote,
            rsc: Some(resource),
            operation: action.map(|(task, _)| task.as_str()),
            interval: interval.as_deref(),
        };
        self.request(rt, Request::ClearFailures(failures));
    }

    pub(crate) fn handle(&mut self, rt: &mut Runtime, input: LinkInput<'_>) -> Option<AttrdEvent> {
        match input {
            LinkInput::Connected => {
                self.ipc.mark_ready();
                self.waiting_since = None;
                for update in std::mem::take(&mut self.queued) {
                    self.send(rt, update);
                }
            }
            LinkInput::Frame(frame) => return self.on_response(rt, frame),
            LinkInput::Closed(reason) => return self.on_closed(rt, reason),
        }
        None
    }

    /// Removes an acknowledged update and all earlier ones, because the daemon handles them in
    /// order.
    fn on_response(&mut self, rt: &mut Runtime, frame: &Frame) -> Option<AttrdEvent> {
        let index = self.in_flight.iter().position(|(id, _)| *id == frame.id);
        let index = index.filter(|_| frame.channel == Channel::Response)?;
        let attribute = self.in_flight.drain(..=index).next_back()?.1.queried?;
        let reply = self.ipc.receive(rt, frame)?;
        // The daemon acknowledges a query that it cannot answer.
        let reply = Some(reply.root()).filter(|root| !root.is("ack"))?;
        let value = attrd::values(reply).first().and_then(|it| it.value).map(str::to_owned);
        Some(AttrdEvent::Value { attribute, value })
    }

    fn on_closed(&mut self, rt: &mut Runtime, reason: &str) -> Option<AttrdEvent> {
        self.ipc.mark_closed(rt);
        // [CTRL-50] Nothing else would repeat a lost shutdown request or fail count.
        let lost = self.in_flight.drain(..).filter(|(_, update)| !update.is_repeat);
        self.queued.extend(lost.map(|(_, update)| Update { is_repeat: true, ..update }));
        if self.queued.is_empty() {
            return None;
        }
        let now = rt.now().mono;
        let waited = now.since(*self.waiting_since.get_or_insert(now));
        if waited.as_secs() >= u64::from(STARTUP_TIMEOUT_S) {
            return Some(AttrdEvent::Unreachable { reason: reason.to_owned() });
        }
        rt.arm(Timer::AttrdRetry, RETRY);
        None
    }

    fn request(&mut self, rt: &mut Runtime, request: Request<'_>) {
        let text = request.to_xml(Sender::Controller);
        self.send(rt, Update { text, is_repeat: false, queried: None });
    }

    fn send(&mut self, rt: &mut Runtime, update: Update) {
        if !self.ipc.is_ready() {
            return self.enqueue(rt, update);
        }
        match self.ipc.try_send(rt, Flags::CLIENT_RESPONSE, &update.text) {
            Ok(id) if self.in_flight.len() < QUEUE_MAX => self.in_flight.push_back((id, update)),
            Ok(_) => {}
            Err(error) => {
                let text = format!("Could not send an update to the attribute manager: {error}");
                rt.log(Level::Error, text);
            }
        }
    }

    fn enqueue(&mut self, rt: &mut Runtime, update: Update) {
        if self.queued.len() >= QUEUE_MAX {
            let text = format!(
                "Dropping a node attribute update: the limit of {QUEUE_MAX} updates queued for \
                 the attribute manager is reached"
            );
            return rt.log(Level::Error, text);
        }
        self.queued.push_back(update);
        self.connect(rt);
    }
}
