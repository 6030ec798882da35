//! What fence agents say of themselves, asked once and kept by agent.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use agents::fence::{Definition, Traits, can};
use agents::standard::output_of;
use pcmk_types::codes::ReturnCode;
use sansio::Now;
use sansio::edge::{ChildEvent, Level};

use super::device::is_watchdog_agent;
use super::{Engine, Runs, Wake};

/// How long an agent may take to describe itself.
const TIMEOUT_MS: u64 = 10_000;
/// One that cannot is asked again after this long, then after twice that, and so on.
const AGAIN: Duration = Duration::from_secs(10);
const AGAIN_MAX: Duration = Duration::from_secs(160);
/// How many lines of each of an agent's outputs are logged, and how many characters of each line.
const LINES_MAX: usize = 100;
const LINE_MAX: usize = 1000;

/// What is known of an agent.
#[derive(Clone, Debug)]
enum Known {
    /// A metadata query is running; `is_retry` if an earlier one failed.
    Asked {
        pause: Duration,
        is_retry: bool,
    },
    Said(Arc<Traits>),
    /// It could not be asked: nothing is believed of it until it says so.
    Silent {
        pause: Duration,
        timed_out: bool,
    },
}

/// All agents of registered devices.
#[derive(Clone, Debug, Default)]
pub(super) struct Agents {
    known: BTreeMap<String, Known>,
}

impl Agents {
    /// The capabilities of a device's agent; `None` until its first metadata query has completed.
    pub(super) fn traits(&self, device: &Definition) -> Option<Arc<Traits>> {
        if is_watchdog_agent(&device.agent) {
            return Some(Arc::new(Traits::of_watchdog()));
        }
        match self.known.get(&device.agent)? {
            Known::Said(traits) => Some(Arc::clone(traits)),
            Known::Silent { .. } | Known::Asked { is_retry: true, .. } => {
                Some(Arc::new(assumed_traits(device)))
            }
            Known::Asked { is_retry: false, .. } => None,
        }
    }

    /// As [`Agents::traits`], but `None` during a retry too. New work waits for its result.
    pub(super) fn settled(&self, device: &Definition) -> Option<Arc<Traits>> {
        let is_asked = matches!(self.known.get(&device.agent), Some(Known::Asked { .. }));
        self.traits(device).filter(|_| !is_asked)
    }
}

/// [FENCE-12] A node that has just booted must be unfenced even if it is too busy to get the
/// metadata in time. Only the target may try that, because agents such as fence_scsi act locally.
fn assumed_traits(device: &Definition) -> Traits {
    match device.unfences {
        true => Traits { can: can::ON, on_target: vec!["on".into()], ..Traits::default() },
        false => Traits::default(),
    }
}

impl Engine {
    /// Sees to it that an agent's description is there, or comes.
    pub(super) fn want_agent(&mut self, agent: &str) {
        // A failed query is not repeated while the agent has no device, so it may be due now.
        if !is_watchdog_agent(agent) && !self.alarms.is_armed(&Wake::Agent(agent.to_owned())) {
            self.ask_agent(agent);
        }
    }

    /// Repeats failed metadata queries now. An agent that was installed or repaired since its last
    /// query would otherwise turn a reboot into an off. Agents that hang keep to their timer.
    pub(super) fn retry_agents(&mut self) {
        let used = self.devices.values().map(|device| &device.def.agent);
        let has_failed = |agent: &&String| {
            matches!(self.agents.known.get(*agent), Some(Known::Silent { timed_out: false, .. }))
        };
        for agent in used.filter(has_failed).cloned().collect::<Vec<_>>() {
            self.ask_agent(&agent);
        }
    }

    /// Asks an agent what it is.
    pub(super) fn ask_agent(&mut self, agent: &str) {
        let (pause, is_retry) = match self.agents.known.get(agent) {
            Some(Known::Silent { pause, .. }) => ((*pause * 2).min(AGAIN_MAX), true),
            Some(Known::Said(_) | Known::Asked { .. }) => return,
            None => (AGAIN, false),
        };
        self.agents.known.insert(agent.to_owned(), Known::Asked { pause, is_retry });
        let input = b"action=metadata\n".to_vec();
        self.spawn(Runs::Metadata(agent.to_owned()), agent, input, Vec::new(), TIMEOUT_MS);
    }

    /// An agent has described itself, or could not.
    pub(super) fn described(&mut self, now: Now, agent: &str, event: &ChildEvent) {
        let Some(Known::Asked { pause, .. }) = self.agents.known.get(agent) else { return };
        let pause = *pause;
        let known = match described(event) {
            Ok((traits, repair)) => {
                if let Some(what) = repair {
                    let text = format!("Metadata of fencing agent {agent} was repaired: {what}");
                    self.log(Level::Warning, text);
                }
                Known::Said(Arc::new(traits))
            }
            Err(why) => {
                let text = format!("Could not retrieve metadata for fencing agent {agent}: {why}");
                self.log(Level::Error, text);
                self.log_output(agent, event, false);
                if self.devices.values().any(|device| device.def.agent == agent) {
                    self.alarms.arm(Wake::Agent(agent.to_owned()), now.mono + pause);
                }
                Known::Silent { pause, timed_out: matches!(event, ChildEvent::TimedOut { .. }) }
            }
        };
        self.agents.known.insert(agent.to_owned(), known);
        let with_it = self.devices.iter().filter(|(_, device)| device.def.agent == agent);
        for id in with_it.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.announce(&id);
            self.look_again(now, &id);
            self.pump(now, &id);
        }
    }

    /// Logs an agent's stderr, and its stdout if `with_stdout`. Many agents print the reason
    /// for a failure to stdout.
    pub(super) fn log_output(&mut self, agent: &str, event: &ChildEvent, with_stdout: bool) {
        let Some(said) = output_of(event) else { return };
        let stdout = with_stdout.then_some(("stdout", &said.stdout));
        for (stream, bytes) in stdout.into_iter().chain([("stderr", &said.stderr)]) {
            let text = String::from_utf8_lossy(bytes);
            for line in text.lines().filter(|line| !line.trim().is_empty()).take(LINES_MAX) {
                let line: String =
                    line.chars().filter(|c| !c.is_control()).take(LINE_MAX).collect();
                self.log(Level::Warning, format!("{agent}[{}] {stream}: [ {line} ]", said.pid));
            }
        }
    }

    /// What a device's agent wants to be known for.
    pub(super) fn announce(&mut self, id: &str) {
        let Some(device) = self.devices.get(id) else { return };
        let Some(traits) = self.agents.traits(&device.def) else { return };
        if device.is_required(&traits, "on") {
            self.log(Level::Info, format!("Fencing device '{id}' requires unfencing"));
        }
        if !traits.on_target.is_empty() {
            let actions = traits.on_target.join(" ");
            let text = format!(
                "Fencing device '{id}' requires actions ({actions}) to be executed on target"
            );
            self.log(Level::Info, text);
        }
    }
}

fn described(event: &ChildEvent) -> Result<(Traits, Option<&'static str>), String> {
    let ChildEvent::Exited { code: 0, said } = event else {
        return Err(match event {
            ChildEvent::Exited { code, .. } => format!("the agent exited with status {code}"),
            ChildEvent::Signalled { signal, .. } => {
                format!("the agent was killed by signal {signal}")
            }
            ChildEvent::TimedOut { .. } => "the agent timed out".into(),
            ChildEvent::SpawnFailed { found: false, .. } => {
                "the agent is not installed on this node".into()
            }
            ChildEvent::SpawnFailed { errno, .. } => {
                format!("the agent could not be executed: {}", ReturnCode(*errno).text())
            }
            ChildEvent::NoSecret { why } => why.clone(),
        });
    };
    Traits::parse(&said.stdout).map_err(|why| why.to_string())
}
