//! What happens to the CIB without us.

use cib::{CallOptions, Operation};
use ha_xml::{Document, NodeRef};
use pcmk_proto::cib::Incoming;
use pcmk_proto::cib::session::Call;
use pcmk_types::FeatureSet;
use sansio::Now;
use sansio::edge;

use crate::Attrs;
use crate::alerts::touches_alerts;

/// Clients that keep attributes and CIB alike: the cluster's daemons, and tools that
/// go through us.
const CAREFUL: [&str; 25] = [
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

/// Parts of the CIB in `cib_change_section`.
const NODES_OR_STATUS: i64 = 1 | 4;
const ALERTS: i64 = 2;

impl Attrs {
    /// Nobody remembers this node's attributes of an earlier life, so the CIB shall not
    /// either. The DC does it when a node leaves; this one may have been too quick.
    pub(crate) fn forget_former_life(&mut self, now: Now) {
        let test = format!("@uname={}", crate::erase::quoted(self.own_name()));
        self.erase(now, &test, CallOptions::XPATH);
    }

    /// Asks for the head of the CIB, which says the level.
    pub(crate) fn ask_level(&mut self, now: Now) {
        let options = CallOptions::NO_CHILDREN.with(CallOptions::SCOPE_LOCAL);
        let call = Call { options, ..Call::new(Operation::Query) };
        self.level_calls.extend(self.cib.call(now, call));
    }

    pub(crate) fn learn_level(&mut self, rc: i32, message: Option<&Document>) {
        let cib = message.and_then(|message| Incoming(message.root()).output());
        let Some(set) = cib.and_then(|cib| cib.attr("crm_feature_set")) else {
            let text = format!("Could not read the feature set from the CIB | rc={rc}");
            return self.log(edge::Level::Warning, text);
        };
        self.level = FeatureSet::parse(set).min(self.config.feature_limit).max(FeatureSet::LOWEST);
    }

    /// A notification of the CIB manager.
    pub(crate) fn cib_changed(&mut self, now: Now, notice: NodeRef<'_>) {
        let notice = Incoming(notice);
        if notice.reports_failure() {
            return;
        }
        let patch = notice.patchset();
        if patch.is_some_and(changes_level) {
            self.ask_level(now);
        }
        if notice.reports_replacement(ALERTS) || patch.is_some_and(touches_alerts) {
            self.ask_alerts(now);
        }
        if let Some(patch) = patch {
            self.erase_after_patch(now, patch);
        }
        if self.leaving || !self.writer.is_us() {
            return;
        }
        if let Some(who) = careless(notice, patch) {
            let text = format!("Updating all attributes after {who} changed the CIB");
            self.log(edge::Level::Notice, text);
            self.write_all(now, false);
        }
    }
}

/// Who has changed nodes or status without knowing of attributes, if somebody has. A
/// CIB manager of 2.1.5 does not say whose change it is, but tells when the CIB was
/// replaced.
fn careless(notice: Incoming<'_>, patch: Option<NodeRef<'_>>) -> Option<String> {
    if notice.reports_replacement(NODES_OR_STATUS) {
        return Some("a node join or a replace operation".to_owned());
    }
    let client = notice.client_name()?;
    let careful = CAREFUL.iter().any(|name| name.eq_ignore_ascii_case(client));
    (!careful && patch.is_some_and(touches_nodes_or_status)).then(|| client.to_owned())
}

/// Whether a patchset of format 2 changes a path below one of these; others cannot
/// tell.
fn touches_nodes_or_status(patch: NodeRef<'_>) -> bool {
    if patch.attr("format") != Some("2") {
        return true;
    }
    let parts = ["/cib/status", "/cib/configuration/nodes"];
    let changes = patch.elements().filter(|change| change.is("change"));
    changes.filter_map(|change| Some((change, change.attr("path")?))).any(|(change, path)| {
        let below = parts.iter().any(|part| path.starts_with(part));
        // A whole section may come or go.
        let section = change.elements().any(|new| new.is("status") || new.is("nodes"));
        below || section
    })
}

fn changes_level(patch: NodeRef<'_>) -> bool {
    let heads = patch.elements().filter(|change| change.attr("path") == Some("/cib"));
    let mut lists = heads.filter_map(|change| change.child("change-list"));
    lists.any(|list| list.elements().any(|attr| attr.attr("name") == Some("crm_feature_set")))
}
