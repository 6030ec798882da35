//! TCP streams and guest nodes. The server on each node listens, and the client dials on request.

use sansio::edge::{ListenerId, Security};

use super::*;
use crate::RemoteNode;

const SECOND: u64 = 1_000 * MS;
const PORT: u16 = 3121;
const STREAM: Conn = Conn(1);
const HOST: Node = Node(1);
const PEER: Node = Node(2);
const GUEST: Node = Node(9);

const LISTEN: Script = |daemon, input| {
    if let Input::Reload = input {
        let security = Security::Psk;
        daemon.emit(Output::Listen { id: ListenerId(1), address: None, port: PORT, security });
    }
};

const EXECUTE_ORDERS: Script = |daemon, input| {
    let Input::ConfigRead(Ok(order)) = input else { return };
    match std::str::from_utf8(order).unwrap().split_once(' ').unwrap() {
        ("dial", host) => daemon.emit(Output::Dial {
            conn: STREAM,
            host: host.into(),
            port: PORT,
            security: Security::Psk,
            timeout: Duration::from_secs(3),
        }),
        ("send", id) => daemon.frame(STREAM, Channel::Event, id.parse().unwrap()),
        ("close", why) => daemon.emit(Output::Close { conn: STREAM, why: why.into() }),
        (_, verb) => daemon.call(1, verb, 5_000),
    }
};

/// Two cluster nodes, and a guest whose container is the resource.
struct WithGuest(ScriptedStack);

impl Stack for WithGuest {
    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn daemons(&self) -> &[DaemonSpec] {
        self.0.daemons()
    }

    fn remote_nodes(&self) -> Vec<RemoteNode> {
        vec![RemoteNode { node: GUEST, container: Some("rsc".into()), published_port: None }]
    }

    fn boot(&self, slot: usize, boot: &BootContext<'_>) -> Box<dyn Machine> {
        self.0.boot(slot, boot)
    }

    fn coverage(&self, slot: usize) -> Coverage {
        self.0.coverage(slot)
    }

    fn agent(&self, spawn: &Spawn) -> Option<AgentCall> {
        self.0.agent(spawn)
    }
}

struct Fixture {
    world: World,
    log: Log,
}

impl Fixture {
    fn started() -> Self {
        let log = Log::default();
        let stack =
            WithGuest(ScriptedStack { log: log.clone(), server: LISTEN, client: EXECUTE_ORDERS });
        let mut world = World::new(Config::new(1, 2, "rsc"), Box::new(stack));
        world.all_nodes().into_iter().for_each(|node| world.start(node));
        let mut fixture = Self { world, log };
        fixture.advance(1);
        fixture
    }

    fn connected() -> Self {
        let mut fixture = Self::started();
        let seen = fixture.order("dial n2", 1);
        assert!(seen[0].starts_with("client Dialed") && seen[1].starts_with("server Incoming"));
        assert_eq!(fixture.world.connected_to(PEER), [HOST]);
        fixture
    }

    /// Advances the time, and returns the daemons' new log lines about streams and agents.
    fn advance(&mut self, seconds: u64) -> Vec<String> {
        self.world.run_until(self.world.now() + seconds * SECOND);
        let is_noise = |line: &str| ["ConfigRead", "paused"].iter().any(|it| line.contains(it));
        self.log.take().into_iter().filter(|line| !is_noise(line)).collect()
    }

    fn order(&mut self, order: &str, seconds: u64) -> Vec<String> {
        self.world.order(HOST, "client", order).unwrap();
        self.advance(seconds)
    }
}

#[test]
fn frames_arrive_in_order_despite_loss() {
    let mut fixture = Fixture::connected();
    fixture.world.network.weather =
        crate::Weather { loss: 300, delay_ns: (1, 50 * MS), ..crate::Weather::default() };
    for order in ["send 1", "send 2", "send 3"] {
        fixture.world.order(HOST, "client", order).unwrap();
    }
    assert_eq!(fixture.advance(60), ["server Event 1", "server Event 2", "server Event 3"]);
}

#[test]
fn frames_arrive_before_the_close() {
    let mut fixture = Fixture::connected();
    fixture.world.order(HOST, "client", "send 1").unwrap();
    let seen = fixture.order("close done", 1);
    assert_eq!(seen, ["server Event 1", "server closed: closed by the peer"]);
}

#[test]
fn a_dial_fails_at_once_without_a_listener_and_late_without_an_answer() {
    let mut fixture = Fixture::started();
    assert!(fixture.order("dial n7", 1)[0].contains("unknown host"));
    fixture.world.freeze(PEER);
    assert_eq!(fixture.order("dial n2", 2), [""; 0]);
    assert!(fixture.advance(2)[0].contains("timed out"));
    fixture.world.thaw(PEER);
    assert_eq!(fixture.advance(1), [""; 0]);
    fixture.world.kill_daemon(PEER, "server").unwrap();
    assert!(fixture.order("dial n2", 1)[0].contains("refused"));
}

#[test]
fn a_killed_process_closes_its_streams() {
    let mut fixture = Fixture::connected();
    fixture.world.kill_daemon(PEER, "server").unwrap();
    assert_eq!(fixture.advance(1)[0], "client closed: closed by the peer");
}

#[test]
fn data_sent_during_a_cut_or_a_freeze_arrives_after_it() {
    let mut fixture = Fixture::connected();
    fixture.world.network.cut(HOST, PEER, None);
    assert_eq!(fixture.order("send 1", 10), [""; 0]);
    fixture.world.network.heal();
    assert_eq!(fixture.advance(10), ["server Event 1"]);
    fixture.world.freeze(PEER);
    assert_eq!(fixture.order("send 2", 10), [""; 0]);
    fixture.world.thaw(PEER);
    assert_eq!(fixture.advance(1), ["server Event 2"]);
}

#[test]
fn a_closed_client_retransmits_nothing() {
    let mut fixture = Fixture::connected();
    fixture.world.network.cut(HOST, PEER, None);
    fixture.order("send 1", 1);
    fixture.order("close now", 0);
    fixture.world.network.heal();
    assert!(fixture.advance(60).iter().all(|line| !line.contains("Event")));
}

#[test]
fn a_rebooted_node_is_silent_until_it_gets_data() {
    let mut fixture = Fixture::connected();
    fixture.world.power_off(PEER, PowerCause::Fault);
    fixture.world.power_on(PEER, PowerCause::Operator);
    assert!(fixture.advance(60).iter().all(|line| !line.contains("closed")));
    assert_eq!(fixture.world.connected_to(PEER), []);
    assert_eq!(fixture.order("send 1", 1), ["client closed: connection reset by the peer"]);
}

#[test]
fn the_kernel_gives_up_on_a_node_without_power_after_a_quarter_of_an_hour() {
    let mut fixture = Fixture::connected();
    fixture.world.power_off(PEER, PowerCause::Fault);
    assert_eq!(fixture.order("send 1", 800), [""; 0]);
    assert_eq!(fixture.advance(200), ["client closed: connection timed out"]);
}

#[test]
fn a_guest_has_power_while_its_container_runs() {
    let mut fixture = Fixture::started();
    fixture.world.power_on(GUEST, PowerCause::Operator);
    assert!(!fixture.world.has_power(GUEST));
    fixture.order("call start", 2);
    fixture.order("dial n9", 1);
    assert_eq!(fixture.world.connected_to(GUEST), [HOST]);
    fixture.order("call stop", 1);
    assert!(!fixture.world.has_power(GUEST));
}

#[test]
fn a_guest_shares_the_faults_of_its_host() {
    let mut fixture = Fixture::started();
    fixture.order("call start", 2);
    fixture.world.freeze(HOST);
    fixture.world.thaw(GUEST);
    assert!(fixture.world.is_frozen(GUEST));
    fixture.world.thaw(HOST);
    assert!(!fixture.world.is_frozen(GUEST));
    fixture.world.power_off(HOST, PowerCause::Fault);
    assert!(!fixture.world.has_power(GUEST));
}

#[test]
fn the_container_of_a_crashed_guest_is_not_running() {
    let mut fixture = Fixture::started();
    fixture.order("call start", 2);
    fixture.world.power_off(GUEST, PowerCause::Fault);
    assert!(fixture.order("call monitor", 1)[0].contains("code: 7"));
}
