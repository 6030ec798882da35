//! Handles the result of a command on one device: continues with the next device, replies to the
//! requester, and shares a success with identical commands.

use agents::standard::output_of;
use event_journal::{Event, last_lines, single_line};
use pcmk_proto::fencer::ActionResult;
use pcmk_types::ExecStatus;
use sansio::edge::{ChildEvent, Level};
use sansio::{Now, mutant};

use super::{Command, CommandPurpose, Run};
use crate::engine::device::is_fencing;
use crate::engine::ids::{CommandId, SearchId};
use crate::engine::requester::Requester;
use crate::engine::{Engine, Timer, pluralize, targeting};

impl Engine {
    /// Handles the result of a command on its current device: passes it to the search, continues
    /// with the next device, or replies to the requester.
    pub(in crate::engine) fn on_command_result(
        &mut self,
        now: Now,
        id: CommandId,
        result: &ActionResult,
    ) {
        let Some(mut command) = self.commands.remove(&id) else { return };
        let run = command.run.take();
        self.timers.disarm(&Timer::Delay(id));
        let device_id = command.device.clone().unwrap_or_default();
        if let Some(device) = self.devices.get_mut(&device_id).filter(|_| result.is_ok()) {
            device.record_success(&command.action);
        }
        match command.purpose.clone() {
            CommandPurpose::List(search) => {
                let others =
                    if result.is_ok() { self.take_queued_lists(&device_id) } else { Vec::new() };
                for search in std::iter::once(search).chain(others) {
                    self.on_list_result(now, search, &device_id, result);
                }
            }
            CommandPurpose::Status(search) => {
                self.on_status_result(now, search, &device_id, result);
            }
            CommandPurpose::Request(requester) => {
                match self.next_device(&mut command, &device_id, result) {
                    Some(next) => {
                        self.log_result(&command, result, Some(&next), false);
                        self.commands.insert(id, command);
                        self.queue_command(now, id, &next);
                    }
                    None => {
                        self.log_result(&command, result, None, false);
                        self.reply_to_command(&requester, &command, result, false);
                        if let Some(run) = run.filter(|_| result.is_ok()) {
                            self.complete_duplicates(now, &command, run, &requester, result);
                        }
                    }
                }
            }
        }
        self.start_ready_commands(now, &device_id);
    }

    /// Removes the `list` commands that are queued on a device, and returns their searches. They
    /// share the list that the device has just returned.
    fn take_queued_lists(&mut self, device: &str) -> Vec<SearchId> {
        let Some(device) = self.devices.get_mut(device) else { return Vec::new() };
        let mut searches = Vec::new();
        device.queue.retain(|id| match self.commands.get(id).map(|command| &command.purpose) {
            Some(CommandPurpose::List(search)) => {
                searches.push(*search);
                self.commands.remove(id);
                self.timers.disarm(&Timer::Delay(*id));
                false
            }
            _ => true,
        });
        searches
    }

    /// [FENCE-2] Selects the device on which a command continues, or `None` if it is complete.
    ///
    /// After a success that is the next required device, because a node is unfenced only when every
    /// required device has restored its access. After a failure it is the next capable device. The
    /// failure of a required device is final, because no other device can replace it.
    fn next_device(
        &self,
        command: &mut Command,
        device: &str,
        result: &ActionResult,
    ) -> Option<String> {
        let is_required = |id: &str| {
            let device = self.devices.get(id)?;
            let capabilities = self.metadata.capabilities(&device.def)?;
            Some(device.is_required(&capabilities, &command.action))
        };
        if result.is_ok() {
            if mutant::active("FENCE-2/remove") {
                return None;
            }
            let at = command.other_devices.iter().position(|id| is_required(id) == Some(true))?;
            return command.other_devices.drain(..=at).next_back();
        }
        if is_required(device) == Some(true) && !mutant::active("FENCE-2/weaken") {
            return None;
        }
        let at = command.other_devices.iter().position(|id| self.devices.contains_key(id))?;
        command.other_devices.drain(..=at).next_back()
    }

    /// Completes the identical commands of other clients that a successful run covers (FENCE-29).
    fn complete_duplicates(
        &mut self,
        now: Now,
        done: &Command,
        run: Run,
        requester: &Requester,
        result: &ActionResult,
    ) {
        debug_assert!(result.is_ok(), "only a success is shared with other commands");
        let is_duplicate = |command: &Command| {
            let CommandPurpose::Request(other) = &command.purpose else { return false };
            let same = |a: &Option<String>, b: &Option<String>| match (a, b) {
                (Some(a), Some(b)) => a.eq_ignore_ascii_case(b),
                (a, b) => a == b,
            };
            !other.client_id.eq_ignore_ascii_case(&requester.client_id)
                && command.action == done.action
                && same(&command.target, &done.target)
                && command.device == done.device
        };
        let duplicates = self.commands.iter().filter(|(id, command)| {
            is_duplicate(command) && run.covers(**id, command, self.can_merge(command, requester))
        });
        for id in duplicates.map(|(id, _)| *id).collect::<Vec<_>>() {
            let Some(command) = self.commands.remove(&id) else { continue };
            let CommandPurpose::Request(other) = &command.purpose else { continue };
            let text = format!(
                "Merging fencing action '{}'{} originating from client {} with identical fencing \
                 request from client {}",
                command.action,
                targeting(command.target.as_deref()),
                other.label(),
                requester.label()
            );
            self.log(Level::Notice, text);
            self.timers.disarm(&Timer::Delay(id));
            if let Some(device) = self.devices.get_mut(done.device.as_deref().unwrap_or_default()) {
                device.queue.retain(|waiting| *waiting != id);
            }
            self.log_result(&command, result, None, true);
            self.reply_to_command(other, &command, result, true);
        }
        if let Some(device) = &done.device {
            self.start_ready_commands(now, &device.clone());
        }
    }

    /// [FENCE-29] Whether the operation of `original` is pending and concerns the same boot of the
    /// target as `command`. It does not if the target rejoined between the two requests.
    fn can_merge(&self, command: &Command, original: &Requester) -> bool {
        let CommandPurpose::Request(requester) = &command.purpose else { return false };
        let [earlier, later] =
            [original.operation_id.as_deref(), requester.operation_id.as_deref()]
                .map(|id| self.operations.get(id?));
        let precedes_return = later.is_some_and(|it| it.has_target_returned);
        earlier.is_some_and(|it| {
            !it.state.is_complete() && (!it.has_target_returned || precedes_return)
        })
    }

    /// Records a failed attempt to fence a node, with the agent's last lines.
    pub(super) fn journal_agent_failure(
        &mut self,
        id: CommandId,
        event: &ChildEvent,
        result: &ActionResult,
    ) {
        let command = self.commands.get(&id).filter(|it| !result.is_ok() && is_fencing(&it.action));
        let Some(Command { device: Some(device), target: Some(target), .. }) = command else {
            return;
        };
        let output = output_of(event).map(|output| {
            let stream = if output.stderr.is_empty() { &output.stdout } else { &output.stderr };
            last_lines(&String::from_utf8_lossy(stream))
        });
        let result = match result.status {
            Some(ExecStatus::Done) => format!("exit status {}", result.exit),
            _ => format!("{}{}", result.status_text(), result.reason_suffix()),
        };
        self.journal(Event::FenceAgentFailed {
            device: single_line(device),
            target: single_line(target),
            result: single_line(&result),
            output: output.unwrap_or_default(),
        });
    }

    fn log_result(
        &mut self,
        command: &Command,
        result: &ActionResult,
        next: Option<&str>,
        merged: bool,
    ) {
        let has_target = command.target.is_some();
        let level = match (result.is_ok(), has_target) {
            (true, false) => Level::Debug,
            (true, true) | (false, false) => Level::Notice,
            (false, true) => Level::Error,
        };
        let using = command.device.as_ref().map(|device| format!(" using {device}"));
        let outcome = match result.status {
            Some(ExecStatus::Done) => format!("returned {}", result.exit),
            _ => format!("could not be executed: {}", result.status_text()),
        };
        let reason = result.reason.as_ref().map(|reason| format!(" ({reason})"));
        let next = next.filter(|_| !result.is_ok()).map(|next| format!(", retrying with {next}"));
        let remaining = command.other_devices.len();
        let remaining =
            (remaining > 0).then(|| format!(" ({} remaining)", pluralize(remaining, "device")));
        let text = format!(
            "Operation '{}'{}{}{} {outcome}{}{}{} | {}{}",
            command.action,
            command.pid.map(|pid| format!(" [{pid}]")).unwrap_or_default(),
            targeting(command.target.as_deref()),
            using.unwrap_or_default(),
            reason.unwrap_or_default(),
            next.unwrap_or_default(),
            remaining.unwrap_or_default(),
            if merged { "merged " } else { "" },
            command.requester_text()
        );
        self.log(level, text);
    }
}

impl Run {
    /// [FENCE-29] Whether this run's success also counts for the identical command `id`.
    ///
    /// It does if that command arrived before the agent started. A later command is covered only
    /// if it can be merged with the run's own operation (FENCE-7). Otherwise the agent may have
    /// switched the device long before the request, and the target may be running again. An
    /// unfencing with further devices is never covered, because one of them may be required
    /// (FENCE-2).
    fn covers(self, id: CommandId, command: &Command, can_merge: bool) -> bool {
        let is_mutated = mutant::active("FENCE-29/remove")
            || (mutant::active("FENCE-29/weaken") && command.action != "on");
        let may_need_more = command.action == "on" && !command.other_devices.is_empty();
        ((id <= self.last_id_at_start || can_merge) && !may_need_more) || is_mutated
    }
}
