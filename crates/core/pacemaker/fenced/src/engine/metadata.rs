//! Queries the metadata of fence agents and caches their capabilities (FENCE-12).
//!
//! An agent is queried when its first device is registered. Commands and searches for its devices
//! wait for the result, and a failed query is retried.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use agents::MetadataError;
use agents::fence::{AgentCapabilities, DeviceDefinition, DeviceSupport};
use pcmk_types::codes::ReturnCode;
use sansio::Now;
use sansio::edge::{ChildEvent, Level};

use super::device::is_watchdog_agent;
use super::spawn::ChildPurpose;
use super::{Engine, Timer};

/// The timeout of an agent's `metadata` action.
const QUERY_TIMEOUT_MS: u64 = 10_000;
/// The delay before the first retry of a failed query. It doubles with each further failure.
const RETRY_DELAY: Duration = Duration::from_secs(10);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(160);

/// Why an agent's metadata could not be retrieved.
#[derive(Debug, thiserror::Error)]
enum QueryError {
    #[error("the agent exited with status {0}")]
    ExitStatus(i32),
    #[error("the agent was killed by signal {0}")]
    Signal(i32),
    #[error("the agent timed out")]
    Timeout,
    #[error("the agent is not installed on this node")]
    NotInstalled,
    #[error("the agent could not be executed: {}", .0.text())]
    Spawn(ReturnCode),
    /// The driver could not read a secret, and has described why.
    #[error("{reason}")]
    Secret { reason: String },
    #[error(transparent)]
    Malformed(#[from] MetadataError),
}

/// The state of one agent's metadata. `retry_delay` applies if the latest query fails or has
/// failed.
#[derive(Clone, Debug)]
enum MetadataState {
    /// A metadata query is running; `is_retry` if an earlier one failed.
    Querying {
        retry_delay: Duration,
        is_retry: bool,
    },
    Loaded(Arc<AgentCapabilities>),
    /// The query failed. Until a retry succeeds, the agent has only [`assumed_capabilities`].
    Failed {
        retry_delay: Duration,
        timed_out: bool,
    },
}

/// The capabilities of fence agents, by agent name.
#[derive(Clone, Debug, Default)]
pub(super) struct CapabilityCache {
    states: BTreeMap<String, MetadataState>,
}

impl CapabilityCache {
    /// The capabilities of a device's agent; `None` until its first metadata query has completed.
    pub(super) fn capabilities(&self, device: &DeviceDefinition) -> Option<Arc<AgentCapabilities>> {
        if is_watchdog_agent(&device.agent) {
            return Some(Arc::new(AgentCapabilities::watchdog()));
        }
        match self.states.get(&device.agent)? {
            MetadataState::Loaded(capabilities) => Some(Arc::clone(capabilities)),
            MetadataState::Failed { .. } | MetadataState::Querying { is_retry: true, .. } => {
                Some(Arc::new(assumed_capabilities(device)))
            }
            MetadataState::Querying { is_retry: false, .. } => None,
        }
    }

    /// Like [`CapabilityCache::capabilities`], but also `None` during a retry, so that new commands
    /// and searches wait for its result.
    pub(super) fn settled_capabilities(
        &self,
        device: &DeviceDefinition,
    ) -> Option<Arc<AgentCapabilities>> {
        let is_querying =
            matches!(self.states.get(&device.agent), Some(MetadataState::Querying { .. }));
        self.capabilities(device).filter(|_| !is_querying)
    }
}

/// [FENCE-12] The capabilities that are assumed for an agent whose metadata is unavailable: `on` if
/// the device provides unfencing, and otherwise none.
///
/// A node that has just booted must be unfenced even if it is too busy to get the metadata in time.
/// Only the target may run that `on`, because agents such as fence_scsi act locally.
fn assumed_capabilities(device: &DeviceDefinition) -> AgentCapabilities {
    match device.provides_unfencing {
        true => AgentCapabilities {
            support: DeviceSupport::ON,
            on_target_actions: vec!["on".into()],
            ..AgentCapabilities::default()
        },
        false => AgentCapabilities::default(),
    }
}

impl Engine {
    /// Queries an agent's metadata, unless it is known or a query or retry is pending.
    pub(super) fn ensure_metadata(&mut self, agent: &str) {
        // A failed query is not repeated while the agent has no device, so it may be due now.
        if !is_watchdog_agent(agent)
            && !self.timers.is_armed(&Timer::MetadataRetry(agent.to_owned()))
        {
            self.query_metadata(agent);
        }
    }

    /// Repeats the failed metadata queries now, except those that timed out, which wait for their
    /// retry timer. Otherwise the fencer would turn a reboot into an off for an agent that was
    /// installed or repaired since its last query.
    pub(super) fn retry_failed_metadata(&mut self) {
        let used = self.devices.values().map(|device| &device.def.agent);
        let has_failed = |agent: &&String| {
            matches!(
                self.metadata.states.get(*agent),
                Some(MetadataState::Failed { timed_out: false, .. })
            )
        };
        for agent in used.filter(has_failed).cloned().collect::<Vec<_>>() {
            self.query_metadata(&agent);
        }
    }

    /// Runs an agent's `metadata` action, unless it has succeeded before or is running.
    pub(super) fn query_metadata(&mut self, agent: &str) {
        let (retry_delay, is_retry) = match self.metadata.states.get(agent) {
            Some(MetadataState::Failed { retry_delay, .. }) => {
                ((*retry_delay * 2).min(MAX_RETRY_DELAY), true)
            }
            Some(MetadataState::Loaded(_) | MetadataState::Querying { .. }) => return,
            None => (RETRY_DELAY, false),
        };
        self.metadata
            .states
            .insert(agent.to_owned(), MetadataState::Querying { retry_delay, is_retry });
        let input = b"action=metadata\n".to_vec();
        self.spawn(
            ChildPurpose::Metadata(agent.to_owned()),
            agent,
            input,
            Vec::new(),
            QUERY_TIMEOUT_MS,
        );
    }

    /// Stores the result of a metadata query, and resumes the searches and commands that waited for
    /// it.
    pub(super) fn on_metadata_result(&mut self, now: Now, agent: &str, event: &ChildEvent) {
        let Some(MetadataState::Querying { retry_delay, .. }) = self.metadata.states.get(agent)
        else {
            return;
        };
        let retry_delay = *retry_delay;
        let state = match parse_query_result(event) {
            Ok((capabilities, repair)) => {
                if let Some(repair) = repair {
                    let text = format!("Metadata of fencing agent {agent} was repaired: {repair}");
                    self.log(Level::Warning, text);
                }
                MetadataState::Loaded(Arc::new(capabilities))
            }
            Err(error) => {
                let text =
                    format!("Could not retrieve metadata for fencing agent {agent}: {error}");
                self.log(Level::Error, text);
                self.log_agent_output(agent, event, false);
                if self.devices.values().any(|device| device.def.agent == agent) {
                    self.timers.arm(Timer::MetadataRetry(agent.to_owned()), now.mono + retry_delay);
                }
                MetadataState::Failed {
                    retry_delay,
                    timed_out: matches!(event, ChildEvent::TimedOut { .. }),
                }
            }
        };
        self.metadata.states.insert(agent.to_owned(), state);
        let agent_devices = self.devices.iter().filter(|(_, device)| device.def.agent == agent);
        for id in agent_devices.map(|(id, _)| id.clone()).collect::<Vec<_>>() {
            self.log_device_requirements(&id);
            self.resume_searches(now, &id);
            self.start_ready_commands(now, &id);
        }
    }

    /// Logs whether a device requires unfencing, and which of its actions must run on the target.
    pub(super) fn log_device_requirements(&mut self, id: &str) {
        let Some(device) = self.devices.get(id) else { return };
        let Some(capabilities) = self.metadata.capabilities(&device.def) else { return };
        if device.is_required(&capabilities, "on") {
            self.log(Level::Info, format!("Fencing device '{id}' requires unfencing"));
        }
        if !capabilities.on_target_actions.is_empty() {
            let actions = capabilities.on_target_actions.join(" ");
            let text = format!(
                "Fencing device '{id}' requires actions ({actions}) to be executed on target"
            );
            self.log(Level::Info, text);
        }
    }
}

/// The agent's capabilities, and what had to be repaired in its metadata.
fn parse_query_result(
    event: &ChildEvent,
) -> Result<(AgentCapabilities, Option<&'static str>), QueryError> {
    match event {
        ChildEvent::Exited { code: 0, output } => Ok(AgentCapabilities::parse(&output.stdout)?),
        ChildEvent::Exited { code, .. } => Err(QueryError::ExitStatus(*code)),
        ChildEvent::Signalled { signal, .. } => Err(QueryError::Signal(*signal)),
        ChildEvent::TimedOut { .. } => Err(QueryError::Timeout),
        ChildEvent::SpawnFailed { found: false, .. } => Err(QueryError::NotInstalled),
        ChildEvent::SpawnFailed { errno, .. } => Err(QueryError::Spawn(ReturnCode(*errno))),
        ChildEvent::NoSecret { why } => Err(QueryError::Secret { reason: why.clone() }),
    }
}
