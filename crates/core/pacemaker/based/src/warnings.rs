//! Warns about settings of the CIB that this daemon does not act on [BASED-22], [BASED-24].

use ha_xml::{Document, NodeRef};
use pcmk_types::options::cluster::CLUSTER_IPC_LIMIT;
use sansio::edge::Level;

use crate::Based;

/// The most messages that may wait for a cluster daemon. Every daemon gets this backlog, which
/// satisfies any `cluster-ipc-limit` up to it.
pub const DAEMON_BACKLOG: usize = 1 << 20;

/// The most ACL errors that are logged individually.
const ACL_WARNINGS_MAX: usize = 100;

impl Based {
    /// Logs each warning that did not apply to the previous CIB.
    pub(crate) fn warn_about_unserved_settings(&mut self) {
        let root = self.cib.document().root();
        let mut warnings = self.remote.ports().warnings(root);
        warnings.extend(limit_warnings(root));
        warnings.extend(acl_warnings(self.cib.document()));
        let previous = std::mem::replace(&mut self.unserved, warnings.clone());
        for text in warnings.into_iter().filter(|text| !previous.contains(text)) {
            self.log(Level::Warning, text);
        }
    }
}

fn limit_warnings(cib: NodeRef<'_>) -> Vec<String> {
    let mut warnings = Vec::new();
    let options = cib.child("configuration").and_then(|section| section.child("crm_config"));
    let pairs = options.into_iter().flat_map(NodeRef::elements).flat_map(NodeRef::elements);
    let limits = pairs.filter(|pair| pair.attr("name") == Some(CLUSTER_IPC_LIMIT.name()));
    for limit in limits.filter_map(|pair| pair.attr("value")) {
        if !limit.trim().parse().is_ok_and(|limit: usize| limit <= DAEMON_BACKLOG) {
            warnings.push(format!(
                "Using {DAEMON_BACKLOG} instead of cluster-ipc-limit={limit}, \
                 which is not a number from 0 to {DAEMON_BACKLOG}"
            ));
        }
    }
    warnings
}

fn acl_warnings(cib: &Document) -> Vec<String> {
    let mut complaints = cib::acl::complaints(cib);
    if complaints.len() > ACL_WARNINGS_MAX {
        complaints.truncate(ACL_WARNINGS_MAX);
        complaints.push(format!("only the first {ACL_WARNINGS_MAX} errors are logged"));
    }
    complaints.iter().map(|what| format!("Invalid ACL configuration: {what}")).collect()
}
