//! [FENCE-32] Which nodes are known to have a watchdog, and which remote nodes are connected.

use std::collections::BTreeMap;

use pcmk_proto::fencer::{Message, SERVICE, Verdict, WatchdogReport};
use sansio::{Now, mutant};

use super::{Deed, Engine, Notice};

/// More names than any cluster has.
const NODES_MAX: usize = 4096;
/// In a report: all nodes that the sender knows to have a watchdog.
const KNOWN: &str = "st_known_watchdogs";
/// In a poke: the remote node whose host must disconnect from it.
const DISCONNECT: &str = "st_disconnect";

/// Names are in lower case.
#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    has_watchdog: BTreeMap<String, bool>,
    /// The latest report of each peer that is present.
    reports: BTreeMap<String, WatchdogReport>,
    /// The latest report of the local controller.
    own: Option<WatchdogReport>,
}

impl Engine {
    /// Whether each known node has a watchdog, or `None` while watchdog fencing is off.
    pub fn known_watchdogs(&self) -> Option<&BTreeMap<String, bool>> {
        (self.watchdog.timeout_ms > 0).then_some(&self.evidence.has_watchdog)
    }

    /// Adds what a peer or an earlier run of this fencer knows about nodes that are unknown here.
    pub fn restore_watchdogs(&mut self, stored: BTreeMap<String, bool>) {
        for (node, has_watchdog) in stored {
            self.evidence.has_watchdog.entry(node).or_insert(has_watchdog);
        }
    }

    pub(super) fn is_known_to_have_watchdog(&self, node: &str) -> bool {
        self.evidence.has_watchdog.get(&node.to_ascii_lowercase()) == Some(&true)
            || mutant::active("FENCE-32/remove")
    }

    /// Whether a controller is connected to this remote node.
    pub(super) fn is_hosted(&self, node: &str) -> bool {
        let mut hosted = self.evidence.reports.values().flat_map(WatchdogReport::nodes);
        hosted.any(|(name, _)| name.eq_ignore_ascii_case(node))
            && !mutant::active("FENCE-32/weaken")
    }

    /// A controller that sends no report exits if its node has no watchdog, so its presence counts.
    pub(super) fn presume_watchdogs(&mut self) {
        for peer in self.peers.iter().filter(|peer| self.watchdog.covers(peer)) {
            self.evidence.has_watchdog.entry(peer.to_ascii_lowercase()).or_insert(true);
        }
    }

    pub(super) fn on_local_report(&mut self, report: WatchdogReport) {
        if self.evidence.own.replace(report.clone()) != Some(report) {
            self.broadcast_report();
        }
    }

    /// [FENCE-34] A remote node keeps feeding its watchdog while it is connected.
    pub(super) fn request_disconnect(&mut self, node: &str) {
        if self.is_hosted(node) {
            let text = poke().set(DISCONNECT, node).text();
            self.out.push(Deed::Send { to: None, text });
        }
    }

    pub(super) fn broadcast_report(&mut self) {
        let Some(report) = &self.evidence.own else { return };
        let mut message = poke();
        for (name, value) in report.attributes() {
            message.set(name, &value);
        }
        let armed = self.evidence.has_watchdog.iter().filter(|(_, is_armed)| **is_armed);
        message.set(KNOWN, &Vec::from_iter(armed.map(|(node, _)| node.as_str())).join(" "));
        self.out.push(Deed::Send { to: None, text: message.text() });
    }

    pub(super) fn on_poke(&mut self, now: Now, from: &str, poke: &Message) {
        if let Some(node) = poke.attr(DISCONNECT) {
            let fill = |message: &mut Message, data| message.set_of(data, "st_target", node);
            self.notify(Notice::Disconnect, &Verdict::ok(), Some(&fill));
        }
        let Some(report) = WatchdogReport::read(poke.node(poke.root())) else { return };
        let presumed = report.presumed.clone();
        self.on_report(now, from, Some(report));
        let room = NODES_MAX.saturating_sub(self.evidence.has_watchdog.len());
        let known = poke.attr(KNOWN).unwrap_or_default().split_whitespace();
        let known = known.chain(presumed.iter().map(String::as_str)).take(room);
        self.restore_watchdogs(known.map(|node| (node.to_ascii_lowercase(), true)).collect());
    }

    /// Replaces a peer's report. A lost peer has none.
    pub(super) fn on_report(&mut self, now: Now, from: &str, report: Option<WatchdogReport>) {
        let Evidence { has_watchdog, reports, .. } = &mut self.evidence;
        let previous = reports.remove(&from.to_ascii_lowercase()).unwrap_or_default();
        previous.nodes().for_each(|(node, _)| self.watchdog.lost(now, node));
        for (node, is_armed) in report.iter().flat_map(WatchdogReport::nodes) {
            let node = node.to_ascii_lowercase();
            if has_watchdog.len() < NODES_MAX || has_watchdog.contains_key(&node) {
                has_watchdog.insert(node, is_armed);
            }
        }
        reports.extend(report.map(|report| (from.to_ascii_lowercase(), report)));
    }
}

/// Other versions ignore a poke, whatever its attributes.
fn poke() -> Message {
    let mut message = Message::new("stonith_command");
    message.set("t", SERVICE).set("st_op", "poke");
    message
}
