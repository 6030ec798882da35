//! Remote CIB access: clients that connect over TCP and log in with a password.
//!
//! After its login, a connection is an unprivileged client whose requests take the same path as
//! local ones. Replies and notifications go to the connection that asked for them.
//!
//! Sources: `daemons/based/based_remote.c` and `lib/cib/cib_remote.c` of Pacemaker 2.1.9.

mod logins;
mod message;
mod ports;

use std::collections::BTreeMap;
use std::time::Duration;

use cib::CallOptions;
use cib_store::BaseText;
use messaging::ipc::{IpcError, Users};
use sansio::edge::{Child, ChildEvent, Conn, Credentials, Frame, Input, Level, Output};
use sansio::{Mono, Now};

use self::logins::{Logins, Pending};
pub(crate) use self::message::Message;
pub use self::ports::PORT_ATTRIBUTES;
use self::ports::Ports;
use crate::clients::session::{Session, Waiting, is_daemon};
use crate::request::Request;
use crate::{Based, login_check, rc};
use ha_xml::Element;

/// How many connections may be logged in. libcib opens two for each client.
pub(crate) const SESSIONS_MAX: usize = 128;

/// How long a client may leave its backlog unread. One large reply is already a backlog.
const BLOCKED_TIMEOUT: Duration = Duration::from_secs(30);

/// The longest text that fits a frame, beside the header and the NUL.
const TEXT_MAX_BYTES: usize = remote_frame::MAX_BYTES - remote_frame::HEADER_BYTES - 1;

/// How many connections without a valid login are logged in each [`NOISE_PERIOD`].
const NOISE_LINES_MAX: u32 = 20;
const NOISE_PERIOD: Duration = Duration::from_secs(60);

/// A remote client has no local process. These IDs belong to no user, so it is never privileged.
const NO_CREDENTIALS: Credentials = Credentials { pid: 0, uid: u32::MAX, gid: u32::MAX };

/// The state of remote access.
pub(crate) struct Remote {
    ports: Ports,
    pam_service: String,
    logins: Logins,
    sessions: BTreeMap<Conn, RemoteSession>,
    /// When the current period of logging ends, and how many lines it has had.
    noise: (Mono, u32),
}

struct RemoteSession {
    last_request: Mono,
    /// Set while the connection is blocked.
    evict_at: Option<Mono>,
}

/// Gives a client the name that it logged in with.
struct LoginName<'a>(&'a str);

impl Users for LoginName<'_> {
    fn name(&self, _: u32) -> Option<String> {
        Some(self.0.to_owned())
    }
}

impl Remote {
    pub(crate) fn new() -> Self {
        Self {
            ports: Ports::default(),
            pam_service: "login".into(),
            logins: Logins::default(),
            sessions: BTreeMap::new(),
            noise: (Mono(0), 0),
        }
    }

    pub(crate) fn ports(&self) -> &Ports {
        &self.ports
    }

    /// Whether a connection is that of a remote client that has logged in.
    pub(crate) fn has_session(&self, conn: Conn) -> bool {
        self.sessions.contains_key(&conn)
    }

    pub(crate) fn remove(&mut self, conn: Conn) {
        self.logins.remove(conn);
        self.sessions.remove(&conn);
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.next_deadline().map(|(deadline, _)| deadline)
    }

    fn next_deadline(&self) -> Option<(Mono, Conn)> {
        let blocked = self.sessions.iter().filter_map(|(conn, s)| Some((s.evict_at?, *conn)));
        blocked.chain(self.logins.next_deadline()).min()
    }
}

impl Based {
    /// Checks remote logins with this PAM service instead of `login`.
    #[must_use]
    pub fn with_pam_service(mut self, service: String) -> Self {
        self.remote.pam_service = service;
        self
    }

    /// Takes the ports from the CIB on disk. As with upstream, later changes need a restart.
    pub(crate) fn read_remote_ports(&mut self) {
        self.remote.ports = Ports::of(self.cib.document().root());
    }

    pub(crate) fn start_remote_access(&mut self) {
        for (id, port, security) in self.remote.ports.listeners() {
            self.out.push(Output::Listen { id, address: None, port, security });
        }
    }

    /// Closes the listeners and the connections that have not logged in.
    pub(crate) fn stop_remote_access(&mut self) {
        for (id, ..) in self.remote.ports.listeners() {
            self.out.push(Output::StopListening(id));
        }
        for conn in self.remote.logins.clear() {
            self.out.push(Output::Close { conn, why: "the CIB manager is shutting down".into() });
        }
    }

    /// Handles an input that belongs to remote access, and returns any other.
    pub(crate) fn take_remote(
        &mut self,
        now: Now,
        input: Input<BaseText>,
    ) -> Option<Input<BaseText>> {
        match input {
            Input::Listening(id) => {
                self.remote.ports.report(id, None).into_iter().for_each(|log| self.out.push(log));
            }
            Input::ListenFailed { id, why } => {
                let report = self.remote.ports.report(id, Some(&why));
                report.into_iter().for_each(|log| self.out.push(log));
            }
            Input::Incoming { conn, .. } if self.leaving.is_some() => {
                let why = "the CIB manager is shutting down".into();
                self.out.push(Output::Close { conn, why });
            }
            Input::Incoming { conn, address, .. } => {
                self.remote.logins.add(now.mono, conn, address);
            }
            Input::Frame { conn, frame } if self.remote.logins.contains(conn) => {
                self.first_message(now, conn, Message::parse(&frame.body));
            }
            Input::Frame { conn, frame } if self.remote.has_session(conn) => {
                self.remote_message(now, conn, Message::parse(&frame.body));
            }
            Input::Closed { conn, why } if self.remote.logins.contains(conn) => {
                self.remote.logins.remove(conn);
                let text = format!("A remote client disconnected before its login: {why}");
                self.log_noise(now, Level::Info, text);
            }
            Input::Blocked(conn) if self.remote.has_session(conn) => {
                self.set_eviction(conn, Some(now.mono + BLOCKED_TIMEOUT));
            }
            Input::Writable(conn) if self.remote.has_session(conn) => self.set_eviction(conn, None),
            Input::Child { child, event } => self.login_checked(now, child, &event),
            other => return Some(other),
        }
        None
    }

    /// Handles one deadline, and returns whether one was due.
    pub(crate) fn remote_timeout(&mut self, now: Now) -> bool {
        let due = self.remote.next_deadline().filter(|(deadline, _)| *deadline <= now.mono);
        let Some((_, conn)) = due else { return false };
        match self.remote.logins.remove(conn) {
            Some(pending) if pending.user.is_some() => {
                let why = "PAM did not answer in time, or too many logins are waiting for it";
                self.reject(now, conn, &pending, why);
            }
            Some(pending) => self.reject(now, conn, &pending, "it did not log in within 10 s"),
            None => self.evict(conn, "it is not reading its messages"),
        }
        true
    }

    /// Sends a notification. A client that would miss it is disconnected, so that it does not keep
    /// an outdated CIB.
    pub(crate) fn notify_remote(&mut self, conn: Conn, text: &str) {
        if self.send_remote(conn, text).is_err() {
            self.evict(conn, "it has missed a notification");
        }
    }

    pub(crate) fn send_remote(&mut self, conn: Conn, text: &str) -> Result<(), IpcError> {
        let len = text.len();
        if len > TEXT_MAX_BYTES {
            let text = format!(
                "Cannot send {len} bytes to a remote client: the limit is {TEXT_MAX_BYTES} bytes"
            );
            self.log(Level::Warning, text);
            return Err(IpcError::TooLong { len, buffer: TEXT_MAX_BYTES, suggested: len });
        }
        self.out.push(Output::Frame { conn, frame: Frame::stream(0, text) });
        Ok(())
    }

    fn set_eviction(&mut self, conn: Conn, at: Option<Mono>) {
        if let Some(session) = self.remote.sessions.get_mut(&conn) {
            session.evict_at = at;
        }
    }

    fn first_message(&mut self, now: Now, conn: Conn, message: Message) {
        if let Message::Login(login) = message
            && self.remote.logins.submit(now.mono, conn, login)
        {
            return self.start_checks();
        }
        let Some(pending) = self.remote.logins.remove(conn) else { return };
        let why = match pending.user {
            Some(_) => "it sent another message before its login was accepted",
            None => "its first message is not a valid login",
        };
        self.reject(now, conn, &pending, why);
    }

    fn start_checks(&mut self) {
        while let Some(spawn) = self.remote.logins.start_check(&self.remote.pam_service) {
            self.out.push(Output::Spawn(spawn));
        }
    }

    fn login_checked(&mut self, now: Now, child: Child, event: &ChildEvent) {
        let Some((conn, address)) = self.remote.logins.finish_check(child) else { return };
        let pending = self.remote.logins.remove(conn);
        // The checks limit the rate of these lines, and every wrong password must be logged.
        match (login_check::refusal(event), pending) {
            (None, Some(pending)) => self.open_session(now, conn, pending),
            (None, None) => {}
            (Some(why), Some(Pending { user, .. })) => {
                let user = user.unwrap_or_default();
                let text = format!("Refused the remote login of {user} from {address}: {why}");
                self.log(Level::Warning, text);
                self.out.push(Output::Close { conn, why });
            }
            (Some(why), None) => {
                self.log(Level::Warning, format!("Refused a remote login from {address}: {why}"));
            }
        }
        self.start_checks();
    }

    fn open_session(&mut self, now: Now, conn: Conn, pending: Pending) {
        // Streams have no keepalive, so refusing newcomers would let vanished hosts fill the table.
        if self.remote.sessions.len() >= SESSIONS_MAX
            && let Some((idle, _)) = self.remote.sessions.iter().min_by_key(|(_, s)| s.last_request)
        {
            self.evict(*idle, "there are too many remote connections, and it was idle the longest");
        }
        let user = pending.user.unwrap_or_default();
        let id =
            self.clients.accepted(conn, "remote", NO_CREDENTIALS, &LoginName(&user)).id.clone();
        self.sessions.insert(conn, Session::default());
        self.remote.sessions.insert(conn, RemoteSession { last_request: now.mono, evict_at: None });
        self.name_remote_client(conn, pending.name.as_deref());
        let address = pending.address;
        let text = format!("Accepted the remote login of {user} from {address} as client {id}");
        self.log(Level::Notice, text);
        let reply =
            Element::new("cib_result").with("cib_op", "register").with("cib_clientid", id.as_str());
        self.out.push(Output::Frame { conn, frame: Frame::stream(0, reply.to_message()) });
    }

    /// The controller trusts changes by clients with a daemon's name, so these names are ignored.
    fn name_remote_client(&mut self, conn: Conn, name: Option<&str>) {
        let is_allowed = |name: &&str| {
            message::is_name(name) && !is_daemon(name) && !name.starts_with("pacemaker")
        };
        let is_unnamed = self.clients.get(conn).is_some_and(|client| client.name.is_none());
        if let Some(name) = name.filter(is_allowed).filter(|_| is_unnamed) {
            self.clients.set_name(conn, name);
        }
    }

    fn remote_message(&mut self, now: Now, conn: Conn, message: Message) {
        let Message::Request(mut request) = message else {
            return self.evict(conn, "it sent a message that is not a CIB request");
        };
        if let Some(session) = self.remote.sessions.get_mut(&conn) {
            session.last_request = now.mono;
        }
        self.name_remote_client(conn, request.attr("cib_clientname"));
        let Some(client) = self.clients.get(conn) else { return };
        if request.bind_to_remote_client(&client.user, &client.id, client.label()).is_err() {
            return self.evict(conn, "its request exceeds the limits of an XML document");
        }
        if !request.bind_parts() {
            return self.evict(conn, "its request uses XML namespace prefixes");
        }
        // libcib reads no reply to a registration or a subscription on a remote connection.
        match request.name() {
            _ if request.options().has(CallOptions::TRANSACTION) => {}
            "register" => {}
            "cib_notify" => drop(self.subscribe(conn, &request)),
            _ => self.remote_call(now, conn, request),
        }
    }

    fn remote_call(&mut self, now: Now, conn: Conn, request: Request) {
        // A stream has no flow control, and must not fill the queue that local daemons need.
        if self.congested && request.operation().is_some_and(cib::Operation::modifies) {
            return self.refuse(conn, &request, rc::EAGAIN);
        }
        if let Some(session) = self.sessions.get_mut(&conn)
            && request.options().has(CallOptions::SYNC_CALL)
        {
            let call = request.attr("cib_callid").map(str::to_owned);
            session.waiting = Some(Waiting { frame: 0, call });
        }
        self.ask(now, conn, request);
    }

    fn reject(&mut self, now: Now, conn: Conn, pending: &Pending, why: &str) {
        let text = format!("Closing the remote connection from {}: {why}", pending.address);
        self.log_noise(now, Level::Warning, text);
        self.out.push(Output::Close { conn, why: why.into() });
    }

    /// Logs a line that any host can cause, at a limited rate.
    fn log_noise(&mut self, now: Now, level: Level, mut text: String) {
        let (period_end, lines) = &mut self.remote.noise;
        if now.mono >= *period_end {
            (*period_end, *lines) = (now.mono + NOISE_PERIOD, 0);
        }
        *lines = lines.saturating_add(1);
        if *lines == NOISE_LINES_MAX {
            text.push_str(" (similar messages are suppressed for up to a minute)");
        }
        if *lines <= NOISE_LINES_MAX {
            self.log(level, text);
        }
    }
}
