//! Decides what a notification from the CIB manager means for the attribute manager.

use std::collections::BTreeSet;

use cib::Operation;
use ha_xml::NodeRef;
use pcmk_proto::cib::Incoming;

/// The XPath of the CIB's alert configuration.
pub(crate) const ALERTS_PATH: &str = "/cib/configuration/alerts";

/// The CIB clients whose changes keep the CIB consistent with the attribute table: the cluster's
/// daemons, and the tools that change transient attributes through the attribute manager.
const ATTRIBUTE_AWARE_CLIENTS: [&str; 25] = [
    "attrd",
    "cib",
    "crmd",
    "dc",
    "lrmd",
    "pacemakerd",
    "pengine",
    "stonithd",
    "stonith-ng",
    "tengine",
    "pacemaker-attrd",
    "pacemaker-based",
    "pacemaker-controld",
    "pacemaker-execd",
    "pacemaker-fenced",
    "pacemaker-remoted",
    "pacemaker-schedulerd",
    "attrd_updater",
    "crm_attribute",
    "crm_node",
    "crm_resource",
    "crm_ticket",
    "crm_master",
    "crm_standby",
    "crm_failcount",
];

// Bits of a refresh notification's `cib_change_section` field.
const SECTION_NODES: i64 = 1;
const SECTION_ALERTS: i64 = 2;
const SECTION_STATUS: i64 = 4;

pub(crate) fn changes_feature_set(notification: Incoming<'_>) -> bool {
    let Some(patch) = notification.patchset() else { return false };
    let root_changes = patch.elements().filter(|change| change.attr("path") == Some("/cib"));
    let mut lists = root_changes.filter_map(|change| change.child("change-list"));
    lists.any(|list| list.elements().any(|attr| attr.attr("name") == Some("crm_feature_set")))
}

pub(crate) fn may_change_alerts(notification: Incoming<'_>) -> bool {
    notification.reports_replacement(SECTION_ALERTS)
        || notification.patchset().is_some_and(touches_alerts)
}

/// [ATTR-10] If the change may have overwritten attributes in the CIB, returns its origin for the
/// log. The CIB manager of 2.1.5 does not name the client, but it does report replacements.
pub(crate) fn overwriter(notification: Incoming<'_>) -> Option<String> {
    if notification.reports_replacement(SECTION_NODES | SECTION_STATUS) {
        return Some("a node join or a replace operation".to_owned());
    }
    let client = unaware_client(notification)?;
    notification.patchset().is_some_and(touches_nodes_or_status).then(|| client.to_owned())
}

/// [ATTR-24] The IDs of the transient attributes that an unaware client's replacement has added.
pub(crate) fn restored_ids(notification: Incoming<'_>) -> BTreeSet<&str> {
    let is_replacement = notification.operation() == Some(Operation::Replace.name())
        && unaware_client(notification).is_some();
    let changes = notification.patchset().filter(|_| is_replacement).into_iter();
    let mut ids = BTreeSet::new();
    let changes = changes.flat_map(NodeRef::elements);
    for change in changes.filter(|it| it.attr("operation") == Some("create")) {
        let is_inside = change.attr("path").is_some_and(|it| it.contains("/transient_attributes"));
        let sections = change.descendants().filter(|it| it.is("transient_attributes"));
        let roots = sections.chain(is_inside.then_some(change));
        let pairs = roots.flat_map(NodeRef::descendants).filter(|it| it.is("nvpair"));
        ids.extend(pairs.filter_map(|pair| pair.attr("id")));
    }
    ids
}

pub(crate) fn is_from_attribute_manager(notification: Incoming<'_>) -> bool {
    matches!(notification.client_name(), Some("attrd" | "pacemaker-attrd"))
}

fn unaware_client(notification: Incoming<'_>) -> Option<&str> {
    let is_aware =
        |client: &str| ATTRIBUTE_AWARE_CLIENTS.iter().any(|name| name.eq_ignore_ascii_case(client));
    notification.client_name().filter(|client| !is_aware(client))
}

/// Whether a patchset may change the `alerts` section. Only format 2 lists its paths, so any other
/// format is assumed to do so.
fn touches_alerts(patch: NodeRef<'_>) -> bool {
    patch.attr("format") != Some("2")
        || patch.elements().filter(|change| change.is("change")).any(|change| {
            let is_inside = change.attr("path").is_some_and(|path| path.starts_with(ALERTS_PATH));
            is_inside || change.elements().any(|new| new.is("alerts") || new.is("configuration"))
        })
}

/// Whether a patchset may change the `nodes` or `status` section. Only format 2 lists its paths, so
/// any other format is assumed to do so.
fn touches_nodes_or_status(patch: NodeRef<'_>) -> bool {
    if patch.attr("format") != Some("2") {
        return true;
    }
    let sections = ["/cib/status", "/cib/configuration/nodes"];
    let changes = patch.elements().filter(|change| change.is("change"));
    changes.filter_map(|change| Some((change, change.attr("path")?))).any(|(change, path)| {
        let is_inside = sections.iter().any(|section| path.starts_with(section));
        // A change that creates a whole section has the path of the section's parent.
        is_inside || change.elements().any(|new| new.is("status") || new.is("nodes"))
    })
}
