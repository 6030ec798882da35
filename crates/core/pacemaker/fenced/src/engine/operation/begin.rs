//! How operations begin, and which of them are the same.

use std::sync::Arc;

use ha_xml::NodeRef;
use pcmk_proto::fencer::{Message, SERVICE, Verdict, options};
use sansio::Now;
use sansio::edge::Level;

use super::{Operation, Phase, State, Work};
use crate::engine::answers::Asker;
use crate::engine::{Deed, Engine, Wake, seconds, span, stretched, targeting};

/// So many times the timeout is what a peer sees to waited for.
const PATIENCE: i64 = 3;

impl Engine {
    /// Writes down an operation: one of this node under a new id, one of a peer under its
    /// own. Nothing where a peer's has none.
    pub(in crate::engine) fn record(
        &mut self,
        now: Now,
        asker: Asker,
        node: NodeRef<'_>,
        of_peer: bool,
    ) -> Option<Arc<str>> {
        let id: Arc<str> = match node.attr("st_remote_op").filter(|_| of_peer) {
            Some(id) if self.operations.contains_key(id) => return Some(id.into()),
            Some(id) => id.into(),
            None if of_peer => return None,
            None => self.new_id().into(),
        };
        let own = self.settings.own.clone();
        let mut operation = Operation::of(now, Arc::clone(&id), node, asker, &own);
        if let Some(origin) = node.attr("st_origin").filter(|_| of_peer) {
            operation.origin = origin.to_owned();
        }
        if operation.asker.options & options::NUMBER != 0 {
            operation.asker.options &= !options::NUMBER;
            operation.target = operation.target.map(|target| self.name_of(&target, true));
        }
        operation.work.expected.clone_from(&self.peers);
        self.operations.insert(Arc::clone(&id), operation);
        // [FENCE-21] A peer that sends a query executes its operation, whatever this node knows.
        if of_peer || !self.merged(now, &id) {
            self.notify_history();
        }
        self.trim_history();
        Some(id)
    }

    /// Random, of version 4 and the usual variant.
    fn new_id(&mut self) -> String {
        let (high, low) = (self.rng.next_u64(), self.rng.next_u64());
        let (a, b, c) = (high >> 32, high >> 16 & 0xffff, high & 0xfff);
        let (d, e) = (low >> 48 & 0x3fff | 0x8000, low & 0xffff_ffff_ffff);
        format!("{a:08x}-{b:04x}-4{c:03x}-{d:04x}-{e:012x}")
    }

    /// Joins an operation with one that does the same to the same target already. A client
    /// that asks again wants it again.
    fn merged(&mut self, now: Now, id: &Arc<str>) -> bool {
        let Some(new) = self.operations.get(id) else { return false };
        let is_same = |other: &&Operation| {
            let same_target = match (&new.target, &other.target) {
                (Some(a), Some(b)) => a.eq_ignore_ascii_case(b),
                _ => false,
            };
            let total_s = match other.total_s {
                0 => PATIENCE * stretched(other.timeout_s),
                total_s => total_s,
            };
            let in_time = seconds(now) <= other.created_s.saturating_add(total_s);
            other.id != new.id
                && matches!(other.state, State::Querying | State::Executing)
                && same_target
                && !other.has_target_returned
                && other.action == new.action
                && other.asker.client_name != new.asker.client_name
                && !other.target().eq_ignore_ascii_case(&other.origin)
                && self.is_there(&other.origin)
                && in_time
        };
        let Some(other) = self.operations.values().find(is_same).map(|other| Arc::clone(&other.id))
        else {
            return false;
        };
        let guess_s = stretched(self.total_timeout_s(id, None));
        let Some(first) = self.operations.get_mut(&other) else { return false };
        first.duplicates.push(Arc::clone(id));
        if first.total_s == 0 {
            first.total_s = guess_s;
        }
        let (total_s, first_by, first_id) =
            (first.total_s, first.asker.label().to_owned(), first.short_id().to_owned());
        let first_origin = first.origin.clone();
        let Some(new) = self.operations.get_mut(id) else { return false };
        (new.state, new.total_s) = (State::Duplicate, total_s);
        let text = format!(
            "Merging fencing action '{}'{} originating from client {} with identical request from \
             {first_by}@{first_origin} | original={} duplicate={first_id} total_timeout={total_s}s",
            new.action,
            targeting(new.target.as_deref()),
            new.asker.label(),
            new.short_id(),
        );
        self.log(Level::Notice, text);
        self.report_timeout(id, total_s);
        true
    }

    /// Sees to it that a target is fenced, for a client here or one whose request a peer has
    /// handed on.
    pub(in crate::engine) fn begin_operation(
        &mut self,
        now: Now,
        asker: Asker,
        request: &Message,
    ) -> Result<Arc<str>, Verdict> {
        let node = request.with("st_target").ok_or_else(Verdict::incomplete)?;
        if node.attr("st_device_action").is_none() {
            return Err(Verdict::incomplete());
        }
        let relayed = asker.op.as_deref() == Some("st_relay");
        let relay = asker.operation.clone().filter(|_| relayed);
        let id = self.record(now, asker, node, false).ok_or_else(Verdict::incomplete)?;
        let (timeout_s, delay_s) = (request.number("st_timeout"), request.number("st_delay"));
        let pid = self.settings.pid;
        if let Some(operation) = self.operations.get_mut(&id) {
            operation.ours = true;
            operation.relay = relay;
            operation.timeout_s = if timeout_s > 0 { timeout_s.into() } else { super::TIMEOUT_S };
            operation.delay_s = delay_s.into();
            if relayed {
                operation.asker.client_name = Some(format!("pacemaker-fenced.{pid}"));
            }
        }
        self.wait_for_other(now, &id);
        self.ask_who_can(now, &id);
        Ok(id)
    }

    /// What another node sees to already is not waited for without end: it may never say how it
    /// has ended.
    fn wait_for_other(&mut self, now: Now, id: &Arc<str>) {
        let is_waiting = |operation: &&Operation| operation.state == State::Duplicate;
        let Some(operation) = self.operations.get(id).filter(is_waiting) else { return };
        let patience = span(operation.total_s.max(1).saturating_mul(PATIENCE));
        self.alarms.arm(Wake::Total(Arc::clone(id)), now.mono + patience);
    }

    /// Sees to an operation that has waited for another one.
    pub(super) fn do_it_here(&mut self, now: Now, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        operation.state = State::Querying;
        operation.total_s = 0;
        operation.work = Work { expected: self.peers.clone(), ..Work::default() };
        self.ask_who_can(now, id);
    }

    /// Asks all fencers who can, unless another operation does it already.
    pub(super) fn ask_who_can(&mut self, now: Now, id: &Arc<str>) {
        if !self.first_level(id) {
            let verdict =
                Verdict::failed(pcmk_types::ExecStatus::Error, "All topology levels failed");
            return self.fail(now, id, verdict);
        }
        let Some(operation) = self.operations.get(id) else { return };
        if operation.state == State::Duplicate {
            return;
        }
        let text = format!(
            "Requesting peer fencing ({}){} | id={} state={} base_timeout={}s",
            operation.current(),
            targeting(operation.target.as_deref()),
            operation.short_id(),
            operation.state.name(),
            operation.timeout_s
        );
        let mut query = Message::new("stonith_command");
        query.set("t", SERVICE).set("st_op", "st_query");
        query.set("st_callid", operation.asker.call.as_deref().unwrap_or("0"));
        query.set_number("st_callopt", operation.asker.options).set("st_remote_op", id);
        query.set_some("st_target", operation.target.as_deref());
        query.set("st_device_action", &operation.action).set("st_origin", &operation.origin);
        query.set("st_clientid", &operation.asker.client);
        query.set_some("st_clientname", operation.asker.client_name.as_deref());
        query.set_number("st_timeout", operation.timeout_s);
        query.set_some("st_remote_op_relay", operation.relay.as_deref());
        let patience = stretched(operation.timeout_s);
        self.log(Level::Notice, text);
        self.out.push(Deed::Send { to: None, text: query.text() });
        self.alarms.arm(Wake::Query(Arc::clone(id)), now.mono + span(patience));
    }

    /// Begins with the topology, if the target has one.
    fn first_level(&mut self, id: &Arc<str>) -> bool {
        self.has_levels(id).is_none_or(|()| self.next_level(id))
    }

    fn has_levels(&self, id: &Arc<str>) -> Option<()> {
        let target = self.operations.get(id)?.target.clone()?;
        self.topology.of(&target, self.settings.matches, &self.nodes.attributes).map(|_| ())
    }

    /// Goes on to the next level of the topology; says whether there is one.
    pub(super) fn next_level(&mut self, id: &Arc<str>) -> bool {
        self.undo_remap(id);
        let Some(operation) = self.operations.get(id) else { return false };
        let Some(target) = operation.target.clone() else { return false };
        let levels = self.topology.of(&target, self.settings.matches, &self.nodes.attributes);
        let after = operation.work.level;
        let next = levels.and_then(|levels| levels.range(after + 1..).next());
        let next = next.map(|(level, devices)| (*level, devices.clone()));
        let Some(operation) = self.operations.get_mut(id) else { return false };
        operation.asker.options |= options::TOPOLOGY;
        let Some((level, devices)) = next else {
            let (target, by) = (operation.target().to_owned(), operation.asker.label().to_owned());
            let text = format!("All fencing options targeting {target} for client {by} failed");
            self.log(Level::Info, text);
            return false;
        };
        if operation.work.last.is_some() && operation.delay_s > 0 {
            // The requested delay applies once, to the first level that is executed.
            operation.delay_s = 0;
        }
        let several = devices.len() > 1;
        let work = &mut operation.work;
        (work.level, work.devices, work.at) = (level, devices, 0);
        if several && operation.action == "reboot" {
            operation.work.phase = Phase::Off;
            let text = format!("Remapping multiple-device reboot targeting {target} to 'off'");
            self.log(Level::Info, text);
        }
        true
    }

    /// Turns an operation that was remapped to `off` and `on` back into a reboot.
    pub(super) fn undo_remap(&mut self, id: &Arc<str>) {
        let Some(operation) = self.operations.get_mut(id) else { return };
        if std::mem::take(&mut operation.work.phase) != Phase::Requested {
            let (target, client) = (operation.target(), operation.asker.label());
            let text = format!("Undoing remap of reboot targeting {target} for {client}");
            self.log(Level::Info, text);
        }
    }

    /// A peer's fencer is gone. What it was seeing to nobody sees to any more: who asked for
    /// the same here does it now.
    pub(in crate::engine) fn peer_lost(&mut self, now: Now, name: &str) {
        let is_orphan = |operation: &&Operation| {
            !operation.ours
                && matches!(operation.state, State::Querying | State::Executing)
                && operation.origin.eq_ignore_ascii_case(name)
                // Who fences itself is told of by who did it.
                && !operation.target().eq_ignore_ascii_case(name)
        };
        let is_handed = |operation: &&Operation| {
            !operation.state.is_over()
                && operation
                    .handed_to
                    .as_deref()
                    .is_some_and(|peer| peer.eq_ignore_ascii_case(name))
        };
        let handed: Vec<Arc<str>> =
            self.operations.values().filter(is_handed).map(|o| Arc::clone(&o.id)).collect();
        for id in handed {
            let reason = format!("{name} left the cluster while handling the forwarded request");
            self.fail(now, &id, Verdict::failed(pcmk_types::ExecStatus::Error, reason));
        }
        let is_asked = |operation: &&Operation| {
            let by = operation.work.by.as_deref();
            operation.ours
                && operation.state == State::Executing
                && by.is_some_and(|peer| peer.eq_ignore_ascii_case(name))
        };
        let asked: Vec<Arc<str>> =
            self.operations.values().filter(is_asked).map(|o| Arc::clone(&o.id)).collect();
        for id in asked {
            self.helper_lost(now, &id, name);
        }
        let orphans: Vec<Arc<str>> =
            self.operations.values().filter(is_orphan).map(|o| Arc::clone(&o.id)).collect();
        for id in orphans {
            let Some(orphan) = self.operations.get_mut(&id) else { continue };
            orphan.state = State::Failed;
            orphan.completed = (seconds(now), now.wall.0.rem_euclid(1_000_000_000));
            let text = format!(
                "Failing action '{}'{} originating from client {}@{name}: Originator is dead | id={}",
                orphan.action,
                targeting(orphan.target.as_deref()),
                orphan.asker.label(),
                orphan.short_id()
            );
            let duplicates = std::mem::take(&mut orphan.duplicates);
            self.log(Level::Notice, text);
            for id in duplicates {
                self.alarms.disarm(&Wake::Total(Arc::clone(&id)));
                let Some(operation) = self.operations.get_mut(&id) else { continue };
                if operation.state != State::Duplicate {
                    continue;
                }
                (operation.state, operation.total_s) = (State::Querying, 0);
                if !operation.ours {
                    continue;
                }
                if self.merged(now, &id) {
                    self.wait_for_other(now, &id);
                } else {
                    self.do_it_here(now, &id);
                }
            }
        }
    }
}
