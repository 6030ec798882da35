//! The controller's local clients, such as `crm_node`, `crmadmin` and `crm_resource`.

use std::sync::Arc;

use ha_xml::{Document, Form, NodeRef};
use messaging::ipc::{Clients, Flags, Users, acknowledgement};
use pcmk_types::codes::ExitCode;
use sansio::edge::{Conn, Credentials, Frame, Level, Output};

use crate::message::{data, system};
use crate::runtime::Runtime;
use crate::xml::{number, parse, set_root};

const NAME_MAX: usize = 256;

pub(crate) struct ClientServer {
    clients: Clients,
    users: Arc<dyn Users>,
}

impl ClientServer {
    pub(crate) fn new(clients: Clients, users: Arc<dyn Users>) -> Self {
        Self { clients, users }
    }

    pub(crate) fn on_accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        self.clients.accepted(conn, service, peer, &*self.users);
    }

    pub(crate) fn on_closed(&mut self, conn: Conn) {
        self.clients.closed(conn);
    }

    /// Evicts a client whose queue is full.
    pub(crate) fn on_blocked(&mut self, rt: &mut Runtime, conn: Conn) {
        if self.clients.closed(conn).is_some() {
            let reason = "it is not reading its messages";
            rt.log(Level::Warning, format!("Evicting a client because {reason}"));
            rt.push(Output::Close { conn, why: reason.into() });
        }
    }

    /// Acknowledges a request. Returns it for routing if the client is allowed to make it.
    pub(crate) fn on_frame(
        &mut self,
        rt: &mut Runtime,
        conn: Conn,
        frame: &Frame,
    ) -> Option<Document> {
        let mut request = self.receive(rt, conn, frame)?;
        let client = self.clients.get(conn)?;
        // Only root and the cluster user may act for another user.
        let user = request.root().attr("crm_user").filter(|_| client.privileged);
        let user = user.unwrap_or(&client.user).to_owned();
        set_root(&mut request, "crm_user", &user);
        // Upstream's controllers read this attribute first.
        set_root(&mut request, "acl_target", &user);
        set_root(&mut request, "crm_sys_from", &client.id);
        // The receiving controller sets the source node, so a client cannot forge it.
        let root = request.root().id();
        request.remove_attr(root, "src");
        // // If a request is at the XML limits, its user cannot be added, and without a user it
        // would count as privileged.
        if ["crm_user", "acl_target"].iter().any(|name| request.root().attr(name) != Some(&user)) {
            let text = format!("Rejecting request from user {user}: it has too many attributes");
            rt.log(Level::Warning, text);
            return None;
        }
        let task = request.root().attr("crm_task").unwrap_or_default();
        if task == "hello" {
            self.on_hello(rt, conn, request.root());
            return None;
        }
        if !client.privileged && !is_for_users(request.root()) {
            let text = format!(
                "Rejecting {task} request from user {}: it requires root or the cluster user",
                client.user
            );
            rt.log(Level::Warning, text);
            return None;
        }
        Some(request)
    }

    /// Sends a message to the client with this ID.
    pub(crate) fn send(&mut self, rt: &mut Runtime, id: &str, message: &Document) {
        let Some(conn) = self.clients.by_id(id).map(|client| client.conn) else {
            let text = format!("Received invalid request: unknown subsystem '{id}'");
            return rt.log(Level::Info, text);
        };
        match self.clients.event(Flags::NONE, message.to_text(Form::UNFORMATTED).as_bytes()) {
            Ok(frame) => rt.push(Output::Frame { conn, frame }),
            Err(error) => {
                rt.log(Level::Warning, format!("Could not reply to client {id}: {error}"));
            }
        }
    }

    fn receive(&mut self, rt: &mut Runtime, conn: Conn, frame: &Frame) -> Option<Document> {
        self.clients.get(conn)?;
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(error) => {
                rt.log(Level::Warning, format!("Dropping invalid message from a client: {error}"));
                return None;
            }
        };
        let request = parse(&text.text).ok();
        let status = if request.is_some() { ExitCode::INDETERMINATE } else { ExitCode::PROTOCOL };
        if let Some(ack) = acknowledgement(text.flags, "ack", "controld", None, status)
            && let Ok(frame) = self.clients.response(conn, text.id, text.flags, ack.as_bytes())
        {
            rt.push(Output::Frame { conn, frame });
        }
        request
    }

    /// Records the name in a client's hello, or disconnects the client if that lacks a valid name
    /// or protocol version.
    fn on_hello(&mut self, rt: &mut Runtime, conn: Conn, hello: NodeRef<'_>) {
        let source = data(hello).unwrap_or(hello);
        let has_version = ["major_version", "minor_version"]
            .iter()
            .all(|name| number::<i64>(source, name).is_some_and(|version| version >= 0));
        let name = source.attr("client_name").filter(|name| (1..=NAME_MAX).contains(&name.len()));
        if let Some(name) = name.filter(|_| has_version) {
            return self.clients.set_name(conn, name);
        }
        let reason = "its hello message lacks a valid name or version";
        rt.log(Level::Warning, format!("Rejecting a client: {reason}"));
        self.clients.closed(conn);
        rt.push(Output::Close { conn, why: reason.into() });
    }
}

/// [CTRL-46] Whether a request is one that tools make. With the requests that controllers send
/// each other, any member of the cluster's group could run agents as root or shut nodes down.
pub(crate) fn is_for_users(request: NodeRef<'_>) -> bool {
    const TASKS: &[&str] = &[
        "ping",
        "node-info",
        "list-nodes",
        "lrm_delete",
        "lrm_fail",
        "probe_again",
        "rm_node_cache",
    ];
    let attr = |name: &str| request.attr(name).unwrap_or_default();
    TASKS.contains(&attr("crm_task"))
        && [system::CONTROLLER, system::DC].contains(&attr("crm_sys_to"))
}
