//! Cancels actions: on request, before a stop, and when their resource or client goes away.

use agents::standard::Outcome;
use pcmk_proto::executor::CallOptions;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::{Conn, Output};
use sansio::{Now, mutant};

use super::errno::EOPNOTSUPP;
use super::op::Op;
use super::{ChildOwner, Executor, OpId, Timer};

impl Executor {
    /// Cancels one action of a resource, and returns the reply's code. An action that has started
    /// can be cancelled only if it is recurring.
    pub(super) fn cancel(&mut self, now: Now, name: &str, action: &Task, interval_ms: u32) -> i32 {
        let Some(rsc) = self.resources.get(name) else { return EOPNOTSUPP };
        let is_match = |id: &&OpId| {
            self.ops.get(id).is_some_and(|op| !op.cancelled && op.matches(action, interval_ms))
        };
        // A started action is matched by the name that its agent receives, such as `status` for the
        // `monitor` of an LSB script.
        let is_agent_match = |id: &&OpId| {
            self.ops
                .get(id)
                .is_some_and(|op| !op.cancelled && op.matches_agent_action(action, interval_ms))
        };
        let waiting = rsc.pending.iter().find(is_match).copied();
        let found = waiting.or_else(|| rsc.recurring.iter().find(is_agent_match).copied());
        match found {
            Some(id) => {
                self.cancel_op(now, id);
                0
            }
            None => EOPNOTSUPP,
        }
    }

    /// [EXE-3] Cancels an action. A running one is only killed here. It blocks its resource until
    /// it has really completed, and is reported then. Any other action is reported at once.
    fn cancel_op(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        op.cancelled = true;
        let skips_kill = mutant::active("EXE-3/remove")
            || (mutant::active("EXE-3/weaken") && op.action == Task::Monitor);
        if op.running && !skips_kill {
            return self.kill(now, id);
        }
        self.disarm(Timer::StartDelay(id));
        self.disarm(Timer::Interval(id));
        let Some(mut op) = self.ops.remove(&id) else { return };
        let name = op.rsc.clone();
        if self.running_ops.get(&name) == Some(&id) {
            self.running_ops.remove(&name);
        }
        self.remove_from_queues(&name, id);
        // As upstream, report the exit status of the previous run.
        op.outcome.exit = op.last_notified.map_or(0, |(exit, _)| exit);
        op.outcome.status = ExecStatus::Cancelled;
        let deleted = !self.resources.contains_key(&name);
        self.notify_result(now, &mut op, deleted);
        self.start_next_op(now, &name);
    }

    fn kill(&mut self, now: Now, id: OpId) {
        let unit = self.ops.get(&id).and_then(|op| op.unit.as_ref());
        if unit.is_some_and(super::units::UnitAction::is_idle_monitor) {
            return self.complete_unit_action(now, id, Outcome::default());
        }
        let mut children = self.children.iter();
        if let Some((child, _)) = children.find(|(_, owner)| **owner == ChildOwner::Op(id)) {
            self.out.push(Output::Kill(*child));
        }
        self.abandon_fencer_wait(now, id);
        self.abandon_fencer_call(now, id);
        // A call to systemd cannot be withdrawn, so the action waits for its reply.
    }

    /// [CLAIM-19] Cancels the queued repetitions of an action that has failed. A new DC has requested
    /// them before it knew of the failure, and their success would hide it.
    pub(super) fn cancel_repetitions(&mut self, now: Now, failed: &Op) {
        let is_success =
            failed.outcome.status == ExecStatus::Done && failed.outcome.exit == ocf::OK;
        let is_change = matches!(failed.action, Task::Start | Task::Promote | Task::Demote)
            || failed.action.is_reload()
            || failed.action.is_migration();
        let Some(rsc) = self.resources.get_mut(&failed.rsc) else { return };
        if is_success || failed.cancelled || !is_change {
            return;
        }
        // Only a transition's actions have user data.
        let is_repetition = |id: &OpId| {
            self.ops
                .get(id)
                .is_some_and(|op| op.matches(&failed.action, 0) && op.user_data.is_some())
        };
        let repetitions;
        (repetitions, rsc.pending) = rsc.pending.iter().partition(|id| is_repetition(id));
        for id in repetitions {
            if let Some(op) = self.ops.get_mut(&id) {
                // An upstream DC would take the exit status 0 for a success.
                op.last_notified = failed.last_notified;
            }
            self.cancel_op(now, id);
        }
    }

    /// Cancels the recurring actions of a resource: those of `client`, or with `None` all of them.
    pub(super) fn cancel_recurring(&mut self, now: Now, name: &str, client: Option<&str>) {
        let Some(rsc) = self.resources.get(name) else { return };
        let all = rsc.recurring.iter().chain(&rsc.pending);
        let selected = all.filter(|id| {
            let op = self.ops.get(id).filter(|op| op.recurs() && !op.cancelled);
            op.is_some_and(|op| client.is_none_or(|client| op.client == client))
        });
        for id in selected.copied().collect::<Vec<_>>() {
            self.cancel_op(now, id);
        }
    }

    /// Cancels a disconnected client's recurring actions on the resources that were registered with
    /// [`CallOptions::DROP_RECURRING`].
    pub(super) fn on_client_disconnected(&mut self, now: Now, client: &str) {
        self.drop_recurring_of(now, Some(client));
    }

    fn drop_recurring_of(&mut self, now: Now, client: Option<&str>) {
        let names = self.resources.iter();
        let names = names.filter(|(_, rsc)| rsc.options.contains(CallOptions::DROP_RECURRING));
        for name in names.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.cancel_recurring(now, &name, client);
        }
    }

    /// Removes a cluster node's connection to a remote node. Its recurring actions continue,
    /// because another cluster node may have taken the connection over.
    pub fn detach_client(&mut self, conn: Conn) {
        self.clients.closed(conn);
    }

    /// Whether an action that does not recur is queued or running.
    pub fn has_pending_action(&self) -> bool {
        self.ops.values().any(|op| !op.recurs())
    }

    /// Cancels the recurring actions that a disconnection would cancel, for all clients.
    pub fn drop_recurring(&mut self, now: Now) {
        self.has_dropped_recurring = true;
        self.drop_recurring_of(now, None);
    }

    /// Unregisters a resource, and cancels its queued and recurring actions. A running action that
    /// does not recur continues, and its result is reported.
    pub(super) fn remove_resource(&mut self, now: Now, name: &str) {
        let Some(rsc) = self.resources.remove(name) else { return };
        let all = rsc.pending.iter().chain(&rsc.recurring);
        for id in all.copied().collect::<Vec<_>>() {
            self.cancel_op(now, id);
        }
    }
}
