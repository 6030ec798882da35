//! `totem.fast_failover`: decides when the failure detector may run, and connects it to the ring.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use corosync_proto::FENCING_PERMIT_KEY;
use sansio::cluster::Node;
use sansio::edge::{Conn, Level, NetworkOrder, Output};
use sansio::{Mono, Now, mutant};
use services::cmap::Value;
use services::cmap::sync::{Message, Reason};
use services::votequorum::VoteQuorum;
use totem::failure_detector::{FailureDetector, Output as DetectorOutput, WatchedRing};

use crate::{Membership, translate};

/// The item in cmap's version message by which a member announces that it is ready.
const READY_ITEM: &str = "runtime.fast_failover.ready";
const STATUS_KEY: &str = "runtime.fast_failover.status";

#[derive(Clone, Debug)]
pub(crate) struct FastFailover {
    detector: FailureDetector,
    /// The members of the installed ring, and those that have announced their state in it.
    members: BTreeSet<Node>,
    announced: BTreeSet<Node>,
    ready: BTreeSet<Node>,
    /// Whether the members will take this node for ready, once its messages are delivered.
    claims_ready: bool,
    /// The client that has set the permit.
    grantor: Option<Conn>,
    watches_refusals: bool,
}

impl FastFailover {
    pub(crate) fn new(me: Node) -> Self {
        Self {
            detector: FailureDetector::new(me),
            members: BTreeSet::new(),
            announced: BTreeSet::new(),
            ready: BTreeSet::new(),
            claims_ready: false,
            grantor: None,
            watches_refusals: false,
        }
    }

    pub(crate) fn poll_timeout(&self) -> Option<Mono> {
        self.detector.poll_timeout()
    }

    pub(crate) fn on_new_ring(&mut self, now: Mono, members: &BTreeSet<Node>) {
        self.members.clone_from(members);
        self.announced.clear();
        self.ready.clear();
        self.detector.watch(now, None);
    }
}

impl Membership {
    /// Adds this node's readiness to a version message. Other implementations ignore the item.
    pub(crate) fn announce_readiness(&mut self, message: &mut Message) {
        self.fast_failover.claims_ready = self.local_obstacle().is_none();
        if self.fast_failover.claims_ready {
            message.items.push((READY_ITEM.to_owned(), Some(Value::U8(1))));
        }
    }

    pub(crate) fn on_readiness(&mut self, now: Now, from: Node, message: &Message) {
        let state = &mut self.fast_failover;
        let is_ready = message.items.iter().any(|(key, _)| key == READY_ITEM);
        state.announced.insert(from);
        state.ready.remove(&from);
        state.ready.extend(is_ready.then_some(from));
        if from == self.me {
            // A synchronization overtakes queued messages, so this one may be outdated.
            state.claims_ready = is_ready;
        }
        self.review_fast_failover(now);
    }

    /// Notices whether a cmap client's request has granted or withdrawn the permit.
    pub(crate) fn follow_permit(&mut self, now: Now, conn: Conn) {
        let is_set = self.map.store.value(FENCING_PERMIT_KEY) == Some(&Value::U8(1));
        if is_set != self.fast_failover.grantor.is_some() {
            self.fast_failover.grantor = is_set.then_some(conn);
            self.review_fast_failover(now);
        }
    }

    /// [FAST-3] The permit ends with the connection of its client, whose successor may be another program.
    pub(crate) fn revoke_permit_of(&mut self, now: Now, conn: Conn) {
        if self.fast_failover.grantor == Some(conn) && !mutant::active("FAST-3/weaken") {
            self.map.set(FENCING_PERMIT_KEY, Value::U8(0));
            self.follow_permit(now, conn);
        }
    }

    /// Starts or stops the detector, and informs the members and the administrator of a change.
    pub(crate) fn review_fast_failover(&mut self, now: Now) {
        let (local, is_enabled) = (self.local_obstacle(), self.config.totem.timing.fast_failover);
        if self.is_ready && local.is_none() != self.fast_failover.claims_ready {
            self.tell_version(now, Reason::NewVersion);
        }
        let state = &mut self.fast_failover;
        if std::mem::replace(&mut state.watches_refusals, is_enabled) != is_enabled {
            self.out.push_back(Output::Network(NetworkOrder::WatchRefusals(is_enabled)));
        }
        let unready = state.members.difference(&state.ready).next().copied();
        let ring = self.installed.filter(|_| local.is_none() && unready.is_none());
        let ring = ring.map(|id| WatchedRing {
            id,
            members: state.members.clone(),
            token: Duration::from_millis(self.config.totem.timing.token_ms.into()),
            links: self.config.links.len(),
        });
        state.detector.watch(now.mono, ring);
        let shown = self.map.store.text(STATUS_KEY);
        if (!is_enabled && shown.is_none()) || !state.announced.is_superset(&state.members) {
            return;
        }
        let status = match (local, unready) {
            (Some(obstacle), _) => format!("inactive: {obstacle}"),
            (None, Some(node)) => format!("inactive: node {} is not ready for it", node.0),
            (None, None) => "active".to_owned(),
        };
        if shown != Some(&status) {
            self.log("TOTEM", Level::Notice, format!("Fast failover is {status}"));
            self.map.set(STATUS_KEY, Value::text(status));
        }
    }

    /// [FAST-3] Why this node must wait for the consensus timeout.
    fn local_obstacle(&self) -> Option<&'static str> {
        if !self.config.totem.timing.fast_failover {
            return Some("totem.fast_failover is off");
        }
        let has_device = self.config.quorum.as_ref().is_some_and(|quorum| quorum.device.is_some())
            || self.services.votes().is_some_and(VoteQuorum::has_device);
        let (state, listed) = (&self.fast_failover, translate::nodes(&self.config));
        if has_device {
            Some("the cluster has a quorum device")
        } else if listed.is_some_and(|listed| !listed.is_superset(&state.members)) {
            Some("a member is not in the nodelist")
        } else if state.grantor.is_none() && !mutant::active("FAST-3/remove") {
            Some(
                "pacemaker-fenced has not confirmed that recovery waits for power or storage fencing",
            )
        } else {
            None
        }
    }

    pub(crate) fn on_probe(&mut self, now: Now, from: IpAddr, datagram: &[u8]) {
        if self.fast_failover.detector.receive(now.mono, datagram).is_err() {
            self.warn_of_malformed(now, from);
        }
        self.drain_detector(now);
    }

    pub(crate) fn on_refusal(&mut self, now: Now, to: SocketAddr) {
        for link in self.config.links.iter().filter(|link| link.port == to.port()) {
            let listed = link.members.iter().map(|member| (member.node, member.address));
            for (node, _) in listed.chain(self.routes.learnt()).filter(|(_, ip)| *ip == to.ip()) {
                self.fast_failover.detector.on_refusal(now.mono, node, link.number);
            }
        }
    }

    pub(crate) fn on_probe_timeout(&mut self, now: Now) {
        // A quorum device can register without being configured.
        self.review_fast_failover(now);
        self.fast_failover.detector.handle_timeout(now.mono);
        self.drain_detector(now);
    }

    fn drain_detector(&mut self, now: Now) {
        while let Some(output) = self.fast_failover.detector.poll_output() {
            match (output, &mut self.knet) {
                (DetectorOutput::Send(to, bytes), Some(knet)) => {
                    knet.send_on_all_links(now, to, &bytes);
                }
                (DetectorOutput::Send(to, bytes), None) => {
                    let route = self.routes.to(totem::To::Node(to)).pop();
                    self.out.extend(route.map(|(link, to)| Output::Send { link, to, bytes }));
                }
                (DetectorOutput::Failed(ring, nodes), _) => {
                    if self.totem.exclude(now, ring, &nodes) {
                        let ids: String = nodes.iter().map(|node| format!(" {}", node.0)).collect();
                        let text = format!(
                            "A processor failed, forming new configuration: no member gets an \
                             answer from node{ids} (fast_failover)."
                        );
                        self.log("TOTEM", Level::Notice, text);
                    }
                }
            }
        }
    }
}
