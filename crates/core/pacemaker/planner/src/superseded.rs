//! [PLAN-20] Services that an administrator has moved by hand, away from a node that can no longer
//! check them.
//!
//! The agent there returns "not installed" or "invalid parameter", which the node records as a
//! failure (CLAIM-3). Its stop would fail too. If the resource already has all its instances on other
//! nodes, the cluster starts no further one, so the node may accept that result.

use cib_status::{ClaimEntry, Entry, History, NodeState};
use ha_xml::{Document, NodeRef};
use pcmk_types::ocf;

use crate::notable::Notable;
use crate::reach::Constraints;
use crate::status::{is_running, may_be_promoted};

/// A claim whose probe is to be repeated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Superseded {
    /// The resource's ID in the history.
    pub(crate) rsc: String,
    /// The node's name.
    pub(crate) node: String,
    is_promoted: bool,
}

pub(crate) fn find(
    cib: NodeRef<'_>,
    notable: &Notable,
    constraints: &Constraints<'_>,
) -> Vec<Superseded> {
    let is_on_member = |it: &History<'_>| it.node().is_some_and(NodeState::is_member);
    let on_members = || notable.histories(cib).filter(is_on_member);
    let superseded = on_members().filter_map(|history| {
        let probe = history.last().filter(|it| it.is_unchecked_probe())?;
        let is_promoted = probe.rc() == Some(ocf::FAILED_PROMOTED);
        let others = on_members().filter(|other| {
            other.id() == history.id()
                && is_running(*other)
                && other.last().and_then(Entry::claim).is_none()
                && (!is_promoted || may_be_promoted(*other))
        });
        let (rsc, node) = (history.id().to_owned(), history.node()?.name().to_owned());
        let is_full = others.count() >= constraints.limit(&rsc, is_promoted)?;
        is_full.then_some(Superseded { rsc, node, is_promoted })
    });
    superseded.collect()
}

/// Replaces the failed probes with claims, so that the graph repeats them.
pub(crate) fn present_as_claims(input: &mut Document, all: &[Superseded]) {
    for Superseded { rsc, node, is_promoted } in all {
        let state = cib_status::nodes(input.root()).find(|it| it.name() == node);
        let Some(history) = state.and_then(|it| it.history(rsc)) else { continue };
        let time_s = history.last().and_then(Entry::changed_s).unwrap_or(0);
        let probes = history.entries().filter(|it| it.is_unchecked_probe());
        let (history, probes) = (history.0.id(), Vec::from_iter(probes.map(|it| it.0.id())));
        probes.into_iter().for_each(|entry| _ = input.remove(entry));
        let claim = ClaimEntry { is_promoted: *is_promoted, is_refreshed: false };
        claim.write(input, history, rsc, node, time_s);
    }
}

#[cfg(test)]
mod tests {
    use cib_status::UNCHECKED_PROBE;
    use ha_xml::Document;
    use sched_model::UnpackOptions;

    use crate::Planner;

    /// Whether the probe of `db` on n1 is repeated. It has the result `own`, and that on n2 has `other`.
    fn is_repeated(meta: Option<&str>, own: i32, reason: &str, other: i32) -> bool {
        let state = |n: u32, rc: i32, reason: &str| {
            let entries = ["last", "last_failure"].map(|id| {
                format!(
                    "<lrm_rsc_op id='db_{id}_0' operation='monitor' interval='0' call-id='3' \
                     op-status='0' rc-code='{rc}' exit-reason='{reason}'/>"
                )
            });
            format!(
                "<node_state id='{n}' uname='n{n}' in_ccm='5' crmd='5' join='member'><lrm>\
                 <lrm_resources><lrm_resource id='db'>{}</lrm_resource></lrm_resources></lrm>\
                 </node_state>",
                entries.concat()
            )
        };
        let db = "<primitive id='db' class='ocf' provider='a' type='a'/>";
        let resource = meta.and_then(|it| it.split_once('=')).map_or(db.into(), |(name, value)| {
            format!(
                "<clone id='c'><meta_attributes id='m'><nvpair id='p' name='promotable' \
                 value='true'/><nvpair id='v' name='{name}' value='{value}'/></meta_attributes>\
                 {db}</clone>"
            )
        });
        let cib = format!(
            "<cib><configuration><nodes><node id='1' uname='n1'/><node id='2' uname='n2'/></nodes>\
             <resources>{resource}</resources></configuration><status>{}{}</status></cib>",
            state(1, own, reason),
            state(2, other, "")
        );
        let cib = Document::parse(cib.as_bytes()).expect("XML");
        let input = Planner::default().prepare(cib, UnpackOptions::default());
        assert_eq!(input.doubts.is_superseded("db", "n1"), input.has_claims);
        let history = cib_status::histories(input.cib.root()).next().unwrap();
        assert_eq!(history.last_failure().is_none(), input.has_claims);
        input.has_claims
    }

    #[test]
    fn a_probe_is_repeated_only_if_the_other_nodes_have_all_instances() {
        for (meta, own, other, expected) in [
            (None, 1, 0, true),
            (None, 1, 7, false),
            (None, 1, 1, false),
            (Some("promoted-max=1"), 9, 8, true),
            (Some("promoted-max=1"), 9, 0, false),
            (Some("promoted-max=2"), 9, 8, false),
            (Some("clone-max=1"), 1, 0, true),
            (Some("clone-max=2"), 1, 0, false),
        ] {
            let found = is_repeated(meta, own, UNCHECKED_PROBE, other);
            assert_eq!(found, expected, "{meta:?} {own} {other}");
        }
        assert!(!is_repeated(None, 1, "An earlier stop did not complete", 0));
    }
}
