//! The IPC server, which answers `ping` and `quit` requests [PCMKD-10].

use ha_xml::{Document, EditError, Form, NodeRef};
use messaging::ipc::{Clients, Codec, Flags, IpcError, IpcMessage, Users, acknowledgement};
use pcmk_types::FeatureSet;
use pcmk_types::codes::ExitCode;
use sansio::edge::{Conn, Credentials, Frame, Level, Output};

use crate::config::Config;
use crate::phase::Phase;
use crate::runtime::Runtime;

/// What the reply to a ping reports.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Status {
    pub(crate) phase: Phase,
    /// When a liveness check last found a subdaemon alive, stopped on purpose or still recoverable
    /// by a respawn, in seconds since the epoch. sbd resets the node if this stops advancing.
    pub(crate) last_progress_s: i64,
}

/// A request that has been answered, and on which the supervisor must act.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ClientEvent {
    PingFromSbd,
    /// A privileged client has requested a shutdown.
    Quit,
}

#[derive(Debug, thiserror::Error)]
enum ReplyError {
    #[error(transparent)]
    Xml(#[from] EditError),
    #[error(transparent)]
    Ipc(#[from] IpcError),
}

/// Privileges depend on the user ID alone, so no user names are needed.
struct NoUserNames;

impl Users for NoUserNames {
    fn name(&self, _: u32) -> Option<String> {
        None
    }
}

pub(crate) struct IpcServer {
    clients: Clients,
}

impl IpcServer {
    pub(crate) fn new(config: &Config) -> Self {
        let codec = Codec { buffer: config.buffer.max(messaging::ipc::BUFFER_MIN) };
        Self { clients: Clients::new(codec, Some(config.cluster_user.uid), config.seed) }
    }

    pub(crate) fn accept(&mut self, conn: Conn, service: &str, peer: Credentials) {
        self.clients.accepted(conn, service, peer, &NoUserNames);
    }

    pub(crate) fn on_closed(&mut self, conn: Conn) {
        self.clients.closed(conn);
    }

    /// Decodes and answers a request.
    pub(crate) fn on_frame(
        &mut self,
        rt: &mut Runtime,
        conn: Conn,
        frame: &Frame,
        status: Status,
    ) -> Option<ClientEvent> {
        let message = match self.clients.request(conn, frame) {
            Ok(message) => message,
            Err(error) => {
                let client = self.label(conn);
                let text = format!("Could not read message from client {client}: {error}");
                rt.log(Level::Warning, text);
                return None;
            }
        };
        match Document::parse(&message.text) {
            Ok(request) => self.on_request(rt, conn, &message, request.root(), status),
            Err(error) => {
                let client = self.label(conn);
                rt.log(Level::Warning, format!("Invalid XML from client {client}: {error}"));
                self.acknowledge(rt, conn, &message, ExitCode::PROTOCOL);
                None
            }
        }
    }

    fn on_request(
        &mut self,
        rt: &mut Runtime,
        conn: Conn,
        message: &IpcMessage,
        request: NodeRef<'_>,
        status: Status,
    ) -> Option<ClientEvent> {
        match request.attr("crm_task").unwrap_or_default() {
            "ping" => {
                self.acknowledge(rt, conn, message, ExitCode::INDETERMINATE);
                self.answer_ping(rt, conn, request, status);
                request.attr("crm_sys_from")?.contains("sbd").then_some(ClientEvent::PingFromSbd)
            }
            "quit" => {
                self.acknowledge(rt, conn, message, ExitCode::INDETERMINATE);
                self.answer_quit(rt, conn, request).then_some(ClientEvent::Quit)
            }
            // pacemakerd has no peer cache to remove a node from.
            "rm_node_cache" => {
                self.acknowledge(rt, conn, message, ExitCode::OK);
                None
            }
            task => {
                let client = self.label(conn);
                let text =
                    format!("Processed {task} request from IPC client {client}: Invalid request");
                rt.log(Level::Warning, text);
                self.acknowledge(rt, conn, message, ExitCode::INVALID_PARAM);
                None
            }
        }
    }

    fn answer_ping(&mut self, rt: &mut Runtime, conn: Conn, request: NodeRef<'_>, status: Status) {
        let last_progress = status.last_progress_s.to_string();
        let attributes = [
            ("crm_subsystem", request.attr("crm_sys_to").unwrap_or_default()),
            ("pacemakerd_state", status.phase.name()),
            ("crm-timestamp", &last_progress),
            ("result", "ok"),
        ];
        let reply = build_reply(request, "handle_ping_request", "ping_response", &attributes);
        self.send_reply(rt, conn, reply);
    }

    /// Returns whether the client may shut Pacemaker down. Members of the cluster group may
    /// connect, but a user that ACLs restrict must not be able to stop a node this way.
    fn answer_quit(&mut self, rt: &mut Runtime, conn: Conn, request: NodeRef<'_>) -> bool {
        let is_allowed = self.clients.get(conn).is_some_and(|client| client.privileged);
        if is_allowed {
            let text = format!(
                "Shutting down in response to IPC request {} from {}",
                request.attr("reference").unwrap_or("(unnamed)"),
                request.attr("origin").unwrap_or("(unknown)")
            );
            rt.log(Level::Notice, text);
        } else {
            let text =
                format!("Ignoring shutdown request from unprivileged client {}", self.label(conn));
            rt.log(Level::Warning, text);
        }
        let status = if is_allowed { ExitCode::OK } else { ExitCode::INSUFFICIENT_PRIV };
        let attributes = [("op-status", &*status.0.to_string())];
        let reply = build_reply(request, "handle_shutdown_request", "shutdown", &attributes);
        self.send_reply(rt, conn, reply);
        is_allowed
    }

    fn acknowledge(
        &mut self,
        rt: &mut Runtime,
        conn: Conn,
        request: &IpcMessage,
        status: ExitCode,
    ) {
        if let Some(ack) = acknowledgement(request.flags, "ack", "pcmk_ipc_dispatch", None, status)
            && let Ok(frame) =
                self.clients.response(conn, request.id, Flags::SERVER_EVENT, ack.as_bytes())
        {
            rt.push(Output::Frame { conn, frame });
        }
    }

    /// Sends a reply as an IPC event, because a request has only one IPC response and the `ack` has
    /// used it.
    fn send_reply(&mut self, rt: &mut Runtime, conn: Conn, reply: Result<String, ReplyError>) {
        match reply.and_then(|xml| Ok(self.clients.event(Flags::NONE, xml.as_bytes())?)) {
            Ok(frame) => rt.push(Output::Frame { conn, frame }),
            Err(error) => {
                let client = self.label(conn);
                rt.log(Level::Warning, format!("Could not send reply to client {client}: {error}"));
            }
        }
    }

    fn label(&self, conn: Conn) -> &str {
        self.clients.get(conn).map_or("(gone)", |client| client.label())
    }
}

/// The reply to a request, with sender and recipient swapped. Its data is one `tag` element.
fn build_reply(
    request: NodeRef<'_>,
    origin: &str,
    tag: &str,
    attributes: &[(&str, &str)],
) -> Result<String, ReplyError> {
    let mut document = Document::new("create_reply_adv")?;
    let root = document.root().id();
    let header = [
        ("origin", Some(origin)),
        ("t", Some("crmd")),
        ("version", Some(FeatureSet::DEFAULT_TEXT)),
        ("subt", Some("response")),
        ("reference", request.attr("reference")),
        ("crm_task", request.attr("crm_task")),
        ("crm_sys_to", request.attr("crm_sys_from")),
        ("crm_sys_from", request.attr("crm_sys_to")),
        ("crm_host_to", request.attr("src").filter(|host| !host.is_empty())),
    ];
    for (name, value) in header {
        if let Some(value) = value {
            document.set_attr(root, name, value)?;
        }
    }
    let wrapper = document.add_element(root, "crm_xml")?;
    let data = document.add_element(wrapper, tag)?;
    for (name, value) in attributes {
        document.set_attr(data, name, value)?;
    }
    Ok(document.to_text(Form::default()))
}
