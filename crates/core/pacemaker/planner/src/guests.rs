//! Finds the resources that contain guest nodes.

use std::collections::BTreeMap;

use cib_status::{NodeState, nodes};
use ha_xml::NodeRef;

/// For each guest node, the ID of its virtual machine or container.
pub fn containers(cib: NodeRef<'_>) -> BTreeMap<String, String> {
    let mut remotes = nodes(cib).filter(|node| node.is_remote()).map(NodeState::id).peekable();
    let resources = cib.child("configuration").and_then(|all| all.child("resources"));
    let Some(resources) = resources.filter(|_| remotes.peek().is_some()) else {
        return BTreeMap::new();
    };
    let replicas = remotes.filter_map(|node| Some((node, replica_container(resources, node)?)));
    let machines = resources
        .descendants()
        .filter_map(|primitive| Some((guest_name(primitive)?, primitive.xml_id()?.to_owned())));
    replicas.chain(machines).map(|(guest, container)| (guest.to_owned(), container)).collect()
}

/// The guest nodes that virtual machines define.
pub(crate) fn guest_names(cib: NodeRef<'_>) -> impl Iterator<Item = &str> {
    let resources = cib.child("configuration").and_then(|all| all.child("resources"));
    resources.into_iter().flat_map(NodeRef::descendants).filter_map(guest_name)
}

pub(crate) fn guest_name(primitive: NodeRef<'_>) -> Option<&str> {
    setting(primitive, "remote-node")
}

/// A resource's own meta-attribute, without rules or templates. The scheduler applies none to those
/// that define a guest.
pub(crate) fn setting<'a>(primitive: NodeRef<'a>, name: &str) -> Option<&'a str> {
    let sets = primitive.elements().filter(|set| set.is("meta_attributes"));
    let pairs = sets.flat_map(NodeRef::elements);
    pairs.filter(|pair| pair.attr("name") == Some(name)).last()?.attr("value")
}

/// The node `web-2` of the bundle `web` is in the container `web-podman-2`.
fn replica_container(resources: NodeRef<'_>, node: &str) -> Option<String> {
    let (bundle, number) = node.rsplit_once('-')?;
    let element = resources.child_with_id("bundle", bundle)?;
    let agent =
        ["docker", "rkt", "podman"].into_iter().find(|name| element.child(name).is_some())?;
    Some(format!("{bundle}-{agent}-{number}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn virtual_machines_and_bundle_replicas_have_containers() {
        let state = |id| format!("<node_state id='{id}' remote_node='true'/>");
        let cib = format!(
            "<cib><configuration><resources><group id='g'><primitive id='vm'><meta_attributes>\
             <nvpair name='remote-node' value='g1'/></meta_attributes></primitive></group>\
             <bundle id='my-web'><podman/></bundle></resources></configuration><status>{}</status>\
             </cib>",
            ["g1", "my-web-2", "far-1"].map(state).concat()
        );
        let cib = ha_xml::Document::parse(cib.as_bytes()).expect("XML");
        let expected = [("g1", "vm"), ("my-web-2", "my-web-podman-2")];
        assert_eq!(containers(cib.root()), expected.map(|(a, b)| (a.into(), b.into())).into());
    }

    /// [STATUS-14]
    #[test]
    fn the_resource_of_a_disconnected_guest_is_shown_while_its_machine_runs() {
        let history = |id, task| {
            format!(
                "<lrm><lrm_resources><lrm_resource id='{id}' class='lsb' type='{id}'><lrm_rsc_op \
                 id='{id}_last_0' operation='{task}' interval='0' call-id='2' rc-code='0' \
                 op-status='0' transition-key='1:1:0:x'/></lrm_resource></lrm_resources></lrm>"
            )
        };
        for (task, is_active) in [("start", true), ("stop", false)] {
            let cib = format!(
                "<cib><configuration><nodes><node id='1' uname='n1'/></nodes><resources><primitive \
                 id='f' class='stonith' type='f'/><primitive id='db' class='lsb' type='db'/>\
                 <primitive id='vm' class='lsb' type='vm'><meta_attributes id='m'><nvpair id='r' \
                 name='remote-node' value='g'/></meta_attributes></primitive></resources>\
                 </configuration><status><node_state id='1' uname='n1' in_ccm='5' crmd='5' \
                 join='member' expected='member'>{}</node_state><node_state id='g' uname='g' \
                 remote_node='true' in_ccm='0'>{}</node_state></status></cib>",
                history("vm", task),
                history("db", "start")
            );
            let view = sched_model::UnpackOptions::default();
            let cib = crate::observed(&ha_xml::Document::parse(cib.as_bytes()).expect("XML"), view);
            let shown = sched_model::Cluster::unpack_with_options(&cib, view).expect("a valid CIB");
            assert_eq!(shown.is_active(shown.find("db").expect("db"), false), is_active, "{task}");
        }
    }
}
