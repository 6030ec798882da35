//! Withdraws the findings that an ACL may have caused by hiding a part of the CIB.

use ha_xml::{Document, NodeRef};
use pcmk_types::boolean::is_true;

use crate::audit::{Evidence, Report, section};

/// The findings that follow from something being absent from the CIB.
#[rustfmt::skip]
const FROM_ABSENCE: [&str; 18] = [
    "agent-missing", "cloned-filesystem", "colocation-without-order", "configuration-warning",
    "dlm-quorum-policy", "duplicate-parameter", "fence-race", "fencing-level",
    "invalid-configuration", "missing-monitor", "missing-parameter", "node-failure",
    "operation-timeout", "resource-down", "sbd-no-reset", "shared-plug", "unfenceable-node",
    "unknown-node",
];

pub(crate) fn restrict(evidence: &Evidence, cib: &Document, report: &mut Report) {
    let user = evidence.nodes.values().find_map(|facts| facts.unprivileged_user.as_deref());
    let Some(user) = user.filter(|user| !sees_everything(cib, user)) else { return };
    let has_status = crate::offline::has_status(cib);
    report.findings.retain(|it| match it.code {
        "no-dc" | "unclean-node" => has_status,
        // With a node as its subject, this finding is about corosync.conf.
        "invalid-configuration" if evidence.nodes.contains_key(&it.subject) => true,
        code => !FROM_ABSENCE.contains(&code),
    });
    report.node_failures.clear();
    report.not_checked.push(format!(
        "fence devices, resources and node failures: an ACL may hide a part of the CIB from {user}"
    ));
}

/// Whether the CIB that an unprivileged user has read shows that no ACL hides a part of it.
pub fn sees_everything(cib: &Document, user: &str) -> bool {
    let properties = || section(cib, "crm_config").flat_map(NodeRef::elements);
    if !properties().any(|it| it.attr("name") == Some("enable-acl") && is_true(it.attr("value"))) {
        // Every DC writes properties, so they are hidden if there are none.
        return properties().next().is_some();
    }
    let permissions = |applies: &dyn Fn(&NodeRef<'_>) -> bool| {
        let roles: Vec<_> = section(cib, "acls")
            .filter(applies)
            .flat_map(NodeRef::elements)
            .map(NodeRef::xml_id)
            .collect();
        let assigned =
            section(cib, "acls").filter(|it| it.is("acl_role") && roles.contains(&it.xml_id()));
        assigned.flat_map(NodeRef::elements).collect::<Vec<_>>()
    };
    let own =
        permissions(&|it| it.is("acl_target") && it.attr("name").or(it.xml_id()) == Some(user));
    let of_groups = permissions(&|it| it.is("acl_group"));
    let covers_all = |it: &NodeRef<'_>| {
        matches!(it.attr("xpath"), Some("/" | "/cib" | "//cib" | "/*" | "//*"))
            || it.attr("object-type") == Some("cib")
    };
    let is_denied = own.iter().chain(&of_groups).any(|it| it.attr("kind") == Some("deny"));
    user == "hacluster" || (own.iter().any(covers_all) && !is_denied)
}
