//! How operations end, and who is told.

use std::sync::Arc;

use pcmk_proto::fencer::{AGE, Message, Verdict};
use pcmk_types::codes::ExitCode;
use sansio::edge::Level;
use sansio::{Now, mutant};

use super::{Operation, Phase, State};
use crate::engine::answers::{Asker, Notice};
use crate::engine::device::Device;
use crate::engine::spawn::is_for_target;
use crate::engine::{Deed, Engine, Wake, seconds, targeting};

impl Operation {
    /// Whether a result of an action can be this peer's: it has been asked for it. That it has
    /// failed matters as long as nobody else has been asked since.
    fn may_tell(&self, from: &str, ok: bool) -> bool {
        let is_it = |name: &str| name.eq_ignore_ascii_case(from);
        let asked = self.work.helpers.iter().any(|helper| helper.asked && is_it(&helper.name));
        asked && (ok || self.work.last.as_deref().is_some_and(is_it))
    }
}

/// [FENCE-9] Whether a peer may report an operation's final result: the owner may, and so may the
/// peer to which this node forwarded the request. If the owner is also the target, any other peer
/// may, because only the owner knows which one it asked. The target cannot report that it was
/// fenced.
fn may_end(from: &str, known: Option<&Operation>, verdict: &Verdict, message: &Message) -> bool {
    let attr = |name: &str| message.with(name).and_then(|node| node.attr(name));
    let is_it = |name: Option<&str>| name.is_some_and(|name| name.eq_ignore_ascii_case(from));
    if mutant::active("FENCE-9/remove") {
        return true;
    }
    let (origin, target, action) = match known {
        Some(operation) if is_it(operation.handed_to.as_deref()) => return true,
        Some(operation) => {
            (Some(&*operation.origin), operation.target.as_deref(), Some(&*operation.action))
        }
        None => (attr("st_origin"), attr("st_target"), attr("st_device_action")),
    };
    if mutant::active("FENCE-9/weaken") && attr("st_origin").is_some() {
        // What the message says of its sender is believed.
        return true;
    }
    if is_it(target) && verdict.is_ok() && action.is_none_or(|action| action != "on") {
        return false;
    }
    let has_fenced_itself =
        || origin.zip(target).is_some_and(|(origin, target)| origin.eq_ignore_ascii_case(target));
    is_it(origin) || has_fenced_itself()
}

impl Engine {
    /// The result of an action, or of a whole operation.
    pub(in crate::engine) fn replied(&mut self, now: Now, from: &str, message: &Message) {
        match message.attr("st_op") {
            Some("st_query") => self.query_answered(now, from, message),
            Some("st_notify" | "st_fence") => self.fencing_answered(now, from, message),
            op => {
                let op = op.unwrap_or("untyped");
                self.log(Level::Error, format!("Ignoring unknown {op} reply from peer {from}"));
            }
        }
    }

    fn fencing_answered(&mut self, now: Now, from: &str, message: &Message) {
        let id = message.with("st_remote_op").and_then(|node| node.attr("st_remote_op"));
        let node = message.with("rc-code").or_else(|| message.with("st_rc"));
        let Some((id, node)) = id.zip(node) else {
            return self
                .log(Level::Error, format!("Ignoring incomplete fencing result from {from}"));
        };
        let verdict = Verdict::read(node);
        if message.attr("subt") == Some("broadcast") {
            return self.ended(now, from, id, verdict, message);
        }
        let device = message.attr("st_device_id");
        let Some(operation) = self.operations.get(id) else {
            let text = format!("Received peer result of unknown or expired operation {id}");
            return self.log(Level::Info, text);
        };
        if !operation.ours || operation.state != State::Executing {
            let text = format!(
                "Ignoring result from {from} for operation {id}: this node is not executing it"
            );
            return self.log(Level::Notice, text);
        }
        if !operation.may_tell(from, verdict.is_ok()) {
            let text = format!(
                "Ignoring result from {from} for operation {id} ({}): the action was not requested \
                 from that node, or has since been requested from another",
                verdict.status_text()
            );
            return self.log(Level::Warning, text);
        }
        let asked = operation.work.device.as_deref();
        if asked
            .is_some_and(|asked| device.is_none_or(|device| !asked.eq_ignore_ascii_case(device)))
        {
            let text = format!(
                "Received outdated reply for device {} (instead of {}) to fence ({}) {}. Operation \
                 already timed out at peer level.",
                device.unwrap_or("(none)"),
                asked.unwrap_or_default(),
                operation.current(),
                operation.target()
            );
            return self.log(Level::Error, text);
        }
        let id = Arc::clone(&operation.id);
        self.action_ended(now, from, &id, verdict);
    }

    /// A peer has done what it was asked for, or has not.
    fn action_ended(&mut self, now: Now, from: &str, id: &Arc<str>, verdict: Verdict) {
        self.alarms.disarm(&Wake::Peer(Arc::clone(id)));
        self.alarms.disarm(&Wake::Watchdog(Arc::clone(id)));
        let Some(operation) = self.operations.get_mut(id) else { return };
        let text = format!(
            "Action '{}' targeting {}{} on behalf of {}@{}: {}{}",
            operation.current(),
            operation.target(),
            operation.work.device.as_ref().map(|d| format!(" using {d}")).unwrap_or_default(),
            operation.asker.label(),
            operation.origin,
            verdict.status_text(),
            verdict.because(),
        );
        let (ok, topology, phase) =
            (verdict.is_ok(), operation.has_topology(), operation.work.phase);
        let timed_out = verdict.status == Some(pcmk_types::ExecStatus::Timeout);
        let (device, target) = (operation.work.device.clone(), operation.target().to_owned());
        operation.delegate = Some(from.to_owned());
        operation.verdict = verdict.clone();
        self.log(Level::Notice, text);
        if ok && topology {
            self.device_done(now, id);
        } else if ok {
            self.succeed(now, id);
        } else if phase == Phase::On {
            let text = format!(
                "Ignoring {} 'on' failure ({}{}) targeting {target} after successful 'off'",
                device.unwrap_or_default(),
                verdict.status_text(),
                verdict.because()
            );
            self.log(Level::Warning, text);
            self.device_done(now, id);
        } else if topology {
            if self.next_level(id) {
                self.ask_peer(now, id, None);
            } else {
                self.fail(now, id, verdict);
            }
        } else if timed_out {
            // Who asks again asks with the same timeout.
            self.fail(now, id, verdict);
        } else {
            self.ask_peer(now, id, None);
        }
    }

    /// [FENCE-3] A level is done when all of its devices have done their work: power comes
    /// from each of them.
    pub(super) fn device_done(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        if operation.delay_s > 0 {
            // It has been put off for the first device.
            operation.delay_s = 0;
        }
        if self.repeat_if_unfenced(now, id) {
            return;
        }
        let Some(operation) = self.operations.get_mut(id) else { return };
        let unfences = operation.action == "on";
        let work = &mut operation.work;
        let done = work.next().map(str::to_owned);
        work.at += 1;
        if unfences {
            work.automatic.retain(|device| Some(device) != done.as_ref());
            if work.next().is_none() {
                // Those that every node needs come after those of the level.
                let more = std::mem::take(&mut work.automatic);
                work.devices.extend(more);
            }
        }
        let skips = mutant::active("FENCE-3/remove")
            || (mutant::active("FENCE-3/weaken") && work.phase == Phase::Off);
        let all_are_off = work.next().is_none() && work.phase == Phase::Off;
        if all_are_off {
            // Nodes that join are switched on by devices that ask for it themselves.
            let automatic = std::mem::take(&mut work.automatic);
            work.devices.retain(|device| !automatic.contains(device));
            (work.phase, work.at) = (Phase::On, 0);
        }
        let more = work.next().is_some() && !skips;
        if all_are_off {
            let (target, client) = (operation.target(), operation.asker.label());
            let text = format!(
                "Remapped 'off' targeting {target} complete, remapping to 'on' for {client}"
            );
            self.log(Level::Info, text);
        }
        if more {
            self.ask_peer(now, id, None);
        } else {
            self.succeed(now, id);
        }
    }

    pub(super) fn succeed(&mut self, now: Now, id: &Arc<str>) {
        if let Some(device) = self.operations.get(id).and_then(|op| self.possibly_required(op)) {
            let reason = format!(
                "Device '{device}' was not executed and may be required, because its agent's \
                 metadata could not be retrieved"
            );
            return self.fail(
                now,
                id,
                Verdict::failed(pcmk_types::ExecStatus::NoFenceDevice, reason),
            );
        }
        match self.operations.get(id).and_then(|operation| self.left_out(operation)) {
            Some(device) => {
                let reason = format!(
                    "Required device '{device}' was not executed, and only the target can \
                     execute it"
                );
                self.fail(now, id, Verdict::failed(pcmk_types::ExecStatus::NoFenceDevice, reason));
            }
            None => self.conclude(now, id, State::Done, Verdict::ok()),
        }
    }

    /// A device without which the target is not switched on, which only the target's fencer
    /// can use, and which was not used, as that fencer has not answered.
    fn left_out(&self, operation: &Operation) -> Option<&str> {
        let target = operation.target.as_deref().filter(|_| operation.action == "on")?;
        let is_left_out = |device: &&Device| {
            let Some(traits) = self.agents.traits(&device.def) else { return false };
            device.is_required(&traits, "on")
                && is_for_target(&traits, "on")
                && device.covers(&traits, target)
                && !operation.work.devices.contains(&device.def.id)
        };
        self.devices.values().find(is_left_out).map(|device| device.def.id.as_str())
    }

    /// [FENCE-31] A device that no node could describe, if an unfencing has used neither a required
    /// device nor a topology. Only the metadata shows whether a device is required.
    fn possibly_required(&self, operation: &Operation) -> Option<&str> {
        let work = &operation.work;
        let applies = operation.action == "on" && work.devices.is_empty();
        let target = operation.target.as_deref().filter(|_| applies)?;
        let is_missed = mutant::active("FENCE-31/remove")
            || (mutant::active("FENCE-31/weaken") && self.is_there(target));
        let is_unknown = |device: &&Device| {
            let traits = self.agents.traits(&device.def).unwrap_or_default();
            let is_offered =
                work.helpers.iter().any(|peer| peer.offers.contains_key(&device.def.id));
            !traits.described && device.covers(&traits, target) && !is_offered && !is_missed
        };
        self.devices.values().find(is_unknown).map(|device| device.def.id.as_str())
    }

    pub(super) fn fail(&mut self, now: Now, id: &Arc<str>, verdict: Verdict) {
        self.conclude(now, id, State::Failed, verdict);
    }

    /// An operation of this node has ended: all are told, this one too.
    fn conclude(&mut self, now: Now, id: &Arc<str>, state: State, verdict: Verdict) {
        self.forget_alarms(id);
        self.undo_remap(id);
        self.note_unfencing(id);
        let Some(operation) = self.operations.get_mut(id) else { return };
        if operation.state.is_over() {
            return;
        }
        (operation.state, operation.verdict) = (state, verdict);
        operation.completed = (seconds(now), now.wall.0.rem_euclid(1_000_000_000));
        operation.work = super::Work::default();
        operation.age_ms = Some((now.mono.0.saturating_sub(operation.created.0)) / 1_000_000);
        self.broadcast(id);
    }

    fn forget_alarms(&mut self, id: &Arc<str>) {
        for wake in [Wake::Query, Wake::Peer, Wake::Watchdog, Wake::Total] {
            self.alarms.disarm(&wake(Arc::clone(id)));
        }
    }

    /// Tells all fencers how an operation has ended.
    pub(in crate::engine) fn broadcast(&mut self, id: &Arc<str>) {
        self.spread(id, None);
    }

    fn spread(&mut self, id: &Arc<str>, to: Option<String>) {
        self.broadcasts = self.broadcasts.checked_add(1).unwrap_or(1);
        let Some(operation) = self.operations.get(id) else { return };
        let mut message = Message::new("st-reply");
        message.set("t", "st_notify").set("subt", "broadcast").set("st_op", "st_notify");
        message.set_number("count", self.broadcasts);
        message.set_some("st_remote_op_relay", operation.relay.as_deref());
        let wrapper = message.add(message.root(), "st_calldata");
        let node = message.add(wrapper, Notice::Fence.name());
        operation.describe(&mut message, node);
        operation.verdict.write(&mut message, node);
        self.out.push(Deed::Send { to, text: message.text() });
    }

    /// What the owner of an operation tells, or who has fenced the owner: it is over.
    fn ended(&mut self, now: Now, from: &str, id: &str, verdict: Verdict, message: &Message) {
        // Who handed an operation on may not have heard of the one that took its place.
        let handed = message.attr("st_remote_op_relay").and_then(|id| self.operations.get(id));
        let handed = handed.filter(|operation| operation.handed_to.is_some());
        let known = self.operations.get(id).or(handed);
        if !self.is_own(from) && !may_end(from, known, &verdict, message) {
            let text = format!(
                "Ignoring final result of operation {id} from {from}: that node neither owns the \
                 operation nor has fenced its owner"
            );
            return self.log(Level::Warning, text);
        }
        let known = known.map(|operation| Arc::clone(&operation.id));
        let id = match known {
            Some(id) => id,
            // Only what has happened is worth a record.
            None if !verdict.is_ok() => return,
            None => {
                let Some(node) = message.with("st_target") else { return };
                let Some(id) = self.record(now, Asker::of(node), node, true) else { return };
                id
            }
        };
        self.forget_alarms(&id);
        self.note_unfencing(&id);
        let delegate = message.with("st_delegate").and_then(|node| node.attr("st_delegate"));
        let own = self.settings.own.clone();
        let Some(operation) = self.operations.get_mut(&id) else { return };
        if operation.told {
            let text = format!(
                "Operation '{}'{} for {}@{}: Result arrived too late | id={}",
                operation.action,
                targeting(operation.target.as_deref()),
                operation.asker.label(),
                operation.origin,
                operation.short_id()
            );
            return self.log(Level::Notice, text);
        }
        let has_delegate = !matches!(verdict.status, Some(pcmk_types::ExecStatus::NoFenceDevice))
            && verdict.exit != ExitCode::EXPIRED.0;
        if operation.delegate.is_none() && has_delegate {
            operation.delegate = Some(delegate.unwrap_or(from).to_owned());
        }
        operation.state = if verdict.is_ok() { State::Done } else { State::Failed };
        operation.verdict = verdict;
        operation.age_ms = message.with(AGE).and_then(|node| node.attr(AGE)?.parse().ok());
        operation.completed = (seconds(now), now.wall.0.rem_euclid(1_000_000_000));
        operation.work = super::Work::default();
        let is_error = !operation.verdict.is_ok() && operation.origin.eq_ignore_ascii_case(&own);
        let level = if is_error { Level::Error } else { Level::Notice };
        let merged = message.attr("st_op_merged").is_some();
        self.tell_end(&id, level, merged);
        let duplicates = self.operations.get_mut(&id).map(|o| std::mem::take(&mut o.duplicates));
        for duplicate in duplicates.unwrap_or_default() {
            self.end_duplicate(now, &id, &duplicate);
        }
    }

    /// An operation that was merged with another one has ended as that one.
    fn end_duplicate(&mut self, now: Now, first: &Arc<str>, id: &Arc<str>) {
        let Some(first) = self.operations.get(first).cloned() else { return };
        self.alarms.disarm(&Wake::Total(Arc::clone(id)));
        let Some(operation) = self.operations.get_mut(id) else { return };
        if operation.state != State::Duplicate || operation.told {
            return;
        }
        if operation.ours && first.verdict.exit == ExitCode::EXPIRED.0 {
            // An earlier life of that fencer had begun it, and nobody has tried.
            return self.do_it_here(now, id);
        }
        operation.state = first.state;
        operation.verdict = first.verdict;
        operation.delegate = first.delegate;
        operation.age_ms = first.age_ms;
        operation.completed = (seconds(now), now.wall.0.rem_euclid(1_000_000_000));
        if let (Some(_), Some(peer)) = (&operation.relay, &operation.asker.peer) {
            // It does not know with what its operation was merged here.
            let peer = peer.clone();
            self.spread(id, Some(peer));
        }
        self.tell_end(id, Level::Notice, true);
    }

    /// Answers the client, and tells those that want to know.
    fn tell_end(&mut self, id: &Arc<str>, level: Level, merged: bool) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        operation.told = true;
        let Some(operation) = self.operations.get(id).cloned() else { return };
        let verdict = &operation.verdict;
        let text = format!(
            "Operation '{}'{} by {} for {}@{}{}: {} ({}{}) | id={}",
            operation.action,
            targeting(operation.target.as_deref()),
            operation.delegate.as_deref().unwrap_or("unknown node"),
            operation.asker.label(),
            operation.origin,
            if merged { " (merged)" } else { "" },
            pcmk_types::codes::ExitCode(verdict.exit).text(),
            verdict.status_text(),
            verdict.because(),
            operation.short_id()
        );
        self.log(level, text);
        let mut reply = operation.asker.reply(verdict);
        reply.set_some("st_delegate", operation.delegate.as_deref());
        let wrapper = reply.add(reply.root(), "st_calldata");
        let node = reply.add(wrapper, Notice::Fence.name());
        operation.describe(&mut reply, node);
        let asker = Asker { peer: None, ..operation.asker.clone() };
        // A client of another node hears it there.
        self.answer(&asker, &reply);
        let describe = |message: &mut Message, node| operation.describe(message, node);
        self.notify(Notice::Fence, verdict, Some(&describe));
        self.notify_history();
    }

    /// A peer has not answered in time.
    pub(in crate::engine) fn peer_timed_out(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        let reason = "Peer did not return fence result within timeout";
        operation.verdict = Verdict::failed(pcmk_types::ExecStatus::Timeout, reason);
        operation.delay_s = operation.delay_s.min(0);
        let text = format!(
            "Peer's '{}' action targeting {} for client {} timed out | id={}",
            operation.current(),
            operation.target(),
            operation.asker.label(),
            operation.short_id()
        );
        self.log(Level::Notice, text);
        self.ask_peer(now, id, None);
    }

    /// A peer is gone that was to do it, and has not said that it did.
    pub(super) fn helper_lost(&mut self, now: Now, id: &Arc<str>, name: &str) {
        self.alarms.disarm(&Wake::Peer(Arc::clone(id)));
        let Some(operation) = self.operations.get_mut(id) else { return };
        let reason = format!("{name} left the cluster before it reported a result");
        let text = format!(
            "Action '{}' targeting {} for client {}: {reason} | id={}",
            operation.current(),
            operation.target(),
            operation.asker.label(),
            operation.short_id()
        );
        operation.verdict = Verdict::failed(pcmk_types::ExecStatus::Error, reason);
        operation.work.by = None;
        self.log(Level::Notice, text);
        self.ask_peer(now, id, None);
    }

    /// All together have not done it in time. A node that is off and only was to be switched
    /// on again is fenced.
    pub(in crate::engine) fn operation_timed_out(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get(id) else { return };
        if operation.work.phase == Phase::On {
            return self.succeed(now, id);
        }
        if operation.state == State::Duplicate {
            let text = format!(
                "Taking over the fencing of {}: the node that was handling it reported no result",
                operation.target()
            );
            self.log(Level::Warning, text);
            return self.do_it_here(now, id);
        }
        let reason = "Fencing did not complete within a total timeout based on the configured timeout \
                      and retries for any devices attempted";
        self.fail(now, id, Verdict::failed(pcmk_types::ExecStatus::Timeout, reason));
    }

    /// [FENCE-6] Somebody says that a node is off. It is his word that counts, and the
    /// history names him: only who may change the configuration is believed.
    pub(in crate::engine) fn confirmed(
        &mut self,
        now: Now,
        asker: Asker,
        privileged: bool,
        request: &Message,
    ) -> Result<(), Verdict> {
        let node = request.with("st_target").ok_or_else(Verdict::incomplete)?;
        let may = privileged
            || mutant::active("FENCE-6/remove")
            || (mutant::active("FENCE-6/weaken") && asker.client_name.is_some());
        if !may {
            let reason = "Only root and hacluster may confirm that a node is fenced";
            return Err(Verdict::invalid(ExitCode::INSUFFICIENT_PRIV, reason));
        }
        let target = node.attr("st_target").unwrap_or_default();
        let text = format!("Received manual confirmation that {target} has been fenced");
        self.log(Level::Notice, text);
        let id = self.record(now, asker, node, false).ok_or_else(Verdict::incomplete)?;
        if let Some(operation) = self.operations.get_mut(&id) {
            operation.ours = true;
            operation.delegate = Some("a human".into());
            operation.state = State::Executing;
        }
        self.succeed(now, &id);
        Ok(())
    }
}

impl Operation {
    /// What is told of it beside its result.
    fn describe(&self, message: &mut Message, node: ha_xml::NodeId) {
        let state = (self.state as i32).to_string();
        let age_ms = self.age_ms.map(|age| age.to_string());
        for (name, value) in [
            ("state", Some(&*state)),
            ("st_target", self.target.as_deref()),
            ("st_device_action", Some(&*self.action)),
            ("st_delegate", self.delegate.as_deref()),
            ("st_remote_op", Some(&*self.id)),
            ("st_origin", Some(&*self.origin)),
            ("st_clientid", Some(&*self.asker.client)),
            ("st_clientname", self.asker.client_name.as_deref()),
            (AGE, age_ms.as_deref()),
        ] {
            if let Some(value) = value {
                message.set_of(node, name, value);
            }
        }
    }
}
