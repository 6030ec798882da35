//! How long an operation may take: the sum of what all that may be tried may take.
//!
//! Source: `get_op_total_timeout()` of Pacemaker 2.1.9 and what it calls.

use std::sync::Arc;

use pcmk_proto::fencer::{Message, SERVICE, options};

use super::{Helper, Operation};
use crate::engine::device::{WATCHDOG, is_fencing};
use crate::engine::{Deed, Engine};

impl Engine {
    /// Whether the target's own watchdog can do it: with this device, or where no device is
    /// said.
    pub(super) fn by_watchdog(&self, operation: &Operation, device: Option<&str>) -> bool {
        device.is_none_or(|device| device == WATCHDOG)
            && is_fencing(operation.current())
            && operation.target.as_deref().is_some_and(|target| self.watchdog.covers(target))
    }

    fn at_least_watchdog(
        &self,
        operation: &Operation,
        timeout_s: i64,
        device: Option<&str>,
    ) -> i64 {
        if self.by_watchdog(operation, device) {
            timeout_s.max(self.watchdog.timeout_s())
        } else {
            timeout_s
        }
    }

    /// Of one device, with a peer or with none known yet; in seconds.
    pub(super) fn device_timeout_s(
        &self,
        operation: &Operation,
        helper: Option<&Helper>,
        device: Option<&str>,
        with_delay: bool,
    ) -> i64 {
        let usual_s = self.at_least_watchdog(operation, operation.timeout_s, device);
        let offer = helper.zip(device).and_then(|(helper, device)| helper.offers.get(device));
        let Some(offer) = offer else { return usual_s };
        let at = operation.work.phase.at();
        let own_s = offer.timeout_s[at];
        let timeout_s =
            if own_s > 0 { self.at_least_watchdog(operation, own_s, device) } else { usual_s };
        let delay_s = match offer.delay_max_s[at] {
            0 => offer.delay_base_s[at],
            max_s => max_s,
        };
        if with_delay && operation.delay_s >= 0 {
            timeout_s.saturating_add(delay_s)
        } else {
            timeout_s
        }
    }

    /// Of all devices of a peer, one after the other; in seconds.
    pub(super) fn helper_timeout_s(&self, operation: &Operation, helper: &Helper) -> i64 {
        let at = operation.work.phase.at();
        let left =
            helper.offers.iter().filter(|(_, offer)| !offer.used[at] && !offer.disallowed[at]);
        let each =
            left.map(|(id, _)| self.device_timeout_s(operation, Some(helper), Some(id), true));
        match each.fold(0_i64, i64::saturating_add) {
            0 => operation.timeout_s,
            sum_s => sum_s,
        }
    }

    /// Of all that may be tried; in seconds.
    pub(super) fn total_timeout_s(&self, id: &Arc<str>, helper: Option<&Helper>) -> i64 {
        let Some(operation) = self.operations.get(id) else { return 0 };
        let target = operation.target.as_deref().unwrap_or_default();
        let levels = self.topology.of(target, self.settings.matches, &self.nodes.attributes);
        let total_s = match helper {
            _ if operation.has_topology() => {
                let mut devices: Vec<&String> = match levels {
                    Some(levels) => levels.values().flatten().collect(),
                    None => operation.work.devices.iter().collect(),
                };
                if operation.current() == "on" {
                    let more = operation.work.automatic.iter().filter(|id| !devices.contains(id));
                    devices.extend(more.collect::<Vec<_>>());
                }
                let each = devices.into_iter().map(|device| self.level_device_s(operation, device));
                each.fold(0_i64, i64::saturating_add)
            }
            Some(helper) => self.helper_timeout_s(operation, helper),
            None => self.at_least_watchdog(operation, operation.timeout_s, None),
        };
        let total_s = if total_s > 0 { total_s } else { operation.timeout_s };
        total_s.saturating_add(operation.delay_s.max(0)).min(i64::from(i32::MAX))
    }

    fn level_device_s(&self, operation: &Operation, device: &str) -> i64 {
        let has = |helper: &&Helper| helper.can(operation, device, operation.needs());
        match operation.work.helpers.iter().find(has) {
            Some(helper) => self.device_timeout_s(operation, Some(helper), Some(device), true),
            None if self.by_watchdog(operation, Some(device)) => self.watchdog.timeout_s(),
            None => 0,
        }
    }

    /// Tells the client how long to wait, and those whose operations wait for this one.
    pub(super) fn report_timeout(&mut self, id: &Arc<str>, total_s: i64) {
        let Some(operation) = self.operations.get(id) else { return };
        let duplicates = operation.duplicates.clone();
        let asker = &operation.asker;
        let waits = asker.options & options::SYNC != 0;
        if let (Some(node), Some(call), false) = (&asker.client_node, &asker.call, waits) {
            let (node, call, client) = (node.clone(), call.clone(), asker.client.clone());
            if self.is_own(&node) {
                self.update_timeout(&client, &call, total_s);
            } else {
                let mut update = Message::new("stonith_command");
                update.set("t", SERVICE).set("st_op", "st_timeout_update");
                update.set("st_callid", &call).set("st_callopt", "0").set("st_remote_op", id);
                update.set("st_clientid", &client).set_number("st_timeout", total_s);
                self.out.push(Deed::Send { to: Some(node), text: update.text() });
            }
        }
        for duplicate in duplicates {
            self.report_timeout(&duplicate, total_s);
        }
    }

    /// Tells a client of this node how long to wait.
    pub(in crate::engine) fn update_timeout(&mut self, client: &str, call: &str, total_s: i64) {
        if total_s == 0 {
            return;
        }
        let mut update = Message::new("st-async-timeout-value");
        update.set("t", "st-async-timeout-value").set("st_callid", call);
        update.set_number("st_timeout", total_s);
        let (client, text) = (client.to_owned(), update.text());
        self.out.push(Deed::Answer { client, sync: false, text });
    }
}
