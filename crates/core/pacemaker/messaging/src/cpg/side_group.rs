//! Membership of a CPG group that the cluster does not depend on.
//!
//! Unlike [`crate::cpg::Cluster`], it carries plain bytes, may lose messages, and reconnects after
//! any error instead of making its owner exit.

use std::collections::VecDeque;
use std::time::Duration;

use crate::cluster::GroupMember;
use corosync_proto::Status;
use corosync_proto::cpg::{ConfigChange, Delivery, LocalNodeReply, Request};
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Frame, Input, Output};
use sansio::{Mono, NoJob};

use crate::cpg::convert;

const RECONNECT_DELAY: Duration = Duration::from_secs(1);

/// An event of the group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SideEvent {
    /// The processes that are in the group now, including this one.
    Members(Vec<GroupMember>),
    /// A message and its sender.
    Message(GroupMember, Vec<u8>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LinkState {
    Down { retry_at: Mono },
    Connecting,
    QueryingNodeId,
    Joining(Node),
    Joined(Node),
}

/// The connection to one group.
#[derive(Debug)]
pub struct SideGroup {
    name: &'static str,
    pid: u32,
    conn: Conn,
    state: LinkState,
    out: VecDeque<Output<NoJob>>,
}

impl SideGroup {
    /// Creates a client that connects at its first timeout. Each attempt uses the next connection
    /// number after `conn`.
    pub fn new(now: Mono, name: &'static str, pid: u32, conn: Conn) -> Self {
        Self { name, pid, conn, state: LinkState::Down { retry_at: now }, out: VecDeque::new() }
    }

    /// This process, while it is a member.
    pub fn local(&self) -> Option<GroupMember> {
        let LinkState::Joined(node) = self.state else { return None };
        Some(GroupMember { node, pid: self.pid })
    }

    /// Whether the input concerns this group's connection.
    pub fn owns(&self, input: &Input<NoJob>) -> bool {
        matches!(input, Input::Connected { conn, .. } | Input::Frame { conn, .. }
            | Input::Closed { conn, .. } if *conn == self.conn)
    }

    /// Handles an input. Inputs for other connections are ignored.
    pub fn handle(&mut self, now: Mono, input: &Input<NoJob>) -> Option<SideEvent> {
        match input {
            _ if !self.owns(input) => {}
            Input::Connected { peer, .. } if peer.uid == 0 => {
                self.state = LinkState::QueryingNodeId;
                self.request(&Request::LocalNode);
            }
            Input::Frame { frame, .. } if frame.channel == Channel::Event => {
                return self.on_event(frame);
            }
            Input::Frame { frame, .. } if frame.error == Status::Ok.code() => {
                if let (LinkState::QueryingNodeId, Ok(LocalNodeReply(node))) =
                    (self.state, LocalNodeReply::decode(&frame.body))
                {
                    self.state = LinkState::Joining(node);
                    self.request(&convert::join_request(self.name, self.pid));
                }
            }
            _ => {
                let why = format!("rejoining the group {}", self.name);
                self.out.push_back(Output::Close { conn: self.conn, why });
                self.state = LinkState::Down { retry_at: now + RECONNECT_DELAY };
            }
        }
        None
    }

    /// Sends a message to all members. The message is dropped unless this process is a member.
    pub fn send(&mut self, bytes: &[u8]) {
        if self.local().is_some() {
            self.request(&convert::mcast_request(bytes));
        }
    }

    /// The next output for the driver.
    pub fn poll_output(&mut self) -> Option<Output<NoJob>> {
        self.out.pop_front()
    }

    /// When the next attempt to connect is due.
    pub fn poll_timeout(&self) -> Option<Mono> {
        let LinkState::Down { retry_at } = self.state else { return None };
        Some(retry_at)
    }

    /// Connects if that is due.
    pub fn handle_timeout(&mut self, now: Mono) {
        if self.poll_timeout().is_some_and(|deadline| deadline <= now) {
            (self.conn, self.state) = (Conn(self.conn.0 + 1), LinkState::Connecting);
            self.out.push_back(Output::Connect { conn: self.conn, service: "cpg".into() });
        }
    }

    fn on_event(&mut self, frame: &Frame) -> Option<SideEvent> {
        let (LinkState::Joining(node) | LinkState::Joined(node)) = self.state else { return None };
        match frame.id {
            ConfigChange::ID => {
                let members = convert::members(&ConfigChange::decode(&frame.body).ok()?.members);
                members.contains(&GroupMember { node, pid: self.pid }).then(|| {
                    self.state = LinkState::Joined(node);
                    SideEvent::Members(members)
                })
            }
            Delivery::ID => {
                let delivery = Delivery::decode(&frame.body).ok()?;
                Some(SideEvent::Message(convert::sender(&delivery), delivery.payload.to_vec()))
            }
            _ => None,
        }
    }

    fn request(&mut self, request: &Request<'_>) {
        self.out.push_back(Output::Frame { conn: self.conn, frame: request.encode() });
    }
}
