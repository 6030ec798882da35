//! The link to the fencer. It reconnects for as long as the controller runs.

use std::time::Duration;

use messaging::ipc::{Codec, Flags};
pub(crate) use pcmk_proto::fencer::FenceResult;
use pcmk_proto::fencer::{
    Command, EventKind, Fencing, Incoming, NOTIFY_DISCONNECT, NOTIFY_FENCE, NOTIFY_HISTORY_SYNCED,
    Request, SERVICE, Sender, WatchdogReport, options, registration, subscription,
};
use sansio::edge::{Channel, Frame, Level};

use super::ipc::{IpcLink, LinkInput, Stage};
use crate::fsm::Fsm;
use crate::runtime::{LinkId, Runtime, Timer};

/// The name under which the controller registers. The fencer appends the process ID.
pub(crate) const CLIENT_NAME: &str = "pacemaker-controld";

const RETRY: Duration = Duration::from_secs(1);
/// How long a newly started fencer has to synchronize its history by itself.
const HISTORY_SYNC_DELAY: Duration = Duration::from_secs(30);
const QUERY_TIMEOUT_S: i64 = 5;

#[derive(Debug)]
pub(crate) enum FencerEvent {
    Ready,
    /// The attempt with this number failed.
    ConnectFailed {
        attempts: u32,
        reason: String,
    },
    /// An established connection was lost, and with it the results of pending calls.
    Lost,
    /// The fencer has calculated how long a call may take.
    Timeout {
        call: i32,
        timeout: Duration,
    },
    Reply {
        /// How long ago the operation began, or the one that it was merged with.
        age: Option<Duration>,
        call: i32,
        result: FenceResult,
        output: Option<String>,
    },
    Notification(FenceNotification),
    /// A fencing waits for the watchdog of this remote node.
    Disconnect(String),
}

/// A request to fence or unfence a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FenceRequest<'a> {
    pub(crate) target: &'a str,
    pub(crate) action: &'a str,
    pub(crate) timeout_s: u64,
    pub(crate) delay_s: i64,
    pub(crate) allows_self_fencing: bool,
}

/// A completed fencing operation, whichever client requested it.
#[derive(Debug)]
pub(crate) struct FenceNotification {
    pub(crate) target: String,
    pub(crate) action: String,
    /// The node that ran the fence agent.
    pub(crate) executioner: String,
    pub(crate) client: String,
    /// The client's node.
    pub(crate) origin: String,
    pub(crate) id: String,
    /// How long ago the operation began. Other versions do not report it.
    pub(crate) age: Option<Duration>,
    pub(crate) result: FenceResult,
}

impl FenceNotification {
    pub(crate) const NAME: &str = NOTIFY_FENCE;

    fn read(message: Incoming<'_>) -> Option<Self> {
        let event = message.fence_event()?;
        Some(Self {
            target: event.target.unwrap_or_default().to_owned(),
            action: event.action.unwrap_or("reboot").to_owned(),
            executioner: event.executioner.unwrap_or("the cluster").to_owned(),
            client: event.client.unwrap_or("a client").to_owned(),
            origin: event.origin.unwrap_or("?").to_owned(),
            id: event.id.unwrap_or_default().to_owned(),
            age: event.age_ms.map(Duration::from_millis),
            result: message.result(),
        })
    }
}

#[derive(Debug)]
pub(crate) struct FencerLink {
    ipc: IpcLink,
    last_call: i32,
}

impl FencerLink {
    pub(crate) fn new(codec: Codec) -> Self {
        Self { ipc: IpcLink::new(LinkId::Fencer, SERVICE, "the fencer", codec), last_call: 0 }
    }

    pub(crate) fn connect(&mut self, rt: &mut Runtime, fsm: &Fsm) {
        if !rt.has_exited() && !fsm.is_stopping() {
            self.ipc.connect(rt);
        }
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.ipc.is_ready()
    }

    /// Requests a fencing or unfencing. Returns the call ID of the reply.
    pub(crate) fn fence(&mut self, rt: &mut Runtime, request: FenceRequest<'_>) -> i32 {
        let FenceRequest { target, action, timeout_s, delay_s, allows_self_fencing } = request;
        let command = Command::Fence(Fencing { target, action, tolerance_s: 0, delay_s });
        let options = if allows_self_fencing { options::SELF_FENCING } else { 0 };
        let timeout_s = i64::try_from(timeout_s).unwrap_or(i64::MAX);
        self.call(rt, Request { command, options, timeout_s })
    }

    /// Asks which nodes use watchdog fencing. Returns the call ID of the reply.
    pub(crate) fn list_watchdog_nodes(&mut self, rt: &mut Runtime) -> i32 {
        let command = Command::Execute { device: "watchdog", action: "list" };
        self.call(rt, Request { command, options: 0, timeout_s: QUERY_TIMEOUT_S })
    }

    /// Reports which nodes have a working watchdog. The reply is ignored.
    pub(crate) fn report_watchdogs(&mut self, rt: &mut Runtime, report: &WatchdogReport) {
        let command = Command::ReportWatchdogs(report);
        self.call(rt, Request { command, options: 0, timeout_s: QUERY_TIMEOUT_S });
    }

    /// Makes all fencers exchange their history.
    pub(crate) fn sync_history(&mut self, rt: &mut Runtime) {
        if self.is_ready() {
            let (command, options) = (Command::History(None), options::SYNC | options::BROADCAST);
            self.call(rt, Request { command, options, timeout_s: QUERY_TIMEOUT_S });
        }
    }

    pub(crate) fn handle(
        &mut self,
        rt: &mut Runtime,
        fsm: &Fsm,
        input: LinkInput<'_>,
    ) -> Option<FencerEvent> {
        match input {
            LinkInput::Connected => {
                self.ipc.mark_registering();
                self.ipc.send(rt, Flags::CLIENT_RESPONSE, &registration(CLIENT_NAME));
                None
            }
            LinkInput::Frame(frame) => self.on_frame(rt, frame),
            LinkInput::Closed(reason) => self.on_closed(rt, fsm, reason),
        }
    }

    fn on_frame(&mut self, rt: &mut Runtime, frame: &Frame) -> Option<FencerEvent> {
        let message = self.ipc.receive(rt, frame)?;
        let incoming = Incoming(message.root());
        if frame.channel == Channel::Response {
            return (self.ipc.stage() == Stage::Registering).then(|| self.on_registered(rt));
        }
        match incoming.kind()? {
            EventKind::Notification(NOTIFY_FENCE) => {
                FenceNotification::read(incoming).map(FencerEvent::Notification)
            }
            EventKind::Notification(NOTIFY_DISCONNECT) => {
                incoming.target().map(|node| FencerEvent::Disconnect(node.to_owned()))
            }
            EventKind::Notification(NOTIFY_HISTORY_SYNCED) => {
                rt.disarm(Timer::FenceHistory);
                None
            }
            EventKind::Timeout => {
                let timeout = Duration::from_secs(incoming.timeout_s()?);
                Some(FencerEvent::Timeout { call: incoming.call_id()?, timeout })
            }
            EventKind::Reply => {
                let (result, output) =
                    (incoming.result(), incoming.agent_output().map(str::to_owned));
                let age =
                    incoming.fence_event().and_then(|it| it.age_ms).map(Duration::from_millis);
                Some(FencerEvent::Reply { call: incoming.call_id()?, result, output, age })
            }
            EventKind::Notification(_) => None,
        }
    }

    fn on_registered(&mut self, rt: &mut Runtime) -> FencerEvent {
        self.ipc.mark_ready();
        for kind in [NOTIFY_FENCE, NOTIFY_HISTORY_SYNCED, NOTIFY_DISCONNECT] {
            self.ipc.send(rt, Flags::CLIENT_RESPONSE, &subscription(Sender::Controller, kind));
        }
        rt.log(Level::Notice, "Fencer successfully connected");
        rt.arm(Timer::FenceHistory, HISTORY_SYNC_DELAY);
        FencerEvent::Ready
    }

    fn on_closed(&mut self, rt: &mut Runtime, fsm: &Fsm, reason: &str) -> Option<FencerEvent> {
        let was_ready = self.ipc.mark_closed(rt);
        if fsm.is_stopping() {
            return None;
        }
        rt.arm(Timer::FencerRetry, RETRY);
        if !was_ready {
            let (attempts, reason) = (self.ipc.attempts(), reason.to_owned());
            return Some(FencerEvent::ConnectFailed { attempts, reason });
        }
        let text = format!("Lost fencer connection (will attempt to reconnect): {reason}");
        rt.log(Level::Error, text);
        Some(FencerEvent::Lost)
    }

    /// Sends a request and returns its call ID.
    fn call(&mut self, rt: &mut Runtime, request: Request<'_>) -> i32 {
        self.last_call = messaging::counter::next(self.last_call);
        let is_sync = request.options & options::SYNC != 0;
        let flags = if is_sync { Flags::CLIENT_RESPONSE } else { Flags::NONE };
        self.ipc.send(rt, flags, &request.to_xml(Sender::Controller, self.last_call));
        self.last_call
    }
}
