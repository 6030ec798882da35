//! Clients: their requests, the answers to them, and notices.

pub(crate) mod session;

use cib::{CallOptions, Operation};
use messaging::ipc::{Flags, IpcError, Text, acknowledgement};
use pcmk_types::codes::ExitCode;
use sansio::edge::{Conn, Credentials, Frame, Level, Output};
use sansio::{Now, mutant};

use crate::clients::session::{Asker, Notice, Session, Waiting, is_daemon};
use crate::daemon::READ_ONLY;
use crate::daemon::execute::{Done, reply};
use crate::request::{Request, set_user};
use crate::route::{Local, local};
use crate::{Based, rc};

/// Names longer than this are nobody's.
const NAME_MAX: usize = 256;

impl Based {
    pub(crate) fn accepted(&mut self, conn: Conn, service: &str, peer: Credentials) {
        if self.leaving.is_some() {
            let why = "the CIB manager is shutting down".to_string();
            return self.out.push(Output::Close { conn, why });
        }
        self.clients.accepted(conn, service, peer, &*self.users);
        self.sessions.insert(conn, Session::default());
        if self.congested {
            self.out.push(Output::FlowControl { conn, level: HELD });
        }
    }

    pub(crate) fn closed(&mut self, now: Now, conn: Conn, why: &str) {
        // A client may send an asynchronous request and exit. A synchronous one was interrupted.
        if self.sessions.get(&conn).is_some_and(|session| session.waiting.is_none()) {
            self.release_parked(now, conn);
        }
        self.sessions.remove(&conn);
        self.remote.remove(conn);
        self.disk.forget(conn);
        if let Some(client) = self.clients.closed(conn) {
            let text = format!("Client {} disconnected: {why}", client.label());
            self.log(Level::Debug, text);
        }
    }

    /// [BASED-5] A client that does not take what is sent to it is given up;
    /// daemons of the cluster have what the driver grants beyond.
    pub(crate) fn blocked(&mut self, conn: Conn) {
        let Some(session) = self.sessions.get(&conn) else { return };
        if session.daemon || mutant::active("BASED-5/remove") {
            return;
        }
        self.evict(conn, "it is not reading its messages");
    }

    pub(crate) fn evict(&mut self, conn: Conn, why: &str) {
        let label = self.clients.get(conn).map_or("?", |client| client.label()).to_string();
        self.log(Level::Warning, format!("Evicting client {label}: {why}"));
        self.drop_client(conn, why.into());
    }

    pub(crate) fn drop_client(&mut self, conn: Conn, why: String) {
        self.sessions.remove(&conn);
        self.remote.remove(conn);
        self.disk.forget(conn);
        self.clients.closed(conn);
        self.out.push(Output::Close { conn, why });
    }

    /// The cluster takes no more at the moment: neither do we, of those who can
    /// change something.
    pub(crate) fn congested(&mut self, many: bool) {
        self.congested = many;
        let level = if many { HELD } else { 0 };
        let writers = self.clients.iter().filter(|client| client.service != READ_ONLY);
        let writers = writers.filter(|client| !self.remote.has_session(client.conn));
        let conns: Vec<Conn> = writers.map(|client| client.conn).collect();
        for conn in conns {
            self.out.push(Output::FlowControl { conn, level });
        }
    }

    pub(crate) fn frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        if !self.sessions.contains_key(&conn) {
            return;
        }
        let text = match self.clients.request(conn, frame) {
            Ok(text) => text,
            Err(why) => return self.unreadable(conn, &why),
        };
        match Request::parse(&text.text) {
            Ok(request) => self.request(now, conn, &text, request),
            Err(why) => {
                self.log(
                    Level::Warning,
                    format!("Dropping client message with invalid XML: {why}"),
                );
                self.acknowledge(conn, &text, "nack", ExitCode::PROTOCOL);
            }
        }
    }

    fn unreadable(&mut self, conn: Conn, why: &IpcError) {
        let label = self.clients.get(conn).map_or("?", |client| client.label()).to_string();
        self.log(Level::Warning, format!("Dropping invalid message from client {label}: {why}"));
    }

    fn request(&mut self, now: Now, conn: Conn, text: &Text, mut request: Request) {
        let options = request.options();
        self.introduce(conn, text, &request, options);
        let Some(client) = self.clients.get(conn) else { return };
        let (id, user, privileged) = (client.id.clone(), client.user.clone(), client.privileged);
        let name = client.name.clone().unwrap_or_default();
        request.drop_words_of_peers();
        request.set("cib_clientid", &id);
        request.set("cib_clientname", &name);
        set_user(&mut request, &user, privileged);
        // A request at the XML limits has no room for the user, and would then be free of ACLs.
        if request.attr("cib_user").is_none() {
            return self.refuse(conn, &request, rc::EMSGSIZE);
        }
        let is_restricted = !privileged || request.attr("cib_user") != Some(&user);
        if is_restricted && !request.bind_parts() {
            return self.refuse(conn, &request, rc::EPROTO);
        }
        // Parts of a transaction come in it, never alone.
        if options.has(CallOptions::TRANSACTION) {
            return;
        }
        match request.name() {
            "register" => self.register(conn, text, &id),
            "cib_notify" => self.set_notice(conn, text, &request),
            _ => self.ask(now, conn, request),
        }
    }

    /// What every request may say of its client.
    fn introduce(&mut self, conn: Conn, text: &Text, request: &Request, options: CallOptions) {
        let Some(session) = self.sessions.get_mut(&conn) else { return };
        if options.has(CallOptions::SYNC_CALL) {
            let call = request.attr("cib_callid").map(str::to_owned);
            session.waiting = Some(Waiting { frame: text.id, call });
        }
        if session.named {
            return;
        }
        session.named = true;
        let Some(client) = self.clients.get(conn) else { return };
        let name = request.attr("cib_clientname").filter(|name| name.len() <= NAME_MAX);
        let trusted = client.privileged || mutant::active("BASED-5/weaken");
        session.daemon = trusted && name.is_some_and(is_daemon);
        let name = name.map_or_else(|| client.peer.pid.to_string(), str::to_string);
        self.clients.set_name(conn, &name);
    }

    fn register(&mut self, conn: Conn, text: &Text, id: &str) {
        if let Some(session) = self.sessions.get_mut(&conn) {
            session.waiting = None;
        }
        if text.flags.has(Flags::CLIENT_RESPONSE) {
            let answer = ha_xml::Element::new("cib_common_callback_worker")
                .with("cib_op", "register")
                .with("cib_clientid", id);
            self.respond(conn, text.id, text.flags, answer.to_message().as_bytes());
        }
    }

    fn set_notice(&mut self, conn: Conn, text: &Text, request: &Request) {
        let status = self.subscribe(conn, request);
        self.acknowledge(conn, text, "ack", status);
    }

    pub(crate) fn subscribe(&mut self, conn: Conn, request: &Request) -> ExitCode {
        let notice = request.attr("cib_notify_type").and_then(Notice::named);
        let on = request.attr("cib_notify_activate").and_then(|text| text.trim().parse().ok());
        let on = on.is_some_and(|number: i64| number != 0);
        match (notice, self.sessions.get_mut(&conn)) {
            (Some(notice), Some(session)) => {
                session.set(notice, on);
                if notice == Notice::Diff {
                    let omits_history = request.attr("systole_omit") == Some("history");
                    session.set(Notice::HistoryDiff, on && !omits_history);
                }
                ExitCode::OK
            }
            _ => ExitCode::INVALID_PARAM,
        }
    }

    fn acknowledge(&mut self, conn: Conn, text: &Text, tag: &str, status: ExitCode) {
        if let Some(answer) = acknowledgement(text.flags, tag, "based", None, status) {
            self.respond(conn, text.id, text.flags, answer.as_bytes());
        }
    }

    fn respond(&mut self, conn: Conn, id: i32, flags: Flags, text: &[u8]) {
        match self.clients.response(conn, id, flags, text) {
            Ok(frame) => self.out.push(Output::Frame { conn, frame }),
            Err(why) => self.unsendable(conn, &why),
        }
    }

    fn unsendable(&mut self, conn: Conn, why: &IpcError) {
        let label = self.clients.get(conn).map_or("?", |client| client.label()).to_string();
        self.log(Level::Warning, format!("Could not reply to client {label}: {why}"));
    }

    /// A request for the CIB.
    pub(crate) fn ask(&mut self, now: Now, conn: Conn, mut request: Request) {
        self.release_parked(now, conn);
        let Some(operation) = request.operation() else {
            self.log(Level::Error, format!("Operation '{}' is not valid", request.name()));
            return self.refuse(conn, &request, rc::EINVAL);
        };
        request.set("src", &self.own.clone());
        if let Err(code) = self.may(conn, operation).and_then(|()| self.admit(&request, operation))
        {
            return self.refuse(conn, &request, code);
        }
        if let Some(code) = self.refused_for_the_disk(now, conn, &request, operation) {
            return self.refuse(conn, &request, code);
        }
        if !self.park_for_check(now, conn, &request, operation) {
            self.dispatch(now, conn, &request, operation);
        }
    }

    /// Executes an admitted request, or sends it to the nodes that execute it.
    pub(crate) fn dispatch(
        &mut self,
        now: Now,
        conn: Conn,
        request: &Request,
        operation: Operation,
    ) {
        match local(operation, request.host(), &self.own, self.cluster.is_none()) {
            Local::Forward => self.forward(now, conn, request),
            Local::Here => {
                let done = self.perform(now, request, operation);
                self.answer_when_safe(now, conn, request, done);
            }
        }
    }

    /// [CIB-14] Refuses a request that other nodes would misread, before they get it.
    fn admit(&mut self, request: &Request, operation: Operation) -> Result<(), i32> {
        let by_xpath = operation.modifies() && request.options().has(CallOptions::XPATH);
        if !by_xpath && operation != Operation::CommitTransaction {
            return Ok(());
        }
        let groups = self.groups(request.attr("cib_user"));
        let call =
            cib::Call { groups: &groups, ..self.call(request, operation, request.data(), "") };
        self.cib.admit(&call).map_err(|refusal| {
            let reason = refusal.reason.as_deref().unwrap_or_default();
            self.log(Level::Notice, format!("{} request was refused: {reason}", operation.name()));
            refusal.code.0
        })
    }

    /// [BASED-1] Who connected to read changes nothing, and only root and the
    /// cluster's user say who is the primary.
    fn may(&self, conn: Conn, operation: Operation) -> Result<(), i32> {
        let Some(client) = self.clients.get(conn) else { return Err(rc::EACCES) };
        let reads = client.service == READ_ONLY && !mutant::active("BASED-1/remove");
        let decides = matches!(
            operation,
            Operation::Primary | Operation::Secondary | Operation::AllSecondary
        ) && !mutant::active("BASED-1/weaken");
        match operation.needs_privilege() && (reads || decides && !client.privileged) {
            true => Err(rc::EACCES),
            false => Ok(()),
        }
    }

    pub(crate) fn refuse(&mut self, conn: Conn, request: &Request, code: i32) {
        self.answer(conn, request, &Done::code(code));
    }

    /// Tells the client of a connection how its request went.
    pub(crate) fn answer(&mut self, conn: Conn, request: &Request, done: &Done) {
        let options = request.options();
        if options.has(CallOptions::DISCARD_REPLY) {
            return;
        }
        let asker = self.asker(conn, request);
        if let Err(IpcError::TooLong { .. }) = self.tell(asker, &reply(request, done)) {
            // The client gets the reason instead of waiting for what cannot come.
            let _ = self.tell(asker, &reply(request, &Done::code(rc::EMSGSIZE)));
        }
    }

    /// The client that a message of the cluster names, if it is there and waits.
    pub(crate) fn asker_of(&mut self, request: &Request) -> Option<Conn> {
        let id = request.attr("cib_clientid")?;
        self.clients.by_id(id).map(|client| client.conn)
    }

    /// Who asked for something, and whether he waits for just this answer: an
    /// upgrade is answered twice, and then he may have asked for something else.
    pub(crate) fn asker(&mut self, conn: Conn, request: &Request) -> Asker {
        let call = request.attr("cib_callid");
        let is_for = |waiting: &mut Waiting| waiting.call.as_deref() == call;
        let session = self.sessions.get_mut(&conn);
        let session = session.filter(|_| request.options().has(CallOptions::SYNC_CALL));
        let waiting = session.and_then(|session| session.waiting.take_if(is_for));
        Asker { conn, request: waiting.map(|waiting| waiting.frame) }
    }

    /// Sends a text to a client.
    pub(crate) fn tell(&mut self, asker: Asker, text: &str) -> Result<(), IpcError> {
        let Asker { conn, request } = asker;
        if self.remote.has_session(conn) {
            return self.send_remote(conn, text);
        }
        let frame = match request {
            Some(id) => self.clients.response(conn, id, Flags::NONE, text.as_bytes()),
            None => self.clients.event(Flags::NONE, text.as_bytes()),
        };
        match frame {
            Ok(frame) => {
                self.out.push(Output::Frame { conn, frame });
                Ok(())
            }
            Err(why) => {
                self.unsendable(conn, &why);
                Err(why)
            }
        }
    }

    /// Whether anybody wants a notice.
    pub(crate) fn is_wanted(&self, notice: Notice) -> bool {
        self.sessions.values().any(|session| session.wants(notice))
    }

    /// Sends a notice to all who want it.
    pub(crate) fn notify(&mut self, notice: Notice, text: &str) {
        let wanting = self.sessions.iter().filter(|(_, session)| session.wants(notice));
        let (remote, local): (Vec<Conn>, Vec<Conn>) =
            wanting.map(|(conn, _)| *conn).partition(|conn| self.remote.has_session(*conn));
        for conn in remote {
            self.notify_remote(conn, text);
        }
        let frame = match self.clients.event(Flags::NONE, text.as_bytes()) {
            Ok(frame) => frame,
            Err(why) => {
                return self.log(Level::Warning, format!("Could not notify clients: {why}"));
            }
        };
        for conn in local {
            self.out.push(Output::Frame { conn, frame: frame.clone() });
        }
    }
}

/// Held back, also who raised the limit.
const HELD: u8 = 2;
