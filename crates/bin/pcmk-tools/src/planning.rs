//! Runs the scheduler for a tool.

use sched_model::{Cluster, UnpackOptions};
use scheduler::{Plan, ScoreLogOptions};

/// The scheduler recurses along groups and chains of constraints. With more resources than this,
/// the main thread's stack might not be enough.
const MAX_RESOURCES_ON_MAIN_STACK: usize = 2000;

/// The options with which every tool unpacks a CIB: the defaults, and the regular expression
/// matcher that `rsc-pattern` needs. The caller sets the time.
pub(crate) fn unpack_options() -> UnpackOptions {
    UnpackOptions { patterns: Some(&system_libs::regex::PosixMatcher), ..UnpackOptions::default() }
}

/// [`Plan::make`], on a stack that is large enough for the cluster.
pub(crate) fn plan(cluster: Cluster, score_log: ScoreLogOptions) -> Plan {
    with_enough_stack(cluster, |cluster| Plan::make(cluster, score_log))
}

/// [`Plan::check`], on a stack that is large enough for the cluster.
pub(crate) fn check(cluster: Cluster) -> Plan {
    with_enough_stack(cluster, Plan::check)
}

fn with_enough_stack(cluster: Cluster, schedule: impl FnOnce(Cluster) -> Plan + Send) -> Plan {
    if cluster.resources.len() <= MAX_RESOURCES_ON_MAIN_STACK {
        return schedule(cluster);
    }
    std::thread::scope(|scope| {
        let builder = std::thread::Builder::new().stack_size(sansio::STACK_BYTES);
        let thread = builder.spawn_scoped(scope, || schedule(cluster));
        let result = thread.expect("no memory for the scheduler's stack").join();
        result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}
