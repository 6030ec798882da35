//! Checks that sbd runs where fencing relies on it, with usable and equal settings.

use std::collections::BTreeSet;

use pcmk_types::interval::readable_interval;
use scheduler::Plan;

use crate::audit::{Evidence, Report, SbdFacts};

const DISKS_MAX: usize = 3;

pub(crate) fn check(evidence: &Evidence, plan: Option<&Plan>, report: &mut Report) {
    let running = || evidence.nodes.iter().filter_map(|(node, it)| Some((node, it.sbd.as_ref()?)));
    let is_needed = plan.is_some_and(|plan| plan.options.fencing_enabled && has_device(plan));
    for (node, facts) in &evidence.nodes {
        let is_known =
            evidence.is_live && facts.unprivileged_user.is_none() && facts.errors.is_empty();
        if is_needed && is_known && facts.sbd.is_none() {
            let message =
                format!("A fence device uses sbd's disks, but sbd is not running on {node}.");
            let step = "Enable sbd there, and restart the cluster on that node.";
            report.error("sbd-not-running", node, message, step);
        }
    }
    for (node, sbd) in running() {
        if sbd.is_enabled == Some(false) {
            let message = format!("sbd runs on {node}, but its unit is not enabled.");
            report.warn("sbd-not-running", node, message, "Run `systemctl enable sbd` there.");
        }
        check_settings(node, sbd, report);
    }
    // The paths of the disks may differ between the nodes.
    let summary = |sbd: &SbdFacts| {
        format!(
            "a watchdog timeout of {} and {} disks",
            readable_interval(sbd.watchdog_ms),
            sbd.disks.len()
        )
    };
    let mut summaries = running().map(|(node, sbd)| (node, summary(sbd)));
    let Some((first, expected)) = summaries.next() else { return };
    for (node, actual) in summaries.filter(|(_, actual)| *actual != expected) {
        let message = format!("sbd has {actual} on {node}, but {expected} on {first}.");
        report.warn("sbd-setting", node, message, "Use the same settings on all nodes.");
    }
}

/// Whether an enabled fence device writes to sbd's disks.
pub(crate) fn has_device(plan: &Plan) -> bool {
    plan.first_instances.values().any(|rsc| {
        matches!(plan[*rsc].def.attr("type"), Some("fence_sbd" | "external/sbd"))
            && !plan.is_disabled(*rsc)
            && !plan.is_removed(*rsc)
    })
}

fn check_settings(source: &str, sbd: &SbdFacts, report: &mut Report) {
    let distinct = sbd.disks.iter().map(|disk| &disk.path).collect::<BTreeSet<_>>().len();
    let is_mode = |mode: &str| ["always", "clean", "0", "1"].contains(&mode);
    let faults = [
        (
            distinct > 0 && sbd.ignores_cluster,
            "SBD_PACEMAKER",
            "is off, so losing the disks resets healthy nodes",
            "Set it to yes.",
        ),
        (
            distinct > 0 && sbd.lacks_watchdog,
            "SBD_WATCHDOG_DEV",
            "is /dev/null, so a hung node is not reset",
            "Use a watchdog device.",
        ),
        (
            distinct > DISKS_MAX || distinct < sbd.disks.len(),
            "SBD_DEVICE",
            "repeats a disk or has more than three",
            "List one to three different disks.",
        ),
        (
            !sbd.start_mode.as_deref().is_none_or(is_mode),
            "SBD_STARTMODE",
            "is invalid",
            "Set it to always or clean.",
        ),
    ];
    for (_, name, problem, step) in faults.into_iter().filter(|fault| fault.0) {
        report.warn("sbd-setting", name, format!("{source}: {name} {problem}."), step);
    }
}
