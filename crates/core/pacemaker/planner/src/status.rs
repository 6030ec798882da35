//! What a history or a node's state implies.

use cib_status::{ClaimEntry, Entry, History, NodeState, nodes};
use ha_xml::NodeRef;
use pcmk_types::{Task, ocf};
use sansio::mutant;

/// The IDs of the configured `ocf:pacemaker:remote` resources.
pub(crate) fn connections(cib: NodeRef<'_>) -> impl Iterator<Item = &str> {
    connection_primitives(cib).map(History::id)
}

/// The `<primitive>` elements of those resources.
pub(crate) fn connection_primitives(cib: NodeRef<'_>) -> impl Iterator<Item = History<'_>> {
    let resources = cib.child("configuration").and_then(|all| all.child("resources"));
    // A primitive names its agent with the same attributes as a history.
    let all = resources.into_iter().flat_map(NodeRef::descendants).map(History);
    let is_connection = move |primitive: &History<'_>| {
        let template = primitive.0.attr("template");
        let template = template.and_then(|id| resources?.child_with_id("template", id));
        primitive.0.is("primitive") && template.map_or(*primitive, History).is_connection()
    };
    all.filter(is_connection)
}

/// Whether a cluster node is a member whose controller has joined the DC.
pub(crate) fn has_joined(node: NodeState<'_>) -> bool {
    node.is_member() && node.has_controller() && node.join() == Some("member")
}

/// Whether a node has left the membership without a clean shutdown, and is not fenced yet.
/// A remote node's state does not tell, but its host records the actions that fail with it.
pub fn is_lost(node: NodeState<'_>) -> bool {
    let is_unclean = node.has_left() && node.expected() != Some("down");
    is_unclean && !node.is_remote() && !mutant::active("CTRL-44/remove")
}

/// Whether a resource's entries were erased for a probe that has no result yet, and nothing shows
/// that it is active.
pub(crate) fn is_unprobed(history: History<'_>) -> bool {
    history.entries().all(|entry| entry.is_probe() && entry.is_pending() && entry.claim().is_none())
}

/// Whether an entry is a probe whose error makes the scheduler recover the resource.
pub(crate) fn is_failed_probe(entry: Entry<'_>) -> bool {
    // The scheduler treats "invalid parameter" (2) and "not installed" (5) as "not running", and
    // starts nothing after "not configured" (6).
    let is_failure = !matches!(entry.rc(), Some(0 | 2 | 5..=9 | 190 | 191 | 193));
    let is_missed = mutant::active("CTRL-45/weaken") && entry.rc() != Some(ocf::UNKNOWN_ERROR);
    entry.is_probe() && is_failure && !is_missed && !mutant::active("CTRL-45/remove")
}

/// Whether a resource's latest action on some member has left it running.
pub(crate) fn runs_on_a_member(cib: NodeRef<'_>, rsc: &str) -> bool {
    let members = nodes(cib).filter(|node| node.is_member());
    members.filter_map(|node| node.history(rsc)).any(is_running)
}

/// Whether a connection's failure is a start, and its node is not known to have answered since.
/// Clocks differ and transition numbers can restart, so both must show that a result is later.
pub(crate) fn is_current_failed_start(failure: Entry<'_>, remote: NodeState<'_>) -> bool {
    let is_later_result = |entry: Entry<'_>| {
        failure.transition_order(entry) == Some(std::cmp::Ordering::Less)
            && failure.changed_s() <= entry.changed_s()
            && matches!(entry.rc(), Some(ocf::OK | ocf::NOT_RUNNING))
    };
    failure.task() == Task::Start
        && !remote.histories().flat_map(History::entries).any(is_later_result)
}

/// The resources whose latest action on one of these nodes has left them running.
pub(crate) fn running_on<'a>(
    nodes: impl Iterator<Item = NodeState<'a>>,
) -> impl Iterator<Item = &'a str> {
    nodes.flat_map(NodeState::histories).filter(|history| is_running(*history)).map(History::id)
}

/// Whether a resource's latest action has left it running, or is a claim.
pub(crate) fn is_running(history: History<'_>) -> bool {
    history.last_action().is_some_and(|entry| {
        let is_active = matches!(entry.rc(), Some(ocf::OK | ocf::PROMOTED));
        is_active && !matches!(entry.task(), Task::Stop | Task::MigrateTo)
            || entry.claim().is_some()
    })
}

/// Whether a resource's latest action may have left it active.
pub fn may_be_active(history: History<'_>) -> bool {
    !is_unprobed(history)
        && history.last_action().is_some_and(|last| {
            let has_left = last.is_success_of(&Task::Stop) || last.is_success_of(&Task::MigrateTo);
            let is_absent = matches!(last.rc(), Some(ocf::NOT_INSTALLED | ocf::NOT_RUNNING))
                || last.is_probe() && last.rc() == Some(ocf::INVALID_PARAM);
            !has_left && !is_absent
        })
}

/// Whether a resource's latest action may have left it promoted.
pub fn may_be_promoted(history: History<'_>) -> bool {
    history.last().is_some_and(|entry| match (entry.task(), entry.rc()) {
        (Task::Promote, _) | (_, Some(ocf::PROMOTED | ocf::FAILED_PROMOTED)) => true,
        (Task::Demote, rc) => rc != Some(ocf::OK),
        _ => entry.has_failed_while_promoted() || entry.claim().is_some_and(|it| it.is_promoted),
    })
}

/// [CLAIM-8] The claim to record at a join if `cib_history` shows that a resource may be active,
/// and the history that the node reports is missing or older than a pending action in the CIB.
pub fn carried_claim(
    cib_history: History<'_>,
    node_history: Option<History<'_>>,
) -> Option<ClaimEntry> {
    let mut entries = node_history.into_iter().flat_map(History::entries).peekable();
    let is_missing = entries.peek().is_none();
    if is_missing && cib_history.expects_arrival() {
        return Some(ClaimEntry { is_promoted: false, is_refreshed: false });
    }
    let last = cib_history
        .last_action()
        .filter(|_| may_be_active(cib_history) && !cib_history.is_fence_device())?;
    let is_outdated = last.is_pending()
        && matches!(last.task(), Task::Start | Task::Promote | Task::MigrateFrom)
        && entries.all(|entry| precedes(entry, last));
    let is_refreshed = last.claim().is_some_and(|claim| claim.is_refreshed);
    let claim = ClaimEntry { is_promoted: may_be_promoted(cib_history), is_refreshed };
    // A connection ends with its controller.
    (is_missing && !cib_history.is_connection() || is_outdated && !is_missing).then_some(claim)
}

/// Whether an entry is older than a pending one of the same node.
fn precedes(entry: Entry<'_>, pending: Entry<'_>) -> bool {
    let is_later = match entry.transition_order(pending) {
        Some(order) => order.is_gt(),
        None => entry.changed_s() > pending.changed_s() && !entry.is_recurring(),
    };
    !is_later && entry.transition_key() != pending.transition_key()
}
