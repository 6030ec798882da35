//! `--wait`: waits until the cluster has no pending actions.

use std::time::{Duration, Instant};

use pcmk_types::options::cluster::DC_VERSION;
use scheduler::{Plan, ScoreLogOptions};

use super::args::Args;
use super::error::{CommandError, ETIME};
use super::poller::Poller;
use super::session::{current_unpack_options, open_cib, query_cib, unpack};
use crate::cib_source::CibLocation;
use crate::output::Output;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(3600);

pub(super) fn wait(args: &Args, output: &mut Output) -> Result<(), CommandError> {
    let mut cib = open_cib()?;
    let deadline = Instant::now() + args.timeout().unwrap_or(DEFAULT_TIMEOUT);
    let mut warned = args.quiet;
    let mut poller = Poller::new(args.quiet);
    // The change that the previous command has requested may not have reached the live CIB yet.
    let mut was_busy = matches!(CibLocation::from_environment(), CibLocation::Live);
    loop {
        let document = query_cib(&mut cib).inspect_err(|code| {
            let (text, number) = (code.text(), code.0);
            output.error(&format!("Could not obtain the current CIB: {text} ({number})"));
        })?;
        let mut remaining = planner::busy_resources(document.root());
        let cluster = unpack(planner::predicted(&document, current_unpack_options()))?;
        if !warned && cluster.options.raw(&DC_VERSION) != planner::dc_version(cluster.feature_set) {
            output.info("warning: wait option may not work properly in mixed-version cluster");
            warned = true;
        }
        let plan = crate::planning::plan(cluster, ScoreLogOptions::default());
        let pending = describe_pending(&plan);
        remaining.extend(pending.iter().rev().map(|(_, action)| action.clone()));
        let timed_out = Instant::now() >= deadline;
        // The cluster must be idle in two polls in a row, because a promotion score or a fail count
        // reaches the CIB a moment after the result of the action that caused it.
        if remaining.is_empty() && (!was_busy || timed_out) {
            return Ok(());
        }
        if timed_out {
            output.info("Pending actions:");
            for (number, action) in pending {
                output.info(&format!("\tAction {number}: {action}"));
            }
            return Err(ETIME.into());
        }
        was_busy = !remaining.is_empty();
        poller.pause(&remaining);
    }
}

/// The number and the description of each pending action, latest first.
fn describe_pending(plan: &Plan) -> Vec<(usize, String)> {
    let cluster = plan.cluster();
    let described = planner::pending_actions(plan).into_iter().map(|(number, action)| {
        let action = &cluster.actions[action];
        let node = action.node.map(|node| format!("\ton {}", cluster[node].name));
        (number, format!("{}{}", action.key, node.unwrap_or_default()))
    });
    described.collect()
}
