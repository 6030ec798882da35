//! Remote and guest nodes whose history leaves open which cluster node is their host.

use std::collections::BTreeSet;

use cib_status::{History, NodeState, cluster_nodes, nodes};
use ha_xml::{Document, NodeRef};
use pcmk_types::Task;
use sansio::mutant;

use crate::Doubts;
use crate::status::{is_lost, may_be_active};

/// Removes each successful `migrate_to` of a connection that has since been stopped on the source
/// node, and perhaps started there again. The scheduler would otherwise consider the connection
/// active on the target, if the target's clock is behind.
pub(crate) fn drop_finished(input: &mut Document) {
    let histories = cluster_nodes(input.root()).flat_map(NodeState::histories);
    let finished = histories.filter(|history| history.is_connection()).flat_map(|connection| {
        let is_stopped = connection.last_action().is_some_and(|last| {
            [Task::Stop, Task::Start, Task::MigrateFrom].iter().any(|task| last.is_success_of(task))
        });
        connection
            .entries()
            .filter(move |entry| is_stopped && entry.is_success_of(&Task::MigrateTo))
    });
    for entry in finished.map(|entry| entry.0.id()).collect::<Vec<_>>() {
        // Only the root element cannot be removed.
        let _ = input.remove(entry);
    }
}

/// [REM-17] The remote and guest nodes that do not belong to this partition alone: their connection
/// or container may be active on a lost node, or is active on no member. The input already shows a
/// migration towards a lost node as a start there (CTRL-44).
pub(crate) fn contested(input: NodeRef<'_>, doubts: &Doubts) -> BTreeSet<String> {
    let [mut in_partition, mut elsewhere] = active_on_members_and_lost_nodes(input);
    // Remote nodes come first, because the containers of bundles can run on them.
    let mut remotes: Vec<_> = nodes(input).filter(|node| node.is_remote()).collect();
    remotes.sort_by_key(|node| doubts.container_of(node.id()).is_some());
    let mut found = BTreeSet::new();
    for node in remotes {
        let carrier_id = doubts.container_of(node.id()).unwrap_or(node.id());
        let is_hosted = in_partition.contains(carrier_id) || mutant::active("REM-17/weaken");
        if (is_hosted && !elsewhere.contains(carrier_id)) || mutant::active("REM-17/remove") {
            in_partition.extend(active(node));
        } else {
            elsewhere.extend(active(node));
            found.insert(node.id().to_owned());
        }
    }
    found
}

/// [REM-17] The remote nodes whose connection may be active on a lost node, and is on no member.
pub(crate) fn hosted_elsewhere(input: NodeRef<'_>, doubts: &Doubts) -> BTreeSet<String> {
    let [on_members, on_lost] = active_on_members_and_lost_nodes(input);
    let remotes = nodes(input).filter(|node| node.is_remote()).map(NodeState::id);
    remotes
        .filter(|id| doubts.container_of(id).is_none())
        .filter(|id| on_lost.contains(id) && !on_members.contains(id))
        .map(str::to_owned)
        .collect()
}

fn active_on_members_and_lost_nodes(input: NodeRef<'_>) -> [BTreeSet<&str>; 2] {
    [NodeState::is_member, is_lost]
        .map(|selects| cluster_nodes(input).filter(|it| selects(*it)).flat_map(active).collect())
}

/// The resources that may be active on a node.
fn active(node: NodeState<'_>) -> impl Iterator<Item = &str> {
    node.histories().filter(|history| may_be_active(*history)).map(History::id)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cib(state: &str, agent: &str, entries: &[(&str, i32, u32)]) -> Document {
        let entry = |(operation, call, rc): &(&str, i32, u32)| {
            format!(
                "<lrm_rsc_op operation='{operation}' interval='0' call-id='{call}' rc-code='{rc}'/>"
            )
        };
        let entries: String = entries.iter().map(entry).collect();
        let cib = format!(
            "<cib><status><node_state {state} expected='member'><lrm><lrm_resources><lrm_resource \
             id='far' provider='pacemaker' type='{agent}'>{entries}</lrm_resource></lrm_resources>\
             </lrm></node_state><node_state id='far' remote_node='true'/></status></cib>"
        );
        Document::parse(cib.as_bytes()).expect("XML")
    }

    #[test]
    fn only_a_connections_finished_migration_is_dropped() {
        for (agent, other, stays) in [
            ("remote", ("stop", 6, 0), false),
            ("remote", ("migrate_from", 7, 0), false),
            ("remote", ("stop", 4, 0), true),
            ("Dummy", ("stop", 6, 0), true),
        ] {
            let mut cib = cib("in_ccm='5'", agent, &[("migrate_to", 5, 0), other]);
            drop_finished(&mut cib);
            let is_there = cib.to_text(ha_xml::Form::default()).contains("migrate_to");
            assert_eq!(is_there, stays, "{agent} {other:?}");
        }
    }

    #[test]
    fn a_node_is_contested_unless_its_connection_is_active_on_a_member() {
        for (state, last, is_contested) in [
            ("in_ccm='0'", ("start", -1, 193), true),
            ("in_ccm='0'", ("migrate_from", 5, 0), true),
            ("in_ccm='5'", ("migrate_to", 5, 0), true),
            ("in_ccm='5'", ("monitor", 5, 7), true),
            ("in_ccm='5'", ("monitor", -1, 193), true),
            ("in_ccm='5'", ("start", 5, 1), false),
            ("in_ccm='5'", ("start", 5, 0), false),
        ] {
            let cib = cib(state, "remote", &[last]);
            let found = contested(cib.root(), &Doubts::default());
            assert_eq!(found.contains("far"), is_contested, "{state} {last:?}");
        }
    }

    #[test]
    fn a_partition_without_quorum_does_not_fence_the_remote_node_of_a_lost_host() {
        for (quorum, policy, host, is_held) in [
            ("0", "stop", "in_ccm='0'", true),
            ("0", "demote", "in_ccm='0'", true),
            ("0", "stop", "in_ccm='5'", false),
            ("0", "ignore", "in_ccm='0'", false),
            ("1", "stop", "in_ccm='0'", false),
        ] {
            let text = cib(host, "remote", &[("start", 5, 0)]).to_text(ha_xml::Form::default());
            let head = format!(
                "<cib have-quorum='{quorum}'><configuration><crm_config><cluster_property_set \
                 id='s'><nvpair id='p' name='no-quorum-policy' value='{policy}'/>\
                 </cluster_property_set></crm_config></configuration>"
            );
            let cib = Document::parse(text.replace("<cib>", &head).as_bytes()).expect("XML");
            let input = crate::Planner::default().prepare(cib, Default::default());
            let mut holds = input.doubts.holds().iter();
            let found = holds.any(|it| it.held == crate::Held::Fencing && it.node() == Some("far"));
            assert_eq!(found, is_held, "{quorum} {policy} {host}");
        }
    }

    #[test]
    fn a_bundle_replica_belongs_to_the_partition_of_its_remote_node() {
        for (host, expected) in [("in_ccm='5'", &[][..]), ("in_ccm='0'", &["far", "web-0"])] {
            let text = cib(host, "remote", &[("start", 5, 0)]).to_text(ha_xml::Form::default());
            let text = text.replace(
                "<status>",
                "<configuration><resources><bundle id='web'><podman/></bundle></resources>\
                 </configuration><status><node_state id='web-0' remote_node='true'/>",
            );
            let text = text.replace(
                "/></status>",
                "><lrm><lrm_resources><lrm_resource id='web-podman-0'><lrm_rsc_op interval='0' \
                 operation='start'/></lrm_resource></lrm_resources></lrm></node_state></status>",
            );
            let cib = Document::parse(text.as_bytes()).expect("XML");
            let found = contested(cib.root(), &Doubts::of(&cib));
            assert_eq!(Vec::from_iter(found), expected);
        }
    }
}
