//! Who can: what peers answer.

use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_proto::fencer::{Message, Verdict, integer};
use pcmk_types::boolean::is_true;
use sansio::Now;
use sansio::edge::Level;

use super::{Helper, Offer, Operation, Phase, State, Work};
use crate::engine::device::is_fencing;
use crate::engine::{Engine, Wake, counted};

/// What a peer before 2.1.5 does not say: it is taken for able to switch on.
const CAN_OF_OLD: u32 = agents::fence::can::ON;
/// Devices that a peer's answer is read for.
const DEVICES_MAX: usize = 10_000;

impl Helper {
    fn read(name: &str, list: NodeRef<'_>, requested: &str, automatic: &mut Vec<String>) -> Self {
        let mut helper = Self { name: name.to_owned(), ..Self::default() };
        for node in list.elements().take(DEVICES_MAX) {
            let Some(id) = node.attr("id") else { continue };
            let mut offer = Offer {
                verified: node.attr("st_monitor_verified").and_then(integer).unwrap_or(0) != 0,
                can: node
                    .attr("st_device_support_flags")
                    .and_then(integer)
                    .map_or(CAN_OF_OLD, i32::cast_unsigned),
                ..Offer::default()
            };
            offer.read(node, Phase::Requested, requested, id, automatic);
            for child in node.elements() {
                match child.attr("id") {
                    Some("off") => offer.read(child, Phase::Off, "off", id, automatic),
                    Some("on") => offer.read(child, Phase::On, "on", id, automatic),
                    _ => {}
                }
            }
            helper.offers.insert(id.to_owned(), offer);
        }
        helper
    }

    /// Whether a device of it can still do what is wanted now.
    pub(super) fn can(&self, operation: &Operation, device: &str, needs: u32) -> bool {
        let at = operation.work.phase.at();
        let offer = self.offers.get(device).filter(|offer| offer.can & needs == needs);
        offer.is_some_and(|offer| !offer.used[at] && !offer.disallowed[at])
    }

    /// How many of its devices have not been used.
    pub(super) fn count(&self, operation: &Operation, verified: bool) -> usize {
        let (at, needs) = (operation.work.phase.at(), operation.needs());
        let counts = |offer: &&Offer| {
            !offer.used[at]
                && !offer.disallowed[at]
                && (offer.verified || !verified)
                && offer.can & needs == needs
        };
        self.offers.values().filter(counts).count()
    }
}

impl Offer {
    fn read(
        &mut self,
        node: NodeRef<'_>,
        phase: Phase,
        action: &str,
        id: &str,
        automatic: &mut Vec<String>,
    ) {
        let number =
            |name: &str| node.attr(name).and_then(integer).map_or(0, |n| i64::from(n.max(0)));
        let at = phase.at();
        self.timeout_s[at] = number("st_action_timeout");
        self.delay_max_s[at] = number("st_delay_max");
        self.delay_base_s[at] = number("st_delay_base");
        self.disallowed[at] = is_true(node.attr("st_action_disallowed"));
        let required = action == "on" && number("st_required") > 0;
        if required && !automatic.iter().any(|known| known == id) {
            automatic.push(id.to_owned());
        }
    }
}

impl Engine {
    /// A peer says which devices it has for an operation.
    pub(in crate::engine) fn query_answered(&mut self, now: Now, from: &str, message: &Message) {
        let Some(id) = message.with("st_remote_op").and_then(|node| node.attr("st_remote_op"))
        else {
            return self.log(Level::Error, format!("Query reply from {from} has no operation ID"));
        };
        let Some(list) = message.with("st-available-devices") else {
            return self.log(Level::Error, format!("Query reply from {from} has no device list"));
        };
        let Some(operation) = self.operations.get_mut(id).filter(|operation| operation.ours) else {
            let text = format!("Query reply from {from} for unknown or expired operation {id}");
            return self.log(Level::Debug, text);
        };
        if operation.state.is_over() || operation.state == State::Duplicate {
            return;
        }
        let id = Arc::clone(&operation.id);
        if !operation.work.answered.insert(from.to_owned()) {
            // What it says now may be about devices that others have used meanwhile.
            return self
                .log(Level::Debug, format!("Ignoring duplicate query reply from {from} for {id}"));
        }
        let action = operation.action.clone();
        let helper = Helper::read(from, list, &action, &mut operation.work.automatic);
        let count = helper.offers.len();
        if count > 0 {
            let helpers = &mut operation.work.helpers;
            let at = helpers.partition_point(|other| other.offers.len() >= count);
            helpers.insert(at, helper);
        }
        let (replies, expected) = (operation.work.answered.len(), operation.work.expected.len());
        let text = format!(
            "Query result {replies} of {expected} from {from} for {}/{} ({}) {id}",
            operation.target(),
            operation.current(),
            counted(count, "device")
        );
        self.log(Level::Info, text);
        self.go_on_if_ready(now, &id, Some(from));
    }

    /// Begins as soon as nothing better can come.
    fn go_on_if_ready(&mut self, now: Now, id: &Arc<str>, from: Option<&str>) {
        let Some(operation) = self.operations.get(id) else { return };
        if operation.state != State::Querying {
            return;
        }
        let all = self.have_all_answered(operation);
        if operation.has_topology() {
            if all || self.has_all_of_topology(operation) {
                self.ask_peer(now, id, None);
            }
            return;
        }
        if operation.action == "on" {
            // All devices that unfence must do it: all must be known.
            if all {
                self.take_automatic(id);
                self.ask_peer(now, id, None);
            }
            return;
        }
        let of = |name: &str| operation.work.helpers.iter().find(|helper| helper.name == name);
        let good = from.and_then(of).filter(|helper| {
            !helper.name.eq_ignore_ascii_case(operation.target())
                && helper.count(operation, true) > 0
        });
        if let Some(name) = good.map(|helper| helper.name.clone()) {
            self.ask_peer(now, id, Some(&name));
        } else if all {
            self.ask_peer(now, id, None);
        }
    }

    /// Without a topology the devices that every node needs are one.
    fn take_automatic(&mut self, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        if !operation.work.automatic.is_empty() {
            operation.asker.options |= pcmk_proto::fencer::options::TOPOLOGY;
            operation.work.devices = std::mem::take(&mut operation.work.automatic);
        }
    }

    /// Whether somebody else than the target has each device of the topology.
    fn has_all_of_topology(&self, operation: &Operation) -> bool {
        let target = operation.target();
        let levels = self.topology.of(target, self.settings.matches, &self.nodes.attributes);
        let Some(levels) = levels else { return false };
        let fences = is_fencing(operation.current());
        let has = |helper: &Helper, device: &str| {
            !(fences && helper.name.eq_ignore_ascii_case(target))
                && helper.can(operation, device, 0)
        };
        let helpers = &operation.work.helpers;
        levels.values().flatten().all(|device| helpers.iter().any(|helper| has(helper, device)))
    }

    /// Fencers have come or gone: perhaps nobody is left who could still answer.
    pub(in crate::engine) fn peers_changed(&mut self, now: Now) {
        let asks = |operation: &&Operation| operation.ours && operation.state == State::Querying;
        let asking: Vec<Arc<str>> =
            self.operations.values().filter(asks).map(|o| Arc::clone(&o.id)).collect();
        for id in asking {
            self.go_on_if_ready(now, &id, None);
        }
    }

    /// Not all have answered in time.
    pub(in crate::engine) fn query_timed_out(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get(id) else { return };
        if operation.state != State::Querying {
            return;
        }
        if operation.work.helpers.is_empty() && !self.by_watchdog(operation, operation.work.next())
        {
            let reason = "No capable peers replied to device query within timeout";
            let verdict = Verdict::failed(pcmk_types::ExecStatus::Timeout, reason);
            return self.fail(now, id, verdict);
        }
        if operation.action == "on" && !operation.has_topology() {
            self.take_automatic(id);
        }
        self.ask_peer(now, id, None);
    }

    /// Whether peers may still answer.
    pub(super) fn is_asking(&self, operation: &Operation) -> bool {
        let open = self.alarms.is_armed(&Wake::Query(Arc::clone(&operation.id)));
        open && !self.have_all_answered(operation)
    }

    /// Whether everybody has answered who was asked and is still there.
    fn have_all_answered(&self, operation: &Operation) -> bool {
        let Work { expected, answered, .. } = &operation.work;
        expected.intersection(&self.peers).all(|peer| {
            answered.contains(peer) || answered.iter().any(|name| name.eq_ignore_ascii_case(peer))
        })
    }
}
