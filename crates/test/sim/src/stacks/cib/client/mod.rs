//! The simulated client on each node: a minimal controller, two writers, and a reader that follows
//! the diff notifications.
//!
//! The client is also an oracle. It checks that each reply matches one request by its call ID, and
//! reports the results to the ledger.

mod connections;
mod controller;
mod messages;
mod reader;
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
use connections::{Connections, Role};
use controller::Controller;
use reader::Reader;
use writer::Writer;

sansio::timers! {
    /// The client's timers.
    enum Timer {
        /// Reopen the connections that are closed.
        Reconnect => "client-reconnect",
        /// The writers may send their next changes.
        Write => "client-write",
        /// The join has timed out.
        Join => "client-join",
    }
}

const RECONNECT_DELAY: Duration = Duration::from_millis(250);
/// The time for answering a join offer, which is shorter than in Pacemaker.
const JOIN_TIMEOUT: Duration = Duration::from_secs(3);
/// The exit status after losing the CIB manager or the cluster connection.
const EXIT_LOST: u8 = 1;

/// The client's startup parameters.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    pub(super) node: Node,
    /// The incarnation number, which no other client on this node has had.
    pub(super) epoch: u64,
    pub(super) pid: u32,
    pub(super) codec: Codec,
    pub(super) work: Work,
    /// The highest feature set that all nodes support.
    pub(super) level: FeatureSet,
}

pub(super) struct Client {
    setup: Setup,
    rng: Rng,
    connections: Connections,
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
            connections: Connections::new(setup.codec),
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
        client.connections.emit(Output::Ready);
        client.connections.connect_all();
        client.arm_write(now.mono);
        client
    }

    /// Makes the client report to a ledger.
    pub(super) fn with_ledger(mut self, ledger: Rc<RefCell<Ledger>>) -> Self {
        self.ledger = Some(ledger);
        self
    }

    fn report(&self, update: impl FnOnce(&mut Ledger)) {
        if let Some(ledger) = &self.ledger {
            update(&mut ledger.borrow_mut());
        }
    }

    fn arm_write(&mut self, now: Mono) {
        let ms = self.rng.range(1, self.setup.work.mean_ms * 2);
        self.timers.arm(Timer::Write, now + Duration::from_millis(ms));
    }

    fn closed(&mut self, now: Now, conn: Conn) {
        let Some((role, was_connected)) = self.connections.closed(conn) else { return };
        match role {
            // Like Pacemaker's controller, exit when the CIB connection is lost.
            Role::Controller if was_connected => {
                self.connections.emit(Output::Exit { code: EXIT_LOST });
            }
            Role::Controller => {}
            Role::Writer(number) => self.writers[number].lost(),
            Role::Reader => {
                self.reader.lost();
                self.report_reader_cib();
            }
        }
        self.timers.arm_if_idle(Timer::Reconnect, now.mono + RECONNECT_DELAY);
    }

    fn frame(&mut self, now: Now, conn: Conn, frame: &Frame) {
        let Some((role, text)) = self.connections.read(conn, frame) else { return };
        if text.starts_with("<cib_common_callback_worker") {
            return self.registered(role);
        }
        match role {
            Role::Controller => {
                let own = self.cluster.local().map(|(_, name)| name.to_string());
                let effects = self.controller.on_reply(
                    &text,
                    own.as_deref().unwrap_or(""),
                    &mut self.connections,
                );
                self.apply_effects(now, effects);
            }
            Role::Writer(number) => {
                let outcome = self.writers[number].on_reply(&text);
                self.record_outcome(number, outcome);
            }
            Role::Reader => {
                self.reader.on_message(&text, &mut self.connections);
                self.report_reader_cib();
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
            Role::Reader => self.reader.ready(&mut self.connections),
        }
    }

    fn record_outcome(&mut self, number: usize, outcome: writer::WriteOutcome) {
        let key = self.writers[number].key().to_string();
        let node = self.setup.node;
        match outcome {
            writer::WriteOutcome::Ignored => {}
            writer::WriteOutcome::Done { counter, number } => self.report(|ledger| {
                ledger.count(counter);
                if let Some(number) = number {
                    ledger.acknowledge(node, &key, number);
                }
            }),
            writer::WriteOutcome::Refused(counter) => self.report(|ledger| ledger.count(counter)),
            writer::WriteOutcome::Probed { number } => self.report(|ledger| {
                ledger.acknowledge(node, &key, number);
                ledger.probed(node);
            }),
        }
    }

    fn report_reader_cib(&self) {
        let cib = self.reader.cib();
        self.report(|ledger| ledger.set_reader_cib(self.setup.node, cib));
    }

    fn write(&mut self) {
        for number in 0..self.writers.len() {
            let cib = self.reader.cib();
            let (rng, connections, work) = (&mut self.rng, &mut self.connections, &self.setup.work);
            self.writers[number].write_random(rng, number, connections, work, cib);
        }
    }

    fn drain_cluster(&mut self, now: Now) {
        while let Some(output) = self.cluster.poll_output() {
            match output.route() {
                Routed::Output(output) => self.connections.emit(output),
                Routed::Event(event) => self.cluster_event(now, event),
            }
        }
    }

    fn cluster_event(&mut self, now: Now, event: Event) {
        match event {
            Event::GroupChanged { members, .. } => {
                let nodes = members.iter().map(|member| Node(member.node.0)).collect();
                let effects = self.controller.on_group_change(nodes, &mut self.connections);
                self.apply_effects(now, effects);
            }
            Event::Message(message) => {
                let text = String::from_utf8_lossy(&message.text).into_owned();
                let from = Node(message.node.0);
                let effects = self.controller.on_message(from, &text, &mut self.connections);
                self.apply_effects(now, effects);
            }
            Event::StartFailed { .. } | Event::Lost { .. } | Event::Left => {
                self.connections.emit(Output::Exit { code: EXIT_LOST });
            }
            _ => {}
        }
    }

    /// Applies the effects of a step of the controller.
    fn apply_effects(&mut self, now: Now, effects: controller::Effects) {
        match effects.joining {
            Some(true) => self.timers.arm(Timer::Join, now.mono + JOIN_TIMEOUT),
            Some(false) => self.timers.disarm(Timer::Join),
            None => {}
        }
        for counter in effects.counters {
            self.report(|ledger| ledger.count(counter));
        }
        for (to, text) in effects.messages {
            // If the message cannot be sent, the join timer repeats the join.
            let _ = self.cluster.send(now, to, DaemonType::CRMD, text.as_bytes());
        }
        self.drain_cluster(now);
    }

    /// Executes an order from the plan.
    fn execute_order(&mut self, order: &str) {
        match order {
            "quiet" => self.writers.iter_mut().for_each(Writer::stop_writing),
            "probe" => self.writers[0].probe(&mut self.connections, 0),
            "burst" => self.writers[1].burst(&mut self.connections, 1),
            "raise" => {
                let cib = self.reader.cib();
                self.writers[0].raise_admin_epoch(&mut self.connections, 0, cib);
            }
            "level" => {
                let level = self.setup.level;
                self.writers[0].set_feature_set(&mut self.connections, 0, level);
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
            Some(Input::Connected { conn, .. }) => self.connections.connected(conn),
            Some(Input::Closed { conn, .. }) => self.closed(now, conn),
            Some(Input::Frame { conn, frame }) => self.frame(now, conn, &frame),
            Some(Input::Blocked(conn)) => self.connections.set_blocked(conn, true),
            Some(Input::Writable(conn)) => self.connections.set_blocked(conn, false),
            Some(Input::ConfigRead(Ok(order))) => {
                let order = String::from_utf8(order).expect("orders are texts");
                self.execute_order(&order);
            }
            Some(Input::Stop) => self.connections.emit(Output::Exit { code: 0 }),
            _ => {}
        }
        self.drain_cluster(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        let due = self.timers.pop_due(now.mono);
        self.last_timer = due.map(TimerId::name);
        match due {
            Some(Timer::Reconnect) => self.connections.connect_all(),
            Some(Timer::Write) => {
                self.arm_write(now.mono);
                self.write();
            }
            Some(Timer::Join) => {
                let effects = self.controller.on_join_timeout(&mut self.connections);
                self.apply_effects(now, effects);
            }
            None => {
                self.cluster.handle_timeout(now);
                self.last_timer = self.cluster.last_timer();
            }
        }
        self.drain_cluster(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.connections.pop()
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
