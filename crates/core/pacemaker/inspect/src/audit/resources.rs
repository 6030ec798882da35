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
            check_unit_file(evidence, plan, primitive, report);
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

/// A systemd unit must be one that the cluster can start, and that systemd does not start at boot.
fn check_unit_file(
    evidence: &Evidence,
    plan: &Plan,
    primitive: &Primitive<'_>,
    report: &mut Report,
) {
    let (agent, unit) = (&primitive.agent, primitive.def.attr("type").unwrap_or_default());
    let nodes_with = |states: &[&str]| {
        let nodes = evidence.nodes.iter().filter(|(node, facts)| {
            let state = facts.unit_files.get(agent);
            state.is_some_and(|it| states.contains(&it.as_str())) && primitive.may_run_on(node)
        });
        Some(Vec::from_iter(nodes.map(|(node, _)| node))).filter(|it| !it.is_empty())
    };
    if let Some(nodes) = nodes_with(&["masked", "masked-runtime"]) {
        let message = format!("The unit {unit} is masked on {}, so it cannot start.", list(&nodes));
        report.error(
            "unit-masked",
            agent,
            message,
            &format!("Run `systemctl unmask {unit}` there."),
        );
    }
    let is_cloned = plan[plan.uber_parent(primitive.rsc)].as_clone().is_some();
    if let Some(nodes) = nodes_with(&["enabled"]).filter(|_| !is_cloned) {
        let message = format!(
            "The unit {unit} is enabled on {}, so a reboot starts it even if {} runs elsewhere.",
            list(&nodes),
            primitive.def.id
        );
        report.warn(
            "unit-enabled",
            agent,
            message,
            &format!("Run `systemctl disable {unit}` there."),
        );
    }
}
