//! Applies the messages that CPG delivers, including the local node's own. All nodes receive them
//! in the same order, and so make the same changes [ATTR-1].

use std::collections::BTreeSet;

use messaging::cluster::{Destination, ReceivedMessage};
use sansio::Now;
use sansio::edge::Level;

use super::AttributeManager;
use crate::failures::failure_attributes;
use crate::message::{Message, Task, parse_flag};
use crate::update::{Update, UpdateKind};

impl AttributeManager {
    pub(super) fn on_peer_message(&mut self, now: Now, received: &ReceivedMessage) {
        let Some(from) = self.cluster.name_of(received.node).or_else(|| received.name.clone())
        else {
            let text =
                format!("Dropping message from node {}: its name is unknown", received.node.0);
            return self.out.log(Level::Warning, text);
        };
        match Message::parse(&received.text) {
            Ok(message) if message.attr("crm_task").is_some() => {
                self.voter(now).on_vote(&from, &message);
            }
            // A daemon that is shutting down handles only votes, because a candidate may be waiting
            // for its reply.
            Ok(_) if self.is_shutting_down => {}
            Ok(message) => self.apply_message(now, &from, &message),
            Err(error) => {
                let text = format!("Dropping invalid message from {from}: {error}");
                self.out.log(Level::Error, text);
            }
        }
    }

    fn apply_message(&mut self, now: Now, from: &str, message: &Message) {
        let (task, call_id) = (message.task(), message.call_id());
        match task {
            Some(Task::Update | Task::UpdateBoth | Task::UpdateDelay) => {
                self.apply_updates(now, from, message);
            }
            Some(Task::SyncResponse) => self.apply_sync(now, from, message),
            Some(Task::ClearFailure) => self.clear_failures(now, from, message),
            Some(Task::PeerRemove) => self.remove_peer(now, from, message),
            Some(Task::Confirm) => {
                if let Some(call_id) = call_id {
                    self.server.on_confirmed(&mut self.out, call_id, from);
                }
            }
            Some(Task::Sync) => self.send_full_sync(now, self.cluster.address_of(from)),
            Some(Task::Flush) => {}
            Some(Task::Query | Task::Refresh) | None => {
                let task = message.task_name();
                let text = format!("Ignoring message from {from}: unknown operation '{task}'");
                return self.out.log(Level::Error, text);
            }
        }
        // [ATTR-14] The client that made the request may be waiting for a sync point.
        if self.cluster.is_local(from) {
            if let Some(call_id) = call_id {
                self.server.on_applied_locally(&mut self.out, call_id);
            }
        } else if parse_flag(message.attr("confirm")) && task != Some(Task::Confirm) {
            let mut confirmation = Message::new(Task::Confirm);
            confirmation.set("src", self.cluster.local_name());
            confirmation.set("call-id", &call_id.unwrap_or(0).to_string());
            self.send(now, self.cluster.address_of(from), confirmation, false);
        }
    }

    fn apply_updates(&mut self, now: Now, from: &str, message: &Message) {
        for update in Update::parse_all(message) {
            match update {
                Ok(update) => self.apply_update(now, from, &update),
                Err(error) => {
                    let text = format!("Ignoring attribute update from {from}: {error}");
                    self.out.log(Level::Warning, text);
                }
            }
        }
    }

    /// [ATTR-5] Applies the values from a peer's table, except those that conflict with the local
    /// node's own values. For each conflict, the local value is broadcast instead.
    fn apply_sync(&mut self, now: Now, from: &str, message: &Message) {
        let is_local = self.cluster.is_local(from);
        let is_from_writer = self.voter(now).check_writer_claim(from, is_local, message);
        if is_local {
            if let Some(resync) = self.table.resync_stale(message) {
                self.send(now, Destination::All, resync, false);
            }
            return;
        }
        if is_from_writer {
            self.table.clear_seen();
        }
        let mut overruled = BTreeSet::new();
        for element in message.root().elements() {
            match Update::parse(element, None) {
                Ok(update) if self.overrule(from, &update) => {
                    overruled.insert(update.name);
                }
                Ok(update) => self.apply_update(now, from, &update),
                Err(error) => {
                    let text = format!("Ignoring attribute value synced from {from}: {error}");
                    self.out.log(Level::Warning, text);
                }
            }
        }
        let local_name = self.cluster.local_name();
        if let Some(sync) = self.table.local_corrections(local_name, &overruled, is_from_writer) {
            let text = format!("Broadcasting local values that {from} lacks or has wrong");
            self.out.log(Level::Debug, text);
            self.send(now, Destination::All, sync, false);
        }
    }

    /// Whether a synced value is rejected in favour of the local node's own value.
    fn overrule(&mut self, from: &str, update: &Update) -> bool {
        update.host.as_deref().is_some_and(|host| {
            self.cluster.is_local(host)
                && !self.restoration.is_in_flight()
                && self.table.overrule(&mut self.out, from, update, host)
        })
    }

    /// [ATTR-4] Applies `clear-failure` as a deletion of each matching attribute.
    fn clear_failures(&mut self, now: Now, from: &str, message: &Message) {
        let names: Vec<String> =
            failure_attributes(&self.table, message).into_iter().map(str::to_owned).collect();
        let mut deletion = message.clone();
        deletion.set_task(Task::Update);
        deletion.remove("attr_value");
        for name in names {
            deletion.set("attr_name", &name);
            if let Ok(update) = Update::parse(deletion.root(), None) {
                debug_assert_eq!(update.kind, UpdateKind::Value);
                self.apply_update(now, from, &update);
            }
        }
    }

    /// [ATTR-6] Applies `peer-remove`.
    fn remove_peer(&mut self, now: Now, from: &str, message: &Message) {
        let Some(host) = message.attr("attr_host") else { return };
        self.table.remove_node(&mut self.out, host, from);
        self.eraser(now).erase_removed(host);
        // Older versions do not send `reap`, and always remove the node from the peer cache.
        if message.attr("reap").is_none_or(|reap| parse_flag(Some(reap))) {
            self.cluster.with_cache(|peers| peers.purge(0, Some(host)));
        }
    }

    fn apply_update(&mut self, now: Now, from: &str, update: &Update) {
        let name = &update.name;
        if self.cluster.is_local(from) {
            self.restoration.on_local_update(name);
        }
        if !self.table.ensure_attribute(&mut self.out, from, update) {
            return;
        }
        if update.kind != UpdateKind::Value {
            let Some(is_changed) = self.table.set_dampening(&mut self.out, from, update) else {
                return;
            };
            if is_changed {
                // [ATTR-3] Write at once, or repeated changes would keep values out of the CIB.
                self.writes.cancel_dampening(name);
                self.write_or_elect(now, name);
            }
        }
        if update.kind != UpdateKind::Dampening {
            let hosts = match &update.host {
                Some(host) => vec![host.clone()],
                None => self.table.values_of(name).map(|value| value.host.clone()).collect(),
            };
            for host in hosts {
                self.apply_value(now, from, update, &host);
            }
        }
    }

    fn apply_value(&mut self, now: Now, from: &str, update: &Update, host: &str) {
        if update.remote {
            self.cluster.with_cache(|peers| peers.get_or_insert_remote(host));
        }
        let change = self.table.set_value(&mut self.out, from, update, host);
        match change.write_after {
            Some(dampening) if dampening.is_zero() => self.write_or_elect(now, &update.name),
            Some(dampening) => self.writes.dampen(&update.name, now.mono + dampening),
            None => {}
        }
        if change.learned_node_id {
            self.retry_missing_node_ids(now);
        }
    }
}
