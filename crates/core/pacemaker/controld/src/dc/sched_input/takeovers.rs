//! Migrations of remote connections, where the history leaves open which node is the host.

use std::collections::BTreeSet;

use ha_xml::{Document, NodeRef};
use sansio::mutant;

use super::status::{cluster_node_states, is_connection, is_lost, resources_of};
use crate::xml::number;

/// Removes each `migrate_to` of a connection that has been stopped on that node since. It has no
/// effect on its target, but the scheduler would take the connection for active there if the
/// target's clock is behind.
pub(super) fn drop_finished(input: &mut Document) {
    let known = cluster_node_states(input.root()).flat_map(resources_of);
    let finished = known.filter(|known| is_connection(*known)).flat_map(|connection| {
        let is_stopped = last_action(connection).is_some_and(|last| is_success(last, "stop"));
        connection.elements().filter(move |entry| is_stopped && is_success(*entry, "migrate_to"))
    });
    for entry in finished.map(NodeRef::id).collect::<Vec<_>>() {
        // Only the root element cannot be removed.
        let _ = input.remove(entry);
    }
}

/// [REM-17] The remote nodes whose connection may be active on a lost node. The input already shows
/// a migration towards such a node as a start there (CTRL-44).
pub(super) fn contested(input: NodeRef<'_>) -> BTreeSet<String> {
    let may_be_active = |connection: &NodeRef<'_>| {
        last_action(*connection).is_some_and(|last| {
            let is_pending = last.attr("rc-code") == Some("193");
            let is_inactive = is_success(last, "stop")
                || is_success(last, "migrate_to")
                || last.attr("rc-code") == Some("7");
            !(is_inactive || (is_pending && mutant::active("REM-17/weaken")))
        })
    };
    let lost = cluster_node_states(input).filter(|state| is_lost(*state));
    let connections = lost.flat_map(resources_of).filter(|known| is_connection(*known));
    let names = connections.filter(may_be_active).filter_map(NodeRef::xml_id);
    names.filter(|_| !mutant::active("REM-17/remove")).map(str::to_owned).collect()
}

/// An entry without a call ID is pending, and counts as the latest.
fn last_action(resource: NodeRef<'_>) -> Option<NodeRef<'_>> {
    let actions = resource.elements().filter(|entry| entry.attr("interval") == Some("0"));
    actions.max_by_key(|entry| number(*entry, "call-id").unwrap_or(u32::MAX))
}

fn is_success(entry: NodeRef<'_>, operation: &str) -> bool {
    entry.attr("operation") == Some(operation) && entry.attr("rc-code") == Some("0")
}

#[cfg(test)]
pub(crate) mod tests {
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
             </lrm></node_state></status></cib>"
        );
        Document::parse(cib.as_bytes()).expect("XML")
    }

    #[test]
    fn only_a_connections_finished_migration_is_dropped() {
        for (agent, stop_call, stays) in
            [("remote", 6, false), ("remote", 4, true), ("Dummy", 6, true)]
        {
            let mut cib = cib("in_ccm='5'", agent, &[("migrate_to", 5, 0), ("stop", stop_call, 0)]);
            drop_finished(&mut cib);
            let is_there = cib.root().descendants().any(|entry| is_success(entry, "migrate_to"));
            assert_eq!(is_there, stays, "{agent} {stop_call}");
        }
    }

    #[test]
    pub(crate) fn a_connection_that_may_run_on_a_lost_node_is_contested() {
        for (state, last, is_contested) in [
            ("in_ccm='0'", ("start", -1, 193), true),
            ("in_ccm='0'", ("migrate_from", 5, 0), true),
            ("in_ccm='0'", ("migrate_to", 5, 0), false),
            ("in_ccm='0'", ("monitor", 5, 7), false),
            ("in_ccm='5'", ("start", 5, 0), false),
        ] {
            let cib = cib(state, "remote", &[last]);
            assert_eq!(contested(cib.root()).contains("far"), is_contested, "{state} {last:?}");
        }
    }
}
