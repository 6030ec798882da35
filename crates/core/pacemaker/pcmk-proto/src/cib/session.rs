//! A daemon's conversation with the CIB manager of its node.
//!
//! Owned by the daemon's core, which hands it what comes in ([`Session::take`]) and
//! drains what it wants done ([`Session::poll_output`]).
//!
//! ```text
//!   connect ─▶ register ─▶ subscribe ─▶ Event::Ready ─▶ call() … Event::Answer, Event::Notice
//!      ▲                                                          │
//!      └───────────── a second later ◀── Event::Lost ◀────────────┘ the connection ended
//! ```
//!
//! Calls are performed in their order. What is under way when the connection ends is
//! answered with ENOTCONN, what nobody answers for two minutes with ETIME: nobody
//! knows then whether it was done.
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

/// Connection numbers that one session may use, from its first.
pub const CONNS: u64 = 1 << 30;

/// Between tries to connect, at most.
const RETRY: Duration = Duration::from_secs(1);
/// Before the second try.
const SOON: Duration = Duration::from_millis(50);
/// After it a call is given up.
const PATIENCE: Duration = Duration::from_secs(120);

const ETIME: i32 = -62;
const EPROTO: i32 = -71;
const EMSGSIZE: i32 = -90;
const ENOTCONN: i32 = -107;

/// A call whose data is already serialized.
pub type Call<'a> = super::Call<'a, &'a str>;

/// What happens.
#[derive(Clone, Debug)]
pub enum Event {
    /// Calls are possible, for the first time or again.
    Ready,
    /// A call has ended.
    Answer {
        /// Its number.
        call: i32,
        /// `cib_rc`: 0, or negative.
        rc: i32,
        /// The message; what was asked for stands in its `cib_calldata`.
        message: Option<Document>,
    },
    /// One of the notifications that the session is for: `subt` of the root is its
    /// kind.
    Notice(Document),
    /// The connection has ended; the session connects again.
    Lost {
        /// Why.
        why: String,
    },
    /// The CIB manager could not be reached; the session tries again.
    Unreachable {
        /// How often in a row.
        attempts: u32,
        /// Why.
        why: String,
    },
}

/// What it wants done.
#[derive(Clone, Debug)]
pub enum Output {
    /// Connect to a local service.
    Connect {
        /// The connection's number.
        conn: Conn,
        /// The service's name.
        service: &'static str,
    },
    /// Send a request.
    Frame {
        /// On this connection.
        conn: Conn,
        /// The request.
        frame: Frame,
    },
    /// End a connection.
    Close {
        /// The connection.
        conn: Conn,
        /// Why.
        why: String,
    },
    /// Say something to the administrator.
    Log {
        /// How important it is.
        level: Level,
        /// What.
        text: String,
    },
    /// Something that the owner must know.
    Event(Event),
}

/// An output in the owner's hands.
#[derive(Clone, Debug)]
pub enum Routed<J> {
    /// To be handed on as it is.
    Output(edge::Output<J>),
    /// To be handled.
    Event(Event),
}

impl Output {
    /// Sorts what the driver does from what the owner must know.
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

/// How far the conversation is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Off,
    Connecting,
    /// Waits for the response to its registration.
    Registering,
    /// Waits for the response to the subscription to the notification of this index.
    Subscribing(usize),
    Ready,
}

/// The conversation. See the module's header.
#[derive(Clone, Debug)]
pub struct Session {
    codec: Codec,
    name: &'static str,
    notices: &'static [&'static str],
    first_conn: u64,
    conns: u64,
    state: State,
    attempts: u32,
    retry_at: Option<Mono>,
    frames: i32,
    calls: i32,
    token: String,
    /// Calls under way, and when they are given up.
    asked: BTreeMap<i32, Mono>,
    out: VecDeque<Output>,
}

impl Session {
    /// Nothing is said until [`Session::start`]. `name` is the client's, `notices` the
    /// notifications that it wants, such as `cib_diff_notify`; it uses [`CONNS`]
    /// numbers of connections from `first_conn` on. Changes of resource history may not be notified.
    pub fn new(
        codec: Codec,
        name: &'static str,
        notices: &'static [&'static str],
        first_conn: u64,
    ) -> Self {
        Self {
            codec,
            name,
            notices,
            first_conn,
            conns: 0,
            state: State::Off,
            attempts: 0,
            retry_at: None,
            frames: 0,
            calls: 0,
            token: String::new(),
            asked: BTreeMap::new(),
            out: VecDeque::new(),
        }
    }

    /// Begins the conversation.
    pub fn start(&mut self) {
        self.conns += 1;
        self.state = State::Connecting;
        self.out.push_back(Output::Connect { conn: self.conn(), service: SERVICE_READ_WRITE });
    }

    /// Whether calls are possible.
    pub fn is_ready(&self) -> bool {
        self.state == State::Ready
    }

    /// Whether a connection is one of ours.
    pub fn owns(&self, conn: Conn) -> bool {
        (self.first_conn..self.first_conn + CONNS).contains(&conn.0)
    }

    /// Handles an input if it concerns one of our connections, else gives it back.
    pub fn take<R>(&mut self, now: Now, input: edge::Input<R>) -> Option<edge::Input<R>> {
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
                edge::Input::Frame { frame, .. } => self.frame(now, &frame),
                edge::Input::Closed { why, .. } => self.closed(now, why),
                // The driver's queue has room for what a daemon asks.
                _ => {}
            }
        }
        None
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.out.pop_front()
    }

    /// When [`Session::handle_timeout`] wants to be called.
    pub fn poll_timeout(&self) -> Option<Mono> {
        // Calls are given up in their order: all have the same patience.
        let first = self.asked.values().next().copied();
        self.retry_at.into_iter().chain(first).min()
    }

    /// Connects again, or gives calls up, if it is time to.
    pub fn handle_timeout(&mut self, now: Now) {
        if self.retry_at.is_some_and(|at| at <= now.mono) {
            self.retry_at = None;
            self.start();
        }
        while let Some(first) = self.asked.first_entry().filter(|first| *first.get() <= now.mono) {
            let call = first.remove_entry().0;
            self.event(Event::Answer { call, rc: ETIME, message: None });
        }
    }

    /// Asks for something; returns the call's number. Its end follows as
    /// [`Event::Answer`], also when it cannot be sent; nothing while the session is
    /// not ready.
    pub fn call(&mut self, now: Now, call: Call<'_>) -> Option<i32> {
        if self.state != State::Ready {
            return None;
        }
        self.calls = self.calls.checked_add(1).unwrap_or(1);
        let number = self.calls;
        let text = call.to_xml(&self.token, number);
        match self.send(&text, Flags::NONE) {
            Ok(()) => {
                self.asked.insert(number, now.mono + PATIENCE);
            }
            Err(why) => {
                self.log(
                    Level::Error,
                    format!("Could not send a request to the CIB manager: {why}"),
                );
                self.event(Event::Answer { call: number, rc: EMSGSIZE, message: None });
            }
        }
        Some(number)
    }

    fn log(&mut self, level: Level, text: String) {
        self.out.push_back(Output::Log { level, text });
    }

    fn event(&mut self, event: Event) {
        self.out.push_back(Output::Event(event));
    }

    fn conn(&self) -> Conn {
        Conn(self.first_conn + self.conns.saturating_sub(1))
    }

    fn send(&mut self, text: &str, flags: Flags) -> Result<(), messaging::ipc::IpcError> {
        self.frames = self.frames.checked_add(1).unwrap_or(1);
        let frame = self.codec.request(self.frames, flags, text.as_bytes())?;
        self.out.push_back(Output::Frame { conn: self.conn(), frame });
        Ok(())
    }

    /// Sends something that is answered by a response.
    fn ask(&mut self, now: Now, request: &str) {
        if let Err(why) = self.send(request, Flags::CLIENT_RESPONSE) {
            self.give_up(now, &why.to_string());
        }
    }

    fn give_up(&mut self, now: Now, why: &str) {
        self.out.push_back(Output::Close { conn: self.conn(), why: why.to_owned() });
        // Of a connection that we end ourselves no news comes.
        self.closed(now, why.to_owned());
    }

    fn register(&mut self, now: Now) {
        self.state = State::Registering;
        self.ask(now, &registration(self.name));
    }

    fn subscribe(&mut self, now: Now, index: usize) {
        let Some(notice) = self.notices.get(index) else {
            self.state = State::Ready;
            self.attempts = 0;
            return self.event(Event::Ready);
        };
        self.state = State::Subscribing(index);
        self.ask(now, &subscription_without_history(notice));
    }

    fn frame(&mut self, now: Now, frame: &Frame) {
        let text = self.codec.read(frame).map_err(|why| why.to_string());
        let message =
            text.and_then(|text| Document::parse(&text.text).map_err(|why| why.to_string()));
        let message = match message {
            Ok(message) => message,
            Err(why) => {
                // It may have been an answer or a change that the owner must know.
                return self.give_up(now, &format!("invalid message from the CIB manager: {why}"));
            }
        };
        match (self.state, frame.channel) {
            (State::Registering, Channel::Response) => self.registered(now, message.root()),
            (State::Subscribing(index), Channel::Response) => self.subscribe(now, index + 1),
            (State::Ready, Channel::Event) if Incoming(message.root()).is_notification() => {
                self.event(Event::Notice(message));
            }
            (State::Ready, Channel::Event) => self.answered(message),
            _ => {}
        }
    }

    fn registered(&mut self, now: Now, root: NodeRef<'_>) {
        match Incoming(root).token() {
            Some(token) => {
                self.token = token.to_owned();
                self.subscribe(now, 0);
            }
            None => self.give_up(now, "the CIB manager rejected the registration"),
        }
    }

    fn answered(&mut self, message: Document) {
        let reply = Incoming(message.root());
        let rc = reply.rc().unwrap_or(EPROTO);
        if let Some(call) = reply.call_id()
            && self.asked.remove(&call).is_some()
        {
            self.event(Event::Answer { call, rc, message: Some(message) });
        }
    }

    fn closed(&mut self, now: Now, why: String) {
        let was_ready = self.state == State::Ready;
        self.state = State::Off;
        // The CIB manager starts at the same time as who asks: at first it is asked
        // again soon.
        let pause = SOON * 2_u32.pow(self.attempts.min(8));
        self.retry_at = Some(now.mono + pause.min(RETRY));
        for call in std::mem::take(&mut self.asked).into_keys() {
            self.event(Event::Answer { call, rc: ENOTCONN, message: None });
        }
        if was_ready {
            return self.event(Event::Lost { why });
        }
        self.attempts += 1;
        self.event(Event::Unreachable { attempts: self.attempts, why });
    }
}
