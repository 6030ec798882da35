//! Sums up a cluster in one word.

use serde::Serialize;

use crate::dashboard::{Overview, RingSample};

/// The overall state, from the worst to the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// A local daemon does not answer, or the user may not read the CIB.
    Unknown,
    /// This partition has no quorum.
    NoQuorum,
    /// No member is the DC.
    NoDc,
    /// A node, link or resource needs attention, which includes failed fencing and the check's
    /// errors.
    Degraded,
    /// No node, link or resource needs attention.
    Ok,
}

/// Returns the overall state, and a sentence that describes it.
pub(crate) fn assess(
    cluster: &Overview,
    ring: &RingSample,
    has_controller: bool,
    has_fencer: bool,
) -> (Health, String) {
    // Only a DC updates the quorum state in the CIB, so Corosync's is the one to trust.
    if !ring.quorate {
        let (votes, needed) = (ring.votes, ring.quorum_votes);
        let reason = match votes < needed {
            true => format!("it has {votes} of the {needed} votes that it needs"),
            false => format!(
                "it has {votes} of {} votes, and wait_for_all or a tie-breaker requires more",
                ring.expected_votes
            ),
        };
        return (Health::NoQuorum, format!("This partition has no quorum: {reason}."));
    }
    let Some(dc) = cluster.live_dc(ring, has_controller) else {
        return (
            Health::NoDc,
            "The cluster has no DC, so nothing is recovered and the status may be outdated.".into(),
        );
    };
    let counts = [
        ("nodes down", cluster.nodes.iter().filter(|node| !node.is_up(ring)).count()),
        ("links down", ring.links.iter().filter(|link| !link.up).count()),
        (
            "resources failed, stopped or not promoted",
            cluster.resources.iter().filter(|rsc| rsc.needs_attention).count(),
        ),
    ];
    let mut problems: Vec<String> = counts
        .iter()
        .filter(|(_, count)| *count > 0)
        .map(|(label, count)| format!("{label}: {count}"))
        .collect();
    problems.extend((!has_controller).then(|| "the local controller does not respond".into()));
    problems.extend((!has_fencer).then(|| "the local fencer does not respond".into()));
    problems.extend(cluster.maintenance.then(|| "maintenance mode is on".into()));
    let message = format!("The cluster has quorum, and {dc} is the DC");
    let standby = match cluster.resources.iter().any(|rsc| rsc.awaits_ticket) {
        true => " Resources wait for a ticket that is not active at this site.",
        false => "",
    };
    match problems.is_empty() {
        true => (Health::Ok, format!("{message}.{standby}")),
        false => (Health::Degraded, format!("{message} ({}).{standby}", problems.join(", "))),
    }
}
