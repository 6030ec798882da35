//! Peers: who they are, what goes to them, and what comes from them.

use messaging::cluster::{Destination, Kind, PeerEvent, Received, State};
use sansio::Now;
use sansio::edge::Level;

use crate::Attrs;
use crate::failures::Failures;
use crate::message::{Message, PROTOCOL, is_on, number};
use crate::update::{Task, Update};

/// The private attribute by which all know what each understands.
pub(crate) const PROTOCOL_ATTRIBUTE: &str = "#attrd-protocol";

impl Attrs {
    /// How to reach a node by its name.
    pub(crate) fn node(&self, name: &str) -> Destination {
        let is = |own: &str| own.eq_ignore_ascii_case(name);
        let mut peers = self.cluster.peers().iter();
        let peer = peers.find(|(_, peer)| peer.name.as_deref().is_some_and(is));
        let node = peer.and_then(|(_, peer)| peer.node).map_or(0, |node| node.0);
        Destination::Node { node, name: Some(name.to_owned()) }
    }

    pub(crate) fn send_text(&mut self, now: Now, to: Destination, kind: Kind, text: &str) -> bool {
        #[cfg(test)]
        if self.own.is_some() {
            // Tests have a cluster of their own.
            self.sent.push((to, kind, text.to_owned()));
            return true;
        }
        let sent = self.cluster.send(now, to, kind, text.as_bytes());
        if let Err(why) = &sent {
            self.log(why.level(), format!("Could not send a message to the cluster: {why}"));
        }
        sent.is_ok()
    }

    /// Sends a message with what all of them say; `confirm` asks each peer to answer
    /// when it has done it. Whether it is on its way.
    pub(crate) fn send(
        &mut self,
        now: Now,
        to: Destination,
        mut message: Message,
        confirm: bool,
    ) -> bool {
        message.set("t", "attrd");
        message.set("attr_version", &PROTOCOL.to_string());
        if message.task() != Some("confirm") {
            message.set("confirm", if confirm { "true" } else { "false" });
        }
        message.set("attr_writer", &(self.writer.state() as i32).to_string());
        self.send_text(now, to, Kind::ATTRD, &message.to_text())
    }

    /// All know from now on what we understand; the writer learns our name by it.
    pub(crate) fn tell_protocol(&mut self, now: Now) {
        let Some(own) = self.own.clone() else { return };
        let mut message = Message::new("update");
        for (name, value) in [
            ("src", "pacemaker-attrd"),
            ("attr_name", PROTOCOL_ATTRIBUTE),
            ("attr_value", &*PROTOCOL.to_string()),
            ("attr_is_private", "1"),
            ("attr_host", &*own.name),
            ("attr_host_id", &*own.node.0.to_string()),
        ] {
            message.set(name, value);
        }
        self.send(now, Destination::All, message, false);
    }

    pub(crate) fn tell_all_values(&mut self, now: Now, to: Destination) {
        if let Some(message) = self.table.told(false, |_, _| true) {
            self.send(now, to, message, false);
        }
    }

    /// The lowest protocol that a peer speaks, as far as known.
    pub(crate) fn lowest_protocol(&self) -> u32 {
        self.protocols().map(|(_, protocol)| protocol).min().unwrap_or(PROTOCOL)
    }

    /// Who speaks which protocol, by names in lower case.
    pub(crate) fn protocols(&self) -> impl Iterator<Item = (&str, u32)> {
        let all = self.table.get(PROTOCOL_ATTRIBUTE).into_iter().flat_map(|told| &told.values);
        all.filter_map(|(host, value)| {
            let protocol = number(value.current.as_deref())?;
            Some((host.as_str(), u32::try_from(protocol).ok()?))
        })
    }

    /// A message of a peer, or our own when its turn has come.
    pub(crate) fn message(&mut self, now: Now, received: &Received) {
        let Some(from) = self.name_of(received.node).or_else(|| received.name.clone()) else {
            let text =
                format!("Dropping message from node {}: its name is unknown", received.node.0);
            return self.log(Level::Warning, text);
        };
        match Message::read(&received.text) {
            Ok(message) if message.attr("crm_task").is_some() => {
                self.count_vote(now, &from, &message);
            }
            // The vote of who leaves may still be needed, nothing else.
            Ok(_) if self.leaving => {}
            Ok(message) => self.perform(now, &from, &message),
            Err(why) => {
                self.log(Level::Error, format!("Dropping invalid message from {from}: {why}"));
            }
        }
    }

    fn perform(&mut self, now: Now, from: &str, message: &Message) {
        match message.task() {
            Some("update" | "update-both" | "update-delay") => {
                self.update_all(now, from, message);
            }
            Some("sync-response") => self.hear_values(now, from, message),
            Some("clear-failure") => self.clear_failures(now, from, message),
            Some("peer-remove") => self.remove_peer(now, from, message),
            Some("confirm") => {
                if let Some(call) = number(message.attr("call-id")) {
                    self.confirmed(call, from);
                }
            }
            // Of old: who asks gets all values.
            Some("sync") => {
                let to = self.node(from);
                self.tell_all_values(now, to);
            }
            Some("flush") => {}
            task => {
                let task = task.unwrap_or("(none)");
                let text = format!("Ignoring message from {from}: unknown operation '{task}'");
                self.log(Level::Error, text);
                return;
            }
        }
        let call = number(message.attr("call-id"));
        if self.is_own(from) {
            if let Some(call) = call {
                self.performed(call);
            }
        } else if is_on(message.attr("confirm")) && message.task() != Some("confirm") {
            let mut done = Message::new("confirm");
            done.set("src", self.own_name());
            done.set("call-id", &call.unwrap_or(0).to_string());
            let to = self.node(from);
            self.send(now, to, done, false);
        }
    }

    /// An update, or several in one message.
    fn update_all(&mut self, now: Now, from: &str, message: &Message) {
        for update in message.updates() {
            match update {
                Ok(update) => self.update(now, from, &update),
                Err(why) => {
                    self.log(
                        Level::Warning,
                        format!("Ignoring attribute update from {from}: {why}"),
                    );
                }
            }
        }
    }

    /// Values that a peer remembers. What it remembers of this node counts less than
    /// what this node says itself.
    fn hear_values(&mut self, now: Now, from: &str, message: &Message) {
        let is_writer = self.hear_of_writer(now, from, message);
        if self.is_own(from) {
            return self.correct(now, message);
        }
        if is_writer {
            self.table.unsee();
        }
        let mut contradicted = std::collections::BTreeSet::new();
        for part in message.root().elements() {
            match Update::read(part, None) {
                Ok(update) if self.contradicts(from, &update) => {
                    contradicted.insert(update.name);
                }
                Ok(update) => self.update(now, from, &update),
                Err(why) => {
                    self.log(
                        Level::Warning,
                        format!("Ignoring attribute value synced from {from}: {why}"),
                    );
                }
            }
        }
        let own = self.own_name().to_ascii_lowercase();
        let unknown = self.table.told(true, |name, value| {
            let is_own = value.host.eq_ignore_ascii_case(&own);
            is_own && (contradicted.contains(name) || (is_writer && !value.seen))
        });
        if let Some(unknown) = unknown {
            self.log(
                Level::Debug,
                format!("Broadcasting local values that {from} lacks or has wrong"),
            );
            self.send(now, Destination::All, unknown, false);
        }
    }

    /// Values that we told have come to all. Updates that were under way then came
    /// before them, and the others have gone back to what we remembered: they are
    /// told again where that is no longer so. The reference leaves them apart.
    fn correct(&mut self, now: Now, message: &Message) {
        let mut overtaken = std::collections::BTreeSet::new();
        for part in message.root().elements() {
            let Ok(Update { name, host: Some(host), value, .. }) = Update::read(part, None) else {
                continue;
            };
            if self.table.value(&name, &host) == value.as_deref() {
                continue;
            }
            if let Some(attribute) = self.table.attributes.get_mut(&name) {
                // One of a node that has gone meanwhile is told as none.
                attribute.value_of(&host);
                overtaken.insert((name, host.to_ascii_lowercase()));
            }
        }
        let is_overtaken = |name: &str, value: &crate::table::Value| {
            overtaken.contains(&(name.to_owned(), value.host.to_ascii_lowercase()))
        };
        if let Some(again) = self.table.told(false, is_overtaken) {
            self.send(now, Destination::All, again, false);
        }
    }

    /// A resource's failures are forgotten: an update of the attributes that hold them.
    fn clear_failures(&mut self, now: Now, from: &str, message: &Message) {
        let names = self.failure_attributes(message);
        let mut update = message.clone();
        update.set("task", "update");
        update.remove("attr_value");
        for name in names {
            update.set("attr_name", &name);
            if let Ok(update) = Update::read(update.root(), None) {
                debug_assert_eq!(update.task, Task::Value);
                self.update(now, from, &update);
            }
        }
    }

    /// The names of the attributes that a `clear-failure` request is about.
    pub(crate) fn failure_attributes(&self, message: &Message) -> Vec<String> {
        let interval =
            message.attr("attr_clear_interval").and_then(pcmk_types::interval::interval_ms);
        let operation = message.attr("attr_clear_operation");
        let failures = Failures {
            resource: message.attr("attr_resource"),
            operation: operation.map(|operation| (operation, interval.unwrap_or(0))),
        };
        self.table.attributes.keys().filter(|name| failures.has(name)).cloned().collect()
    }

    fn remove_peer(&mut self, now: Now, from: &str, message: &Message) {
        let Some(host) = message.attr("attr_host") else { return };
        // Older ones do not say whether the node shall be forgotten: it shall.
        let forget = message.attr("reap").is_none_or(|text| is_on(Some(text)));
        self.forget_values(host, from);
        self.erase_removed(now, host);
        if forget {
            let host = host.to_owned();
            self.cluster.with_peers(|peers| peers.purge(0, Some(&host)));
        }
    }

    fn forget_values(&mut self, host: &str, why: &str) {
        let text = format!("Removing all {host} attributes for node {why}");
        self.log(Level::Notice, text);
        self.table.forget(host);
    }

    /// A node has come, gone, or got a name.
    pub(crate) fn peer_changed(&mut self, now: Now, event: PeerEvent) {
        match event {
            PeerEvent::State { peer, .. } => {
                if peer.state == Some(State::Member) {
                    // A remote node has no attribute manager of its own. All are told, that
                    // what comes in between can be corrected.
                    if self.writer.is_us() && !peer.remote {
                        self.tell_all_values(now, Destination::All);
                    }
                    return self.write_homeless(now);
                }
                let Some(name) = peer.name else { return };
                self.forget_values(&name, "loss");
                self.erase_if_left(now, &name);
                if !peer.remote {
                    self.peer_gone(now, &name);
                }
            }
            PeerEvent::Processes { peer, .. } => {
                if peer.processes.has(messaging::cluster::Processes::CPG) {
                    self.add_voter(now);
                } else if let Some(name) = peer.name {
                    self.peer_gone(now, &name);
                }
            }
            PeerEvent::Named { .. } => self.write_homeless(now),
            PeerEvent::Removed { .. } => {}
            PeerEvent::Log { level, text } => self.log(level, text),
        }
    }

    fn peer_gone(&mut self, now: Now, name: &str) {
        self.lose_voter(now, name);
        self.not_expected(name);
    }
}
