//! Tracks which nodes are known to have a watchdog, and which remote nodes are connected
//! (FENCE-32).
//!
//! Each controller reports this to its fencer. The fencers share the reports in `poke` messages.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use pcmk_proto::fencer::{ActionResult, Message, SERVICE, WatchdogReport};
use sansio::{Now, mutant};

use super::watchdog::Watchdog;
use super::{Engine, EngineOutput, NotificationKind};

/// Bounds the number of nodes that peers can add. No cluster has this many.
const MAX_NODES: usize = 4096;
/// The attribute of a poke that lists all nodes that the sender knows to have a watchdog.
const KNOWN_ATTR: &str = "st_known_watchdogs";
/// The attribute of a poke that lists all nodes that the sender knows to have none.
const KNOWN_UNARMED_ATTR: &str = "st_known_without_watchdog";
/// The attribute of a poke that lists those of the known nodes whose entries may be outdated.
const OUTDATED_ATTR: &str = "st_outdated_watchdogs";
/// The attribute of a poke that names a remote node whose host must disconnect from it.
const DISCONNECT_ATTR: &str = "st_disconnect";

/// What controllers have reported about watchdogs and remote connections. All node names are
/// in lower case.
#[derive(Clone, Debug, Default)]
pub(super) struct WatchdogEvidence {
    has_watchdog: BTreeMap<String, bool>,
    /// The nodes whose entries may be outdated, because no fencer has been running since it had their
    /// reports.
    outdated: BTreeSet<String>,
    /// The latest report of each active peer.
    reports: BTreeMap<String, WatchdogReport>,
    /// The latest report of the local controller.
    local_report: Option<WatchdogReport>,
    /// The client ID of the controller that sent `local_report`.
    local_reporter: String,
    /// A DC has reported a node's transient maintenance. That DC may leave before this fencer does.
    has_seen_maintenance: bool,
}

impl WatchdogEvidence {
    /// [FENCE-32] Whether a node is known to have a watchdog. Self-fencing is assumed of no other
    /// node. The configuration alone is no evidence, because a node on which sbd is not running
    /// keeps its resources however long the cluster waits.
    pub(super) fn is_known_to_have_watchdog(&self, node: &str) -> bool {
        self.has_watchdog.get(&node.to_ascii_lowercase()) == Some(&true)
            || mutant::active("FENCE-32/remove")
    }

    /// [FENCE-32] Whether a controller reports that it is connected to this remote node. Such a
    /// node is not lost, although it is not a cluster member, and it keeps feeding its watchdog.
    /// A controller's report also lists its own node.
    pub(super) fn is_connected_remote(&self, node: &str) -> bool {
        let mut reported = self.reports.values().flat_map(WatchdogReport::nodes);
        reported.any(|(name, _)| name.eq_ignore_ascii_case(node))
            && !mutant::active("FENCE-32/weaken")
    }

    /// Adds what a peer or the file says about a node, unless that node is present. A current entry
    /// replaces one that may be outdated. Otherwise either side may have missed a withdrawal, so a "no"
    /// replaces a "yes".
    fn merge(&mut self, node: String, has_watchdog: bool, is_current: bool, is_peer: bool) {
        let is_better = self.has_watchdog.get(&node).is_none_or(|known| {
            (is_current, !has_watchdog) > (!self.outdated.contains(&node), !known)
                && !is_peer
                && !self.is_connected_remote(&node)
        });
        if is_better {
            self.set(node, has_watchdog, is_current);
        }
    }

    fn set(&mut self, node: String, has_watchdog: bool, is_current: bool) {
        if self.has_watchdog.len() >= MAX_NODES && !self.has_watchdog.contains_key(&node) {
            return;
        }
        match is_current {
            true => self.outdated.remove(&node),
            false => self.outdated.insert(node.clone()),
        };
        self.has_watchdog.insert(node, has_watchdog);
    }

    /// Replaces a peer's report, or removes it if the peer has left.
    pub(super) fn replace_report(
        &mut self,
        now: Now,
        peer: &str,
        report: Option<WatchdogReport>,
        watchdog: &mut Watchdog,
    ) {
        // Every node in the previous report may have been connected until now. The time of loss
        // has no effect for those that are still in the new one.
        let previous = self.reports.remove(&peer.to_ascii_lowercase()).unwrap_or_default();
        previous.nodes().for_each(|(node, _)| watchdog.record_loss(now, node));
        for (node, is_armed) in report.iter().flat_map(WatchdogReport::nodes) {
            self.set(node.to_ascii_lowercase(), is_armed, true);
        }
        self.reports.extend(report.map(|report| (peer.to_ascii_lowercase(), report)));
    }
}

impl Engine {
    /// What to store about each node's watchdog, or `None` if there is nothing. While watchdog fencing
    /// is disabled, sbd may be stopped anywhere, so no node is stored as having one.
    pub fn known_watchdogs(&self) -> Option<Cow<'_, BTreeMap<String, bool>>> {
        let known = &self.evidence.has_watchdog;
        if self.watchdog.is_enabled() {
            return Some(Cow::Borrowed(known));
        }
        let unarmed = || Cow::Owned(known.keys().map(|node| (node.clone(), false)).collect());
        (!known.is_empty() && !self.config.awaits_topology()).then(unarmed)
    }

    /// Adds what an earlier run of this fencer has stored.
    pub fn restore_watchdogs(&mut self, stored: BTreeMap<String, bool>) {
        for (node, has_watchdog) in stored {
            let is_peer = self.nodes.is_peer(&node);
            self.evidence.merge(node, has_watchdog, false, is_peer);
        }
    }

    /// [FENCE-39] Whether this node must reset itself as Pacemaker stops: its controller has exited
    /// without an approved shutdown, and the peers wait for its watchdog to end its services.
    pub fn must_reset_on_stop(
        &self,
        may_leave_services: bool,
        is_connected: impl FnOnce(&str) -> bool,
    ) -> bool {
        let Some(report) = &self.evidence.local_report else { return false };
        report.needs_fencing_if_lost
            && report.armed.iter().any(|node| node.eq_ignore_ascii_case(self.node_name()))
            && self.watchdog.covers(self.node_name())
            && !(may_leave_services || self.evidence.has_seen_maintenance)
            && !is_connected(&self.evidence.local_reporter)
    }

    /// [FENCE-32] Prepares for the stop of Pacemaker, after which sbd exits without a reset. Withdraws
    /// this node's watchdog unless its controller has left no service running, and returns what to
    /// store.
    ///
    /// No fencer hears the withdrawal of the last node. So if `peers_may_leave_services`, the nodes
    /// that stay are stored as having no watchdog.
    pub fn leave_watchdogs(
        &mut self,
        peers_may_leave_services: bool,
    ) -> Option<BTreeMap<String, bool>> {
        let mut stored = self.known_watchdogs()?.into_owned();
        let local_name = self.node_name().to_ascii_lowercase();
        if peers_may_leave_services || self.evidence.has_seen_maintenance {
            let others = stored.iter_mut().filter(|(node, _)| **node != local_name);
            others.for_each(|(node, has_watchdog)| *has_watchdog &= !self.is_present(node));
        }
        let is_empty = self.evidence.local_report.as_ref().is_some_and(|it| it.leaves_no_services);
        // The peers may rely on this node's watchdog although its own CIB is outdated or empty.
        if !is_empty && stored.contains_key(&local_name) {
            stored.insert(local_name.clone(), false);
            let report = WatchdogReport { unarmed: vec![local_name], ..WatchdogReport::default() };
            self.set_local_report(report);
        }
        Some(stored)
    }

    fn is_present(&self, node: &str) -> bool {
        self.nodes.is_peer(node) || self.evidence.is_connected_remote(node)
    }

    /// [FENCE-32] Assumes that the active peers that watchdog fencing covers have a watchdog,
    /// unless they report otherwise now. A controller that sends no reports, such as
    /// Pacemaker's, exits if its node has no watchdog, so the peer's presence is evidence.
    pub(super) fn presume_watchdogs(&mut self) {
        for peer in self.nodes.peers().iter().filter(|peer| self.watchdog.covers(peer)) {
            let peer = peer.to_ascii_lowercase();
            if !self.evidence.reports.contains_key(&peer) {
                self.evidence.set(peer, true, true);
            }
        }
    }

    /// [FENCE-32] While watchdog fencing is disabled, a node leaves without a report.
    pub(super) fn distrust_absent_nodes_if_disabled(&mut self) {
        if self.watchdog.is_enabled() || self.config.awaits_topology() {
            return;
        }
        let absent = self.evidence.has_watchdog.keys().filter(|node| !self.is_present(node));
        for node in Vec::from_iter(absent.cloned()) {
            self.evidence.set(node, false, false);
        }
    }

    pub(super) fn on_local_watchdog_report(&mut self, client_id: &str, report: WatchdogReport) {
        client_id.clone_into(&mut self.evidence.local_reporter);
        self.set_local_report(report);
    }

    /// Broadcasts this node's report if it has changed.
    fn set_local_report(&mut self, report: WatchdogReport) {
        if self.evidence.local_report.replace(report.clone()) != Some(report) {
            self.broadcast_watchdog_report();
        }
    }

    pub(super) fn broadcast_watchdog_report(&mut self) {
        let Some(report) = &self.evidence.local_report else { return };
        let mut message = poke();
        for (name, value) in report.attributes() {
            message.set(name, &value);
        }
        for (attribute, is_armed) in [(KNOWN_ATTR, true), (KNOWN_UNARMED_ATTR, false)] {
            let nodes = self.evidence.has_watchdog.iter().filter(|(_, it)| **it == is_armed);
            message.set(attribute, &Vec::from_iter(nodes.map(|(node, _)| node.as_str())).join(" "));
        }
        let outdated = self.evidence.outdated.iter().map(String::as_str);
        message.set(OUTDATED_ATTR, &Vec::from_iter(outdated).join(" "));
        self.out.push(EngineOutput::Send { to: None, text: message.to_xml() });
    }

    /// [FENCE-34] If the target is a connected remote node, asks its host to disconnect. The node
    /// would otherwise keep feeding its watchdog.
    pub(super) fn request_disconnect(&mut self, node: &str) {
        if self.evidence.is_connected_remote(node) {
            let text = poke().set(DISCONNECT_ATTR, node).to_xml();
            self.out.push(EngineOutput::Send { to: None, text });
        }
    }

    /// Handles the disconnection request or the watchdog report that a poke may carry.
    pub(super) fn on_poke(&mut self, now: Now, from: &str, poke: &Message) {
        if let Some(node) = poke.attr(DISCONNECT_ATTR) {
            let payload = |message: &mut Message, data| message.set_on(data, "st_target", node);
            self.notify(NotificationKind::Disconnect, &ActionResult::ok(), Some(&payload));
        }
        let Some(report) = WatchdogReport::read(poke.node(poke.root())) else { return };
        let presumed = report.presumed.clone();
        self.evidence.has_seen_maintenance |= report.has_seen_maintenance;
        self.evidence.replace_report(now, from, Some(report), &mut self.watchdog);
        let listed = |attribute| poke.attr(attribute).unwrap_or_default().split_whitespace();
        let outdated = BTreeSet::from_iter(listed(OUTDATED_ATTR));
        let known = [(KNOWN_ATTR, true), (KNOWN_UNARMED_ATTR, false)].into_iter();
        let known = known.flat_map(|(list, it)| listed(list).map(move |node| (node, it)));
        let known = known.map(|(node, it)| (node, it, !outdated.contains(node)));
        for (node, has_watchdog, is_current) in
            known.chain(presumed.iter().map(|node| (node.as_str(), true, false)))
        {
            let is_peer = self.nodes.is_peer(node);
            self.evidence.merge(node.to_ascii_lowercase(), has_watchdog, is_current, is_peer);
        }
    }
}

/// Builds an empty `poke` message. Pacemaker's fencer ignores a poke whatever its attributes are,
/// so a poke can carry extensions.
fn poke() -> Message {
    let mut message = Message::new("stonith_command");
    message.set("t", SERVICE).set("st_op", "poke");
    message
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_fencer_knows_better_than_a_file() {
        for has_watchdog in [true, false] {
            for order in [[true, false], [false, true]] {
                let mut evidence = WatchdogEvidence::default();
                for is_current in order {
                    evidence.merge("n3".into(), has_watchdog == is_current, is_current, false);
                }
                assert_eq!(evidence.is_known_to_have_watchdog("n3"), has_watchdog, "{order:?}");
            }
        }
    }

    #[test]
    fn a_withdrawal_prevails_unless_the_node_is_present() {
        for answers in [[true, false], [false, true]] {
            let mut evidence = WatchdogEvidence::default();
            answers.into_iter().for_each(|it| evidence.merge("n3".into(), it, false, false));
            assert!(!evidence.is_known_to_have_watchdog("n3"), "{answers:?}");
        }
        let mut evidence = WatchdogEvidence::default();
        let report = WatchdogReport { armed: vec!["far".into()], ..WatchdogReport::default() };
        evidence.reports.insert("n2".into(), report);
        for (node, is_peer) in [("n2", true), ("far", false)] {
            evidence.has_watchdog.insert(node.into(), true);
            evidence.merge(node.into(), false, true, is_peer);
            assert!(evidence.is_known_to_have_watchdog(node), "{node}");
        }
    }
}
