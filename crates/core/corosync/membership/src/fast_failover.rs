//! `totem.fast_failover`: decides when the failure detector may run, and connects it to the ring.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use corosync_conf::Config;
use corosync_conf::link::Link;
use corosync_proto::{FENCING_PERMIT_KEY, FENCING_PERMIT_LIFETIME};
use sansio::cluster::{Node, RingId};
use sansio::edge::{Conn, Level, NetworkCommand, Output};
use sansio::{Mono, Now, mutant};
use services::cmap::Value;
use services::cmap::sync::Message;
use services::votequorum::VoteQuorum;
use totem::Totem;
use totem::failure_detector::{FailureDetector, Output as DetectorOutput, WatchedRing};

use crate::cmap::ConfigMap;
use crate::outbox::Outbox;
use crate::translate;
use crate::transport::Transport;

/// The item in cmap's version message by which a member announces that it is ready.
const READY_ITEM: &str = "runtime.fast_failover.ready";
const STATUS_KEY: &str = "runtime.fast_failover.status";

#[derive(Clone, Debug)]
pub(crate) struct FastFailover {
    me: Node,
    detector: FailureDetector,
    /// The installed ring.
    ring: Option<RingId>,
    members: BTreeSet<Node>,
    /// The members that have announced in this ring whether they are ready.
    announced: BTreeSet<Node>,
    ready: BTreeSet<Node>,
    /// Whether the members will consider this node ready, once its messages are delivered.
    claims_ready: bool,
    /// The client that has set the fencing permit, the cmap key by which the fencer confirms that
    /// recovery waits for fencing.
    grantor: Option<Conn>,
    permit_expires_at: Mono,
    /// Whether the driver reports ICMP "port unreachable" messages.
    watches_refusals: bool,
}

impl FastFailover {
    pub(crate) fn new(me: Node) -> Self {
        Self {
            me,
            detector: FailureDetector::new(me),
            ring: None,
            members: BTreeSet::new(),
            announced: BTreeSet::new(),
            ready: BTreeSet::new(),
            claims_ready: false,
            grantor: None,
            permit_expires_at: Mono(0),
            watches_refusals: false,
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        let expiry = self.grantor.map(|_| self.permit_expires_at);
        self.detector.poll_timeout().into_iter().chain(expiry).min()
    }

    /// Stops the detector until all members have announced that they are ready in the new ring.
    pub(crate) fn on_new_ring(&mut self, now: Mono, ring: RingId, members: &BTreeSet<Node>) {
        self.ring = Some(ring);
        self.members.clone_from(members);
        self.announced.clear();
        self.ready.clear();
        self.detector.watch(now, None);
    }

    /// Whether this node's readiness differs from what it has announced.
    pub(crate) fn must_announce(&self, config: &Config, votes: Option<&VoteQuorum>) -> bool {
        self.local_obstacle(config, votes).is_none() != self.claims_ready
    }

    /// Adds this node's readiness to a version message. Other implementations ignore the item.
    pub(crate) fn announce(
        &mut self,
        message: &mut Message,
        config: &Config,
        votes: Option<&VoteQuorum>,
    ) {
        self.claims_ready = self.local_obstacle(config, votes).is_none();
        if self.claims_ready {
            message.items.push((READY_ITEM.to_owned(), Some(Value::U8(1))));
        }
    }

    pub(crate) fn on_announcement(&mut self, from: Node, message: &Message) {
        let is_ready = message.items.iter().any(|(key, _)| key == READY_ITEM);
        self.announced.insert(from);
        self.ready.remove(&from);
        self.ready.extend(is_ready.then_some(from));
        if from == self.me {
            // Synchronization messages overtake queued ones, so the announcement that was delivered
            // last may not be the one that was sent last.
            self.claims_ready = is_ready;
        }
        debug_assert!(self.ready.is_subset(&self.announced));
    }

    /// Records whether a request of the cmap client `conn` has granted or withdrawn the fencing
    /// permit, and returns true if it has. Call this after each request, which renews a permit.
    pub(crate) fn follow_permit(&mut self, now: Mono, conn: Conn, cmap: &ConfigMap) -> bool {
        let is_set = cmap.store().value(FENCING_PERMIT_KEY) == Some(&Value::U8(1));
        let has_changed = is_set != self.grantor.is_some();
        if has_changed {
            self.grantor = is_set.then_some(conn);
        }
        if self.grantor == Some(conn) {
            self.permit_expires_at = now + FENCING_PERMIT_LIFETIME;
        }
        has_changed
    }

    /// [FAST-3] Revokes a permit that was not renewed. A frozen fencer could not withdraw it.
    pub(crate) fn expire_permit(&mut self, now: Mono, cmap: &mut ConfigMap) {
        if self.grantor.is_some() && self.permit_expires_at <= now {
            self.revoke_permit(cmap);
        }
    }

    /// [FAST-3] Revokes the fencing permit if the closed connection `conn` had granted it, and
    /// returns whether it had. The permit must not outlive its client, because the next fencer may
    /// be another program.
    pub(crate) fn revoke_permit_of(&mut self, conn: Conn, cmap: &mut ConfigMap) -> bool {
        if self.grantor != Some(conn) || mutant::active("FAST-3/weaken") {
            return false;
        }
        self.revoke_permit(cmap);
        true
    }

    fn revoke_permit(&mut self, cmap: &mut ConfigMap) {
        cmap.set(FENCING_PERMIT_KEY, Value::U8(0));
        self.grantor = None;
    }

    /// Starts or stops the detector, and reports a change of the status in the log and in cmap.
    pub(crate) fn review(
        &mut self,
        now: Mono,
        config: &Config,
        votes: Option<&VoteQuorum>,
        cmap: &mut ConfigMap,
        out: &mut Outbox,
    ) {
        let (obstacle, is_enabled) =
            (self.local_obstacle(config, votes), config.totem.fast_failover);
        if std::mem::replace(&mut self.watches_refusals, is_enabled) != is_enabled {
            out.push(Output::Network(NetworkCommand::WatchRefusals(is_enabled)));
        }
        let unready = self.members.difference(&self.ready).next().copied();
        let ring = self.ring.filter(|_| obstacle.is_none() && unready.is_none());
        let tolerance_ms = config.totem.max_pause_ms.unwrap_or(config.totem.timing.token_ms);
        let ring = ring.map(|id| WatchedRing {
            id,
            members: self.members.clone(),
            token: Duration::from_millis(tolerance_ms.into()),
            links: config.links.len(),
        });
        self.detector.watch(now, ring);
        let published = cmap.store().text(STATUS_KEY);
        // No status is reported if the option was never on, or while announcements are missing.
        if (!is_enabled && published.is_none()) || !self.announced.is_superset(&self.members) {
            return;
        }
        let status = match (obstacle, unready) {
            (Some(obstacle), _) => format!("inactive: {obstacle}"),
            (None, Some(node)) => format!("inactive: node {} is not ready for it", node.0),
            (None, None) => "active".to_owned(),
        };
        if published != Some(&status) {
            out.log("TOTEM", Level::Notice, format!("Fast failover is {status}"));
            cmap.set(STATUS_KEY, Value::text(status));
        }
    }

    /// [FAST-3] The reason why this node cannot use fast failover and must wait for the consensus
    /// timeout, or `None` if it is ready.
    fn local_obstacle(&self, config: &Config, votes: Option<&VoteQuorum>) -> Option<&'static str> {
        if !config.totem.fast_failover {
            return Some("totem.fast_failover is off");
        }
        let has_device = config.quorum.as_ref().is_some_and(|quorum| quorum.device.is_some())
            || votes.is_some_and(VoteQuorum::has_device);
        if has_device {
            Some("the cluster has a quorum device")
        } else if translate::listed_nodes(config).is_some_and(|it| !it.is_superset(&self.members)) {
            Some("a member is not in the nodelist")
        } else if self.grantor.is_none() && !mutant::active("FAST-3/remove") {
            Some(
                "pacemaker-fenced has not confirmed that recovery waits for power or storage fencing",
            )
        } else {
            None
        }
    }

    /// Handles a probe or an answer. Returns false if it is malformed.
    pub(crate) fn receive(&mut self, now: Mono, datagram: &[u8]) -> bool {
        self.detector.receive(now, datagram).is_ok()
    }

    /// Handles an ICMP "port unreachable" message about a datagram that was sent to `to`.
    pub(crate) fn on_port_unreachable(
        &mut self,
        now: Mono,
        to: SocketAddr,
        links: &[Link],
        transport: &Transport,
    ) {
        for link in links.iter().filter(|link| link.port == to.port()) {
            let listed = link.members.iter().map(|member| (member.node, member.address));
            let peers = listed.chain(transport.unlisted_peers());
            for (node, _) in peers.filter(|(_, address)| *address == to.ip()) {
                self.detector.on_refusal(now, node, link.number);
            }
        }
    }

    pub(crate) fn handle_timeout(&mut self, now: Mono) {
        self.detector.handle_timeout(now);
    }

    /// Sends the detector's probes, and has totem exclude the members that it has declared failed.
    pub(crate) fn flush(
        &mut self,
        now: Now,
        transport: &mut Transport,
        totem: &mut Totem,
        out: &mut Outbox,
    ) {
        while let Some(output) = self.detector.poll_output() {
            match output {
                DetectorOutput::Send(to, datagram) => transport.send_probe(now, to, datagram, out),
                DetectorOutput::Failed(ring, nodes) => {
                    if totem.exclude(now, ring, &nodes) {
                        let ids: String = nodes.iter().map(|node| format!(" {}", node.0)).collect();
                        let text = format!(
                            "A processor failed, forming new configuration: no member gets an \
                             answer from node{ids} (fast_failover)."
                        );
                        out.log("TOTEM", Level::Notice, text);
                    }
                }
            }
        }
    }
}
