//! A client of the fencer that sends the same requests as Pacemaker's libstonithd.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use ha_xml::{Document, NodeRef};
use messaging::ipc::Flags;
use pcmk_proto::fencer::{
    ActionResult, Command, EventKind, Fencing, Incoming, LevelTarget, NOTIFY_FENCE, Request,
    SERVICE, Sender, options as flags, registration, subscription,
};
use pcmk_proto::xml::is_storable;
use pcmk_types::codes::{LegacyCode, ReturnCode};

use super::options::FenceAction;
use crate::errno::{ECOMM, EINVAL, ENOMSG, ENOTCONN, EPROTO, ETIME};

/// Changes of devices and levels have no timeout, because the fencer answers them at once.
const CHANGE_TIMEOUT_S: i64 = 0;
/// How long the client waits for a reply beyond the request's own timeout.
const REPLY_MARGIN: Duration = Duration::from_secs(60);
const MAX_LEVEL: i32 = 9;
/// How often to try to connect to a fencer that is starting.
const MAX_CONNECT_ATTEMPTS: u32 = 10;
const RETRY_DELAY: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug)]
pub(super) struct FenceRequest<'a> {
    pub(super) target: &'a str,
    pub(super) action: FenceAction,
    pub(super) timeout_s: i64,
    /// The fencer skips the action if it has succeeded on the target within this time.
    pub(super) tolerance_s: i64,
    pub(super) delay_s: i64,
}

impl<'a> FenceRequest<'a> {
    /// `target` is the request's target without control characters.
    fn command(self, target: &'a str) -> Command<'a> {
        let Self { action, tolerance_s, delay_s, .. } = self;
        Command::Fence(Fencing { target, action: action.name(), tolerance_s, delay_s })
    }

    /// Whether a notification reports the same action on the same node, from any client's request.
    fn matches(&self, notification: Incoming<'_>) -> bool {
        notification.fence_event().is_some_and(|event| {
            event.target.is_some_and(|target| target.eq_ignore_ascii_case(self.target))
                && event.action == Some(self.action.name())
        })
    }
}

/// A request that failed in the fencer or did not reach it.
#[derive(Debug, thiserror::Error)]
#[error("{}{}", .code.text(), self.reason_suffix())]
pub(super) struct FenceError {
    pub(super) code: ReturnCode,
    /// The exit reason of the fencer or the agent.
    reason: Option<String>,
}

impl FenceError {
    /// The reason in parentheses, unless it only repeats the code's text.
    fn reason_suffix(&self) -> String {
        let reason = self.reason.as_ref().filter(|reason| **reason != self.code.text());
        reason.map(|reason| format!(" ({reason})")).unwrap_or_default()
    }
}

impl From<ReturnCode> for FenceError {
    fn from(code: ReturnCode) -> Self {
        Self { code, reason: None }
    }
}

/// A registered connection to the fencer.
pub(super) struct Client {
    ipc: pcmk_client::ipc::Client,
    last_call_id: i32,
}

impl Client {
    pub(super) fn connect(name: &str) -> Result<Self, ReturnCode> {
        let mut ipc = pcmk_client::ipc::Client::connect(SERVICE).map_err(|_| ENOTCONN)?;
        let reply =
            ipc.request(registration(name).as_bytes(), Some(REPLY_MARGIN)).map_err(|_| ECOMM)?;
        let reply = Document::parse(&reply.text).map_err(|_| EPROTO)?;
        let reply = Incoming(reply.root());
        reply.client_id().filter(|_| reply.is_registration()).ok_or(EPROTO)?;
        Ok(Self { ipc, last_call_id: 1 })
    }

    /// Like [`Client::connect`], but waits for a fencer that is still starting.
    pub(super) fn connect_with_retries(name: &str) -> Result<Self, ReturnCode> {
        let mut attempt = Self::connect(name);
        for _ in 1..MAX_CONNECT_ATTEMPTS {
            if attempt.is_ok() {
                break;
            }
            std::thread::sleep(RETRY_DELAY);
            attempt = Self::connect(name);
        }
        attempt
    }

    /// The call ID and the XML of the next request.
    fn request(&mut self, command: Command<'_>, options: i32, timeout_s: i64) -> (i32, String) {
        self.last_call_id += 1;
        let request = Request { command, options, timeout_s };
        (self.last_call_id, request.to_xml(Sender::StonithAdmin, self.last_call_id))
    }

    /// Sends a synchronous request, and returns the reply if it reports success.
    pub(super) fn call(
        &mut self,
        command: Command<'_>,
        options: i32,
        timeout_s: i64,
    ) -> Result<Document, ReturnCode> {
        self.call_with_reason(command, options, timeout_s).map_err(|error| error.code)
    }

    fn call_with_reason(
        &mut self,
        command: Command<'_>,
        options: i32,
        timeout_s: i64,
    ) -> Result<Document, FenceError> {
        let (call, text) = self.request(command, options | flags::SYNC, timeout_s);
        let wait = Duration::from_secs(u64::try_from(timeout_s).unwrap_or(0)) + REPLY_MARGIN;
        let reply = self.ipc.request(text.as_bytes(), Some(wait)).map_err(|_| ECOMM)?;
        let reply = Document::parse(&reply.text).map_err(|_| ENOMSG)?;
        if Incoming(reply.root()).call_id() != Some(call) {
            return Err(ENOMSG.into());
        }
        check_result(reply.root()).map(|()| reply.snapshot())
    }

    fn change(&mut self, command: Command<'_>) -> Result<(), ReturnCode> {
        self.call(command, flags::SELF_FENCING, CHANGE_TIMEOUT_S).map(drop)
    }

    pub(super) fn register(
        &mut self,
        id: &str,
        agent: &str,
        params: &[(String, String)],
    ) -> Result<(), ReturnCode> {
        // The last value of a repeated parameter counts.
        let params: BTreeMap<_, _> = params.iter().cloned().collect();
        let parameters: Vec<_> =
            params.into_iter().map(|(name, value)| (name.trim().to_owned(), value)).collect();
        let texts = parameters.iter().flat_map(|(name, value)| [name.as_str(), value.as_str()]);
        if !texts.chain([id, agent]).all(is_storable) {
            return Err(EINVAL);
        }
        self.change(Command::RegisterDevice { id, agent, namespace: None, parameters: &parameters })
    }

    pub(super) fn unregister(&mut self, id: &str) -> Result<(), ReturnCode> {
        self.change(Command::RemoveDevice(&without_controls(id)))
    }

    /// Adds a level for `NAME`, `@PATTERN` or `ATTR=VALUE`, or removes it if `devices` is `None`.
    pub(super) fn set_level(
        &mut self,
        target: &str,
        index: i32,
        devices: Option<&[String]>,
    ) -> Result<(), FenceError> {
        let target = without_controls(target);
        let target = match (target.split_once('='), target.strip_prefix('@')) {
            (Some((name, value)), _) => LevelTarget::Attribute(name, value),
            (None, Some(pattern)) => LevelTarget::Pattern(pattern),
            (None, None) => LevelTarget::Name(&target),
        };
        let devices = devices.map(|devices| without_controls(&devices.join(",")));
        let command = match &devices {
            Some(devices) => Command::AddLevel { target, index, devices },
            None => Command::RemoveLevel { target, index },
        };
        let result =
            self.call_with_reason(command, flags::SELF_FENCING, CHANGE_TIMEOUT_S).map(drop);
        // Upstream refuses an invalid index too, and scripts may match its message.
        let is_valid = (i32::from(devices.is_some())..=MAX_LEVEL).contains(&index);
        result.map_err(|error| if is_valid { error } else { error.code.into() })
    }

    /// The registered devices that can fence `target`, or all of them.
    pub(super) fn devices(
        &mut self,
        target: Option<&str>,
        timeout_s: i64,
    ) -> Result<Vec<String>, ReturnCode> {
        let target = target.map(without_controls);
        let command = Command::ListDevices(target.as_deref());
        let reply = self.call(command, flags::SELF_FENCING, timeout_s)?;
        Ok(Incoming(reply.root()).devices().map(str::to_owned).collect())
    }

    /// Runs an action of a device's agent, and returns the agent's output.
    pub(super) fn execute(
        &mut self,
        device: &str,
        action: &str,
        timeout_s: i64,
    ) -> Result<String, ReturnCode> {
        let command = Command::Execute { device: &without_controls(device), action };
        let reply = self.call(command, flags::SELF_FENCING, timeout_s)?;
        Ok(Incoming(reply.root()).agent_output().unwrap_or_default().to_owned())
    }

    /// Declares that the target is off, without running any agent.
    pub(super) fn confirm(&mut self, target: &str) -> Result<(), ReturnCode> {
        let action = FenceAction::Off;
        let request = FenceRequest { target, action, timeout_s: 0, tolerance_s: 0, delay_s: 0 };
        let options = flags::SELF_FENCING | flags::MANUAL_ACK;
        self.call(request.command(&without_controls(target)), options, request.timeout_s).map(drop)
    }

    /// Requests fencing, and waits for the reply or for a notification that the same action on the
    /// same node has completed.
    pub(super) fn fence_and_wait(&mut self, request: &FenceRequest<'_>) -> Result<(), FenceError> {
        let notify = subscription(Sender::StonithAdmin, NOTIFY_FENCE);
        self.ipc.request(notify.as_bytes(), Some(REPLY_MARGIN)).map_err(|_| ECOMM)?;
        let target = without_controls(request.target);
        let (call_id, text) =
            self.request(request.command(&target), flags::SELF_FENCING, request.timeout_s);
        self.ipc.send(Flags::NONE, text.as_bytes()).map_err(|_| ECOMM)?;
        let deadline_after = |seconds: i64| {
            Instant::now() + Duration::from_secs(u64::try_from(seconds).unwrap_or(0)) + REPLY_MARGIN
        };
        let mut deadline = deadline_after(request.timeout_s + request.delay_s.max(0));
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                let reason = Some("Fencer accepted request but did not reply in time".into());
                return Err(FenceError { code: ETIME, reason });
            }
            let event = match self.ipc.next_event(Some(left)) {
                Ok(event) => event,
                Err(pcmk_client::ipc::Error::Connection(qb_ipc::Error::TimedOut)) => continue,
                Err(_) => return Err(ENOTCONN.into()),
            };
            let Ok(event) = Document::parse(&event.text) else { continue };
            let event = Incoming(event.root());
            let is_own_call = event.call_id() == Some(call_id);
            match event.kind() {
                Some(EventKind::Reply) if is_own_call => return check_result(event.0),
                // The fencer announces the total timeout of all devices that it will try.
                Some(EventKind::Timeout) if is_own_call => {
                    let total_s = event.timeout_s().and_then(|total_s| total_s.try_into().ok());
                    deadline = deadline_after(total_s.unwrap_or(request.timeout_s));
                }
                Some(EventKind::Notification(_)) if request.matches(event) => {
                    return check_result(event.0);
                }
                _ => {}
            }
        }
    }
}

/// The result that a reply or notification carries.
fn check_result(message: NodeRef<'_>) -> Result<(), FenceError> {
    let verdict = ActionResult::read(message);
    if verdict.is_ok() {
        return Ok(());
    }
    Err(FenceError { code: LegacyCode(verdict.legacy_code()).modern(), reason: verdict.reason })
}

/// A name from the command line without its control characters.
pub(super) fn without_controls(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).collect()
}
