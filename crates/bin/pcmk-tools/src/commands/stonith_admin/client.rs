//! Calls of the fencer, as libstonithd makes them.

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

/// Of devices and levels; the fencer answers them at once.
const CALL_S: i64 = 0;
/// Beyond a call's own timeout, for the way there and back.
const GRACE: Duration = Duration::from_secs(60);
/// How often a fencer that is starting is looked for, and how long between.
const ATTEMPTS: u32 = 10;
const BETWEEN: Duration = Duration::from_secs(2);

const ENOTCONN: ReturnCode = ReturnCode(107);
const ECOMM: ReturnCode = ReturnCode(70);
const ENOMSG: ReturnCode = ReturnCode(42);
const EINVAL: ReturnCode = ReturnCode(22);
const EPROTO: ReturnCode = ReturnCode(71);
const ETIME: ReturnCode = ReturnCode(62);

/// What is to be done to a node.
#[derive(Clone, Copy, Debug)]
pub(super) struct Order<'a> {
    pub(super) target: &'a str,
    pub(super) action: &'a str,
    pub(super) timeout_s: i64,
    pub(super) tolerance_s: i64,
    pub(super) delay_s: i64,
}

impl<'a> Order<'a> {
    /// `target` is the printable form of the order's target.
    fn command(self, target: &'a str) -> Command<'a> {
        let Self { action, tolerance_s, delay_s, .. } = self;
        Command::Fence(Fencing { target, action, tolerance_s, delay_s })
    }
}

/// A connection to the fencer that has been signed on.
pub(super) struct Client {
    ipc: pcmk_client::ipc::Client,
    calls: i32,
}

impl Client {
    pub(super) fn connect(name: &str) -> Result<Self, ReturnCode> {
        let mut ipc = pcmk_client::ipc::Client::connect(SERVICE).map_err(|_| ENOTCONN)?;
        let answer = ipc.request(registration(name).as_bytes(), Some(GRACE)).map_err(|_| ECOMM)?;
        let answer = Document::parse(&answer.text).map_err(|_| EPROTO)?;
        let answer = Incoming(answer.root());
        answer.client_id().filter(|_| answer.is_registration()).ok_or(EPROTO)?;
        Ok(Self { ipc, calls: 1 })
    }

    /// Waits for a fencer that is starting.
    pub(super) fn connect_patiently(name: &str) -> Result<Self, ReturnCode> {
        let mut tried = Self::connect(name);
        for _ in 1..ATTEMPTS {
            if tried.is_ok() {
                break;
            }
            std::thread::sleep(BETWEEN);
            tried = Self::connect(name);
        }
        tried
    }

    /// The call ID and the XML of the next request.
    fn request(&mut self, command: Command<'_>, options: i32, timeout_s: i64) -> (i32, String) {
        self.calls += 1;
        let request = Request { command, options, timeout_s };
        (self.calls, request.to_xml(Sender::StonithAdmin, self.calls))
    }

    /// Calls and waits for the response.
    pub(super) fn call(
        &mut self,
        command: Command<'_>,
        options: i32,
        timeout_s: i64,
    ) -> Result<Document, ReturnCode> {
        let (call, text) = self.request(command, options | flags::SYNC, timeout_s);
        let wait = Duration::from_secs(u64::try_from(timeout_s).unwrap_or(0)) + GRACE;
        let answer = self.ipc.request(text.as_bytes(), Some(wait)).map_err(|_| ECOMM)?;
        let answer = Document::parse(&answer.text).map_err(|_| ENOMSG)?;
        if Incoming(answer.root()).call_id() != Some(call) {
            return Err(ENOMSG);
        }
        result(answer.root()).map(|()| answer.snapshot()).map_err(|(code, _)| code)
    }

    fn change(&mut self, command: Command<'_>) -> Result<(), ReturnCode> {
        self.call(command, flags::SELF_FENCING, CALL_S).map(drop)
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
        self.change(Command::RemoveDevice(&printable(id)))
    }

    /// Adds a level for `NAME`, `@PATTERN` or `ATTR=VALUE`, or removes it if `devices` is `None`.
    pub(super) fn set_level(
        &mut self,
        target: &str,
        index: i32,
        devices: Option<&[String]>,
    ) -> Result<(), ReturnCode> {
        let target = printable(target);
        let target = match (target.split_once('='), target.strip_prefix('@')) {
            (Some((name, value)), _) => LevelTarget::Attribute(name, value),
            (None, Some(pattern)) => LevelTarget::Pattern(pattern),
            (None, None) => LevelTarget::Name(&target),
        };
        match devices.map(|devices| printable(&devices.join(","))) {
            Some(devices) => self.change(Command::AddLevel { target, index, devices: &devices }),
            None => self.change(Command::RemoveLevel { target, index }),
        }
    }

    /// Devices that can fence a target, or all.
    pub(super) fn devices(
        &mut self,
        target: Option<&str>,
        timeout_s: i64,
    ) -> Result<Vec<String>, ReturnCode> {
        let target = target.map(printable);
        let command = Command::ListDevices(target.as_deref());
        let answer = self.call(command, flags::SELF_FENCING, timeout_s)?;
        Ok(Incoming(answer.root()).devices().map(str::to_owned).collect())
    }

    /// An action of a device; what the agent says.
    pub(super) fn execute(
        &mut self,
        device: &str,
        action: &str,
        timeout_s: i64,
    ) -> Result<String, ReturnCode> {
        let command = Command::Execute { device: &printable(device), action };
        let answer = self.call(command, flags::SELF_FENCING, timeout_s)?;
        Ok(Incoming(answer.root()).agent_output().unwrap_or_default().to_owned())
    }

    /// Has something done and waits for the response.
    pub(super) fn fence(&mut self, options: i32, order: &Order<'_>) -> Result<(), ReturnCode> {
        let target = printable(order.target);
        self.call(order.command(&target), options, order.timeout_s).map(drop)
    }

    /// Has something done and waits for its end, as long as the fencer says that it may
    /// take; what others had done to the same node counts, too.
    pub(super) fn fence_and_wait(
        &mut self,
        order: &Order<'_>,
    ) -> Result<(), (ReturnCode, Option<String>)> {
        let plain = |code: ReturnCode| (code, Some(code.text()));
        let notify = subscription(Sender::StonithAdmin, NOTIFY_FENCE);
        self.ipc.request(notify.as_bytes(), Some(GRACE)).map_err(|_| plain(ECOMM))?;
        let target = printable(order.target);
        let (call, text) =
            self.request(order.command(&target), flags::SELF_FENCING, order.timeout_s);
        self.ipc.send(Flags::NONE, text.as_bytes()).map_err(|_| plain(ECOMM))?;
        let seconds = |seconds: i64| Duration::from_secs(u64::try_from(seconds).unwrap_or(0));
        let mut end = Instant::now() + seconds(order.timeout_s + order.delay_s.max(0)) + GRACE;
        loop {
            let left = end.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err((
                    ETIME,
                    Some("Fencer accepted request but did not reply in time".into()),
                ));
            }
            let event = match self.ipc.next_event(Some(left)) {
                Ok(event) => event,
                Err(pcmk_client::ipc::Error::Connection(qb_ipc::Error::TimedOut)) => continue,
                Err(_) => return Err(plain(ENOTCONN)),
            };
            let Ok(event) = Document::parse(&event.text) else { continue };
            let event = Incoming(event.root());
            let is_ours = event.call_id() == Some(call);
            match event.kind() {
                Some(EventKind::Reply) if is_ours => return result(event.0),
                Some(EventKind::Timeout) if is_ours => {
                    let total_s = event.timeout_s().and_then(|total_s| total_s.try_into().ok());
                    end = Instant::now() + seconds(total_s.unwrap_or(order.timeout_s)) + GRACE;
                }
                Some(EventKind::Notification(_)) if is_same(event, order) => {
                    return result(event.0);
                }
                _ => {}
            }
        }
    }
}

/// Whether a notification is about what was ordered.
fn is_same(notification: Incoming<'_>, order: &Order<'_>) -> bool {
    notification.fence_event().is_some_and(|event| {
        event.target.is_some_and(|target| target.eq_ignore_ascii_case(order.target))
            && event.action == Some(order.action)
    })
}

/// What a message says came of it.
fn result(node: NodeRef<'_>) -> Result<(), (ReturnCode, Option<String>)> {
    let verdict = ActionResult::read(node);
    if verdict.is_ok() {
        return Ok(());
    }
    Err((LegacyCode(verdict.legacy_code()).modern(), verdict.reason))
}

/// A name from the command line without its control characters.
pub(super) fn printable(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).collect()
}
