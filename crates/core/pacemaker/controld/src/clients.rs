//! Clients on this node: `crm_node`, `crmadmin`, `crm_resource` and others that
//! have something to say to a controller.

use crm_ipc::{Flags, acknowledgement};
use ha_types::codes::ExitCode;
use ha_xml::{Document, Form, NodeRef};
use sansio::Now;
use sansio::edge::{Conn, Frame, Level, Output};

use crate::Controller;
use crate::line::parse;
use crate::note::{data, set, system};

const NAME_MAX: usize = 256;

impl Controller {
    pub(crate) fn client_said(&mut self, now: Now, conn: Conn, frame: &Frame) {
        if self.clients.get(conn).is_none() {
            return;
        }
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(why) => {
                let text = format!("Dropping invalid message from a client: {why}");
                return self.log(Level::Warning, text);
            }
        };
        let parsed = parse(&text.text);
        let status = if parsed.is_ok() { ExitCode::INDETERMINATE } else { ExitCode::PROTOCOL };
        if let Some(ack) = acknowledgement(text.flags, "ack", "controld", None, status)
            && let Ok(frame) = self.clients.response(conn, text.id, text.flags, ack.as_bytes())
        {
            self.out.push(Output::Frame { conn, frame });
        }
        let Ok(mut doc) = parsed else { return };
        let Some(client) = self.clients.get(conn) else { return };
        let (id, user, privileged) = (client.id.clone(), client.user.clone(), client.privileged);
        // Whose rights count: root and the cluster's user may name another.
        let wanted = doc.root().attr("crm_user").filter(|_| privileged).unwrap_or(&user).to_owned();
        let root = doc.root().id();
        set(&mut doc, root, "crm_user", &wanted);
        // The reference's controllers look here first.
        set(&mut doc, root, "acl_target", &wanted);
        set(&mut doc, root, "crm_sys_from", &id);
        // Where it comes from is for those to say who pass it on.
        doc.remove_attr(root, "src");
        if doc.root().attr("crm_task") == Some("hello") {
            return self.introduced(conn, &doc);
        }
        if !privileged && !is_for_users(doc.root()) {
            let task = doc.root().attr("crm_task").unwrap_or_default();
            let text = format!(
                "Rejecting {task} request from user {user}: it requires root or the cluster user"
            );
            return self.log(Level::Warning, text);
        }
        self.route(now, doc, true);
    }

    /// A client says its name and the version of what it speaks.
    fn introduced(&mut self, conn: Conn, hello: &Document) {
        let root = hello.root();
        let source = data(root).unwrap_or(root);
        let is_version = |name: &str| {
            source
                .attr(name)
                .and_then(|text| text.trim().parse::<i64>().ok())
                .is_some_and(|n| n >= 0)
        };
        let name =
            source.attr("client_name").filter(|name| !name.is_empty() && name.len() <= NAME_MAX);
        match name.filter(|_| is_version("major_version") && is_version("minor_version")) {
            Some(name) => self.clients.set_name(conn, name),
            None => {
                let why = "its hello message lacks a valid name or version";
                self.log(Level::Warning, format!("Rejecting a client: {why}"));
                self.clients.closed(conn);
                self.out.push(Output::Close { conn, why: why.into() });
            }
        }
    }

    /// Tells a client something, by its id.
    pub(crate) fn tell_client(&mut self, id: &str, doc: &Document) {
        let own = self.own_name().to_owned();
        self.tell_client_as(id, doc, Some(&own));
    }

    /// With the node that says it, if one does.
    pub(crate) fn tell_client_as(&mut self, id: &str, doc: &Document, from: Option<&str>) {
        let Some(conn) = self.clients.by_id(id).map(|client| client.conn) else {
            return self
                .log(Level::Info, format!("Received invalid request: unknown subsystem '{id}'"));
        };
        let mut doc = doc.snapshot();
        let root = doc.root().id();
        if let Some(from) = from.filter(|_| doc.root().attr("src").is_none()) {
            set(&mut doc, root, "src", from);
        }
        match self.clients.event(Flags::NONE, doc.to_text(Form::UNFORMATTED).as_bytes()) {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(why) => self.log(Level::Warning, format!("Could not reply to client {id}: {why}")),
        }
    }

    /// A client that does not take what is sent to it is given up.
    pub(crate) fn client_is_slow(&mut self, conn: Conn) {
        if self.clients.closed(conn).is_some() {
            let why = "it is not reading its messages";
            self.log(Level::Warning, format!("Evicting a client because {why}"));
            self.out.push(Output::Close { conn, why: why.into() });
        }
    }
}

/// [CTRL-46] What tools ask. All else is what controllers tell each other: with it any member of
/// the cluster's group could run agents as root, or send nodes away.
fn is_for_users(request: NodeRef<'_>) -> bool {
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
