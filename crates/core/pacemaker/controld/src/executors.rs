//! The connection to this node's executor, and what the node's resources want of
//! others.

use cib::{CallOptions, Operation};
use crm_ipc::Codec;
use ha_xml::Document;
use local_resources::{Answer, Asker, CibCall, CibRequest, Describe, Invocation, Output as Wish};
use sansio::edge::{Channel, Child, ChildEvent, Frame, Level, Output};
use sansio::{Now, mutant};
use std::collections::BTreeMap;

use crate::Controller;
use crate::daemon::Timer;
use crate::line::{Line, QUICK_ATTEMPTS, Stage};
use crate::manager::{Ask, Purpose};
use crate::note::{Heading, seconds, system};
use crate::state::{State, Stopping};

const SERVICE: &str = "lrmd";
const ATTEMPTS: u32 = QUICK_ATTEMPTS + 30;

/// The connection, and the agents that are asked what they are.
#[derive(Clone, Debug)]
pub(crate) struct Executor {
    pub(crate) line: Line,
    /// The question that a process answers, and what to run if it is not there.
    asked: BTreeMap<Child, Describe>,
    last_child: u64,
}

impl Executor {
    pub(crate) fn new(codec: Codec) -> Self {
        Self { line: Line::new(codec), asked: BTreeMap::new(), last_child: 0 }
    }
}

impl Controller {
    pub(crate) fn connect_executor(&mut self) {
        if self.executor.line.stage == Stage::Off {
            let conn = self.new_conn();
            self.executor.line.connecting(conn);
            self.out.push(Output::Connect { conn, service: SERVICE.into() });
        }
    }

    pub(crate) fn executor_connected(&mut self, now: Now) {
        self.executor.line.ready();
        if let Some(resources) = &mut self.resources {
            resources.connected(now);
        }
    }

    /// [CTRL-32] Without its executor a node can neither start nor stop anything: the daemon
    /// begins anew, and the DC sees to what ran here.
    pub(crate) fn executor_closed(&mut self, now: Now, why: &str) {
        let was_ready = self.executor.line.is_ready();
        self.executor.line.stage = Stage::Off;
        if self.is_over() {
            return;
        }
        if let Some(resources) = self.resources.as_mut().filter(|_| was_ready) {
            resources.disconnected(now, why);
        }
        if was_ready && !mutant::active("CTRL-32/remove") {
            let text = format!("Lost connection to local executor: {why}");
            return self.fail(now, Level::Critical, text);
        }
        if self.executor.line.attempts >= ATTEMPTS {
            let text = format!("Failed to connect to the local executor {ATTEMPTS} times: {why}");
            return self.fail(now, Level::Error, text);
        }
        self.timers.arm(Timer::Executor, now.mono + self.executor.line.retry_delay());
    }

    pub(crate) fn executor_said(&mut self, now: Now, frame: &Frame) {
        let (id, text) = match self.executor.line.text(frame) {
            Ok(read) => read,
            Err(why) => {
                let text = format!("Dropping invalid message from the executor: {why}");
                return self.log(Level::Error, text);
            }
        };
        let Some(resources) = &mut self.resources else { return };
        match frame.channel {
            Channel::Response => resources.response(now, id, &text),
            Channel::Event | Channel::Request => {
                resources.event(now, &text);
                // It may have been the last that this node waited for.
                if self.state == State::Stopping(Stopping::Resources) {
                    self.wind_down(now);
                }
            }
        }
        self.start_when_ready(now);
    }

    /// A message about resources of this node.
    pub(crate) fn invoke(
        &mut self,
        now: Now,
        task: &str,
        from: &str,
        host: Option<&str>,
        user: Option<&str>,
        action: &Document,
    ) {
        let asker = Asker {
            system: from.to_owned(),
            host: host.map(str::to_owned),
            user: user.map(str::to_owned),
        };
        let action = Some(action.root());
        // Its name among controllers, and what is meant.
        let task = if task == "probe_again" { "reprobe" } else { task };
        if let Some(resources) = &mut self.resources {
            resources.invoke(now, &Invocation { task, asker: &asker, action });
        }
    }

    pub(crate) fn resources_want(&mut self, now: Now, wish: Wish) {
        match wish {
            Wish::Ask { id, text } => match self.executor.line.numbered(id, &text) {
                Ok(frame) => {
                    let conn = self.executor.line.conn();
                    self.out.push(Output::Frame { conn, frame });
                }
                Err(why) => {
                    self.log(
                        Level::Error,
                        format!("Could not send a request to the executor: {why}"),
                    );
                    if let Some(resources) = &mut self.resources {
                        // EMSGSIZE, as if it had refused.
                        resources.response(now, id, b"<lrmd_reply lrmd_rc='-90'/>");
                    }
                }
            },
            Wish::Describe(question) => self.describe(now, question),
            Wish::Cib(request) => self.ask_for_resources(now, &request),
            Wish::Tell(answer) => self.answer_for_resources(now, &answer),
            Wish::Refresh => {
                let at = seconds(now).to_string();
                self.set_options(now, &[("last-lrm-refresh", &at)]);
            }
            Wish::ClearFailures { node, rsc, action, interval_ms, is_remote } => {
                let action = action.as_deref().map(|action| (action, interval_ms));
                self.forget_failures(&node, &rsc, action, is_remote);
            }
            Wish::Failed { why } => self.fail(now, Level::Error, why),
            Wish::Log { level, text } => self.log(level, text),
        }
    }

    /// Runs the first program that is there.
    fn describe(&mut self, now: Now, mut question: Describe) {
        let executor = &mut self.executor;
        if question.programs.is_empty() {
            let missing = ChildEvent::SpawnFailed { errno: 2, found: false };
            if let Some(resources) = &mut self.resources {
                resources.described(now, question.id, &missing);
            }
            return;
        }
        executor.last_child += 1;
        let child = Child(executor.last_child);
        let mut program = question.programs.remove(0);
        program.child = child;
        executor.asked.insert(child, question);
        self.out.push(Output::Spawn(program));
    }

    pub(crate) fn child_ended(&mut self, now: Now, child: Child, event: &ChildEvent) {
        let Some(question) = self.executor.asked.remove(&child) else { return };
        let is_missing = matches!(event, ChildEvent::SpawnFailed { found: false, .. });
        if is_missing && !question.programs.is_empty() {
            return self.describe(now, question);
        }
        if let Some(resources) = &mut self.resources {
            resources.described(now, question.id, event);
        }
    }

    fn ask_for_resources(&mut self, now: Now, request: &CibRequest) {
        let mut options = CallOptions::NONE;
        for (wanted, option) in [
            (request.is_local, CallOptions::SCOPE_LOCAL),
            (request.is_dry_run, CallOptions::DRY_RUN),
        ] {
            options = if wanted { options.with(option) } else { options };
        }
        let user = request.user.as_deref();
        let ask = match &request.call {
            CibCall::Modify(data) => Ask {
                section: Some("status"),
                data: Some(data.0.root()),
                options: options.with(CallOptions::CAN_CREATE),
                ..Ask::new(Operation::Modify)
            },
            CibCall::Delete(data) => Ask {
                section: Some("status"),
                data: Some(data.0.root()),
                options,
                ..Ask::new(Operation::Delete)
            },
            CibCall::DeletePath { xpath, multiple } => {
                let all = if *multiple { CallOptions::MULTIPLE } else { CallOptions::NONE };
                let options = options.with(CallOptions::XPATH).with(all);
                Ask { section: Some(xpath), options, ..Ask::new(Operation::Delete) }
            }
        };
        self.ask(now, Ask { user, ..ask }, Purpose::Resource(request.id));
    }

    /// Whoever asked for something hears how it went.
    fn answer_for_resources(&mut self, now: Now, answer: &Answer) {
        let heading = Heading {
            task: "lrm_invoke",
            to: &answer.system,
            from: system::EXECUTOR,
            host: answer.host.as_deref(),
        };
        let mut note = self.request(now, heading);
        if let Some(data) = &answer.data {
            note = note.around(data.0.root());
        }
        self.route(now, note.document(), true);
    }
}
