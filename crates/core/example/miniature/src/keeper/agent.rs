//! Runs the resource agent on this node, one action at a time.

use sansio::Mono;
use sansio::edge::{Child, ChildEvent, Level, Output, Spawn, SpawnOptions};

use super::message::{Message, Status};
use super::{AGENT_TIMEOUT, Keeper, RETRY_DELAY, Timer};

/// An action of the resource agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    Monitor,
    Start,
    Stop,
}

impl Task {
    fn name(self) -> &'static str {
        match self {
            Task::Monitor => "monitor",
            Task::Start => "start",
            Task::Stop => "stop",
        }
    }
}

/// The local state of the resource, and the action in flight.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Agent {
    /// The status after the last completed action.
    last_status: Status,
    in_flight: Option<(Child, Task)>,
    /// Whether a stop was requested while another action was in flight.
    is_stop_queued: bool,
}

impl Default for Agent {
    fn default() -> Self {
        Self { last_status: Status::Unknown, in_flight: None, is_stop_queued: false }
    }
}

impl Agent {
    /// The status that this node reports to the other keepers.
    pub fn status(&self) -> Status {
        match self.in_flight {
            Some((_, Task::Start | Task::Stop)) => Status::Changing,
            Some((_, Task::Monitor)) | None => self.last_status,
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.in_flight.is_none()
    }

    pub(super) fn task(&self) -> Option<Task> {
        self.in_flight.map(|(_, task)| task)
    }
}

impl Keeper {
    /// [MIN-8] Probes the resource at startup, because an earlier keeper may have left it running.
    pub(super) fn probe(&mut self) {
        if sansio::mutant::active("MIN-8/remove") {
            self.agent.last_status = Status::Stopped;
            return;
        }
        self.run_agent(Task::Monitor);
    }

    /// Starts the resource on the coordinator's request. If that is not possible now, the retry
    /// timer reports the real status, so that the coordinator decides again.
    pub(super) fn start(&mut self, now: Mono) {
        let quorate = self.board.as_ref().is_some_and(|board| board.quorate);
        if quorate
            && self.agent.is_idle()
            && self.agent.last_status == Status::Stopped
            && !self.stopping
        {
            self.run_agent(Task::Start);
        } else {
            self.timers.arm_if_idle(Timer::Retry, now + RETRY_DELAY);
        }
    }

    /// Stops the resource if it may be active. If an action is in flight, the stop follows it.
    pub(super) fn stop_resource(&mut self, why: &str) {
        if !self.agent.is_idle() {
            self.agent.is_stop_queued = true;
            return;
        }
        if matches!(self.agent.last_status, Status::Running | Status::Failed) {
            let text = format!("Stopping {} because {why}", self.config.rsc);
            self.log(Level::Notice, text);
            self.run_agent(Task::Stop);
        }
    }

    fn run_agent(&mut self, task: Task) {
        debug_assert!(self.agent.is_idle(), "only one action runs at a time");
        let child = self.next_child();
        self.agent.in_flight = Some((child, task));
        self.out.push(Output::Spawn(Spawn {
            child,
            program: self.config.agent.clone(),
            args: vec![task.name().into(), self.config.rsc.clone()],
            env: Vec::new(),
            stdin: Vec::new(),
            timeout_ms: u64::try_from(AGENT_TIMEOUT.as_millis()).unwrap_or(u64::MAX),
            stdout_max: 0,
            options: SpawnOptions::default(),
        }));
    }

    pub(super) fn on_agent_exit(&mut self, now: Mono, child: Child, event: &ChildEvent) {
        let Some((_, task)) = self.agent.in_flight.filter(|(c, _)| *c == child) else { return };
        self.agent.in_flight = None;
        let code = match event {
            ChildEvent::Exited { code, .. } => Some(*code),
            ChildEvent::SpawnFailed { .. }
            | ChildEvent::NoSecret { .. }
            | ChildEvent::Signalled { .. }
            | ChildEvent::TimedOut { .. } => None,
        };
        self.agent.last_status = self.status_after(task, code);
        let text = format!("{} of {}: {event:?}", task.name(), self.config.rsc);
        self.log(Level::Info, text);
        let may_be_active = task != Task::Stop && self.agent.last_status == Status::Failed;
        if std::mem::take(&mut self.agent.is_stop_queued) || may_be_active {
            self.stop_resource("its last action failed or was superseded");
        }
        if self.agent.is_idle() {
            let status = self.agent.status();
            self.multicast(&Message::Report(status));
            self.timers.arm_if_idle(Timer::Retry, now + RETRY_DELAY);
        }
        if self.stopping {
            self.stop_resource("the node is leaving the cluster");
            self.leave_if_stopped(now);
        }
    }

    fn status_after(&self, task: Task, code: Option<i32>) -> Status {
        match (task, code) {
            (Task::Monitor, Some(7)) => Status::Stopped,
            // The probe's result is unclear, so the resource may be active until a stop succeeds.
            (Task::Monitor, _) if code != Some(0) => {
                if sansio::mutant::active("MIN-8/weaken") {
                    Status::Stopped
                } else {
                    Status::Failed
                }
            }
            (Task::Monitor | Task::Start, Some(0)) => Status::Running,
            (Task::Stop, Some(0)) => Status::Stopped,
            (Task::Monitor | Task::Start | Task::Stop, _) => Status::Failed,
        }
    }
}
