//! Actions of agents: what the executor is asked, and ends that are made up where
//! it cannot be.

use pcmk_types::boolean::is_true;
use pcmk_types::codes::LegacyCode;
use pcmk_types::key::op_key;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::Level;
use sansio::{Now, mutant};

use crate::local_resources::entry::pending;
use crate::local_resources::invoke::Held;
use crate::local_resources::link::State;
use crate::local_resources::op::Parameters;
use crate::local_resources::op::{Agent, Op};
use crate::local_resources::output::Output;
use crate::local_resources::resources::{Active, LocalResources, seconds};

/// [LRM-17] A recurring action that begins later than this is confirmed at once, because no
/// recovery can begin while the transition waits for it.
const DELAY_MOST_MS: i32 = 5000;
/// The number of a call that never was, where there is no earlier one.
const NO_CALL: i32 = 999_999_999;

impl Op {
    pub(crate) fn is_postponed(&self) -> bool {
        self.interval_ms > 0 && self.delay_ms > DELAY_MOST_MS
    }
}

impl LocalResources {
    /// The number of requested actions that have no result yet.
    pub fn pending_actions(&self) -> usize {
        let running =
            self.active.values().filter(|active| !active.is_known && !active.op.is_postponed());
        self.held.len() + self.link.ordered().count() + running.count()
    }

    pub(crate) fn execute(&mut self, now: Now, held: &Held, agent: &Agent) {
        let wanted = held.action.root();
        let rsc = held.rsc.as_str();
        let task = self.task(held.task(), agent);
        let arrival = self.take_arrival(rsc, &task);
        let parameters = self.active_parameters(rsc, &task).or(arrival);
        let mut op = Op::read(wanted, rsc, &task, parameters.as_ref());
        self.log(
            Level::Notice,
            format!(
                "Requesting local execution of {} operation for {rsc} on {} | transition_key={} \
                 op_key={}",
                op.readable(),
                self.node.name,
                op.key.as_deref().unwrap_or_default(),
                op.name()
            ),
        );
        if let Some(why) = self.objection(&task) {
            return self.decline(op, agent, why);
        }
        if self.is_already_postponed(&op) {
            return self.confirm_postponed(&op);
        }
        let is_connection = self.is_own_connection(agent);
        // A connection is monitored until its migration has completed.
        let keeps_monitors = matches!(task, Task::Monitor | Task::Notify)
            || (is_connection && task == Task::MigrateTo);
        if op.interval_ms == 0 && !keeps_monitors {
            self.cancel_where(false, |active| active.rsc == rsc);
        }
        if self.wants_answer(agent, &task) {
            self.ask_agent(agent);
        }
        let second_probe = self.aim_probe(&mut op, agent);
        self.announce_wait(now, &op);
        self.record_pending(now, &op, agent);
        self.update_claim(&Op { begun_s: seconds(now), ..op.clone() }, agent);
        if op.interval_ms > 0 {
            let name = op.name();
            self.cancel_where(false, |active| active.name() == name);
        }
        let lock_s = wanted.attr("shutdown-lock").and_then(|text| text.parse().ok());
        let lock_s = lock_s.unwrap_or(0);
        let active = Active { op, agent: agent.clone(), lock_s, second_probe, ..Active::default() };
        if is_connection {
            return self.order_connection(now, active);
        }
        self.link.execute(&mut self.out, active);
    }

    /// [LRM-17] Every transition requests a monitor until it has run. Replacing it would restart
    /// its delay, so frequent transitions would keep it from ever running.
    fn is_already_postponed(&self, request: &Op) -> bool {
        let counts = |(name, _): &(&String, &String)| !name.starts_with("CRM_meta_");
        let mut waiting = self.active.values().filter(|it| !it.is_known && !it.is_cancelled);
        request.is_postponed()
            && waiting.any(|Active { op, .. }| {
                op.name() == request.name()
                    && (op.timeout_ms, op.expected()) == (request.timeout_ms, request.expected())
                    && op.delay_ms.saturating_sub(request.delay_ms) <= op.interval_ms.cast_signed()
                    && op
                        .parameters
                        .iter()
                        .filter(counts)
                        .eq(request.parameters.iter().filter(counts))
            })
    }

    fn confirm_postponed(&mut self, op: &Op) {
        let mut told = op.clone();
        told.set(op.expected(), ExecStatus::Done, None);
        let agent = self.agent(&op.rsc).cloned();
        self.answer_transition(&told, agent.as_ref());
    }

    /// [LRM-6] The parameters of the active instance, if `task` must use those instead of the
    /// configured ones.
    fn active_parameters(&self, rsc: &str, task: &Task) -> Option<Parameters> {
        let acts_on_instance = match task {
            Task::Stop => true,
            Task::Demote => !mutant::active("LRM-6/remove"),
            Task::Notify => !mutant::active("LRM-6/remove") && !mutant::active("LRM-6/weaken"),
            _ => false,
        };
        if !acts_on_instance {
            return None;
        }
        let claim = self.claims.get(rsc)?;
        // [LRM-13] The agent would reject these parameters in a stop too, and the node would be fenced.
        let is_rejected = claim.state == claims::State::Settled
            && self
                .last_result(rsc)
                .is_some_and(|last| last.action == Task::Start && last.has_failed());
        let accepted = self.history.get(rsc).and_then(|record| record.started_with.as_ref());
        Some(accepted.filter(|_| is_rejected).unwrap_or(&claim.parameters).clone())
    }

    /// The action by the agent's name of it: `reload` is another thing to agents
    /// since OCF 1.1.
    fn task(&self, task: Task, agent: &Agent) -> Task {
        if !task.is_reload() {
            return task;
        }
        let known = self.metadata.find(&agent.key());
        let is_old = known.is_some_and(agents::Metadata::supports_legacy_reload);
        if is_old { Task::Reload } else { Task::ReloadAgent }
    }

    /// [LRM-1] Why an action is not begun now.
    fn objection(&self, task: &Task) -> Option<&'static str> {
        let standing = &self.standing;
        if mutant::active("LRM-1/remove") {
            return None;
        }
        if standing.is_leaving && *task == Task::Start && !mutant::active("LRM-1/weaken") {
            return Some("Not attempting start due to shutdown in progress");
        }
        let may = standing.is_settled || *task == Task::Stop || self.accepts_notification(task);
        (!may).then_some("Controller cannot attempt actions at this time")
    }

    /// [LRM-14] A join waits for the transition, whose notifications no later one repeats.
    fn accepts_notification(&self, task: &Task) -> bool {
        let is_dropped = self.standing.is_leaving && mutant::active("LRM-14/weaken");
        *task == Task::Notify && !is_dropped && !mutant::active("LRM-14/remove")
    }

    fn decline(&mut self, mut op: Op, agent: &Agent, why: &str) {
        let text =
            format!("Discarding attempt to perform action {} on {}: {why}", op.action, op.rsc);
        self.log(Level::Notice, text);
        op.set(ocf::UNKNOWN_ERROR, ExecStatus::Invalid, Some(why));
        self.answer_transition(&op, Some(agent));
    }

    /// Says in the CIB that an action has begun, so that another DC knows.
    fn record_pending(&mut self, now: Now, op: &Op, agent: &Agent) {
        let wanted = op.meta("record_pending").is_none_or(is_true);
        // The entry of a claim is a pending probe already, and says more.
        if op.is_recorded() && wanted && !(op.is_probe() && self.claims.get(&op.rsc).is_some()) {
            let mut op = op.clone();
            pending(&mut op, seconds(now));
            self.write_entry(&op, agent, 0);
        }
    }

    /// The executor has taken an order, or not.
    pub(crate) fn ordered(&mut self, now: Now, mut active: Active, rc: i32) {
        let op = &mut active.op;
        if rc <= 0 {
            let why = LegacyCode(rc).text();
            let text = format!(
                "Could not initiate {} action for resource {} on {}: {why}",
                op.action, op.rsc, self.node.name
            );
            self.log(Level::Error, text.clone());
            self.make_up(now, op, ocf::UNKNOWN_ERROR, ExecStatus::NotConnected, &why);
            self.ended(now, active.op, None, None);
            if !self.node.is_remote {
                self.out.push_back(Output::Failed { why: text });
            }
            return;
        }
        op.call = rc;
        op.begun_s = seconds(now);
        if op.is_postponed() {
            self.confirm_postponed(op);
        }
        self.active.insert((op.rsc.clone(), rc), active);
        let early = |op: &Op| op.call == rc;
        if let Some(at) = self.early.iter().position(early) {
            let op = self.early.remove(at);
            self.ended(now, op, None, None);
        }
    }

    /// The connection was lost while an action was under way.
    pub(crate) fn fail_pending(
        &mut self,
        now: Now,
        mut op: Op,
        agent: Option<Agent>,
        active: Option<Active>,
    ) {
        if op.begun_s == 0 {
            op.begun_s = seconds(now);
        }
        op.changed_s = op.begun_s;
        op.timeout_ms = 0;
        let why = "Action was pending when executor connection was dropped";
        op.set(ocf::UNKNOWN_ERROR, ExecStatus::NotConnected, Some(why));
        self.ended(now, op, agent, active);
    }

    /// Makes a resource look as if it had failed: `crm_resource --fail`.
    pub(crate) fn fail(&mut self, now: Now, held: &Held, agent: &Agent) {
        let mut op = Op::read(held.action.root(), &held.rsc, &Task::Asyncmon, None);
        op.key = None;
        op.interval_ms = 0;
        if held.asker.is_privileged() {
            self.log(Level::Info, format!("Failing resource {}...", held.rsc));
            let (exit, status) = (ocf::UNKNOWN_ERROR, ExecStatus::Done);
            self.make_up(now, &mut op, exit, status, "Simulated failure");
            self.ended(now, op.clone(), Some(agent.clone()), None);
            op.exit = ocf::OK; // That the resource fails is what was wanted.
        } else {
            let user = held.asker.user.as_deref().unwrap_or_default();
            let text = format!("{user} does not have permission to fail {}", held.rsc);
            self.log(Level::Error, text);
            let (exit, status) = (ocf::INSUFFICIENT_PRIV, ExecStatus::Error);
            let why = "Unprivileged user cannot fail resources";
            self.make_up(now, &mut op, exit, status, why);
        }
        self.answer(&held.asker, &op, None);
    }

    /// Treats an action as ended that nobody has tried. Notifications cannot fail.
    pub(crate) fn pretend(
        &mut self,
        now: Now,
        held: &Held,
        exit: i32,
        status: ExecStatus,
        why: &str,
    ) {
        let mut op = Op::read(held.action.root(), &held.rsc, &held.task(), None);
        if op.action == Task::Notify {
            self.make_up(now, &mut op, ocf::OK, ExecStatus::Done, "");
        } else {
            self.make_up(now, &mut op, exit, status, why);
        }
        let agent = held.action.root().child("primitive").and_then(Agent::read);
        self.ended(now, op, agent, None);
    }

    /// The made-up end comes after the last true one: a failure before a start
    /// would be no failure.
    fn make_up(&self, now: Now, op: &mut Op, exit: i32, status: ExecStatus, why: &str) {
        let last = self.history.get(&op.rsc).map(|record| record.last_call);
        op.call = last.map_or(NO_CALL, |last| last.checked_add(1).unwrap_or(1));
        (op.begun_s, op.changed_s) = (seconds(now), seconds(now));
        op.set(exit, status, Some(why).filter(|why| !why.is_empty()));
    }

    /// A recurring action is wanted no more.
    pub(crate) fn cancel(&mut self, now: Now, held: &Held) {
        let given = Op::read(held.action.root(), &held.rsc, &Task::Cancel, None);
        let Some(task) = given.meta("operation").map(Task::from) else {
            return self.log(
                Level::Error,
                format!("Ignoring cancel request for {}: it names no operation", held.rsc),
            );
        };
        let call = given.meta("call_id").and_then(|text| text.parse::<i32>().ok()).unwrap_or(0);
        let name = op_key(&held.rsc, &task, given.interval_ms);
        let is_it = |op: &Op| {
            if call > 0 { op.rsc == held.rsc && op.call == call } else { op.name() == name }
        };
        if self.cancel_where(true, is_it) {
            return;
        }
        self.log(Level::Info, format!("Nothing known about operation {call} for {name}"));
        self.forget_entry(&held.rsc, &name, call);
        let mut op = Op::read(held.action.root(), &held.rsc, &task, None);
        if self.node.is_remote && self.link.state != State::Off {
            // The action may date from before the connection migrated here.
            self.link.cancel(&mut self.out, &op);
        }
        op.succeed();
        let _ = now;
        let agent = self.agent(&held.rsc).cloned();
        self.answer(&held.asker, &op, agent.as_ref());
    }

    /// Asks the executor to end recurring actions; `to_go`: their entries go, too.
    /// Says whether there were any.
    pub(crate) fn cancel_where(&mut self, to_go: bool, is_it: impl Fn(&Op) -> bool) -> bool {
        let mut found = false;
        let mut unwanted = Vec::new();
        // The executor ends them by name: those without a number yet can be, too.
        for active in self.active.values_mut().chain(self.link.ordered_mut()) {
            if active.op.interval_ms == 0 || !is_it(&active.op) {
                continue;
            }
            found = true;
            active.is_to_go |= to_go;
            if !active.is_cancelled {
                active.is_cancelled = true;
                unwanted.push((active.op.clone(), active.agent.clone()));
            }
        }
        for (op, agent) in unwanted {
            if self.is_own_connection(&agent) {
                self.cancel_connection(&op);
            } else {
                self.link.cancel(&mut self.out, &op);
            }
        }
        found
    }

    /// The executor ends an action, or has none such: then nothing more will be
    /// heard of it.
    pub(crate) fn cancelled(&mut self, now: Now, rsc: String, call: i32, rc: i32) {
        if rc == 0 {
            return;
        }
        let Some(active) = self.active.get(&(rsc, call)) else { return };
        let mut op = active.op.clone();
        op.status = Some(ExecStatus::Cancelled);
        self.ended(now, op, None, None);
    }
}
