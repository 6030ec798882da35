//! Routes each input to its service.

use corosync_proto::{Group, Output, Service, Status, View};
use sansio::Now;
use sansio::cluster::Node;
use sansio::cluster::ring::Configuration;
use sansio::edge::{Conn, Frame, Level};

use crate::{SUBSYSTEM, Services};

/// An input from the daemon to the services.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// Totem has delivered a transitional or regular configuration.
    Configuration(Configuration),
    /// Totem has delivered a message. `bytes` includes the header.
    Deliver { group: Group, from: Node, bytes: Vec<u8> },
    /// A client has connected to a service. The daemon handles cmap's clients itself.
    Accepted { conn: Conn, service: Service },
    /// A client's request.
    Frame { conn: Conn, frame: Frame },
    /// A client has disconnected.
    Closed(Conn),
    /// Totem's send queue has become full, or has space again.
    RingFull(bool),
    /// The oldest pending write of votequorum's state file (a `Persist` output) has succeeded or
    /// failed.
    Persisted { written: bool },
    /// The reload that a client requested has completed.
    Reloaded { requester: Conn, status: Status },
    /// The log files have been reopened at a client's request.
    LogsReopened { requester: Conn, status: Status },
    /// The process was paused for at least the token timeout.
    Paused,
}

impl Services {
    pub(crate) fn dispatch(&mut self, now: Now, input: Input) {
        match input {
            Input::Configuration(configuration) => self.on_configuration(now, &configuration),
            Input::Deliver { group, from, bytes } => self.on_message(group, from, &bytes),
            Input::Accepted { conn, service } => self.accepted(conn, service),
            Input::Frame { conn, frame } => self.on_request(now, conn, &frame),
            Input::Closed(conn) => self.closed(conn),
            Input::RingFull(full) => {
                self.ring_full = full;
                self.update_flow_control();
            }
            Input::Persisted { written } => {
                if let Some(votequorum) = &mut self.votequorum {
                    votequorum.on_persisted(now, written);
                }
            }
            Input::Reloaded { requester, status } => self.cfg.on_reloaded(requester, status),
            Input::LogsReopened { requester, status } => {
                self.cfg.on_logs_reopened(requester, status);
            }
            Input::Paused => {
                if let Some(votequorum) = &mut self.votequorum {
                    votequorum.on_paused();
                }
            }
        }
    }

    /// Like [`Input::Deliver`], but does not need a copy of the message.
    pub fn deliver(&mut self, now: Now, group: Group, from: Node, bytes: &[u8]) {
        self.on_message(group, from, bytes);
        self.pump(now);
    }

    fn on_message(&mut self, group: Group, from: Node, bytes: &[u8]) {
        if group == Group::Sync {
            return self.barrier.deliver(from, bytes);
        }
        let service = View::message(bytes).map(|(id, _)| id >> 16);
        let service = service.ok().and_then(|number| u16::try_from(number).ok()).map(Service);
        match service {
            Some(Service::CMAP) => {
                let bytes = bytes.to_vec();
                self.out.push_back(Output::Deliver { service: Service::CMAP, from, bytes });
            }
            Some(Service::CFG) => self.cfg.deliver(from, bytes),
            Some(Service::CPG) => self.cpg.deliver(from, bytes),
            Some(Service::VOTEQUORUM) => {
                if let Some(votequorum) = &mut self.votequorum {
                    votequorum.deliver(from, bytes);
                }
            }
            // The service runs only on other nodes.
            Some(_) => {}
            None => {
                self.dropped += 1;
                let text = format!("Dropping a malformed service message from {from}");
                self.out.push_back(Output::Log { part: SUBSYSTEM, level: Level::Warning, text });
            }
        }
    }

    fn accepted(&mut self, conn: Conn, service: Service) {
        match service {
            Service::CFG => self.cfg.accepted(conn),
            Service::CPG => self.cpg.accepted(conn),
            Service::QUORUM => self.quorum.accepted(conn),
            Service::VOTEQUORUM => {
                if let Some(votequorum) = &mut self.votequorum {
                    votequorum.accepted(conn);
                }
            }
            _ => {}
        }
        self.clients.insert(conn, service);
        self.init_flow_control(conn, service);
    }

    fn closed(&mut self, conn: Conn) {
        match self.clients.remove(&conn) {
            Some(Service::CFG) => self.cfg.closed(conn),
            Some(Service::CPG) => self.cpg.closed(conn),
            Some(Service::QUORUM) => self.quorum.closed(conn),
            Some(Service::VOTEQUORUM) => {
                if let Some(votequorum) = &mut self.votequorum {
                    votequorum.closed(conn);
                }
            }
            _ => {}
        }
    }

    pub(crate) fn on_request(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let Some(service) = self.clients.get(&conn).copied() else { return };
        if let Err(status) = self.admit(service, frame.id) {
            return self.reject(conn, service, frame, status);
        }
        match service {
            Service::CFG => self.cfg.request(now, conn, frame),
            Service::CPG => self.cpg.request(conn, frame),
            Service::QUORUM => self.quorum.request(conn, frame),
            Service::VOTEQUORUM => {
                if let Some(votequorum) = &mut self.votequorum {
                    votequorum.request(now, conn, frame);
                }
            }
            _ => {}
        }
    }
}
