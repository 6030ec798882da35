//! Passes each output of a component to the components that it is for, or to the driver.

use bytes::Bytes;
use corosync_proto::{Group, Guarantee, Output as ServiceOutput, Status, SyncStep};
use sansio::cluster::Node;
use sansio::cluster::ring::{Configuration, ConfigurationKind};
use sansio::edge::{Conn, Frame, Level, Output};
use sansio::observe::Event;
use sansio::{Core, Now};
use services::cmap::Value;
use services::cmap::service::Output as CmapOutput;
use services::cmap::stats::StatsGroup;
use services::cmap::sync::{Message, Reason, Verdict};
use totem::{ExitReason, MessageClass, QueueLevel};

use super::Membership;
use crate::cmap::{Direction, Reaction};
use crate::kronosnet::KnetTransport;
use crate::persistence::Requester;
use crate::plugin::PacemakerPlugin;
use crate::shutdown::{self, EXIT_KILLED, EXIT_RING_ID_NOT_STORED};
use crate::{journal, log_lines, log_settings};

impl Membership {
    /// Routes outputs until no component has one. Totem comes last, so that each message has had
    /// all its effects before the next one is delivered [TOTEM-9].
    pub(super) fn route_outputs(&mut self, now: Now) {
        loop {
            while let Some(output) = self.transport.knet_mut().and_then(KnetTransport::poll_output)
            {
                self.route_knet_output(now, output);
            }
            if let Some(output) = self.services.poll_output() {
                self.route_service_output(now, output);
                continue;
            }
            if let Some(output) = self.resources.poll_output() {
                self.out.push_watchdog(output);
                continue;
            }
            let notifications = self.cmap.take_notifications();
            if !notifications.is_empty() {
                self.route_cmap_outputs(now, notifications);
                continue;
            }
            match self.totem.poll_output() {
                Some(output) => self.route_totem_output(now, output),
                None => return,
            }
        }
    }

    fn route_knet_output(&mut self, now: Now, output: knet::Output) {
        match output {
            knet::Output::Send { link, to, bytes } => {
                if let Some(knet) = self.transport.knet() {
                    knet.transmit(link, to, bytes, &mut self.out);
                }
            }
            knet::Output::Log { level, text } => self.out.log("KNET", level, text),
            knet::Output::StatusChanged => self.publish_transport_status(),
            knet::Output::LinkChanged { node, link, up } => {
                let peer = journal::member(&self.config, Node(node.into()));
                self.out.journal(&event_journal::Event::Link { peer, link, up });
            }
            knet::Output::Reachable(node) => self.totem.on_reachable(now, Node(node.into())),
            knet::Output::Resend => self.totem.retransmit_now(now),
        }
    }

    fn route_totem_output(&mut self, now: Now, output: totem::Output) {
        match output {
            totem::Output::Send { to, bytes } => {
                self.transport.send(now, to, &bytes, &mut self.out);
            }
            totem::Output::Persist { id, name, bytes } => {
                self.writes.start(Requester::Ring(id), name, bytes, &mut self.out);
            }
            totem::Output::Deliver(delivery) => self.deliver(now, &delivery),
            totem::Output::Configuration(configuration) => self.on_membership(now, configuration),
            totem::Output::Unlisted { node, named_by } => {
                let request =
                    self.reloader.on_unlisted_node(now.mono, node, named_by, &mut self.out);
                if let Some(request) = request {
                    self.request_reload(request);
                }
            }
            totem::Output::Level(level) => {
                let is_full = level == QueueLevel::Critical;
                self.services.handle(now, services::Input::RingFull(is_full));
            }
            totem::Output::Log { level, text } => self.out.log("TOTEM", level, text),
            totem::Output::Exit(reason) => {
                self.out.push(Output::Observe(Event::Left));
                self.exit(match reason {
                    ExitReason::Left => 0,
                    ExitReason::RingIdNotStored => EXIT_RING_ID_NOT_STORED,
                });
            }
        }
    }

    /// Passes a message to the services. A message from a node with the other byte order is
    /// dropped, because the services cannot decode it.
    fn deliver(&mut self, now: Now, delivery: &totem::Delivery) {
        if delivery.swapped {
            let text = format!(
                "Dropping a message from {}: big-endian nodes are not supported",
                delivery.from
            );
            return self.out.log("TOTEM", Level::Warning, text);
        }
        let group = match delivery.group {
            totem::Group::Services => Group::Services,
            totem::Group::Sync => Group::Sync,
        };
        if group == Group::Services {
            self.cmap.count_message(&delivery.bytes, Direction::Rx);
        }
        self.services.deliver(now, group, delivery.from, &delivery.bytes);
    }

    /// Totem has installed a transitional or a regular membership.
    fn on_membership(&mut self, now: Now, configuration: Configuration) {
        self.interface.on_ring(self.config.local.address, &mut self.out);
        let end = self.totem.previous_ring_end();
        self.journal.on_configuration(now.mono, &configuration, end, &self.config, &mut self.out);
        if configuration.kind == ConfigurationKind::Regular {
            let (ring, members) = (configuration.ring, configuration.members.clone());
            if let Some(udp) = self.transport.udp() {
                udp.publish_node_status(&self.config, &members, self.services.cfg_mut());
            }
            self.schedule_interface_check(now);
            self.ring_status.install(ring);
            self.fast_failover.on_new_ring(now.mono, ring, &members);
            if let Some(cancelled) = self.reloader.on_new_ring(ring.seq, &members, &mut self.timers)
            {
                self.on_vote_closed(now, cancelled);
            }
            self.out.push(Output::Observe(Event::View { ring, members }));
        }
        self.services.handle(now, services::Input::Configuration(configuration));
    }

    fn route_service_output(&mut self, now: Now, output: ServiceOutput) {
        match output {
            ServiceOutput::Mcast { group, guarantee, bytes } => {
                self.multicast(now, group, guarantee, bytes);
            }
            ServiceOutput::Frame { conn, frame } => self.send_to_client(conn, frame),
            ServiceOutput::FlowControl { conn, level } => {
                self.statistics.set_flow_control(conn, level);
                self.out.push(Output::FlowControl { conn, level });
            }
            ServiceOutput::MapSet { key, value } => self.cmap.publish(&key, value),
            ServiceOutput::Persist { name, bytes } => {
                self.writes.start(Requester::Votequorum, name.to_owned(), bytes, &mut self.out);
            }
            ServiceOutput::Quorate(_) => {
                self.ring_status.report_quorum(self.services.is_quorate(), &mut self.out);
                if !self.services.is_synchronizing() {
                    self.journal.on_quorum(self.services.is_quorate(), &mut self.out);
                }
            }
            ServiceOutput::Step { step, .. } => self.on_cmap_sync_step(now, step),
            ServiceOutput::Deliver { from, bytes, .. } => {
                self.on_version_message(now, from, &bytes);
            }
            ServiceOutput::Synchronized(_) => self.on_synchronized(now),
            ServiceOutput::Reload { requester: client, .. } => {
                let request = self.reloader.on_cluster_reload(now.mono, client, &mut self.timers);
                self.request_reload(request);
            }
            ServiceOutput::Ballot { from, bytes } => {
                let closed = self.reloader.on_ballot(from, &bytes, &mut self.timers, &mut self.out);
                if let Some(conclusion) = closed {
                    self.on_vote_closed(now, conclusion);
                }
            }
            ServiceOutput::CryptoPhase { node, phase } => {
                if let Some(key_change) = self.transport.key_change() {
                    key_change.on_announcement(node, phase);
                }
                self.advance_key_change(now);
            }
            ServiceOutput::ReopenLogs { requester } => {
                self.out.push(Output::ReopenLogs);
                let status = Status::Ok;
                self.services.handle(now, services::Input::LogsReopened { requester, status });
            }
            ServiceOutput::Shutdown => self.leave(now),
            ServiceOutput::Killed { .. } => self.exit(EXIT_KILLED),
            ServiceOutput::Log { part, level, text } => self.out.log(part, level, text),
            // Only the quorum service acts on this output of votequorum.
            ServiceOutput::Quorum(_) => {}
        }
    }

    fn on_synchronized(&mut self, now: Now) {
        self.ring_status.report_quorum(self.services.is_quorate(), &mut self.out);
        self.journal.on_quorum(self.services.is_quorate(), &mut self.out);
        self.totem.handle(now, totem::Input::SyncDone);
        if self.ring_status.on_synchronized(&mut self.out) {
            if !self.shutdown.is_leaving() {
                PacemakerPlugin::start(&self.config, &mut self.out);
            }
            self.review_fast_failover(now);
        }
    }

    fn on_cmap_sync_step(&mut self, now: Now, step: SyncStep) {
        match step {
            SyncStep::Init(start) => {
                self.cmap.begin_version_check(start.transitional_members.len());
            }
            SyncStep::Process => {
                self.send_version_message(now, Reason::Sync);
                self.services.cmap_sync_done(now);
            }
            SyncStep::Activate => {
                if let Verdict::Exit(reason) = self.cmap.end_version_check() {
                    self.out.log("CMAP", Level::Error, reason);
                    self.leave(now);
                }
            }
            SyncStep::Abort => {}
        }
    }

    /// Besides `totem.config_version`, cmap's version message announces whether this node is ready
    /// for fast failover and whether it votes on reloads.
    fn send_version_message(&mut self, now: Now, reason: Reason) {
        let mut message = Message::from_store(self.cmap.store(), reason);
        self.fast_failover.announce(&mut message, &self.config, self.services.votequorum());
        self.reloader.announce(&mut message);
        self.multicast_agreed(now, message.encode());
    }

    fn on_version_message(&mut self, now: Now, from: Node, bytes: &[u8]) {
        match Message::decode(bytes, false) {
            Ok(message) => {
                self.cmap.on_version_message(self.node(), from, &message);
                self.fast_failover.on_announcement(from, &message);
                self.review_fast_failover(now);
                self.reloader.on_announcement(from, &message);
            }
            Err(error) => {
                let text = format!("Dropping a cmap message from {from}: {error}");
                self.out.log("CMAP", Level::Warning, text);
            }
        }
    }

    pub(super) fn route_cmap_outputs(&mut self, now: Now, outputs: Vec<CmapOutput>) {
        for output in outputs {
            match output {
                CmapOutput::Send { conn, frame } => self.send_to_client(conn, frame),
                CmapOutput::TooManyOpen => {
                    let text = format!(
                        "Refusing a cmap request: the limit is {} open iterations, and as many \
                         trackers, per connection",
                        services::cmap::service::MAX_OPEN
                    );
                    self.out.log("CMAP", Level::Warning, text);
                }
                CmapOutput::Notify(notice) if self.resources.tracks(&notice) => {
                    self.resources.on_key_changed(now, &notice, self.cmap.store_mut());
                }
                CmapOutput::Notify(notice) => {
                    if let Some(reaction) = self.cmap.react(&notice) {
                        self.route_reaction(now, reaction);
                    }
                }
                CmapOutput::Clear(scope) => self.clear_stats(scope),
            }
        }
    }

    fn route_reaction(&mut self, now: Now, reaction: Reaction) {
        match reaction {
            Reaction::SetAccess(principal, allowed) => {
                self.out.push(Output::Allow { principal, allowed });
            }
            Reaction::CancelWaitForAll => self.services.cancel_wait_for_all(now),
            Reaction::AnnounceVersion => {
                // Before the node is ready, the first synchronization will send the version.
                if self.ring_status.is_ready() {
                    self.send_version_message(now, Reason::NewVersion);
                }
            }
            Reaction::ApplySettings => self.apply_cmap_settings(now),
            Reaction::ApplyLogging => log_settings::apply(self.cmap.store(), &mut self.out),
            Reaction::ForceGather => {
                self.out.log("MAIN", Level::Error, "Forcing into GATHER state");
                self.totem.handle(now, totem::Input::ForceGather);
            }
            Reaction::SetShutdownTimeout(ms) => self.services.cfg_mut().set_shutdown_timeout(ms),
            Reaction::DumpRecording => self.out.push(Output::DumpRecording),
            Reaction::DumpState => {
                log_lines::state_dump(&self.totem, &self.services, &mut self.out);
            }
        }
    }

    fn clear_stats(&mut self, scope: StatsGroup) {
        let includes = |part: StatsGroup| scope == StatsGroup::All || scope == part;
        if includes(StatsGroup::Totem) {
            self.totem.clear_stats();
        }
        if let Some(knet) = self.transport.knet_mut().filter(|_| includes(StatsGroup::Knet)) {
            knet.clear_stats();
        }
        if includes(StatsGroup::Ipc) {
            self.statistics.clear_connections();
        }
        if includes(StatsGroup::SchedMiss) {
            self.statistics.clear_pauses();
        }
    }

    /// Announces any change in this node's readiness for fast failover, and starts or stops the
    /// detector. Call this whenever a condition of fast failover may have changed.
    pub(super) fn review_fast_failover(&mut self, now: Now) {
        if self.ring_status.is_ready()
            && self.fast_failover.must_announce(&self.config, self.services.votequorum())
        {
            self.send_version_message(now, Reason::NewVersion);
        }
        let votes = self.services.votequorum();
        self.fast_failover.review(now.mono, &self.config, votes, &mut self.cmap, &mut self.out);
    }

    pub(super) fn flush_failure_detector(&mut self, now: Now) {
        self.fast_failover.flush(now, &mut self.transport, &mut self.totem, &mut self.out);
    }

    pub(super) fn publish_transport_status(&mut self) {
        self.transport.publish_status(&self.config, self.totem.members(), self.services.cfg_mut());
    }

    /// Multicasts a message that the daemon itself sends in the name of the cmap or cfg service.
    pub(super) fn multicast_agreed(&mut self, now: Now, message: Vec<u8>) {
        self.multicast(now, Group::Services, Guarantee::Agreed, message);
    }

    fn multicast(&mut self, now: Now, group: Group, guarantee: Guarantee, message: Vec<u8>) {
        // Whatever the services send while they synchronize is part of the synchronization.
        let class = if self.services.is_synchronizing() {
            MessageClass::Sync
        } else {
            MessageClass::Ordinary
        };
        let to = match group {
            Group::Services => totem::Group::Services,
            Group::Sync => totem::Group::Sync,
        };
        if group == Group::Services {
            self.cmap.count_message(&message, Direction::Tx);
        }
        let is_safe = guarantee == Guarantee::Safe;
        if let Err(error) = self.totem.submit(now, (to, class, is_safe), Bytes::from(message)) {
            self.out.log("TOTEM", Level::Error, format!("Cannot send a service message: {error}"));
        }
    }

    /// Notifies the cmap clients that track statistics of keys that are added or deleted.
    pub(super) fn notify_stats_trackers(
        &mut self,
        event: services::cmap::Event,
        keys: impl IntoIterator<Item = (String, Value)>,
    ) {
        for (conn, frame) in self.cmap.stats_notifications(event, keys) {
            self.send_to_client(conn, frame);
        }
    }

    fn send_to_client(&mut self, conn: Conn, frame: Frame) {
        self.statistics.count_frame(conn, &frame);
        self.out.push(Output::Frame { conn, frame });
    }

    fn exit(&mut self, code: u8) {
        shutdown::exit(code, &self.config, &mut self.resources, &mut self.out);
    }
}
