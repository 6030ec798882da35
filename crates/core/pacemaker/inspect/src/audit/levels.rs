//! Checks the fencing levels. A working later level would hide an error until that level fails too.

use fenced::FencingConfig;
use fenced::engine::{LevelTarget, TopologyLevel, WATCHDOG};
use pcmk_types::key::clone_strip;
use sched_model::RscFlags;
use scheduler::Plan;

use crate::audit::report::list;
use crate::audit::{Evidence, Report};

const CODE: &str = "fencing-level";

/// `config` is that of any node, because all have the same levels.
pub(super) fn check(config: &FencingConfig, evidence: &Evidence, plan: &Plan, report: &mut Report) {
    let names = || plan.nodes.iter().map(|node| &*node.name);
    let hidden = Vec::from_iter(names().map(|it| (it, config.hidden_levels(it, evidence.matches))));
    for level in &config.levels {
        let id = level.id.as_deref().unwrap_or_default();
        check_devices(level, plan, report);
        if let Some(target) = &level.target
            && !names().any(|name| config.is_target(level, name, evidence.matches))
        {
            report.warn(
                CODE,
                id,
                format!("The fencing level {id} applies to no node: {}.", mismatch(target)),
                "Correct its target, or remove it. A node without levels is fenced by any one \
                 device.",
            );
        }
        let nodes = hidden.iter().filter(|(_, levels)| levels.contains(&id));
        let nodes = Vec::from_iter(nodes.map(|(name, _)| *name));
        if !nodes.is_empty() {
            report.warn(
                CODE,
                id,
                format!(
                    "The fencing level {id} is not used for {}, because levels with another \
                     target take precedence.",
                    list(&nodes)
                ),
                "Give all levels of a node the same target. A name takes precedence over the first \
                 pattern or attribute that matches, and Pacemaker chooses any of those.",
            );
        }
    }
}

/// The name by which a level selects a device. The instances of an anonymous clone share the
/// primitive's ID.
pub(super) fn device_name<'a>(plan: &Plan, id: &'a str) -> &'a str {
    let is_unique = plan.find(id).is_some_and(|rsc| plan.is_unique_clone(plan.uber_parent(rsc)));
    if is_unique { id } else { clone_strip(id) }
}

fn check_devices(level: &TopologyLevel, plan: &Plan, report: &mut Report) {
    let exists = |name: &str| {
        let mut devices = plan.resources.iter().filter(|rsc| rsc.is(RscFlags::FENCE_DEVICE));
        name == WATCHDOG || devices.any(|rsc| device_name(plan, &rsc.id) == name)
    };
    let missing = Vec::from_iter(level.devices.iter().map(|it| it.trim()).filter(|it| !exists(it)));
    if !missing.is_empty() {
        let id = level.id.as_deref().unwrap_or_default();
        report.warn(
            CODE,
            id,
            format!("The fencing level {id} names an unknown device: {}.", list(&missing)),
            "Correct the level, or configure the device.",
        );
    }
}

/// Why a target includes no node.
fn mismatch(target: &LevelTarget) -> String {
    match target {
        LevelTarget::Name(name) => format!("there is no node named {name}"),
        LevelTarget::Pattern(pattern) => format!("no name matches {pattern}"),
        LevelTarget::Attribute(name, _) => {
            format!("none has the permanent attribute {name} with that value")
        }
    }
}
