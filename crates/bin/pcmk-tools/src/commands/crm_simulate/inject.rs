//! Passes the events of the command line to the simulation, and describes each one.

use ha_xml::Element;
use pcmk_proto::cib::CallOptions;
use planner::simulation::{NodeChange, SimulatedCib, TicketChange};
use sched_model::Cluster;

use super::args::Injections;
use super::error::CommandError;
use super::transcript::Transcript;
use crate::attributes::{self, AttributeError, AttributeSelector};
use crate::cib_source::CibSource;

/// Injects the events in upstream's order. Each is described before it is applied, so that after
/// an error the transcript ends with the event that caused it.
pub(super) fn inject(
    injections: &Injections<'_>,
    cib: &mut SimulatedCib,
    cluster: &Cluster,
    now_s: i64,
    transcript: &mut Transcript,
) -> Result<(), CommandError> {
    if injections.nodes.iter().any(|(change, _)| *change == NodeChange::Up) {
        cib.add_unknown_nodes();
    }
    for (name, value) in [("quorum", injections.quorum), ("watchdog", injections.watchdog)] {
        if let Some(value) = value {
            transcript.setting(name, value);
        }
    }
    if let Some(quorum) = injections.quorum {
        cib.set_quorum(quorum)?;
    }
    if let Some(watchdog) = injections.watchdog {
        set_have_watchdog(cib, watchdog)?;
    }
    for &(change, node) in &injections.nodes {
        let (action, text) = match change {
            NodeChange::Up => ("Online", format!("Bringing node {node} online")),
            NodeChange::Down => ("Offline", format!("Taking node {node} offline")),
            NodeChange::Fail => ("Failing", format!("Failing node {node}")),
        };
        let element = Element::new("modify_node").with("action", action);
        transcript.item(text, element.with("node", node));
        cib.change_node(node, change)?;
    }
    for &(change, ticket) in &injections.tickets {
        let (action, text) = match change {
            TicketChange::Grant => ("Granting", format!("Granting ticket {ticket}")),
            TicketChange::Revoke => ("Revoking", format!("Revoking ticket {ticket}")),
            TicketChange::Standby => ("Standby", format!("Making ticket {ticket} standby")),
            TicketChange::Activate => ("Activating", format!("Activating ticket {ticket}")),
        };
        let element = Element::new("modify_ticket").with("action", action);
        transcript.item(text, element.with("ticket", ticket));
        cib.change_ticket(ticket, change)?;
    }
    for &spec in &injections.results {
        let element = Element::new("inject_spec").with("spec", spec);
        transcript.item(format!("Injecting {spec} into the configuration"), element);
        cib.inject_result(cluster, spec, now_s, &mut |event| transcript.record(event))?;
    }
    Ok(())
}

/// Sets the cluster option with the CIB requests of `crm_attribute`, which choose the attribute
/// set, validate the result and update the version.
fn set_have_watchdog(cib: &mut SimulatedCib, value: &str) -> Result<(), CommandError> {
    let mut copy = CibSource::in_memory("crm_simulate", cib.document().snapshot());
    let option = AttributeSelector {
        section: "crm_config",
        name: Some("have-watchdog"),
        ..AttributeSelector::default()
    };
    let call_options = CallOptions::SYNC_CALL.union(CallOptions::SCOPE_LOCAL);
    attributes::update(&mut copy, option, value, call_options).map_err(|error| match error {
        AttributeError::Code(code) | AttributeError::Refused(code, ..) => {
            CommandError::SetWatchdog(code)
        }
        AttributeError::Several(_) => CommandError::AmbiguousWatchdog,
    })?;
    if let Some(document) = copy.into_document() {
        cib.replace_document(document);
    }
    Ok(())
}
