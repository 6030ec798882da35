//! [REM-36] Remote nodes whose address has changed while resources may be active on them.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use cib_status::{Held, History, Hold, NodeState, Selection, Subject, nodes, remote_address};
use ha_xml::{Document, NodeRef};
use sansio::mutant;
use sched_model::UnpackOptions;

use crate::options_of;
use crate::parameters::Parameters;
use crate::reach::Constraints;
use crate::status::{connection_primitives, may_be_active};

/// Holds the connection of each such node. The new address may lead to another machine, whose
/// probes would replace the only record of those resources. A hold does not end a working
/// connection, through which the resources stop. Without one, the node is fenced.
pub(crate) fn holds(
    cib: &Document,
    unpack_options: UnpackOptions,
    constraints: &Constraints<'_>,
) -> Vec<Hold> {
    if mutant::active("REM-36/remove") {
        return Vec::new();
    }
    let connections = LazyCell::new(|| {
        connection_primitives(cib.root()).map(|it| (it.id(), it.0)).collect::<BTreeMap<_, _>>()
    });
    let hold = |node: NodeState<'_>| {
        let (name, former) = (node.id(), node.0.attr(NodeState::ADDRESS)?);
        let ignores_port = mutant::active("REM-36/weaken");
        let is_former = |new: &String| new == former || ignores_port && former.starts_with(new);
        let configured = configured_addresses(*connections.get(name)?, constraints);
        if configured.is_empty() || configured.iter().any(is_former) {
            return None;
        }
        let is_at_stake = |it: History<'_>| {
            may_be_active(it)
                && !it.is_fence_device()
                && !constraints.is_unmanaged_on(it.id(), name)
        };
        let has_fencing = options_of(cib, unpack_options).fencing_enabled;
        (has_fencing && node.histories().any(is_at_stake)).then(|| Hold {
            held: Held::Connection,
            resources: Selection::Only(BTreeSet::from([name.to_owned()])),
            subject: Subject::Node(name.to_owned()),
            reason: format!("resources may still be active at its former address, {former}"),
            remedy: format!("Wait for the fencing of {name}, or restore that address."),
        })
    };
    nodes(cib.root()).filter(|node| node.is_remote()).filter_map(hold).collect()
}

/// The addresses that the possible hosts would connect to. The list is empty if a secret hides them.
fn configured_addresses(primitive: NodeRef<'_>, constraints: &Constraints<'_>) -> Vec<String> {
    let node = primitive.xml_id().unwrap_or_default();
    let address = |parameters: Parameters<'_>| {
        let (server, port) = parameters.address(node);
        remote_address(server, port)
    };
    // Evaluating rules, references and templates needs the whole configuration.
    match Parameters::of(primitive).filter(|_| primitive.attr("template").is_none()) {
        Some(literal) => vec![address(literal)],
        None => {
            let all = constraints.connection_parameters(node);
            let all = all.iter().map(|it| Parameters::evaluated(it).map(address));
            all.collect::<Option<_>>().unwrap_or_default()
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use pcmk_types::Task;

    use super::*;
    use crate::Doubts;

    const AGENT: &str = "class='ocf' provider='pacemaker' type='remote'";
    const SERVER: &str = "<instance_attributes id='i'><nvpair id='s' name='server' value='b'/></instance_attributes>";

    fn is_held(recorded: &str, last_task: &str, option: &str) -> bool {
        let connection = format!("<primitive id='far' {AGENT}>{SERVER}</primitive>");
        is_held_with(&connection, recorded, last_task, option)
    }

    fn is_held_with(connection: &str, recorded: &str, last_task: &str, option: &str) -> bool {
        let cib = format!(
            "<cib><configuration><crm_config><cluster_property_set id='o'><nvpair id='p' {option}/>\
             </cluster_property_set></crm_config><nodes><node id='1' uname='n1'/><node id='2' \
             uname='n2'/></nodes><resources>{connection}<primitive id='db' \
             class='lsb' type='db'/><primitive id='power' class='stonith' type='fence_x'/>\
             </resources></configuration><status><node_state id='far' remote_node='true' \
             in_ccm='5' {recorded}><lrm><lrm_resources><lrm_resource id='db'><lrm_rsc_op \
             id='db_last_0' operation='{last_task}' interval='0' rc-code='0'/></lrm_resource>\
             </lrm_resources></lrm></node_state></status></cib>"
        );
        let doubts = Doubts::of(&Document::parse(cib.as_bytes()).unwrap());
        doubts.holds().iter().any(|hold| hold.covers(&Task::Connect, "far"))
    }

    #[test]
    pub(crate) fn a_new_address_is_not_connected_while_resources_may_run_at_the_former() {
        let (former, fencing) = ("node_address='a'", "name='stonith-enabled' value='true'");
        assert!(is_held(former, "start", fencing));
        assert!(is_held("node_address='b port 7'", "start", fencing));
        assert!(!is_held("node_address='b'", "start", fencing));
        assert!(!is_held("", "start", fencing), "the host has recorded no address");
        assert!(!is_held(former, "stop", fencing));
        assert!(!is_held(former, "start", "name='stonith-enabled' value='false'"));
        assert!(!is_held(former, "start", "name='maintenance-mode' value='true'"));
    }

    #[test]
    fn the_address_may_come_from_a_template_a_reference_or_a_rule() {
        let holder = format!("<template id='t' {AGENT}>{SERVER}</template>");
        let with_rule = |expression| {
            format!(
                "<primitive id='far' {AGENT}><instance_attributes id='j' score='5'><rule id='r' \
                 score='1'>{expression}</rule><nvpair id='t' name='server' value='a'/>\
                 </instance_attributes>{SERVER}</primitive>"
            )
        };
        let reference = "<instance_attributes id-ref='i'/>";
        for (connection, allows_former) in [
            (format!("{holder}<primitive id='far' template='t'/>"), false),
            (format!("{holder}<primitive id='far' {AGENT}>{reference}</primitive>"), false),
            (with_rule("<date_expression id='e' operation='gt' start='2999-01-01'/>"), false),
            (with_rule("<expression id='e' attribute='#uname' operation='eq' value='n2'/>"), true),
        ] {
            let is_held = |former| is_held_with(&connection, former, "start", "name='x' value='y'");
            assert_eq!(is_held("node_address='a'"), !allows_former, "{connection}");
            assert!(!is_held("node_address='b'"), "{connection}");
        }
    }
}
