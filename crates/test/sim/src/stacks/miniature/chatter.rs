//! A client of the ring daemon that multicasts at random intervals, which exercises message
//! ordering and local connections more than the keepers do.
//!
//! It also checks [MIN-9], which only a client can observe: each message names the ring for which
//! it was sent, and a receiver panics if it is delivered in another one.

use std::time::Duration;

use miniature::ipc::{self, DELIVER, DeliverEvent, MCAST, TRACK, VIEW, ViewEvent};
use miniature::ring;
use sansio::edge::{self, Channel, Conn, Frame, Input, Output};
use sansio::observe::{Node, RingId};
use sansio::wire::{Reader, Writer};
use sansio::{
    Core, Elided, Inspect, Mono, NoJob, Now, Outbox, Record, RecordError, Recorded, Rng, Secrets,
    TimerId, TimerTable,
};

sansio::timers! {
    /// The client's timers.
    enum Timer {
        /// Reconnect to the ring daemon.
        Reconnect => "chatter-reconnect",
        /// Send the next messages.
        Send => "chatter-speak",
    }
}

const RECONNECT: Duration = Duration::from_millis(200);
const OUTBOX: usize = 32;
/// The first byte of this client's messages. No keeper's message starts with it.
const MARK: u8 = 0xff;

#[derive(Debug)]
pub(super) struct Chatter {
    mean_ms: u64,
    rng: Rng,
    conn: Conn,
    connected: bool,
    blocked: bool,
    ring: Option<RingId>,
    timers: TimerTable<Timer>,
    last_timer: Option<Timer>,
    out: Outbox<Output<NoJob>>,
}

impl Chatter {
    pub(super) fn new(now: Now, mean_ms: u64, seed: u64) -> Self {
        let mut chatter = Self {
            mean_ms,
            rng: Rng::new(seed),
            conn: Conn(1),
            connected: false,
            blocked: false,
            ring: None,
            timers: TimerTable::new(),
            last_timer: None,
            out: Outbox::with_bound(OUTBOX),
        };
        chatter.out.push(Output::Ready);
        chatter.connect();
        chatter.arm(now.mono);
        chatter
    }

    fn connect(&mut self) {
        self.out.push(Output::Connect { conn: self.conn, service: ring::SERVICE.into() });
    }

    fn arm(&mut self, now: Mono) {
        let ms = self.rng.range(1, self.mean_ms * 2);
        self.timers.arm(Timer::Send, now + Duration::from_millis(ms));
    }

    fn request(&mut self, id: i32, body: Vec<u8>) {
        let frame = Frame { channel: Channel::Request, id, error: 0, body };
        self.out.push(Output::Frame { conn: self.conn, frame });
    }

    /// Sends a small burst, so that the messages of several nodes cross.
    fn send_burst(&mut self, now: Mono) {
        self.arm(now);
        let Some(ring) = self.ring.filter(|_| self.connected && !self.blocked) else { return };
        for _ in 0..self.rng.range(1, 4) {
            let padding = usize::try_from(self.rng.below(64)).unwrap_or(0);
            let mut w = Writer::new();
            w.u8(MARK).u64(ring.seq).u32(ring.rep.0).raw(&vec![0; padding]);
            self.request(MCAST, ipc::encode_mcast(ring, &w.finish()));
        }
    }

    fn event(&mut self, frame: &Frame) {
        match frame.id {
            VIEW => self.ring = ViewEvent::decode(&frame.body).ok().map(|view| view.ring),
            DELIVER => {
                let event = DeliverEvent::decode(&frame.body).expect("the ring sends its events");
                if let Some(intended) = intended_ring(&event.bytes) {
                    assert_eq!(intended, event.ring, "a message was delivered in another ring");
                }
            }
            _ => {}
        }
    }
}

/// The ring that a message names, or `None` for a keeper's message.
fn intended_ring(bytes: &[u8]) -> Option<RingId> {
    let mut r = Reader::new(bytes);
    let is_chatter = r.u8("a mark").ok()? == MARK;
    let seq = r.u64("a sequence").ok()?;
    let rep = Node(r.u32("a representative").ok()?);
    is_chatter.then_some(RingId { seq, rep })
}

impl Core for Chatter {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        match input {
            Input::Connected { .. } => {
                self.connected = true;
                self.request(TRACK, Vec::new());
            }
            Input::Closed { .. } => {
                self.connected = false;
                self.blocked = false;
                self.ring = None;
                self.conn = Conn(self.conn.0 + 1);
                self.timers.arm(Timer::Reconnect, now.mono + RECONNECT);
            }
            Input::Frame { frame, .. } if frame.channel == Channel::Event => self.event(&frame),
            Input::Blocked(_) => self.blocked = true,
            Input::Writable(_) => self.blocked = false,
            Input::Stop => self.out.push(Output::Exit { code: 0 }),
            _ => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        let timer = self.timers.pop_due(now.mono);
        self.last_timer = timer;
        match timer {
            Some(Timer::Reconnect) => self.connect(),
            Some(Timer::Send) => self.send_burst(now.mono),
            None => {}
        }
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next()
    }
}

impl Recorded for Chatter {
    fn redact(input: &Self::Input, _: &mut Secrets) -> Record {
        edge::record(input, |outcome| match *outcome {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Self::Input, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }
}

impl edge::Daemon for Chatter {
    type Jobs = NoJob;
}

impl Inspect for Chatter {
    fn states() -> &'static [&'static str] {
        &["apart", "connected", "in-a-ring"]
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).collect()
    }

    fn state(&self) -> &'static str {
        match (self.connected, self.ring) {
            (false, _) => "apart",
            (true, None) => "connected",
            (true, Some(_)) => "in-a-ring",
        }
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer.map(TimerId::name)
    }
}
