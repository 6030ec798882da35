//! [PLAN-18] Cluster nodes whose `<node>` entry was deleted. The scheduler ignores the state of such
//! a node, and so would start its resources elsewhere.

use cib_status::{NodeState, add, cluster_nodes, is_spare_id};
use ha_xml::{Document, NodeRef};

use crate::status::may_be_active;

/// The nodes without an entry that are members, or may be running resources.
pub fn unlisted_nodes(cib: NodeRef<'_>) -> impl Iterator<Item = NodeState<'_>> {
    let list = node_list(cib);
    cluster_nodes(cib).filter(move |state| {
        // An entry with the name and another ID has replaced this node.
        let is_entry = |entry: NodeRef<'_>| {
            entry.xml_id() == Some(state.id())
                || entry.attr("uname").is_some_and(|name| name.eq_ignore_ascii_case(state.name()))
        };
        list.is_some_and(|list| !list.elements().any(is_entry))
            && state.0.attr("uname").is_some()
            && (state.is_member() || state.histories().any(may_be_active))
    })
}

/// Adds an entry for each of the [`unlisted_nodes`].
pub(crate) fn restore_entries(input: &mut Document) {
    drop_second_ids(input);
    let Some(list) = node_list(input.root()).map(NodeRef::id) else { return };
    let missing = unlisted_nodes(input.root()).map(|it| [it.id(), it.name()].map(str::to_owned));
    for [id, name] in Vec::from_iter(missing) {
        add(input, list, "node", &[("id", &id), ("uname", &name)]);
    }
}

/// [REM-34] Keeps one ID of a node that has a spare ID and is in Corosync's node list again: the listed
/// one if it has a controller, and otherwise the spare one, which has its history.
fn drop_second_ids(input: &mut Document) {
    let Some(list) = node_list(input.root()) else { return };
    let ids = || list.elements().filter_map(|it| Some((it.xml_id()?, it.attr("uname")?)));
    let mut dropped = Vec::new();
    for (spare, name) in ids().filter(|(id, _)| is_spare_id(id)) {
        let listed = ids().filter(|(id, other)| *id != spare && other.eq_ignore_ascii_case(name));
        dropped.extend(listed.map(|(id, _)| {
            let is_back =
                cluster_nodes(input.root()).any(|it| it.id() == id && it.has_controller());
            if is_back { spare } else { id }
        }));
    }
    let all = list.elements().chain(cluster_nodes(input.root()).map(|it| it.0));
    let found = all.filter(|it| it.xml_id().is_some_and(|id| dropped.contains(&id)));
    for element in Vec::from_iter(found.map(NodeRef::id)) {
        // Only the root element cannot be removed.
        let _ = input.remove(element);
    }
}

fn node_list(cib: NodeRef<'_>) -> Option<NodeRef<'_>> {
    cib.child("configuration")?.child("nodes")
}

#[cfg(test)]
mod tests {
    use sched_model::{Cluster, UnpackOptions};

    use super::*;

    #[test]
    fn a_spare_id_counts_until_its_node_has_a_controller() {
        for (controller, kept) in [("offline", "2000000000"), ("online", "3")] {
            let text = format!(
                "<cib><configuration><nodes><node id='2000000000' uname='n3'/><node id='3' uname='n3'/>\
                 </nodes></configuration><status><node_state id='2000000000' uname='n3'/>\
                 <node_state id='3' uname='n3' in_ccm='true' crmd='{controller}'/></status></cib>"
            );
            let mut input = Document::parse(text.as_bytes()).unwrap();
            restore_entries(&mut input);
            let ids = input.root().descendants().filter_map(NodeRef::xml_id);
            assert_eq!(Vec::from_iter(ids), [kept, kept]);
        }
    }

    #[test]
    fn a_lost_node_without_an_entry_stays_unclean_while_it_may_run_a_resource() {
        for (last, name, is_kept) in
            [("start", "n1", true), ("stop", "n1", false), ("start", "n2", false)]
        {
            let cib = format!(
                "<cib><configuration><nodes><node id='1' uname='{name}'/></nodes></configuration>\
                 <status><node_state id='1' uname='{name}' in_ccm='5' crmd='5' join='member' \
                 expected='member'/><node_state id='2' uname='n2' in_ccm='0' crmd='0' join='down' \
                 expected='member'><lrm><lrm_resources><lrm_resource id='db' class='lsb' type='db'>\
                 <lrm_rsc_op id='db_last_0' operation='{last}' interval='0' call-id='3' rc-code='0' \
                 op-status='0'/></lrm_resource></lrm_resources></lrm></node_state></status></cib>"
            );
            let (cib, view) = (Document::parse(cib.as_bytes()).unwrap(), UnpackOptions::default());
            for input in [crate::predicted(&cib, view), crate::observed(&cib, view)] {
                let cluster = Cluster::unpack_with_options(&input, view).unwrap();
                let is_unclean =
                    cluster.nodes.iter().find(|it| &*it.id == "2").map(|it| it.unclean);
                assert_eq!(is_unclean, is_kept.then_some(true), "{last} {name}");
            }
        }
    }
}
