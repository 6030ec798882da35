//! Calculates the timeouts of devices, delegates and whole operations, and reports the total to the
//! client (FENCE-22).
//!
//! Source: `get_op_total_timeout()` of Pacemaker 2.1.9 and what it calls.

use std::sync::Arc;

use pcmk_proto::fencer::{Message, SERVICE, options};

use super::{CapablePeer, Operation};
use crate::engine::device::{WATCHDOG, is_fencing};
use crate::engine::{Engine, EngineOutput};

impl Engine {
    /// Whether the target's watchdog can perform the current action. `device` must be the watchdog
    /// device or unspecified.
    pub(super) fn can_use_watchdog(&self, operation: &Operation, device: Option<&str>) -> bool {
        device.is_none_or(|device| device == WATCHDOG)
            && is_fencing(operation.current_action())
            && operation.target.as_deref().is_some_and(|target| self.watchdog.covers(target))
    }

    /// Raises a timeout to `stonith-watchdog-timeout` if the action may use the watchdog.
    fn at_least_watchdog(
        &self,
        operation: &Operation,
        timeout_s: i64,
        device: Option<&str>,
    ) -> i64 {
        if self.can_use_watchdog(operation, device) {
            timeout_s.max(self.watchdog.timeout_s())
        } else {
            timeout_s
        }
    }

    /// The timeout of one device, as `peer` has reported it or else as the request specifies it.
    pub(super) fn device_timeout_s(
        &self,
        operation: &Operation,
        peer: Option<&CapablePeer>,
        device: Option<&str>,
        with_delay: bool,
    ) -> i64 {
        let default_s = self.at_least_watchdog(operation, operation.timeout_s, device);
        let offer = peer.zip(device).and_then(|(peer, device)| peer.offers.get(device));
        let Some(offer) = offer else { return default_s };
        let phase_index = operation.progress.phase.index();
        let configured_s = offer.timeout_s[phase_index];
        let timeout_s = if configured_s > 0 {
            self.at_least_watchdog(operation, configured_s, device)
        } else {
            default_s
        };
        let delay_s = match offer.delay_max_s[phase_index] {
            0 => offer.delay_base_s[phase_index],
            max_s => max_s,
        };
        if with_delay && operation.delay_s >= 0 {
            timeout_s.saturating_add(delay_s)
        } else {
            timeout_s
        }
    }

    /// The time that a peer needs to try all its remaining devices in turn.
    pub(super) fn peer_timeout_s(&self, operation: &Operation, peer: &CapablePeer) -> i64 {
        let phase = operation.progress.phase;
        let remaining = peer.offers.iter().filter(|(_, offer)| offer.is_available(phase));
        let timeouts =
            remaining.map(|(id, _)| self.device_timeout_s(operation, Some(peer), Some(id), true));
        match timeouts.fold(0_i64, i64::saturating_add) {
            0 => operation.timeout_s,
            sum_s => sum_s,
        }
    }

    /// The time for everything that the operation may try, including the requested delay. `peer` is
    /// the delegate, which matters only without a topology.
    pub(super) fn calculate_total_timeout_s(
        &self,
        id: &Arc<str>,
        peer: Option<&CapablePeer>,
    ) -> i64 {
        let Some(operation) = self.operations.get(id) else { return 0 };
        let target = operation.target.as_deref().unwrap_or_default();
        let levels = self.levels_for(target);
        let total_s = match peer {
            _ if operation.has_topology() => {
                let mut devices: Vec<&String> = match levels {
                    Some(levels) => levels.values().flatten().collect(),
                    None => operation.progress.devices.iter().collect(),
                };
                if operation.current_action() == "on" {
                    let required = operation
                        .progress
                        .required_devices
                        .iter()
                        .filter(|id| !devices.contains(id));
                    devices.extend(required.collect::<Vec<_>>());
                }
                let timeouts = devices
                    .into_iter()
                    .map(|device| self.topology_device_timeout_s(operation, device));
                timeouts.fold(0_i64, i64::saturating_add)
            }
            Some(peer) => self.peer_timeout_s(operation, peer),
            None => self.at_least_watchdog(operation, operation.timeout_s, None),
        };
        let total_s = if total_s > 0 { total_s } else { operation.timeout_s };
        total_s.saturating_add(operation.delay_s.max(0)).min(i64::from(i32::MAX))
    }

    /// The timeout of a device in a topology, or 0 if no peer can execute it.
    fn topology_device_timeout_s(&self, operation: &Operation, device: &str) -> i64 {
        let can_execute =
            |peer: &&CapablePeer| peer.can_execute(operation, device, operation.required_support());
        match operation.progress.capable_peers.iter().find(can_execute) {
            Some(peer) => self.device_timeout_s(operation, Some(peer), Some(device), true),
            None if self.can_use_watchdog(operation, Some(device)) => self.watchdog.timeout_s(),
            None => 0,
        }
    }

    /// Sends the total timeout to the operation's client and to the clients of its duplicates, so
    /// that they wait long enough. Synchronous clients do not receive it.
    pub(super) fn report_timeout(&mut self, id: &Arc<str>, total_s: i64) {
        let Some(operation) = self.operations.get(id) else { return };
        let duplicates = operation.duplicates.clone();
        let requester = &operation.requester;
        let is_sync = requester.options & options::SYNC != 0;
        if let (Some(node), Some(call), false) =
            (&requester.client_node, &requester.call_id, is_sync)
        {
            let (node, call, client) = (node.clone(), call.clone(), requester.client_id.clone());
            if self.is_local(&node) {
                self.update_timeout(&client, &call, total_s);
            } else {
                let mut update = Message::new("stonith_command");
                update.set("t", SERVICE).set("st_op", "st_timeout_update");
                update.set("st_callid", &call).set("st_callopt", "0").set("st_remote_op", id);
                update.set("st_clientid", &client).set_number("st_timeout", total_s);
                self.out.push(EngineOutput::Send { to: Some(node), text: update.to_xml() });
            }
        }
        for duplicate in duplicates {
            self.report_timeout(&duplicate, total_s);
        }
    }

    /// Sends a local client the new timeout of one of its calls.
    pub(in crate::engine) fn update_timeout(&mut self, client: &str, call: &str, total_s: i64) {
        if total_s == 0 {
            return;
        }
        let mut update = Message::new("st-async-timeout-value");
        update.set("t", "st-async-timeout-value").set("st_callid", call);
        update.set_number("st_timeout", total_s);
        let (client, text) = (client.to_owned(), update.to_xml());
        self.out.push(EngineOutput::Reply { client, sync: false, text });
    }
}
