//! An action as an entry of the history: `<lrm_rsc_op>`.

use agents::{Metadata, Parameter, Uniqueness};
use cib_status::{Record, Times};
use ha_xml::NodeId;
use pcmk_proto::xml::Text;
use pcmk_types::key::{
    last_entry_id, last_failure_id, notify_key, op_key, unplanned_transition_key,
};
use pcmk_types::{ExecStatus, FeatureSet, Task, ocf};
use sched_model::digest::{filtered, of_exactly, of_parameters};

use crate::local_resources::op::{Op, Parameters};

/// Who writes an entry, and what is known beside the action.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Writer<'a> {
    /// The node whose controller writes.
    pub(crate) node: &'a str,
    /// `crm-debug-origin`
    pub(crate) origin: &'static str,
    /// What the agent says of itself, where the action depends on it.
    pub(crate) metadata: Option<&'a Metadata>,
    /// The feature set of the DC.
    pub(crate) dc_level: &'a str,
}

impl Writer<'_> {
    /// Adds an action to a resource's entries, or renews those that it has. A
    /// failure that is not of a recurring action is there twice: as the last
    /// failure, and as the last action.
    pub(crate) fn add(self, text: &mut Text, parent: NodeId, op: &Op) {
        let op = told(op);
        self.add_as(text, parent, &op, identity(&op));
    }

    /// Adds an action only as the last failure.
    pub(crate) fn add_failure(self, text: &mut Text, parent: NodeId, op: &Op) {
        let (task, mut ids, reason) = identity(op);
        ids.truncate(1);
        self.add_as(text, parent, op, (task, ids, reason));
    }

    /// Adds what was done last, whatever became of it, and no failure.
    pub(crate) fn add_last(self, text: &mut Text, parent: NodeId, op: &Op) {
        let (task, mut ids, reason) = identity(op);
        let failure = last_failure_id(&op.rsc);
        ids.retain(|id| *id != failure);
        self.add_as(text, parent, op, (task, ids, reason));
    }

    fn add_as(
        self,
        text: &mut Text,
        parent: NodeId,
        op: &Op,
        (task, ids, reason): (&Task, Vec<String>, Option<&str>),
    ) {
        let mut entry = None;
        for id in ids {
            entry = Some(self.write(text, parent, op, &id, task, reason));
        }
        // Of two entries the last one has them.
        if let Some((entry, metadata)) = entry.zip(self.metadata) {
            for (name, value) in digests(op, metadata, self.dc_level) {
                text.set_of(entry, name, &value);
            }
        }
    }

    fn write(
        self,
        text: &mut Text,
        history: NodeId,
        op: &Op,
        id: &str,
        task: &Task,
        reason: Option<&str>,
    ) -> NodeId {
        let level =
            op.parameters.get("crm_feature_set").map_or(FeatureSet::DEFAULT_TEXT, String::as_str);
        let key =
            op.key.clone().unwrap_or_else(|| unplanned_transition_key(op.call, op.expected()));
        let recurs = op.interval_ms != 0 && op.changed_s != 0;
        let changed_s = if recurs { op.changed_s } else { op.begun_s };
        let times = Times { changed_s, exec_ms: op.exec_ms, queue_ms: op.queue_ms };
        let migrates = op.action.is_migration();
        let all = op.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let record = Record {
            id,
            key: &op_key(&op.rsc, task, op.interval_ms),
            task,
            interval_ms: op.interval_ms,
            transition_key: &key,
            call_id: op.call.into(),
            rc: op.exit,
            status: op.status.unwrap_or(ExecStatus::Pending),
            origin: Some(self.origin),
            feature_set: Some(level),
            reason: Some(reason.unwrap_or_default()),
            on_node: Some(self.node),
            times: (times != Times::default() || op.changed_s != 0).then_some(times),
            migration: ["migrate_source", "migrate_target"]
                .map(|end| op.meta(end).filter(|_| migrates)),
            digest: Some(&of_parameters(all)),
        };
        record.write(text.document_mut(), history)
    }
}

/// Notifications cannot fail.
fn told(op: &Op) -> Op {
    let mut op = op.clone();
    if op.action == Task::Notify && op.status.is_some() {
        op.succeed();
    }
    op
}

/// Under which action and which ids it is recorded, and the reason where it has
/// failed. A reload that went well is a start or a promotion to the scheduler, else a monitor.
fn identity(op: &Op) -> (&Task, Vec<String>, Option<&str>) {
    let task = match &op.action {
        _ if op.keeps_promotion => &Task::Promote,
        Task::Reload | Task::ReloadAgent if op.status == Some(ExecStatus::Done) => &Task::Start,
        Task::Reload | Task::ReloadAgent => &Task::Monitor,
        other => other,
    };
    let last = || last_entry_id(&op.rsc);
    let key = op_key(&op.rsc, task, op.interval_ms);
    match task {
        Task::Notify => {
            let part = |name| op.meta(name).unwrap_or_default();
            let id = notify_key(&op.rsc, part("notify_type"), &part("notify_operation").into());
            (task, vec![id], None)
        }
        Task::MigrateTo | Task::MigrateFrom => (task, vec![key], None),
        _ if op.has_failed() => {
            let mut ids = vec![last_failure_id(&op.rsc)];
            ids.extend((op.interval_ms == 0).then(last));
            (task, ids, op.reason.as_deref())
        }
        _ if op.interval_ms > 0 => (task, vec![key], None),
        _ => (task, vec![last()], None),
    }
}

/// The IDs of the entries that record a result. That of a failure comes first.
pub(crate) fn entry_ids(op: &Op) -> Vec<String> {
    identity(op).1
}

/// What the scheduler judges changed parameters by, beside the digest of all: names
/// of those that need a restart with the digest of these, and names of private ones
/// with the digest of all others. Of fence agents, too.
fn digests(op: &Op, metadata: &Metadata, dc_level: &str) -> Vec<(&'static str, String)> {
    let mut all = Vec::new();
    let can_reload = metadata.supports_reload_agent() || metadata.supports_legacy_reload();
    if op.interval_ms == 0 && can_reload {
        let chosen: Vec<&Parameter> = listed(metadata, |one| needs_restart(metadata, one));
        let values = chosen.iter().filter_map(|one| op.parameters.get_key_value(&one.name));
        let digest = of_exactly(values.map(|(name, value)| (name.as_str(), value.as_str())));
        all.push(("op-force-restart", words(&chosen)));
        all.push(("op-restart-digest", digest));
    }
    let private = listed(metadata, |one| one.private);
    if !private.is_empty() {
        let open = not_private(op, metadata, dc_level);
        let digest = of_exactly(open.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        all.push(("op-secure-params", words(&private)));
        all.push(("op-secure-digest", digest));
    }
    all
}

fn needs_restart(metadata: &Metadata, parameter: &Parameter) -> bool {
    if metadata.supports_reload_agent() {
        return !parameter.reloadable;
    }
    parameter.uniqueness == Uniqueness::Alone
}

/// The last of the description first, as the reference lists them.
fn listed(metadata: &Metadata, is_meant: impl Fn(&Parameter) -> bool) -> Vec<&Parameter> {
    metadata.parameters.iter().rev().filter(|one| is_meant(one)).collect()
}

/// Names between blanks, one before and one behind: the scheduler looks for
/// ` NAME `. Empty where there are none.
fn words(parameters: &[&Parameter]) -> String {
    if parameters.is_empty() {
        return String::new();
    }
    // The first blank is a word of its own to the reference, hence two.
    let names: Vec<&str> = parameters.iter().map(|one| one.name.as_str()).collect();
    format!("  {}  ", names.join(" "))
}

/// What may be seen: from 3.16.0 all but the private parameters, before only those
/// that the agent describes.
fn not_private(op: &Op, metadata: &Metadata, dc_level: &str) -> Parameters {
    let is_new = FeatureSet::parse(dc_level).has_full_secure_digest();
    let mut open = if is_new { filtered(op.parameters.clone()) } else { Parameters::new() };
    for parameter in &metadata.parameters {
        match op.parameters.get(&parameter.name) {
            Some(value) if !parameter.private => {
                open.insert(parameter.name.clone(), value.clone());
            }
            _ => {
                open.remove(&parameter.name);
            }
        }
    }
    open
}

/// An action that has not ended is recorded with this.
pub(crate) fn pending(op: &mut Op, now_s: i64) {
    op.call = -1;
    op.exit = ocf::UNKNOWN;
    op.status = None;
    op.reason = None;
    (op.begun_s, op.changed_s) = (now_s, now_s);
}

/// Whether an exit status is for the scheduler to judge, although the executor
/// calls it an error.
pub(crate) fn is_state(exit: i32) -> bool {
    const RUNNING_PROMOTED: i32 = 8;
    [ocf::NOT_RUNNING, RUNNING_PROMOTED, ocf::DEGRADED, ocf::DEGRADED_PROMOTED].contains(&exit)
}
