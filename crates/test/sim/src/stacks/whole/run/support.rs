//! Rejects the parts of a scenario that the simulator cannot honour, before the run starts.

use scenario::{Action, Nodes, Plant, Resource, Scenario, StepKind};

const STATEFUL: &str = "ocf:pacemaker:Stateful";

/// The agents that the world's mock agent can replace, each with the parameters that do not change
/// its timing or its results.
const AGENTS: &[(&str, &[&str])] = &[
    ("ocf:heartbeat:Dummy", &["state", "fake"]),
    ("ocf:heartbeat:IPaddr2", &["ip", "cidr_netmask", "nic"]),
    ("ocf:pacemaker:Dummy", &["state", "fake", "passwd"]),
    (STATEFUL, &["state"]),
];

/// Prefixes of the corosync.conf settings that act on the process or its sockets, not on the core.
const HOST_SETTINGS: &[&str] = &[
    "logging.",
    "system.",
    "totem.crypto_",
    "totem.secauth",
    "totem.key",
    "totem.interface.mcastport",
    "totem.interface.ttl",
];

pub(super) fn check(scenario: &Scenario) -> Result<(), String> {
    let stacks = &scenario.stacks;
    if !stacks.is_empty() && !stacks.iter().any(|name| name == "ours" || name == "whole") {
        return Err(format!("the scenario is only for the stacks {}", stacks.join(", ")));
    }
    for (name, _) in &scenario.corosync {
        if name == "totem.transport" {
            return Err("use the header \"transport\" instead of totem.transport".into());
        }
        if HOST_SETTINGS.iter().any(|prefix| name.starts_with(prefix)) {
            return Err(format!("the Corosync setting {name} is not simulated; use the lab"));
        }
    }
    if !scenario.pacemaker && !scenario.properties.is_empty() {
        return Err("cluster properties need Pacemaker".into());
    }
    scenario.resources.iter().try_for_each(|resource| check_resource(scenario, resource))?;
    for step in &scenario.steps {
        if let StepKind::Do(action) | StepKind::Try(_, action) = &step.kind
            && let Some(why) = why_unsupported(scenario, action)
        {
            return Err(format!("line {} ({}): {why}", step.line, step.text));
        }
    }
    Ok(())
}

/// The resource that a plant starts. As in the lab, it is the first one.
pub(super) fn planted_resource(scenario: &Scenario) -> Option<&str> {
    let id = &scenario.resources.first()?.id;
    scenario.clones.iter().all(|clone| clone.resource != *id).then_some(id)
}

fn check_resource(scenario: &Scenario, resource: &Resource) -> Result<(), String> {
    let Resource { id, agent, params } = resource;
    let Some((_, known)) = AGENTS.iter().find(|(name, _)| name == agent) else {
        return Err(format!("resource {id}: the agent {agent} is not simulated; use the lab"));
    };
    if let Some((name, _)) = params.iter().find(|(name, _)| !known.contains(&name.as_str())) {
        return Err(format!("resource {id}: the parameter {name} is not simulated; use the lab"));
    }
    let is_promotable = scenario.clones.iter().any(|c| c.promotable && c.resource == *id);
    if is_promotable && agent != STATEFUL {
        return Err(format!("resource {id}: the agent {agent} cannot be promoted"));
    }
    Ok(())
}

fn why_unsupported(scenario: &Scenario, action: &Action<Nodes>) -> Option<&'static str> {
    match action {
        Action::Run(..) => Some("simulated nodes cannot run commands; use the lab"),
        Action::Ambush(..) => Some("simulated nodes have no log files; use the lab"),
        Action::Upgrade(_) | Action::Downgrade(_) => {
            Some("simulated nodes run only the current programs; use the lab")
        }
        Action::Write(_) if !scenario.pacemaker => Some("there is no CIB without Pacemaker"),
        Action::Plant(Plant::DoubleStart | Plant::UnfencedStart, _)
            if planted_resource(scenario).is_none() =>
        {
            Some("this plant needs a first resource that is not cloned")
        }
        _ => None,
    }
}
