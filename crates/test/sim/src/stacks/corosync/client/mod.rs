//! A client of the membership daemon that keeps it busy: it joins a group and
//! sends to it, leaves and comes back, tracks quorum and votes, reads the map,
//! asks for status; and does what the plan orders.
//!
//! It is an oracle, too, for what only a client can see: whatever it finds wrong
//! it panics with, the name of the rule first. What it is delivered it observes,
//! for the checkers.

mod group;
mod message;
mod readers;

use std::collections::BTreeMap;
use std::time::Duration;

use corosync_proto::Service;
use sansio::edge::{self, Channel, Conn, Frame, Input, Output};
use sansio::observe::{Node, RingId};
use sansio::{
    Core, Elided, Inspect, Mono, NoJob, Now, Outbox, Record, RecordError, Recorded, Rng, Secrets,
    TimerId, TimerTable,
};

use group::Group;
use readers::Readers;

use super::shape::Work;

sansio::timers! {
    /// The client's timers.
    enum Timer {
        /// Connect again to what there is no connection to.
        Reconnect => "client-reconnect",
        /// Say something, or leave, or join.
        Speak => "client-speak",
        /// Ask something.
        Ask => "client-ask",
        /// What was not possible before may be now.
        Again => "client-again",
    }
}

const RECONNECT: Duration = Duration::from_millis(200);
const AGAIN: Duration = Duration::from_millis(100);
const OUTBOX: usize = 64;

/// What is connected to: every service of the daemon.
const SERVICES: [Service; 5] =
    [Service::CPG, Service::QUORUM, Service::VOTEQUORUM, Service::CMAP, Service::CFG];

/// A connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Line {
    conn: Conn,
    connected: bool,
    blocked: bool,
}

/// The lines to the services, and what goes out by them.
#[derive(Debug)]
struct Lines {
    last_conn: u64,
    lines: BTreeMap<Service, Line>,
    out: Outbox<Output<NoJob>>,
}

impl Lines {
    fn connect_all(&mut self) {
        for service in SERVICES {
            if self.lines.contains_key(&service) {
                continue;
            }
            self.last_conn += 1;
            let conn = Conn(self.last_conn);
            self.lines.insert(service, Line { conn, connected: false, blocked: false });
            let service = service.ipc_name().expect("a service with a name").to_owned();
            self.out.push(Output::Connect { conn, service });
        }
    }

    fn of(&self, conn: Conn) -> Option<Service> {
        self.lines.iter().find(|(_, line)| line.conn == conn).map(|(service, _)| *service)
    }

    /// Whether a request can be sent now.
    fn is_free(&self, service: Service) -> bool {
        self.lines.get(&service).is_some_and(|line| line.connected && !line.blocked)
    }

    fn request(&mut self, service: Service, id: i32, body: Vec<u8>) {
        if let Some(line) = self.lines.get(&service).filter(|line| line.connected) {
            let frame = Frame { channel: Channel::Request, id, error: 0, body };
            self.out.push(Output::Frame { conn: line.conn, frame });
        }
    }

    fn observe(&mut self, event: sansio::observe::Event) {
        self.out.push(Output::Observe(event));
    }
}

/// What follows the header of an answer or event, by the offsets that the C
/// structure has.
///
/// # Panics
/// Its methods do, when the daemon sent less than the structure.
#[derive(Clone, Copy, Debug)]
struct Body<'a>(&'a [u8]);

/// Length of the header.
const HEADER: usize = 24;

impl<'a> Body<'a> {
    fn u32(self, at: usize) -> u32 {
        let bytes = &self.0[at - HEADER..at - HEADER + 4];
        u32::from_le_bytes(bytes.try_into().expect("four bytes"))
    }

    fn u64(self, at: usize) -> u64 {
        u64::from(self.u32(at)) | u64::from(self.u32(at + 4)) << 32
    }

    fn count(self, at: usize) -> usize {
        usize::try_from(self.u32(at)).expect("32 bits fit")
    }

    fn ring(self, at: usize) -> RingId {
        RingId { rep: Node(self.u32(at)), seq: self.u64(at + 8) }
    }

    fn nodes(self, at: usize, count: usize) -> impl Iterator<Item = Node> {
        (0..count).map(move |i| Node(self.u32(at + 4 * i)))
    }

    fn tail(self, at: usize) -> &'a [u8] {
        &self.0[at - HEADER..]
    }
}

/// What a client is told at its start.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    pub(super) node: Node,
    /// A number that no other life of a client on this node has.
    pub(super) epoch: u64,
    pub(super) work: Work,
}

/// The client.
#[derive(Debug)]
pub(super) struct Client {
    work: Work,
    rng: Rng,
    lines: Lines,
    group: Group,
    readers: Readers,
    timers: TimerTable<Timer>,
    last_timer: Option<Timer>,
}

impl Client {
    pub(super) fn new(now: Now, setup: Setup) -> Self {
        let Setup { node, epoch, work } = setup;
        let out = Outbox::with_bound(OUTBOX);
        let mut client = Self {
            rng: Rng::new(u64::from(node.0) << 32 | epoch),
            lines: Lines { last_conn: 0, lines: BTreeMap::new(), out },
            group: Group::new(node, epoch),
            readers: Readers::new(node),
            timers: TimerTable::new(),
            last_timer: None,
            work,
        };
        client.lines.out.push(Output::Ready);
        client.lines.connect_all();
        client.arm_speak(now.mono);
        client.arm_ask(now.mono);
        client
    }

    fn arm_speak(&mut self, now: Mono) {
        let ms = self.rng.range(1, self.work.mean_ms * 2);
        self.timers.arm(Timer::Speak, now + Duration::from_millis(ms));
    }

    fn arm_ask(&mut self, now: Mono) {
        let ms = self.rng.range(200, 3_000);
        self.timers.arm(Timer::Ask, now + Duration::from_millis(ms));
    }

    fn connected(&mut self, conn: Conn) {
        let Some(service) = self.lines.of(conn) else { return };
        if let Some(line) = self.lines.lines.get_mut(&service) {
            line.connected = true;
        }
        match service {
            Service::CPG => self.group.connected(&mut self.lines),
            other => self.readers.connected(other, &mut self.lines),
        }
    }

    fn closed(&mut self, now: Mono, conn: Conn) {
        let Some(service) = self.lines.of(conn) else { return };
        self.lines.lines.remove(&service);
        match service {
            Service::CPG => self.group.closed(),
            other => self.readers.closed(other),
        }
        self.timers.arm_if_idle(Timer::Reconnect, now + RECONNECT);
    }

    fn frame(&mut self, now: Mono, conn: Conn, frame: &Frame) {
        let Some(service) = self.lines.of(conn) else { return };
        if service != Service::CPG {
            return self.readers.frame(service, frame, &mut self.lines);
        }
        let is_to_be_repeated = self.group.frame(&mut self.lines, frame);
        if is_to_be_repeated {
            self.timers.arm_if_idle(Timer::Again, now + AGAIN);
        }
    }

    fn set_blocked(&mut self, conn: Conn, blocked: bool) {
        if let Some(line) = self.lines.of(conn).and_then(|s| self.lines.lines.get_mut(&s)) {
            line.blocked = blocked;
        }
    }

    /// What the plan wants done, in words.
    fn ordered(&mut self, order: &str) {
        let mut words = order.split(' ');
        let (word, number) = (words.next(), words.next().and_then(|n| n.parse().ok()));
        match (word, number) {
            (Some("speak"), _) => self.group.speak(&mut self.lines, &mut self.rng, &Work::quiet()),
            (Some("expected"), Some(votes)) => self.readers.expect_votes(votes, &mut self.lines),
            (Some("reload"), _) => self.readers.reload(&mut self.lines),
            (Some("shutdown"), Some(flags)) => self.readers.shut_down(flags, &mut self.lines),
            _ => unreachable!("plans give orders that are known: {order}"),
        }
    }
}

impl Core for Client {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        match input {
            Input::Connected { conn, .. } => self.connected(conn),
            Input::Closed { conn, .. } => self.closed(now.mono, conn),
            Input::Frame { conn, frame } => self.frame(now.mono, conn, &frame),
            Input::Blocked(conn) => self.set_blocked(conn, true),
            Input::Writable(conn) => self.set_blocked(conn, false),
            Input::ConfigRead(Ok(order)) => {
                let order = String::from_utf8(order).expect("orders are texts");
                self.ordered(&order);
            }
            Input::Stop => self.lines.out.push(Output::Exit { code: 0 }),
            _ => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        let timer = self.timers.pop_due(now.mono);
        self.last_timer = timer;
        match timer {
            Some(Timer::Reconnect) => self.lines.connect_all(),
            Some(Timer::Speak) => {
                self.arm_speak(now.mono);
                self.group.speak(&mut self.lines, &mut self.rng, &self.work);
            }
            Some(Timer::Ask) => {
                self.arm_ask(now.mono);
                self.readers.ask(&mut self.lines, &mut self.rng);
            }
            Some(Timer::Again) => self.group.again(&mut self.lines),
            None => {}
        }
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.lines.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next()
    }
}

impl Recorded for Client {
    fn redact(input: &Self::Input, _: &mut Secrets) -> Record {
        edge::record(input, |outcome| match *outcome {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Self::Input, RecordError> {
        edge::restore_whole(kind, body, elided)
    }
}

impl edge::Daemon for Client {
    type Jobs = NoJob;
}

impl Inspect for Client {
    fn states() -> &'static [&'static str] {
        group::STATES
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).collect()
    }

    fn state(&self) -> &'static str {
        self.group.state()
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer.map(TimerId::name)
    }
}
