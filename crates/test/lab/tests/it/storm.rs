//! Several CPG clients on every node of a mixed ring send messages as fast as they can. All clients
//! must receive the same events in the same order.
//!
//! The clients (`tests/c/storm.c`) use Debian's libcpg.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lab::{Lab, Mix, NODE_SHARE, Spec};

use crate::support::{compiled, light, tree, wait_for};

/// Clients on each node.
const CLIENTS: u32 = 2;
const NODES: u32 = 3;
const MAX_MESSAGE_SIZE: u32 = 900 * 1024;
const TIMEOUT: Duration = Duration::from_secs(120);

/// Over knet, upstream's totem messages hold 64 KB, so the token queues behind up to 3 MB that
/// every node must encrypt or decrypt. On a busy machine that takes longer than the lab's usual
/// token timeout, also in a ring without Systole. Upstream's main thread adds to the delay, because
/// it spins while it throttles its clients.
const KNET_TOKEN_TIMEOUT: Duration = Duration::from_secs(10);

/// Messages of each client.
const MESSAGES: u32 = 3000;

/// A lab with storm's clients on each of its nodes.
struct Storm {
    lab: Lab,
    clients: Vec<Client>,
}

struct Client {
    node: u32,
    log: PathBuf,
}

impl Storm {
    /// Starts `CLIENTS` clients on each node. They begin to send once all have joined.
    fn begin(lab: Lab, max_size: u32) -> Self {
        let share = lab.dir().path().join("share");
        let program = share.join("storm");
        fs::copy(compiled("storm", &["-lcpg"]), &program).unwrap();
        let mut clients = Vec::new();
        for node in 1..=NODES {
            for number in 0..CLIENTS {
                let name = format!("storm-n{node}-{number}");
                let (all, count, log) = (CLIENTS * NODES, MESSAGES, share.join(&name));
                let run = format!(
                    "setsid {NODE_SHARE}/storm {NODE_SHARE}/{name} {all} {count} 7 {max_size} \
                     </dev/null >/dev/null 2>&1 &"
                );
                lab.run_in(node, &["sh", "-c", &run]).unwrap();
                clients.push(Client { node, log });
            }
        }
        Storm { lab, clients }
    }

    fn on(&self, nodes: &[u32]) -> Vec<&Client> {
        self.clients.iter().filter(|client| nodes.contains(&client.node)).collect()
    }

    /// Waits until every client on these nodes has received every message that they send.
    fn wait_for_all_of(&self, nodes: &[u32]) {
        let wanted = self.on(nodes).len();
        let enough = |client: &&Client| {
            let events = client.events();
            assert_eq!(events.first_error(), None, "of {}", client.log.display());
            let counts = events.counts();
            let full = counts
                .iter()
                .filter(|((node, _), count)| nodes.contains(node) && **count == MESSAGES);
            full.count() == wanted
        };
        let missing = || {
            let behind = self.on(nodes).into_iter().filter(|client| !enough(client));
            behind.map(|c| format!("{}: {:?}", c.log.display(), c.events().counts())).collect()
        };
        let mut behind: Vec<String> = Vec::new();
        let mut last_progress = std::time::Instant::now();
        // Throughput depends on the machine's load, so only a standstill is a failure.
        while last_progress.elapsed() < TIMEOUT {
            let previous = std::mem::replace(&mut behind, missing());
            if behind.is_empty() {
                return;
            }
            if behind != previous {
                last_progress = std::time::Instant::now();
            }
            std::thread::sleep(Duration::from_millis(500));
        }
        panic!("not all was delivered: {behind:#?}");
    }
}

impl Drop for Storm {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for client in &self.clients {
                let lines = client.events().lines.into_iter().enumerate();
                let rings: Vec<_> = lines.filter(|(_, line)| line.starts_with('T')).collect();
                eprintln!("ring changes of {}, by event number: {rings:?}", client.log.display());
            }
            eprintln!("{}", lab::diagnosis::collect(&self.lab));
        }
    }
}

impl Client {
    fn events(&self) -> EventLog {
        EventLog::read(&self.log)
    }
}

/// A client's log, from the first view that contains all clients. `M` lines are messages, `C` lines
/// are group changes, and `T` lines are ring changes.
#[derive(Debug, PartialEq, Eq)]
struct EventLog {
    lines: Vec<String>,
}

impl EventLog {
    fn read(log: &Path) -> Self {
        let text = fs::read_to_string(log).unwrap_or_default();
        // A client whose node was killed may have written only part of its last line.
        let whole = &text[..text.rfind('\n').map_or(0, |end| end + 1)];
        let all = (CLIENTS * NODES) as usize;
        let is_whole = |line: &&str| {
            line.strip_prefix("C ")
                .and_then(|l| l.split(' ').next())
                .is_some_and(|members| members.split(',').count() == all)
        };
        let mut lines: Vec<String> =
            whole.lines().filter(|line| *line != "S").map(String::from).collect();
        let begin = lines.iter().position(|line| is_whole(&line.as_str())).unwrap_or(lines.len());
        lines.drain(..begin);
        // The last client to join also receives the current ring after its own join.
        if lines.get(1).is_some_and(|line| line.starts_with('T')) {
            lines.remove(1);
        }
        EventLog { lines }
    }

    /// The first message that is damaged or follows a gap (`X`), or the first libcpg error (`E`).
    fn first_error(&self) -> Option<&String> {
        self.lines.iter().find(|line| line.starts_with(['X', 'E']))
    }

    /// The number of messages from each sender, by node and process ID.
    fn counts(&self) -> BTreeMap<(u32, String), u32> {
        let mut counts = BTreeMap::new();
        for line in self.lines.iter().filter_map(|line| line.strip_prefix("M ")) {
            let sender = line.split(' ').next().and_then(|sender| sender.split_once('.'));
            let (node, pid) = sender.unwrap();
            *counts.entry((node.parse().unwrap(), pid.to_string())).or_default() += 1;
        }
        counts
    }

    /// Drops the events after the last message, which come from the clients exiting.
    fn until_last_message(mut self) -> Self {
        let last = self.lines.iter().rposition(|line| line.starts_with('M'));
        self.lines.truncate(last.map_or(0, |last| last + 1));
        self
    }
}

/// Checks that all clients logged the same events, and returns that log.
#[track_caller]
fn assert_same_events(clients: &[&Client]) -> EventLog {
    let first = clients[0].events().until_last_message();
    assert_eq!(first.first_error(), None, "of {}", clients[0].log.display());
    for client in &clients[1..] {
        let other = client.events().until_last_message();
        let pairs = first.lines.iter().zip(&other.lines).enumerate();
        if let Some((at, (one, two))) = pairs.into_iter().find(|(_, (one, two))| one != two) {
            panic!(
                "line {at}: {} received \"{one}\", {} \"{two}\"",
                clients[0].log.display(),
                client.log.display()
            );
        }
        assert_eq!(first.lines.len(), other.lines.len());
    }
    first
}

fn ring(mix: &str, transport: &str) -> (Lab, lab::layout::MachineLock) {
    let mut spec = Spec::new(NODES);
    spec.pacemaker = false;
    spec.transport = transport.into();
    if transport == "knet" {
        spec.corosync.push(("totem.token".into(), KNET_TOKEN_TIMEOUT.as_millis().to_string()));
    }
    spec.mix = Mix::parse(mix).unwrap();
    spec.dist = mix.contains("ours").then(tree);
    let (lab, machine) = light(spec);
    lab.start_stack(&[1, 2, 3]).unwrap();
    let quorate = || {
        lab.run_in(1, &["corosync-quorumtool", "-s"])
            .is_ok_and(|s| s.contains("Total votes:      3"))
    };
    wait_for("a ring of three", Duration::from_secs(60), quorate);
    (lab, machine)
}

/// Without failures, every message of 1 byte to 900 KB arrives everywhere, once and intact.
fn all_arrive(mix: &str, transport: &str) {
    let (lab, _machine) = ring(mix, transport);
    let storm = Storm::begin(lab, MAX_MESSAGE_SIZE);
    storm.wait_for_all_of(&[1, 2, 3]);
    let events = assert_same_events(&storm.on(&[1, 2, 3]));
    let messages = events.lines.iter().filter(|line| line.starts_with('M')).count();
    assert_eq!(messages, (CLIENTS * NODES * MESSAGES) as usize);
    assert_eq!(events.lines.iter().filter(|line| line.starts_with('T')).count(), 0);
    storm.lab.audit().unwrap();
}

/// A node loses power during the storm. The survivors must log the same messages and views, and the
/// lost node's clients a prefix of them.
fn one_is_lost(mix: &str, transport: &str, lost: u32) {
    let (lab, _machine) = ring(mix, transport);
    let storm = Storm::begin(lab, MAX_MESSAGE_SIZE);
    let survivors: Vec<u32> = (1..=NODES).filter(|node| *node != lost).collect();
    let some = |client: &&Client| client.events().lines.len() > 200;
    wait_for("the storm's middle", TIMEOUT, || storm.clients.iter().all(|c| some(&c)));
    storm.lab.request(&["kill", &lost.to_string()]).unwrap();
    storm.wait_for_all_of(&survivors);
    let events = assert_same_events(&storm.on(&survivors));
    let changes: Vec<&String> = events.lines.iter().filter(|l| l.starts_with(['C', 'T'])).collect();
    assert!(changes.len() >= 3, "whole, then a new ring, then two clients less: {changes:?}");
    let everywhere: BTreeSet<&String> = events.lines.iter().collect();
    for client in storm.on(&[lost]) {
        let own = client.events().lines;
        let (shared, alone): (Vec<_>, Vec<_>) =
            own.iter().partition(|line| everywhere.contains(line));
        let prefix: Vec<&String> = events.lines.iter().take(shared.len()).collect();
        assert_eq!(shared, prefix, "{}", client.log.display());
        // Only the lost node's own messages may be missing from the survivors' logs.
        let of_another = alone.iter().find(|line| !line.starts_with(&format!("M {lost}.")));
        assert_eq!(of_another, None, "{}", client.log.display());
    }
}

#[test]
fn a_storm_with_one_systole_node() {
    all_arrive("n1:corosync=ours", "udpu");
}

#[test]
fn a_storm_with_two_systole_nodes_and_upstream_lost() {
    one_is_lost("n2:corosync=ours,n3:corosync=ours", "udp", 1);
}

#[test]
fn a_storm_with_two_systole_nodes_and_one_of_them_lost() {
    one_is_lost("n1:corosync=ours,n2:corosync=ours", "udpu", 1);
}

#[test]
fn a_storm_over_knet_with_one_systole_node() {
    all_arrive("n1:corosync=ours", "knet");
}

#[test]
fn a_storm_over_knet_with_two_systole_nodes_and_upstream_lost() {
    one_is_lost("n2:corosync=ours,n3:corosync=ours", "knet", 1);
}
