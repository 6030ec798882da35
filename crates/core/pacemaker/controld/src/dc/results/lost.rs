//! The history entry for an action whose result did not arrive.

use cib_status::{Entry, MAY_BE_PROMOTED, ON_FAIL, Record, Times};
use ha_xml::{Document, Escaping};
use pcmk_types::FeatureSet;
use pcmk_types::key::op_key;
use pcmk_types::ocf;
use pcmk_types::{ExecStatus, Task};
use sched_model::digest::escaped_operation_digest;
use transition::Action;

use crate::dc::transition::ignores_failure;
use crate::xml::{add, element, set};

const ORIGIN: &str = "controller";

/// [CTRL-24] Whether a DC has written this entry. Its action has already been confirmed as failed,
/// so the entry counts like a result that arrives after its transition.
pub(super) fn is_timeout_entry(entry: Entry<'_>) -> bool {
    entry.0.attr("crm-debug-origin") == Some(ORIGIN)
        && entry.status() == Some(ExecStatus::Timeout)
        && entry.call_id().is_none()
}

/// The operation key of `action`, and a `<node_state>` that records it as timed out. Returns
/// `None` for actions that have no history. `is_promoted` is the instance's role before the action.
pub(super) fn timeout_entry(
    action: &Action,
    key: &str,
    is_promoted: bool,
    feature_set: FeatureSet,
    time_s: i64,
) -> Option<(String, Document)> {
    let header = &action.header;
    let unrecorded = [Task::Cancel, Task::Delete, Task::Notify, Task::MetaData];
    let (Some(node), Some(rsc)) = (&header.node, &action.resource) else { return None };
    if unrecorded.contains(&header.operation) {
        return None;
    }
    // Without a digest, the scheduler would take the resource's definition for changed.
    let parameters = action.attributes.iter().chain(&action.parameters);
    let parameters = parameters.map(|(name, value)| (&**name, &**value));
    let digest = escaped_operation_digest(parameters, Escaping::of(feature_set));
    let feature_set = feature_set.to_string();
    let interval = action.interval_ms();
    let operation = op_key(&rsc.id, &header.operation, interval);
    let failure = format!("{}_last_failure_0", rsc.id);
    let ids = match header.operation {
        Task::MigrateTo | Task::MigrateFrom => vec![operation.clone()],
        _ if interval > 0 => vec![failure],
        _ => vec![format!("{}_last_0", rsc.id), failure],
    };
    let hides_role = (is_promoted || action.meta("promoted_max").is_some())
        && interval == 0
        && cib_status::hides_role(&header.operation, ocf::UNKNOWN_ERROR);
    let router = header.router.as_deref().unwrap_or(&node.name);
    let reason = format!("Controller on {router} did not return result in time");
    let mut state = element("node_state", &[("id", &node.uuid), ("uname", &node.name)]);
    let root = state.root().id();
    let lrm = add(&mut state, root, "lrm", &[("id", &node.uuid)]);
    let list = add(&mut state, lrm, "lrm_resources", &[]);
    let resource = add(&mut state, list, "lrm_resource", &[("id", &rsc.id)]);
    for (name, value) in [("type", &rsc.agent), ("class", &rsc.class), ("provider", &rsc.provider)]
    {
        if let Some(value) = value {
            set(&mut state, resource, name, value);
        }
    }
    for id in ids {
        let record = Record {
            interval_ms: interval,
            rc: ocf::UNKNOWN_ERROR,
            status: ExecStatus::Timeout,
            origin: Some(ORIGIN),
            feature_set: Some(&feature_set),
            reason: Some(&reason),
            on_node: Some(&node.name),
            times: Some(Times::at(time_s)),
            digest: Some(&digest),
            // Without both ends of a migration the scheduler would stop the resource at one only.
            migration: ["migrate_source", "migrate_target"].map(|end| action.meta(end)),
            ..Record::pending(&id, &operation, &header.operation, key)
        };
        let entry = record.write(&mut state, resource);
        if hides_role {
            set(&mut state, entry, MAY_BE_PROMOTED, &is_promoted.to_string());
        }
        if ignores_failure(action) {
            set(&mut state, entry, ON_FAIL, &format!("{}:ignore", record.call_id));
        }
    }
    Some((operation, state))
}
