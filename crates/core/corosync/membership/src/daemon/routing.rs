//! What the parts of the daemon want of each other.

use std::collections::BTreeSet;
use std::net::IpAddr;

use bytes::Bytes;
use corosync_conf::totem::Hash;
use corosync_proto::{Group, Guarantee, Output as ServiceOutput, Status, SyncStep};
use sansio::cluster::Node;
use sansio::cluster::ring::{Configuration, ConfigurationKind};
use sansio::edge::{Level, Output, PersistId};
use sansio::observe::Event;
use sansio::{Core, Now};
use services::cfg::{Interface, LinkStatus, NodeStatus};
use services::cmap::service::Output as MapOutput;
use services::cmap::stats::Clear;
use services::cmap::sync::{Message, Reason, Verdict};
use totem::{Class, ExitReason, QueueLevel};

use crate::daemon::{EXIT_KILLED, EXIT_NOT_STORED, Writer};
use crate::kronosnet::Kronosnet;
use crate::cmap::Reaction;
use crate::{Membership, addressee, translate};

/// The only message whose sender and source are surely the same node.
const JOIN: u8 = 3;

impl Membership {
    /// Carries everything that somebody has to say to whom it is for.
    pub(crate) fn pump(&mut self, now: Now) {
        loop {
            while let Some(output) = self.knet.as_mut().and_then(Kronosnet::poll_output) {
                self.knet_wants(now, output);
            }
            if let Some(output) = self.services.poll_output() {
                self.services_want(now, output);
                continue;
            }
            if let Some(output) = self.resources.poll_output() {
                self.resources_want(output);
                continue;
            }
            let notices = self.map.service.notices(&mut self.map.store);
            if !notices.is_empty() {
                self.map_wants(now, notices);
                continue;
            }
            match self.totem.poll_output() {
                Some(output) => self.totem_wants(now, output),
                None => return,
            }
        }
    }

    fn totem_wants(&mut self, now: Now, output: totem::Output) {
        match output {
            totem::Output::Send { to, bytes } => {
                if let Some(knet) = &mut self.knet {
                    return knet.send(now, to, &bytes);
                }
                for (link, address) in self.routes.to(to) {
                    let mut bytes = bytes.to_vec();
                    if let (true, totem::To::Node(node)) = (self.is_protected(), to) {
                        addressee::write(&mut bytes, node);
                    }
                    self.out.push_back(Output::Send { link, to: address, bytes });
                }
            }
            totem::Output::Persist { id, name, bytes } => {
                self.persist(Writer::Ring(id), name, bytes);
            }
            totem::Output::Deliver(delivery) => self.deliver(now, &delivery),
            totem::Output::Configuration(configuration) => self.configured(now, configuration),
            totem::Output::Unlisted { node, named_by } => self.on_unlisted(now, node, named_by),
            totem::Output::Level(level) => {
                let full = level == QueueLevel::Critical;
                self.services.handle(now, services::Input::RingFull(full));
            }
            totem::Output::Log { level, text } => self.log("TOTEM", level, text),
            totem::Output::Exit(ExitReason::Left) => {
                self.out.push_back(Output::Observe(Event::Left));
                self.exit(0);
            }
            totem::Output::Exit(ExitReason::RingIdNotStored) => {
                self.out.push_back(Output::Observe(Event::Left));
                self.exit(EXIT_NOT_STORED);
            }
        }
    }

    pub(crate) fn is_protected(&self) -> bool {
        self.config.totem.protection.hash != Hash::None
    }

    /// Whether a datagram is for this node [CRYPT-11].
    pub(crate) fn is_addressee(&mut self, datagram: &[u8]) -> bool {
        let is_for_us = !self.is_protected() || addressee::is_for(datagram, self.me);
        if !is_for_us {
            self.counts.misdirected();
        }
        is_for_us
    }

    /// The reference's cluster is of one byte order, and so is this one.
    fn deliver(&mut self, now: Now, delivery: &totem::Delivery) {
        if delivery.swapped {
            let text = format!(
                "Dropping a message from {}: big-endian nodes are not supported",
                delivery.from
            );
            return self.log("TOTEM", Level::Warning, text);
        }
        let group = match delivery.group {
            totem::Group::Services => Group::Services,
            totem::Group::Sync => Group::Sync,
        };
        if group == Group::Services {
            self.map.count(&delivery.bytes, "rx");
        }
        self.services.deliver(now, group, delivery.from, &delivery.bytes);
    }

    fn configured(&mut self, now: Now, configuration: Configuration) {
        if self.link_is_up.is_none() {
            self.say_up();
        }
        if configuration.kind == ConfigurationKind::Regular {
            let (ring, members) = (configuration.ring, configuration.members.clone());
            if self.knet.is_none() {
                self.tell_node_status(&members);
            }
            self.watch_links(now);
            self.installed = Some(ring);
            self.fast_failover.on_new_ring(now.mono, &members);
            self.renew_electorate(now, ring.seq, &members);
            self.out.push_back(Output::Observe(Event::View { ring, members }));
        }
        self.services.handle(now, services::Input::Configuration(configuration));
    }

    pub(crate) fn persist(&mut self, writer: Writer, name: String, bytes: Vec<u8>) {
        self.persists += 1;
        let id = PersistId(self.persists);
        self.writing.insert(id, writer);
        self.out.push_back(Output::Persist { id, name, bytes });
    }

    fn services_want(&mut self, now: Now, output: ServiceOutput) {
        match output {
            ServiceOutput::Mcast { group, guarantee, bytes } => {
                self.submit(now, group, guarantee, bytes);
            }
            ServiceOutput::Frame { conn, frame } => self.send(conn, frame),
            ServiceOutput::FlowControl { conn, level } => {
                self.counts.flow_control(conn, level);
                self.out.push_back(Output::FlowControl { conn, level });
            }
            ServiceOutput::MapSet { key, value } => self.map.publish(&key, value),
            ServiceOutput::Persist { name, bytes } => {
                self.persist(Writer::Votes, name.to_owned(), bytes);
            }
            ServiceOutput::Quorate(_) => self.observe_quorum(),
            ServiceOutput::Step { step, .. } => self.map_step(now, step),
            ServiceOutput::Deliver { from, bytes, .. } => self.map_message(now, from, &bytes),
            ServiceOutput::Synchronized(_) => self.synchronized(now),
            ServiceOutput::Reload { asker, .. } => self.on_cluster_reload(now, asker),
            ServiceOutput::Ballot { from, bytes } => self.on_ballot(now, from, &bytes),
            ServiceOutput::ReopenLogs { asker } => {
                self.out.push_back(Output::ReopenLogs);
                let status = Status::Ok;
                self.services.handle(now, services::Input::LogsReopened { asker, status });
            }
            ServiceOutput::Shutdown => self.leave(now),
            ServiceOutput::Killed { .. } => self.exit(EXIT_KILLED),
            ServiceOutput::Log { part, level, text } => self.log(part, level, text),
            ServiceOutput::CryptoPhase { node, phase } => self.on_crypto_phase(now, node, phase),
            // Only the quorum service acts on this output of votequorum.
            ServiceOutput::Quorum(_) => {}
        }
    }

    /// While the services synchronize, all that they send is part of it.
    pub(crate) fn submit(&mut self, now: Now, group: Group, guarantee: Guarantee, bytes: Vec<u8>) {
        let class = if self.services.is_synchronizing() { Class::Sync } else { Class::Ordinary };
        let to = match group {
            Group::Services => totem::Group::Services,
            Group::Sync => totem::Group::Sync,
        };
        if group == Group::Services {
            self.map.count(&bytes, "tx");
        }
        let safe = guarantee == Guarantee::Safe;
        if let Err(why) = self.totem.submit(now, (to, class, safe), Bytes::from(bytes)) {
            self.log("TOTEM", Level::Error, format!("Cannot send a service message: {why}"));
        }
    }

    /// A verdict speaks of the ring that was installed last, also while the next
    /// one is being formed. Votes that are counted before there is one are
    /// nobody's verdict yet.
    fn observe_quorum(&mut self) {
        let Some(ring) = self.installed else { return };
        let quorate = self.services.is_quorate();
        self.out.push_back(Output::Observe(Event::Quorum { ring, quorate }));
    }

    fn synchronized(&mut self, now: Now) {
        self.observe_quorum();
        self.totem.handle(now, totem::Input::SyncDone);
        if !std::mem::replace(&mut self.is_ready, true) {
            self.out.push_back(Output::Ready);
            self.start_pacemaker();
            self.review_fast_failover(now);
        }
    }

    fn map_step(&mut self, now: Now, step: SyncStep) {
        match step {
            SyncStep::Init(start) => {
                self.map.version.begin(&self.map.store, start.came_along.len());
            }
            SyncStep::Process => {
                self.tell_version(now, Reason::Sync);
                self.services.map_synchronized(now);
            }
            SyncStep::Activate => {
                if let Verdict::Exit(why) = self.map.version.activate() {
                    self.log("CMAP", Level::Error, why);
                    self.leave(now);
                }
            }
            SyncStep::Abort => {}
        }
    }

    pub(crate) fn tell_version(&mut self, now: Now, reason: Reason) {
        let mut message = Message::of(&self.map.store, reason);
        self.announce_readiness(&mut message);
        self.announce_voter(&mut message);
        self.submit(now, Group::Services, Guarantee::Agreed, message.encode());
    }

    fn map_message(&mut self, now: Now, from: Node, bytes: &[u8]) {
        match Message::decode(bytes, false) {
            Ok(message) => {
                self.map.version.received(&mut self.map.store, self.me, from, &message);
                self.on_readiness(now, from, &message);
                self.note_voter(from, &message);
            }
            Err(why) => {
                self.log(
                    "CMAP",
                    Level::Warning,
                    format!("Dropping a cmap message from {from}: {why}"),
                );
            }
        }
    }

    pub(crate) fn map_wants(&mut self, now: Now, outputs: Vec<MapOutput>) {
        for output in outputs {
            match output {
                MapOutput::Send { conn, frame } => self.send(conn, frame),
                MapOutput::TooManyOpen => {
                    let text = format!(
                        "Refusing a cmap request: the limit is {} open iterations, and as many \
                         trackers, per connection",
                        services::cmap::service::MAX_OPEN
                    );
                    self.log("CMAP", Level::Warning, text);
                }
                MapOutput::Tell(notice) if self.resources.tracks(&notice) => {
                    self.resources.changed(now, &notice, &mut self.map.store);
                }
                MapOutput::Tell(notice) => {
                    if let Some(reaction) = self.map.react(&notice) {
                        self.react(now, reaction);
                    }
                }
                MapOutput::Clear(what) => self.clear(what),
            }
        }
    }

    fn clear(&mut self, what: Clear) {
        let all = what == Clear::All;
        if all || what == Clear::Totem {
            self.totem.clear_stats();
        }
        if let Some(knet) = self.knet.as_mut().filter(|_| all || what == Clear::Knet) {
            knet.clear_stats();
        }
        if all || what == Clear::Ipc {
            self.counts.clear_connections();
        }
        if all || what == Clear::SchedMiss {
            self.counts.clear_misses();
        }
    }

    pub(crate) fn resources_want(&mut self, output: services::watchdog::Output) {
        match output {
            services::watchdog::Output::ReadMachine => self.out.push_back(Output::ReadMachine),
            services::watchdog::Output::Watchdog(order) => {
                self.out.push_back(Output::Watchdog(order));
            }
            services::watchdog::Output::Reset(how) => self.out.push_back(Output::Reset(how)),
            services::watchdog::Output::Log { part, level, text } => self.log(part, level, text),
        }
    }

    fn react(&mut self, now: Now, reaction: Reaction) {
        match reaction {
            Reaction::Allow(who, allowed) => self.out.push_back(Output::Allow { who, allowed }),
            Reaction::CancelWaitForAll => self.services.cancel_wait_for_all(now),
            // Before the first synchronization it is told there.
            Reaction::NewVersion => {
                if self.is_ready {
                    self.tell_version(now, Reason::NewVersion);
                }
            }
            // A reload does all of it at once, at its end.
            Reaction::Settings if !self.is_applying => self.take_settings(now),
            Reaction::Logging if !self.is_applying => self.set_logs(),
            Reaction::Settings | Reaction::Logging => {}
            Reaction::ForceGather => {
                self.log("MAIN", Level::Error, "Forcing into GATHER state");
                self.totem.handle(now, totem::Input::ForceGather);
            }
            Reaction::ShutdownTimeout(ms) => self.services.cfg_mut().set_shutdown_timeout(ms),
            Reaction::DumpRecording => self.out.push_back(Output::DumpRecording),
            Reaction::DumpState => self.log_state(),
        }
    }

    /// Where nobody lists the nodes, a node is where its joins come from.
    pub(crate) fn learn(&mut self, from: IpAddr, bytes: &[u8]) {
        let node = bytes.get(5..9).and_then(|id| id.try_into().ok()).map(u32::from_le_bytes);
        let (Some(&JOIN), Some(node)) = (bytes.get(3), node.filter(|node| *node != 0)) else {
            return;
        };
        if self.routes.learn(Node(node), from) && self.config.local.position.is_none() {
            self.services.show_address(Node(node), translate::shown_link(0, from));
            self.tell_addresses();
        }
    }

    /// Tells cfg what it shows of links and addresses.
    pub(crate) fn tell_addresses(&mut self) {
        if self.knet.is_some() {
            return self.tell_link_status();
        }
        let address = self.config.local.address;
        let interface = Interface { link: 0, address, status: "OK".into() };
        let mut addresses = translate::addresses(&self.config);
        for (node, address) in self.routes.learnt() {
            addresses.insert(node, vec![address]);
        }
        let cfg = self.services.cfg_mut();
        cfg.set_interfaces(vec![interface]);
        cfg.set_addresses(addresses);
        let members = self.totem.members().cloned().unwrap_or_default();
        self.tell_node_status(&members);
    }

    /// Without knet a link is up when its node is in the ring.
    fn tell_node_status(&mut self, members: &BTreeSet<Node>) {
        let mtu = totem::shown_mtu(self.config.totem.net_mtu);
        let listed = self.config.links.first().into_iter().flat_map(|link| &link.members);
        let listed = listed.map(|member| (member.node, member.address));
        let status = listed.chain(self.routes.learnt()).map(|(node, address)| {
            let reachable = members.contains(&node);
            let link = LinkStatus {
                enabled: true,
                connected: reachable,
                mtu,
                source: address.to_string(),
                ..LinkStatus::default()
            };
            let status = NodeStatus { reachable, links: vec![link], ..NodeStatus::default() };
            (node, status)
        });
        let status = status.collect();
        self.services.cfg_mut().set_node_status(status);
    }
}
