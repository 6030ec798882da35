//! The end in good order: clients first, then the peers are told, then the group
//! is left.

use std::time::Duration;

use messaging::cluster::Destination;
use sansio::Now;
use sansio::edge::{Conn, Level};

use crate::daemon::Timer;
use crate::daemon::execute::Done;
use crate::request::Request;
use crate::{Based, rc};
use ha_xml::Element;

/// How long a peer may take to answer our farewell.
const PATIENCE: Duration = Duration::from_secs(10);
const EXIT_ERROR: u8 = 1;

/// How far it has got.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leaving {
    /// Peers have been told; one of them answers.
    Farewell,
    /// The group is being left.
    Group,
}

impl Based {
    /// SIGTERM.
    pub(crate) fn stop(&mut self, now: Now) {
        if self.leaving.is_some() {
            return;
        }
        self.leaving = Some(Leaving::Farewell);
        if !self.disk.started {
            // Nobody knows of us yet.
            return self.end(now, 0, Level::Info, "Exiting before startup completed".into());
        }
        self.stop_remote_access();
        let conns: Vec<Conn> = self.sessions.keys().copied().collect();
        self.log(Level::Info, format!("Disconnecting {} clients", conns.len()));
        for conn in conns {
            self.drop_client(conn, "the CIB manager is shutting down".into());
        }
        let active = self.cluster.as_ref().map_or(0, |cluster| cluster.peers().active());
        if active < 2 || self.own.is_empty() {
            return self.leave(now);
        }
        self.log(Level::Info, format!("Sending shutdown request to {active} peers"));
        let leaving =
            Element::new("exit-notification").with("t", "cib").with("cib_op", "cib_shutdown_req");
        self.timers.arm(Timer::Exit, now.mono + PATIENCE);
        if self.send(now, Destination::All, leaving.to_message().as_bytes()).is_err() {
            self.leave(now);
        }
    }

    fn leave(&mut self, now: Now) {
        self.leaving = Some(Leaving::Group);
        self.timers.disarm(Timer::Exit);
        match &mut self.cluster {
            Some(cluster) => cluster.leave(now),
            None => self.end(now, 0, Level::Info, "Exiting".into()),
        }
    }

    /// Nobody is left who could answer.
    pub(crate) fn peers_changed(&mut self, now: Now) {
        let active = self.cluster.as_ref().map_or(0, |cluster| cluster.peers().active());
        if self.leaving == Some(Leaving::Farewell) && active < 2 {
            self.log(Level::Info, "No more peers".into());
            self.leave(now);
        }
    }

    /// A peer wants to leave, or answers that we may.
    pub(crate) fn farewell(&mut self, now: Now, request: &Request) -> Done {
        let host = request.attr("src").unwrap_or("?").to_string();
        if request.attr("cib_isreplyto").is_none() {
            self.log(Level::Info, format!("Peer {host} is requesting to shut down"));
            return Done::code(0);
        }
        if self.leaving.is_none() {
            let text = format!("Peer {host} mistakenly thinks we wanted to shut down");
            self.log(Level::Error, text);
            return Done::code(rc::EINVAL);
        }
        self.log(Level::Info, format!("Peer {host} has acknowledged our shutdown request"));
        if self.leaving == Some(Leaving::Farewell) {
            self.leave(now);
        }
        Done::code(0)
    }

    /// Nobody answered.
    pub(crate) fn patience_ends(&mut self, now: Now) {
        self.end(
            now,
            EXIT_ERROR,
            Level::Notice,
            "Forcing exit: no peer acknowledged the shutdown request".into(),
        );
    }
}
