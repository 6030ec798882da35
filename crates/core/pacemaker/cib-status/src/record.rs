//! Writes `<lrm_rsc_op>`.

use ha_xml::{Document, NodeId};
use pcmk_types::key::transition_magic;
use pcmk_types::{ExecStatus, Task};

use crate::{Entry, History, add, set};

/// The content of a history entry. A field that is `None` is not written.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    /// The entry's ID.
    pub id: &'a str,
    /// The operation key.
    pub key: &'a str,
    /// The action's name.
    pub task: &'a Task,
    /// The interval of a recurring action, or 0.
    pub interval_ms: u32,
    /// The transition key.
    pub transition_key: &'a str,
    /// The executor's call ID, or -1 if there is none.
    pub call_id: i64,
    /// The OCF exit status.
    pub rc: i32,
    /// Whether the agent ran to its end.
    pub status: ExecStatus,
    /// The code that writes the entry.
    pub origin: Option<&'a str>,
    /// The DC's feature set.
    pub feature_set: Option<&'a str>,
    /// The exit reason.
    pub reason: Option<&'a str>,
    /// The node whose controller has executed the action.
    pub on_node: Option<&'a str>,
    /// When the action ran, and for how long.
    pub times: Option<Times>,
    /// The source and the target of a migration.
    pub migration: [Option<&'a str>; 2],
    /// The digest of all parameters.
    pub digest: Option<&'a str>,
}

/// The times of a [`Record`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// When the result last changed, in seconds since 1970.
    pub changed_s: i64,
    /// How long the agent ran.
    pub exec_ms: i32,
    /// How long the action was queued.
    pub queue_ms: i32,
}

impl Times {
    /// The times of an action that took no time.
    pub fn at(changed_s: i64) -> Self {
        Self { changed_s, ..Self::default() }
    }
}

impl<'a> Record<'a> {
    /// A pending action that does not recur, with none of the optional fields.
    pub fn pending(id: &'a str, key: &'a str, task: &'a Task, transition_key: &'a str) -> Self {
        Self {
            id,
            key,
            task,
            interval_ms: 0,
            transition_key,
            call_id: -1,
            rc: pcmk_types::ocf::UNKNOWN,
            status: ExecStatus::Pending,
            origin: None,
            feature_set: None,
            reason: None,
            on_node: None,
            times: None,
            migration: [None; 2],
            digest: None,
        }
    }

    /// Updates the entry with this ID in an `<lrm_resource>`, or adds it. The attributes are in
    /// upstream's order.
    pub fn write(&self, doc: &mut Document, history: NodeId) -> NodeId {
        let existing = History(doc.node(history)).entry(self.id).map(|entry| entry.0.id());
        let entry = existing.unwrap_or_else(|| add(doc, history, Entry::ELEMENT, &[]));
        let magic = transition_magic(self.status, self.rc, self.transition_key);
        let times = self.times.map(|it| [it.changed_s, it.exec_ms.into(), it.queue_ms.into()]);
        let times = times.map(|all| all.map(|time| time.to_string()));
        let time = |at: usize| times.as_ref().map(|all| &*all[at]);
        for (name, value) in [
            ("id", Some(self.id)),
            ("operation_key", Some(self.key)),
            ("operation", Some(self.task.as_str())),
            ("crm-debug-origin", self.origin),
            ("crm_feature_set", self.feature_set),
            ("transition-key", Some(self.transition_key)),
            ("transition-magic", Some(&magic)),
            ("exit-reason", self.reason),
            ("on_node", self.on_node),
            ("call-id", Some(&self.call_id.to_string())),
            ("rc-code", Some(&self.rc.to_string())),
            ("op-status", Some(&self.status.number().to_string())),
            ("interval", Some(&self.interval_ms.to_string())),
            ("last-rc-change", time(0)),
            ("exec-time", time(1)),
            ("queue-time", time(2)),
            ("migrate_source", self.migration[0]),
            ("migrate_target", self.migration[1]),
            ("op-digest", self.digest),
        ] {
            value.into_iter().for_each(|value| set(doc, entry, name, value));
        }
        entry
    }
}
