//! Resources on their way from one node to another, as the scheduler is to see them where one
//! of the two cannot be asked.

use ha_xml::{Document, NodeId, NodeRef};
use sansio::mutant;
use sched_model::key::op_key;

use crate::note::{add, set};
use crate::seen::{is_member, resources, resources_of, runs_on_a_member};

/// [CTRL-43] What is arriving is started there, to the scheduler, where its source has forgotten
/// that it went, and [CTRL-44] where its target is lost: else it would be started elsewhere
/// meanwhile.
pub(crate) fn keep_arrivals(input: &mut Document) {
    let pending = histories(input).filter(|(_, entry)| {
        entry.attr("operation") == Some("migrate_from") && entry.attr("op-status") == Some("-1")
    });
    let arriving = pending.filter(|(resource, entry)| {
        is_forgotten(input, *resource, *entry) || is_with_the_lost(input, *entry)
    });
    let arriving: Vec<_> = arriving
        .filter_map(|(resource, entry)| Some((entry.id(), op_key(resource.xml_id()?, "start", 0))))
        .collect();
    for (entry, key) in arriving {
        set(input, entry, "operation", "start");
        set(input, entry, "operation_key", &key);
    }
    for arrival in unheard(input) {
        arrival.write(input);
    }
}

/// Whether the source of a migration no longer knows that it sent the resource.
fn is_forgotten(input: &Document, resource: NodeRef<'_>, arrival: NodeRef<'_>) -> bool {
    let source = arrival.attr("migrate_source");
    let mut all = histories(input).filter(|(other, _)| other.xml_id() == resource.xml_id());
    let is_known = all.any(|(_, entry)| {
        let leaves = entry.attr("operation") == Some("migrate_to");
        (leaves || mutant::active("CTRL-43/weaken"))
            && entry.attr("on_node") == source
            && entry.id() != arrival.id()
    });
    !is_known && !mutant::active("CTRL-43/remove")
}

fn is_with_the_lost(input: &Document, arrival: NodeRef<'_>) -> bool {
    let target = arrival.attr("migrate_target").and_then(|name| state(input, name));
    target.is_some_and(is_lost)
}

/// A resource that was sent to a node which was lost before anybody heard that it arrived.
struct Unheard {
    /// Its history on that node.
    resource: NodeId,
    name: String,
    target: String,
    key: String,
}

fn unheard(input: &Document) -> Vec<Unheard> {
    // One that failed may have sent it all the same.
    let departures = histories(input).filter(|(_, entry)| {
        let is_over = entry.attr("op-status") != Some("-1") && !mutant::active("CTRL-44/weaken");
        entry.attr("operation") == Some("migrate_to") && is_over
    });
    let unheard = departures.filter_map(|(resource, departure)| {
        let name = resource.xml_id()?;
        let target = departure.attr("migrate_target")?;
        let there = state(input, target).filter(|state| is_lost(*state))?;
        let mut known = resources_of(there);
        let there = known.find(|known| known.xml_id() == Some(name))?;
        let is_heard = |entry: NodeRef<'_>| {
            entry
                .attr("migrate_source")
                .is_some_and(|source| departure.attr("on_node") == Some(source))
        };
        // A departure stays in the history, long after the resource has found another place.
        (!there.elements().any(is_heard) && !runs_on_a_member(input.root(), name)).then(|| {
            Unheard {
                resource: there.id(),
                name: name.to_owned(),
                target: target.to_owned(),
                key: departure.attr("transition-key").unwrap_or_default().to_owned(),
            }
        })
    });
    unheard.collect()
}

impl Unheard {
    /// As if its start had been asked for.
    fn write(&self, input: &mut Document) {
        let id = op_key(&self.name, "migrate_from", 0);
        let key = op_key(&self.name, "start", 0);
        let magic = format!("-1:193;{}", self.key);
        let entry = [
            ("id", id.as_str()),
            ("operation_key", &key),
            ("operation", "start"),
            ("interval", "0"),
            ("on_node", &self.target),
            ("call-id", "-1"),
            ("rc-code", "193"),
            ("op-status", "-1"),
            ("transition-key", &self.key),
            ("transition-magic", &magic),
        ];
        add(input, self.resource, "lrm_rsc_op", &entry);
    }
}

fn state<'doc>(input: &'doc Document, name: &str) -> Option<NodeRef<'doc>> {
    let mut states = input.root().child("status")?.elements();
    states.find(|state| state.attr("uname") == Some(name))
}

/// Whether a node is gone, and neither fenced nor stopped in order.
pub(crate) fn is_lost(state: NodeRef<'_>) -> bool {
    let is_here = is_member(state) || mutant::active("CTRL-44/remove");
    !is_here && state.attr("in_ccm").is_some() && state.attr("expected") != Some("down")
}

/// What each node's resources have gone through, entry by entry.
fn histories(input: &Document) -> impl Iterator<Item = (NodeRef<'_>, NodeRef<'_>)> {
    resources(input).flat_map(|resource| resource.elements().map(move |entry| (resource, entry)))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    const LEAVES: &str = "<lrm_rsc_op id='vm_migrate_to_0' operation='migrate_to' on_node='n1' \
                          migrate_target='n2' rc-code='0' op-status='0' last-rc-change='7'/>";
    const ARRIVES: &str = "<lrm_rsc_op id='vm_migrate_from_0' operation='migrate_from' \
                           op-status='-1' migrate_source='n1' migrate_target='n2' on_node='n2'/>";

    /// Where the resource is started to the scheduler, after these histories of two nodes.
    fn started(is_here: bool, source: &str, target: &str) -> Vec<String> {
        let history = |node: &str, is_here: bool, entry: &str| {
            format!(
                "<node_state uname='{node}' in_ccm='{is_here}'><lrm><lrm_resources>\
                 <lrm_resource id='vm'>{entry}</lrm_resource></lrm_resources></lrm></node_state>"
            )
        };
        let status = history("n1", true, source) + &history("n2", is_here, target);
        let cib = format!("<cib><status>{status}</status></cib>");
        let mut cib = Document::parse(cib.as_bytes()).expect("XML");
        keep_arrivals(&mut cib);
        let starts = cib.root().descendants().filter(|e| e.attr("operation") == Some("start"));
        let starts = starts.filter(|start| start.attr("operation_key") == Some("vm_start_0"));
        starts.filter_map(|start| Some(start.attr("on_node")?.to_owned())).collect()
    }

    #[test]
    pub(crate) fn what_arrives_is_not_started_elsewhere() {
        let probed = "<lrm_rsc_op id='vm_last_0' operation='monitor' on_node='n1'/>";
        assert_eq!(started(true, LEAVES, ARRIVES), [""; 0], "the migration goes on");
        assert_eq!(started(true, probed, ARRIVES), ["n2"]);
        assert_eq!(started(true, "", ARRIVES), ["n2"]);
    }

    #[test]
    pub(crate) fn what_went_to_a_lost_node_may_run_there() {
        let arrived = ARRIVES.replace("-1", "0");
        let stopped = "<lrm_rsc_op id='vm_last_0' operation='stop' on_node='n2'/>";
        assert_eq!(started(false, LEAVES, ARRIVES), ["n2"], "nobody heard how it ended");
        assert_eq!(started(false, LEAVES, stopped), ["n2"], "nobody heard that it began");
        assert_eq!(started(false, LEAVES, &arrived), [""; 0], "the scheduler knows that it runs");
        assert_eq!(started(true, LEAVES, stopped), [""; 0], "it has yet to begin");
        let leaving = LEAVES.replace("op-status='0'", "op-status='-1'");
        assert_eq!(started(false, &leaving, stopped), [""; 0], "it is still where it was");
        let start = |call| {
            format!("<lrm_rsc_op operation='start' interval='0' rc-code='0' call-id='{call}'/>")
        };
        let left = |call| LEAVES.replace("/>", &format!(" interval='0' call-id='{call}'/>"));
        assert_eq!(started(false, &(left(5) + &start(9)), stopped), [""; 0], "it is back");
        assert_eq!(started(false, &(left(5) + &start(3)), stopped), ["n2"]);
        assert_eq!(started(false, &(left(-1) + &start(3)), stopped), ["n2"], "its result was lost");
    }
}
