//! [LRM-4] Writes an action as a history entry, `<lrm_rsc_op>`.

use std::borrow::Cow;

use agents::{Metadata, Parameter, Uniqueness};
use cib_status::{MAY_BE_PROMOTED, ON_FAIL, Record, Times};
use ha_xml::{Escaping, NodeId};
use pcmk_proto::xml::XmlBuilder;
use pcmk_types::key::{
    last_entry_id, last_failure_id, notify_key, op_key, unplanned_transition_key,
};
use pcmk_types::{ExecStatus, FeatureSet, Task, ocf};
use sched_model::digest::{
    escaped_operation_digest, escaped_unfiltered_digest, filter_parameters, unfiltered_digest,
};

use crate::local_resources::op::{Op, Parameters};

/// Writes entries. It holds what an entry needs besides the action itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EntryWriter<'a> {
    /// The controller's own node, for `on_node`.
    pub(crate) node: &'a str,
    /// `crm-debug-origin`
    pub(crate) origin: &'static str,
    /// The agent's metadata, if the action needs it and it is cached.
    pub(crate) metadata: Option<&'a Metadata>,
    /// The feature set of the DC.
    pub(crate) dc_feature_set: &'a str,
    /// The DC is a Systole up to release 549456fe, which uses one escaping at every feature set.
    pub(crate) has_early_systole_dc: bool,
    /// The resource's claim has the promoted role.
    pub(crate) is_promoted: bool,
    /// The resource is the connection to a remote or guest node.
    pub(crate) is_connection: bool,
    /// This controller has neither probed nor started the resource on its own node.
    pub(crate) is_only_claimed: bool,
}

impl EntryWriter<'_> {
    /// Adds an action to a resource's entries, or updates the entries with the same IDs. A failed
    /// non-recurring action has two: the last failure and the last action.
    pub(crate) fn add(self, xml: &mut XmlBuilder, parent: NodeId, op: &Op) {
        let op = as_recorded(op);
        self.add_as(xml, parent, &op, entry_identity(&op));
    }

    /// Adds an action only as the last failure.
    pub(crate) fn add_failure(self, xml: &mut XmlBuilder, parent: NodeId, op: &Op) {
        let (task, mut ids, reason) = entry_identity(op);
        ids.truncate(1);
        self.add_as(xml, parent, op, (task, ids, reason));
    }

    /// [LRM-21] Adds the entry of a monitor that is active and failing. The entry has the call ID,
    /// but no result, because only the last failure may show one.
    pub(crate) fn add_failing_monitor(self, xml: &mut XmlBuilder, parent: NodeId, op: &Op) {
        let mut active = Op { exec_ms: 0, queue_ms: 0, ..op.clone() };
        mark_pending(&mut active, op.recorded_change_s());
        active.call_id = op.call_id;
        let entry = self.write(xml, parent, &active, &op.op_key(), &op.action, None);
        xml.set_on(entry, cib_status::FAILING_CALL, &op.call_id.to_string());
    }

    /// Adds an action only as the last action, even if it has failed.
    pub(crate) fn add_last(self, xml: &mut XmlBuilder, parent: NodeId, op: &Op) {
        let (task, mut ids, reason) = entry_identity(op);
        let failure = last_failure_id(&op.rsc);
        ids.retain(|id| *id != failure);
        self.add_as(xml, parent, op, (task, ids, reason));
    }

    /// [SCHED-75] Adds `addr` to the metadata of a remote node's connection. It takes precedence over
    /// `server`, but the agent does not declare it, so its change would only cause a reload.
    fn with_address<'m>(self, metadata: &'m Metadata, op: &Op) -> Cow<'m, Metadata> {
        let mut metadata = Cow::Borrowed(metadata);
        if self.is_connection && op.meta("container").is_none() {
            let (name, uniqueness) = ("addr".to_owned(), Uniqueness::Unique);
            metadata.to_mut().parameters.push(Parameter {
                name,
                uniqueness,
                ..Parameter::default()
            });
        }
        metadata
    }

    fn add_as(
        self,
        xml: &mut XmlBuilder,
        parent: NodeId,
        op: &Op,
        (task, ids, reason): (&Task, Vec<String>, Option<&str>),
    ) {
        let mut entry = None;
        for id in ids {
            entry = Some(self.write(xml, parent, op, &id, task, reason));
        }
        // If there are two entries, only the second gets the digests.
        if let Some((entry, metadata)) = entry.zip(self.metadata) {
            let metadata = self.with_address(metadata, op);
            for (name, value) in digests(op, &metadata, self.dc_feature_set, self.escaping(op)) {
                xml.set_on(entry, name, &value);
            }
        }
    }

    fn write(
        self,
        xml: &mut XmlBuilder,
        history: NodeId,
        op: &Op,
        id: &str,
        task: &Task,
        reason: Option<&str>,
    ) -> NodeId {
        let key = op
            .transition_key
            .clone()
            .unwrap_or_else(|| unplanned_transition_key(op.call_id, op.expected_exit()));
        let changed_s = op.recorded_change_s();
        let times = Times { changed_s, exec_ms: op.exec_ms, queue_ms: op.queue_ms };
        // [PLAN-7] An undated result must not keep the time of its pending entry, which is by the
        // host's clock. A remote node's later failure could sort before it.
        let is_monitor_result = op.interval_ms > 0 && op.status == Some(ExecStatus::Done);
        let has_times = times != Times::default() || op.changed_s != 0 || is_monitor_result;
        let migrates = op.action.is_migration();
        let all = op.parameters.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let record = Record {
            id,
            key: &op_key(&op.rsc, task, op.interval_ms),
            task,
            interval_ms: op.interval_ms,
            transition_key: &key,
            call_id: op.call_id.into(),
            rc: op.exit,
            status: op.status.unwrap_or(ExecStatus::Pending),
            origin: Some(self.origin),
            feature_set: Some(feature_set_of(op)),
            reason: Some(reason.unwrap_or_default()),
            on_node: Some(self.node),
            times: has_times.then_some(times),
            migration: ["migrate_source", "migrate_target"]
                .map(|end| op.meta(end).filter(|_| migrates)),
            digest: Some(&escaped_operation_digest(all, self.escaping(op))),
        };
        let entry = record.write(xml.document_mut(), history);
        // The stop of a removed resource has none of its clone's meta-attributes.
        let is_of_promotable = self.is_promoted || op.meta("promoted_max").is_some();
        let is_result = op.status.is_some() && op.interval_ms == 0;
        if is_of_promotable && is_result && cib_status::hides_role(task, op.exit) {
            xml.set_on(entry, MAY_BE_PROMOTED, &self.is_promoted.to_string());
        }
        // [SCHED-131] The setting is lost if its operation or resource is deleted.
        let policy = ["ignore", "block"].into_iter().find(|it| op.has_on_fail(it));
        let policy = policy.or(self.is_refused_stop(op).then_some("block"));
        if let Some(policy) = policy.filter(|_| op.status.is_some() && op.has_failed()) {
            xml.set_on(entry, ON_FAIL, &format!("{}:{policy}", op.call_id));
        }
        entry
    }

    /// [CLAIM-21] Whether the agent has refused a stop that only a claim has caused. Upstream would
    /// have forgotten the resource if it is deleted, so this must not cost the node.
    fn is_refused_stop(self, op: &Op) -> bool {
        self.is_only_claimed
            && (&op.action, op.exit) == (&Task::Stop, ocf::NOT_INSTALLED)
            && op.meta("on_fail").is_none()
    }

    /// The escaping with which the DC calculates digests. With another one, it would restart a
    /// resource again and again if a parameter contains a character such as the apostrophe.
    fn escaping(self, op: &Op) -> Escaping {
        match self.has_early_systole_dc {
            true => Escaping::Current,
            false => Escaping::of(FeatureSet::parse(feature_set_of(op))),
        }
    }
}

/// The feature set of the DC that requested an action.
fn feature_set_of(op: &Op) -> &str {
    op.parameters.get("crm_feature_set").map_or(FeatureSet::DEFAULT_TEXT, String::as_str)
}

/// Notifications cannot fail, so a completed one is recorded as a success.
fn as_recorded(op: &Op) -> Op {
    let mut op = op.clone();
    if op.action == Task::Notify && op.status.is_some() {
        op.succeed();
    }
    op
}

/// The task and the entry IDs under which an action is recorded, and its exit reason if it has
/// failed. A reload is recorded as a start or a promotion if it was executed, and otherwise as a
/// monitor.
fn entry_identity(op: &Op) -> (&Task, Vec<String>, Option<&str>) {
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
        Task::MigrateTo | Task::MigrateFrom => {
            (task, vec![key], op.reason.as_deref().filter(|_| op.has_failed()))
        }
        _ if op.has_failed() => {
            let mut ids = Vec::from_iter(op.replaces_failure().then(|| last_failure_id(&op.rsc)));
            ids.extend((op.interval_ms == 0).then(last));
            (task, ids, op.reason.as_deref())
        }
        _ if op.interval_ms > 0 => (task, vec![key], None),
        _ => (task, vec![last()], None),
    }
}

/// The IDs of the entries that record a result. That of a failure comes first.
pub(crate) fn entry_ids(op: &Op) -> Vec<String> {
    entry_identity(op).1
}

/// The attributes with which the scheduler classifies a parameter change, besides `op-digest`:
/// - the names of the parameters that need a restart, and the digest of their values
/// - the names of the private parameters, and the digest of all others
///
/// Fence agents get them too.
fn digests(
    op: &Op,
    metadata: &Metadata,
    dc_feature_set: &str,
    escaping: Escaping,
) -> Vec<(&'static str, String)> {
    let mut all = Vec::new();
    let can_reload = metadata.supports_reload_agent() || metadata.supports_legacy_reload();
    if op.interval_ms == 0 && can_reload {
        let chosen: Vec<&Parameter> =
            matching_parameters(metadata, |parameter| needs_restart(metadata, parameter));
        let values =
            chosen.iter().filter_map(|parameter| op.parameters.get_key_value(&parameter.name));
        let values = values.map(|(name, value)| (name.as_str(), value.as_str()));
        let digest = escaped_unfiltered_digest(values, escaping);
        all.push(("op-force-restart", name_list(&chosen)));
        all.push(("op-restart-digest", digest));
    }
    let private = matching_parameters(metadata, |parameter| parameter.private);
    if !private.is_empty() {
        let public = public_parameters(op, metadata, dc_feature_set);
        let digest =
            unfiltered_digest(public.iter().map(|(name, value)| (name.as_str(), value.as_str())));
        all.push(("op-secure-params", name_list(&private)));
        all.push(("op-secure-digest", digest));
    }
    all
}

fn needs_restart(metadata: &Metadata, parameter: &Parameter) -> bool {
    if metadata.supports_reload_agent() {
        return !parameter.reloadable;
    }
    parameter.uniqueness == Uniqueness::Unique
}

/// The parameters that match, in the reverse order of the metadata, as upstream lists them.
fn matching_parameters(
    metadata: &Metadata,
    is_match: impl Fn(&Parameter) -> bool,
) -> Vec<&Parameter> {
    metadata.parameters.iter().rev().filter(|parameter| is_match(parameter)).collect()
}

/// The names, separated and surrounded by spaces, because the scheduler searches for ` NAME `.
/// Without parameters, the list is empty.
fn name_list(parameters: &[&Parameter]) -> String {
    if parameters.is_empty() {
        return String::new();
    }
    // Upstream adds the first space as a word of its own, so there are two.
    let names: Vec<&str> = parameters.iter().map(|parameter| parameter.name.as_str()).collect();
    format!("  {}  ", names.join(" "))
}

/// The parameters for the secure digest. From feature set 3.16.0, these are all but the private
/// ones. Before it, they are only the public ones that the metadata lists.
fn public_parameters(op: &Op, metadata: &Metadata, dc_feature_set: &str) -> Parameters {
    let is_new = FeatureSet::parse(dc_feature_set).has_full_secure_digest();
    let mut public =
        if is_new { filter_parameters(op.parameters.clone()) } else { Parameters::new() };
    for parameter in &metadata.parameters {
        match op.parameters.get(&parameter.name) {
            Some(value) if !parameter.private => {
                public.insert(parameter.name.clone(), value.clone());
            }
            _ => {
                public.remove(&parameter.name);
            }
        }
    }
    public
}

/// Gives an action the values with which a pending one is recorded.
pub(crate) fn mark_pending(op: &mut Op, now_s: i64) {
    op.call_id = -1;
    op.exit = ocf::UNKNOWN;
    op.status = None;
    op.reason = None;
    (op.started_s, op.changed_s) = (now_s, now_s);
}

/// Whether an exit status reports a resource's state instead of an error. The scheduler decides
/// whether it is a failure, even if the executor has reported one.
pub(crate) fn is_state(exit: i32) -> bool {
    const RUNNING_PROMOTED: i32 = 8;
    [ocf::NOT_RUNNING, RUNNING_PROMOTED, ocf::DEGRADED, ocf::DEGRADED_PROMOTED].contains(&exit)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// [SCHED-75]
    #[test]
    fn a_new_addr_restarts_the_connection_of_a_remote_node_but_not_of_a_guest() {
        let text = "<resource-agent name='remote'><version>1.1</version><parameters><parameter \
            name='server'/></parameters><actions><action name='reload-agent'/></actions></resource-agent>";
        let metadata = Metadata::parse(agents::Standard::Ocf, text).expect("metadata").metadata;
        let writer = EntryWriter {
            node: "n1",
            origin: "test",
            metadata: None,
            dc_feature_set: "3.19.6",
            has_early_systole_dc: false,
            is_promoted: false,
            is_connection: true,
            is_only_claimed: false,
        };
        for (meta, expected) in
            [("CRM_meta_timeout", "addr server"), ("CRM_meta_container", "server")]
        {
            let mut op = Op::default();
            op.parameters.insert(meta.into(), "1".into());
            let all =
                digests(&op, &writer.with_address(&metadata, &op), "3.19.6", Escaping::Current);
            assert_eq!((all[0].0, all[0].1.trim()), ("op-force-restart", expected));
        }
    }

    #[test]
    fn only_an_early_systole_dc_gets_the_current_escaping_at_an_old_feature_set() {
        let escaping = |version: &str| {
            let section = format!(
                "<crm_config><cluster_property_set id='s'><nvpair id='v' name='dc-version' \
                 value='{version}'/></cluster_property_set></crm_config>"
            );
            let section = ha_xml::Document::parse(section.as_bytes()).expect("XML");
            let (now, level) = (sansio::Now::default(), FeatureSet::PACEMAKER_2_1_5);
            let options = crate::options::Options::read(section.root(), now, level);
            let writer = EntryWriter {
                node: "n1",
                origin: "test",
                metadata: None,
                dc_feature_set: "3.16.1",
                has_early_systole_dc: options.has_early_systole_dc,
                is_promoted: false,
                is_connection: false,
                is_only_claimed: false,
            };
            let mut op = Op::default();
            op.parameters.insert("crm_feature_set".into(), "3.16.1".into());
            writer.escaping(&op)
        };
        assert_eq!(escaping("2.1.9-0.1.0"), Escaping::Current);
        assert_eq!(escaping("2.1.9-systole0.1.0"), Escaping::Legacy);
        assert_eq!(escaping("2.1.5-a3f44794f94"), Escaping::Legacy);
    }
}
