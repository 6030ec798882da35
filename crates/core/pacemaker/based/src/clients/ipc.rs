//! Receives the requests of local clients.

use cib::CallOptions;
use ha_xml::Element;
use messaging::ipc::{Flags, IpcMessage, acknowledgement};
use pcmk_types::codes::ExitCode;
use sansio::edge::{Conn, Frame, Level};

use super::Clients;
use crate::outbox::{Outbox, Output};
use crate::rc;
use crate::request::{BindError, Request};

impl Clients {
    /// Decodes a local client's frame. A registration, a subscription or an invalid message is
    /// handled here. A request for the CIB is returned, bound to the client's identity.
    pub(crate) fn receive_ipc(
        &mut self,
        conn: Conn,
        frame: &Frame,
        out: &mut Outbox,
    ) -> Option<Request> {
        let (message, mut request) = self.decode(conn, frame, out)?;
        self.sessions.get_mut(&conn)?.start_sync_call(message.id, &request);
        self.identify(conn, &request);
        let client = self.registry.get(conn)?;
        if let Err(error) = request.bind_to_local_client(client) {
            let code = match error {
                BindError::NoRoomForUser => rc::EMSGSIZE,
                BindError::AmbiguousUser => rc::EPROTO,
            };
            self.refuse(conn, &request, code, out);
            return None;
        }
        // [BASED-9] Drop a part of a transaction that arrives alone. It is valid only inside the
        // commit request.
        if request.has(CallOptions::TRANSACTION) {
            return None;
        }
        match request.operation_name() {
            "register" => self.register(conn, &message, out),
            "cib_notify" => {
                let status = self.subscribe(conn, &request);
                self.acknowledge(conn, &message, "ack", status, out);
            }
            _ => return Some(request),
        }
        None
    }

    fn decode(
        &mut self,
        conn: Conn,
        frame: &Frame,
        out: &mut Outbox,
    ) -> Option<(IpcMessage, Request)> {
        if !self.sessions.contains_key(&conn) {
            return None;
        }
        let message = match self.registry.request(conn, frame) {
            Ok(message) => message,
            Err(error) => {
                let label = self.label(conn);
                let text = format!("Dropping invalid message from client {label}: {error}");
                out.log(Level::Warning, text);
                return None;
            }
        };
        match Request::parse(&message.text) {
            Ok(request) => Some((message, request)),
            Err(error) => {
                let text = format!("Dropping client message with invalid XML: {error}");
                out.log(Level::Warning, text);
                self.acknowledge(conn, &message, "nack", ExitCode::PROTOCOL, out);
                None
            }
        }
    }

    /// Responds to `register` with the client's ID.
    fn register(&mut self, conn: Conn, message: &IpcMessage, out: &mut Outbox) {
        if let Some(session) = self.sessions.get_mut(&conn) {
            session.cancel_sync_call();
        }
        if let Some(client) = self.registry.get(conn)
            && message.flags.contains(Flags::CLIENT_RESPONSE)
        {
            let response = Element::new("cib_common_callback_worker")
                .with("cib_op", "register")
                .with("cib_clientid", client.id.as_str());
            self.respond(conn, message, &response.to_message(), out);
        }
    }

    /// Sends an `ack` or a `nack`, if the client expects a response.
    fn acknowledge(
        &mut self,
        conn: Conn,
        message: &IpcMessage,
        tag: &str,
        status: ExitCode,
        out: &mut Outbox,
    ) {
        if let Some(response) = acknowledgement(message.flags, tag, "based", None, status) {
            self.respond(conn, message, &response, out);
        }
    }

    fn respond(&mut self, conn: Conn, message: &IpcMessage, response: &str, out: &mut Outbox) {
        match self.registry.response(conn, message.id, message.flags, response.as_bytes()) {
            Ok(frame) => out.push(Output::Frame { conn, frame }),
            Err(error) => self.log_reply_error(conn, &error, out),
        }
    }
}
