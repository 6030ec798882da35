//! The client's connections to the CIB manager.

use std::collections::{BTreeMap, VecDeque};

use messaging::ipc::{Codec, Flags};
use sansio::NoJob;
use sansio::edge::{Conn, Frame, Output};

/// The base of these connections' numbers. The CPG client uses lower numbers for its connections to
/// Corosync.
const FIRST_CONN: u64 = 1 << 31;

/// The part of the client that uses a connection.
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

struct Connection {
    conn: Conn,
    connected: bool,
    blocked: bool,
    requests: i32,
}

/// One connection for each role, and the client's queue of outputs.
pub(super) struct Connections {
    codec: Codec,
    last_conn: u64,
    by_role: BTreeMap<Role, Connection>,
    out: VecDeque<Output<NoJob>>,
}

impl Connections {
    pub(super) fn new(codec: Codec) -> Self {
        Self { codec, last_conn: FIRST_CONN, by_role: BTreeMap::new(), out: VecDeque::new() }
    }

    pub(super) fn emit(&mut self, output: Output<NoJob>) {
        self.out.push_back(output);
    }

    pub(super) fn pop(&mut self) -> Option<Output<NoJob>> {
        self.out.pop_front()
    }

    pub(super) fn connect_all(&mut self) {
        for role in Role::ALL {
            if self.by_role.contains_key(&role) {
                continue;
            }
            self.last_conn += 1;
            let conn = Conn(self.last_conn);
            self.by_role
                .insert(role, Connection { conn, connected: false, blocked: false, requests: 0 });
            self.emit(Output::Connect { conn, service: role.service().into() });
        }
    }

    fn find_by_conn(&mut self, conn: Conn) -> Option<(Role, &mut Connection)> {
        self.by_role
            .iter_mut()
            .find(|(_, connection)| connection.conn == conn)
            .map(|(role, connection)| (*role, connection))
    }

    pub(super) fn connected(&mut self, conn: Conn) {
        let Some((role, connection)) = self.find_by_conn(conn) else { return };
        connection.connected = true;
        let register = format!(
            "<cib_command t=\"cib\" cib_op=\"register\" cib_clientname=\"{}\" cib_callopt=\"4096\"/>",
            role.name()
        );
        self.send(role, &register);
    }

    /// Removes a closed connection. Returns its role, and whether it had been established.
    pub(super) fn closed(&mut self, conn: Conn) -> Option<(Role, bool)> {
        let (role, connection) = self.find_by_conn(conn)?;
        let connected = connection.connected;
        self.by_role.remove(&role);
        Some((role, connected))
    }

    pub(super) fn set_blocked(&mut self, conn: Conn, blocked: bool) {
        if let Some((_, connection)) = self.find_by_conn(conn) {
            connection.blocked = blocked;
        }
    }

    /// Whether the role's connection is established and not blocked.
    pub(super) fn is_writable(&self, role: Role) -> bool {
        self.by_role
            .get(&role)
            .is_some_and(|connection| connection.connected && !connection.blocked)
    }

    /// Sends a request whose reply arrives as an IPC response.
    pub(super) fn send(&mut self, role: Role, text: &str) {
        self.send_with(role, Flags::CLIENT_RESPONSE, text);
    }

    /// Sends a request whose reply arrives as an IPC event.
    pub(super) fn send_async(&mut self, role: Role, text: &str) {
        self.send_with(role, Flags::NONE, text);
    }

    fn send_with(&mut self, role: Role, flags: Flags, text: &str) {
        let Some(connection) =
            self.by_role.get_mut(&role).filter(|connection| connection.connected)
        else {
            return;
        };
        connection.requests += 1;
        let frame = self.codec.request(connection.requests, flags, text.as_bytes());
        let frame = frame.expect("what clients send fits");
        let conn = connection.conn;
        self.emit(Output::Frame { conn, frame });
    }

    /// Decodes a frame, and returns its text with the role of its connection.
    pub(super) fn read(&mut self, conn: Conn, frame: &Frame) -> Option<(Role, String)> {
        let codec = self.codec;
        let (role, _) = self.find_by_conn(conn)?;
        let text = codec.read(frame).unwrap_or_else(|why| panic!("answers: unreadable: {why}"));
        let text = String::from_utf8(text.text).expect("answers: a text that is none");
        Some((role, text))
    }
}
