//! Quorum's views of the membership.

use std::time::Duration;

use crate::cluster::Peers;
use corosync_proto::Status;
use sansio::Now;
use sansio::edge::{Channel, Conn, Frame, Level};
use sansio::wire::Malformed;

use crate::cpg::layout::quorum;
use crate::cpg::{Event, Shared, Timer};

/// Tries to connect before the start is given up.
const ATTEMPTS: u32 = 5;

/// See the module's header.
#[derive(Clone, Debug, Default)]
pub(crate) struct Quorum {
    conn: Option<Conn>,
    asked: bool,
    attempts: u32,
    state: State,
    quorate: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Idle,
    Connecting,
    Kind,
    Quorate,
    Tracking,
    /// The first views may have no members: the ring is still forming.
    Forming,
    Running,
}

impl Quorum {
    pub(crate) fn is(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(crate) fn conn(&self) -> Option<Conn> {
        self.conn
    }

    pub(crate) fn is_quorate(&self) -> bool {
        self.quorate
    }

    pub(crate) fn connect_first(&mut self, shared: &mut Shared) {
        if !std::mem::replace(&mut self.asked, true) {
            self.connect(shared);
        }
    }

    pub(crate) fn connect(&mut self, shared: &mut Shared) {
        self.state = State::Connecting;
        self.conn = Some(shared.connect("quorum"));
    }

    pub(crate) fn connected(&mut self, shared: &mut Shared) {
        self.request(shared, State::Kind, quorum::KIND, Vec::new());
    }

    pub(crate) fn closed(&mut self, now: Now, why: &str, shared: &mut Shared) {
        self.conn = None;
        if self.state != State::Connecting {
            return shared
                .lose(format!("the connection to Corosync's quorum service was closed: {why}"));
        }
        self.attempts += 1;
        if self.attempts >= ATTEMPTS {
            return shared.refuse(format!("Corosync's quorum service is unavailable: {why}"));
        }
        let delay = Duration::from_secs(self.attempts.into());
        shared.timers.arm(Timer::Quorum, now.mono + delay);
    }

    fn request(&mut self, shared: &mut Shared, state: State, id: i32, body: Vec<u8>) {
        let Some(conn) = self.conn else { return };
        self.state = state;
        shared.request(conn, id, body);
    }

    pub(crate) fn frame(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut Peers,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        if frame.channel == Channel::Event {
            return match frame.id {
                quorum::NOTIFICATION => self.view(now, frame, peers, shared),
                _ => Ok(()),
            };
        }
        if frame.error != Status::Ok.code() {
            shared.refuse(format!("Corosync's quorum service returned error {}", frame.error));
            return Ok(());
        }
        match self.state {
            State::Kind if quorum::number(&frame.body)? != quorum::KIND_SET => {
                shared.refuse("Corosync quorum is not configured".into());
            }
            State::Kind => self.request(shared, State::Quorate, quorum::IS_QUORATE, Vec::new()),
            State::Quorate => {
                self.quorate = quorum::number(&frame.body)? != 0;
                match self.quorate {
                    true => shared.log(Level::Notice, "Quorum acquired".into()),
                    false => shared.log(Level::Warning, "No quorum".into()),
                }
                let body = quorum::track_start();
                self.request(shared, State::Tracking, quorum::TRACK_START, body);
            }
            State::Tracking => self.state = State::Forming,
            State::Idle | State::Connecting | State::Forming | State::Running => {}
        }
        Ok(())
    }

    fn view(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut Peers,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        let quorum::Seen { quorate, ring_seq, members, idle } = quorum::view(&frame.body)?;
        let (level, text) = match (quorate, quorate == self.quorate) {
            (true, false) => (Level::Notice, "Quorum acquired"),
            (false, false) => (Level::Warning, "Quorum lost"),
            (true, true) => (Level::Info, "Quorum retained"),
            (false, true) => (Level::Info, "Quorum still lost"),
        };
        let text = format!("{text} | membership={ring_seq} members={}", members.len());
        shared.log(level, text);
        self.quorate = quorate;
        if members.is_empty() && self.state != State::Running {
            let text = "Ignoring empty quorum notification: the membership is still forming";
            shared.log(Level::Info, text.into());
            return Ok(());
        }
        self.state = State::Running;
        peers.view(now, &members, ring_seq);
        shared.peer_events(peers);
        shared.event(Event::Quorum { quorate, ring_seq, members, idle });
        Ok(())
    }
}
