//! What agents say of themselves. The controller asks them itself, as its own
//! user: the executor hands nothing on.

use std::collections::BTreeMap;

use agents::standard::{Agent as Program, Standard};
use agents::{AgentName, Metadata, Standard as Form, linux_ha};
use pcmk_types::Task;
use sansio::Now;
use sansio::edge::{Care, Child, ChildEvent, Level, Spawn};

use crate::local_resources::invoke::Wanted;
use crate::local_resources::op::{Agent, Op};
use crate::local_resources::output::{Describe, Output};
use crate::local_resources::resources::LocalResources;

/// How long an agent may take to describe itself.
const TIMEOUT_MS: u64 = 30_000;
/// What is longer is no description.
const SAID_MOST: u32 = 4 << 20;
/// Where fence agents are.
const FENCE_AGENTS: &str = "/usr/sbin";

/// Agents that have been asked.
#[derive(Clone, Debug, Default)]
pub(crate) struct Questions {
    last: u64,
    open: BTreeMap<u64, AgentName>,
}

impl Questions {
    fn about(&self, agent: &AgentName) -> Option<u64> {
        self.open.iter().find(|(_, asked)| *asked == agent).map(|(id, _)| *id)
    }
}

impl Agent {
    /// By what its description is kept.
    pub(crate) fn key(&self) -> AgentName {
        AgentName {
            standard: self.class.clone(),
            provider: self.provider.clone().unwrap_or_default(),
            name: self.name.clone(),
        }
    }
}

impl LocalResources {
    /// Whether an agent is to be asked: at each start, as it may have been replaced,
    /// and where nothing is known of it.
    pub(crate) fn wants_answer(&self, agent: &Agent, task: &Task) -> bool {
        let is_news = *task == Task::Start || self.metadata.find(&agent.key()).is_none();
        agent.is_described_for(task) && is_news
    }

    /// Whether what is held at `at` cannot begin without an agent's answer: a
    /// reload has one name or the other.
    pub(crate) fn needs_answer(&mut self, at: usize) -> bool {
        let held = &self.held[at];
        let Some(agent) = self.agent(&held.rsc).cloned() else { return false };
        let task = held.task();
        if held.wanted != Wanted::Execute || !task.is_reload() || !self.wants_answer(&agent, &task)
        {
            return false;
        }
        let question = self.ask_agent(&agent);
        self.held[at].question = question;
        question.is_some()
    }

    /// Asks an agent, unless it has been already; none: there is nobody to ask.
    pub(crate) fn ask_agent(&mut self, agent: &Agent) -> Option<u64> {
        let key = agent.key();
        if let Some(open) = self.questions.about(&key) {
            return Some(open);
        }
        let programs = self.programs(agent);
        if programs.is_empty() {
            return None;
        }
        self.questions.last += 1;
        let id = self.questions.last;
        self.questions.open.insert(id, key);
        self.out.push_back(Output::Describe(Describe { id, programs }));
        Some(id)
    }

    fn programs(&self, agent: &Agent) -> Vec<Spawn> {
        let standard = Standard::from_name(&agent.class);
        let is_plain = |name: &str| !name.is_empty() && !name.contains('/') && name != "..";
        let provider = agent.provider.as_deref().unwrap_or_default();
        let (names, arguments, said, env) = match standard {
            Some(Standard::Ocf) if is_plain(&agent.name) && is_plain(provider) => {
                let program = Program { standard: Standard::Ocf, provider, name: &agent.name };
                let (env, _) = program.environment(&self.places, &agent.name, &[]);
                (program.programs(&self.places), vec![Task::MetaData.to_string()], "", env)
            }
            Some(Standard::Stonith) if linux_ha::is_plugin(&agent.name) => {
                // cluster-glue passes the name of an external plugin to a shell.
                let is_safe = |c: char| c.is_ascii_alphanumeric() || "_./+-".contains(c);
                if !agent.name.chars().all(is_safe) || agent.name.contains("..") {
                    return Vec::new();
                }
                let arguments = vec!["-t".to_owned(), agent.name.clone(), "-m".to_owned()];
                let env = self.places.environment.clone();
                (vec![format!("{FENCE_AGENTS}/stonith")], arguments, "", env)
            }
            Some(Standard::Stonith) if is_plain(&agent.name) => {
                let program = format!("{FENCE_AGENTS}/{}", agent.name);
                let env = self.places.environment.clone();
                (vec![program], Vec::new(), "action=metadata\n", env)
            }
            _ => return Vec::new(),
        };
        let spawn = |program| Spawn {
            child: Child(0),
            program,
            args: arguments.clone(),
            env: env.clone(),
            stdin: said.as_bytes().to_vec(),
            timeout_ms: TIMEOUT_MS,
            stdout_max: SAID_MOST,
            care: Care::default(),
        };
        names.into_iter().map(spawn).collect()
    }

    /// How the process of [`Output::Describe`] ended.
    pub fn described(&mut self, now: Now, id: u64, event: &ChildEvent) {
        let Some(agent) = self.questions.open.remove(&id) else { return };
        let form = if agent.standard == "ocf" { Form::Ocf } else { Form::Other };
        let label = [&agent.standard, &agent.provider, &agent.name].map(String::as_str);
        let label = label.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(":");
        match read(form, event) {
            Ok(read) => {
                for complaint in read.complaints {
                    self.log(Level::Debug, format!("{label}: {complaint}"));
                }
                self.metadata.keep(agent, read.metadata);
            }
            Err(why) => {
                let text = format!("Unable to update metadata for {label}: {why}");
                self.log(Level::Warning, text);
            }
        }
        let waiting: Vec<String> = self
            .held
            .iter_mut()
            .filter(|held| held.question == Some(id))
            .map(|held| {
                held.question = None;
                held.rsc.clone()
            })
            .collect();
        let open = self.questions.clone();
        self.finish_late(now, |(_, agent, _)| {
            agent.as_ref().is_none_or(|agent| open.about(&agent.key()).is_none())
        });
        for rsc in waiting {
            self.answered(now, &rsc);
        }
    }

    /// Goes on with what waited; an agent that gave no answer is not asked again for it.
    fn answered(&mut self, now: Now, rsc: &str) {
        let Some(at) = self.held.iter().position(|held| held.rsc == rsc) else { return };
        if let Some(held) = self.held.remove(at) {
            self.perform(now, held);
        }
        self.proceed(now, rsc);
    }

    /// Whether the entry of an ended action has to wait for the agent's answer.
    pub(crate) fn is_being_described(&self, op: &Op, agent: Option<&Agent>) -> bool {
        let Some(agent) = agent else { return false };
        agent.is_described_for(&op.action) && self.questions.about(&agent.key()).is_some()
    }
}

fn read(form: Form, event: &ChildEvent) -> Result<agents::Read, String> {
    match event {
        ChildEvent::Exited { code: 0, said } => {
            let text = String::from_utf8_lossy(&said.stdout);
            Metadata::read(form, &text).map_err(|why| why.to_string())
        }
        ChildEvent::Exited { code, .. } => Err(format!("the agent exited with status {code}")),
        ChildEvent::Signalled { signal, .. } => {
            Err(format!("the agent was killed by signal {signal}"))
        }
        ChildEvent::TimedOut { .. } => Err(format!("the agent timed out after {TIMEOUT_MS}ms")),
        ChildEvent::SpawnFailed { found: false, .. } => {
            Err("the agent is not installed".to_owned())
        }
        ChildEvent::SpawnFailed { errno, .. } => {
            Err(format!("the agent could not be executed (errno {errno})"))
        }
        ChildEvent::NoSecret { why } => Err(why.clone()),
    }
}
