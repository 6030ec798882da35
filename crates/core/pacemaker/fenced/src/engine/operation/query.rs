//! Collects the peers' replies to an operation's query, and starts the execution when enough of
//! them have arrived (FENCE-20).

use std::sync::Arc;

use agents::fence::DeviceSupport;
use ha_xml::NodeRef;
use pcmk_proto::fencer::{ActionResult, Message, parse_int};
use pcmk_types::ExecStatus;
use pcmk_types::boolean::is_true;
use sansio::Now;
use sansio::edge::Level;

use super::{CapablePeer, DeviceOffer, Operation, Phase, Progress, State};
use crate::engine::device::is_fencing;
use crate::engine::{Engine, Timer, pluralize};

/// Peers before Pacemaker 2.1.5 send no support flags. Their devices are assumed to support `on`.
const LEGACY_SUPPORT: DeviceSupport = DeviceSupport::ON;
/// The limit of devices that are read from one query reply. Further devices are ignored.
const MAX_DEVICES: usize = 10_000;

impl CapablePeer {
    /// Parses the device list of a query reply for the action `requested`, and adds the devices
    /// that are required for unfencing to `required_devices`.
    fn from_reply(
        name: &str,
        list: NodeRef<'_>,
        requested: &str,
        required_devices: &mut Vec<String>,
    ) -> Self {
        let mut peer = Self { name: name.to_owned(), ..Self::default() };
        for node in list.elements().take(MAX_DEVICES) {
            let Some(id) = node.attr("id") else { continue };
            let mut offer = DeviceOffer {
                verified: node.attr("st_monitor_verified").and_then(parse_int).unwrap_or(0) != 0,
                support: node
                    .attr("st_device_support_flags")
                    .and_then(parse_int)
                    .map_or(LEGACY_SUPPORT, |bits| {
                        DeviceSupport::from_bits_retain(bits.cast_unsigned())
                    }),
                ..DeviceOffer::default()
            };
            offer.read_action(node, Phase::Requested, requested, id, required_devices);
            for child in node.elements() {
                match child.attr("id") {
                    Some("off") => {
                        offer.read_action(child, Phase::Off, "off", id, required_devices);
                    }
                    Some("on") => offer.read_action(child, Phase::On, "on", id, required_devices),
                    _ => {}
                }
            }
            peer.offers.insert(id.to_owned(), offer);
        }
        peer
    }

    /// Whether the peer can execute a device in the current phase, and has not been asked to yet.
    pub(super) fn can_execute(
        &self,
        operation: &Operation,
        device: &str,
        required_support: DeviceSupport,
    ) -> bool {
        let offer =
            self.offers.get(device).filter(|offer| offer.support.contains(required_support));
        offer.is_some_and(|offer| offer.is_available(operation.progress.phase))
    }

    /// The number of devices that the peer can still execute in the current phase.
    pub(super) fn usable_devices(&self, operation: &Operation, must_be_verified: bool) -> usize {
        let is_usable = |offer: &&DeviceOffer| {
            offer.is_available(operation.progress.phase)
                && (offer.verified || !must_be_verified)
                && offer.support.contains(operation.required_support())
        };
        self.offers.values().filter(is_usable).count()
    }
}

impl DeviceOffer {
    /// Whether the peer may execute the device in a phase, and has not been asked to yet.
    pub(super) fn is_available(&self, phase: Phase) -> bool {
        !self.executed[phase.index()] && !self.disallowed[phase.index()]
    }

    /// Reads the settings of one action from the element that describes it.
    fn read_action(
        &mut self,
        node: NodeRef<'_>,
        phase: Phase,
        action: &str,
        id: &str,
        required_devices: &mut Vec<String>,
    ) {
        let number =
            |name: &str| node.attr(name).and_then(parse_int).map_or(0, |n| i64::from(n.max(0)));
        let phase_index = phase.index();
        self.timeout_s[phase_index] = number("st_action_timeout");
        self.delay_max_s[phase_index] = number("st_delay_max");
        self.delay_base_s[phase_index] = number("st_delay_base");
        self.disallowed[phase_index] = is_true(node.attr("st_action_disallowed"));
        let required = action == "on" && number("st_required") > 0;
        if required && !required_devices.iter().any(|known| known == id) {
            required_devices.push(id.to_owned());
        }
    }
}

impl Engine {
    /// Records the devices that a peer offers for an operation.
    pub(in crate::engine) fn on_query_reply(&mut self, now: Now, from: &str, message: &Message) {
        let Some(id) =
            message.find_with_attr("st_remote_op").and_then(|node| node.attr("st_remote_op"))
        else {
            return self.log(Level::Error, format!("Query reply from {from} has no operation ID"));
        };
        let Some(list) = message.find_with_attr("st-available-devices") else {
            return self.log(Level::Error, format!("Query reply from {from} has no device list"));
        };
        let Some(operation) =
            self.operations.get_mut(id).filter(|operation| operation.is_coordinated_here)
        else {
            let text = format!("Query reply from {from} for unknown or expired operation {id}");
            return self.log(Level::Debug, text);
        };
        if !operation.state.is_active() {
            return;
        }
        let id = Arc::clone(&operation.id);
        if !operation.progress.replied.insert(from.to_owned()) {
            // Accepting a second reply would mark devices that were already executed as available
            // again.
            return self
                .log(Level::Debug, format!("Ignoring duplicate query reply from {from} for {id}"));
        }
        let action = operation.action.clone();
        let peer =
            CapablePeer::from_reply(from, list, &action, &mut operation.progress.required_devices);
        let count = peer.offers.len();
        if count > 0 {
            let capable_peers = &mut operation.progress.capable_peers;
            debug_assert!(capable_peers.is_sorted_by(|a, b| a.offers.len() >= b.offers.len()));
            let at = capable_peers.partition_point(|other| other.offers.len() >= count);
            capable_peers.insert(at, peer);
        }
        let (replies, expected) =
            (operation.progress.replied.len(), operation.progress.expected_replies.len());
        let text = format!(
            "Query result {replies} of {expected} from {from} for {}/{} ({}) {id}",
            operation.target_name(),
            operation.current_action(),
            pluralize(count, "device")
        );
        self.log(Level::Info, text);
        self.execute_if_ready(now, &id, Some(from));
    }

    /// Starts the execution if further replies cannot provide a better delegate. `from` is the peer
    /// that has just replied.
    fn execute_if_ready(&mut self, now: Now, id: &Arc<str>, from: Option<&str>) {
        let Some(operation) = self.operations.get(id) else { return };
        if operation.state != State::Querying {
            return;
        }
        let all_replied = self.have_all_replied(operation);
        if !operation.is_unfencing() && !self.earlier_failures(operation).is_empty() {
            // [FENCE-36] The first peer to reply may be the one that has failed. The target's own
            // fencer may hang, so its reply is not required.
            if self.missing_replies(operation).all(|peer| operation.has_target(peer)) {
                self.request_next_action(now, id, None);
            }
            return;
        }
        if operation.has_topology() {
            if all_replied || self.is_topology_covered(operation) {
                self.request_next_action(now, id, None);
            }
            return;
        }
        if operation.is_unfencing() {
            // [FENCE-2] Any peer may report a required device, so all replies are needed.
            if all_replied {
                self.use_required_devices_as_level(id);
                self.request_next_action(now, id, None);
            }
            return;
        }
        let find_peer =
            |name: &str| operation.progress.capable_peers.iter().find(|peer| peer.name == name);
        let verified_peer = from.and_then(find_peer).filter(|peer| {
            !peer.name.eq_ignore_ascii_case(operation.target_name())
                && peer.usable_devices(operation, true) > 0
        });
        if let Some(name) = verified_peer.map(|peer| peer.name.clone()) {
            self.request_next_action(now, id, Some(&name));
        } else if all_replied {
            self.request_next_action(now, id, None);
        }
    }

    /// [FENCE-2] Makes the required devices of an unfencing without a topology into a single level,
    /// so that all of them must succeed.
    fn use_required_devices_as_level(&mut self, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        if !operation.progress.required_devices.is_empty() {
            operation.requester.options |= pcmk_proto::fencer::options::TOPOLOGY;
            operation.progress.devices = std::mem::take(&mut operation.progress.required_devices);
        }
    }

    /// Whether each device in the target's topology is offered by some peer. The target itself
    /// counts only for unfencing.
    fn is_topology_covered(&self, operation: &Operation) -> bool {
        let target = operation.target_name();
        let levels = self.levels_for(target);
        let Some(levels) = levels else { return false };
        let is_fencing_action = is_fencing(operation.current_action());
        let offers = |peer: &CapablePeer, device: &str| {
            !(is_fencing_action && peer.name.eq_ignore_ascii_case(target))
                && peer.can_execute(operation, device, DeviceSupport::empty())
        };
        let capable_peers = &operation.progress.capable_peers;
        levels
            .values()
            .flatten()
            .all(|device| capable_peers.iter().any(|peer| offers(peer, device)))
    }

    /// Rechecks the pending queries after a membership change, because the last peer whose reply
    /// was missing may have left.
    pub(in crate::engine) fn on_peers_changed(&mut self, now: Now) {
        let is_querying = |operation: &Operation| {
            operation.is_coordinated_here && operation.state == State::Querying
        };
        for id in self.operation_ids(is_querying) {
            self.execute_if_ready(now, &id, None);
        }
    }

    /// Continues with the replies that have arrived, or fails if there is no way to fence the
    /// target.
    pub(in crate::engine) fn on_query_timeout(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get(id) else { return };
        if operation.state != State::Querying {
            return;
        }
        if operation.progress.capable_peers.is_empty()
            && !self.can_use_watchdog(operation, operation.progress.current_device())
        {
            let reason = "No capable peers replied to device query within timeout";
            let result = ActionResult::failed(ExecStatus::Timeout, reason);
            return self.fail(now, id, result);
        }
        if operation.is_unfencing() && !operation.has_topology() {
            self.use_required_devices_as_level(id);
        }
        self.request_next_action(now, id, None);
    }

    /// Whether further replies to the operation's query may arrive.
    pub(super) fn awaits_query_replies(&self, operation: &Operation) -> bool {
        let is_open = self.timers.is_armed(&Timer::Query(Arc::clone(&operation.id)));
        is_open && !self.have_all_replied(operation)
    }

    /// Whether every queried peer that is still active has replied.
    fn have_all_replied(&self, operation: &Operation) -> bool {
        self.missing_replies(operation).next().is_none()
    }

    fn missing_replies<'a>(&'a self, operation: &'a Operation) -> impl Iterator<Item = &'a String> {
        let Progress { expected_replies, replied, .. } = &operation.progress;
        expected_replies.intersection(self.nodes.peers()).filter(|peer| {
            !replied.contains(*peer) && !replied.iter().any(|name| name.eq_ignore_ascii_case(peer))
        })
    }
}
