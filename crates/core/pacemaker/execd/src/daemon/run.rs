//! Actions one after the other: when each begins, how, and what its end leads to.

use std::time::Duration;

use agents::standard::{self, Action, Outcome, Standard};
use pcmk_types::key::op_key;
use pcmk_types::{ExecStatus, Task, ocf};
use sansio::edge::{Care, ChildEvent, Level, Output, Spawn};
use sansio::{Now, mutant};

use super::claims::Next;
use super::op::{Op, OpId, OwnedAgent};
use super::{Executor, OUTPUT_MAX, Runs, Wake, seconds};

impl Executor {
    /// Takes an action into the queue of its resource.
    pub(super) fn schedule(&mut self, now: Now, mut op: Op) {
        if self.merged(now, &mut op) {
            return;
        }
        if op.action.eq_ignore_case(&Task::Stop) {
            self.cancel_recurring(now, &op.rsc.clone(), None);
        }
        self.next_op += 1;
        let id = OpId(self.next_op);
        op.queued = Some(now.mono);
        if let Ok(delay) = u64::try_from(op.start_delay_ms)
            && delay > 0
        {
            op.delayed = true;
            self.arm(now.mono + Duration::from_millis(delay), Wake::Delay(id));
        }
        let name = op.rsc.clone();
        if let Some(rsc) = self.resources.get_mut(&name) {
            rsc.pending.push_back(id);
            // What is kept for long lies together, and not among what a thousand actions that
            // begin at once need for a moment.
            rsc.recurring.reserve(op.recurs().into());
            self.ops.insert(id, Box::new(op));
            self.pump(now, &name);
        }
    }

    /// A recurring action that is there already takes over the call of the new
    /// one, and one that waits for its time begins at once.
    fn merged(&mut self, now: Now, op: &mut Op) -> bool {
        let Some(rsc) = self.resources.get(&op.rsc).filter(|_| op.recurs()) else { return false };
        let is_twin = |id: &&OpId| {
            let twin = self.ops.get(id).filter(|twin| !twin.cancelled);
            twin.is_some_and(|twin| twin.is(&op.action, op.interval_ms))
        };
        let pending = rsc.pending.iter().find(is_twin).copied();
        let Some(id) = pending.or_else(|| rsc.recurring.iter().find(is_twin).copied()) else {
            return false;
        };
        let key = op_key(&op.rsc, &op.action, op.interval_ms);
        self.log(
            Level::Warning,
            format!(
                "Duplicate recurring op entry detected ({key}), merging with previous op entry"
            ),
        );
        let Some(twin) = self.ops.get_mut(&id) else { return false };
        twin.told = None;
        twin.user_data = op.user_data.take();
        twin.call = op.call;
        let waits = pending.is_none() && !twin.running;
        if waits {
            self.disarm(Wake::Interval(id));
            self.comes_again(now, id);
        }
        true
    }

    /// The time of a recurring action has come.
    pub(super) fn comes_again(&mut self, now: Now, id: OpId) {
        let Some(name) = self.ops.get(&id).map(|op| op.rsc.clone()) else { return };
        if let Some(rsc) = self.resources.get_mut(&name) {
            if !rsc.due.contains(&id) {
                rsc.due.push_back(id);
            }
            self.pump(now, &name);
        }
    }

    /// [EXE-2] Begins the next action of a resource unless one runs: also one of
    /// an earlier registration of the name, which may still change the machine.
    pub(super) fn pump(&mut self, now: Now, name: &str) {
        let changes = |op: &OpId| self.ops.get(op).is_some_and(|op| op.action != Task::Monitor);
        let is_busy = match self.busy.get(name) {
            None => false,
            Some(_) if mutant::active("EXE-2/remove") => false,
            Some(op) => changes(op) || !mutant::active("EXE-2/weaken"),
        };
        if is_busy {
            return;
        }
        let Some(rsc) = self.resources.get_mut(name) else { return };
        let next = rsc.due.pop_front().or_else(|| {
            let first = *rsc.pending.front()?;
            // Those behind wait too: the order is the client's.
            let is_ready = self.ops.get(&first).is_none_or(|op| !op.delayed);
            if is_ready { rsc.pending.pop_front() } else { None }
        });
        if let Some(id) = next {
            self.begin(now, id);
        }
    }

    fn begin(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        op.running = true;
        op.attempt = 0;
        if let Some(rsc) = self.resources.get(&op.rsc) {
            op.agent = rsc.shared.clone();
        }
        if !op.again {
            op.begun = Some(now.mono);
            op.begun_wall_s = seconds(now);
        }
        let (name, recurs) = (op.rsc.clone(), op.recurs());
        let text = format!("executing - rsc:{} action:{} call_id:{}", name, op.action, op.call);
        let is_monitor = op.action.eq_ignore_case(&Task::Monitor);
        self.log(if is_monitor { Level::Debug } else { Level::Info }, text);
        self.busy.insert(name.clone(), id);
        if let Some(rsc) = self.resources.get_mut(&name)
            && recurs
            && !rsc.recurring.contains(&id)
        {
            rsc.recurring.push(id);
        }
        if self.update_claim(id, None) {
            self.store_claim(now, &name, Next::Launch(id));
        } else {
            self.launch(now, id);
        }
    }

    /// What the action needs, by its resource's standard.
    pub(super) fn launch(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get(&id) else { return };
        let outcome = match op.agent.get().map(|agent| agent.standard) {
            Some(Standard::Stonith) => return self.launch_fencing(now, id),
            _ if op.agent.lacks_something() || op.action == Task::Unnamed => Outcome::failed(
                ocf::UNKNOWN_ERROR,
                ExecStatus::ErrorFatal,
                "Required agent or action information missing",
            ),
            Some(Standard::Ocf | Standard::Lsb | Standard::Service) => return self.spawn(now, id),
            Some(Standard::Systemd) => return self.launch_unit(now, id, false),
            None => Outcome::failed(
                ocf::NOT_INSTALLED,
                ExecStatus::NotInstalled,
                format!("{}: No such file or directory", op.agent.name),
            ),
        };
        self.ended(now, id, outcome);
    }

    /// Starts the agent's program.
    fn spawn(&mut self, now: Now, id: OpId) {
        let Some(op) = self.ops.get(&id) else { return };
        let Some(agent) = op.agent.get() else { return };
        let places = &self.config.places;
        let programs = agent.programs(places);
        let Some(program) = programs.get(op.attempt).cloned() else {
            let reason = format!("{}: No such file or directory", agent.name);
            let outcome = Outcome::failed(ocf::NOT_INSTALLED, ExecStatus::NotInstalled, reason);
            return self.ended(now, id, outcome);
        };
        let action = agent.standard.action(&op.action).to_string();
        let (mut env, mut secrets) = agent.environment(places, &op.rsc, &op.parameters);
        if op.without_secrets {
            let plain = secrets.drain(..);
            env.extend(plain.map(|secret| (secret.variable, standard::SECRET.to_owned())));
        }
        let care = Care {
            stderr_max: OUTPUT_MAX,
            user: None,
            secrets,
            secrets_in_input: false,
            spares_group: op.spares_group(),
            recorded_as: Some(op_key(&op.rsc, &op.action, op.interval_ms)),
        };
        let timeout_ms = match u64::try_from(op.timeout_ms) {
            Ok(0) | Err(_) => u64::MAX,
            Ok(ms) => ms,
        };
        let child = self.new_child(Runs::Op(id));
        self.out.push(Output::Spawn(Spawn {
            child,
            program,
            args: vec![action],
            env,
            stdin: Vec::new(),
            timeout_ms,
            stdout_max: OUTPUT_MAX,
            care,
        }));
    }

    /// An agent has ended, or could not be started.
    pub(super) fn agent_ended(&mut self, now: Now, id: OpId, event: &ChildEvent) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        let Some(agent) = op.agent.get() else { return };
        let programs = agent.programs(&self.config.places);
        if let ChildEvent::SpawnFailed { found: false, errno: 2 } = event
            && op.attempt + 1 < programs.len()
        {
            op.attempt += 1;
            return self.spawn(now, id);
        }
        if let ChildEvent::NoSecret { why } = event {
            return self.no_secret(now, id, event, why);
        }
        let nowhere = matches!(event, ChildEvent::SpawnFailed { found: false, errno: 2 });
        if nowhere && agent.standard == Standard::Service && !op.cancelled {
            return self.launch_unit(now, id, true);
        }
        self.agent_really_ended(now, id, event);
    }

    /// An agent has ended, and nothing else stands in for it.
    pub(super) fn agent_really_ended(&mut self, now: Now, id: OpId, event: &ChildEvent) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        let Some(agent) = op.agent.get() else { return };
        let programs = agent.programs(&self.config.places);
        let program = programs.get(op.attempt).map_or(agent.name, String::as_str);
        let action = Action {
            standard: agent.standard,
            name: agent.standard.action(&op.action).as_str(),
            // An OCF agent that is nowhere is named as it was asked for.
            program: if agent.standard == Standard::Ocf { agent.name } else { program },
            timeout_ms: i64::from(op.timeout_ms),
            kind: "Resource agent",
        };
        let mut outcome = standard::ended(action, event);
        if let (true, ChildEvent::Signalled { .. }) = (op.cancelled, event) {
            // It was killed because nobody wants it: no failure.
            outcome.exit = ocf::OK;
        }
        if let Some(said) = standard::output_of(event) {
            op.pid = said.pid;
        }
        // As the reference: one that was not even begun is no change.
        let begun = !matches!(event, ChildEvent::SpawnFailed { found: false, .. })
            || agent.standard != Standard::Ocf;
        if begun && outcome.exit != ocf::OK {
            op.changed_wall_s = seconds(now);
        }
        // Metadata is parsed by the client, so it must arrive whole.
        if let Some(output) = outcome.output.as_mut().filter(|_| op.action != Task::MetaData) {
            keep_end(output);
        }
        self.log_said(id, event);
        self.ended(now, id, outcome);
    }

    /// A stop runs all the same: a resource that cannot be stopped is worse than
    /// one that is stopped without its password.
    fn no_secret(&mut self, now: Now, id: OpId, event: &ChildEvent, why: &str) {
        let Some(op) = self.ops.get_mut(&id) else { return };
        let is_stop = op.action.eq_ignore_case(&Task::Stop);
        let name = op.rsc.clone();
        if is_stop && !op.without_secrets {
            op.without_secrets = true;
            let text = format!(
                "Proceeding with stop operation for {name} despite being unable to load CIB \
                 secrets ({why})"
            );
            self.log(Level::Warning, text);
            return self.spawn(now, id);
        }
        op.changed_wall_s = seconds(now);
        let text =
            format!("Considering {name} unconfigured because unable to load CIB secrets: {why}");
        self.log(Level::Error, text);
        let action = Action {
            standard: Standard::Ocf,
            name: "",
            program: "",
            timeout_ms: 0,
            kind: "Resource agent",
        };
        self.ended(now, id, standard::ended(action, event));
    }

    /// Logs the last lines of what an agent wrote. The controller logs a failed action's output
    /// again, as a notice.
    fn log_said(&mut self, id: OpId, event: &ChildEvent) {
        let (Some(op), Some(said)) = (self.ops.get(&id), standard::output_of(event)) else {
            return;
        };
        let label = format!("{}[{}]", op_key(&op.rsc, &op.action, op.interval_ms), said.pid);
        let has_failed = !matches!(event, ChildEvent::Exited { code: 0, .. });
        let stdout = if has_failed { &said.stdout[..] } else { &[] };
        for (level, what, bytes) in
            [(Level::Info, "error output", &said.stderr[..]), (Level::Debug, "output", stdout)]
        {
            let text = String::from_utf8_lossy(bytes);
            let mut backwards = text.lines().rev().filter(|line| !line.trim().is_empty());
            let last: Vec<&str> = backwards.by_ref().take(LINES_MAX).collect();
            if backwards.next().is_some() {
                let limit = format!("only the last {LINES_MAX} lines are logged");
                self.log(level, format!("{label} {what} has {} bytes; {limit}", bytes.len()));
            }
            for line in last.iter().rev() {
                let shown = line.chars().filter(|c| *c == '\t' || !c.is_control()).take(LINE_MAX);
                self.log(level, format!("{label} {what} [ {} ]", shown.collect::<String>()));
            }
        }
    }

    /// An action has completed.
    pub(super) fn ended(&mut self, now: Now, id: OpId, outcome: Outcome) {
        let is_changed = self.update_claim(id, Some(&outcome));
        match self.ops.get(&id).filter(|_| is_changed).map(|op| op.rsc.clone()) {
            Some(rsc) => self.store_claim(now, &rsc, Next::Report(id, Box::new(outcome))),
            None => self.report(now, id, outcome),
        }
    }

    /// Notifies the clients of a result, reschedules a recurring action, and begins the next one.
    pub(super) fn report(&mut self, now: Now, id: OpId, outcome: Outcome) {
        let Some(mut op) = self.ops.remove(&id) else { return };
        op.outcome = outcome;
        op.running = false;
        if op.cancelled {
            op.outcome.status = ExecStatus::Cancelled;
            op.outcome.reason = None;
        }
        let name = op.rsc.clone();
        if self.busy.get(&name) == Some(&id) {
            self.busy.remove(&name);
        }
        let goes_on = op.recurs() && !op.cancelled && self.resources.contains_key(&name);
        if goes_on {
            let at = now.mono + Duration::from_millis(op.interval_ms.into());
            self.arm(at, Wake::Interval(id));
        } else {
            self.drop_from_lists(&name, id);
        }
        let deleted = !self.resources.contains_key(&name);
        self.tell_of_op(now, &mut op, deleted);
        if goes_on {
            op.again = true;
            (op.begun, op.queued, op.begun_wall_s, op.pid) = (None, None, 0, 0);
            op.outcome = Outcome::default();
            self.ops.insert(id, op);
        }
        self.pump(now, &name);
    }

    pub(super) fn drop_from_lists(&mut self, name: &str, id: OpId) {
        let Some(rsc) = self.resources.get_mut(name) else { return };
        rsc.pending.retain(|other| *other != id);
        rsc.due.retain(|other| *other != id);
        rsc.recurring.retain(|other| *other != id);
    }
}

/// Lines of an agent's standard error in the log, and their length.
const LINES_MAX: usize = 100;
const LINE_MAX: usize = 1000;

/// How much of an agent's output a result carries, in bytes. Escaping, compressing and parsing
/// 10 MiB would stall the executor and the controller for seconds.
const RESULT_OUTPUT_MAX: usize = 512 << 10;

/// Cuts an output to its end, where an agent reports its error, and notes the cut in it.
fn keep_end(output: &mut String) {
    if output.len() <= RESULT_OUTPUT_MAX {
        return;
    }
    let mut from = output.len() - RESULT_OUTPUT_MAX;
    while !output.is_char_boundary(from) {
        from += 1;
    }
    let limit_kib = RESULT_OUTPUT_MAX >> 10;
    *output = format!("{}\n(only the last {limit_kib} KiB of output are kept)\n", &output[from..]);
}

impl super::Resource {
    /// Its agent, as an action keeps it.
    pub(super) fn as_agent(&self) -> OwnedAgent {
        let text = |value: &Option<String>| value.clone().unwrap_or_default();
        OwnedAgent {
            class: text(&self.class),
            provider: text(&self.provider),
            name: text(&self.agent),
        }
    }
}
