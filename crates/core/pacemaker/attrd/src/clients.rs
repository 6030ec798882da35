//! Clients and their requests.

use messaging::cluster::Destination;
use messaging::ipc::{Flags, Text, acknowledgement};
use pcmk_types::codes::ExitCode;
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::{Conn, Credentials, Frame, Level, Output};

use crate::Attrs;
use crate::increment::increased;
use crate::message::{Message, PROTOCOL, SEVERAL, number};
use crate::sync_points::Point;
use crate::update::Task;

/// Held back, also who raised the limit.
const HELD: u8 = 2;

impl Attrs {
    pub(crate) fn accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        if self.leaving {
            let why = "the attribute manager is shutting down".to_owned();
            return self.out.push(Output::Close { conn, why });
        }
        self.clients.accepted(conn, service, peer, &*self.config.users);
        if self.congested {
            self.out.push(Output::FlowControl { conn, level: HELD });
        }
    }

    pub(crate) fn closed(&mut self, conn: Conn, why: &str) {
        self.waits.forget(conn);
        if let Some(client) = self.clients.closed(conn) {
            self.log(Level::Debug, format!("Client {} disconnected: {why}", client.label()));
        }
    }

    /// A client that does not read what it is sent is given up.
    pub(crate) fn blocked(&mut self, conn: Conn) {
        if let Some(client) = self.clients.get(conn) {
            let why = "it is not reading its messages".to_owned();
            let text = format!("Evicting client {}: {why}", client.label());
            self.log(Level::Warning, text);
            self.drop_client(conn, why);
        }
    }

    fn drop_client(&mut self, conn: Conn, why: String) {
        self.waits.forget(conn);
        self.clients.closed(conn);
        self.out.push(Output::Close { conn, why });
    }

    pub(crate) fn drop_clients(&mut self) {
        for conn in self.conns() {
            self.drop_client(conn, "the attribute manager is shutting down".into());
        }
    }

    pub(crate) fn client_label(&self, conn: Conn) -> String {
        self.clients.get(conn).map_or("(disconnected)", |client| client.label()).to_owned()
    }

    fn conns(&self) -> Vec<Conn> {
        self.clients.iter().map(|client| client.conn).collect()
    }

    /// The cluster takes no more at the moment: neither do we.
    pub(crate) fn congest(&mut self, many: bool) {
        self.congested = many;
        let level = if many { HELD } else { 0 };
        for conn in self.conns() {
            self.out.push(Output::FlowControl { conn, level });
        }
    }

    pub(crate) fn frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let Some(client) = self.clients.get(conn) else { return };
        let (label, user, privileged) =
            (client.label().to_owned(), client.user.clone(), client.privileged);
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(why) => {
                let text = format!("Dropping invalid message from client {label}: {why}");
                return self.log(Level::Warning, text);
            }
        };
        match Message::read(&text.text) {
            Ok(mut message) => {
                if set_user(&mut message, &user, privileged) {
                    return self.authorize(now, conn, &text, message);
                }
                let why = "it has too many attributes or names";
                self.log(Level::Warning, format!("Dropping message from client {label}: {why}"));
                self.acknowledge(conn, &text, ExitCode::PROTOCOL);
            }
            Err(why) => {
                self.log(
                    Level::Warning,
                    format!("Dropping message with invalid XML from client {label}: {why}"),
                );
                self.acknowledge(conn, &text, ExitCode::PROTOCOL);
            }
        }
    }

    pub(crate) fn request(&mut self, now: Now, conn: Conn, text: &Text, message: Message) {
        match message.task().unwrap_or("(none)") {
            "update" | "update-both" | "update-delay" => self.ask_update(now, conn, text, message),
            "clear-failure" => {
                let message = self.wait_or_answer(now, conn, text, message);
                self.broadcast(now, message);
            }
            "query" => self.answer_query(conn, text, &message),
            "refresh" => {
                self.acknowledge(conn, text, ExitCode::INDETERMINATE);
                self.log(Level::Info, "Updating all attributes".into());
                self.write_all(now, true);
            }
            "peer-remove" => {
                self.acknowledge(conn, text, ExitCode::INDETERMINATE);
                self.ask_removal(now, message);
            }
            task => {
                let text_of_log = format!("Unknown IPC request {task} from a client");
                self.log(Level::Error, text_of_log);
                self.acknowledge(conn, text, ExitCode::PROTOCOL);
            }
        }
    }

    /// An acknowledgement, whether or not the client says that it wants one: all that
    /// were ever released wait for it.
    pub(crate) fn acknowledge(&mut self, conn: Conn, request: &Text, status: ExitCode) {
        let flags = request.flags.with(Flags::CLIENT_RESPONSE);
        let protocol = PROTOCOL.to_string();
        if let Some(answer) = acknowledgement(flags, "ack", "attrd", Some(&protocol), status) {
            self.respond(conn, request, &answer);
        }
    }

    fn respond(&mut self, conn: Conn, request: &Text, answer: &str) {
        match self.clients.response(conn, request.id, request.flags, answer.as_bytes()) {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(why) => self.log(Level::Warning, format!("Could not reply to a client: {why}")),
        }
    }

    /// A client that wants to know when its request is carried out hears of it then,
    /// any other now.
    fn wait_or_answer(
        &mut self,
        now: Now,
        conn: Conn,
        text: &Text,
        mut message: Message,
    ) -> Message {
        match point(&message) {
            Some(point) => {
                let call = self.wait(now, conn, text, point);
                message.set("call-id", &call.to_string());
            }
            None => {
                message.remove("call-id");
                self.acknowledge(conn, text, ExitCode::INDETERMINATE);
            }
        }
        message
    }

    fn broadcast(&mut self, now: Now, mut message: Message) {
        // With it, peers would take a client's words for our vote.
        message.remove("crm_task");
        let call = number(message.attr("call-id"));
        let confirm = point(&message) == Some(Point::Cluster);
        if !self.send(now, Destination::All, message, confirm)
            && let Some(call) = call
        {
            self.wait_ends(call, ExitCode::DISCONNECT);
        }
    }

    fn ask_update(&mut self, now: Now, conn: Conn, text: &Text, message: Message) {
        let message = self.wait_or_answer(now, conn, text, message);
        let call = number(message.attr("call-id"));
        let task = message.task().unwrap_or_default().to_owned();
        if let Err(why) = self.prepare_update(now, message) {
            let client = self.client_label(conn);
            let text = format!("Processed {task} request from client {client}: Error ({why})");
            self.log(Level::Warning, text);
            if let Some(call) = call {
                self.wait_ends(call, ExitCode::NOSUCH);
            }
        }
    }

    /// Brings an update into the form in which peers get it: with nodes, names instead
    /// of patterns, and sums reckoned.
    fn prepare_update(&mut self, now: Now, mut message: Message) -> Result<(), String> {
        if message.root().elements().next().is_none() {
            if message.attr("attr_name").is_some() {
                message.complete(self)?;
                self.broadcast(now, message);
                return Ok(());
            }
            let pattern =
                message.attr("attr_regex").ok_or("the request has no attribute name or pattern")?;
            let pattern = pattern.to_owned();
            self.expand(&pattern, &mut message)?;
        }
        let parts = message.parts();
        if parts.is_empty() {
            // Nothing matches, which is no mistake.
            if let Some(call) = number(message.attr("call-id")) {
                self.wait_ends(call, ExitCode::INDETERMINATE);
            }
            return Ok(());
        }
        if self.lowest_protocol() >= SEVERAL {
            message.complete_parts(self)?;
            self.broadcast(now, message);
            return Ok(());
        }
        let last = parts.len() - 1;
        for (index, part) in parts.into_iter().enumerate() {
            let mut alone = message.alone(part);
            Task::named(alone.task())
                .ok_or("the request contains an operation that is not an update")?;
            if index < last {
                // The client waits for the last.
                alone.remove("call-id");
            }
            alone.complete(self)?;
            self.broadcast(now, alone);
        }
        Ok(())
    }

    /// An update for each attribute that a pattern matches.
    pub(crate) fn expand(&self, pattern: &str, message: &mut Message) -> Result<(), String> {
        let names: Vec<&str> = self.table.attributes.keys().map(String::as_str).collect();
        let found = self.config.patterns.matching(pattern, &names);
        let found = found.map_err(|why| format!("invalid pattern '{pattern}': {why}"))?;
        message.remove("attr_regex");
        for (name, _) in names.iter().zip(found).filter(|(_, found)| *found) {
            let part = message.add("op");
            message.set_of(part, "attr_name", name);
        }
        Ok(())
    }

    fn answer_query(&mut self, conn: Conn, text: &Text, message: &Message) {
        let Some(name) = message.attr("attr_name") else {
            self.log(Level::Warning, "Ignoring client query without an attribute name".into());
            return self.acknowledge(conn, text, ExitCode::PROTOCOL);
        };
        let mut reply = Message::new("query");
        reply.remove("task");
        reply.set("t", "attrd");
        reply.set("subt", "query");
        reply.set("attr_version", &PROTOCOL.to_string());
        if let Some(attribute) = self.table.get(name) {
            reply.set("attr_name", name);
            let host = message.attr("attr_host");
            let host = host.map(|host| {
                if host.eq_ignore_ascii_case("localhost") { self.own_name() } else { host }
            });
            let mut tell = |host: &str, value: Option<&str>| {
                let node = reply.add("node");
                reply.set_of(node, "attr_host", host);
                if let Some(value) = value {
                    reply.set_of(node, "attr_value", value);
                }
            };
            match host {
                Some(host) => tell(host, self.table.value(name, host)),
                None => {
                    // The reference's clients turn the order round.
                    for value in attribute.values.values().rev() {
                        tell(&value.host, value.current.as_deref());
                    }
                }
            }
        }
        self.respond(conn, text, &reply.to_text());
    }

    /// The node that a `peer-remove` request names, by its name or by its ID.
    pub(crate) fn node_to_remove(&self, message: &Message) -> Option<String> {
        let by_id = || {
            let node = u32::try_from(number(message.attr("attr_host_id"))?).ok()?;
            self.name_of(Node(node))
        };
        message.attr("attr_host").map(str::to_owned).or_else(by_id)
    }

    fn ask_removal(&mut self, now: Now, mut message: Message) {
        let Some(name) = self.node_to_remove(&message) else {
            let text = "Ignoring a request to remove the attributes of an unknown node";
            return self.log(Level::Info, text.into());
        };
        message.set("attr_host", &name);
        message.remove("call-id");
        self.broadcast(now, message);
    }

    /// A node's name, if it is known.
    pub(crate) fn name_of(&self, node: Node) -> Option<String> {
        let mut peers = self.cluster.peers().iter();
        let peer = peers.find(|(_, peer)| peer.node == Some(node));
        let listed = || self.listed.iter().find(|(other, _)| *other == node)?.1.clone();
        peer.and_then(|(_, peer)| peer.name.clone()).or_else(listed)
    }
}

impl Message {
    /// Adds what a client may leave out of an update.
    fn complete(&mut self, attrs: &Attrs) -> Result<(), String> {
        let root = self.root().id();
        self.complete_part(root, attrs)
    }

    fn complete_parts(&mut self, attrs: &Attrs) -> Result<(), String> {
        self.parts().into_iter().try_for_each(|part| self.complete_part(part, attrs))
    }

    fn complete_part(&mut self, part: ha_xml::NodeId, attrs: &Attrs) -> Result<(), String> {
        let attr = |name| self.part(part).attr(name).or_else(|| self.attr(name)).map(str::to_owned);
        let name = attr("attr_name").ok_or("an update in the request has no attribute name")?;
        if Task::named(attr("task").as_deref()) == Some(Task::Delay)
            && attrs.table.get(&name).is_none()
        {
            return Err(format!("Attribute {name} does not exist"));
        }
        let (host, value) = (attr("attr_host"), attr("attr_value"));
        if host.is_none()
            && let Some(own) = &attrs.own
        {
            self.set_of(part, "attr_host", &own.name);
            self.set_of(part, "attr_host_id", &own.node.0.to_string());
        }
        let host = host.as_deref().unwrap_or(attrs.own_name());
        let present = attrs.table.value(&name, host);
        if let Some(sum) = value.and_then(|value| increased(&value, present)) {
            self.set_of(part, "attr_value", &sum.to_string());
        }
        Ok(())
    }
}

/// What a client waits for; with several updates the first says it.
fn point(message: &Message) -> Option<Point> {
    let of_part = || message.root().elements().find_map(|part| part.attr("attr_sync_point"));
    message.attr("attr_sync_point").or_else(of_part).and_then(Point::named)
}

/// In whose name an attribute is written: only the privileged may name another. Returns false if
/// the message is at the XML limits: without its user, it would be free of ACLs.
fn set_user(message: &mut Message, peer: &str, privileged: bool) -> bool {
    let wanted = message.attr("acl_target").or_else(|| message.attr("attr_user"));
    let user = wanted.filter(|_| privileged).unwrap_or(peer).to_owned();
    message.set("acl_target", &user);
    message.set("attr_user", &user);
    for part in message.parts().into_iter().filter(|_| !privileged) {
        message.set_of(part, "attr_user", &user);
    }
    message.attr("attr_user") == Some(&user)
}
