//! Restores the local node's attributes after the daemon alone was restarted [ATTR-17].
//!
//! Peers drop a node's values from memory when its attribute manager leaves the group, but the CIB
//! keeps them until the node leaves the cluster. A respawned daemon reads them from there before it
//! joins the group, and then sends them as ordinary updates, which any writer accepts.

use ha_xml::{Document, NodeRef};
use sansio::Now;

use crate::batch::{default_set_id, nvpair_id};
use crate::cib_link::CibLink;
use crate::message::{Message, PROTOCOL_ATTRIBUTE, Task};
use crate::peers::LocalNode;
use crate::update::SetType;

/// The attributes of all nodes that are joined members. The status is never stored on disk, so the
/// local node is among them only if its CIB manager and its membership outlived the restart.
const MEMBER_ATTRIBUTES: &str = "/cib/status/node_state[@join='member' and @in_ccm!='false' and \
    @in_ccm!='0' and @crmd!='offline' and @crmd!='0']/transient_attributes";

#[derive(Clone, Debug, Default)]
enum State {
    /// There is nothing to restore.
    #[default]
    Off,
    /// The daemon was respawned and is not connected to the CIB manager yet.
    Enabled,
    /// The query with this call ID is pending.
    Querying(i32),
    /// The reply, kept until the local node's ID is known.
    Loaded(Box<Document>),
    /// The updates were broadcast and have not all been delivered yet.
    InFlight,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Restoration {
    state: State,
}

impl Restoration {
    pub(crate) fn enable(&mut self) {
        self.state = State::Enabled;
    }

    /// Queries the saved values if the daemon was respawned. If it returns true, the daemon must
    /// wait for the result before it connects to the cluster.
    pub(crate) fn start(&mut self, cib: &mut CibLink, now: Now) -> bool {
        if matches!(self.state, State::Enabled)
            && let Some(call_id) = cib.query(now, MEMBER_ATTRIBUTES)
        {
            self.state = State::Querying(call_id);
            return true;
        }
        false
    }

    /// Handles the result of a CIB call if it was the query for the saved values, and returns
    /// whether it was.
    pub(crate) fn on_result(&mut self, call_id: i32, reply: Option<&Document>) -> bool {
        if !matches!(self.state, State::Querying(pending) if pending == call_id) {
            return false;
        }
        self.state = reply.map_or(State::Off, |reply| State::Loaded(Box::new(reply.snapshot())));
        true
    }

    /// Discards the saved values. The CIB manager has exited, so the node may have left the
    /// membership since the query.
    pub(crate) fn on_cib_lost(&mut self) {
        if matches!(self.state, State::Loaded(_)) {
            self.state = State::Off;
        }
    }

    /// Returns the updates that the caller must broadcast, or `None` if no saved attributes of the
    /// local node were found.
    pub(crate) fn take_updates(&mut self, local: &LocalNode) -> Option<Vec<Message>> {
        let State::Loaded(reply) = std::mem::take(&mut self.state) else { return None };
        let uuid = local.id.0.to_string();
        let saved = reply.root().descendants().find(|element| {
            element.is_element()
                && element.is("transient_attributes")
                && element.attr("id") == Some(&*uuid)
        })?;
        let mut updates = Vec::new();
        for set in saved.elements() {
            let pairs = set.elements();
            updates.extend(pairs.filter_map(|pair| update_for(&local.name, &uuid, set, pair)));
        }
        self.state = State::InFlight;
        Some(updates)
    }

    /// Whether the restored values are still in flight, so that the table cannot yet be used to
    /// overrule a peer.
    pub(crate) fn is_in_flight(&self) -> bool {
        matches!(self.state, State::InFlight)
    }

    /// Completes the restoration when the local node's update of the protocol attribute is
    /// delivered, which is sent after the restored values. Call this for every delivered update
    /// from the local node.
    pub(crate) fn on_local_update(&mut self, name: &str) {
        if name == PROTOCOL_ATTRIBUTE && self.is_in_flight() {
            self.state = State::Off;
        }
    }
}

/// The update that recreates an `nvpair`. Returns `None` if the pair's ID shows that no attribute
/// manager wrote it, because writing the value would then add a second `nvpair` of that name.
fn update_for(host: &str, uuid: &str, set: NodeRef<'_>, pair: NodeRef<'_>) -> Option<Message> {
    let set_type = SetType::parse(Some(set.name()))?;
    let set_id = set.attr("id").filter(|id| *id != default_set_id(uuid));
    let (name, value) = (pair.attr("name")?, pair.attr("value")?);
    if pair.attr("id")? != nvpair_id(set_id, uuid, name) {
        return None;
    }
    let mut update = Message::new(Task::Update);
    update.set("src", "pacemaker-attrd");
    update.set("attr_name", name);
    update.set("attr_value", value);
    update.set("attr_host", host);
    update.set("attr_host_id", uuid);
    update.set("attr_set_type", set_type.name());
    if let Some(set_id) = set_id {
        update.set("attr_set", set_id);
    }
    Some(update)
}
