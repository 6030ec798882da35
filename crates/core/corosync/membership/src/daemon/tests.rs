//! Tests of the whole core on a single node.

use std::time::Duration;

use corosync_conf::{Files, Host, Interface};
use sansio::cluster::Node;
use sansio::edge::{Channel, Conn, Credentials, Frame, Input, Level, Output, Principal};
use sansio::observe::Event;
use sansio::{Core, Mono, NoJob, Now, run_due, step};

use crate::stats::StatsView;
use crate::{ConfigSource, Membership, Setup, translate};

mod fast_failover;
mod logging;
mod plugin;
mod reload;

const CONF: &str = "totem {\n version: 2\n transport: udpu\n}\n\
    nodelist {\n node {\n  nodeid: 1\n  name: one\n  ring0_addr: 10.0.0.1\n }\n}\n\
    quorum {\n provider: corosync_votequorum\n}\n";

fn reading(text: &str) -> ConfigSource {
    let address = "10.0.0.1".parse().unwrap();
    let interface = Interface { address, prefix_len: 24, name: None };
    let host = Host { nodename: "one".into(), interfaces: vec![interface], ..Host::default() };
    ConfigSource {
        files: Files::main("corosync.conf", text),
        host,
        keys_differ: false,
        key_fingerprint: 0,
    }
}

fn setup(text: &str) -> Setup {
    Setup {
        is_idle: false,
        votes_on_reload: true,
        cluster_uid: None,
        source: reading(text),
        stored_ring_id: None,
        stored_votes: None,
        datagram_overhead: 0,
        seed: 1,
    }
}

/// One node, whose writes to disk succeed immediately.
struct TestNode {
    core: Membership,
    now: Now,
    outputs: Vec<Output<NoJob>>,
}

impl TestNode {
    fn new() -> Self {
        Self::of(setup(CONF))
    }

    fn of(setup: Setup) -> Self {
        let now = Now { mono: Mono(1), ..Now::default() };
        let core = Membership::new(now, setup).unwrap();
        let mut this = Self { core, now, outputs: Vec::new() };
        let outputs: Vec<_> = std::iter::from_fn(|| this.core.poll_output()).collect();
        this.collect_outputs(outputs);
        this
    }

    fn collect_outputs(&mut self, outputs: Vec<Output<NoJob>>) {
        for output in outputs {
            let persisted = match &output {
                Output::Persist { id, .. } => Some(*id),
                _ => None,
            };
            self.outputs.push(output);
            if let Some(id) = persisted {
                self.input(Input::Persisted(id));
            }
        }
    }

    fn input(&mut self, input: Input<NoJob>) {
        let outputs = step(&mut self.core, self.now, input);
        self.collect_outputs(outputs);
    }

    /// Advances the node's clock by one second, and fires each timer that becomes due.
    fn run(&mut self) {
        let end = self.now.mono + Duration::from_secs(1);
        while let Some(at) = self.core.poll_timeout().filter(|at| *at <= end) {
            self.now.mono = at.max(self.now.mono);
            let outputs = run_due(&mut self.core, self.now);
            self.collect_outputs(outputs);
        }
        self.now.mono = end;
    }

    fn request(&mut self, conn: Conn, id: i32, body: Vec<u8>) {
        self.input(Input::Frame {
            conn,
            frame: Frame { channel: Channel::Request, id, error: 0, body },
        });
    }

    fn responses(&self, to: Conn) -> Vec<(i32, i32)> {
        let responses = self.outputs.iter().filter_map(|output| match output {
            Output::Frame { conn, frame } if *conn == to && frame.channel == Channel::Response => {
                Some((frame.id, frame.error))
            }
            _ => None,
        });
        responses.collect()
    }
}

fn running() -> TestNode {
    let mut node = TestNode::new();
    node.run();
    node
}

#[test]
fn a_node_alone_forms_a_ring_and_becomes_quorate() {
    let node = running();
    assert!(node.core.services().is_quorate());
    let position = |wanted: &dyn Fn(&Output<NoJob>) -> bool| node.outputs.iter().position(wanted);
    let up = position(&|o| *o == Output::Observe(Event::RingUp)).unwrap();
    let stored =
        position(&|o| matches!(o, Output::Persist { name, .. } if name == "ringid_1")).unwrap();
    let view = position(&|o| matches!(o, Output::Observe(Event::View { .. }))).unwrap();
    let quorate =
        |o: &Output<NoJob>| matches!(o, Output::Observe(Event::Quorum { quorate: true, .. }));
    let quorum = position(&quorate).unwrap();
    let ready = position(&|o| *o == Output::Ready).unwrap();
    let order = [up, stored, view, quorum, ready];
    assert!(order.is_sorted(), "{order:?}: {:?}", node.outputs);
    assert_eq!(node.core.cmap.store().text("runtime.members.1.status"), Some("joined"));
}

#[test]
fn a_contradiction_is_refused_at_the_start_with_its_reason() {
    let sctp = CONF.replace("transport: udpu", "interface {\n knet_transport: sctp\n }");
    let why = Membership::new(Now::default(), setup(&sctp)).unwrap_err().to_string();
    assert!(why.contains("sctp"), "{why}");
}

#[test]
fn cmap_controls_which_users_may_connect() {
    let mut node = running();
    node.core.cmap.set("uidgid.uid.100", services::cmap::Value::U8(1));
    node.core.cmap.set("uidgid.config.uid.100", services::cmap::Value::U8(1));
    node.core.cmap.store_mut().delete("uidgid.uid.100").unwrap();
    node.run();
    node.core.cmap.store_mut().delete("uidgid.config.uid.100").unwrap();
    node.input(Input::Writable(Conn(9)));
    let allowed = node.outputs.iter().filter_map(|output| match output {
        Output::Allow { principal: Principal::User(100), allowed } => Some(*allowed),
        _ => None,
    });
    let allowed: Vec<bool> = allowed.collect();
    assert_eq!(allowed.last(), Some(&false));
    assert!(allowed[..allowed.len() - 1].iter().all(|allowed| *allowed), "{allowed:?}");
}

#[test]
fn the_map_sets_how_long_a_shutdown_waits_for_a_silent_client() {
    const TRY_SHUTDOWN: i32 = 3;
    const TRACK_START: i32 = 10;
    const BUSY: (i32, i32) = (9, 10);
    let mut node = running();
    node.core.cmap.set("cfg.shutdown_timeout", services::cmap::Value::U32(1500));
    let (silent, requester, peer) = (Conn(1 << 32), Conn(2 << 32), Credentials::default());
    for (conn, request) in [(silent, TRACK_START), (requester, TRY_SHUTDOWN)] {
        node.input(Input::Accepted { conn, service: "cfg".into(), peer });
        node.request(conn, request, vec![0; 8]);
    }
    node.run();
    assert_eq!(node.responses(requester), []);
    node.run();
    assert_eq!(node.responses(requester), [BUSY]);
}

const RELOAD: i32 = 7;
const RELOADED: i32 = 14;
const OK: i32 = 1;
const INVALID_PARAM: i32 = 7;

fn reloaded(text: &str) -> (TestNode, Vec<(i32, i32)>) {
    let mut node = running();
    let conn = Conn(1 << 32);
    let peer = Credentials::default();
    node.input(Input::Accepted { conn, service: "cfg".into(), peer });
    node.request(conn, RELOAD, Vec::new());
    node.run();
    assert_eq!(node.outputs.iter().filter(|o| **o == Output::ReadConfig).count(), 1);
    assert_eq!(node.responses(conn), [], "the reply waits for the reload");
    node.input(Input::ConfigRead(Ok(reading(text).encode())));
    let responses = node.responses(conn);
    (node, responses)
}

#[test]
fn a_reload_changes_the_map_and_the_ring() {
    let (node, responses) = reloaded(&CONF.replace("version: 2", "version: 2\n token: 5000"));
    assert_eq!(responses, [(RELOADED, OK)]);
    let token = node.core.cmap.store().value("runtime.config.totem.token");
    assert_eq!(token, Some(&services::cmap::Value::U32(5000)));
    assert_eq!(node.core.pause_limit(), Some(Duration::from_millis(2500)));
}

#[test]
fn a_refused_reload_changes_nothing() {
    for text in [CONF.replace("nodeid: 1", "nodeid: 2"), CONF.replace("version: 2", "version: 3")] {
        let (node, responses) = reloaded(&text);
        assert_eq!(responses, [(RELOADED, INVALID_PARAM)], "{text}");
        let token = node.core.cmap.store().value("runtime.config.totem.token");
        assert_eq!(token, Some(&services::cmap::Value::U32(3000)));
        assert_eq!(
            node.core.cmap.store().value("nodelist.node.0.nodeid"),
            Some(&services::cmap::Value::U32(1))
        );
        assert_eq!(node.core.config, running().core.config);
    }
}

/// A statistic as clients see it.
fn statistic(core: &Membership, now: Now, key: &str) -> Option<services::cmap::Value> {
    services::cmap::stats::Stats::value(
        &StatsView::new(&core.totem, &core.statistics, None, now.mono),
        key,
    )
}

/// A join of node 2 with this target, after the driver has decrypted it.
fn join_for(target: u32) -> Input<NoJob> {
    let mut bytes = vec![0x70, 0xc0, 3, 3, 0, 2, 0, 0, 0];
    bytes.extend(target.to_le_bytes());
    Input::Datagram { link: sansio::edge::Link(0), from: "10.0.0.2:5405".parse().unwrap(), bytes }
}

#[test]
fn a_protected_datagram_for_another_node_is_counted_and_dropped() {
    let text = CONF.replace("udpu", "udpu\n secauth: on\n block_unlisted_ips: no");
    let now = Now { mono: Mono(1), ..Now::default() };
    let mut core = Membership::new(now, setup(&text)).unwrap();
    for (target, misdirected) in [(1, 0), (0, 0), (2, 1), (257, 2)] {
        core.handle(now, join_for(target));
        let statistic = statistic(&core, now, "stats.crypto.misdirected");
        assert_eq!(statistic, Some(services::cmap::Value::U64(misdirected)), "{target}");
    }
    core.handle(now, Input::Counters(vec![("crypto.own".into(), 5)]));
    assert_eq!(statistic(&core, now, "stats.crypto.own"), Some(services::cmap::Value::U64(5)));
}

#[test]
fn the_target_of_an_unprotected_datagram_is_ignored() {
    let mut node = running();
    node.input(join_for(2));
    assert_eq!(statistic(&node.core, Now::default(), "stats.crypto.misdirected"), None);
}

#[test]
fn a_reload_that_touches_the_protection_needs_a_restart() {
    let (node, responses) = reloaded(&CONF.replace("version: 2", "version: 2\n secauth: on"));
    assert_eq!(responses, [(RELOADED, INVALID_PARAM)]);
    let is_logged = node.outputs.iter().any(
        |o| matches!(o, Output::Log { level: Level::Error, text, .. } if text.contains("restart needed")),
    );
    assert!(is_logged, "{:?}", node.outputs);
}

#[test]
fn the_ring_leaves_room_for_the_envelope() {
    let config = reading(CONF).config().unwrap();
    assert_eq!((translate::netmtu(&config, 0), translate::netmtu(&config, 92)), (1500, 1408));
    assert_eq!(translate::netmtu(&config, u32::MAX), 0);
}

#[test]
fn stopping_leaves_the_ring_cleanly() {
    let mut node = running();
    node.input(Input::Stop);
    let outputs = node.outputs.iter().filter(|output| !matches!(output, Output::Log { .. }));
    let outputs: Vec<_> = outputs.collect();
    let end = &outputs[outputs.len() - 2..];
    assert_eq!(end, [&Output::Observe(Event::Left), &Output::Exit { code: 0 }]);
}

#[test]
fn a_setup_round_trips_and_damage_is_refused() {
    let setup = Setup { stored_votes: Some(vec![1, 0, 0, 0]), ..setup(CONF) };
    let bytes = setup.encode();
    assert_eq!(Setup::decode(&bytes), Ok(setup));
    // Earlier releases do not write the last two flags.
    for cut in 0..bytes.len() - 2 {
        assert!(Setup::decode(&bytes[..cut]).is_err());
    }
}

#[test]
fn a_recording_leaves_the_configuration_out() {
    use sansio::{Recorded, Secrets};
    let input = Input::ConfigRead(Ok(b"key: secret".to_vec()));
    let record = Membership::redact(&input, &mut Secrets::default());
    assert!(record.body.is_empty() && record.elided.is_some());
    assert!(Membership::restore(record.kind, &record.body, record.elided).is_err());
}

#[test]
fn the_link_mtu_matches_upstream() {
    let mut node = running();
    let conn = Conn(1 << 32);
    let peer = Credentials::default();
    node.input(Input::Accepted { conn, service: "cfg".into(), peer });
    let (status_of, own, version) = (9, 1_u32, 1_u32);
    let words = [own, 0, version, 0].map(u32::to_ne_bytes);
    node.request(conn, status_of, words.concat());
    let body = node.outputs.iter().rev().find_map(|output| match output {
        Output::Frame { conn: to, frame } if *to == conn => Some(frame.body.clone()),
        _ => None,
    });
    // The MTU follows the version, the node ID, eight bytes of node flags and four of link flags.
    let mtu = body.and_then(|body| Some(u32::from_ne_bytes(body.get(20..24)?.try_into().ok()?)));
    assert_eq!(mtu, Some(1410));
}
