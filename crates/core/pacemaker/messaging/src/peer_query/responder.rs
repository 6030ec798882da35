//! The server side of a query, which runs in pacemakerd [QUERY-3].

use std::collections::BTreeMap;

use crate::cpg::{SideEvent, SideGroup};
use sansio::edge::{Child, ChildEvent, Conn, Input, Output, Spawn, SpawnOptions};
use sansio::{Core, Mono, NoJob, Now};

use crate::peer_query::message::QueryMessage;
use crate::peer_query::{ANSWER_COMMAND, ANSWER_MAX, GROUP, wall_ms};

const MAX_CHILDREN: usize = 2;
const CHILD_TIMEOUT_MS: u64 = 60_000;
const MAX_STDERR_BYTES: u32 = 500;

#[derive(Debug)]
struct RunningQuery {
    id: u64,
    sent_ms: i64,
    received_ms: i64,
}

/// Answers queries to the local node by running a child process for each.
#[derive(Debug)]
pub struct Responder {
    group: SideGroup,
    program: String,
    environment: Vec<(String, String)>,
    running: BTreeMap<Child, RunningQuery>,
    last_child: u64,
    spawn: Option<Spawn>,
}

impl Responder {
    /// Creates a responder that runs `program` for each question. It uses the connection numbers
    /// after `conn`, and treats every child event as its own.
    pub fn new(
        now: Now,
        pid: u32,
        conn: Conn,
        program: String,
        environment: Vec<(String, String)>,
    ) -> Self {
        let group = SideGroup::new(now.mono, GROUP, pid, conn);
        Self { group, program, environment, running: BTreeMap::new(), last_child: 0, spawn: None }
    }

    /// Whether an input is for the responder.
    pub fn owns(&self, input: &Input<NoJob>) -> bool {
        self.group.owns(input) || matches!(input, Input::Child { .. })
    }

    fn on_message(&mut self, now: Now, bytes: &[u8]) {
        let Ok(QueryMessage::Request { id, sent_ms, nodes, question }) =
            QueryMessage::decode(bytes)
        else {
            return;
        };
        let is_addressed = self.group.local().is_some_and(|local| nodes.contains(&local.node));
        let is_repeated = self.running.values().any(|query| query.id == id);
        // The client repeats a request that is ignored here, so no queue is needed.
        if !is_addressed || is_repeated || self.running.len() >= MAX_CHILDREN {
            return;
        }
        self.last_child += 1;
        let child = Child(self.last_child);
        self.running.insert(child, RunningQuery { id, sent_ms, received_ms: wall_ms(now) });
        self.spawn = Some(Spawn {
            child,
            program: self.program.clone(),
            args: vec![ANSWER_COMMAND.to_owned()],
            env: self.environment.clone(),
            stdin: question,
            timeout_ms: CHILD_TIMEOUT_MS,
            stdout_max: u32::try_from(ANSWER_MAX + 1).unwrap_or(u32::MAX),
            options: SpawnOptions { stderr_max: MAX_STDERR_BYTES, ..SpawnOptions::default() },
        });
    }

    fn on_exit(&mut self, now: Now, child: Child, event: ChildEvent) {
        let Some(RunningQuery { id, sent_ms, received_ms }) = self.running.remove(&child) else {
            return;
        };
        let program = &self.program;
        let result = match event {
            ChildEvent::Exited { output, .. } if output.stdout.len() > ANSWER_MAX => {
                Err(format!("the answer exceeds the limit of {ANSWER_MAX} bytes"))
            }
            ChildEvent::Exited { code: 0, output } => Ok(output.stdout),
            ChildEvent::Exited { output, .. } => {
                Err(String::from_utf8_lossy(&output.stderr).trim().to_owned())
            }
            ChildEvent::SpawnFailed { found: false, .. } => {
                Err(format!("{program} is not installed"))
            }
            ChildEvent::TimedOut { .. } => Err(format!("{program} timed out")),
            _ => Err(format!("{program} could not start or was killed")),
        };
        let times_ms = [sent_ms, received_ms, wall_ms(now)];
        self.group.send(&QueryMessage::Reply { id, times_ms, result }.encode());
    }
}

impl Core for Responder {
    type Input = Input<NoJob>;
    type Output = Output<NoJob>;

    fn handle(&mut self, now: Now, input: Self::Input) {
        if let Input::Child { child, event } = input {
            self.on_exit(now, child, event);
        } else if let Some(SideEvent::Message(_, bytes)) = self.group.handle(now.mono, &input) {
            self.on_message(now, &bytes);
        }
    }

    fn handle_timeout(&mut self, now: Now) {
        self.group.handle_timeout(now.mono);
    }

    fn poll_output(&mut self) -> Option<Self::Output> {
        self.spawn.take().map(Output::Spawn).or_else(|| self.group.poll_output())
    }

    fn poll_timeout(&self) -> Option<Mono> {
        self.group.poll_timeout()
    }
}
