//! Authorizes and executes the requests of clients.

use std::sync::Arc;

use pcmk_proto::executor::{DROPPED_RECURRING, HAS_CLAIMS, IS_REFRESH, PROTOCOL, WANTS_CLAIMS};
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::codes::LegacyCode;
use pcmk_types::options::cluster::STONITH_WATCHDOG_TIMEOUT;
use sansio::edge::{Conn, Level};
use sansio::{Now, mutant};

use super::op::Op;
use super::{Executor, MAX_OPS_PER_RESOURCE, MAX_RESOURCES, Resource, errno};
use crate::request::{Request, RequestKind};

/// The result of handling a request.
struct Response {
    rc: i32,
    /// The reply, if it carries more than `rc`.
    reply: Option<XmlBuilder>,
    /// Whether all clients are notified of the request.
    notify: bool,
}

impl Response {
    fn rc(rc: i32) -> Self {
        Self { rc, reply: None, notify: false }
    }

    fn notifying(rc: i32) -> Self {
        Self { rc, reply: None, notify: true }
    }

    fn reply(reply: XmlBuilder) -> Self {
        Self { rc: 0, reply: Some(reply), notify: false }
    }
}

impl Executor {
    /// Handles a request, and replies with the same IPC message ID.
    pub(super) fn on_request(&mut self, now: Now, conn: Conn, message_id: i32, request: &Request) {
        let Some(client) = self.clients.get(conn) else { return };
        if client.name.is_none() {
            let name = request.client_name().map_or(client.peer.pid.to_string(), str::to_owned);
            self.clients.set_name(conn, &name);
        }
        let response = if self.is_allowed(conn, request.kind()) {
            self.perform(now, conn, request)
        } else {
            let text = format!(
                "Rejecting IPC request '{}' from unprivileged client {}",
                request.op(),
                self.client_label(conn)
            );
            self.log(Level::Warning, text);
            Response::rc(errno::EACCES)
        };
        let reply = response.reply.unwrap_or_else(|| reply(response.rc, request.call));
        self.send_reply(conn, message_id, &reply);
        if response.notify {
            self.notify_request(response.rc, request);
        }
    }

    /// [EXE-1] Only root and the cluster user may change the node or read its state. For any other
    /// user, these requests would bypass the CIB's ACLs.
    fn is_allowed(&self, conn: Conn, kind: RequestKind) -> bool {
        let privileged = self.clients.get(conn).is_some_and(|client| client.privileged);
        let harmless =
            matches!(kind, RequestKind::RegisterClient | RequestKind::Poke | RequestKind::Unknown);
        let is_cancel_allowed = mutant::active("EXE-1/weaken") && kind == RequestKind::Cancel;
        privileged || harmless || is_cancel_allowed || mutant::active("EXE-1/remove")
    }

    fn perform(&mut self, now: Now, conn: Conn, request: &Request) -> Response {
        match request.kind() {
            RequestKind::RegisterClient => self.register_client(now, conn, request),
            RequestKind::RegisterResource => {
                Response::notifying(self.register_resource(now, request))
            }
            RequestKind::ResourceInfo => Response::reply(self.resource_info(request)),
            RequestKind::UnregisterResource => {
                let rc = self.unregister_resource(now, request);
                let notify = matches!(rc, 0 | errno::EINPROGRESS);
                Response { rc, reply: None, notify }
            }
            RequestKind::Execute => Response::rc(self.execute(now, conn, request)),
            RequestKind::Cancel => Response::rc(self.cancel_request(now, request)),
            RequestKind::Poke => Response::notifying(0),
            RequestKind::CheckWatchdog => Response::rc(self.check_watchdog(request)),
            RequestKind::Alert => Response::rc(self.queue_alert(conn, request)),
            RequestKind::ListRecurring => Response::reply(self.list_recurring(request)),
            RequestKind::ListClaims => Response::reply(self.claims_page(request)),
            RequestKind::ExpectArrival => {
                Response::rc(self.expect_arrival(now, request).map_or(errno::EINVAL, |()| 0))
            }
            RequestKind::ForwardIpc => Response::rc(errno::EPROTONOSUPPORT),
            RequestKind::Unknown => {
                let other = request.op();
                let text = format!(
                    "Unknown IPC request '{other}' from client {}",
                    self.client_label(conn)
                );
                self.log(Level::Error, text);
                Response::rc(errno::EOPNOTSUPP)
            }
        }
    }

    fn register_client(&mut self, now: Now, conn: Conn, request: &Request) -> Response {
        let version = request.attr("lrmd_protocol_version").unwrap_or_default();
        let major = version.split('.').next().and_then(|text| text.parse::<u32>().ok());
        let mut rc = 0;
        if major.is_none_or(|major| major < 1) {
            let text =
                format!("Cluster API version must be greater than or equal to 1, not {version}");
            self.log(Level::Error, text);
            rc = errno::EPROTO;
        }
        // Only pacemaker-remoted proxies IPC.
        if request.attr("lrmd_is_ipc_provider").is_some_and(is_true) {
            rc = errno::EPROTONOSUPPORT;
        }
        let id = self.clients.get(conn).map(|client| client.id.clone()).unwrap_or_default();
        let mut xml = reply(rc, request.call);
        xml.set("lrmd_op", "register").set("lrmd_clientid", &id);
        xml.set("lrmd_protocol_version", PROTOCOL);
        xml.set_number("uptime", now.mono.since(self.started_at).as_secs().cast_signed());
        xml.set_opt("node_start_state", self.config.start_state.as_deref());
        let is_privileged = self.clients.get(conn).is_some_and(|client| client.privileged);
        if is_privileged && request.attr(WANTS_CLAIMS).is_some() {
            xml.set(HAS_CLAIMS, if self.has_claims() { "true" } else { "false" });
            let has_dropped = std::mem::take(&mut self.has_dropped_recurring);
            xml.set_opt(DROPPED_RECURRING, has_dropped.then_some("true"));
        }
        Response { rc, reply: Some(xml), notify: false }
    }

    fn claims_page(&self, request: &Request) -> XmlBuilder {
        let after = request.rsc().and_then(|data| data.attr("lrmd_rsc_id"));
        let mut xml = reply(0, request.call);
        claims::xml::write_page(&mut xml, &self.claims.ledger, after.unwrap_or_default());
        xml
    }

    fn register_resource(&mut self, now: Now, request: &Request) -> i32 {
        let Some(data) = request.rsc() else { return errno::EINVAL };
        let Some(id) = data.owned_attr("lrmd_rsc_id") else { return errno::EINVAL };
        let mut resource = Resource {
            class: data.owned_attr("lrmd_class"),
            provider: data.owned_attr("lrmd_provider"),
            agent: data.owned_attr("lrmd_type"),
            options: request.options(),
            ..Resource::default()
        };
        resource.shared_agent = Arc::new(resource.as_agent());
        if let Some(existing) = self.resources.get(&id) {
            if existing.same_agent(&resource) {
                self.log(Level::Notice, format!("Ignoring duplicate registration of '{id}'"));
                return 0;
            }
            resource.last_call_id = existing.last_call_id;
            self.remove_resource(now, &id);
        } else if self.resources.len() >= MAX_RESOURCES {
            self.log(
                Level::Error,
                format!(
                    "Cannot register '{id}': the limit of {MAX_RESOURCES} resources is reached"
                ),
            );
            return errno::ENOMEM;
        }
        self.log(Level::Info, format!("Cached agent information for '{id}'"));
        self.resources.insert(id, resource);
        0
    }

    fn resource_info(&mut self, request: &Request) -> XmlBuilder {
        let id = request.rsc().and_then(|data| data.owned_attr("lrmd_rsc_id"));
        let found = id.as_deref().and_then(|id| self.resources.get(id));
        let mut xml = reply(if found.is_some() { 0 } else { errno::ENODEV }, request.call);
        if let Some(rsc) = found {
            xml.set_opt("lrmd_rsc_id", id.as_deref());
            xml.set_opt("lrmd_class", rsc.class.as_deref());
            xml.set_opt("lrmd_provider", rsc.provider.as_deref());
            xml.set_opt("lrmd_type", rsc.agent.as_deref());
        }
        xml
    }

    /// Unregisters a resource, and returns the reply's code. That is EINPROGRESS if an action is
    /// running, unless the action is a repeat of a recurring one.
    fn unregister_resource(&mut self, now: Now, request: &Request) -> i32 {
        let Some(id) = request.rsc().and_then(|data| data.owned_attr("lrmd_rsc_id")) else {
            return errno::ENODEV;
        };
        let is_refresh = request.rsc().is_some_and(|data| data.attr(IS_REFRESH).is_some());
        self.unregister_claim(now, &id, is_refresh);
        if !self.resources.contains_key(&id) {
            let text =
                format!("Ignoring unregistration of resource '{id}', which is not registered");
            self.log(Level::Info, text);
            return 0;
        }
        let running = self.running_ops.get(&id).and_then(|op| self.ops.get(op));
        let in_progress = running.is_some_and(|op| !op.has_run);
        self.remove_resource(now, &id);
        if in_progress { errno::EINPROGRESS } else { 0 }
    }

    /// Queues an action. Returns its call ID, or a negative errno.
    fn execute(&mut self, now: Now, conn: Conn, request: &Request) -> i32 {
        let client = self.clients.get(conn).map(|client| client.id.clone()).unwrap_or_default();
        let Some(mut op) = Op::read(request, &client) else { return errno::EINVAL };
        let Some(rsc) = self.resources.get_mut(&op.rsc) else {
            let count = self.resources.len();
            self.log(
                Level::Info,
                format!("Resource '{}' not found ({count} active resources)", op.rsc),
            );
            return errno::ENODEV;
        };
        if rsc.pending.len() + rsc.recurring.len() >= MAX_OPS_PER_RESOURCE {
            let text = format!(
                "Cannot {} '{}': the limit of {MAX_OPS_PER_RESOURCE} queued actions is reached",
                op.action, op.rsc
            );
            self.log(Level::Error, text);
            return errno::ENOBUFS;
        }
        op.agent = rsc.shared_agent.clone();
        op.call = rsc.assign_call_id(op.call);
        let call = op.call;
        self.schedule(now, op);
        call
    }

    fn cancel_request(&mut self, now: Now, request: &Request) -> i32 {
        let Some(data) = request.rsc() else { return errno::EINVAL };
        let id_and_action =
            data.owned_attr("lrmd_rsc_id").zip(data.attr("lrmd_rsc_action").map(Task::from));
        let Some((id, action)) = id_and_action else { return errno::EINVAL };
        if !self.resources.contains_key(&id) {
            return errno::ENODEV;
        }
        self.cancel(now, &id, &action, data.milliseconds("lrmd_rsc_interval"))
    }

    /// Checks `stonith-watchdog-timeout` against sbd's timeout. If the watchdog could reset this
    /// node later than its peers assume, the daemon exits with a status that prevents a respawn.
    fn check_watchdog(&mut self, request: &Request) -> i32 {
        let configured = request.data().and_then(|data| data.attr("lrmd_watchdog"));
        let sbd = self.config.sbd_timeout_ms.map(|ms| u32::try_from(ms).unwrap_or(u32::MAX));
        let configured_ms = pcmk_types::interval::stonith_watchdog_ms(
            STONITH_WATCHDOG_TIMEOUT.text(configured),
            sbd.unwrap_or(0),
        );
        let problem = match sbd {
            _ if configured_ms == 0 => return 0,
            None => "configured but SBD not active".to_owned(),
            Some(sbd) if configured_ms < sbd => format!("too short (must be >={sbd}ms)"),
            Some(_) => return 0,
        };
        let text = format!(
            "Shutting down: stonith-watchdog-timeout ({}) {problem}; set SBD_WATCHDOG_TIMEOUT or \
             unset stonith-watchdog-timeout",
            configured.unwrap_or_default()
        );
        self.log(Level::Critical, text);
        self.out
            .push(sansio::edge::Output::Exit { code: pcmk_types::codes::ExitCode::FATAL.status() });
        0
    }

    fn list_recurring(&mut self, request: &Request) -> XmlBuilder {
        let data = request.data().filter(|data| data.is("lrmd_rsc"));
        let id = data.and_then(|data| data.owned_attr("lrmd_rsc_id"));
        let exists = id.as_ref().is_none_or(|id| self.resources.contains_key(id));
        let mut xml = reply(if exists { 0 } else { errno::ENODEV }, request.call);
        let root = xml.root();
        for (name, rsc) in &self.resources {
            if id.as_ref().is_some_and(|id| id != name) {
                continue;
            }
            let node = xml.add_element(root, "lrmd_rsc");
            xml.set_on(node, "lrmd_rsc_id", name);
            for op in rsc.recurring.iter().filter_map(|op| self.ops.get(op)) {
                let child = xml.add_element(node, "lrmd_rsc_op");
                xml.set_on(child, "lrmd_rsc_action", op.action.as_str());
                xml.set_on(child, "lrmd_rsc_interval", &op.interval_ms.to_string());
                xml.set_on(child, "lrmd_timeout", &op.timeout_ms.to_string());
            }
        }
        xml
    }
}

impl Resource {
    /// The call ID of a new action. Schedulers sort a resource's history by call ID, so it must
    /// keep increasing when the numbering of requests has restarted. One ID is then skipped,
    /// because the controller uses it for a result that it synthesizes.
    pub(super) fn assign_call_id(&mut self, request_call_id: i32) -> i32 {
        let has_wrapped = request_call_id <= self.last_call_id;
        self.last_call_id =
            if has_wrapped { self.last_call_id.saturating_add(2) } else { request_call_id };
        self.last_call_id
    }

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

/// A reply that carries only the return code and the call ID.
pub(super) fn reply(rc: i32, call: i32) -> XmlBuilder {
    let mut xml = XmlBuilder::new("lrmd_reply");
    xml.set("lrmd_origin", "execd").set_number("lrmd_rc", LegacyCode(rc).0);
    xml.set_number("lrmd_callid", call);
    xml
}
