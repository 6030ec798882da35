//! A client on each node: the controller's part, two writers, and one who follows
//! the notifications.
//!
//! It is an oracle, too: each request gets one answer, by its number, and what it
//! is told goes into the ledger.

mod controller;
mod connections;
mod reader;
mod messages;
mod writer;

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use messaging::cluster::DaemonType;
use messaging::cpg::{Cluster, Event, Routed};
use messaging::ipc::Codec;
use pcmk_types::FeatureSet;
use sansio::edge::{self, Conn, Frame, Input, Output};
use sansio::observe::Node;
use sansio::{
    Core, Elided, Inspect, Mono, NoJob, Now, Record, RecordError, Recorded, Rng, Secrets, TimerId,
    TimerTable,
};

use super::ledger::Ledger;
use super::shape::Work;
use controller::Controller;
use connections::{Lines, Role};
use reader::Reader;
use writer::Writer;

sansio::timers! {
    /// The client's timers.
    enum Timer {
        /// Connect again to what there is no connection to.
        Reconnect => "client-reconnect",
        /// A writer's turn.
        Write => "client-write",
        /// A join takes too long.
        Join => "client-join",
    }
}

const RECONNECT: Duration = Duration::from_millis(250);
/// As long as the reference's controller gives others to answer an offer, less.
const JOIN: Duration = Duration::from_secs(3);
/// How a client ends that has nothing to live for.
const EXIT_LOST: u8 = 1;

/// What a client is told at its start.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    pub(super) node: Node,
    /// A number that no other life of a client on this node has.
    pub(super) epoch: u64,
    pub(super) pid: u32,
    pub(super) codec: Codec,
    pub(super) work: Work,
    /// The highest feature set that all nodes speak.
    pub(super) level: FeatureSet,
}

/// The client.
pub(super) struct Client {
    setup: Setup,
    rng: Rng,
    lines: Lines,
    cluster: Cluster,
    in_cluster: bool,
    controller: Controller,
    writers: [Writer; 2],
    reader: Reader,
    timers: TimerTable<Timer>,
    last_timer: Option<&'static str>,
    ledger: Option<Rc<RefCell<Ledger>>>,
}

impl Client {
    pub(super) fn new(now: Now, setup: Setup) -> Self {
        let cluster = messaging::cpg::Config {
            kind: Some(DaemonType::CRMD),
            pid: setup.pid,
            host_name: format!("n{}", setup.node.0),
            track_quorum: true,
            veto_shutdown: false,
            admit_gid: None,
            reaping: false,
            first_conn: 1,
        };
        let key = |number: u32| format!("w-n{}.{}.{number}", setup.node.0, setup.epoch);
        let mut client = Self {
            rng: Rng::new(u64::from(setup.node.0) << 32 | setup.epoch),
            lines: Lines::new(setup.codec),
            cluster: Cluster::new(cluster),
            in_cluster: false,
            controller: Controller::new(setup.node),
            writers: [Writer::new(setup.node, key(0)), Writer::new(setup.node, key(1))],
            reader: Reader::default(),
            timers: TimerTable::new(),
            last_timer: None,
            ledger: None,
            setup,
        };
        client.lines.say(Output::Ready);
        client.lines.connect_all();
        client.arm_write(now.mono);
        client
    }

    /// Its findings go into a ledger.
    pub(super) fn telling(mut self, ledger: Rc<RefCell<Ledger>>) -> Self {
        self.ledger = Some(ledger);
        self
    }

    fn tell(&self, finding: impl FnOnce(&mut Ledger)) {
        if let Some(ledger) = &self.ledger {
            finding(&mut ledger.borrow_mut());
        }
    }

    fn arm_write(&mut self, now: Mono) {
        let ms = self.rng.range(1, self.setup.work.mean_ms * 2);
        self.timers.arm(Timer::Write, now + Duration::from_millis(ms));
    }

    fn closed(&mut self, now: Now, conn: Conn) {
        let Some((role, was_connected)) = self.lines.closed(conn) else { return };
        match role {
            // As the reference's controller, which is nothing without its CIB.
            Role::Controller if was_connected => self.lines.say(Output::Exit { code: EXIT_LOST }),
            Role::Controller => {}
            Role::Writer(number) => self.writers[number].lost(),
            Role::Reader => {
                self.reader.lost();
                self.tell_reader();
            }
        }
        self.timers.arm_if_idle(Timer::Reconnect, now.mono + RECONNECT);
    }

    fn frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let Some((role, text)) = self.lines.read(conn, frame) else { return };
        if text.starts_with("<cib_common_callback_worker") {
            return self.registered(role);
        }
        match role {
            Role::Controller => {
                let own = self.cluster.local().map(|(_, name)| name.to_string());
                let done =
                    self.controller.answer(&text, own.as_deref().unwrap_or(""), &mut self.lines);
                self.carry(now, done);
            }
            Role::Writer(number) => {
                let told = self.writers[number].answer(&text);
                self.take(number, told);
            }
            Role::Reader => {
                self.reader.hear(&text, &mut self.lines);
                self.tell_reader();
            }
        }
    }

    fn registered(&mut self, role: Role) {
        match role {
            Role::Controller if !self.in_cluster => {
                self.in_cluster = true;
                self.cluster.start();
            }
            Role::Controller => {}
            Role::Writer(number) => self.writers[number].ready(),
            Role::Reader => self.reader.ready(&mut self.lines),
        }
    }

    fn take(&mut self, number: usize, told: writer::Told) {
        let key = self.writers[number].key().to_string();
        let node = self.setup.node;
        match told {
            writer::Told::Nothing => {}
            writer::Told::Done { what, number } => self.tell(|ledger| {
                ledger.count(what);
                if let Some(number) = number {
                    ledger.acknowledge(node, &key, number);
                }
            }),
            writer::Told::Refused(what) => self.tell(|ledger| ledger.count(what)),
            writer::Told::Probed { number } => self.tell(|ledger| {
                ledger.acknowledge(node, &key, number);
                ledger.probed(node);
            }),
        }
    }

    fn tell_reader(&self) {
        let cib = self.reader.cib();
        self.tell(|ledger| ledger.followed(self.setup.node, cib));
    }

    fn write(&mut self) {
        for number in 0..self.writers.len() {
            let cib = self.reader.cib();
            let (rng, lines, work) = (&mut self.rng, &mut self.lines, &self.setup.work);
            self.writers[number].turn(rng, number, lines, work, cib);
        }
    }

    fn drain_cluster(&mut self, now: Now) {
        while let Some(output) = self.cluster.poll_output() {
            match output.route() {
                Routed::Output(output) => self.lines.say(output),
                Routed::Event(event) => self.cluster_event(now, event),
            }
        }
    }

    fn cluster_event(&mut self, now: Now, event: Event) {
        match event {
            Event::GroupChanged { members, .. } => {
                let nodes = members.iter().map(|member| Node(member.node.0)).collect();
                let done = self.controller.group(nodes, &mut self.lines);
                self.carry(now, done);
            }
            Event::Message(message) => {
                let text = String::from_utf8_lossy(&message.text).into_owned();
                let from = Node(message.node.0);
                let done = self.controller.message(from, &text, &mut self.lines);
                self.carry(now, done);
            }
            Event::StartFailed { .. } | Event::Lost { .. } | Event::Left => {
                self.lines.say(Output::Exit { code: EXIT_LOST });
            }
            _ => {}
        }
    }

    /// What the controller's part wants of its peers.
    fn carry(&mut self, now: Now, wanted: controller::Wanted) {
        match wanted.joining {
            Some(true) => self.timers.arm(Timer::Join, now.mono + JOIN),
            Some(false) => self.timers.disarm(Timer::Join),
            None => {}
        }
        for what in wanted.happened {
            self.tell(|ledger| ledger.count(what));
        }
        for (to, text) in wanted.messages {
            // A message that cannot be sent is missed by a timer.
            let _ = self.cluster.send(now, to, DaemonType::CRMD, text.as_bytes());
        }
        self.drain_cluster(now);
    }

    /// What the plan wants done, in words.
    fn ordered(&mut self, order: &str) {
        match order {
            "quiet" => self.writers.iter_mut().for_each(Writer::be_quiet),
            "probe" => self.writers[0].probe(&mut self.lines, 0),
            "burst" => self.writers[1].burst(&mut self.lines, 1),
            "raise" => {
                let cib = self.reader.cib();
                self.writers[0].raise(&mut self.lines, 0, cib);
            }
            "level" => {
                let level = self.setup.level;
                self.writers[0].level(&mut self.lines, 0, level);
            }
            _ => unreachable!("plans give orders that are known: {order}"),
        }
    }
}

impl Core for Client {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        match self.cluster.handle_input(now, input) {
            Some(Input::Connected { conn, .. }) => self.lines.connected(conn),
            Some(Input::Closed { conn, .. }) => self.closed(now, conn),
            Some(Input::Frame { conn, frame }) => self.frame(now, conn, &frame),
            Some(Input::Blocked(conn)) => self.lines.set_blocked(conn, true),
            Some(Input::Writable(conn)) => self.lines.set_blocked(conn, false),
            Some(Input::ConfigRead(Ok(order))) => {
                let order = String::from_utf8(order).expect("orders are texts");
                self.ordered(&order);
            }
            Some(Input::Stop) => self.lines.say(Output::Exit { code: 0 }),
            _ => {}
        }
        self.drain_cluster(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        let due = self.timers.pop_due(now.mono);
        self.last_timer = due.map(TimerId::name);
        match due {
            Some(Timer::Reconnect) => self.lines.connect_all(),
            Some(Timer::Write) => {
                self.arm_write(now.mono);
                self.write();
            }
            Some(Timer::Join) => {
                let done = self.controller.too_long(&mut self.lines);
                self.carry(now, done);
            }
            None => {
                self.cluster.handle_timeout(now);
                self.last_timer = self.cluster.last_timer();
            }
        }
        self.drain_cluster(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.lines.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.timers.next().into_iter().chain(self.cluster.poll_timeout()).min()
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
        edge::restore_without_jobs(kind, body, elided)
    }
}

impl edge::Daemon for Client {
    type Jobs = NoJob;
}

impl Inspect for Client {
    fn states() -> &'static [&'static str] {
        controller::STATES
    }

    fn timers() -> Vec<&'static str> {
        Timer::ALL.iter().map(|timer| timer.name()).chain(Cluster::timers()).collect()
    }

    fn state(&self) -> &'static str {
        self.controller.state()
    }

    fn last_timer(&self) -> Option<&'static str> {
        self.last_timer
    }
}
