//! The daemon's core. It routes inputs to the parts that own the state, and coordinates them during
//! startup, shutdown and changes of the writer. `requests` does that for the requests of clients,
//! and `peer_messages` for messages from the process group.

mod peer_messages;
mod requests;
#[cfg(test)]
mod tests;

use ha_xml::Document;
use messaging::cluster::{DaemonType, Destination, MembershipState, PeerEvent, Processes};
use messaging::cpg::{self, CONN_RANGE};
use messaging::election;
use pcmk_proto::cib::Incoming;
use pcmk_proto::cib::session;
use sansio::edge::{Daemon, Input, Level, Output};
use sansio::{Core, Mono, NoJob, Now};

use crate::access::AccessChecks;
use crate::alerts::Alerts;
use crate::cib_link::CibLink;
use crate::cib_notification;
use crate::clients::IpcServer;
use crate::config::Config;
use crate::election::{Voter, WriterElection};
use crate::erase::Eraser;
use crate::held_requests::HeldRequests;
use crate::message::{Message, PROTOCOL_ATTRIBUTE, PROTOCOL_VERSION, Task};
use crate::outputs::Outputs;
use crate::peers::{ClusterLink, LocalNode};
use crate::restore::Restoration;
use crate::table::AttributeTable;
use crate::writes::{CibWriter, WriteQueue};

/// How often the daemon tries to reach the CIB manager at startup, about once a second.
const MAX_CIB_ATTEMPTS: u32 = 300;

/// The daemon's exit statuses, which tell pacemakerd what to do next.
#[derive(Clone, Copy)]
enum Exit {
    Ok = 0,
    /// pacemakerd stops the node's cluster services.
    Fatal = 100,
    /// pacemakerd respawns the daemon once Corosync is back.
    Disconnect = 102,
}

/// The attribute manager as a sans-I/O core.
pub struct AttributeManager {
    config: Config,
    table: AttributeTable,
    cluster: ClusterLink,
    cib: CibLink,
    election: WriterElection,
    writes: WriteQueue,
    server: IpcServer,
    access: AccessChecks,
    alerts: Alerts,
    restoration: Restoration,
    held: HeldRequests,
    /// Whether startup is still waiting for the first connection to the CIB manager.
    awaits_cib: bool,
    is_shutting_down: bool,
    out: Outputs,
}

impl AttributeManager {
    /// Creates a daemon that connects to the CIB manager, then joins its process group, and then
    /// reports that it is ready.
    pub fn new(config: Config) -> Self {
        // The connections to Corosync, the CIB manager and the executor each use their own range of
        // connection numbers.
        let first_conn = config.cluster.first_conn;
        let mut daemon = Self {
            table: AttributeTable::default(),
            cluster: ClusterLink::new(config.cluster.clone()),
            cib: CibLink::new(config.codec, first_conn + CONN_RANGE, config.feature_limit),
            election: WriterElection::default(),
            writes: WriteQueue::default(),
            server: IpcServer::new(config.codec, config.cluster_uid, config.seed),
            access: AccessChecks::new(config.seed),
            alerts: Alerts::new(config.codec, first_conn + 2 * CONN_RANGE),
            restoration: Restoration::default(),
            held: HeldRequests::default(),
            awaits_cib: !config.stand_alone,
            is_shutting_down: false,
            out: Outputs::new(),
            config,
        };
        if daemon.awaits_cib {
            daemon.cib.connect();
        } else {
            daemon.cluster.connect();
        }
        daemon.drain(Now::default());
        daemon
    }

    /// Sets whether pacemakerd started this daemon in place of one that exited. Such a daemon
    /// restores the local node's attributes if the node has stayed a member.
    #[must_use]
    pub fn respawned(mut self, respawned: bool) -> Self {
        if respawned {
            self.restoration.enable();
        }
        self
    }

    /// Sets the source of time zone abbreviations for the timestamps of alerts.
    #[must_use]
    pub fn with_zone_name(mut self, zone_name: agents::alerts::ZoneName) -> Self {
        self.alerts.set_zone_name(zone_name);
        self
    }

    /// Handles the queued outputs of the connections and the election, until none is left.
    fn drain(&mut self, now: Now) {
        loop {
            if let Some(output) = self.cib.poll_output() {
                match output.route() {
                    session::Routed::Output(output) => self.out.push(output),
                    session::Routed::Event(event) => self.on_cib_event(now, event),
                }
            } else if let Some(output) = self.cluster.poll_output() {
                match output.route() {
                    cpg::Routed::Output(output) => self.out.push(output),
                    cpg::Routed::Event(event) => self.on_cluster_event(now, event),
                }
            } else if let Some(output) = self.election.poll_output() {
                self.on_election_output(now, output);
            } else {
                break;
            }
        }
    }

    fn on_cib_event(&mut self, now: Now, event: session::Event) {
        match event {
            session::Event::Ready if self.awaits_cib => {
                self.awaits_cib = false;
                self.out.log(Level::Info, "CIB connection active");
                if !self.restoration.start(&mut self.cib, now) {
                    self.cluster.connect();
                }
            }
            session::Event::Ready => {
                // [ATTR-12] The CIB may have changed in any way while the connection was down.
                self.out.log(Level::Notice, "Reconnected to the CIB manager");
                self.query_cib_config(now);
                if self.election.is_writer() {
                    self.cib_writer(now).write_all();
                }
            }
            session::Event::Reply { call, rc, message } => {
                self.on_cib_result(now, call, rc, message.as_ref());
            }
            session::Event::Notification(notification) => {
                self.on_cib_changed(now, Incoming(notification.root()));
            }
            session::Event::Lost { why } => {
                self.restoration.on_cib_lost();
                if !self.is_shutting_down {
                    let text = format!(
                        "Lost connection to the CIB manager ({why}); attributes will be written \
                         after reconnecting"
                    );
                    self.out.log(Level::Critical, text);
                }
            }
            session::Event::Unreachable { attempts, why } => {
                if self.awaits_cib && attempts >= MAX_CIB_ATTEMPTS {
                    let text = format!("Could not connect to the CIB manager: {why}");
                    self.exit(Exit::Fatal, Level::Error, &text);
                } else if attempts.is_multiple_of(10) {
                    let text = format!("Could not connect to the CIB manager (will retry): {why}");
                    self.out.log(Level::Warning, text);
                }
            }
        }
    }

    /// Passes the result of a CIB call to the part that made the call.
    fn on_cib_result(&mut self, now: Now, call: i32, rc: i32, reply: Option<&Document>) {
        if self.cib.on_feature_set_result(&mut self.out, call, rc, reply)
            || self.alerts.on_config_result(&mut self.out, now, call, reply)
        {
            return;
        }
        if self.restoration.on_result(call, reply) {
            return self.cluster.connect();
        }
        if self.held.awaits(call) {
            return self.release_requests(now);
        }
        match self.access.on_result(call, rc) {
            Some(Ok((reply_to, request))) => self.execute_request(now, reply_to, request),
            Some(Err(denial)) => self.deny_request(&denial),
            None => self.cib_writer(now).on_result(call, rc),
        }
    }

    fn on_cib_changed(&mut self, now: Now, notification: Incoming<'_>) {
        if notification.reports_failure() {
            return;
        }
        if cib_notification::changes_feature_set(notification) {
            self.cib.query_feature_set(now);
        }
        if cib_notification::may_change_alerts(notification) {
            self.alerts.query_config(&mut self.cib, now);
        }
        if let Some(patch) = notification.patchset() {
            self.eraser(now).erase_after_patch(patch);
        }
        self.writes.track_restored_ids(notification);
        if !self.is_shutting_down
            && self.election.is_writer()
            && let Some(origin) = cib_notification::overwriter(notification)
        {
            let text = format!("Updating all attributes after {origin} changed the CIB");
            self.out.log(Level::Notice, text);
            self.cib_writer(now).write_all();
        }
    }

    fn query_cib_config(&mut self, now: Now) {
        self.cib.query_feature_set(now);
        self.alerts.query_config(&mut self.cib, now);
    }

    fn on_cluster_event(&mut self, now: Now, event: cpg::Event) {
        match event {
            cpg::Event::NodeList { nodes, .. } => {
                self.cluster.set_nodelist(nodes);
                self.retry_missing_node_ids(now);
            }
            cpg::Event::Joined { node, name } => self.on_joined(now, &LocalNode { id: node, name }),
            cpg::Event::Message(message) => self.on_peer_message(now, &message),
            cpg::Event::Peer(event) => self.on_peer_event(now, event),
            cpg::Event::Congested(is_congested) => {
                self.server.set_congested(&mut self.out, is_congested);
            }
            cpg::Event::GroupChanged { .. } | cpg::Event::Quorum { .. } | cpg::Event::Idle(_) => {}
            cpg::Event::StartFailed { why } => {
                let text = format!("Could not connect to the cluster: {why}");
                self.exit(Exit::Fatal, Level::Critical, &text);
            }
            cpg::Event::Lost { .. } if self.is_shutting_down => {
                self.exit(Exit::Ok, Level::Info, "Disconnected from Corosync process group");
            }
            cpg::Event::Lost { why } => {
                let text =
                    format!("Lost connection to Corosync process group, shutting down: {why}");
                self.exit(Exit::Disconnect, Level::Critical, &text);
            }
            cpg::Event::Left => self.exit(Exit::Ok, Level::Info, "Left the Corosync process group"),
        }
    }

    /// Completes the startup once the daemon is in its process group.
    fn on_joined(&mut self, now: Now, local: &LocalNode) {
        self.out.log(Level::Info, "Cluster connection active");
        self.election.init(local, self.config.cpu_time.clone());
        self.cluster.set_local(local.clone());
        if !self.config.stand_alone {
            match self.restoration.take_updates(local) {
                Some(updates) => self.broadcast_restored(now, updates),
                None => {
                    let erasure = self.eraser(now).erase_local(&local.name);
                    self.held.hold_until(erasure);
                }
            }
            self.query_cib_config(now);
        }
        self.announce_protocol(now, local);
        let text =
            "Pacemaker node attribute manager successfully started and accepting connections";
        self.out.log(Level::Notice, text);
        self.out.push(Output::Ready);
    }

    fn broadcast_restored(&mut self, now: Now, updates: Vec<Message>) {
        let mut count = 0;
        for update in updates {
            count += usize::from(self.send(now, Destination::All, update, false));
        }
        let text = format!("Restoring {count} attributes of the local node after a restart");
        self.out.log(Level::Notice, text);
    }

    /// [ATTR-15] Broadcasts the protocol version. From this first update, the writer also learns
    /// the local node's name.
    fn announce_protocol(&mut self, now: Now, local: &LocalNode) {
        let mut update = Message::new(Task::Update);
        update.set("src", "pacemaker-attrd");
        update.set("attr_name", PROTOCOL_ATTRIBUTE);
        update.set("attr_value", &PROTOCOL_VERSION.to_string());
        update.set("attr_is_private", "1");
        update.set("attr_host", &local.name);
        update.set("attr_host_id", &local.id.0.to_string());
        self.send(now, Destination::All, update, false);
    }

    fn on_peer_event(&mut self, now: Now, event: PeerEvent) {
        match event {
            PeerEvent::State { peer, .. } if peer.state == Some(MembershipState::Member) => {
                // A remote node has no attribute manager to sync. The sync is a broadcast, so that
                // the writer receives it too and can correct values that changed meanwhile.
                if self.election.is_writer() && !peer.remote {
                    self.send_full_sync(now, Destination::All);
                }
                self.retry_missing_node_ids(now);
            }
            PeerEvent::State { peer, .. } => {
                let Some(name) = peer.name else { return };
                self.table.remove_node(&mut self.out, &name, "loss");
                self.eraser(now).erase_if_left(&name);
                if !peer.remote {
                    self.on_peer_offline(now, &name);
                }
            }
            PeerEvent::Processes { peer, .. } => {
                if peer.processes.contains(Processes::CPG) {
                    self.voter(now).add_voter();
                } else if let Some(name) = peer.name {
                    self.on_peer_offline(now, &name);
                }
            }
            PeerEvent::Named { .. } => self.retry_missing_node_ids(now),
            PeerEvent::Removed { .. } => {}
            PeerEvent::Log { level, text } => self.out.log(level, text),
        }
    }

    /// Stops waiting for the vote and the confirmations of a peer whose attribute manager is gone.
    fn on_peer_offline(&mut self, now: Now, name: &str) {
        self.voter(now).remove_voter(name);
        self.server.on_peer_lost(&mut self.out, name);
    }

    fn on_election_output(&mut self, now: Now, output: election::Output) {
        match output {
            election::Output::Send { to, text } => {
                let to = to.map_or(Destination::All, |name| self.cluster.address_of(&name));
                self.cluster.send(&mut self.out, now, to, DaemonType::CRMD, &text);
            }
            election::Output::Won => {
                // The previous writer may have left the peers and the CIB out of date.
                self.election.record_win(&mut self.out, self.cluster.local_name());
                self.send_full_sync(now, Destination::All);
                self.eraser(now).erase_all_that_left();
                self.cib_writer(now).write_all();
            }
            election::Output::Log { level, text } => self.out.log(level, text),
        }
    }

    /// Writes a changed attribute if the local node is the writer. Otherwise makes sure that there
    /// will be a writer, which writes all attributes when it is elected.
    fn write_or_elect(&mut self, now: Now, name: &str) {
        if self.election.is_writer() {
            self.cib_writer(now).write(name);
        } else {
            self.voter(now).elect_if_needed();
        }
    }

    /// Makes the writer retry the attributes that were skipped for lack of a node ID. Call this
    /// whenever a node's ID or name may have become known.
    fn retry_missing_node_ids(&mut self, now: Now) {
        if self.election.is_writer() {
            self.cib_writer(now).retry_missing_node_ids();
        }
    }

    fn send_full_sync(&mut self, now: Now, to: Destination) {
        if let Some(sync) = self.table.full_sync() {
            self.send(now, to, sync, false);
        }
    }

    /// Adds the fields that every peer message has, and sends it. `confirm` asks each peer to reply
    /// when it has applied the message. Returns whether the message was queued.
    fn send(&mut self, now: Now, to: Destination, mut message: Message, confirm: bool) -> bool {
        message.set("t", "attrd");
        message.set("attr_version", &PROTOCOL_VERSION.to_string());
        if message.task() != Some(Task::Confirm) {
            message.set("confirm", if confirm { "true" } else { "false" });
        }
        message.set("attr_writer", &(self.election.state() as i32).to_string());
        self.cluster.send(&mut self.out, now, to, DaemonType::ATTRD, &message.to_xml())
    }

    /// Handles SIGTERM. The daemon exits once it has left its process group.
    fn shut_down(&mut self, now: Now) {
        if self.is_shutting_down {
            return;
        }
        self.release_requests(now);
        self.is_shutting_down = true;
        self.out.log(Level::Info, "Shutting down attribute manager");
        self.server.shut_down(&mut self.out);
        if self.cluster.local().is_none() {
            return self.exit(Exit::Ok, Level::Info, "Exiting before startup completed");
        }
        self.cluster.leave(now);
    }

    fn exit(&mut self, status: Exit, level: Level, reason: &str) {
        self.out.log(level, reason);
        self.out.push(Output::Exit { code: status as u8 });
    }

    fn voter(&mut self, now: Now) -> Voter<'_> {
        Voter {
            writer_election: &mut self.election,
            out: &mut self.out,
            peers: self.cluster.cache(),
            now,
            feature_set: self.cib.feature_set(),
            is_eligible: !self.is_shutting_down,
        }
    }

    fn cib_writer(&mut self, now: Now) -> CibWriter<'_> {
        CibWriter {
            queue: &mut self.writes,
            table: &mut self.table,
            cib: &mut self.cib,
            alerts: &mut self.alerts,
            out: &mut self.out,
            cluster: &self.cluster,
            now,
            stand_alone: self.config.stand_alone,
        }
    }

    fn eraser(&mut self, now: Now) -> Eraser<'_> {
        Eraser { cib: &mut self.cib, table: &self.table, is_writer: self.election.is_writer(), now }
    }
}

impl Core for AttributeManager {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        let input = self.cib.handle_input(now, input);
        let input = input.and_then(|input| self.cluster.handle_input(now, input));
        let input = input.and_then(|input| self.alerts.handle_input(&mut self.out, now, input));
        match input {
            Some(Input::Accepted { conn, .. }) if self.is_shutting_down => {
                IpcServer::refuse(&mut self.out, conn);
            }
            Some(Input::Accepted { conn, service, peer }) => {
                self.server.accept(&mut self.out, conn, &service, peer, &*self.config.users);
            }
            Some(Input::Frame { conn, frame }) => self.on_client_frame(now, conn, &frame),
            Some(Input::Closed { conn, why }) => self.server.on_closed(&mut self.out, conn, &why),
            Some(Input::Blocked(conn)) => self.server.evict(&mut self.out, conn),
            Some(Input::Stop) => self.shut_down(now),
            Some(Input::Reload) => self.out.push(Output::ReopenLogs),
            _ => {}
        }
        self.drain(now);
    }

    fn handle_timeout(&mut self, now: Now) {
        self.cib.handle_timeout(now);
        self.cluster.handle_timeout(now);
        self.election.handle_timeout(now);
        while let Some(name) = self.writes.pop_due(now.mono) {
            self.write_or_elect(now, &name);
        }
        self.server.handle_timeout(&mut self.out, now);
        self.alerts.handle_timeout(&mut self.out, now);
        self.drain(now);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.out.pop()
    }

    fn poll_timeout(&self) -> Option<Mono> {
        let deadlines = [
            self.cib.poll_timeout(),
            self.cluster.poll_timeout(),
            self.election.poll_timeout(),
            self.writes.poll_timeout(),
            self.server.poll_timeout(),
            self.alerts.poll_timeout(),
        ];
        deadlines.into_iter().flatten().min()
    }
}

impl Daemon for AttributeManager {
    type Jobs = NoJob;
}
