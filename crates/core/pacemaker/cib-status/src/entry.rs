//! Reads `<lrm_rsc_op>`, an entry of a resource's history.

use std::cmp::Ordering;

use ha_xml::{Document, NodeId, NodeRef};
use pcmk_types::key::{
    compare_transition_numbers, key_of_magic, last_entry_id, op_key, parse_transition_key,
    unplanned_transition_key,
};
use pcmk_types::{ExecStatus, Task, ocf};

use crate::{History, NodeState, Record, Times};

/// In a scheduler input: the real time of an entry whose `last-rc-change` was advanced.
pub const RECORDED_TIME: &str = "recorded-rc-change";
/// [CLAIM-17] On a failure that [`hides_role`]: whether the instance may still be promoted.
pub const MAY_BE_PROMOTED: &str = "may-be-promoted";
/// [SCHED-131] On a failure with `on-fail=ignore` or `block`: `CALL-ID:POLICY`.
pub const ON_FAIL: &str = "failed-with";
/// [CLAIM-3] The exit reason of a probe whose agent could not look for a claimed service. The DC
/// recognizes such a probe by this text.
pub const UNCHECKED_PROBE: &str = "The agent reported an invalid parameter or a missing installation \
    for a service that was running. If you have stopped it by hand, refresh the resource";
const CLAIM_ORIGIN: &str = "claim";
const REFRESHED_CLAIM_ORIGIN: &str = "refreshed_claim";
/// [CLAIM-18] The attribute in which a request for a refresh lists the deleted resources.
pub const REMOVED_RESOURCES: &str = "removed_resources";

/// One action in a resource's history.
#[derive(Clone, Copy, Debug)]
pub struct Entry<'a>(pub NodeRef<'a>);

/// A resource that may be active, and that a probe has yet to verify. It is written as a pending
/// probe, which other schedulers ignore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClaimEntry {
    /// Whether the resource may be promoted.
    pub is_promoted: bool,
    /// Whether an administrator has given the resource up, in case it is deleted (CLAIM-18).
    pub is_refreshed: bool,
}

/// [CLAIM-17] Whether the entry of a non-recurring action replaces that of a promotion without
/// showing the instance's role. A node records a failed reload as a start or a probe, and the DC
/// records its timeout as a reload.
pub fn hides_role(task: &Task, rc: i32) -> bool {
    let shows_state = [ocf::OK, ocf::NOT_RUNNING, ocf::PROMOTED];
    match task {
        Task::Start | Task::Stop | Task::Reload | Task::ReloadAgent => rc != ocf::OK,
        Task::Monitor => !shows_state.contains(&ocf::without_degradation(rc)),
        _ => false,
    }
}

impl<'a> Entry<'a> {
    /// The element's name.
    pub const ELEMENT: &'static str = "lrm_rsc_op";

    /// [CLAIM-17] Whether this is a failure of an instance that was not demoted. An update keeps
    /// the attribute, so it is valid only for the results that are written with it.
    pub fn has_failed_while_promoted(self) -> bool {
        !self.is_pending()
            && !self.is_recurring()
            && self.rc().is_some_and(|rc| hides_role(&self.task(), rc))
            && self.0.attr(MAY_BE_PROMOTED) == Some("true")
    }

    /// [CLAIM-17] Whether this failed stop has followed a demotion, or is of an unpromoted instance.
    pub fn is_stop_after_demotion(self) -> bool {
        self.task() == Task::Stop && self.0.attr(MAY_BE_PROMOTED) == Some("false")
    }

    /// [SCHED-131] The `on-fail` with which the action has failed. An update keeps the attribute, so
    /// it is valid only for the call that it names.
    pub fn on_fail(self) -> Option<&'a str> {
        let (call_id, policy) = self.0.attr(ON_FAIL)?.split_once(':')?;
        (self.0.attr("call-id") == Some(call_id)).then_some(policy)
    }

    /// [CLAIM-3] Whether this is a probe that has failed only because its agent could not look for
    /// the claimed service.
    pub fn is_unchecked_probe(self) -> bool {
        self.is_probe() && !self.is_pending() && self.reason() == Some(UNCHECKED_PROBE)
    }

    /// The element as an entry, if it is one.
    pub fn of(element: NodeRef<'a>) -> Option<Self> {
        (element.is_element() && element.is(Self::ELEMENT)).then_some(Self(element))
    }

    /// All entries below an element.
    pub fn all_in(ancestor: NodeRef<'a>) -> impl Iterator<Item = Self> {
        ancestor.descendants().filter_map(Self::of)
    }

    /// The history that contains the entry.
    pub fn history(self) -> Option<History<'a>> {
        self.0.parent().map(History)
    }

    /// The operation key. Old entries have it as their ID.
    pub fn key(self) -> &'a str {
        self.0.attr("operation_key").unwrap_or(self.id())
    }

    /// The exit status that the scheduler expected.
    pub fn expected_rc(self) -> Option<i32> {
        parse_transition_key(self.transition_key()?).map(|(_, _, rc, _)| rc)
    }

    /// The exit reason, unless it is empty.
    pub fn reason(self) -> Option<&'a str> {
        self.0.attr("exit-reason").filter(|reason| !reason.is_empty())
    }

    /// How long the agent ran.
    pub fn exec_ms(self) -> Option<u32> {
        self.number("exec-time")
    }

    /// The time that the node recorded, even if the planner has postponed the entry's expiry.
    pub fn recorded_s(self) -> Option<i64> {
        self.number(RECORDED_TIME).or(self.changed_s())
    }

    /// The element's ID.
    pub fn id(self) -> &'a str {
        self.0.xml_id().unwrap_or_default()
    }

    /// The action's name.
    pub fn task(self) -> Task {
        self.0.attr("operation").unwrap_or_default().into()
    }

    /// Whether the action has an interval.
    pub fn is_recurring(self) -> bool {
        self.0.attr("interval").is_some_and(|interval| interval != "0")
    }

    /// Whether the action is a monitor that does not recur.
    pub fn is_probe(self) -> bool {
        self.task() == Task::Monitor && !self.is_recurring()
    }

    /// Whether this entry keeps the resource's last unexpected result.
    pub fn is_last_failure(self) -> bool {
        self.id().ends_with("_last_failure_0")
    }

    /// The executor's number of the action. Pending actions and lost results have none.
    pub fn call_id(self) -> Option<u32> {
        self.number("call-id")
    }

    /// The OCF exit status.
    pub fn rc(self) -> Option<i32> {
        self.number("rc-code")
    }

    /// How the execution ended.
    pub fn status(self) -> Option<ExecStatus> {
        self.number("op-status").map(ExecStatus::from_history)
    }

    /// Whether the action has no result yet.
    pub fn is_pending(self) -> bool {
        self.status() == Some(ExecStatus::Pending) || self.rc() == Some(ocf::UNKNOWN)
    }

    /// Whether the entry records this task with exit status 0.
    pub fn is_success_of(self, task: &Task) -> bool {
        self.task() == *task && self.rc() == Some(ocf::OK)
    }

    /// When the result last changed, in seconds since 1970 by the clock of the entry's node.
    pub fn changed_s(self) -> Option<i64> {
        self.number("last-rc-change")
    }

    /// The key that ties the entry to an action of a transition.
    pub fn transition_key(self) -> Option<&'a str> {
        self.0.attr("transition-key").or_else(|| key_of_magic(self.0.attr("transition-magic")?))
    }

    /// The number of the transition that requested the action, and the UUID of its DC.
    pub fn transition(self) -> Option<(i64, &'a str)> {
        parse_transition_key(self.transition_key()?).map(|(_, number, _, dc)| (number, dc))
    }

    /// The order of the transitions of two entries. `None` unless the same DC has numbered both.
    pub fn transition_order(self, other: Entry<'_>) -> Option<Ordering> {
        let ((number, dc), (other_number, other_dc)) = self.transition().zip(other.transition())?;
        (dc == other_dc).then(|| compare_transition_numbers(number, other_number))
    }

    /// The node that a migration leaves.
    pub fn migration_source(self) -> Option<&'a str> {
        self.0.attr("migrate_source")
    }

    /// The node that a migration goes to.
    pub fn migration_target(self) -> Option<&'a str> {
        self.0.attr("migrate_target")
    }

    /// The node that the action ran on. For a remote node, `on_node` names the host instead.
    pub fn node_name(self) -> Option<&'a str> {
        let state = self.0.ancestors().find(|element| element.is("node_state")).map(NodeState);
        let remote = state.filter(|state| state.is_remote());
        remote.map(NodeState::name).or_else(|| self.0.attr("on_node"))
    }

    /// The claim that this entry records, if any.
    pub fn claim(self) -> Option<ClaimEntry> {
        let is_refreshed = match self.0.attr("crm-debug-origin")? {
            CLAIM_ORIGIN => false,
            REFRESHED_CLAIM_ORIGIN => true,
            _ => return None,
        };
        Some(ClaimEntry { is_promoted: self.expected_rc()? == ocf::PROMOTED, is_refreshed })
    }

    fn number<T: std::str::FromStr>(self, name: &str) -> Option<T> {
        self.0.attr(name)?.trim().parse().ok()
    }
}

impl ClaimEntry {
    /// An XPath predicate that selects such entries.
    pub const PREDICATE: &'static str =
        "@crm-debug-origin='claim' or @crm-debug-origin='refreshed_claim'";

    /// Appends the entry to the `<lrm_resource>` of `rsc`. `host` is the cluster node that writes
    /// this history. The resource's next result replaces the entry, which is returned.
    pub fn write(
        self,
        doc: &mut Document,
        history: NodeId,
        rsc: &str,
        host: &str,
        now_s: i64,
    ) -> NodeId {
        let key =
            unplanned_transition_key(0, if self.is_promoted { ocf::PROMOTED } else { ocf::OK });
        let origin = if self.is_refreshed { REFRESHED_CLAIM_ORIGIN } else { CLAIM_ORIGIN };
        let (id, operation) = (last_entry_id(rsc), op_key(rsc, &Task::Monitor, 0));
        let record = Record {
            origin: Some(origin),
            reason: Some(""),
            on_node: Some(host),
            times: Some(Times::at(now_s)),
            ..Record::pending(&id, &operation, &Task::Monitor, &key)
        };
        record.write(doc, history)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claim_is_read_as_it_was_written_and_looks_like_a_pending_probe() {
        for (is_promoted, is_refreshed) in [(true, false), (false, true)] {
            let claim = ClaimEntry { is_promoted, is_refreshed };
            let mut history = Document::new("lrm_resource").unwrap();
            let root = history.root().id();
            claim.write(&mut history, root, "db", "n1", 7);
            let entry = crate::History(history.root()).last().unwrap();
            assert_eq!(entry.claim(), Some(claim));
            assert!(entry.is_probe() && entry.is_pending());
        }
    }
}
