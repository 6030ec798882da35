//! The controller's connection to the quorum service.

use std::time::Duration;

use crate::cluster::PeerCache;
use corosync_proto::quorum::{Notification, QuorateReply, QuorumType, Request, TrackFlags};
use corosync_proto::{Service, Status};
use sansio::Now;
use sansio::edge::{Channel, Conn, Frame, Level};
use sansio::wire::Malformed;

use crate::cpg::{Event, Shared, Timer};

/// The connection attempts after which the daemon's start fails.
const MAX_ATTEMPTS: u32 = 5;

#[derive(Clone, Debug, Default)]
pub(super) struct QuorumClient {
    conn: Option<Conn>,
    has_started: bool,
    attempts: u32,
    state: State,
    quorate: bool,
    /// The ring of the last notification.
    ring_seq: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Idle,
    Connecting,
    QueryingType,
    QueryingQuorate,
    StartingTracking,
    /// Notifications without members are ignored in this state, because the first ring is still
    /// forming.
    Forming,
    Running,
}

impl QuorumClient {
    pub(super) fn owns(&self, conn: Conn) -> bool {
        self.conn == Some(conn)
    }

    pub(super) fn conn(&self) -> Option<Conn> {
        self.conn
    }

    pub(super) fn is_quorate(&self) -> bool {
        self.quorate
    }

    pub(super) fn connect_once(&mut self, shared: &mut Shared) {
        if !std::mem::replace(&mut self.has_started, true) {
            self.connect(shared);
        }
    }

    pub(super) fn connect(&mut self, shared: &mut Shared) {
        self.state = State::Connecting;
        self.conn = Some(shared.connect(Service::QUORUM));
    }

    pub(super) fn connected(&mut self, shared: &mut Shared) {
        self.request(shared, State::QueryingType, Request::GetType);
    }

    pub(super) fn closed(&mut self, now: Now, reason: &str, shared: &mut Shared) {
        self.conn = None;
        if self.state != State::Connecting {
            return shared.report_lost(format!(
                "the connection to Corosync's quorum service was closed: {reason}"
            ));
        }
        self.attempts += 1;
        if self.attempts >= MAX_ATTEMPTS {
            return shared
                .fail_start(format!("Corosync's quorum service is unavailable: {reason}"));
        }
        let delay = Duration::from_secs(self.attempts.into());
        shared.timers.arm(Timer::Quorum, now.mono + delay);
    }

    fn request(&mut self, shared: &mut Shared, state: State, request: Request) {
        let Some(conn) = self.conn else { return };
        self.state = state;
        shared.send(conn, request.encode());
    }

    pub(super) fn on_frame(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut PeerCache,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        if frame.channel == Channel::Event {
            return match frame.id {
                Notification::ID => self.on_notification(now, frame, peers, shared),
                _ => Ok(()),
            };
        }
        if frame.error != Status::Ok.code() {
            shared.fail_start(format!("Corosync's quorum service returned error {}", frame.error));
            return Ok(());
        }
        match self.state {
            State::QueryingType if QuorumType::decode(&frame.body)? != QuorumType::SET => {
                shared.fail_start("Corosync quorum is not configured".into());
            }
            State::QueryingType => {
                self.request(shared, State::QueryingQuorate, Request::GetQuorate);
            }
            State::QueryingQuorate => {
                self.quorate = QuorateReply::decode(&frame.body)?.quorate;
                match self.quorate {
                    true => shared.log(Level::Notice, "Quorum acquired".into()),
                    false => shared.log(Level::Warning, "No quorum".into()),
                }
                let flags = TrackFlags::CURRENT | TrackFlags::CHANGES | TrackFlags::IDLE_NODES;
                self.request(shared, State::StartingTracking, Request::TrackStart(flags));
            }
            State::StartingTracking => self.state = State::Forming,
            State::Idle | State::Connecting | State::Forming | State::Running => {}
        }
        Ok(())
    }

    fn on_notification(
        &mut self,
        now: Now,
        frame: &Frame,
        peers: &mut PeerCache,
        shared: &mut Shared,
    ) -> Result<(), Malformed> {
        let Notification { quorate, ring_seq, members, idle } =
            Notification::decode_strict(&frame.body)?;
        let (has_idle_list, idle) = (idle.is_some(), idle.unwrap_or_default());
        // [VQ-17] Applying the same view again would make a member of a node that was just fenced.
        let is_repeated =
            self.ring_seq.replace(ring_seq) == Some(ring_seq) && quorate == self.quorate;
        if is_repeated && has_idle_list && self.state == State::Running {
            shared.event(Event::Idle(idle));
            return Ok(());
        }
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
        peers.apply_quorum_view(now, &members, ring_seq);
        shared.forward_peer_events(peers);
        shared.event(Event::Quorum { quorate, ring_seq, members, idle });
        Ok(())
    }
}
