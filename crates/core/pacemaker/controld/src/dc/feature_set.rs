//! Raises the cluster's feature set at an administrator's request (`docs/spec/feature-level.md`).

use std::fmt;

use ha_xml::{Document, NodeRef};
use pcmk_types::{FeatureSet, UnsupportedFeatureSet};
use sansio::edge::Level;

use crate::fsm::Fsm;
use crate::links::cib::{CibLink, CibReply, CibRequest, Purpose};
use crate::message::CrmMessage;
use crate::nodes::status::is_cluster_node;
use crate::nodes::{JoinPhase, Nodes};
use crate::runtime::Runtime;
use crate::xml::{element, set_root};

/// Why the feature set was not raised.
#[derive(Debug)]
enum RaiseError {
    InProgress,
    Unsupported(UnsupportedFeatureSet),
    Lower,
    NoNodeList,
    DcChanged,
    /// The nodes that prevent the raise, each with its highest feature set if it has joined.
    Nodes(Vec<(String, Option<FeatureSet>)>),
    /// The CIB manager's description of the error.
    Update(String),
}

impl fmt::Display for RaiseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InProgress => f.write_str("another request to raise it is in progress"),
            Self::Unsupported(error) => error.fmt(f),
            Self::Lower => f.write_str("a feature set cannot be lowered"),
            Self::NoNodeList => f.write_str("the node list could not be read from the CIB"),
            Self::DcChanged => f.write_str("the DC changed during the request; try again"),
            Self::Update(error) => write!(f, "the CIB update failed: {error}"),
            Self::Nodes(nodes) => {
                let advice = nodes.iter().map(|(name, max)| match max {
                    None => format!("{name} has not joined the cluster: start it or remove it"),
                    Some(max) => format!("{name} supports only feature set {max}: upgrade it"),
                });
                f.write_str(&advice.collect::<Vec<_>>().join("; "))
            }
        }
    }
}

/// The request to raise the feature set that is in progress, if any. Each method returns the
/// response to the client, or `None` while that is not known yet.
#[derive(Debug, Default)]
pub(crate) struct FeatureSetRaise {
    request: Option<Document>,
    wanted: FeatureSet,
}

impl FeatureSetRaise {
    /// [CTRL-5] Handles `raise_feature_set`, and `raise_feature_set_to`, which names a `level`.
    pub(crate) fn on_request(
        &mut self,
        rt: &mut Runtime,
        fsm: &Fsm,
        cib: &mut CibLink,
        request: Document,
    ) -> Option<CrmMessage> {
        let current = fsm.feature_set();
        let wanted = match request.root().attr("level").map(FeatureSet::parse_supported) {
            None => Ok(FeatureSet::DEFAULT.min(fsm.max_feature_set()).max(current)),
            Some(Ok(wanted)) if wanted < current => Err(RaiseError::Lower),
            Some(parsed) => parsed.map_err(RaiseError::Unsupported),
        };
        let wanted = match wanted {
            Ok(wanted) if wanted > current => wanted,
            result => return Some(response(fsm, &request, result)),
        };
        if self.request.is_some() {
            return Some(response(fsm, &request, Err(RaiseError::InProgress)));
        }
        (self.request, self.wanted) = (Some(request), wanted);
        cib.send(rt, CibRequest::query("nodes"), Purpose::NodesForRaise);
        None
    }

    /// Updates the CIB if every configured node supports the new feature set.
    pub(crate) fn on_node_list(
        &mut self,
        rt: &mut Runtime,
        fsm: &Fsm,
        nodes: &Nodes,
        cib: &mut CibLink,
        reply: &CibReply,
    ) -> Option<CrmMessage> {
        let request = self.request.take()?;
        let (current, wanted) = (fsm.feature_set(), self.wanted);
        let checked = match reply.output().filter(|_| reply.is_ok()) {
            None => Err(RaiseError::NoNodeList),
            Some(_) if !fsm.is_dc() => Err(RaiseError::DcChanged),
            Some(list) => check_nodes(nodes, list, wanted),
        };
        if let Err(error) = checked {
            return Some(response(fsm, &request, Err(error)));
        }
        rt.log(
            Level::Notice,
            format!("Raising the cluster's feature set from {current} to {wanted}"),
        );
        let root = root_with(wanted);
        let user = request.root().attr("crm_user");
        let update = CibRequest { user, ..CibRequest::modify("cib", &root) };
        cib.send(rt, update, Purpose::RaiseFeatureSet);
        self.request = Some(request);
        None
    }

    pub(crate) fn on_updated(&mut self, fsm: &Fsm, reply: &CibReply) -> Option<CrmMessage> {
        let request = self.request.take()?;
        let failure = || RaiseError::Update(reply.error());
        let result = reply.is_ok().then_some(self.wanted).ok_or_else(failure);
        Some(response(fsm, &request, result))
    }
}

/// The update of the `<cib>` element that sets a feature set.
pub(crate) fn root_with(feature_set: FeatureSet) -> Document {
    element("cib", &[("crm_feature_set", &feature_set.to_string())])
}

/// Adopts the feature set of the local CIB at startup. It applies until a DC makes an offer.
pub(crate) fn adopt_initial(fsm: &mut Fsm, reply: &CibReply) {
    if let Some(text) = reply.output().and_then(|cib| cib.attr("crm_feature_set")) {
        fsm.set_feature_set(FeatureSet::parse(text));
        fsm.set_dc_feature_set(fsm.feature_set());
        fsm.settle_feature_set();
    }
}

/// Adopts a feature set that was raised in the CIB, and returns whether it did. All nodes see the
/// same update, so that no later DC goes back to the old one.
pub(crate) fn adopt_raised(
    rt: &mut Runtime,
    fsm: &mut Fsm,
    nodes: &Nodes,
    cib: &mut CibLink,
    raised: FeatureSet,
) -> bool {
    let previous = fsm.feature_set();
    if raised < FeatureSet::LOWEST && fsm.is_dc() {
        // [FL-7] An old backup was restored. No node could start again with that CIB.
        cib.update(rt, CibRequest::modify("cib", &root_with(previous)), "Feature update");
    }
    if raised <= previous || raised > fsm.max_feature_set() {
        return false;
    }
    let roster = nodes.roster();
    let is_too_old = |node: u32| roster.get(node).max_feature_set.is_some_and(|max| max < raised);
    if fsm.is_dc() && roster.in_phase(JoinPhase::Confirmed).into_iter().any(is_too_old) {
        let text = format!("Keeping feature set {previous}: not all nodes support {raised}");
        rt.log(Level::Warning, text);
        cib.update(rt, CibRequest::modify("cib", &root_with(previous)), "Feature update");
        return false;
    }
    fsm.set_feature_set(raised);
    fsm.settle_feature_set();
    rt.log(Level::Notice, format!("The cluster's feature set is now {raised} (was {previous})"));
    true
}

/// Checks that every cluster node in the `<nodes>` section has joined and supports `wanted`.
fn check_nodes(nodes: &Nodes, list: NodeRef<'_>, wanted: FeatureSet) -> Result<(), RaiseError> {
    let blocking = list.elements().filter(|entry| is_cluster_node(*entry)).filter_map(|entry| {
        let node = entry.xml_id().and_then(|id| id.parse().ok()).unwrap_or(0);
        let record = nodes.roster().get(node);
        let has_joined = nodes.is_active(node) && record.join == JoinPhase::Confirmed;
        let max = record.max_feature_set.filter(|_| has_joined);
        let name = entry.attr("uname").unwrap_or_default();
        max.is_none_or(|max| max < wanted).then(|| (name.to_owned(), max))
    });
    let blocking: Vec<_> = blocking.collect();
    if blocking.is_empty() { Ok(()) } else { Err(RaiseError::Nodes(blocking)) }
}

fn response(fsm: &Fsm, request: &Document, result: Result<FeatureSet, RaiseError>) -> CrmMessage {
    let feature_set = *result.as_ref().unwrap_or(&fsm.feature_set());
    let mut data = element("feature_set", &[("level", &feature_set.to_string())]);
    if let Err(error) = result {
        set_root(&mut data, "refused", &error.to_string());
    }
    CrmMessage::response(request.root(), fsm.feature_set(), &data)
}
