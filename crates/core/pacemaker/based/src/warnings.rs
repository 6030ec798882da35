//! Warns about settings of the CIB that this daemon does not act on [BASED-22], [BASED-24].

use ha_xml::{Document, NodeRef};
use pcmk_types::options::cluster::CLUSTER_IPC_LIMIT;
use sansio::edge::Level;

use crate::outbox::Outbox;
use crate::remote::Ports;

/// The most messages that may wait for a cluster daemon. Every daemon gets this backlog, which
/// satisfies any `cluster-ipc-limit` up to it.
pub const DAEMON_BACKLOG: usize = 1 << 20;

/// The most ACL errors that are logged individually.
const MAX_ACL_WARNINGS: usize = 100;

/// The warnings that apply to the current CIB, so that each is logged only once.
#[derive(Default)]
pub(crate) struct ConfigWarnings {
    logged: Vec<String>,
}

impl ConfigWarnings {
    /// Logs each warning that did not apply to the previous CIB.
    pub(crate) fn update(&mut self, cib: &Document, ports: &Ports, out: &mut Outbox) {
        let mut warnings = ports.warnings(cib.root());
        warnings.extend(limit_warnings(cib.root()));
        warnings.extend(acl_warnings(cib));
        for text in warnings.iter().filter(|text| !self.logged.contains(text)) {
            out.log(Level::Warning, text);
        }
        self.logged = warnings;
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
    let mut errors = cib::acl::configuration_errors(cib);
    if errors.len() > MAX_ACL_WARNINGS {
        errors.truncate(MAX_ACL_WARNINGS);
        errors.push(format!("only the first {MAX_ACL_WARNINGS} errors are logged"));
    }
    errors.iter().map(|error| format!("Invalid ACL configuration: {error}")).collect()
}
