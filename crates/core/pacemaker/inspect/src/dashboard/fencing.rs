//! The fencing failures that no later attempt has resolved.

use pcmk_proto::fencer::{HistoryEntry, HistoryState};
use serde::Serialize;

use crate::dashboard::{NodeRow, Overview};

/// The last completed attempt to fence or unfence a node has failed. The agent's exit reason is
/// left out, because it can quote a parameter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FencingFailure {
    pub node: String,
    /// `reboot`, `off` or `on`.
    pub action: String,
    /// When the attempt ended, in milliseconds since the epoch.
    pub time_ms: i64,
    /// Whether the node is unclean, so that recovery waits for its fencing.
    pub blocks_recovery: bool,
    /// What has failed, and the consequence.
    pub message: String,
    /// What to do about it.
    pub next_step: String,
}

/// The failures of the nodes that the user may see. Those that block recovery come first.
pub(crate) fn failures(
    cluster: &Overview,
    quorate: bool,
    history: &[HistoryEntry],
) -> Vec<FencingFailure> {
    let mut found: Vec<FencingFailure> = cluster
        .nodes
        .iter()
        .flat_map(|node| [false, true].map(|is_unfencing| failure(node, is_unfencing, history)))
        .flatten()
        .collect();
    // The target may be healthy, and run the services in another partition.
    for failure in found.iter_mut().filter(|failure| failure.blocks_recovery && !quorate) {
        let name = &failure.node;
        failure.message = format!("Fencing of {name} has failed, and its state is unknown.");
        failure.next_step =
            format!("Run `systole why` on {name}, where the services may be running.");
    }
    found.sort_by_key(|failure| !failure.blocks_recovery);
    found
}

fn failure(node: &NodeRow, is_unfencing: bool, history: &[HistoryEntry]) -> Option<FencingFailure> {
    let name = &node.name;
    let (pending, completed): (Vec<&HistoryEntry>, Vec<&HistoryEntry>) = history
        .iter()
        .filter(|it| it.target.eq_ignore_ascii_case(name) && (it.action == "on") == is_unfencing)
        .partition(|it| matches!(it.state, HistoryState::Pending(_)));
    let last = completed.into_iter().max_by_key(|it| it.completed);
    let last = last.filter(|it| it.state == HistoryState::Failed)?;
    let blocks_recovery = !is_unfencing && node.state == "unclean";
    let (mut message, remedy) = if is_unfencing {
        (format!("Unfencing of {name} has failed."), format!("`stonith_admin --unfence {name}`"))
    } else if blocks_recovery {
        (
            format!("Fencing of {name} has failed, so its resources cannot be recovered."),
            format!(
                "`stonith_admin --reboot {name}`, or power {name} off and then run \
                 `stonith_admin --confirm {name}`"
            ),
        )
    } else {
        (
            format!("Fencing of {name} failed at the last attempt."),
            format!("`stonith_admin --cleanup --history {name}` to clear the failure"),
        )
    };
    if !pending.is_empty() {
        message += " Another attempt is pending.";
    }
    Some(FencingFailure {
        node: name.clone(),
        action: last.action.clone(),
        time_ms: last.completed.0.saturating_mul(1000),
        blocks_recovery,
        message,
        next_step: format!(
            "`stonith_admin --history {name} --verbose` lists the attempts. Repair the fence \
             device and run {remedy}."
        ),
    })
}
