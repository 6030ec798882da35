//! Starts fence agents, routes their results, and logs their output.

use std::collections::BTreeMap;

use agents::fence::agent_path;
use agents::standard::output_of;
use sansio::Now;
use sansio::edge::{Child, ChildEvent, Level, Secret, Spawn, SpawnOptions};

use super::ids::CommandId;
use super::{Engine, EngineOutput};

/// How much of an agent's stdout, and of its stderr, is captured.
const MAX_OUTPUT_BYTES: u32 = 4 << 20;
/// How many lines of each stream are logged.
const MAX_LOGGED_LINES: usize = 100;
const MAX_LOGGED_LINE_CHARS: usize = 1000;

/// Why an agent is running, which determines where its result goes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ChildPurpose {
    Command(CommandId),
    /// The metadata query of the named agent.
    Metadata(String),
}

/// The agents that have been started and have not exited yet.
#[derive(Debug, Default)]
pub(super) struct Children {
    running: BTreeMap<Child, ChildPurpose>,
}

impl Engine {
    /// Handles the exit of an agent, or the failure to start it.
    pub fn handle_child_event(&mut self, now: Now, child: Child, event: &ChildEvent) {
        match self.children.running.remove(&child) {
            Some(ChildPurpose::Command(id)) => self.on_agent_exit(now, id, event),
            Some(ChildPurpose::Metadata(agent)) => self.on_metadata_result(now, &agent, event),
            None => self
                .log(Level::Error, format!("Ignoring result of unknown child process {}", child.0)),
        }
    }

    /// Starts an agent. It gets no arguments, and reads its parameters from `stdin` (FENCE-14).
    pub(super) fn spawn(
        &mut self,
        purpose: ChildPurpose,
        agent: &str,
        stdin: Vec<u8>,
        secrets: Vec<Secret>,
        timeout_ms: u64,
    ) {
        let child = Child(self.next_id());
        self.children.running.insert(child, purpose);
        self.out.push(EngineOutput::Spawn(Spawn {
            child,
            program: agent_path(agent),
            args: Vec::new(),
            env: self.settings.environment.clone(),
            stdin,
            timeout_ms,
            stdout_max: MAX_OUTPUT_BYTES,
            options: SpawnOptions {
                stderr_max: MAX_OUTPUT_BYTES,
                secrets,
                secrets_on_stdin: true,
                ..SpawnOptions::default()
            },
        }));
    }

    /// Kills the agent of a command, if it is running.
    pub(super) fn kill_agent(&mut self, command: CommandId) {
        let mut running = self.children.running.iter();
        if let Some((child, _)) = running.find(|(_, it)| **it == ChildPurpose::Command(command)) {
            self.out.push(EngineOutput::Kill(*child));
        }
    }

    /// Logs an agent's stderr, and its stdout if `with_stdout`. Many agents print the reason
    /// for a failure to stdout.
    pub(super) fn log_agent_output(&mut self, agent: &str, event: &ChildEvent, with_stdout: bool) {
        let Some(output) = output_of(event) else { return };
        let stdout = with_stdout.then_some(("stdout", &output.stdout));
        for (stream, bytes) in stdout.into_iter().chain([("stderr", &output.stderr)]) {
            let text = String::from_utf8_lossy(bytes);
            for line in text.lines().filter(|line| !line.trim().is_empty()).take(MAX_LOGGED_LINES) {
                let line: String =
                    line.chars().filter(|c| !c.is_control()).take(MAX_LOGGED_LINE_CHARS).collect();
                self.log(Level::Warning, format!("{agent}[{}] {stream}: [ {line} ]", output.pid));
            }
        }
    }
}
