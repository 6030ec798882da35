//! Keeps the scheduler from starting a migrating resource elsewhere when one end of the migration
//! cannot report.

use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::key::op_key;
use sansio::mutant;

use super::status::{is_lost, node_of, resources, resources_of, runs_on_a_member, states};
use crate::xml::{add, set};

/// Presents a migration as a pending start on its target, if [CTRL-43] the source's history has
/// lost the `migrate_to`, or [CTRL-44] the target is lost.
pub(super) fn assume_started_on_target(input: &mut Document) {
    let pending = histories(input).filter(|(_, entry)| {
        entry.attr("operation") == Some("migrate_from") && entry.attr("op-status") == Some("-1")
    });
    let arriving = pending.filter(|(resource, entry)| {
        lacks_source_entry(input, *resource, *entry) || has_lost_target(input, *entry)
    });
    let arriving: Vec<_> = arriving
        .filter_map(|(resource, entry)| Some((entry.id(), op_key(resource.xml_id()?, "start", 0))))
        .collect();
    for (entry, key) in arriving {
        set(input, entry, "operation", "start");
        set(input, entry, "operation_key", &key);
    }
    for arrival in unrecorded_arrivals(input) {
        arrival.write(input);
    }
}

fn lacks_source_entry(input: &Document, resource: NodeRef<'_>, arrival: NodeRef<'_>) -> bool {
    let source = arrival.attr("migrate_source");
    let mut all = histories(input).filter(|(other, _)| other.xml_id() == resource.xml_id());
    let is_known = all.any(|(_, entry)| {
        let leaves = entry.attr("operation") == Some("migrate_to");
        (leaves || mutant::active("CTRL-43/weaken"))
            && node_of(entry) == source
            && entry.id() != arrival.id()
    });
    !is_known && !mutant::active("CTRL-43/remove")
}

fn has_lost_target(input: &Document, arrival: NodeRef<'_>) -> bool {
    let target = arrival.attr("migrate_target").and_then(|name| state(input, name));
    target.is_some_and(is_lost)
}

/// A migration whose target was lost before it recorded a `migrate_from`.
struct UnrecordedArrival {
    /// The `<lrm_resource>` on the target.
    resource: NodeId,
    name: String,
    target: String,
    key: String,
}

fn unrecorded_arrivals(input: &Document) -> Vec<UnrecordedArrival> {
    // Even a failed `migrate_to` may have moved the resource.
    let departures = histories(input).filter(|(_, entry)| {
        let is_over = entry.attr("op-status") != Some("-1") && !mutant::active("CTRL-44/weaken");
        entry.attr("operation") == Some("migrate_to") && is_over
    });
    let unrecorded = departures.filter_map(|(resource, departure)| {
        let name = resource.xml_id()?;
        let target = departure.attr("migrate_target")?;
        let there = state(input, target).filter(|state| is_lost(*state))?;
        let mut known = resources_of(there);
        let there = known.find(|known| known.xml_id() == Some(name))?;
        let is_recorded = |entry: NodeRef<'_>| {
            entry.attr("migrate_source").is_some_and(|source| node_of(departure) == Some(source))
        };
        // A `migrate_to` stays in the history long after the resource has been recovered.
        (!there.elements().any(is_recorded) && !runs_on_a_member(input.root(), name)).then(|| {
            UnrecordedArrival {
                resource: there.id(),
                name: name.to_owned(),
                target: target.to_owned(),
                key: departure.attr("transition-key").unwrap_or_default().to_owned(),
            }
        })
    });
    unrecorded.collect()
}

impl UnrecordedArrival {
    /// Adds a pending start.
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
    states(input.root()).find(|state| state.attr("uname") == Some(name))
}

/// Every history entry, with its `<lrm_resource>`.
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

    /// The nodes on which the input has a pending start, given the histories of both ends.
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
        assume_started_on_target(&mut cib);
        let starts = cib.root().descendants().filter(|e| e.attr("operation") == Some("start"));
        let starts = starts.filter(|start| start.attr("operation_key") == Some("vm_start_0"));
        starts.filter_map(|start| Some(start.attr("on_node")?.to_owned())).collect()
    }

    #[test]
    pub(crate) fn a_migrating_resource_is_not_started_elsewhere() {
        let probed = "<lrm_rsc_op id='vm_last_0' operation='monitor' on_node='n1'/>";
        assert_eq!(started(true, LEAVES, ARRIVES), [""; 0], "the migration goes on");
        assert_eq!(started(true, probed, ARRIVES), ["n2"]);
        assert_eq!(started(true, "", ARRIVES), ["n2"]);
    }

    #[test]
    pub(crate) fn a_resource_may_run_on_its_lost_target() {
        let arrived = ARRIVES.replace("-1", "0");
        let stopped = "<lrm_rsc_op id='vm_last_0' operation='stop' on_node='n2'/>";
        assert_eq!(started(false, LEAVES, ARRIVES), ["n2"], "its result is unknown");
        assert_eq!(started(false, LEAVES, stopped), ["n2"], "the target recorded nothing");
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
