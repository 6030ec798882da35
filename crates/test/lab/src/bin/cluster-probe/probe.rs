//! The core of `cluster-probe`: a connection to Corosync whose events are printed.

use std::collections::VecDeque;
use std::fs::File;
use std::io::Write;

use messaging::cluster::{DaemonType, Destination, MembershipState, PeerEvent};
use messaging::cpg::{Cluster, Event, Routed, SendError};
use sansio::edge::{self, Daemon, Input, Level, Output};
use sansio::{Core, Elided, Mono, NoJob, Now, Record, RecordError, Recorded, Rng, Secrets};

/// The settings from the command line, which `main.rs` describes.
pub(crate) struct ProbeOptions {
    pub(crate) cluster: messaging::cpg::Config,
    pub(crate) out: Option<File>,
    pub(crate) send: usize,
    pub(crate) size: usize,
    pub(crate) noise: bool,
    pub(crate) start: usize,
}

impl Default for ProbeOptions {
    fn default() -> Self {
        let cluster = messaging::cpg::Config {
            kind: Some(DaemonType::CIB),
            pid: 0,
            host_name: String::new(),
            track_quorum: false,
            veto_shutdown: false,
            admit_gid: None,
            reaping: true,
            first_conn: 1,
        };
        Self { cluster, out: None, send: 0, size: 100, noise: false, start: 1 }
    }
}

pub(crate) struct Probe {
    link: Cluster,
    setup: ProbeOptions,
    out: VecDeque<Output<NoJob>>,
    members: usize,
    sent: usize,
    received: usize,
    /// An FNV-1a hash of all received messages in delivery order.
    digest: u64,
}

impl Probe {
    pub(crate) fn new(setup: ProbeOptions) -> Self {
        let mut link = Cluster::new(setup.cluster.clone());
        link.start();
        let (out, digest) = (VecDeque::new(), 0xcbf2_9ce4_8422_2325);
        let mut probe = Self { link, setup, out, members: 0, sent: 0, received: 0, digest };
        probe.drain();
        probe
    }

    fn print_line(&mut self, line: &str) {
        match &mut self.setup.out {
            Some(out) => {
                let _ = writeln!(out, "{line}");
            }
            None => println!("{line}"),
        }
    }

    fn exit(&mut self, code: u8) {
        self.out.push_back(Output::Exit { code });
    }

    fn drain(&mut self) {
        while let Some(output) = self.link.poll_output() {
            match output.route() {
                Routed::Output(output) => {
                    if let Output::Log { level, text, .. } = &output {
                        self.print_line(&format!("log {level:?} {text}"));
                    }
                    self.out.push_back(output);
                }
                Routed::Event(event) => self.on_event(event),
            }
        }
    }

    fn on_event(&mut self, event: Event) {
        match event {
            Event::NodeList { nodes, cluster_name } => {
                let name = |n: Option<String>| n.unwrap_or_else(|| "?".into());
                let nodes: Vec<String> =
                    nodes.into_iter().map(|(node, n)| format!("{}={}", node.0, name(n))).collect();
                let cluster_name = name(cluster_name);
                self.print_line(&format!("nodes {cluster_name} {}", nodes.join(" ")));
            }
            Event::Joined { node, name } => {
                self.out.push_back(Output::Ready);
                self.print_line(&format!("joined {} {name}", node.0));
            }
            Event::Message(message) => self.on_message(&message),
            Event::GroupChanged { members, left, joined } => {
                self.members = members.len();
                let (left, joined) = (left.len(), joined.len());
                self.print_line(&format!("group {} left {left} joined {joined}", members.len()));
            }
            Event::Peer(event) => self.on_peer_event(&event),
            Event::Quorum { quorate, members, .. } => {
                self.print_line(&format!("quorum {quorate} {}", members.len()));
            }
            Event::Idle(_) => {}
            Event::Congested(many) => self.print_line(&format!("congested {many}")),
            Event::StartFailed { why } => {
                self.print_line(&format!("refused {why}"));
                self.exit(100);
            }
            Event::Lost { why } => {
                self.print_line(&format!("lost {why}"));
                self.exit(102);
            }
            Event::Left => {
                self.print_line("left");
                self.exit(0);
            }
        }
    }

    fn on_message(&mut self, message: &messaging::cluster::ReceivedMessage) {
        self.received += 1;
        for byte in &message.text {
            self.digest = (self.digest ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
        let name = message.name.as_deref().unwrap_or("?");
        let (node, pid, len) = (message.node.0, message.pid, message.text.len());
        let start = String::from_utf8_lossy(&message.text[..len.min(60)]).into_owned();
        let (received, digest) = (self.received, self.digest);
        self.print_line(&format!(
            "message {received} {digest:016x} {node} {name} {pid} {} {len} {start}",
            message.number
        ));
    }

    fn on_peer_event(&mut self, event: &PeerEvent) {
        let line = match event {
            PeerEvent::Named { peer, .. } => format!("named {:?}", peer.name),
            PeerEvent::State { peer, .. } => {
                format!("state {:?} {}", peer.name, peer.state.map_or("?", MembershipState::name))
            }
            PeerEvent::Processes { peer, .. } => {
                format!("processes {:?} {:x}", peer.name, peer.processes.0)
            }
            PeerEvent::Removed { peer } => format!("removed {:?}", peer.name),
            PeerEvent::Log { .. } => return,
        };
        self.print_line(&line);
    }

    fn padding(&self, len: usize) -> Vec<u8> {
        if !self.setup.noise {
            return vec![b' '; len];
        }
        let mut rng = Rng::new(self.sent as u64);
        (0..len).map(|_| b'!' + u8::try_from(rng.below(90)).unwrap_or(0)).collect()
    }

    /// Sends messages until all are sent or the send queue is full.
    fn send(&mut self, now: Now) {
        while self.members >= self.setup.start && self.sent < self.setup.send {
            let from = self.setup.cluster.pid;
            let mut text = format!("<t n=\"{}\" from=\"{from}\"/>", self.sent).into_bytes();
            let missing = self.setup.size.saturating_sub(text.len());
            text.extend(self.padding(missing));
            let kind = self.setup.cluster.kind.unwrap_or(DaemonType::NONE);
            match self.link.send(now, Destination::All, kind, &text) {
                Ok(_) => self.sent += 1,
                Err(SendError::Full) => break,
                Err(why) => {
                    self.print_line(&format!("cannot send: {why}"));
                    self.sent = self.setup.send;
                }
            }
        }
    }
}

impl Core for Probe {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Input<NoJob>) {
        match self.link.handle_input(now, input) {
            Some(Input::Stop) => self.link.leave(now),
            Some(Input::Reload) => {
                let text = format!("{} messages received", self.received);
                self.out.push_back(Output::Log { part: "probe", level: Level::Notice, text });
            }
            _ => {}
        }
        self.drain();
        self.send(now);
        self.drain();
    }

    fn handle_timeout(&mut self, now: Now) {
        self.link.handle_timeout(now);
        self.drain();
    }

    fn poll_output(&mut self) -> Option<Output<NoJob>> {
        self.out.pop_front()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.link.poll_timeout()
    }
}

impl Recorded for Probe {
    fn redact(input: &Input<NoJob>, _: &mut Secrets) -> Record {
        edge::record(input, |never| match *never {})
    }

    fn restore(
        kind: &str,
        body: &[u8],
        elided: Option<Elided>,
    ) -> Result<Input<NoJob>, RecordError> {
        edge::restore_without_jobs(kind, body, elided)
    }
}

impl Daemon for Probe {
    type Jobs = NoJob;
}
