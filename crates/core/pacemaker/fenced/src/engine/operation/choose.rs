//! Who does it: the best of those who can, device by device.

use std::sync::Arc;

use agents::fence::can;
use pcmk_proto::fencer::{Message, SERVICE, Verdict};
use sansio::Now;
use sansio::edge::Level;

use super::{Operation, Phase, State};
use crate::engine::device::WATCHDOG;
use crate::engine::{Deed, Engine, Wake, span, stretched};

/// Whom a choice is among.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Among {
    /// Others than the target that have used the device before.
    Verified,
    /// Others than the target.
    Others,
    /// The target itself.
    Target,
}

impl Operation {
    /// The place of the best helper, if there is one.
    fn best(&self, among: Among) -> Option<usize> {
        let device = self.work.next();
        let fits = |helper: &super::Helper| {
            let is_target = helper.name.eq_ignore_ascii_case(self.target());
            if is_target != (among == Among::Target) {
                return false;
            }
            let verified = among == Among::Verified;
            if self.has_topology() {
                let Some(device) = device else { return false };
                let known = || helper.offers.get(device).is_some_and(|offer| offer.verified);
                return helper.can(self, device, self.needs()) && (!verified || known());
            }
            !helper.asked && helper.count(self, verified) > 0
        };
        self.work.helpers.iter().position(fits)
    }
}

impl Engine {
    /// The best of those who can, going on to the next level where nobody can; nothing
    /// while better ones may still answer, or when there is nobody.
    fn choose(&mut self, id: &Arc<str>) -> Option<usize> {
        loop {
            let operation = self.operations.get(id)?;
            if let Some(best) = operation.best(Among::Verified) {
                return Some(best);
            }
            if self.is_asking(operation) {
                return None;
            }
            // A node that has just been switched off cannot switch itself on.
            let itself =
                || (operation.work.phase != Phase::On).then(|| operation.best(Among::Target));
            if let Some(best) = operation.best(Among::Others).or_else(|| itself().flatten()) {
                return Some(best);
            }
            let by_watchdog = self.by_watchdog(operation, operation.work.next());
            let more =
                operation.work.phase != Phase::On && operation.has_topology() && !by_watchdog;
            if !more || !self.next_level(id) {
                return None;
            }
        }
    }

    /// Has a peer do what is next: the one given where there is no topology, else the best.
    pub(super) fn ask_peer(&mut self, now: Now, id: &Arc<str>, helper: Option<&str>) {
        if self.stays_off(id) {
            return self.device_done(now, id);
        }
        let Some(operation) = self.operations.get(id).filter(|operation| operation.ours) else {
            return;
        };
        let place =
            |name: &str| operation.work.helpers.iter().position(|helper| helper.name == name);
        let given = helper.filter(|_| !operation.has_topology()).and_then(place);
        let Some(chosen) = given.or_else(|| self.choose(id)) else {
            return self.nobody_can(now, id);
        };
        self.limit_all(now, id, Some(chosen));
        let Some(operation) = self.operations.get_mut(id) else { return };
        let device = operation.work.next().map(str::to_owned);
        let phase = operation.work.phase.at();
        let Some(helper) = operation.work.helpers.get_mut(chosen) else { return };
        if let Some(offer) = device.as_ref().and_then(|device| helper.offers.get_mut(device)) {
            offer.used[phase] = true;
        }
        helper.asked = true;
        operation.work.device.clone_from(&device);
        operation.state = State::Executing;
        let Some(operation) = self.operations.get(id) else { return };
        let Some(helper) = operation.work.helpers.get(chosen) else { return };
        let device = device.as_deref();
        let (timeout_s, patience_s) = match device {
            Some(_) => (
                self.device_timeout_s(operation, Some(helper), device, false),
                self.device_timeout_s(operation, Some(helper), device, true),
            ),
            None => (operation.timeout_s, self.helper_timeout_s(operation, helper)),
        };
        let patience_s = stretched(patience_s) + stretched(operation.delay_s.max(0));
        let to = helper.name.clone();
        // The target's own watchdog gives no answer: that it is gone is one.
        let only = || helper.offers.keys().all(|device| device == WATCHDOG);
        let ends_itself = to.eq_ignore_ascii_case(operation.target())
            && device.map_or_else(only, |device| device == WATCHDOG)
            && self.by_watchdog(operation, device);
        let order = order(operation, device, timeout_s);
        let using = device.map(|device| format!(" using {device}")).unwrap_or_default();
        let text = format!(
            "Requesting that {to} perform '{}' action targeting {}{using} | for client {} ({patience_s}s)",
            operation.current(),
            operation.target(),
            operation.asker.label()
        );
        self.log(Level::Notice, text);
        if let Some(operation) = self.operations.get_mut(id) {
            operation.work.by = Some(to.clone()).filter(|_| !ends_itself);
            operation.work.last = Some(to.clone());
        }
        if ends_itself {
            self.wait_for_watchdog(now, id);
        } else {
            self.alarms.arm(Wake::Peer(Arc::clone(id)), now.mono + span(patience_s));
        }
        self.out.push(Deed::Send { to: Some(to), text: order });
    }

    /// Sets a limit to all that may be tried, once.
    fn limit_all(&mut self, now: Now, id: &Arc<str>, chosen: Option<usize>) {
        let wake = Wake::Total(Arc::clone(id));
        if self.alarms.is_armed(&wake) {
            return;
        }
        let helpers = self.operations.get(id).map(|operation| &operation.work.helpers);
        let helper = helpers.zip(chosen).and_then(|(helpers, at)| helpers.get(at)).cloned();
        let total_s = stretched(self.total_timeout_s(id, helper.as_ref()));
        let Some(operation) = self.operations.get_mut(id) else { return };
        operation.total_s = total_s;
        let (target, by) = (operation.target().to_owned(), operation.asker.label().to_owned());
        let text = format!(
            "Total timeout set to {total_s}s for peer's fencing targeting {target} for {by}"
        );
        self.log(Level::Info, text);
        self.alarms.arm(wake, now.mono + span(total_s));
        self.report_timeout(id, total_s);
    }

    /// Whether a node that was switched off is not switched on again by the next device:
    /// it is configured so, or the agent cannot.
    fn stays_off(&mut self, id: &Arc<str>) -> bool {
        let Some(operation) = self.operations.get(id) else { return false };
        let Some(device) = operation.work.next().filter(|_| operation.work.phase == Phase::On)
        else {
            return false;
        };
        let own = self.devices.get(device).and_then(|device| device.param("pcmk_reboot_action"));
        let offers = operation.work.helpers.iter().filter_map(|helper| helper.offers.get(device));
        let why = if own == Some("off") {
            "the device is configured to stay off (pcmk_reboot_action='off')"
        } else if offers.into_iter().any(|offer| offer.can & can::ON != 0) {
            return false;
        } else {
            "the agent doesn't support 'on'"
        };
        let text =
            format!("Not turning {} back on using {device} because {why}", operation.target());
        self.log(Level::Info, text);
        true
    }

    /// There is nobody (left) to do what is next.
    fn nobody_can(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get(id) else { return };
        let (target, action) = (operation.target().to_owned(), operation.current().to_owned());
        if operation.work.phase == Phase::On {
            let text = format!(
                "Ignoring {} 'on' failure (no capable peers) targeting {target} after successful 'off'",
                operation.work.next().unwrap_or_default()
            );
            self.log(Level::Warning, text);
            return self.device_done(now, id);
        }
        if self.is_asking(operation) {
            if let Some(operation) = self.operations.get_mut(id) {
                operation.state = State::Querying;
            }
            let text =
                format!("Waiting for additional peers capable of fencing ({action}) {target}");
            return self.log(Level::Info, text);
        }
        if self.by_watchdog(operation, operation.work.next()) {
            let text = format!("Couldn't contact watchdog-fencing target-node ({target})");
            self.log(Level::Info, text);
            self.limit_all(now, id, None);
            return self.wait_for_watchdog(now, id);
        }
        // Where somebody has tried, what came of it says more than that nobody is left.
        let tried = operation.state == State::Executing && !operation.has_topology();
        let verdict = if !self.alarms.is_armed(&Wake::Query(Arc::clone(id))) {
            // The attempts took longer than the request's timeout. Pacemaker reports that as a
            // timeout, and scripts test for its exit status.
            let reason = "All nodes failed, or are unable, to fence target";
            Verdict::failed(pcmk_types::ExecStatus::Timeout, reason)
        } else if tried {
            operation.verdict.clone()
        } else {
            Verdict::no_device()
        };
        let text = format!("Couldn't find anyone to fence ({action}) {target}");
        self.log(Level::Notice, text);
        self.fail(now, id, verdict);
    }
}

/// What a peer is told to do.
fn order(operation: &Operation, device: Option<&str>, timeout_s: i64) -> String {
    let mut order = Message::new("stonith_command");
    order.set("t", SERVICE).set("st_op", "st_fence");
    order.set("st_callid", operation.asker.call.as_deref().unwrap_or("0"));
    order.set_number("st_callopt", operation.asker.options).set("st_remote_op", &operation.id);
    order.set_some("st_target", operation.target.as_deref());
    order.set("st_device_action", operation.current()).set("st_origin", &operation.origin);
    order.set("st_clientid", &operation.asker.client);
    order.set_some("st_clientname", operation.asker.client_name.as_deref());
    order.set_number("st_timeout", timeout_s).set_number("st_delay", operation.delay_s);
    order.set_some("st_device_id", device);
    order.text()
}
