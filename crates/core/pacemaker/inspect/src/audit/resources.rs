//! Runs the checks of each primitive, and checks that its agent is installed.

use std::collections::BTreeSet;

use pcmk_types::boolean::is_true;
use sched_model::options::HealthStrategy;
use scheduler::Plan;

use crate::audit::primitives::Primitive;
use crate::audit::report::list;
use crate::audit::{
    AgentLookup, Evidence, Report, files, operations, parameters, spelling, storage,
};

pub(crate) fn check(
    evidence: &Evidence,
    plan: &mut Plan,
    all: &[Primitive<'_>],
    report: &mut Report,
) {
    parameters::check(evidence, plan, all, report);
    for primitive in all {
        // A bundle's agent is in its image.
        if !plan.is_bundled(primitive.rsc) {
            check_installed(evidence, primitive, report);
            files::check_secrets(evidence, plan, primitive, report);
        }
        operations::check(plan, primitive, report);
        storage::check(plan, primitive, report);
        check_health_agent(plan, primitive, report);
    }
    let undescribed: BTreeSet<&String> =
        all.iter().filter(|it| it.description.is_none()).map(|it| &it.agent).collect();
    report.not_checked.extend(undescribed.iter().map(|agent| {
        format!("the parameters and the timeouts for {agent}: it has no metadata on this machine")
    }));
}

/// An agent that reports a node as unhealthy must keep running there to report its recovery.
fn check_health_agent(plan: &Plan, primitive: &Primitive<'_>, report: &mut Report) {
    let sets_health = primitive.has_type(&["HealthCPU", "HealthIOWait", "HealthSMART"])
        || primitive.has_type(&["SysInfo"]) && primitive.param("min_disk_free").is_some();
    let top = &plan[plan.outermost(primitive.rsc)];
    let bans = !matches!(plan.options.health, HealthStrategy::None | HealthStrategy::Custom);
    if sets_health && bans && !is_true(top.meta("allow-unhealthy-nodes")) {
        let id = &primitive.def.id;
        let message = format!(
            "{id} is stopped on a node that it reports as unhealthy, so it cannot report that \
             node's recovery."
        );
        let step = format!("Set the meta-attribute allow-unhealthy-nodes=true on {}.", top.id);
        report.warn("health-agent", id, message, &step);
    }
}

fn check_installed(evidence: &Evidence, primitive: &Primitive<'_>, report: &mut Report) {
    let agent = &primitive.agent;
    let lacking = evidence.nodes.iter().filter(|(node, facts)| {
        facts.agents.get(agent) == Some(&None) && primitive.may_run_on(node)
    });
    let nodes: Vec<&String> = lacking.map(|(node, _)| node).collect();
    if !nodes.is_empty() {
        let message = format!("The agent {agent} is not installed on {}.", list(&nodes));
        let step = "Install it, or ban its resources from these nodes.";
        report.error("agent-missing", agent, message, step);
    }
    if !evidence.is_live
        && let Some(AgentLookup::Unknown { similar }) = evidence.metadata.get(agent)
    {
        let step = match similar {
            Some(name) => spelling::advice(Some(name)),
            None => "Correct the name, or make sure that the cluster's nodes have it.".into(),
        };
        let message = format!("The agent {agent} is not installed on this machine.");
        report.warn("unknown-agent", agent, message, &step);
    }
}
