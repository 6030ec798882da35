//! The core: what comes in finds its way, what goes out is queued.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use messaging::cpg::{Cluster, Event};
use messaging::ipc::Clients;
use pcmk_proto::cib::session::{Event as CibEvent, Routed, Session};
use pcmk_proto::cib::{DIFF_NOTIFY, REFRESH_NOTIFY};
use pcmk_types::FeatureSet;
use sansio::cluster::Node;
use sansio::edge::{self, Daemon, Input, Output};
use sansio::{Core, Mono, NoJob, Now, Outbox};

use crate::access::AccessChecks;
use crate::alerts::Alerts;
use crate::config::Config;
use crate::dampening::Delays;
use crate::election::Writer;
use crate::restore::Restoration;
use crate::sync_points::Waits;
use crate::table::Table;
use crate::writes::Writes;

/// As which client of the CIB manager we are known.
const CLIENT: &str = "attrd";
/// What we want to hear of the CIB. The second is 2.1.5's word that somebody has put
/// another CIB into the place of ours.
const NOTICES: &[&str] = &[DIFF_NOTIFY, REFRESH_NOTIFY];
/// Of one input: each of the clients that there may be gets something.
const OUTPUTS_MAX: usize = 1 << 16;
/// Seconds for which the CIB manager may be missing at the start.
const PATIENCE: u32 = 300;

/// The statuses with which the daemon ends.
pub(crate) mod exit {
    pub(crate) const FATAL: u8 = 100;
    pub(crate) const DISCONNECT: u8 = 102;
}

/// This node, once it is in the group.
#[derive(Clone, Debug)]
pub(crate) struct Own {
    pub(crate) node: Node,
    pub(crate) name: String,
}

/// The daemon. See the crate's header.
pub struct Attrs {
    pub(crate) config: Config,
    pub(crate) cib: Session,
    pub(crate) cluster: Cluster,
    pub(crate) clients: Clients,
    pub(crate) own: Option<Own>,
    /// As which version we speak.
    pub(crate) level: FeatureSet,
    pub(crate) table: Table,
    pub(crate) delays: Delays,
    pub(crate) writer: Writer,
    pub(crate) writes: Writes,
    pub(crate) waits: Waits,
    pub(crate) alerts: Alerts,
    pub(crate) access: AccessChecks,
    pub(crate) restoration: Restoration,
    /// Numbers and names by the membership daemon's list.
    pub(crate) listed: Vec<(Node, Option<String>)>,
    pub(crate) leaving: bool,
    pub(crate) congested: bool,
    /// Calls whose answer tells the level.
    pub(crate) level_calls: BTreeSet<i32>,
    started: bool,
    pub(crate) out: Outbox<Output<NoJob>>,
    /// What went to peers, in tests.
    #[cfg(test)]
    pub(crate) sent: Vec<(messaging::cluster::Destination, messaging::cluster::Kind, String)>,
}

impl Attrs {
    /// A daemon that looks for the CIB manager first, then for the cluster, and then
    /// serves.
    pub fn new(config: Config) -> Self {
        let mut cib = Session::new(
            config.codec,
            CLIENT,
            NOTICES,
            config.cluster.first_conn + messaging::cpg::CONNS,
        );
        let mut cluster = Cluster::new(config.cluster.clone());
        if config.stand_alone {
            cluster.start();
        } else {
            cib.start();
        }
        let mut attrs = Self {
            cib,
            cluster,
            clients: Clients::new(config.codec, config.cluster_uid, config.seed),
            own: None,
            level: config.feature_limit.min(FeatureSet::DEFAULT),
            table: Table::default(),
            delays: Delays::default(),
            writer: Writer::default(),
            writes: Writes::default(),
            waits: Waits::default(),
            alerts: Alerts::new(
                config.codec,
                config.cluster.first_conn + 2 * messaging::cpg::CONNS,
            ),
            access: AccessChecks::default(),
            restoration: Restoration::Off,
            listed: Vec::new(),
            leaving: false,
            congested: false,
            level_calls: BTreeSet::new(),
            started: config.stand_alone,
            out: Outbox::with_bound(OUTPUTS_MAX),
            #[cfg(test)]
            sent: Vec::new(),
            config,
        };
        attrs.settle(Now::default());
        attrs
    }

    /// Says whether pacemakerd started this daemon in place of one that exited. Such a daemon
    /// restores the local node's attributes if the node has stayed a member.
    #[must_use]
    pub fn respawned(mut self, respawned: bool) -> Self {
        if respawned {
            self.restoration = Restoration::Wanted;
        }
        self
    }

    /// Sets the source of time zone abbreviations for the timestamps of alerts.
    #[must_use]
    pub fn with_zone_name(mut self, zone_name: agents::alerts::ZoneName) -> Self {
        self.alerts.zone_name = Some(zone_name);
        self
    }

    pub(crate) fn log(&mut self, level: edge::Level, text: String) {
        if !self.out.is_crowded() {
            self.out.push(Output::Log { part: "attrd", level, text });
        }
    }

    /// This node's name; empty until it is known.
    pub(crate) fn own_name(&self) -> &str {
        self.own.as_ref().map_or("", |own| &own.name)
    }

    pub(crate) fn is_own(&self, host: &str) -> bool {
        self.own.as_ref().is_some_and(|own| own.name.eq_ignore_ascii_case(host))
    }

    pub(crate) fn end(&mut self, code: u8, level: edge::Level, text: String) {
        self.log(level, text);
        self.out.push(Output::Exit { code });
    }

    /// Handles what the parts have to say, until they are silent.
    pub(crate) fn settle(&mut self, now: Now) {
        loop {
            if let Some(output) = self.cib.poll_output() {
                match output.route() {
                    Routed::Output(output) => self.out.push(output),
                    Routed::Event(event) => self.cib_event(now, event),
                }
            } else if let Some(output) = self.cluster.poll_output() {
                match output.route() {
                    messaging::cpg::Routed::Output(output) => self.out.push(output),
                    messaging::cpg::Routed::Event(event) => self.cluster_event(now, event),
                }
            } else if let Some(output) = self.writer.poll_output() {
                self.election_output(now, output);
            } else {
                break;
            }
        }
    }

    fn cib_event(&mut self, now: Now, event: CibEvent) {
        match event {
            CibEvent::Ready if self.started => self.cib_is_back(now),
            CibEvent::Ready => {
                self.started = true;
                self.log(edge::Level::Info, "CIB connection active".into());
                self.start_cluster(now);
            }
            CibEvent::Answer { call, rc, message } => {
                if self.level_calls.remove(&call) {
                    self.learn_level(rc, message.as_ref());
                } else if !self.learn_alerts(now, call, message.as_ref())
                    && !self.saved_values_read(call, message.as_ref())
                    && !self.access_checked(now, call, rc)
                {
                    self.written(now, call, rc);
                }
            }
            CibEvent::Notice(notice) => self.cib_changed(now, notice.root()),
            CibEvent::Lost { why } => {
                self.discard_saved_values();
                if !self.leaving {
                    let text = format!(
                        "Lost connection to the CIB manager ({why}); attributes will be written \
                         after reconnecting"
                    );
                    self.log(edge::Level::Critical, text);
                }
            }
            CibEvent::Unreachable { attempts, why } => {
                if !self.started && attempts >= PATIENCE {
                    let text = format!("Could not connect to the CIB manager: {why}");
                    return self.end(exit::FATAL, edge::Level::Error, text);
                }
                if attempts.is_multiple_of(10) {
                    let text = format!("Could not connect to the CIB manager (will retry): {why}");
                    self.log(edge::Level::Warning, text);
                }
            }
        }
    }

    fn cluster_event(&mut self, now: Now, event: Event) {
        match event {
            Event::NodeList { nodes, .. } => {
                self.listed = nodes;
                self.write_homeless(now);
            }
            Event::Joined { node, name } => self.joined(now, node, name),
            Event::Message(message) => self.message(now, &message),
            Event::Peer(event) => self.peer_changed(now, event),
            Event::Congested(many) => self.congest(many),
            Event::Group { .. } | Event::Quorum { .. } => {}
            Event::Refused { why } => {
                let text = format!("Could not connect to the cluster: {why}");
                self.end(exit::FATAL, edge::Level::Critical, text);
            }
            Event::Lost { .. } if self.leaving => {
                self.end(0, edge::Level::Info, "Disconnected from Corosync process group".into());
            }
            Event::Lost { why } => {
                let text = format!("Lost connection to cluster layer, shutting down: {why}");
                self.end(exit::DISCONNECT, edge::Level::Critical, text);
            }
            Event::Left => {
                self.end(0, edge::Level::Info, "Left the Corosync process group".into());
            }
        }
    }

    pub(crate) fn joined(&mut self, now: Now, node: Node, name: String) {
        self.log(edge::Level::Info, "Cluster connection active".into());
        self.writer.begin(&self.config, node, &name);
        self.own = Some(Own { node, name });
        if !self.config.stand_alone {
            if !self.restore(now, node) {
                self.forget_former_life(now);
            }
            self.ask_level(now);
            self.ask_alerts(now);
        }
        self.tell_protocol(now);
        let text =
            "Pacemaker node attribute manager successfully started and accepting connections";
        self.log(edge::Level::Notice, text.into());
        self.out.push(Output::Ready);
    }

    /// SIGTERM.
    fn stop(&mut self, now: Now) {
        if self.leaving {
            return;
        }
        self.leaving = true;
        self.log(edge::Level::Info, "Shutting down attribute manager".into());
        self.drop_clients();
        if self.own.is_none() {
            return self.end(0, edge::Level::Info, "Exiting before startup completed".into());
        }
        self.cluster.leave(now);
    }
}

impl Core for Attrs {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        let input = self.cib.take(now, input).and_then(|input| self.cluster.take(now, input));
        match input {
            Some(Input::Connected { conn, .. }) if self.alerts.owns(conn) => {
                self.executor_connected();
            }
            Some(Input::Frame { conn, frame }) if self.alerts.owns(conn) => {
                self.executor_said(&frame);
            }
            Some(Input::Closed { conn, why }) if self.alerts.owns(conn) => {
                self.executor_lost(now, &why);
            }
            Some(Input::Accepted { conn, service, peer }) => self.accepted(conn, &service, peer),
            Some(Input::Frame { conn, frame }) => self.frame(now, conn, &frame),
            Some(Input::Closed { conn, why }) => self.closed(conn, &why),
            Some(Input::Blocked(conn)) => self.blocked(conn),
            Some(Input::Stop) => self.stop(now),
            Some(Input::Reload) => self.out.push(Output::ReopenLogs),
            _ => {}
        }
        self.settle(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        self.cib.handle_timeout(now);
        if self.cluster.poll_timeout().is_some_and(|at| at <= now.mono) {
            self.cluster.handle_timeout(now);
        }
        self.writer.handle_timeout(now);
        while let Some(name) = self.delays.pop_due(now.mono) {
            self.write_or_elect(now, &name);
        }
        self.waits_end(now);
        self.reach_executor(now);
        self.settle(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let all = [
            self.cib.poll_timeout(),
            self.cluster.poll_timeout(),
            self.writer.poll_timeout(),
            self.delays.next(),
            self.waits.next(),
            self.alerts.next(),
        ];
        all.into_iter().flatten().min()
    }
}

impl Daemon for Attrs {
    type Jobs = NoJob;
}
