//! What clients ask for.

use std::sync::Arc;

use pcmk_proto::executor::{HAS_CLAIMS, IS_REFRESH, PROTOCOL, WANTS_CLAIMS};
use pcmk_proto::xml::Text;
use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::codes::LegacyCode;
use pcmk_types::options::cluster::STONITH_WATCHDOG_TIMEOUT;
use sansio::edge::{Conn, Level};
use sansio::{Now, mutant};

use super::op::Op;
use super::{Executor, OPS_OF_RESOURCE, RESOURCES, Resource, seconds};
use crate::request::Request;

/// Numbers of errors as they are sent, negative.
mod errno {
    pub(super) const EACCES: i32 = -13;
    pub(super) const ENOMEM: i32 = -12;
    pub(super) const ENODEV: i32 = -19;
    pub(super) const EINVAL: i32 = -22;
    pub(in crate::daemon) const EPROTO: i32 = -71;
    pub(super) const EPROTONOSUPPORT: i32 = -93;
    pub(in crate::daemon) const EOPNOTSUPP: i32 = -95;
    pub(super) const ENOBUFS: i32 = -105;
    pub(super) const EINPROGRESS: i32 = -115;
}
pub(super) use errno::EOPNOTSUPP as NOT_THERE_TO_CANCEL;
pub(super) use errno::EPROTO as NOT_UNDERSTOOD;

/// What becomes of a request.
struct Answer {
    rc: i32,
    /// The reply, where it says more than `rc`.
    reply: Option<Text>,
    /// Whether everybody is told.
    notify: bool,
}

impl Answer {
    fn rc(rc: i32) -> Self {
        Self { rc, reply: None, notify: false }
    }

    fn told(rc: i32) -> Self {
        Self { rc, reply: None, notify: true }
    }

    fn reply(reply: Text) -> Self {
        Self { rc: 0, reply: Some(reply), notify: false }
    }
}

impl Executor {
    /// A request of a client; `number` is that of its message.
    pub(super) fn request(&mut self, now: Now, conn: Conn, number: i32, request: &Request) {
        let Some(client) = self.clients.get(conn) else { return };
        if client.name.is_none() {
            let name = request.client_name().map_or(client.peer.pid.to_string(), str::to_owned);
            self.clients.set_name(conn, &name);
        }
        let answer = if self.is_allowed(conn, request.op()) {
            self.perform(now, conn, request)
        } else {
            let text = format!(
                "Rejecting IPC request '{}' from unprivileged client {}",
                request.op(),
                self.label(conn)
            );
            self.log(Level::Warning, text);
            Answer::rc(errno::EACCES)
        };
        let reply = answer.reply.unwrap_or_else(|| reply(answer.rc, request.call));
        self.send_reply(conn, number, &reply);
        if answer.notify {
            self.tell_of_request(answer.rc, request);
        }
    }

    /// [EXE-1] What touches the machine or shows what is on it is for root and
    /// the cluster's user: it would be a way around the access lists of the CIB.
    fn is_allowed(&self, conn: Conn, op: &str) -> bool {
        let privileged = self.clients.get(conn).is_some_and(|client| client.privileged);
        let harmless = matches!(op, "register" | "lrmd_rsc_poke");
        let weaker = mutant::active("EXE-1/weaken") && op == "lrmd_rsc_cancel";
        privileged || harmless || weaker || mutant::active("EXE-1/remove") || !is_known(op)
    }

    fn perform(&mut self, now: Now, conn: Conn, request: &Request) -> Answer {
        match request.op() {
            "register" => self.sign_on(now, conn, request),
            "lrmd_rsc_register" => Answer::told(self.register(now, request)),
            "lrmd_rsc_info" => Answer::reply(self.info(request)),
            "lrmd_rsc_unregister" => {
                let rc = self.unregister(now, request);
                let notify = matches!(rc, 0 | errno::EINPROGRESS);
                Answer { rc, reply: None, notify }
            }
            "lrmd_rsc_exec" => Answer::rc(self.execute(now, conn, request)),
            "lrmd_rsc_cancel" => Answer::rc(self.cancel_request(now, request)),
            "lrmd_rsc_poke" => Answer::told(0),
            "lrmd_check" => Answer::rc(self.check_watchdog(request)),
            "lrmd_alert_exec" => Answer::rc(self.alert(conn, request)),
            "lrmd_get_recurring" => Answer::reply(self.recurring(request)),
            "lrmd_get_claims" => Answer::reply(self.claims_page(request)),
            "ipc_fwd" => Answer::rc(errno::EPROTONOSUPPORT),
            other => {
                let text =
                    format!("Unknown IPC request '{other}' from client {}", self.label(conn));
                self.log(Level::Error, text);
                Answer::rc(errno::EOPNOTSUPP)
            }
        }
    }

    fn sign_on(&mut self, now: Now, conn: Conn, request: &Request) -> Answer {
        let version = request.attr("lrmd_protocol_version").unwrap_or_default();
        let major = version.split('.').next().and_then(|text| text.parse::<u32>().ok());
        let mut rc = 0;
        if major.is_none_or(|major| major < 1) {
            let text =
                format!("Cluster API version must be greater than or equal to 1, not {version}");
            self.log(Level::Error, text);
            rc = errno::EPROTO;
        }
        if request.attr("lrmd_is_ipc_provider").is_some_and(is_true) {
            rc = errno::EPROTONOSUPPORT;
        }
        let id = self.clients.get(conn).map(|client| client.id.clone()).unwrap_or_default();
        let mut text = reply(rc, request.call);
        text.set("lrmd_op", "register").set("lrmd_clientid", &id);
        text.set("lrmd_protocol_version", PROTOCOL);
        text.number("uptime", seconds(now).saturating_sub(self.started_wall_s));
        text.set_some("node_start_state", self.config.start_state.as_deref());
        let is_privileged = self.clients.get(conn).is_some_and(|client| client.privileged);
        if is_privileged && request.attr(WANTS_CLAIMS).is_some() {
            text.set(HAS_CLAIMS, if self.has_claims() { "true" } else { "false" });
        }
        Answer { rc, reply: Some(text), notify: false }
    }

    fn claims_page(&self, request: &Request) -> Text {
        let after = request.rsc().and_then(|data| data.text("lrmd_rsc_id"));
        let mut text = reply(0, request.call);
        claims::xml::write_page(&mut text, &self.claims.ledger, after.unwrap_or_default());
        text
    }

    fn register(&mut self, now: Now, request: &Request) -> i32 {
        let Some(data) = request.rsc() else { return errno::EINVAL };
        let Some(id) = data.owned("lrmd_rsc_id") else { return errno::EINVAL };
        let mut fresh = Resource {
            class: data.owned("lrmd_class"),
            provider: data.owned("lrmd_provider"),
            agent: data.owned("lrmd_type"),
            options: request.options(),
            ..Resource::default()
        };
        fresh.shared = Arc::new(fresh.as_agent());
        if let Some(known) = self.resources.get(&id) {
            if known.same_agent(&fresh) {
                self.log(Level::Notice, format!("Ignoring duplicate registration of '{id}'"));
                return 0;
            }
            self.forget(now, &id);
        } else if self.resources.len() >= RESOURCES {
            self.log(
                Level::Error,
                format!("Cannot register '{id}': the limit of {RESOURCES} resources is reached"),
            );
            return errno::ENOMEM;
        }
        self.log(Level::Info, format!("Cached agent information for '{id}'"));
        self.resources.insert(id, fresh);
        0
    }

    fn info(&mut self, request: &Request) -> Text {
        let id = request.rsc().and_then(|data| data.owned("lrmd_rsc_id"));
        let found = id.as_deref().and_then(|id| self.resources.get(id));
        let mut text = reply(if found.is_some() { 0 } else { errno::ENODEV }, request.call);
        if let Some(rsc) = found {
            text.set_some("lrmd_rsc_id", id.as_deref());
            text.set_some("lrmd_class", rsc.class.as_deref());
            text.set_some("lrmd_provider", rsc.provider.as_deref());
            text.set_some("lrmd_type", rsc.agent.as_deref());
        }
        text
    }

    fn unregister(&mut self, now: Now, request: &Request) -> i32 {
        let Some(id) = request.rsc().and_then(|data| data.owned("lrmd_rsc_id")) else {
            return errno::ENODEV;
        };
        let is_refresh = request.rsc().is_some_and(|data| data.text(IS_REFRESH).is_some());
        self.unregister_claim(now, &id, is_refresh);
        if !self.resources.contains_key(&id) {
            let text =
                format!("Ignoring unregistration of resource '{id}', which is not registered");
            self.log(Level::Info, text);
            return 0;
        }
        let running = self.busy.get(&id).and_then(|op| self.ops.get(op));
        let in_progress = running.is_some_and(|op| !op.again);
        self.forget(now, &id);
        if in_progress { errno::EINPROGRESS } else { 0 }
    }

    fn execute(&mut self, now: Now, conn: Conn, request: &Request) -> i32 {
        let client = self.clients.get(conn).map(|client| client.id.clone()).unwrap_or_default();
        let Some(mut op) = Op::read(request, &client) else { return errno::EINVAL };
        let Some(rsc) = self.resources.get(&op.rsc) else {
            let count = self.resources.len();
            self.log(
                Level::Info,
                format!("Resource '{}' not found ({count} active resources)", op.rsc),
            );
            return errno::ENODEV;
        };
        if rsc.pending.len() + rsc.recurring.len() >= OPS_OF_RESOURCE {
            let text = format!(
                "Cannot {} '{}': the limit of {OPS_OF_RESOURCE} queued actions is reached",
                op.action, op.rsc
            );
            self.log(Level::Error, text);
            return errno::ENOBUFS;
        }
        op.agent = rsc.shared.clone();
        let call = op.call;
        self.schedule(now, op);
        call
    }

    fn cancel_request(&mut self, now: Now, request: &Request) -> i32 {
        let Some(data) = request.rsc() else { return errno::EINVAL };
        let named = data.owned("lrmd_rsc_id").zip(data.text("lrmd_rsc_action").map(Task::from));
        let Some((id, action)) = named else { return errno::EINVAL };
        if !self.resources.contains_key(&id) {
            return errno::ENODEV;
        }
        self.cancel(now, &id, &action, data.milliseconds("lrmd_rsc_interval"))
    }

    /// A watchdog that would not end this node before others rely on it is worse
    /// than no executor: the daemon ends and is not started again.
    fn check_watchdog(&mut self, request: &Request) -> i32 {
        let wanted = request.data().and_then(|data| data.text("lrmd_watchdog"));
        let sbd = self.config.sbd_timeout_ms.map(|ms| u32::try_from(ms).unwrap_or(u32::MAX));
        let wanted_ms = pcmk_types::interval::stonith_watchdog_ms(
            STONITH_WATCHDOG_TIMEOUT.text(wanted),
            sbd.unwrap_or(0),
        );
        let why = match sbd {
            _ if wanted_ms == 0 => return 0,
            None => "configured but SBD not active".to_owned(),
            Some(sbd) if wanted_ms < sbd => format!("too short (must be >={sbd}ms)"),
            Some(_) => return 0,
        };
        let text = format!(
            "Shutting down: stonith-watchdog-timeout ({}) {why}; set SBD_WATCHDOG_TIMEOUT or \
             unset stonith-watchdog-timeout",
            wanted.unwrap_or_default()
        );
        self.log(Level::Critical, text);
        self.out
            .push(sansio::edge::Output::Exit { code: pcmk_types::codes::ExitCode::FATAL.status() });
        0
    }

    fn recurring(&mut self, request: &Request) -> Text {
        let data = request.data().filter(|data| data.is("lrmd_rsc"));
        let id = data.and_then(|data| data.owned("lrmd_rsc_id"));
        let known = id.as_ref().is_none_or(|id| self.resources.contains_key(id));
        let mut text = reply(if known { 0 } else { errno::ENODEV }, request.call);
        let root = text.root();
        for (name, rsc) in &self.resources {
            if id.as_ref().is_some_and(|id| id != name) {
                continue;
            }
            let node = text.add(root, "lrmd_rsc");
            text.set_of(node, "lrmd_rsc_id", name);
            for op in rsc.recurring.iter().filter_map(|op| self.ops.get(op)) {
                let child = text.add(node, "lrmd_rsc_op");
                text.set_of(child, "lrmd_rsc_action", op.action.as_str());
                text.set_of(child, "lrmd_rsc_interval", &op.interval_ms.to_string());
                text.set_of(child, "lrmd_timeout", &op.timeout_ms.to_string());
            }
        }
        text
    }
}

impl Resource {
    fn same_agent(&self, other: &Self) -> bool {
        let same = |a: &Option<String>, b: &Option<String>| match (a, b) {
            (Some(a), Some(b)) => a.eq_ignore_ascii_case(b),
            (a, b) => a.is_none() && b.is_none(),
        };
        same(&self.class, &other.class)
            && same(&self.provider, &other.provider)
            && same(&self.agent, &other.agent)
    }
}

fn is_known(op: &str) -> bool {
    const KNOWN: [&str; 10] = [
        "lrmd_get_claims",
        "ipc_fwd",
        "lrmd_rsc_register",
        "lrmd_rsc_info",
        "lrmd_rsc_unregister",
        "lrmd_rsc_exec",
        "lrmd_rsc_cancel",
        "lrmd_check",
        "lrmd_alert_exec",
        "lrmd_get_recurring",
    ];
    KNOWN.contains(&op)
}

/// A reply that says no more than how it went.
pub(super) fn reply(rc: i32, call: i32) -> Text {
    let mut text = Text::new("lrmd_reply");
    text.set("lrmd_origin", "execd").number("lrmd_rc", LegacyCode(rc).0);
    text.number("lrmd_callid", call);
    text
}
