//! The core: what comes in finds its way, what goes out is queued.

pub(crate) mod execute;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cib::Cib;
use cib_store::{BaseJob, BaseText};
use messaging::cpg::{Cluster, Event, Routed};
use messaging::ipc::{Clients, Users};
use pcmk_types::FeatureSet;
use sansio::edge::{self, Conn, Input, Output};
use sansio::{Core, Mono, Now, Outbox, TimerId, TimerTable};
use schema::Version;

use crate::clients::session::Session;
use crate::config::Config;
use crate::persistence::{Disk, of_disk};
use crate::remote::Remote;
use crate::shutdown::Leaving;
use crate::sync::digest::Ping;
use crate::{level, rc};

/// The services of the daemon; `cib_ro` may only read.
pub const SERVICES: [&str; 3] = [READ_ONLY, "cib_rw", "cib_shm"];
pub(crate) const READ_ONLY: &str = "cib_ro";

/// After a change digests are compared when this long nothing more has changed.
pub(crate) const QUIET: Duration = Duration::from_secs(5);
/// Of one input: each of the clients that there may be gets something.
const OUTPUTS_MAX: usize = 1 << 16;

/// The statuses with which the daemon ends.
pub(crate) mod exit {
    pub(crate) const NO_INPUT: u8 = 66;
    pub(crate) const FATAL: u8 = 100;
    pub(crate) const DISCONNECT: u8 = 102;
}

/// Everything that waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timer {
    /// Digests are compared.
    Digest,
    /// The end of patience when leaving.
    Exit,
}

impl TimerId for Timer {
    const ALL: &'static [Self] = &[Self::Digest, Self::Exit];

    fn name(self) -> &'static str {
        match self {
            Self::Digest => "digest",
            Self::Exit => "exit",
        }
    }
}

/// The daemon. See the crate's header.
pub struct Based {
    pub(crate) cib: Cib,
    pub(crate) cluster: Option<Cluster>,
    pub(crate) clients: Clients,
    pub(crate) users: Arc<dyn Users>,
    /// Whether an agent marks a parameter as private. It affects only the text of log lines.
    pub is_private_parameter: fn(&str) -> bool,
    pub(crate) sessions: BTreeMap<Conn, Session>,
    pub(crate) remote: Remote,
    /// This node's name; empty until it is known.
    pub(crate) own: String,
    pub(crate) primary: bool,
    pub(crate) ping: Ping,
    /// 0: no whole CIB is awaited; else 1 and how many patches were ignored.
    pub(crate) resync: u32,
    /// How often in a row our CIB for all was older than a change when it came.
    pub(crate) overtaken: u32,
    pub(crate) leaving: Option<Leaving>,
    pub(crate) congested: bool,
    pub(crate) feature_limit: FeatureSet,
    pub(crate) newest_schema: Version,
    /// When a patch carries a digest again.
    pub(crate) next_digest: Mono,
    /// The CIB that was found at the start cannot be used as it is: `cib_rc` of
    /// all operations until somebody repairs it and starts the daemon again.
    pub(crate) unusable: Option<i32>,
    pub(crate) disk: Disk,
    /// The warnings about unserved settings that apply to the present CIB.
    pub(crate) unserved: Vec<String>,
    /// A number that strangers do not know.
    pub(crate) seed: u64,
    pub(crate) timers: TimerTable<Timer>,
    /// The timer that fired last.
    pub(crate) last_timer: Option<&'static str>,
    pub(crate) out: Outbox<Output<BaseJob>>,
    /// What went to peers, in tests without a cluster.
    #[cfg(test)]
    pub(crate) sent: Vec<(messaging::cluster::Destination, String)>,
}

impl Based {
    /// A daemon that asks for its files first. When it has them it serves at
    /// once if it is alone, in a cluster when it is in its group.
    pub fn new(now: Now, config: Config, users: Arc<dyn Users>) -> Self {
        let disk = Disk::new(&config);
        let mut based = Self {
            cib: Cib::empty(FeatureSet::LOWEST, config.newest_schema, 0),
            cluster: config.cluster.map(Cluster::new),
            clients: Clients::new(config.codec, config.cluster_uid, config.seed),
            users,
            is_private_parameter: |_| false,
            sessions: BTreeMap::new(),
            remote: Remote::new(),
            own: String::new(),
            primary: false,
            ping: Ping::default(),
            resync: 0,
            overtaken: 0,
            leaving: None,
            congested: false,
            feature_limit: config.feature_limit,
            newest_schema: config.newest_schema,
            next_digest: Mono(0),
            unusable: None,
            disk,
            unserved: Vec::new(),
            seed: config.seed,
            timers: TimerTable::new(),
            last_timer: None,
            out: Outbox::with_bound(OUTPUTS_MAX),
            #[cfg(test)]
            sent: Vec::new(),
        };
        based.drain_disk(now);
        based
    }

    /// The CIB is there.
    pub(crate) fn start(&mut self) {
        if let Some(code) = self.unusable {
            let text = format!(
                "The CIB cannot be used: {}. All requests will be refused until you correct the \
                 CIB and restart the cluster on this node",
                rc::text(code)
            );
            self.log(edge::Level::Error, text);
        }
        self.read_remote_ports();
        self.warn_about_unserved_settings();
        match &mut self.cluster {
            Some(cluster) => cluster.start(),
            None => {
                self.own = "localhost".into();
                self.primary = true;
                self.serve();
            }
        }
    }

    fn serve(&mut self) {
        let text = "Pacemaker CIB manager successfully started and accepting connections";
        self.log(edge::Level::Notice, text.into());
        self.out.push(Output::Ready);
        self.start_remote_access();
    }

    /// The CIB.
    pub fn cib(&self) -> &Cib {
        &self.cib
    }

    /// Whether this node is the one that decides for all.
    pub fn is_primary(&self) -> bool {
        self.primary
    }

    pub(crate) fn log(&mut self, level: edge::Level, text: String) {
        self.out.push(Output::Log { part: "cib", level, text });
    }

    /// As which version we speak.
    pub(crate) fn level(&self) -> FeatureSet {
        level::of_cib(self.cib.level(), self.feature_limit)
    }

    fn drain_cluster(&mut self, now: Now) {
        while let Some(output) = self.cluster.as_mut().and_then(Cluster::poll_output) {
            match output.route() {
                Routed::Output(output) => self.out.push(output),
                Routed::Event(event) => self.cluster_event(now, event),
            }
        }
    }

    fn cluster_event(&mut self, now: Now, event: Event) {
        match event {
            Event::Joined { name, .. } => {
                self.own = name;
                self.serve();
            }
            Event::Message(message) => self.message(now, &message),
            Event::Congested(many) => self.congested(many),
            Event::Peer(_) | Event::Group { .. } => self.peers_changed(now),
            Event::NodeList { .. } | Event::Quorum { .. } => {}
            Event::Refused { why } => {
                let text = format!("Cannot sign in to the cluster... terminating: {why}");
                self.end(now, exit::FATAL, edge::Level::Critical, text);
            }
            Event::Lost { .. } if self.leaving.is_some() => {
                self.end(now, 0, edge::Level::Info, "Corosync disconnection complete".into());
            }
            Event::Lost { why } => {
                let text = format!("Lost connection to cluster layer, shutting down: {why}");
                self.end(now, exit::DISCONNECT, edge::Level::Critical, text);
            }
            Event::Left => {
                self.end(now, 0, edge::Level::Info, "Left the Corosync process group".into());
            }
        }
    }

    pub(crate) fn end(&mut self, now: Now, code: u8, level: edge::Level, text: String) {
        self.log(level, text);
        self.exit_when_written(now, code);
    }
}

impl Core for Based {
    type Input = Input<BaseText>;
    type Output = Output<BaseJob>;

    fn handle(&mut self, now: Now, input: Input<BaseText>) {
        let input = match of_disk(input) {
            Ok(input) => {
                self.disk_input(now, input);
                None
            }
            Err(input) => match &mut self.cluster {
                Some(cluster) => cluster.take(now, input),
                None => Some(input),
            },
        };
        match input.and_then(|input| self.take_remote(now, input)) {
            Some(Input::Accepted { conn, service, peer }) => self.accepted(conn, &service, peer),
            Some(Input::Frame { conn, frame }) => self.frame(now, conn, &frame),
            Some(Input::Closed { conn, why }) => self.closed(now, conn, &why),
            Some(Input::Blocked(conn)) => self.blocked(conn),
            Some(Input::Stop) => self.stop(now),
            Some(Input::Reload) => self.out.push(Output::ReopenLogs),
            _ => {}
        }
        self.drain_cluster(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        let due = self.timers.pop_due(now.mono);
        self.last_timer = due.map(TimerId::name);
        match due {
            Some(Timer::Digest) => self.compare_digests(now),
            Some(Timer::Exit) => self.patience_ends(now),
            None if self.disk_timeout(now) || self.remote_timeout(now) => {}
            None => {
                if let Some(cluster) = &mut self.cluster {
                    cluster.handle_timeout(now);
                    self.last_timer = cluster.last_timer();
                }
            }
        }
        self.drain_cluster(now);
    }

    fn poll_output(&mut self) -> Option<Output<BaseJob>> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let cluster = self.cluster.as_ref().and_then(Cluster::poll_timeout);
        let deadlines = [cluster, self.disk.poll_timeout(), self.remote.poll_timeout()];
        deadlines.into_iter().flatten().chain(self.timers.next()).min()
    }
}

impl edge::Daemon for Based {
    type Jobs = BaseJob;
}
