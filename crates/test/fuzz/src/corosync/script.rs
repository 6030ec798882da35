//! Targets that run a script on an operational three-node ring.
//!
//! The first byte selects one of the target's clusters. The rest is a list of [`records`], whose
//! header is an operation's letter, a node from 0 to 2, and an argument. Unknown letters are
//! ignored. Every daemon has one client of each service.
//!
//! | letter | operation |
//! |---|---|
//! | `w` | wait for 20 ms times the argument |
//! | `s` | run as many steps as the argument, to stop in the middle of an exchange |
//! | `i` | isolate the node, or heal the network if the argument is 0 |
//! | `g` | make a bare node start a membership change |
//! | `l`, `u`, `o` | lose, duplicate or delay the next datagram |
//! | `x` | XOR the payload into the next datagram, at the argument's offset |
//! | `d` | deliver the payload as a datagram from 10.0.0.ARGUMENT |
//! | `m` | multicast the payload, repeated ARGUMENT times, from a bare node; safely if that is even |
//! | `v`, `y` | multicast a service or sync message from a bare node: a 32-bit ID and the body |
//! | `q` | send a request to the argument's service: an 8-bit ID and the body |
//! | `c` | reconnect to the argument's service, as the user ID in the payload's first byte |
//! | `f` | replace the corosync.conf that reloads read |
//!
//! In a payload, [`RING_SEQ`] stands for the sequence number of the node's current ring.

use std::time::Duration;

use corosync_proto::{Layout, Service};
use sansio::edge::{Channel, Conn, Credentials, Frame, Input, Link};
use totem::{Delivery, Group, Totem};

use super::cluster::{Cluster, Datagram, NODES, conf};
use super::codecs;
use crate::records;

const RING_SEQ: &[u8; 8] = b"RING-SEQ";
const MAX_OPERATIONS: usize = 128;
const MAX_MULTICAST_LEN: usize = 64 << 10;
const SERVICES: [Service; 5] =
    [Service::CMAP, Service::CFG, Service::CPG, Service::QUORUM, Service::VOTEQUORUM];
const QUORUM_OPTIONS: [&str; 3] = [
    "",
    "wait_for_all: 1\nlast_man_standing: 1\nauto_tie_breaker: 1",
    "allow_downscale: 1\nexpected_votes_tracking: 1",
];

thread_local! {
    static BARE: [Runner; 1] = [Runner::new(0, Vec::new())];
    static MIXED: [Runner; 3] = QUORUM_OPTIONS.map(|options| Runner::new(2, conf("udpu", options)));
    static DAEMONS: [Runner; 2] = ["udpu", "knet"].map(|name| Runner::new(3, conf(name, "")));
}

/// Totem alone: decoding, ordering, fragments, membership and recovery.
pub(super) fn ring(bytes: &[u8]) -> bool {
    let runner = BARE.with(|runners| run(runners, b"wsigluoxdm", bytes));
    if !runner.has_forged {
        assert!(runner.all_decoded(), "a member sent a malformed datagram");
        let ring_ids = |it: &Runner| NODES.map(|node| it.cluster.ring(node).map(Totem::ring_id));
        if BARE.with(|[initial]| ring_ids(initial)) == ring_ids(&runner) {
            let orders = NODES.map(|node| runner.delivered_on(node));
            for (a, b) in [(0, 1), (0, 2), (1, 2)] {
                assert!(orders[a].iter().zip(&orders[b]).all(|(a, b)| a == b), "orders differ");
            }
        }
    }
    runner.all_decoded()
}

/// Datagrams to whole daemons, over udpu and knet.
pub(super) fn datagrams(bytes: &[u8]) -> bool {
    DAEMONS.with(|runners| run(runners, b"wsiluoxdq", bytes)).all_decoded()
}

/// Messages from the bare node 3 to the services of nodes 1 and 2.
pub(super) fn service_messages(bytes: &[u8]) -> bool {
    let runner = MIXED.with(|runners| run(runners, b"wsigmvyqc", bytes));
    runner.all_decoded() && !runner.cluster.delivered.is_empty()
}

/// Requests of local clients, including reloads.
pub(super) fn requests(bytes: &[u8]) -> bool {
    let runner = DAEMONS.with(|runners| run(runners, b"wsiqcf", bytes));
    runner.all_decoded() && runner.cluster.client_frames > 0
}

fn run(runners: &[Runner], letters: &[u8], bytes: &[u8]) -> Runner {
    let Some((choice, script)) = bytes.split_first() else { return runners[0].clone() };
    let mut runner = runners[usize::from(*choice) % runners.len()].clone();
    for ([letter, node, argument], payload) in records::<3>(script).take(MAX_OPERATIONS) {
        if letters.contains(&letter) {
            let node = 1 + node % 3;
            let payload = runner.insert_ring_seq(node, payload);
            runner.execute(letter, node, argument, payload);
        }
    }
    runner.cluster.run_for(Duration::from_millis(250));
    runner
}

#[derive(Clone)]
struct Runner {
    cluster: Cluster,
    /// The connection to each service on each node.
    clients: [[Option<Conn>; SERVICES.len()]; NODES.len()],
    last_pid: u32,
    has_forged: bool,
    /// Whether the script had a malformed request or service message.
    has_malformed: bool,
}

impl Runner {
    fn new(daemons: u8, conf: Vec<u8>) -> Self {
        let mut runner = Self {
            cluster: Cluster::formed(daemons, conf),
            clients: Default::default(),
            last_pid: 0,
            has_forged: false,
            has_malformed: false,
        };
        for node in 1..=daemons {
            for service in 0..SERVICES.len() {
                runner.reconnect(node, service, 0);
            }
        }
        runner
    }

    fn execute(&mut self, letter: u8, node: u8, argument: u8, payload: Vec<u8>) {
        let service = usize::from(argument) % SERVICES.len();
        self.has_forged |= matches!(letter, b'x' | b'd');
        match letter {
            b'w' => self.cluster.run_for(Duration::from_millis(20 * u64::from(argument))),
            b's' => self.cluster.run_steps(argument),
            b'i' => self.cluster.isolated = if argument == 0 { 0 } else { node },
            b'g' => self.cluster.bare_input(node, totem::Input::ForceGather),
            b'l' | b'u' | b'o' | b'x' => self.disturb(letter, argument.into(), &payload),
            b'd' => {
                let datagram = Datagram { from: argument, to: node, link: Link(0), bytes: payload };
                self.cluster.receive(datagram);
            }
            b'm' => {
                let mut message = payload.repeat(argument.into());
                message.truncate(MAX_MULTICAST_LEN);
                self.cluster.submit(node, Group::Services, argument & 1 == 0, message.into());
            }
            b'v' => self.multicast(node, Group::Services, &payload),
            b'y' => self.multicast(node, Group::Sync, &payload),
            b'q' => self.request(node, service, &payload),
            b'c' => self.reconnect(node, service, payload.first().copied().map_or(0, u32::from)),
            b'f' => self.cluster.conf = payload,
            _ => unreachable!("a target lists an unknown operation"),
        }
    }

    fn disturb(&mut self, letter: u8, offset: usize, mask: &[u8]) {
        if self.cluster.in_flight.is_empty() {
            self.cluster.run_steps(1);
        }
        let queue = &mut self.cluster.in_flight;
        let Some(mut datagram) = queue.pop_front() else { return };
        match letter {
            b'u' => {
                queue.push_front(datagram.clone());
                queue.push_back(datagram);
            }
            b'o' => queue.push_back(datagram),
            b'x' => {
                for (byte, bits) in datagram.bytes.iter_mut().skip(offset).zip(mask) {
                    *byte ^= bits;
                }
                queue.push_front(datagram);
            }
            _ => {}
        }
    }

    /// Adds the header, so that a mutation of the body keeps its size field valid.
    fn multicast(&mut self, node: u8, group: Group, payload: &[u8]) {
        let Some((id, body)) = payload.split_first_chunk::<4>() else { return };
        let message = Layout::message(i32::from_le_bytes(*id), 16).append(body).finish();
        if group == Group::Services {
            let service = Service(u16::from_le_bytes([id[2], id[3]]));
            self.has_malformed |= codecs::service_message(service, &message).is_none();
        }
        self.cluster.submit(node, group, false, message.into());
    }

    fn request(&mut self, node: u8, service: usize, payload: &[u8]) {
        let Some((id, body)) = payload.split_first() else { return };
        let Some(conn) = self.clients[usize::from(node - 1)][service] else { return };
        let id = i32::from(id.cast_signed());
        self.has_malformed |= codecs::request(SERVICES[service], id, body).is_none();
        let frame = Frame { channel: Channel::Request, id, error: 0, body: body.to_vec() };
        self.cluster.daemon_input(node, Input::Frame { conn, frame });
    }

    fn reconnect(&mut self, node: u8, service: usize, uid: u32) {
        self.last_pid += 1;
        let conn = Conn(u64::from(self.last_pid) << 32);
        if let Some(conn) = self.clients[usize::from(node - 1)][service].replace(conn) {
            self.cluster.daemon_input(node, Input::Closed { conn, why: "exited".into() });
        }
        let peer = Credentials { pid: self.last_pid, uid, gid: 0 };
        let service = SERVICES[service].ipc_name().expect("a service with a socket").into();
        self.cluster.daemon_input(node, Input::Accepted { conn, service, peer });
    }

    fn insert_ring_seq(&self, node: u8, payload: &[u8]) -> Vec<u8> {
        let mut bytes = payload.to_vec();
        let Some(ring) = self.cluster.ring(node).map(Totem::ring_id) else { return bytes };
        for (at, window) in payload.windows(RING_SEQ.len()).enumerate() {
            if window == RING_SEQ {
                bytes[at..at + RING_SEQ.len()].copy_from_slice(&ring.seq.to_le_bytes());
            }
        }
        bytes
    }

    fn all_decoded(&self) -> bool {
        let mut rings = NODES.into_iter().filter_map(|node| self.cluster.ring(node));
        !self.has_malformed && rings.all(|ring| ring.malformed_datagrams() == 0)
    }

    fn delivered_on(&self, node: u8) -> Vec<&Delivery> {
        self.cluster.delivered.iter().filter(|it| it.0 == node).map(|it| &it.1).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::seed;

    #[test]
    fn the_seeds_reach_reassembly_and_recovery() {
        for (file, changes_ring) in [("valid-fragments", false), ("valid-recovery", true)] {
            let runner = BARE.with(|runners| run(runners, b"wsglm", &seed("totem", file)));
            let ring_id = |it: &Runner| it.cluster.ring(1).map(Totem::ring_id);
            assert!(runner.cluster.is_operational(), "{file}");
            assert_eq!(BARE.with(|[it]| ring_id(it)) != ring_id(&runner), changes_ring, "{file}");
            for node in NODES {
                assert_eq!(runner.delivered_on(node)[0].bytes.len(), 5100, "{file}");
            }
        }
    }

    #[test]
    fn a_message_of_the_bare_node_reaches_the_services() {
        let script = seed("corosync_services", "valid-kill");
        let runner = MIXED.with(|runners| run(runners, b"v", &script));
        assert!(runner.cluster.ring(1).is_some() && runner.cluster.ring(2).is_none());
    }
}
