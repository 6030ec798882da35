//! Checks that the timeouts of Corosync, the quorum device, sbd and the fencer fit together.

use pcmk_types::interval::{interval_ms_or_zero, readable_interval, stonith_watchdog_ms};
use pcmk_types::options::cluster::{STONITH_TIMEOUT, STONITH_WATCHDOG_TIMEOUT};
use sched_model::role::NoQuorumPolicy;
use scheduler::Plan;

use crate::audit::report::CLUSTER;
use crate::audit::{CorosyncFacts, Evidence, Report, SbdFacts};

/// The defaults from corosync-qdevice(8).
const DEVICE_TIMEOUT_MS: u32 = 10_000;
const DEVICE_SYNC_TIMEOUT_MS: u32 = 30_000;
/// How long sbd can take to notice a loss of quorum before its watchdog timeout begins: its I/O
/// timeout of 3 s, and two loops of 1 s.
const SBD_DETECTION_MS: u32 = 5000;

pub(crate) fn check(evidence: &Evidence, plan: Option<&Plan>, report: &mut Report) {
    let watchdog_wait = plan.map(|plan| plan.options.raw(&STONITH_WATCHDOG_TIMEOUT));
    let relies_on_sbd = watchdog_wait.is_some_and(|wait| stonith_watchdog_ms(wait, 1) > 0);
    if relies_on_sbd
        && !evidence.is_live
        && evidence.nodes.values().all(|facts| facts.sbd.is_none())
    {
        report.not_checked.push("sbd's timeouts: there is no sbd configuration".into());
    }
    for facts in evidence.nodes.values() {
        facts.corosync.iter().for_each(|conf| check_corosync(conf, report));
        let Some(sbd) = &facts.sbd else { continue };
        evidence.corosync().iter().for_each(|conf| check_watchdog(sbd, conf, report));
        check_disks(sbd, plan, report);
        let obstacle = plan
            .filter(|_| relies_on_sbd)
            .and_then(|plan| reset_obstacle(sbd, evidence.corosync(), plan));
        if let Some(reason) = obstacle {
            let message = format!(
                "Watchdog fencing cannot rely on an isolated node to reset itself: {reason}."
            );
            report.error(
                "sbd-no-reset",
                CLUSTER,
                message,
                "Change that setting. Two nodes need a quorum device, or a disk with fence_sbd.",
            );
        }
        let wait_ms = watchdog_wait.map_or(0, |wait| stonith_watchdog_ms(wait, sbd.watchdog_ms));
        if wait_ms > 0 && wait_ms / 2 < sbd.watchdog_ms {
            let add = if wait_ms <= sbd.watchdog_ms { Report::error } else { Report::warn };
            let message = format!(
                "stonith-watchdog-timeout ({}) is less than twice sbd's watchdog timeout ({}).",
                readable_interval(wait_ms),
                readable_interval(sbd.watchdog_ms)
            );
            add(
                report,
                "sbd-timeout",
                "stonith-watchdog-timeout",
                message,
                "Raise it, so that a lost node has reset before its resources are recovered.",
            );
        } else if wait_ms > 0 && obstacle.is_none() && sbd.disks.is_empty() {
            evidence.corosync().iter().for_each(|it| check_device_wait(wait_ms, sbd, it, report));
        }
    }
}

/// An isolated node can keep quorum for `sync_timeout` while the other nodes are already waiting.
fn check_device_wait(wait_ms: u32, sbd: &SbdFacts, conf: &CorosyncFacts, report: &mut Report) {
    let Some(sync_ms) = device_sync_ms(conf) else { return };
    let needed_ms = sync_ms.saturating_add(sbd.watchdog_ms).saturating_add(SBD_DETECTION_MS);
    if wait_ms < needed_ms {
        let message = format!(
            "An isolated node can take {} to reset itself if it waits for the quorum device, but \
             stonith-watchdog-timeout is {}.",
            readable_interval(needed_ms),
            readable_interval(wait_ms)
        );
        let step = "Raise stonith-watchdog-timeout, or lower quorum.device.sync_timeout.";
        report.warn("qdevice-timeout", "stonith-watchdog-timeout", message, step);
    }
}

fn check_corosync(conf: &CorosyncFacts, report: &mut Report) {
    if u64::from(conf.consensus_ms) + 1 < with_margin(conf.token_ms) {
        report.warn(
            "consensus-timeout",
            "totem.consensus",
            format!(
                "The consensus timeout ({}) is less than 1.2 times the token timeout ({} \
                 with token_coefficient).",
                readable_interval(conf.consensus_ms),
                readable_interval(conf.token_ms)
            ),
            "Remove totem.consensus or raise it. Otherwise the loss of one node can exclude \
             healthy ones.",
        );
    }
    let timeout_ms = conf.number("quorum.device.timeout").unwrap_or(DEVICE_TIMEOUT_MS);
    if let Some(sync_ms) = device_sync_ms(conf).filter(|sync_ms| *sync_ms < timeout_ms) {
        report.warn(
            "qdevice-timeout",
            "quorum.device.sync_timeout",
            format!(
                "The quorum device's sync_timeout ({}) is less than its timeout ({}).",
                readable_interval(sync_ms),
                readable_interval(timeout_ms)
            ),
            "Raise sync_timeout. Otherwise a new membership may not wait for the device's vote.",
        );
    }
}

fn check_watchdog(sbd: &SbdFacts, conf: &CorosyncFacts, report: &mut Report) {
    let too_short = |timeout_name: &str, ms: u32| {
        format!(
            "sbd's watchdog timeout ({}) is not longer than {timeout_name} ({}).",
            readable_interval(sbd.watchdog_ms),
            readable_interval(ms)
        )
    };
    // With a disk, sbd feeds the watchdog whatever the state of Corosync.
    if sbd.disks.is_empty() && sbd.watchdog_ms <= conf.token_ms {
        report.warn(
            "sbd-timeout",
            "SBD_WATCHDOG_TIMEOUT",
            too_short("the token timeout", conf.token_ms),
            "Raise SBD_WATCHDOG_TIMEOUT. Otherwise a pause that Corosync tolerates resets \
             the node.",
        );
    }
    if let Some(sync_ms) = device_sync_ms(conf).filter(|sync_ms| sbd.watchdog_ms <= *sync_ms) {
        report.error(
            "qdevice-timeout",
            "SBD_WATCHDOG_TIMEOUT",
            too_short("the quorum device's sync_timeout", sync_ms),
            "Raise the watchdog timeout or lower sync_timeout. An isolated node keeps quorum \
             for that long.",
        );
    }
}

/// Why an isolated node would not reset itself, although watchdog fencing assumes that it does.
/// Returns `None` if nothing prevents the reset, or if a device fences through sbd's disks.
fn reset_obstacle(
    sbd: &SbdFacts,
    conf: Option<&CorosyncFacts>,
    plan: &Plan,
) -> Option<&'static str> {
    if !sbd.disks.is_empty() {
        let reason = "sbd keeps it alive while it can read SBD_DEVICE, and no fence_sbd device \
                      writes to that disk";
        return (!super::sbd::has_device(plan)).then_some(reason);
    }
    let obstacles = [
        (sbd.lacks_watchdog, "SBD_WATCHDOG_DEV is /dev/null"),
        (sbd.ignores_cluster, "SBD_PACEMAKER is off"),
        (plan.options.no_quorum == NoQuorumPolicy::Ignore, "no-quorum-policy is ignore"),
        (conf.is_some_and(CorosyncFacts::is_two_node), "it keeps quorum with two_node"),
    ];
    obstacles.into_iter().find(|(applies, _)| *applies).map(|(_, reason)| reason)
}

fn check_disks(sbd: &SbdFacts, plan: Option<&Plan>, report: &mut Report) {
    for disk in &sbd.disks {
        let Some(msgwait_ms) = disk.msgwait_ms else {
            report.not_checked.push(format!("sbd's msgwait: {} has no readable header", disk.path));
            continue;
        };
        let msgwait = format!("msgwait of {} ({})", disk.path, readable_interval(msgwait_ms));
        if msgwait_ms / 2 < sbd.watchdog_ms {
            let message = format!(
                "The {msgwait} is less than twice sbd's watchdog timeout ({}).",
                readable_interval(sbd.watchdog_ms)
            );
            report.error(
                "sbd-timeout",
                &disk.path,
                message,
                "Stop the cluster, and recreate the header with a longer msgwait (`sbd -4`).",
            );
        }
        if let Some(timeout_ms) =
            plan.map(fencing_timeout_ms).filter(|ms| u64::from(*ms) < with_margin(msgwait_ms))
        {
            let message = format!(
                "stonith-timeout ({}) is less than 1.2 times the {msgwait}.",
                readable_interval(timeout_ms)
            );
            report.error(
                "sbd-timeout",
                "stonith-timeout",
                message,
                "Raise stonith-timeout. Otherwise fencing times out before sbd confirms it.",
            );
        }
    }
}

/// The fencing timeout that applies to sbd's fence agent. The device's own timeout overrides
/// `stonith-timeout`.
fn fencing_timeout_ms(plan: &Plan) -> u32 {
    let mut params = sched_model::attributes::Attrs::new();
    let devices = plan
        .resources
        .iter()
        .filter(|it| it.def.attr("type").is_some_and(|agent| agent.ends_with("sbd")));
    devices.for_each(|device| device.def.params.fill(&mut params, &plan.rule_context()));
    let own = sched_model::attributes::get_attr(
        &params,
        &format!("pcmk_{}_timeout", plan.options.fence_action),
    );
    interval_ms_or_zero(own.or(Some(plan.options.raw(&STONITH_TIMEOUT))))
}

fn device_sync_ms(conf: &CorosyncFacts) -> Option<u32> {
    conf.has_device()
        .then(|| conf.number("quorum.device.sync_timeout").unwrap_or(DEVICE_SYNC_TIMEOUT_MS))
}

fn with_margin(ms: u32) -> u64 {
    u64::from(ms) * 6 / 5
}
