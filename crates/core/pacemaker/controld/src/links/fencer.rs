//! The link to the fencer. It reconnects for as long as the controller runs.

mod result;

use std::time::Duration;

use crm_ipc::{Codec, Flags};
use ha_xml::{Document, Form, NodeRef};
use sansio::edge::{Channel, Frame, Level};

pub(crate) use self::result::{FenceNotification, FenceResult};
use super::ipc::{IpcLink, LinkInput, Stage};
use crate::fsm::Fsm;
use crate::runtime::{LinkId, Runtime, Timer};
use crate::xml::{add, element, number, set_root};

/// The name under which the controller registers. The fencer appends the process ID.
pub(crate) const CLIENT_NAME: &str = "pacemaker-controld";

const SERVICE: &str = "stonith-ng";
const RETRY: Duration = Duration::from_secs(1);
/// How long a newly started fencer has to synchronize its history by itself.
const HISTORY_SYNC_DELAY: Duration = Duration::from_secs(30);
const QUERY_TIMEOUT_S: u64 = 5;
/// Call option: the target may execute its own fencing.
const ALLOW_SELF_FENCING: u32 = 1 << 1;
const SYNC_CALL: u32 = 1 << 12;
const BROADCAST: u32 = 1 << 20;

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
        call: i32,
        result: FenceResult,
        output: Option<String>,
    },
    Notification(FenceNotification),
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

    /// Returns the call ID of the reply.
    pub(crate) fn fence(&mut self, rt: &mut Runtime, request: FenceRequest<'_>) -> i32 {
        let (timeout, delay) = (request.timeout_s.to_string(), request.delay_s.to_string());
        let options = if request.allows_self_fencing { ALLOW_SELF_FENCING } else { 0 };
        let mut command = self.command("st_fence", options, request.timeout_s);
        // The fencer reads the delay from the command, not from its data.
        set_root(&mut command, "st_delay", &delay);
        let data = [
            ("st_target", request.target),
            ("st_device_action", request.action),
            ("st_timeout", &timeout),
            ("st_tolerance", "0"),
            ("st_delay", &delay),
        ];
        add_data(&mut command, "stonith_api_fence", &data);
        self.send(rt, Flags::NONE, &command);
        self.last_call
    }

    /// Asks which nodes use watchdog fencing. Returns the call ID of the reply.
    pub(crate) fn list_watchdog_nodes(&mut self, rt: &mut Runtime) -> i32 {
        let mut command = self.command("st_execute", 0, QUERY_TIMEOUT_S);
        let data = [("st_device_id", "watchdog"), ("st_device_action", "list")];
        add_data(&mut command, "st_device_id", &data);
        self.send(rt, Flags::NONE, &command);
        self.last_call
    }

    /// Makes all fencers exchange their history.
    pub(crate) fn sync_history(&mut self, rt: &mut Runtime) {
        if self.is_ready() {
            let command = self.command("st_fence_history", SYNC_CALL | BROADCAST, QUERY_TIMEOUT_S);
            self.send(rt, Flags::CLIENT_RESPONSE, &command);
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
                let hello = [("t", SERVICE), ("st_op", "register"), ("st_clientname", CLIENT_NAME)];
                self.send(rt, Flags::CLIENT_RESPONSE, &element("stonith_command", &hello));
                None
            }
            LinkInput::Frame(frame) => self.on_frame(rt, frame),
            LinkInput::Closed(reason) => self.on_closed(rt, fsm, reason),
        }
    }

    fn on_frame(&mut self, rt: &mut Runtime, frame: &Frame) -> Option<FencerEvent> {
        let message = self.ipc.receive(rt, frame)?;
        let root = message.root();
        if frame.channel == Channel::Response {
            return (self.ipc.stage() == Stage::Registering).then(|| self.on_registered(rt));
        }
        let call = number(root, "st_callid");
        match (root.attr("t")?, root.attr("subt")) {
            ("st_notify", Some(FenceNotification::NAME)) => {
                FenceNotification::read(root).map(FencerEvent::Notification)
            }
            ("st_notify", Some("st_notify_history_synced")) => {
                rt.disarm(Timer::FenceHistory);
                None
            }
            ("st-async-timeout-value", _) => {
                let timeout = Duration::from_secs(number(root, "st_timeout")?);
                Some(FencerEvent::Timeout { call: call?, timeout })
            }
            (SERVICE, _) => {
                let (result, output) = (FenceResult::read(root), agent_output(root));
                Some(FencerEvent::Reply { call: call?, result, output })
            }
            _ => None,
        }
    }

    fn on_registered(&mut self, rt: &mut Runtime) -> FencerEvent {
        self.ipc.mark_ready();
        for kind in [FenceNotification::NAME, "st_notify_history_synced"] {
            let attributes = [("t", SERVICE), ("st_op", "st_notify"), ("st_notify_activate", kind)];
            self.send(rt, Flags::CLIENT_RESPONSE, &element("stonith_command", &attributes));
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

    /// A command with the next call ID.
    fn command(&mut self, operation: &str, options: u32, timeout_s: u64) -> Document {
        self.last_call = self.last_call.checked_add(1).unwrap_or(1);
        let attributes = [
            ("t", SERVICE),
            ("st_op", operation),
            ("st_callid", &self.last_call.to_string()),
            ("st_callopt", &options.to_string()),
            ("st_timeout", &timeout_s.to_string()),
        ];
        element("stonith_command", &attributes)
    }

    fn send(&mut self, rt: &mut Runtime, flags: Flags, command: &Document) {
        self.ipc.send(rt, flags, &command.to_text(Form::UNFORMATTED));
    }
}

fn add_data(command: &mut Document, name: &str, attributes: &[(&str, &str)]) {
    let root = command.root().id();
    let wrapper = add(command, root, "st_calldata", &[]);
    add(command, wrapper, name, attributes);
}

fn agent_output(reply: NodeRef<'_>) -> Option<String> {
    let all = std::iter::once(reply).chain(reply.descendants());
    all.filter(|node| node.is_element()).find_map(|node| node.attr("st_output")).map(str::to_owned)
}
