//! A simulated Corosync client that generates load. It joins a group, multicasts, leaves and
//! rejoins. It also tracks quorum, uses cmap, queries status, and executes the campaign's commands.
//!
//! It is also a test oracle for what only a client can see. On a violation it panics, with the
//! rule's name at the start of the message. It reports its deliveries as observations for the
//! checkers.

mod group;
mod message;
mod queries;

use std::collections::BTreeMap;
use std::time::Duration;

use corosync_proto::Service;
use corosync_proto::cfg::ShutdownMode;
use sansio::edge::{self, Conn, Frame, Input, Output};
use sansio::observe::Node;
use sansio::wire::Malformed;
use sansio::{
    Core, Elided, Inspect, Mono, NoJob, Now, Outbox, Record, RecordError, Recorded, Rng, Secrets,
    TimerId, TimerTable,
};

use group::Group;
use queries::Queries;

use super::shape::Work;

sansio::timers! {
    enum Timer {
        /// Reconnect to the services that have no connection.
        Reconnect => "client-reconnect",
        /// Multicast, leave or rejoin.
        Traffic => "client-speak",
        /// Send a random query.
        Query => "client-ask",
        /// Retry a join or a fragment that was rejected.
        Retry => "client-again",
    }
}

const RECONNECT_DELAY: Duration = Duration::from_millis(200);
const RETRY_DELAY: Duration = Duration::from_millis(100);
const OUTBOX: usize = 64;

/// The client connects to every service.
const SERVICES: [Service; 5] =
    [Service::CPG, Service::QUORUM, Service::VOTEQUORUM, Service::CMAP, Service::CFG];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Connection {
    conn: Conn,
    connected: bool,
    blocked: bool,
}

/// The connections to the services, and the client's outputs.
#[derive(Debug)]
struct Connections {
    last_conn: u64,
    by_service: BTreeMap<Service, Connection>,
    out: Outbox<Output<NoJob>>,
}

impl Connections {
    fn connect_all(&mut self) {
        for service in SERVICES {
            if self.by_service.contains_key(&service) {
                continue;
            }
            self.last_conn += 1;
            let conn = Conn(self.last_conn);
            self.by_service.insert(service, Connection { conn, connected: false, blocked: false });
            let service = service.ipc_name().expect("a service with a name").to_owned();
            self.out.push(Output::Connect { conn, service });
        }
    }

    fn service_of(&self, conn: Conn) -> Option<Service> {
        self.by_service
            .iter()
            .find(|(_, connection)| connection.conn == conn)
            .map(|(service, _)| *service)
    }

    /// Whether a request can be sent now.
    fn is_writable(&self, service: Service) -> bool {
        self.by_service
            .get(&service)
            .is_some_and(|connection| connection.connected && !connection.blocked)
    }

    fn send(&mut self, service: Service, frame: Frame) {
        if let Some(connection) =
            self.by_service.get(&service).filter(|connection| connection.connected)
        {
            self.out.push(Output::Frame { conn: connection.conn, frame });
        }
    }

    fn observe(&mut self, event: sansio::observe::Event) {
        self.out.push(Output::Observe(event));
    }
}

/// Unwraps a decoded reply or event.
///
/// # Panics
/// If the daemon has sent a malformed one.
fn well_formed<T>(decoded: Result<T, Malformed>) -> T {
    decoded.unwrap_or_else(|error| panic!("answers: {error}"))
}

/// A command from the campaign's plan. The world passes it to the client as text.
#[derive(Clone, Copy, Debug)]
enum Command {
    Multicast,
    SetExpectedVotes(u32),
    Reload,
    Shutdown(ShutdownMode),
}

impl Command {
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ');
        Some(match (words.next()?, words.next().and_then(|word| word.parse().ok())) {
            ("speak", _) => Self::Multicast,
            ("expected", Some(votes)) => Self::SetExpectedVotes(votes),
            ("reload", _) => Self::Reload,
            ("shutdown", Some(mode)) => Self::Shutdown(ShutdownMode(mode)),
            _ => return None,
        })
    }
}

/// The client's startup parameters.
#[derive(Clone, Debug)]
pub(super) struct Setup {
    pub(super) node: Node,
    /// Distinguishes this run of the client from its other runs on the same node.
    pub(super) epoch: u64,
    pub(super) work: Work,
}

#[derive(Debug)]
pub(super) struct Client {
    work: Work,
    rng: Rng,
    connections: Connections,
    group: Group,
    queries: Queries,
    timers: TimerTable<Timer>,
    last_timer: Option<Timer>,
}

impl Client {
    pub(super) fn new(now: Now, setup: Setup) -> Self {
        let Setup { node, epoch, work } = setup;
        let out = Outbox::with_bound(OUTBOX);
        let mut client = Self {
            rng: Rng::new(u64::from(node.0) << 32 | epoch),
            connections: Connections { last_conn: 0, by_service: BTreeMap::new(), out },
            group: Group::new(node, epoch),
            queries: Queries::new(node),
            timers: TimerTable::new(),
            last_timer: None,
            work,
        };
        client.connections.out.push(Output::Ready);
        client.connections.connect_all();
        client.arm_traffic(now.mono);
        client.arm_query(now.mono);
        client
    }

    fn arm_traffic(&mut self, now: Mono) {
        let ms = self.rng.range(1, self.work.mean_ms * 2);
        self.timers.arm(Timer::Traffic, now + Duration::from_millis(ms));
    }

    fn arm_query(&mut self, now: Mono) {
        let ms = self.rng.range(200, 3_000);
        self.timers.arm(Timer::Query, now + Duration::from_millis(ms));
    }

    fn connected(&mut self, conn: Conn) {
        let Some(service) = self.connections.service_of(conn) else { return };
        if let Some(connection) = self.connections.by_service.get_mut(&service) {
            connection.connected = true;
        }
        match service {
            Service::CPG => self.group.connected(&mut self.connections),
            other => self.queries.connected(other, &mut self.connections),
        }
    }

    fn closed(&mut self, now: Mono, conn: Conn) {
        let Some(service) = self.connections.service_of(conn) else { return };
        self.connections.by_service.remove(&service);
        match service {
            Service::CPG => self.group.closed(),
            other => self.queries.closed(other),
        }
        self.timers.arm_if_idle(Timer::Reconnect, now + RECONNECT_DELAY);
    }

    fn frame(&mut self, now: Mono, conn: Conn, frame: &Frame) {
        let Some(service) = self.connections.service_of(conn) else { return };
        if service != Service::CPG {
            return self.queries.frame(service, frame, &mut self.connections);
        }
        let needs_retry = self.group.frame(&mut self.connections, frame);
        if needs_retry {
            self.timers.arm_if_idle(Timer::Retry, now + RETRY_DELAY);
        }
    }

    fn set_blocked(&mut self, conn: Conn, blocked: bool) {
        if let Some(connection) =
            self.connections.service_of(conn).and_then(|s| self.connections.by_service.get_mut(&s))
        {
            connection.blocked = blocked;
        }
    }

    /// Executes a command from the campaign's plan.
    fn execute(&mut self, command: Command) {
        let connections = &mut self.connections;
        match command {
            Command::Multicast => {
                self.group.generate_traffic(connections, &mut self.rng, &Work::quiet());
            }
            Command::SetExpectedVotes(votes) => self.queries.set_expected_votes(votes, connections),
            Command::Reload => self.queries.reload(connections),
            Command::Shutdown(mode) => self.queries.shut_down(mode, connections),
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
            Input::ConfigRead(Ok(text)) => {
                let text = String::from_utf8(text).expect("orders are texts");
                let Some(command) = Command::parse(&text) else {
                    unreachable!("plans give orders that are known: {text}")
                };
                self.execute(command);
            }
            Input::Stop => self.connections.out.push(Output::Exit { code: 0 }),
            _ => {}
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        let timer = self.timers.pop_due(now.mono);
        self.last_timer = timer;
        match timer {
            Some(Timer::Reconnect) => self.connections.connect_all(),
            Some(Timer::Traffic) => {
                self.arm_traffic(now.mono);
                self.group.generate_traffic(&mut self.connections, &mut self.rng, &self.work);
            }
            Some(Timer::Query) => {
                self.arm_query(now.mono);
                self.queries.send_random(&mut self.connections, &mut self.rng);
            }
            Some(Timer::Retry) => self.group.retry(&mut self.connections),
            None => {}
        }
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.connections.out.pop()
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
        edge::restore_without_jobs(kind, body, elided)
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
