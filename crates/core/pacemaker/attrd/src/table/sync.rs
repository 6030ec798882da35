//! Builds the `sync-response` messages that keep the tables of all nodes equal [ATTR-5].

use std::collections::BTreeSet;

use sansio::edge::Level;

use super::{Attribute, AttributeTable, Value, value_for_log, values_equal};
use crate::message::{Message, Task};
use crate::outputs::Outputs;
use crate::update::Update;

impl AttributeTable {
    /// A sync message with all values, or `None` if there are none.
    pub(crate) fn full_sync(&self) -> Option<Message> {
        self.sync_message(false, |_, _| true)
    }

    /// Marks all values as unseen. Call this before applying the writer's sync message, so that the
    /// values that the message lacks stay unseen.
    pub(crate) fn clear_seen(&mut self) {
        self.all_values_mut().for_each(|value| value.seen = false);
    }

    /// Checks a value that the peer `from` has synced for the local node, `host`. Returns true if
    /// it differs from the local value, which takes priority and must be broadcast.
    pub(crate) fn overrule(
        &mut self,
        out: &mut Outputs,
        from: &str,
        update: &Update,
        host: &str,
    ) -> bool {
        let (name, synced) = (&update.name, update.value.as_deref());
        let local = self.value(name, host);
        if values_equal(local, synced) {
            return false;
        }
        let [local, synced] = [local, synced].map(|value| value_for_log(name, value));
        let text = format!(
            "{name}[{host}]: local value '{local}' takes priority over '{synced}' from {from}"
        );
        out.log(Level::Notice, text);
        // If the local node has no such value, an unset one is needed to broadcast the deletion.
        if self.ensure_attribute(out, from, update)
            && let Some(attribute) = self.attributes.get_mut(name)
        {
            attribute.value_mut(host).seen = true;
        }
        true
    }

    /// A sync message with the local node's values that a peer had wrong and, if the peer is the
    /// writer, those that its sync message lacked. Returns `None` if there are none.
    pub(crate) fn local_corrections(
        &self,
        local_name: &str,
        overruled: &BTreeSet<String>,
        is_from_writer: bool,
    ) -> Option<Message> {
        self.sync_message(true, |name, value| {
            value.host.eq_ignore_ascii_case(local_name)
                && (overruled.contains(name) || (is_from_writer && !value.seen))
        })
    }

    /// Handles the delivery of the local node's own sync message, and returns a new one with the
    /// values that have changed since it was built, if any. Updates that were in flight at that
    /// time were delivered first, so the old message has just reverted them on the peers. Upstream
    /// leaves the nodes inconsistent.
    pub(crate) fn resync_stale(&mut self, own_sync: &Message) -> Option<Message> {
        let mut stale = BTreeSet::new();
        for element in own_sync.root().elements() {
            let Ok(Update { name, host: Some(host), value, .. }) = Update::parse(element, None)
            else {
                continue;
            };
            if self.value(&name, &host) == value.as_deref() {
                continue;
            }
            if let Some(attribute) = self.attributes.get_mut(&name) {
                // If the node has left in the meantime, this adds an unset value to broadcast.
                attribute.value_mut(&host);
                stale.insert((name, host.to_ascii_lowercase()));
            }
        }
        self.sync_message(false, |name, value| {
            stale.contains(&(name.to_owned(), value.host.to_ascii_lowercase()))
        })
    }

    /// A sync message with the values that `filter` selects, or `None` if there are none. With
    /// `force_write`, dampened attributes are to be written even if the values do not change.
    fn sync_message(
        &self,
        force_write: bool,
        filter: impl Fn(&str, &Value) -> bool,
    ) -> Option<Message> {
        let mut message = None;
        for (name, attribute) in self.iter() {
            for value in attribute.values().filter(|value| filter(name, value)) {
                let message = message.get_or_insert_with(|| Message::new(Task::SyncResponse));
                add_value(message, name, attribute, value, force_write);
            }
        }
        message
    }
}

fn add_value(
    message: &mut Message,
    name: &str,
    attribute: &Attribute,
    value: &Value,
    force_write: bool,
) {
    let element = message.add_child("value");
    let mut set = |field: &str, text: Option<&str>| {
        if let Some(text) = text {
            message.set_on(element, field, text);
        }
    };
    let flag = |is_set: bool| Some(if is_set { "1" } else { "0" });
    // Whole seconds are sent without a unit, which every version can parse.
    let dampening = match attribute.dampening_ms % 1000 {
        0 => (attribute.dampening_ms / 1000).to_string(),
        _ => format!("{}ms", attribute.dampening_ms),
    };
    set("attr_name", Some(name));
    set("attr_set_type", Some(attribute.set_type.name()));
    set("attr_set", attribute.set_id.as_deref());
    set("attr_user", value.user.as_deref());
    set("attr_host", Some(&value.host));
    if value.node_id > 0 {
        set("attr_host_id", Some(&value.node_id.to_string()));
    }
    if value.remote {
        set("attr_is_remote", flag(true));
    }
    set("attr_value", value.current.as_deref());
    set("attr_dampening", Some(&dampening));
    set("attr_is_private", flag(attribute.private));
    set("attrd_is_force_write", flag(force_write && attribute.dampening_ms > 0));
}
