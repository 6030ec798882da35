//! The client's connections to the CIB manager.

use std::collections::{BTreeMap, VecDeque};

use messaging::ipc::{Codec, Flags};
use sansio::NoJob;
use sansio::edge::{Conn, Frame, Output};

/// The first number of these connections; those to the membership daemon are
/// numbered by the cluster's part.
const FIRST: u64 = 1 << 31;

/// What a connection is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Controller,
    Writer(usize),
    Reader,
}

impl Role {
    const ALL: [Self; 4] = [Self::Controller, Self::Writer(0), Self::Writer(1), Self::Reader];

    fn service(self) -> &'static str {
        match self {
            Self::Controller | Self::Writer(0) => "cib_rw",
            Self::Writer(_) => "cib_shm",
            Self::Reader => "cib_ro",
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Controller => "pacemaker-controld",
            Self::Writer(_) => "writer",
            Self::Reader => "reader",
        }
    }
}

struct Line {
    conn: Conn,
    connected: bool,
    blocked: bool,
    requests: i32,
}

/// See the module's header.
pub(super) struct Lines {
    codec: Codec,
    last: u64,
    lines: BTreeMap<Role, Line>,
    out: VecDeque<Output<NoJob>>,
}

impl Lines {
    pub(super) fn new(codec: Codec) -> Self {
        Self { codec, last: FIRST, lines: BTreeMap::new(), out: VecDeque::new() }
    }

    pub(super) fn say(&mut self, output: Output<NoJob>) {
        self.out.push_back(output);
    }

    pub(super) fn pop(&mut self) -> Option<Output<NoJob>> {
        self.out.pop_front()
    }

    pub(super) fn connect_all(&mut self) {
        for role in Role::ALL {
            if self.lines.contains_key(&role) {
                continue;
            }
            self.last += 1;
            let conn = Conn(self.last);
            self.lines.insert(role, Line { conn, connected: false, blocked: false, requests: 0 });
            self.say(Output::Connect { conn, service: role.service().into() });
        }
    }

    fn of(&mut self, conn: Conn) -> Option<(Role, &mut Line)> {
        self.lines.iter_mut().find(|(_, line)| line.conn == conn).map(|(role, line)| (*role, line))
    }

    pub(super) fn connected(&mut self, conn: Conn) {
        let Some((role, line)) = self.of(conn) else { return };
        line.connected = true;
        let register = format!(
            "<cib_command t=\"cib\" cib_op=\"register\" cib_clientname=\"{}\" cib_callopt=\"4096\"/>",
            role.name()
        );
        self.send(role, &register);
    }

    /// What a connection was for that is gone, and whether it ever stood.
    pub(super) fn closed(&mut self, conn: Conn) -> Option<(Role, bool)> {
        let (role, line) = self.of(conn)?;
        let connected = line.connected;
        self.lines.remove(&role);
        Some((role, connected))
    }

    pub(super) fn set_blocked(&mut self, conn: Conn, blocked: bool) {
        if let Some((_, line)) = self.of(conn) {
            line.blocked = blocked;
        }
    }

    /// Whether something can be sent now.
    pub(super) fn is_free(&self, role: Role) -> bool {
        self.lines.get(&role).is_some_and(|line| line.connected && !line.blocked)
    }

    /// Sends a request to which there is a response.
    pub(super) fn send(&mut self, role: Role, text: &str) {
        self.send_with(role, Flags::CLIENT_RESPONSE, text);
    }

    /// Sends a request whose answer is an event.
    pub(super) fn send_on(&mut self, role: Role, text: &str) {
        self.send_with(role, Flags::NONE, text);
    }

    fn send_with(&mut self, role: Role, flags: Flags, text: &str) {
        let Some(line) = self.lines.get_mut(&role).filter(|line| line.connected) else { return };
        line.requests += 1;
        let frame = self.codec.request(line.requests, flags, text.as_bytes());
        let frame = frame.expect("what clients send fits");
        let conn = line.conn;
        self.say(Output::Frame { conn, frame });
    }

    /// What came, and for whom.
    pub(super) fn read(&mut self, conn: Conn, frame: &Frame) -> Option<(Role, String)> {
        let codec = self.codec;
        let (role, _) = self.of(conn)?;
        let text = codec.read(frame).unwrap_or_else(|why| panic!("answers: unreadable: {why}"));
        let text = String::from_utf8(text.text).expect("answers: a text that is none");
        Some((role, text))
    }
}
