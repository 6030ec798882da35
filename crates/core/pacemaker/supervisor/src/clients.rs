//! Clients: who asks how we are, and who orders the end.

use ha_xml::{Document, EditError, Form, NodeRef};
use messaging::ipc::{Flags, Text, acknowledgement};
use pcmk_types::FeatureSet;
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::edge::{Conn, Frame, Level, Output};

use crate::daemon::{Phase, Supervisor};

impl Supervisor {
    pub(crate) fn frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(why) => {
                let label = self.label(conn);
                let text = format!("Could not read message from client {label}: {why}");
                return self.log(Level::Warning, text);
            }
        };
        match Document::parse(&text.text) {
            Ok(request) => self.request(now, conn, &text, &request),
            Err(why) => {
                let label = self.label(conn);
                self.log(Level::Warning, format!("Invalid XML from client {label}: {why}"));
                self.acknowledge(conn, &text, ExitCode::PROTOCOL);
            }
        }
    }

    fn label(&self, conn: Conn) -> String {
        self.clients.get(conn).map_or("(gone)", |client| client.label()).to_owned()
    }

    fn request(&mut self, now: Now, conn: Conn, text: &Text, request: &Document) {
        let root = request.root();
        match root.attr("crm_task") {
            Some("ping") => {
                self.acknowledge(conn, text, ExitCode::INDETERMINATE);
                self.pinged(conn, root);
                if root.attr("crm_sys_from").is_some_and(|from| from.contains("sbd")) {
                    self.seen_by_sbd(now, conn);
                }
            }
            Some("quit") => {
                self.acknowledge(conn, text, ExitCode::INDETERMINATE);
                self.asked_to_quit(now, conn, root);
            }
            // We keep no peers that could be forgotten.
            Some("rm_node_cache") => self.acknowledge(conn, text, ExitCode::OK),
            task => {
                let (task, label) = (task.unwrap_or_default(), self.label(conn));
                let text_of_log =
                    format!("Processed {task} request from IPC client {label}: Invalid request");
                self.log(Level::Warning, text_of_log);
                self.acknowledge(conn, text, ExitCode::INVALID_PARAM);
            }
        }
    }

    fn acknowledge(&mut self, conn: Conn, text: &Text, status: ExitCode) {
        let Some(ack) = acknowledgement(text.flags, "ack", "pcmk_ipc_dispatch", None, status)
        else {
            return;
        };
        let sent = self.clients.response(conn, text.id, Flags::SERVER_EVENT, ack.as_bytes());
        if let Ok(frame) = sent {
            self.out.push(Output::Frame { conn, frame });
        }
    }

    fn pinged(&mut self, conn: Conn, request: NodeRef<'_>) {
        let progress = self.progress_s.to_string();
        let attributes = [
            ("crm_subsystem", request.attr("crm_sys_to").unwrap_or_default()),
            ("pacemakerd_state", self.phase.name()),
            ("crm-timestamp", &progress),
            ("result", "ok"),
        ];
        let reply = reply(request, "handle_ping_request", "ping_response", &attributes);
        self.answer(conn, reply);
    }

    /// What sbd has waited for, or we for it.
    fn seen_by_sbd(&mut self, now: Now, conn: Conn) {
        self.sbd_asked = true;
        match self.phase {
            Phase::Waiting => {
                self.log(Level::Notice, "Received startup-trigger from SBD.");
                self.start(now);
            }
            Phase::Stopped => {
                self.log(Level::Notice, "Shutdown-complete-state passed to SBD.");
                self.reported_to = Some(conn);
            }
            Phase::Connecting
            | Phase::Searching
            | Phase::Starting
            | Phase::Running
            | Phase::Stopping(_)
            | Phase::Farewell => {}
        }
    }

    /// Members of the cluster's group may connect, but whoever is restricted by
    /// access control must not stop a node past it.
    fn asked_to_quit(&mut self, now: Now, conn: Conn, request: NodeRef<'_>) {
        let allowed = self.clients.get(conn).is_some_and(|client| client.privileged);
        let status = if allowed { ExitCode::OK } else { ExitCode::INSUFFICIENT_PRIV };
        let code = status.0.to_string();
        let answer = reply(request, "handle_shutdown_request", "shutdown", &[("op-status", &code)]);
        if allowed {
            let text = format!(
                "Shutting down in response to IPC request {} from {}",
                request.attr("reference").unwrap_or("(unnamed)"),
                request.attr("origin").unwrap_or("(unknown)")
            );
            self.log(Level::Notice, text);
        } else {
            let text =
                format!("Ignoring shutdown request from unprivileged client {}", self.label(conn));
            self.log(Level::Warning, text);
        }
        self.answer(conn, answer);
        if allowed {
            self.shut_down(now);
        }
    }

    fn answer(&mut self, conn: Conn, reply: Result<Vec<u8>, EditError>) {
        let frame = reply.map_err(|why| why.to_string()).and_then(|reply| {
            self.clients.event(Flags::NONE, &reply).map_err(|why| why.to_string())
        });
        match frame {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(why) => {
                let label = self.label(conn);
                self.log(Level::Warning, format!("Could not send reply to client {label}: {why}"));
            }
        }
    }

    pub(crate) fn client_closed(&mut self, now: Now, conn: Conn) {
        self.clients.closed(conn);
        if self.reported_to == Some(conn) && self.phase == Phase::Stopped {
            self.reported_to = None;
            self.finish(now);
        }
    }
}

/// The reply to a request: sender and receiver change places.
fn reply(
    request: NodeRef<'_>,
    by: &str,
    tag: &str,
    attributes: &[(&str, &str)],
) -> Result<Vec<u8>, EditError> {
    let mut document = Document::new("create_reply_adv")?;
    let root = document.root().id();
    let head = [
        ("origin", Some(by)),
        ("t", Some("crmd")),
        ("version", Some(FeatureSet::DEFAULT_TEXT)),
        ("subt", Some("response")),
        ("reference", request.attr("reference")),
        ("crm_task", request.attr("crm_task")),
        ("crm_sys_to", request.attr("crm_sys_from")),
        ("crm_sys_from", request.attr("crm_sys_to")),
        ("crm_host_to", request.attr("src").filter(|host| !host.is_empty())),
    ];
    for (name, value) in head {
        if let Some(value) = value {
            document.set_attr(root, name, value)?;
        }
    }
    let data = document.add_element(root, "crm_xml")?;
    let data = document.add_element(data, tag)?;
    for (name, value) in attributes {
        document.set_attr(data, name, value)?;
    }
    Ok(document.to_text(Form::default()).into_bytes())
}
