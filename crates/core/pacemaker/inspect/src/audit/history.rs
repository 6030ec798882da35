//! Checks of recorded failures: fail counts, failed fence devices and failed fencing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::key::clone_strip;
use pcmk_types::score::INFINITY;
use sched_model::failcount::FailCountOptions;
use sched_model::{RscFlags, RscIdx};
use scheduler::Plan;

use crate::audit::report::list;
use crate::audit::{Evidence, FencingResult, Report};

/// The nodes on which each fence device must be assumed not to work, by device ID.
pub(crate) type FailedDevices = BTreeMap<Arc<str>, BTreeSet<Arc<str>>>;

/// Reports the resources that have failed, and returns the fence devices that have not recovered.
pub(crate) fn check_resources(plan: &mut Plan, report: &mut Report) -> FailedDevices {
    let mut by_id: BTreeMap<Arc<str>, Vec<RscIdx>> = BTreeMap::new();
    for rsc in (0..plan.resources.len()).map(RscIdx::new) {
        if plan[rsc].children.is_empty() && !plan.is_removed(rsc) {
            by_id.entry(Arc::clone(&plan[rsc].def.id)).or_default().push(rsc);
        }
    }
    let mut failed = FailedDevices::new();
    for (id, instances) in by_id {
        let counts = fail_counts(plan, &instances);
        let step = format!(
            "Run `systole why {id}`. After the repair, run `crm_resource --cleanup -r {id}`."
        );
        let nodes = failed_nodes(plan, &id, &instances, !counts.is_empty());
        if !nodes.is_empty() && !instances.iter().any(|rsc| is_running(plan, *rsc)) {
            let message = format!("The fence device {id} has failed, and runs on no node.");
            report.warn("fence-device-failed", &id, message, &step);
        } else if !counts.is_empty() {
            let message = format!("{id} has a fail count of {}.", list(&counts));
            report.warn("fail-count", &id, message, &step);
        }
        failed.extend((!nodes.is_empty()).then_some((id, nodes)));
    }
    failed
}

/// Describes the unexpired fail count on each node that has one.
fn fail_counts(plan: &mut Plan, instances: &[RscIdx]) -> Vec<String> {
    let options = FailCountOptions { effective: true, fillers: false };
    let nodes: Vec<_> =
        plan.node_order.iter().copied().filter(|it| plan.has_failures(*it)).collect();
    let describe = |node| {
        let counts = instances.iter().map(|rsc| plan.fail_count(node, *rsc, options, None).count);
        let count = counts.max().filter(|count| *count > 0)?;
        let is_banned = (1..=count).contains(&plan[instances[0]].migration_threshold);
        let count = if count >= INFINITY { "INFINITY".into() } else { count.to_string() };
        let effect = if is_banned { " (migration-threshold reached)" } else { "" };
        Some(format!("{count} on {}{effect}", plan[node].name))
    };
    nodes.into_iter().filter_map(describe).collect()
}

/// The nodes that cannot rely on a fence device. The fencer would still try it, but a failed start
/// shows that the agent could not reach the hardware. An instance that runs disproves this
/// only for its own node.
fn failed_nodes(
    plan: &Plan,
    id: &str,
    instances: &[RscIdx],
    has_count: bool,
) -> BTreeSet<Arc<str>> {
    let running = instances.iter().filter(|rsc| is_running(plan, **rsc));
    let proven =
        BTreeSet::from_iter(running.flat_map(|it| &plan[*it].running_on).map(|it| &plan[*it].name));
    let is_device =
        plan[instances[0]].is(RscFlags::FENCE_DEVICE) && !plan.is_disabled(instances[0]);
    if !is_device {
        return BTreeSet::new();
    }
    let failures = || plan.failed_ops.iter().filter(|op| clone_strip(&op.rsc) == id);
    let is_given_up = plan.quorate
        && proven.is_empty()
        && !plan.options.stop_all
        && instances.iter().all(|rsc| plan.final_node(*rsc).is_none());
    if is_given_up && (has_count || failures().next().is_some()) {
        return plan.nodes.iter().map(|node| Arc::clone(&node.name)).collect();
    }
    failures()
        .filter(|op| op.entry.task == Some(Task::Start) && !proven.contains(&op.node))
        .map(|op| Arc::clone(&op.node))
        .collect()
}

fn is_running(plan: &Plan, rsc: RscIdx) -> bool {
    !plan[rsc].running_on.is_empty() && !plan[rsc].is(RscFlags::FAILED)
}

/// Reports each node whose latest fencing or unfencing has failed.
pub(crate) fn check_fencing(evidence: &Evidence, plan: &Plan, report: &mut Report) {
    let histories = || evidence.nodes.values().filter_map(|facts| facts.fencing.as_ref());
    if evidence.is_live && histories().next().is_none() {
        report.not_checked.push("failed fencing: no fencer has supplied its history".into());
    }
    let latest = FencingResult::latest(histories().flatten().cloned());
    for result in latest.iter().filter(|it| !it.succeeded) {
        // The history also has removed nodes, mistyped names, and nodes that an ACL hides.
        let Some(node) = plan.node_named(&result.target) else { continue };
        let (name, verb) =
            (&plan[node].name, if result.is_unfencing { "unfence" } else { "fence" });
        let step = if plan[node].unclean {
            format!("Run `systole why {name}`. Its resources are not recovered until it is fenced.")
        } else {
            format!("Repair the device, then run `stonith_admin --cleanup --history {name}`.")
        };
        let message = format!("The last attempt to {verb} {name} failed.");
        report.error("fencing-failed", name, message, &step);
        if plan[node].online && !plan[node].unclean && !result.is_unfencing {
            report.not_checked.push(format!(
                "whether {name} can be fenced now: the simulation of its failure assumes so"
            ));
        }
    }
}
