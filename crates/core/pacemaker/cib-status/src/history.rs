//! Reads `<lrm_resource>`, the history of a resource on a node.

use std::cmp::Ordering;

use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::{ExecStatus, Task};

use crate::{Entry, NodeState, add};

/// [CLAIM-14] The attribute of an `<lrm_resource>` on the target of a migration. Its value is the
/// call ID of the history's last action, or 0, so that the next action ends its effect.
pub const EXPECTED_ARRIVAL: &str = "arrival-expected-after";
/// [CLAIM-14] The attribute of a claim whose `migrate_to` may still be running: the target's name.
pub const MIGRATING_TO: &str = "migrating-to";

/// The history of one resource on one node.
#[derive(Clone, Copy, Debug)]
pub struct History<'a>(pub NodeRef<'a>);

/// A post-notification that a clone instance is still waiting for: the instance has had the
/// pre-notification of an action, or has started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwedNotification<'a> {
    /// The action's name.
    pub task: Task,
    /// The names of the nodes on which the action was to run, separated by spaces.
    pub nodes: &'a str,
}

impl<'a> History<'a> {
    /// The histories in an `<lrm>`.
    pub fn all_in(lrm: NodeRef<'a>) -> impl Iterator<Item = Self> {
        lrm.child("lrm_resources").into_iter().flat_map(NodeRef::elements).map(Self)
    }

    /// The resource's ID. Only the instances of a unique clone have a number.
    pub fn id(self) -> &'a str {
        self.0.xml_id().unwrap_or_default()
    }

    /// The state that contains this history.
    pub fn node(self) -> Option<NodeState<'a>> {
        self.0.ancestors().find(|element| element.is("node_state")).map(NodeState)
    }

    /// Whether the resource is the connection to a remote node.
    pub fn is_connection(self) -> bool {
        self.0.attr("type") == Some("remote") && self.0.attr("provider") == Some("pacemaker")
    }

    /// Whether the resource is a fence device.
    pub fn is_fence_device(self) -> bool {
        self.0.attr("class") == Some("stonith")
    }

    /// Whether a migration may bring the resource to this node, or may have brought it, after its
    /// last action here.
    pub fn expects_arrival(self) -> bool {
        let mark = self.0.attr(EXPECTED_ARRIVAL).and_then(|call| call.parse().ok());
        mark.is_some() && mark == self.last_action().map_or(Some(0), Entry::call_id)
    }

    /// The entry that shows an unfinished migration away from this node, and the target's name. That
    /// is a pending `migrate_to`, or a claim with the attribute [`MIGRATING_TO`].
    pub fn pending_migration(self) -> Option<(Entry<'a>, &'a str)> {
        let own = self.entries().filter(|it| it.task() == Task::MigrateTo && it.is_pending());
        let claims = self.entries().filter(|it| it.claim().is_some());
        let targets = own.map(|it| (it, it.migration_target()));
        let mut all = targets.chain(claims.map(|it| (it, it.0.attr(MIGRATING_TO))));
        all.find_map(|(entry, target)| Some((entry, target.filter(|it| !it.is_empty())?)))
    }

    /// The entries, in no particular order.
    pub fn entries(self) -> impl Iterator<Item = Entry<'a>> {
        self.0.elements().filter_map(Entry::of)
    }

    /// The entry with this ID.
    pub fn entry(self, id: &str) -> Option<Entry<'a>> {
        self.0.child_with_id(Entry::ELEMENT, id).map(Entry)
    }

    /// The `_last_0` entry, which each action replaces unless it recurs or is a migration.
    pub fn last(self) -> Option<Entry<'a>> {
        self.entries().find(|entry| entry.id().ends_with("_last_0"))
    }

    /// The entry of the last unexpected result.
    pub fn last_failure(self) -> Option<Entry<'a>> {
        self.entries().find(|entry| entry.is_last_failure())
    }

    /// [LRM-22] The entry of the latest failure. That is the last action, if its failure is ignored
    /// and has not replaced an earlier one.
    pub fn latest_failure(self) -> Option<Entry<'a>> {
        self.last()
            .filter(|it| it.on_fail() == Some("ignore"))
            .into_iter()
            .chain(self.last_failure())
            .max_by_key(|it| it.call_id().unwrap_or(u32::MAX))
    }

    /// The latest entry that is not recurring. One without a call ID is pending or lost, and
    /// counts as the latest, unless it is lost and the same DC has requested another action since.
    pub fn last_action(self) -> Option<Entry<'a>> {
        let actions = || self.entries().filter(|entry| !entry.is_recurring());
        let is_superseded = |entry: &Entry<'_>| {
            entry.call_id().is_none()
                && !entry.is_pending()
                && actions().any(|it| it.transition_order(*entry).is_some_and(Ordering::is_gt))
        };
        let current = actions().filter(|entry| !is_superseded(entry));
        current.max_by_key(|entry| entry.call_id().unwrap_or(u32::MAX))
    }

    /// Whether the only result is that of a probe that failed because its executor was not
    /// connected. It shows nothing about the resource.
    pub fn is_lost_probe(self) -> bool {
        let is_lost = |entry: Entry<'_>| entry.status() == Some(ExecStatus::NotConnected);
        self.entries().any(is_lost)
            && self.entries().all(|entry| {
                entry.is_probe()
                    && entry.claim().is_none()
                    && (is_lost(entry) || entry.is_pending())
            })
    }

    /// The post-notifications that the instance is waiting for.
    pub fn owed_notifications(self) -> impl Iterator<Item = OwedNotification<'a>> {
        let owed = self.0.elements().filter(|element| element.is(OwedNotification::ELEMENT));
        owed.filter_map(|it| {
            Some(OwedNotification { task: it.xml_id()?.into(), nodes: it.attr("nodes")? })
        })
    }
}

impl OwedNotification<'_> {
    /// The name of the element. Its ID is the task.
    pub const ELEMENT: &'static str = "owed_notification";

    /// Appends the element to an `<lrm_resource>`.
    pub fn write(&self, doc: &mut Document, history: NodeId) {
        add(doc, history, Self::ELEMENT, &[("id", self.task.as_str()), ("nodes", self.nodes)]);
    }
}
