//! The link to the scheduler. Only the DC connects.

use std::time::Duration;

use ha_xml::Document;
use ha_xml::delta::{self, Baseline};
use messaging::ipc::{Codec, Flags, IpcError};
use sansio::Mono;
use sansio::edge::{Channel, Level};

use super::ipc::{IpcLink, LinkInput, STARTUP_ATTEMPTS};
use crate::message::CrmMessage;
use crate::runtime::{LinkId, Runtime, Timer};

const RETRY: Duration = Duration::from_secs(1);
/// [CTRL-92] How long the scheduler may be absent before the DC offers its role to the other nodes.
const OVERDUE_AFTER: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) enum SchedulerEvent {
    Ready,
    Reply(Document),
    /// A pending request is lost. The link retries the connection.
    Disconnected,
}

#[derive(Debug)]
pub(crate) struct SchedulerLink {
    ipc: IpcLink,
    /// The input of the latest request on this connection.
    sent: Option<Baseline>,
    /// Whether the scheduler has replied that it keeps that input.
    is_kept: bool,
    absence: Absence,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Absence {
    None,
    Since(Mono),
    Reported,
}

impl SchedulerLink {
    pub(crate) fn new(codec: Codec) -> Self {
        Self {
            ipc: IpcLink::new(LinkId::Scheduler, "pengine", "the scheduler", codec),
            sent: None,
            is_kept: false,
            absence: Absence::None,
        }
    }

    pub(crate) fn connect(&mut self, rt: &mut Runtime) {
        self.ipc.connect(rt);
    }

    pub(crate) fn disconnect(&mut self, rt: &mut Runtime) {
        (self.sent, self.absence) = (None, Absence::None);
        rt.disarm(Timer::SchedulerRetry);
        self.ipc.close(rt, "this node is no longer the DC");
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.ipc.is_ready()
    }

    /// Whether the scheduler has been absent for too long. Returns true once for each absence.
    pub(crate) fn take_overdue(&mut self, now: Mono) -> bool {
        let is_overdue = matches!(self.absence, Absence::Since(at) if at + OVERDUE_AFTER <= now);
        if is_overdue {
            self.absence = Absence::Reported;
        }
        is_overdue
    }

    /// [SCHEDD-12] Sends a request with its input, or with a delta to the previous input.
    pub(crate) fn send(
        &mut self,
        rt: &mut Runtime,
        request: CrmMessage,
        input: Document,
    ) -> Result<(), IpcError> {
        let delta = self.sent.take().filter(|_| self.is_kept).and_then(|it| it.delta_to(&input));
        let request =
            request.with(delta::ELEMENT, "true").with_data(delta.as_ref().unwrap_or(&input).root());
        self.sent = Some(Baseline { tag: request.reference(), document: input });
        self.is_kept = false;
        self.ipc.try_send(rt, Flags::CLIENT_RESPONSE, &request.text()).map(drop)
    }

    pub(crate) fn handle(
        &mut self,
        rt: &mut Runtime,
        input: LinkInput<'_>,
    ) -> Option<SchedulerEvent> {
        match input {
            LinkInput::Connected => {
                (self.sent, self.absence) = (None, Absence::None);
                self.ipc.mark_ready();
                Some(SchedulerEvent::Ready)
            }
            // A response only acknowledges the request. The graph arrives as an event.
            LinkInput::Frame(frame) if frame.channel == Channel::Response => {
                self.ipc.detect_multipart(frame);
                None
            }
            LinkInput::Frame(frame) => {
                let reply = self.ipc.receive(rt, frame)?;
                self.is_kept = reply.root().attr(delta::ELEMENT).is_some()
                    && reply.root().attr("reference") == self.sent.as_ref().map(|it| &*it.tag);
                Some(SchedulerEvent::Reply(reply))
            }
            LinkInput::Closed(reason) => self.on_closed(rt, reason),
        }
    }

    fn on_closed(&mut self, rt: &mut Runtime, reason: &str) -> Option<SchedulerEvent> {
        if self.ipc.mark_closed(rt) {
            let text =
                format!("Lost connection to the scheduler (will attempt to reconnect): {reason}");
            rt.log(Level::Critical, text);
        } else if self.ipc.attempts() >= STARTUP_ATTEMPTS {
            let text =
                format!("Could not connect to the scheduler {STARTUP_ATTEMPTS} times: {reason}");
            rt.fail(Level::Error, text);
            return None;
        }
        if self.absence == Absence::None {
            self.absence = Absence::Since(rt.now().mono);
        }
        rt.arm(Timer::SchedulerRetry, RETRY);
        Some(SchedulerEvent::Disconnected)
    }
}
