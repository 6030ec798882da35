//! The link to the scheduler. Only the DC connects.

use std::time::Duration;

use ha_xml::Document;
use messaging::ipc::{Codec, Flags, IpcError};
use sansio::edge::{Channel, Level};

use super::ipc::{IpcLink, LinkInput};
use crate::message::CrmMessage;
use crate::runtime::{LinkId, Runtime, Timer};

const ATTEMPTS: u32 = 30;
const RETRY: Duration = Duration::from_secs(1);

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
}

impl SchedulerLink {
    pub(crate) fn new(codec: Codec) -> Self {
        Self { ipc: IpcLink::new(LinkId::Scheduler, "pengine", "the scheduler", codec) }
    }

    pub(crate) fn connect(&mut self, rt: &mut Runtime) {
        self.ipc.connect(rt);
    }

    pub(crate) fn disconnect(&mut self, rt: &mut Runtime) {
        rt.disarm(Timer::SchedulerRetry);
        self.ipc.close(rt, "this node is no longer the DC");
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.ipc.is_ready()
    }

    pub(crate) fn send(&mut self, rt: &mut Runtime, request: &CrmMessage) -> Result<(), IpcError> {
        self.ipc.try_send(rt, Flags::CLIENT_RESPONSE, &request.text()).map(drop)
    }

    pub(crate) fn handle(
        &mut self,
        rt: &mut Runtime,
        input: LinkInput<'_>,
    ) -> Option<SchedulerEvent> {
        match input {
            LinkInput::Connected => {
                self.ipc.mark_ready();
                Some(SchedulerEvent::Ready)
            }
            // A response only acknowledges the request. The graph arrives as an event.
            LinkInput::Frame(frame) if frame.channel == Channel::Response => {
                self.ipc.detect_multipart(frame);
                None
            }
            LinkInput::Frame(frame) => self.ipc.receive(rt, frame).map(SchedulerEvent::Reply),
            LinkInput::Closed(reason) => self.on_closed(rt, reason),
        }
    }

    fn on_closed(&mut self, rt: &mut Runtime, reason: &str) -> Option<SchedulerEvent> {
        if self.ipc.mark_closed(rt) {
            let text =
                format!("Lost connection to the scheduler (will attempt to reconnect): {reason}");
            rt.log(Level::Critical, text);
        } else if self.ipc.attempts() >= ATTEMPTS {
            let text = format!("Could not connect to the scheduler {ATTEMPTS} times: {reason}");
            rt.fail(Level::Error, text);
            return None;
        }
        rt.arm(Timer::SchedulerRetry, RETRY);
        Some(SchedulerEvent::Disconnected)
    }
}
