//! Actions that are wanted no more.

use agents::standard::Outcome;
use pcmk_proto::executor::options::DROP_RECURRING;
use pcmk_types::{ExecStatus, Task};
use sansio::edge::{Conn, Output};
use sansio::{Now, mutant};

use super::op::OpId;
use super::dispatch::NOT_THERE_TO_CANCEL;
use super::{Executor, Runs, Wake};

impl Executor {
    /// Cancels one action of a resource: one that waits is told of at once, one
    /// that runs is killed and told of when it has ended. Only recurring ones
    /// can be cancelled once they have begun.
    pub(super) fn cancel(&mut self, now: Now, name: &str, action: &Task, interval_ms: u32) -> i32 {
        let Some(rsc) = self.resources.get(name) else { return NOT_THERE_TO_CANCEL };
        let is_it = |id: &&OpId| {
            self.ops.get(id).is_some_and(|op| !op.cancelled && op.is(action, interval_ms))
        };
        // Begun ones are known by the agent's name of them.
        let by_agent = |id: &&OpId| {
            self.ops.get(id).is_some_and(|op| !op.cancelled && op.is_to_agent(action, interval_ms))
        };
        let waiting = rsc.pending.iter().find(is_it).copied();
        let found = waiting.or_else(|| rsc.recurring.iter().find(by_agent).copied());
        match found {
            Some(id) => {
                self.cancel_op(now, id);
                0
            }
            None => NOT_THERE_TO_CANCEL,
        }
    }

    /// [EXE-3] An action that runs stays the one of its resource until it has
    /// ended: cancelling asks for its end and does not take it for granted.
    fn cancel_op(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        op.cancelled = true;
        let believes = mutant::active("EXE-3/remove")
            || (mutant::active("EXE-3/weaken") && op.action == Task::Monitor);
        if op.running && !believes {
            return self.kill(now, id);
        }
        self.disarm(Wake::Delay(id));
        self.disarm(Wake::Interval(id));
        let Some(mut op) = self.ops.remove(&id) else { return };
        let name = op.rsc.clone();
        if self.busy.get(&name) == Some(&id) {
            self.busy.remove(&name);
        }
        self.drop_from_lists(&name, id);
        // The status of its last time stays, as the reference tells it.
        op.outcome.exit = op.told.map_or(0, |(exit, _)| exit);
        op.outcome.status = ExecStatus::Cancelled;
        let deleted = !self.resources.contains_key(&name);
        self.tell_of_op(now, &mut op, deleted);
        self.pump(now, &name);
    }

    fn kill(&mut self, now: Now, id: OpId) {
        let unit = self.ops.get(&id).and_then(|op| op.unit.as_ref());
        if unit.is_some_and(super::units::UnitWork::is_idle_look) {
            return self.unit_ended(now, id, Outcome::default());
        }
        let mut children = self.children.iter();
        if let Some((child, _)) = children.find(|(_, runs)| **runs == Runs::Op(id)) {
            self.out.push(Output::Kill(*child));
        }
        // What the fencer and systemd do cannot be called back: their answers are waited for.
    }

    /// Cancels the recurring actions of a resource, all or those of a client.
    pub(super) fn cancel_recurring(&mut self, now: Now, name: &str, client: Option<&str>) {
        let Some(rsc) = self.resources.get(name) else { return };
        let all = rsc.recurring.iter().chain(&rsc.pending);
        let wanted = all.filter(|id| {
            let op = self.ops.get(id).filter(|op| op.recurs() && !op.cancelled);
            op.is_some_and(|op| client.is_none_or(|client| op.client == client))
        });
        for id in wanted.copied().collect::<Vec<_>>() {
            self.cancel_op(now, id);
        }
    }

    /// A client has gone: what it wanted repeated ends with it where the
    /// resource was registered so.
    pub(super) fn client_left(&mut self, now: Now, client: &str) {
        self.drop_recurring_of(now, Some(client));
    }

    fn drop_recurring_of(&mut self, now: Now, client: Option<&str>) {
        let names = self.resources.iter();
        let names = names.filter(|(_, rsc)| rsc.options & DROP_RECURRING == DROP_RECURRING);
        for name in names.map(|(name, _)| name.clone()).collect::<Vec<_>>() {
            self.cancel_recurring(now, &name, client);
        }
    }

    /// Removes a cluster node's connection to a remote node. Its recurring actions continue,
    /// because another cluster node may have taken the connection over.
    pub fn detach_client(&mut self, conn: Conn) {
        self.clients.closed(conn);
    }

    /// Cancels the recurring actions that would end with their clients, for all clients.
    pub fn drop_recurring(&mut self, now: Now) {
        self.drop_recurring_of(now, None);
    }

    /// Forgets a resource. What waits is told of as cancelled, recurring actions
    /// end; another that runs goes on, and its end is told of.
    pub(super) fn forget(&mut self, now: Now, name: &str) {
        let Some(rsc) = self.resources.remove(name) else { return };
        let all = rsc.pending.iter().chain(&rsc.recurring);
        for id in all.copied().collect::<Vec<_>>() {
            self.cancel_op(now, id);
        }
    }
}
