//! [LRM-5] Queries agents' metadata. The controller runs the agents itself, as its own user,
//! instead of going through the executor.

use agents::standard::{Agent as AgentProgram, Standard};
use agents::{AgentName, Metadata, Standard as MetadataStandard, linux_ha};
use pcmk_types::Task;
use sansio::Now;
use sansio::edge::{Child, ChildEvent, Level, Spawn, SpawnOptions};

use crate::local_resources::op::{Agent, Op};
use crate::local_resources::output::{MetadataQuery, Output};
use crate::local_resources::request::RequestKind;
use crate::local_resources::resources::LocalResources;

/// The timeout of a metadata query.
const TIMEOUT_MS: u64 = 30_000;
/// The limit on the size of an agent's metadata.
const MAX_METADATA_BYTES: u32 = 4 << 20;
const FENCE_AGENT_DIR: &str = "/usr/sbin";

impl Agent {
    /// The agent's key in the metadata cache.
    pub(crate) fn key(&self) -> AgentName {
        AgentName {
            standard: self.class.clone(),
            provider: self.provider.clone().unwrap_or_default(),
            name: self.name.clone(),
        }
    }
}

impl LocalResources {
    /// Whether an action calls for a metadata query: if nothing is cached, and at each start,
    /// because the agent may have been replaced.
    pub(crate) fn should_query_metadata(&self, agent: &Agent, task: &Task) -> bool {
        let is_stale = *task == Task::Start || self.metadata.get(&agent.key()).is_none();
        agent.needs_metadata_for(task) && is_stale
    }

    /// Makes the queued request at index `at` wait for metadata if it cannot start without it, and
    /// returns whether it does. Only a reload waits, because its name depends on the agent's
    /// version.
    pub(crate) fn wait_for_metadata(&mut self, at: usize) -> bool {
        let queued = &self.queue[at];
        let Some(agent) = self.registered_agent(&queued.rsc).cloned() else { return false };
        let task = queued.task();
        if queued.kind != RequestKind::Execute
            || !task.is_reload()
            || !self.should_query_metadata(&agent, &task)
        {
            return false;
        }
        let metadata_query = self.query_metadata(&agent);
        self.queue[at].metadata_query = metadata_query;
        metadata_query.is_some()
    }

    /// Starts a query, unless one is running for the agent, and returns its ID. Returns `None` if
    /// the agent's class has no metadata or its name is unsafe to run.
    pub(crate) fn query_metadata(&mut self, agent: &Agent) -> Option<u64> {
        let key = agent.key();
        if let Some(id) = self.metadata_queries.running_for(&key) {
            return Some(id);
        }
        let programs = self.programs(agent);
        if programs.is_empty() {
            return None;
        }
        let id = self.metadata_queries.begin(key);
        self.out.push_back(Output::QueryMetadata(MetadataQuery { id, programs }));
        Some(id)
    }

    /// The commands that print the agent's metadata, one for each candidate path.
    fn programs(&self, agent: &Agent) -> Vec<Spawn> {
        let standard = Standard::from_name(&agent.class);
        let is_plain = |name: &str| !name.is_empty() && !name.contains('/') && name != "..";
        let provider = agent.provider.as_deref().unwrap_or_default();
        let (names, arguments, stdin, env) = match standard {
            Some(Standard::Ocf) if is_plain(&agent.name) && is_plain(provider) => {
                let program = AgentProgram { standard: Standard::Ocf, provider, name: &agent.name };
                let (env, _) = program.environment(&self.agent_settings, &agent.name, &[]);
                (
                    program.candidate_paths(&self.agent_settings),
                    vec![Task::MetaData.to_string()],
                    "",
                    env,
                )
            }
            Some(Standard::Stonith) if linux_ha::is_plugin(&agent.name) => {
                // cluster-glue passes the name of an external plugin to a shell.
                let is_safe = |c: char| c.is_ascii_alphanumeric() || "_./+-".contains(c);
                if !agent.name.chars().all(is_safe) || agent.name.contains("..") {
                    return Vec::new();
                }
                let arguments = vec!["-t".to_owned(), agent.name.clone(), "-m".to_owned()];
                let env = self.agent_settings.environment.clone();
                (vec![format!("{FENCE_AGENT_DIR}/stonith")], arguments, "", env)
            }
            Some(Standard::Stonith) if is_plain(&agent.name) => {
                let program = format!("{FENCE_AGENT_DIR}/{}", agent.name);
                let env = self.agent_settings.environment.clone();
                (vec![program], Vec::new(), "action=metadata\n", env)
            }
            _ => return Vec::new(),
        };
        let spawn = |program| Spawn {
            child: Child(0),
            program,
            args: arguments.clone(),
            env: env.clone(),
            stdin: stdin.as_bytes().to_vec(),
            timeout_ms: TIMEOUT_MS,
            stdout_max: MAX_METADATA_BYTES,
            options: SpawnOptions::default(),
        };
        names.into_iter().map(spawn).collect()
    }

    /// Handles the exit of the process that [`Output::QueryMetadata`] has started.
    pub(crate) fn on_metadata(&mut self, now: Now, id: u64, event: &ChildEvent) {
        let Some(agent) = self.metadata_queries.complete(id) else { return };
        let standard =
            if agent.standard == "ocf" { MetadataStandard::Ocf } else { MetadataStandard::Other };
        let label = [&agent.standard, &agent.provider, &agent.name].map(String::as_str);
        let label = label.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(":");
        match parse_output(standard, event) {
            Ok(parsed) => {
                for warning in parsed.warnings {
                    self.log(Level::Debug, format!("{label}: {warning}"));
                }
                self.metadata.insert(agent, parsed.metadata);
            }
            Err(error) => {
                let text = format!("Unable to update metadata for {label}: {error}");
                self.log(Level::Warning, text);
            }
        }
        let waiting: Vec<String> = self
            .queue
            .iter_mut()
            .filter(|queued| queued.metadata_query == Some(id))
            .map(|queued| {
                queued.metadata_query = None;
                queued.rsc.clone()
            })
            .collect();
        let queries = self.metadata_queries.clone();
        self.flush_deferred(now, |result| {
            result.agent.as_ref().is_none_or(|agent| queries.running_for(&agent.key()).is_none())
        });
        for rsc in waiting {
            self.resume_after_metadata(now, &rsc);
        }
    }

    /// Resumes a resource's queue. The request that waited bypasses the check for metadata, so that
    /// a failed query is not repeated for it.
    fn resume_after_metadata(&mut self, now: Now, rsc: &str) {
        let Some(at) = self.queue.iter().position(|queued| queued.rsc == rsc) else { return };
        if let Some(queued) = self.queue.remove(at) {
            self.dispatch(now, queued);
        }
        self.process_queue(now, rsc);
    }

    /// Whether an action's result must wait for a running query before it can be recorded.
    pub(crate) fn awaits_metadata(&self, op: &Op, agent: Option<&Agent>) -> bool {
        let Some(agent) = agent else { return false };
        agent.needs_metadata_for(&op.action)
            && self.metadata_queries.running_for(&agent.key()).is_some()
    }
}

/// Why a metadata query has failed.
#[derive(Debug, thiserror::Error)]
enum QueryError {
    #[error(transparent)]
    Invalid(#[from] agents::MetadataError),
    #[error("the agent exited with status {0}")]
    Exited(i32),
    #[error("the agent was killed by signal {0}")]
    Signalled(i32),
    #[error("the agent timed out after {timeout_ms}ms")]
    TimedOut { timeout_ms: u64 },
    #[error("the agent is not installed")]
    NotInstalled,
    #[error("the agent could not be executed (errno {0})")]
    SpawnFailed(i32),
    /// The driver could not load a secret, for this reason.
    #[error("{0}")]
    NoSecret(String),
}

fn parse_output(
    standard: MetadataStandard,
    event: &ChildEvent,
) -> Result<agents::ParsedMetadata, QueryError> {
    match event {
        ChildEvent::Exited { code: 0, output } => {
            let text = String::from_utf8_lossy(&output.stdout);
            Ok(Metadata::parse(standard, &text)?)
        }
        ChildEvent::Exited { code, .. } => Err(QueryError::Exited(*code)),
        ChildEvent::Signalled { signal, .. } => Err(QueryError::Signalled(*signal)),
        ChildEvent::TimedOut { .. } => Err(QueryError::TimedOut { timeout_ms: TIMEOUT_MS }),
        ChildEvent::SpawnFailed { found: false, .. } => Err(QueryError::NotInstalled),
        ChildEvent::SpawnFailed { errno, .. } => Err(QueryError::SpawnFailed(*errno)),
        ChildEvent::NoSecret { why } => Err(QueryError::NoSecret(why.clone())),
    }
}
