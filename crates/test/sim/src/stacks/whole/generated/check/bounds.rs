//! The time limits of the availability checks, computed from the configured timeouts.
//! `cluster-recheck-interval` is in none of them, so a missed wake-up is a failure.

use pcmk_types::interval::stonith_watchdog_ms;
use pcmk_types::options::cluster::{
    BATCH_LIMIT, CLUSTER_DELAY, DC_DEADTIME, PRIORITY_FENCING_DELAY, STONITH_TIMEOUT,
    STONITH_WATCHDOG_TIMEOUT, TRANSITION_DELAY,
};

use super::{Checker, Violation, availability};
use crate::stacks::whole::generated::config::{Config, MILLI, Role, SECOND, duration_ns};
use crate::stacks::whole::generated::truth::Truth;
use crate::stacks::whole::generated::xml::CONNECTION_TIMES_S;
use crate::stacks::whole::remotes::is_remote;

/// The time for a membership change, an election, a join and a few scheduler runs.
const PROTOCOL_NS: u64 = 12 * SECOND;
/// The longest time that a monitor takes.
pub(in crate::stacks::whole::generated) const MONITOR_MS: u64 = 6_000;
/// So many transitions in a row without an action are a loop.
pub(in crate::stacks::whole::generated) const EMPTY_TRANSITIONS: u64 = 60;
/// So many interruptions of one working instance after a single step are a loop.
pub(in crate::stacks::whole::generated) const INTERRUPTIONS: u32 = 12;
/// The interval of a container's monitor, or the interval and timeout of its connection's.
const BUNDLE_MONITORS_NS: u64 = 60 * SECOND;
const DEFAULT_TIMEOUT_NS: u64 = 20 * SECOND;

fn longest(truth: &Truth, time: impl Fn(&Config) -> u64) -> u64 {
    truth.episode.configs.iter().map(|config| time(config)).max().unwrap_or(0)
}

fn op_time_ns(config: &Config, name: &'static str) -> u64 {
    let values = config.members().flat_map(|member| member.op_values(name));
    values.map(|value| duration_ns(Some(value))).max().unwrap_or(0)
}

fn action_ns(config: &Config) -> u64 {
    op_time_ns(config, "timeout").max(DEFAULT_TIMEOUT_NS) + op_time_ns(config, "start-delay")
}

/// How long the cluster must have been quiet before it can count as settled.
pub(in crate::stacks::whole::generated) fn quiet_ns(truth: &Truth) -> u64 {
    4 * SECOND + longest(truth, |config| config.time_ns(&TRANSITION_DELAY))
}

/// How long the fencer may take to answer a request.
pub(in crate::stacks::whole::generated) fn fencing_ns(config: &Config) -> u64 {
    let watchdog_ms = stonith_watchdog_ms(config.property(&STONITH_WATCHDOG_TIMEOUT), 5_000);
    config.time_ns(&STONITH_TIMEOUT) * 6 / 5
        + config.time_ns(&PRIORITY_FENCING_DELAY)
        + u64::from(watchdog_ms) * MILLI
}

/// How long something may be wrong while no agent works and no fencing is pending.
pub(in crate::stacks::whole::generated) fn reaction_ns(
    truth: &Truth,
    violation: &Violation,
) -> u64 {
    longest(truth, |config| {
        let ops = config.members().flat_map(|member| &member.primitive.ops);
        let mut bound = PROTOCOL_NS + MONITOR_MS * MILLI + config.time_ns(&DC_DEADTIME);
        bound += ops.map(|op| op.interval_s * SECOND).max().unwrap_or(0);
        bound += 4 * (op_time_ns(config, "start-delay") + config.time_ns(&TRANSITION_DELAY));
        bound += serial_delays_ns(config);
        bound += if config.has_bundles() { BUNDLE_MONITORS_NS } else { 0 };
        if truth.episode.has_daemon_fault {
            // The DC may have to wait for a result that was lost.
            bound += action_ns(config) + config.time_ns(&CLUSTER_DELAY);
        }
        bound + remote_ns(truth, config, violation)
    })
}

/// With a `batch-limit`, the `start-delay`s of monitors and of fence devices pass one after another.
/// Those actions do not count as progress.
fn serial_delays_ns(config: &Config) -> u64 {
    let limit = config.property(&BATCH_LIMIT).parse::<u64>().unwrap_or(0);
    let nodes = config.nodes.len();
    let monitors: usize = config.members().map(|it| it.limit(Role::Started)).sum();
    // There is at most one device per node, with a probe on each node, a start and a monitor.
    let actions = (monitors + nodes * (nodes + 2)) as u64;
    // An `interval-origin` delays a monitor by up to its interval.
    let aligned = config.members().filter(|it| it.op_values("interval-origin").next().is_some());
    let interval_s = aligned.flat_map(|it| &it.primitive.ops).map(|op| op.interval_s).max();
    let delay_ns = op_time_ns(config, "start-delay").max(interval_s.unwrap_or(0) * SECOND);
    actions.checked_div(limit).unwrap_or(0) * delay_ns
}

/// Each cluster node may try to connect to each remote node. A resource that cannot run on a
/// remote node has no reason to wait for that, unless it was running there when the node was lost.
fn remote_ns(truth: &Truth, config: &Config, violation: &Violation) -> u64 {
    let member = violation.rsc.as_ref().and_then(|id| config.member(id));
    let member = member.filter(|_| violation.checker == Checker::Availability);
    let remotes = || config.nodes.keys().copied().filter(|node| is_remote(*node));
    let is_independent = member.is_some_and(|member| {
        member.related().iter().all(|it| {
            let needs_node = |node| {
                availability::is_allowed(*it, node, Role::Started)
                    || truth.episode.lost_with_node.contains(&(it.id().into(), node))
            };
            !it.resource.is_container() && !remotes().any(needs_node)
        })
    });
    let attempts = if is_independent { 0 } else { remotes().count() * config.nodes.len() };
    attempts as u64 * CONNECTION_TIMES_S.iter().sum::<u64>() * SECOND
}

/// How long the cluster may stay busy after a step: every instance may pass through all its
/// roles twice, one action at a time, and every node may be fenced twice.
pub(in crate::stacks::whole::generated) fn convergence_ns(truth: &Truth) -> u64 {
    longest(truth, |config| {
        let nodes = config.nodes.len() as u64;
        let work = config.members().map(|it| {
            let each = it.primitive.duration_ms * MILLI
                + op_time_ns(config, "start-delay")
                + quiet_ns(truth);
            8 * each * it.limit(Role::Started).max(1) as u64
        });
        let reaction = reaction_ns(truth, &Violation::new(Checker::Convergence, String::new()));
        work.sum::<u64>() + 2 * nodes * fencing_ns(config) + 3 * (action_ns(config) + reaction)
    })
}

/// How often the controllers may change their states after a step. This limit ends a loop that
/// takes too little simulated time to reach [`convergence_ns`].
pub(in crate::stacks::whole::generated) fn state_changes(truth: &Truth) -> u64 {
    longest(truth, |config| 600 + 10 * (config.nodes.len() * config.members().count()) as u64)
}
