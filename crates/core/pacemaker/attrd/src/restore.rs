//! Restores the local node's attributes after the daemon alone was restarted [ATTR-17].
//!
//! Peers drop a node's values from memory when its attribute manager leaves the group, but the CIB
//! keeps them until the node leaves the cluster. A respawned daemon reads them from there before it
//! joins the group, and then sends them as ordinary updates, which any writer accepts.

use cib::{CallOptions, Operation};
use ha_xml::{Document, NodeRef};
use messaging::cluster::Destination;
use pcmk_proto::cib::session::Call;
use sansio::Now;
use sansio::cluster::Node;
use sansio::edge::Level;

use crate::Attrs;
use crate::message::Message;
use crate::peers::PROTOCOL_ATTRIBUTE;
use crate::table::SetType;
use crate::writes::{default_set_id, pair_id};

/// The attributes of all nodes that are joined members. The status is never stored on disk, so the
/// local node is among them only if its CIB manager and its membership outlived the restart.
const OF_MEMBERS: &str = "/cib/status/node_state[@join='member' and @in_ccm!='false' and \
    @in_ccm!='0' and @crmd!='offline' and @crmd!='0']/transient_attributes";

/// The progress of the restoration.
#[derive(Clone, Debug, Default)]
pub(crate) enum Restoration {
    /// There is nothing to restore.
    #[default]
    Off,
    /// The daemon was respawned and is not connected to the CIB manager yet.
    Wanted,
    /// The query with this call number is pending.
    Querying(i32),
    /// The reply, kept until the local node's ID is known.
    Loaded(Box<Document>),
    /// The updates were broadcast.
    Sent,
}

impl Attrs {
    /// Connects to the cluster, after reading the saved values if the daemon was respawned.
    pub(crate) fn start_cluster(&mut self, now: Now) {
        if matches!(self.restoration, Restoration::Wanted) {
            let options = CallOptions::XPATH.with(CallOptions::SCOPE_LOCAL);
            let call = Call { section: Some(OF_MEMBERS), options, ..Call::new(Operation::Query) };
            if let Some(call) = self.cib.call(now, call) {
                self.restoration = Restoration::Querying(call);
                return;
            }
        }
        self.cluster.start();
    }

    /// Handles the result of a CIB call if it was that query, and returns whether it was.
    pub(crate) fn saved_values_read(&mut self, call: i32, reply: Option<&Document>) -> bool {
        if !matches!(self.restoration, Restoration::Querying(asked) if asked == call) {
            return false;
        }
        let saved = reply.map(|reply| Restoration::Loaded(Box::new(reply.snapshot())));
        self.restoration = saved.unwrap_or_default();
        self.cluster.start();
        true
    }

    /// The CIB manager has exited, so the node may have left the membership since the query.
    pub(crate) fn discard_saved_values(&mut self) {
        if matches!(self.restoration, Restoration::Loaded(_)) {
            self.restoration = Restoration::Off;
        }
    }

    /// Broadcasts the saved values of the local node. Returns false if there are none to restore.
    pub(crate) fn restore(&mut self, now: Now, node: Node) -> bool {
        let Restoration::Loaded(reply) = std::mem::take(&mut self.restoration) else {
            return false;
        };
        let uuid = node.0.to_string();
        let is_own = |element: &NodeRef<'_>| {
            element.is_element()
                && element.is("transient_attributes")
                && element.attr("id") == Some(&*uuid)
        };
        let Some(own) = reply.root().descendants().find(is_own) else { return false };
        let mut count = 0;
        for set in own.elements() {
            for pair in set.elements() {
                let Some(update) = self.update_for(&uuid, set, pair) else { continue };
                count += usize::from(self.send(now, Destination::All, update, false));
            }
        }
        let text = format!("Restoring {count} attributes of the local node after a restart");
        self.log(Level::Notice, text);
        self.restoration = Restoration::Sent;
        true
    }

    /// Whether the restored values are still in flight, so that the table cannot yet be used to
    /// contradict a peer.
    pub(crate) fn is_restoring(&self) -> bool {
        matches!(self.restoration, Restoration::Sent)
    }

    /// Ends the restoration when the protocol attribute, which is sent after the values, returns.
    pub(crate) fn note_own_update(&mut self, name: &str) {
        if name == PROTOCOL_ATTRIBUTE && self.is_restoring() {
            self.restoration = Restoration::Off;
        }
    }

    /// The update that recreates a pair. A pair that no attribute manager wrote is left alone,
    /// because writing it would add a second pair of that name.
    fn update_for(&self, uuid: &str, set: NodeRef<'_>, pair: NodeRef<'_>) -> Option<Message> {
        let set_type = SetType::named(Some(set.name()))?;
        let set_id = set.attr("id").filter(|id| *id != default_set_id(uuid));
        let (name, value) = (pair.attr("name")?, pair.attr("value")?);
        if pair.attr("id")? != pair_id(set_id, uuid, name) {
            return None;
        }
        let mut update = Message::new("update");
        update.set("src", "pacemaker-attrd");
        update.set("attr_name", name);
        update.set("attr_value", value);
        update.set("attr_host", self.own_name());
        update.set("attr_host_id", uuid);
        update.set("attr_set_type", set_type.name());
        if let Some(set_id) = set_id {
            update.set("attr_set", set_id);
        }
        Some(update)
    }
}
