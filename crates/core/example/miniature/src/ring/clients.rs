//! Serves the ring daemon's IPC clients.

use std::collections::BTreeMap;

use sansio::Mono;
use sansio::edge::{Channel, Conn, Frame, Level, Output};
use sansio::observe::{Node, RingId};

use super::Ring;
use crate::ipc::{
    DELIVER, DeliverEvent, FROM_START, GATHERING, MCAST, TRACK, VIEW, ViewEvent, decode_mcast,
};

const EAGAIN: i32 = -11;
const EINVAL: i32 = -22;
const ESTALE: i32 = -116;

/// The connected clients, each with whether it has subscribed to events.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Clients {
    pub(super) tracking: BTreeMap<Conn, bool>,
}

impl Clients {
    pub(super) fn add(&mut self, conn: Conn) {
        self.tracking.insert(conn, false);
    }

    pub(super) fn remove(&mut self, conn: Conn) {
        self.tracking.remove(&conn);
    }

    fn subscribers(&self) -> Vec<Conn> {
        self.tracking.iter().filter(|(_, tracks)| **tracks).map(|(conn, _)| *conn).collect()
    }
}

impl Ring {
    pub(super) fn on_request(&mut self, now: Mono, conn: Conn, frame: &Frame) {
        if !self.clients.tracking.contains_key(&conn) {
            return;
        }
        match frame.id {
            TRACK => {
                self.clients.tracking.insert(conn, true);
                self.respond(conn, TRACK, 0, Vec::new());
                let missed = self.phase.view().is_some_and(|view| view.delivered > 0);
                if missed && frame.body == FROM_START {
                    self.gather(now, "a new client must receive a ring's messages from the start");
                } else {
                    self.send_view(conn);
                }
            }
            MCAST => match self.multicast(&frame.body) {
                Ok(number) => self.respond(conn, MCAST, 0, number.to_le_bytes().to_vec()),
                Err(errno) => self.respond(conn, MCAST, errno, Vec::new()),
            },
            other => {
                self.log(Level::Warning, format!("A client sent the unknown request {other}"));
                self.respond(conn, other, EINVAL, Vec::new());
            }
        }
    }

    /// [MIN-9] Accepts a message only for the current ring, because a client that names an older
    /// one acted on stale information. Returns the message's number, or a negative errno.
    fn multicast(&mut self, body: &[u8]) -> Result<u64, i32> {
        let (ring, bytes) = decode_mcast(body).map_err(|_| EINVAL)?;
        let view = self.phase.view().ok_or(EAGAIN)?;
        let is_current = if sansio::mutant::active("MIN-9/remove") {
            true
        } else if sansio::mutant::active("MIN-9/weaken") {
            ring.rep == view.ring.rep
        } else {
            ring == view.ring
        };
        if !is_current {
            return Err(ESTALE);
        }
        self.submit(bytes).ok_or(EAGAIN)
    }

    fn respond(&mut self, conn: Conn, id: i32, error: i32, body: Vec<u8>) {
        let frame = Frame { channel: Channel::Response, id, error, body };
        self.out.push(Output::Frame { conn, frame });
    }

    fn send_event(&mut self, conn: Conn, id: i32, body: Vec<u8>) {
        let frame = Frame { channel: Channel::Event, id, error: 0, body };
        self.out.push(Output::Frame { conn, frame });
    }

    /// Disconnects a client that does not read its events. The alternatives are to delay the ring
    /// or to drop events. The client may reconnect.
    pub(super) fn drop_client(&mut self, conn: Conn) {
        if self.clients.tracking.remove(&conn).is_some() {
            let why = "the client is not reading its events".to_string();
            self.out.push(Output::Close { conn, why });
        }
    }

    pub(super) fn notify_view(&mut self) {
        for conn in self.clients.subscribers() {
            self.send_view(conn);
        }
        self.set_flow_control(0);
    }

    fn send_view(&mut self, conn: Conn) {
        let Some(view) = self.phase.view() else {
            return self.send_event(conn, GATHERING, Vec::new());
        };
        let quorate = self.is_quorate(view.members.len());
        let members = super::node_set(&view.members);
        let body = ViewEvent { ring: view.ring, quorate, members }.encode();
        self.send_event(conn, VIEW, body);
    }

    pub(super) fn notify_gathering(&mut self) {
        for conn in self.clients.subscribers() {
            self.send_event(conn, GATHERING, Vec::new());
        }
        self.set_flow_control(1);
    }

    /// Sets the flow control level of all clients. Level 1 makes requests wait while there is no
    /// ring, so that they do not fail one by one.
    fn set_flow_control(&mut self, level: u8) {
        for conn in self.clients.tracking.keys() {
            self.out.push(Output::FlowControl { conn: *conn, level });
        }
    }

    pub(super) fn notify_delivery(&mut self, ring: RingId, sender: Node, bytes: Vec<u8>) {
        let body = DeliverEvent { ring, sender, bytes }.encode();
        for conn in self.clients.subscribers() {
            self.send_event(conn, DELIVER, body.clone());
        }
    }
}
