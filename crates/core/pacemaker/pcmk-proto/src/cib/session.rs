//! A daemon's session with the local CIB manager, including reconnection and timeouts.
//!
//! The daemon's core passes its inputs to [`Session::try_handle`] and drains
//! [`Session::poll_output`].
//!
//! ```text
//!   connect ─▶ register ─▶ subscribe ─▶ Event::Ready ─▶ call() … Event::Reply, Event::Notification
//!      ▲                                                    │
//!      └───────── within a second ◀── Event::Lost ◀─────────┘ the connection has closed
//! ```
//!
//! The CIB manager executes calls in order. A call fails with ENOTCONN if the connection closes
//! first, and with ETIME if it has no reply after two minutes. In both cases it is unknown whether
//! the call was executed.
//!
//! Sources: `lib/cib/cib_native.c` and `cib_utils.c` of Pacemaker 2.1.5 and 2.1.9,
//! and their daemons as observed.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ha_xml::{Document, NodeRef};
use messaging::ipc::{Codec, Flags};
use sansio::edge::{self, Channel, Conn, Frame, Level};
use sansio::{Mono, Now};

use super::{Incoming, SERVICE_READ_WRITE, registration, subscription_without_history};

/// How many connection IDs a session reserves. Each connection attempt uses the next one.
pub const CONN_ID_COUNT: u64 = 1 << 30;

/// The longest delay between connection attempts.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(1);
/// The delay after the first failed attempt. It doubles with each further one.
const FIRST_RETRY_DELAY: Duration = Duration::from_millis(50);
/// How long a call waits for its reply.
const CALL_TIMEOUT: Duration = Duration::from_secs(120);

const ETIME: i32 = -62;
const EPROTO: i32 = -71;
const EMSGSIZE: i32 = -90;
const ENOTCONN: i32 = -107;

/// A call whose data is already serialized.
pub type Call<'a> = super::Call<'a, &'a str>;

/// What a session reports to the daemon's core.
#[derive(Clone, Debug)]
pub enum Event {
    /// The session has connected or reconnected, and accepts calls.
    Ready,
    /// A call has completed or failed.
    Reply {
        /// The ID that [`Session::call`] returned.
        call: i32,
        /// `cib_rc`: 0, or a negative legacy return code.
        rc: i32,
        /// The reply, with any output in `cib_calldata`. `None` if the call failed locally.
        message: Option<Document>,
    },
    /// A notification that the session has subscribed to. The root's `subt` names its kind.
    Notification(Document),
    /// The connection of a ready session has closed. The session reconnects by itself.
    Lost { why: String },
    /// A connection attempt has failed. The session retries by itself.
    Unreachable {
        /// The number of consecutive failed attempts.
        attempts: u32,
        why: String,
    },
}

/// An output of a session. [`Output::route`] converts it for the driver.
#[derive(Clone, Debug)]
pub enum Output {
    /// Connect to a local IPC service.
    Connect { conn: Conn, service: &'static str },
    /// Send a request.
    Frame { conn: Conn, frame: Frame },
    /// Close a connection.
    Close { conn: Conn, why: String },
    /// Write a line to the log.
    Log { level: Level, text: String },
    /// An event for the daemon's core.
    Event(Event),
}

/// An output, sorted by its recipient.
#[derive(Clone, Debug)]
pub enum Routed<J> {
    /// For the driver.
    Output(edge::Output<J>),
    /// For the daemon's core.
    Event(Event),
}

impl Output {
    /// Separates the driver's outputs from the events for the daemon's core.
    pub fn route<J>(self) -> Routed<J> {
        Routed::Output(match self {
            Self::Connect { conn, service } => {
                edge::Output::Connect { conn, service: service.to_string() }
            }
            Self::Frame { conn, frame } => edge::Output::Frame { conn, frame },
            Self::Close { conn, why } => edge::Output::Close { conn, why },
            Self::Log { level, text } => edge::Output::Log { part: "cib", level, text },
            Self::Event(event) => return Routed::Event(event),
        })
    }
}

/// The progress of the connection and its handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Off,
    Connecting,
    /// Waiting for the response to the registration.
    Registering,
    /// Waiting for the response to the subscription with this index.
    Subscribing(usize),
    Ready,
}

/// A client of the CIB manager that reconnects by itself and matches replies to calls.
#[derive(Clone, Debug)]
pub struct Session {
    codec: Codec,
    name: &'static str,
    subscriptions: &'static [&'static str],
    first_conn: u64,
    /// How many connection IDs have been used.
    conns_used: u64,
    state: State,
    /// Consecutive failed connection attempts.
    attempts: u32,
    retry_at: Option<Mono>,
    last_frame_id: i32,
    last_call_id: i32,
    token: String,
    /// The deadline of each pending call, by call ID.
    pending_calls: BTreeMap<i32, Mono>,
    out: VecDeque<Output>,
}

impl Session {
    /// Creates a session, which connects at [`Session::start`] with the client name `name`. It
    /// reserves [`CONN_ID_COUNT`] connection IDs, starting at `first_conn`.
    ///
    /// `subscriptions` lists kinds of notification, such as `cib_diff_notify`. The CIB manager may
    /// omit the notifications about changes of resource history.
    pub fn new(
        codec: Codec,
        name: &'static str,
        subscriptions: &'static [&'static str],
        first_conn: u64,
    ) -> Self {
        Self {
            codec,
            name,
            subscriptions,
            first_conn,
            conns_used: 0,
            state: State::Off,
            attempts: 0,
            retry_at: None,
            last_frame_id: 0,
            last_call_id: 0,
            token: String::new(),
            pending_calls: BTreeMap::new(),
            out: VecDeque::new(),
        }
    }

    /// Connects to the CIB manager.
    pub fn start(&mut self) {
        self.conns_used += 1;
        self.state = State::Connecting;
        self.out.push_back(Output::Connect { conn: self.conn(), service: SERVICE_READ_WRITE });
    }

    /// Whether the session accepts calls.
    pub fn is_ready(&self) -> bool {
        self.state == State::Ready
    }

    /// Whether the connection ID is in the reserved range.
    pub fn owns(&self, conn: Conn) -> bool {
        (self.first_conn..self.first_conn + CONN_ID_COUNT).contains(&conn.0)
    }

    /// Handles an input that concerns one of the session's connections, and returns any other.
    pub fn try_handle<R>(&mut self, now: Now, input: edge::Input<R>) -> Option<edge::Input<R>> {
        let conn = match &input {
            edge::Input::Connected { conn, .. }
            | edge::Input::Frame { conn, .. }
            | edge::Input::Closed { conn, .. }
            | edge::Input::Blocked(conn)
            | edge::Input::Writable(conn) => *conn,
            _ => return Some(input),
        };
        if !self.owns(conn) {
            return Some(input);
        }
        if conn == self.conn() && self.state != State::Off {
            match input {
                edge::Input::Connected { .. } => self.register(now),
                edge::Input::Frame { frame, .. } => self.on_frame(now, &frame),
                edge::Input::Closed { why, .. } => self.on_closed(now, why),
                // Flow control is ignored, because the driver's queue is large enough for a
                // daemon's requests.
                _ => {}
            }
        }
        None
    }

    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    /// When [`Session::handle_timeout`] must be called next.
    pub fn poll_timeout(&self) -> Option<Mono> {
        let first = self.oldest_call().map(|(_, deadline)| deadline);
        self.retry_at.into_iter().chain(first).min()
    }

    /// Reconnects if that is due, and fails the calls that have timed out.
    pub fn handle_timeout(&mut self, now: Now) {
        if self.retry_at.is_some_and(|at| at <= now.mono) {
            self.retry_at = None;
            self.start();
        }
        while let Some((call, _)) = self.oldest_call().filter(|(_, deadline)| *deadline <= now.mono)
        {
            self.pending_calls.remove(&call);
            self.event(Event::Reply { call, rc: ETIME, message: None });
        }
    }

    /// Sends a call and returns its ID, or `None` if the session is not ready. An [`Event::Reply`]
    /// follows for every ID, even if the call could not be sent.
    pub fn call(&mut self, now: Now, call: Call<'_>) -> Option<i32> {
        if self.state != State::Ready {
            return None;
        }
        self.last_call_id = messaging::counter::next(self.last_call_id);
        let call_id = self.last_call_id;
        let text = call.to_xml(&self.token, call_id);
        match self.send(&text, Flags::NONE) {
            Ok(()) => {
                self.pending_calls.insert(call_id, now.mono + CALL_TIMEOUT);
            }
            Err(why) => {
                self.log(
                    Level::Error,
                    format!("Could not send a request to the CIB manager: {why}"),
                );
                self.event(Event::Reply { call: call_id, rc: EMSGSIZE, message: None });
            }
        }
        Some(call_id)
    }

    /// The call that expires first, since all have the same timeout. IDs above the latest one date
    /// from before the counter wrapped.
    fn oldest_call(&self) -> Option<(i32, Mono)> {
        let last = self.last_call_id;
        let before_wrap = self.pending_calls.range(last..).find(|(call, _)| **call > last);
        let (call, deadline) = before_wrap.or_else(|| self.pending_calls.first_key_value())?;
        Some((*call, *deadline))
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { level, text });
    }

    fn event(&mut self, event: Event) {
        self.out.push_back(Output::Event(event));
    }

    fn conn(&self) -> Conn {
        Conn(self.first_conn + self.conns_used.saturating_sub(1))
    }

    fn send(&mut self, text: &str, flags: Flags) -> Result<(), messaging::ipc::IpcError> {
        self.last_frame_id = messaging::counter::next(self.last_frame_id);
        let frame = self.codec.request(self.last_frame_id, flags, text.as_bytes())?;
        self.out.push_back(Output::Frame { conn: self.conn(), frame });
        Ok(())
    }

    /// Sends a registration or a subscription, and requests an IPC response.
    fn send_handshake(&mut self, now: Now, request: &str) {
        if let Err(why) = self.send(request, Flags::CLIENT_RESPONSE) {
            self.disconnect(now, &why.to_string());
        }
    }

    fn disconnect(&mut self, now: Now, why: &str) {
        self.out.push_back(Output::Close { conn: self.conn(), why: why.to_owned() });
        // The driver does not report the closing of a connection that the core has closed.
        self.on_closed(now, why.to_owned());
    }

    fn register(&mut self, now: Now) {
        self.state = State::Registering;
        self.send_handshake(now, &registration(self.name));
    }

    fn subscribe(&mut self, now: Now, index: usize) {
        let Some(kind) = self.subscriptions.get(index) else {
            self.state = State::Ready;
            self.attempts = 0;
            return self.event(Event::Ready);
        };
        self.state = State::Subscribing(index);
        self.send_handshake(now, &subscription_without_history(kind));
    }

    fn on_frame(&mut self, now: Now, frame: &Frame) {
        let text = self.codec.read(frame).map_err(|why| why.to_string());
        let message =
            text.and_then(|text| Document::parse(&text.text).map_err(|why| why.to_string()));
        let message = match message {
            Ok(message) => message,
            Err(why) => {
                // The lost message may have been a reply or a change notification, so reconnect
                // instead of continuing with outdated state.
                return self
                    .disconnect(now, &format!("invalid message from the CIB manager: {why}"));
            }
        };
        match (self.state, frame.channel) {
            (State::Registering, Channel::Response) => {
                self.on_registration_response(now, message.root());
            }
            (State::Subscribing(index), Channel::Response) => self.subscribe(now, index + 1),
            (State::Ready, Channel::Event) if Incoming(message.root()).is_notification() => {
                self.event(Event::Notification(message));
            }
            (State::Ready, Channel::Event) => self.on_reply(message),
            _ => {}
        }
    }

    fn on_registration_response(&mut self, now: Now, root: NodeRef<'_>) {
        match Incoming(root).token() {
            Some(token) => {
                self.token = token.to_owned();
                self.subscribe(now, 0);
            }
            None => self.disconnect(now, "the CIB manager rejected the registration"),
        }
    }

    fn on_reply(&mut self, message: Document) {
        let reply = Incoming(message.root());
        let rc = reply.rc().unwrap_or(EPROTO);
        if let Some(call) = reply.call_id()
            && self.pending_calls.remove(&call).is_some()
        {
            self.event(Event::Reply { call, rc, message: Some(message) });
        }
    }

    fn on_closed(&mut self, now: Now, why: String) {
        let was_ready = self.state == State::Ready;
        self.state = State::Off;
        // The CIB manager starts at the same time as its clients, so the first retries are quick.
        let delay = FIRST_RETRY_DELAY * 2_u32.pow(self.attempts.min(8));
        self.retry_at = Some(now.mono + delay.min(MAX_RETRY_DELAY));
        for call in std::mem::take(&mut self.pending_calls).into_keys() {
            self.event(Event::Reply { call, rc: ENOTCONN, message: None });
        }
        if was_ready {
            return self.event(Event::Lost { why });
        }
        self.attempts += 1;
        self.event(Event::Unreachable { attempts: self.attempts, why });
    }
}
