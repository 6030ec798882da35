//! [BASED-33] Presents the CIB to sbd in a form that every version of Pacemaker's libraries reads.
//!
//! sbd judges its node's health with the distribution's libraries, which can be older than the
//! cluster's feature set. If they cannot read the CIB, a running sbd resets its node, and a new one
//! never arms its watchdog.

use cib_status::NodeState;
use ha_xml::{Document, Form, NodeId, NodeRef};
use pcmk_types::FeatureSet;

/// The feature set of Pacemaker 2.1.8, the first version that refuses a newer CIB.
const FEATURE_SET_MAX: FeatureSet = FeatureSet::new(3, 19, 5);

/// Translates a reply or a notification. Returns `None` if it needs no change.
pub(super) fn translate(message: &str) -> Option<String> {
    let mut message = Document::parse(message.as_bytes()).ok()?;
    let changes: Vec<_> = message.root().descendants().flat_map(changes_of).collect();
    // A digest covers the whole CIB, so it would not match the client's translated copy.
    let patches = message.root().descendants().filter(|it| it.is("diff"));
    let digests: Vec<_> =
        patches.filter(|it| it.attr("digest").is_some()).map(NodeRef::id).collect();
    if changes.is_empty() && digests.is_empty() {
        return None;
    }
    for (element, name, value) in changes {
        message.set_attr(element, name, &value).ok()?;
    }
    for patch in digests {
        message.remove_attr(patch, "digest");
    }
    Some(message.to_text(Form::UNFORMATTED.with_text()))
}

fn changes_of(element: NodeRef<'_>) -> Vec<(NodeId, &'static str, String)> {
    let wanted = if element.is("node_state") {
        let state = NodeState(element);
        let controller = if state.has_controller() { "online" } else { "offline" };
        vec![("in_ccm", state.is_member().to_string()), ("crmd", controller.to_owned())]
    } else if element.is("cib") {
        let actual = FeatureSet::parse_or_zero(element.attr("crm_feature_set"));
        vec![("crm_feature_set", actual.min(FEATURE_SET_MAX).to_string())]
    } else {
        Vec::new()
    };
    let differs = |(name, value): &(&str, String)| element.attr(name).is_some_and(|it| it != value);
    wanted.into_iter().filter(differs).map(|(name, value)| (element.id(), name, value)).collect()
}
