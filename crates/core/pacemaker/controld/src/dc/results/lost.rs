//! The history entry for an action whose result did not arrive.

use ha_xml::Document;
use pcmk_types::ExecStatus;
use pcmk_types::FeatureSet;
use pcmk_types::key::{op_key, transition_magic};
use pcmk_types::ocf;
use transition::Action;

use crate::xml::{add, element, set};

/// The operation key of `action`, and a `<node_state>` that records it as timed out. Returns
/// `None` for actions that have no history.
pub(super) fn timeout_entry(
    action: &Action,
    key: &str,
    feature_set: FeatureSet,
    time_s: i64,
) -> Option<(String, Document)> {
    let header = &action.header;
    let unrecorded = ["cancel", "delete", "notify", "meta-data"];
    let (Some(place), Some(rsc)) = (&header.node, &action.resource) else { return None };
    if unrecorded.contains(&&*header.operation) {
        return None;
    }
    let (time, feature_set) = (time_s.to_string(), feature_set.to_string());
    let interval = action.interval_ms();
    let operation = op_key(&rsc.id, &header.operation, interval);
    let failure = format!("{}_last_failure_0", rsc.id);
    let ids = match &*header.operation {
        "migrate_to" | "migrate_from" => vec![operation.clone()],
        _ if interval > 0 => vec![failure],
        _ => vec![format!("{}_last_0", rsc.id), failure],
    };
    // Without both ends of a migration the scheduler would stop the resource at one only.
    let ends = ["migrate_source", "migrate_target"].map(|end| Some((end, action.meta(end)?)));
    let (status, rc) = (ExecStatus::Timeout.number().to_string(), "1");
    let magic = transition_magic(ExecStatus::Timeout, ocf::UNKNOWN_ERROR, key);
    let router = header.router.as_deref().unwrap_or(&place.name);
    let reason = format!("Controller on {router} did not return result in time");
    let mut state = element("node_state", &[("id", &place.uuid), ("uname", &place.name)]);
    let root = state.root().id();
    let lrm = add(&mut state, root, "lrm", &[("id", &place.uuid)]);
    let list = add(&mut state, lrm, "lrm_resources", &[]);
    let resource = add(&mut state, list, "lrm_resource", &[("id", &rsc.id)]);
    for (name, value) in [("type", &rsc.agent), ("class", &rsc.class), ("provider", &rsc.provider)]
    {
        if let Some(value) = value {
            set(&mut state, resource, name, value);
        }
    }
    let attributes = [
        ("operation_key", operation.as_str()),
        ("operation", &header.operation),
        ("crm-debug-origin", "controller"),
        ("crm_feature_set", &feature_set),
        ("transition-key", key),
        ("transition-magic", &magic),
        ("exit-reason", &reason),
        ("on_node", &place.name),
        ("call-id", "-1"),
        ("rc-code", rc),
        ("op-status", &status),
        ("interval", &interval.to_string()),
        ("last-rc-change", &time),
        ("exec-time", "0"),
        ("queue-time", "0"),
    ];
    for id in ids {
        let entry = add(&mut state, resource, "lrm_rsc_op", &[("id", &id)]);
        for (name, value) in attributes.into_iter().chain(ends.into_iter().flatten()) {
            set(&mut state, entry, name, value);
        }
    }
    Some((operation, state))
}
