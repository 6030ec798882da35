//! Calls of the fencer, as libstonithd makes them.

use std::time::{Duration, Instant};

use agent_metadata::fence::Definition;
use crm_ipc::Flags;
use ha_xml::{Document, NodeRef};
use pcmk_proto::fencer::{Message, Verdict, options as flags};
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

/// A connection to the fencer that has been signed on.
pub(super) struct Client {
    ipc: pcmk_ipc::Client,
    calls: i32,
}

impl Client {
    pub(super) fn connect(name: &str) -> Result<Self, ReturnCode> {
        let mut ipc =
            pcmk_ipc::Client::connect(pcmk_proto::fencer::SERVICE).map_err(|_| ENOTCONN)?;
        let mut hello = Message::new("stonith_command");
        hello
            .set("t", pcmk_proto::fencer::SERVICE)
            .set("st_op", "register")
            .set("st_clientname", name);
        let answer = ipc.request(hello.text().as_bytes(), Some(GRACE)).map_err(|_| ECOMM)?;
        let answer = Message::parse(&answer.text).map_err(|_| ReturnCode(71))?;
        let token = answer.attr("st_clientid").filter(|_| answer.attr("st_op") == Some("register"));
        token.ok_or(ReturnCode(71))?;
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

    /// A command; returns its number and text.
    fn command(
        &mut self,
        op: &str,
        options: i32,
        timeout_s: i64,
        delay_s: i64,
        data: &str,
    ) -> (i32, String) {
        self.calls += 1;
        let mut command = Message::new("stonith_command");
        command.set("t", pcmk_proto::fencer::SERVICE).set("st_op", op);
        command.set("st_callid", &self.calls.to_string()).set("st_callopt", &options.to_string());
        command.set("st_timeout", &timeout_s.to_string());
        if delay_s != 0 {
            command.set("st_delay", &delay_s.to_string());
        }
        let text = command.text();
        let open = text.strip_suffix("/>").unwrap_or(&text);
        let text = format!("{open}><st_calldata>{data}</st_calldata></stonith_command>");
        (self.calls, text)
    }

    /// Calls and waits for the response.
    pub(super) fn call(
        &mut self,
        op: &str,
        options: i32,
        timeout_s: i64,
        data: &str,
    ) -> Result<Document, ReturnCode> {
        let (call, text) = self.command(op, options | flags::SYNC, timeout_s, 0, data);
        let wait = Duration::from_secs(u64::try_from(timeout_s).unwrap_or(0)) + GRACE;
        let answer = self.ipc.request(text.as_bytes(), Some(wait)).map_err(|_| ECOMM)?;
        let answer = Document::parse(&answer.text).map_err(|_| ENOMSG)?;
        let number = answer.root().attr("st_callid").and_then(|number| number.parse().ok());
        if number != Some(call) {
            return Err(ENOMSG);
        }
        result(answer.root()).map(|()| answer.snapshot()).map_err(|(code, _)| code)
    }

    pub(super) fn change(&mut self, op: &str, data: &str) -> Result<(), ReturnCode> {
        self.call(op, flags::SELF_FENCING, CALL_S, data).map(drop)
    }

    pub(super) fn register(
        &mut self,
        id: &str,
        agent: &str,
        params: &[(String, String)],
    ) -> Result<(), ReturnCode> {
        // Pacemaker's fencer expects its clients to wrap Linux-HA plugins.
        let (id, agent, params) =
            (id.to_owned(), agent.to_owned(), params.iter().cloned().collect());
        let def = Definition { id, agent, params, ..Definition::default() }.with_plugin_wrapped();
        let mut device = Document::new("st_device_id").map_err(|_| ReturnCode(22))?;
        let root = device.root().id();
        let list = device.add_element(root, "attributes").map_err(|_| ReturnCode(22))?;
        let set = |device: &mut Document, node, name: &str, value: &str| {
            device.set_attr(node, name, value).map(drop).map_err(|_| ReturnCode(22))
        };
        set(&mut device, root, "id", &def.id)?;
        set(&mut device, root, "agent", &def.agent)?;
        if let Some(namespace) = &def.namespace {
            set(&mut device, root, "namespace", namespace)?;
        }
        for (name, value) in &def.params {
            let name = name.trim();
            if set(&mut device, list, name, value).is_err() {
                // A name that is not an XML name is sent in an element, which both fencers read.
                let param = device.add_element(list, "param").map_err(|_| ReturnCode(22))?;
                set(&mut device, param, "name", name)?;
                set(&mut device, param, "value", value)?;
            }
        }
        self.change("st_device_register", &device.to_text(ha_xml::Form::UNFORMATTED))
    }

    /// Devices that can fence a target, or all.
    pub(super) fn devices(
        &mut self,
        target: Option<&str>,
        timeout_s: i64,
    ) -> Result<Vec<String>, ReturnCode> {
        let target = target.map(|target| format!(" st_target=\"{}\"", escaped(target)));
        let data =
            format!("<st_device_id{} st_device_action=\"off\"/>", target.unwrap_or_default());
        let answer = self.call("st_query", flags::SELF_FENCING, timeout_s, &data)?;
        let has_agent = |node: &NodeRef<'_>| node.is_element() && node.attr("agent").is_some();
        let devices = answer.root().descendants().filter(has_agent);
        Ok(devices.filter_map(|node| node.attr("id").map(str::to_owned)).collect())
    }

    /// An action of a device; what the agent says.
    pub(super) fn execute(
        &mut self,
        device: &str,
        action: &str,
        timeout_s: i64,
    ) -> Result<String, ReturnCode> {
        let device = escaped(device);
        let data =
            format!("<st_device_id st_device_id=\"{device}\" st_device_action=\"{action}\"/>");
        let answer = self.call("st_execute", flags::SELF_FENCING, timeout_s, &data)?;
        Ok(answer.root().attr("st_output").unwrap_or_default().to_owned())
    }

    fn order(order: &Order<'_>) -> String {
        format!(
            "<stonith_admin st_target=\"{}\" st_device_action=\"{}\" st_timeout=\"{}\" \
             st_tolerance=\"{}\" st_delay=\"{}\"/>",
            escaped(order.target),
            order.action,
            order.timeout_s,
            order.tolerance_s,
            order.delay_s
        )
    }

    /// Has something done and waits for the response.
    pub(super) fn fence(&mut self, options: i32, order: &Order<'_>) -> Result<(), ReturnCode> {
        self.call("st_fence", options, order.timeout_s, &Self::order(order)).map(drop)
    }

    /// Has something done and waits for its end, as long as the fencer says that it may
    /// take; what others had done to the same node counts, too.
    pub(super) fn fence_and_wait(
        &mut self,
        order: &Order<'_>,
    ) -> Result<(), (ReturnCode, Option<String>)> {
        let plain = |code: ReturnCode| (code, Some(code.text()));
        let notify = "<stonith_set_notification st_op=\"st_notify\" st_notify_activate=\"st_notify_fence\"/>";
        self.ipc.request(notify.as_bytes(), Some(GRACE)).map_err(|_| plain(ECOMM))?;
        let data = Self::order(order);
        let (call, text) =
            self.command("st_fence", flags::SELF_FENCING, order.timeout_s, order.delay_s, &data);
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
            let event = match self.ipc.event(Some(left)) {
                Ok(event) => event,
                Err(pcmk_ipc::Error::Connection(qb_ipc::Error::TimedOut)) => continue,
                Err(_) => return Err(plain(ENOTCONN)),
            };
            let Ok(event) = Document::parse(&event.text) else { continue };
            let root = event.root();
            let is_ours = root.attr("st_callid") == Some(&*call.to_string());
            match root.attr("t") {
                Some("stonith-ng") if is_ours => return result(root),
                Some("st-async-timeout-value") if is_ours => {
                    let total_s = root.attr("st_timeout").and_then(|text| text.parse().ok());
                    end = Instant::now() + seconds(total_s.unwrap_or(order.timeout_s)) + GRACE;
                }
                Some("st_notify") if is_same(root, order) => return result(root),
                _ => {}
            }
        }
    }
}

/// Whether a notification is about what was ordered.
fn is_same(root: NodeRef<'_>, order: &Order<'_>) -> bool {
    let data = root.child("st_calldata").and_then(|data| data.elements().next());
    data.is_some_and(|data| {
        data.attr("st_target").is_some_and(|target| target.eq_ignore_ascii_case(order.target))
            && data.attr("st_device_action") == Some(order.action)
    })
}

/// What a message says came of it.
fn result(node: NodeRef<'_>) -> Result<(), (ReturnCode, Option<String>)> {
    let verdict = Verdict::read(node);
    if verdict.is_ok() {
        return Ok(());
    }
    Err((LegacyCode(verdict.legacy_code()).modern(), verdict.reason))
}

/// A level for `NAME`, `@PATTERN` or `ATTR=VALUE`.
pub(super) fn level(target: &str, index: i32, devices: &[String]) -> String {
    let target = match (target.split_once('='), target.strip_prefix('@')) {
        (Some((name, value)), _) => {
            format!("target-attribute=\"{}\" target-value=\"{}\"", escaped(name), escaped(value))
        }
        (None, Some(pattern)) => format!("target-pattern=\"{}\"", escaped(pattern)),
        (None, None) => format!("target=\"{}\"", escaped(target)),
    };
    let devices = escaped(&devices.join(","));
    format!("<fencing-level id=\"{index}\" index=\"{index}\" {target} devices=\"{devices}\"/>")
}

/// As the value of an attribute.
pub(super) fn escaped(text: &str) -> String {
    let text: String = text.chars().filter(|c| !c.is_control()).collect();
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
