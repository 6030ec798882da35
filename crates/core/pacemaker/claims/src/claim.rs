//! What is recorded about one resource.

use std::collections::{BTreeMap, BTreeSet};

use pcmk_types::Task;
use pcmk_types::secret::CIB_SECRET;

pub use pcmk_proto::executor::RegisteredAgent as Agent;

/// An agent's parameters, without the meta-attributes of an action.
pub type Parameters = BTreeMap<String, String>;

/// The highest role that a resource may have on the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Started, or unpromoted.
    Started,
    Promoted,
}

/// How the resource's last action ended, which decides whether a probe is evidence that the
/// resource has stopped.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum State {
    /// The last action succeeded, so the agent's monitor can be trusted.
    Settled,
    /// The agent has rejected the parameters of a start, before it changed anything.
    Rejected,
    /// An action has begun and has not succeeded. It may have left something that a monitor does
    /// not see, such as a mounted file system.
    Unfinished {
        /// The action's name.
        action: Task,
        /// The action's timeout while it is running, and 0 once it has ended.
        timeout_ms: u32,
        /// Whether the action has `on-fail=ignore`.
        is_ignored: bool,
    },
    /// An administrator has cleaned up or refreshed the resource, and so vouches for its probe.
    Refreshed,
}

impl State {
    /// [CLAIM-20] Whether a start, stop, promotion or demotion has ended with a failure that calls
    /// for a recovery, whatever a probe finds.
    pub fn has_failed(&self) -> bool {
        matches!(self, Self::Unfinished { action, timeout_ms: 0, is_ignored: false }
            if !action.is_migration() && *action != Task::Monitor)
    }
}

/// A live migration that has left this node, and that no stop has followed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Migration {
    /// The name of this node.
    pub source: String,
    /// The name of the node on which the resource may be running.
    pub target: String,
    /// When `migrate_to` began, in seconds since 1970.
    pub began_s: i64,
}

/// A resource that may be running on the node.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Claim {
    /// The agent that started or found the resource.
    pub agent: Agent,
    /// The parameters with which the resource was started, found or last reloaded.
    pub parameters: Parameters,
    /// The highest role that the resource may have.
    pub role: Role,
    /// How the last action ended.
    pub state: State,
    /// [CLAIM-11] The timeout of a reload or notification while it is running, and otherwise 0.
    /// These actions leave the state as it is.
    pub busy_ms: u32,
    /// Set from `migrate_to` until the next stop or start.
    pub migration: Option<Migration>,
    /// The clone actions that were announced to the instance, and whose post-notifications it has
    /// not received. Each has the names of its nodes, separated by spaces. `stopped` has the peers
    /// that may have stopped without an announcement, and `stonith` those whose node was fenced.
    pub awaited_notifications: BTreeMap<Task, String>,
    /// The nodes on which notifications have shown the clone as active, and have announced no stop.
    pub peers: BTreeSet<String>,
}

impl Claim {
    /// A settled claim on a started service.
    pub fn new(agent: Agent, parameters: Parameters) -> Self {
        Self {
            agent,
            parameters,
            role: Role::Started,
            state: State::Settled,
            busy_ms: 0,
            migration: None,
            awaited_notifications: BTreeMap::new(),
            peers: BTreeSet::new(),
        }
    }

    /// Adds nodes to those for which the instance awaits the post-notification of a task.
    pub(crate) fn await_notification<'a>(
        &mut self,
        task: &Task,
        nodes: impl IntoIterator<Item = &'a str>,
    ) {
        let earlier = self.awaited_notifications.get(task).cloned().unwrap_or_default();
        let mut all: BTreeSet<&str> = earlier.split_whitespace().collect();
        nodes.into_iter().for_each(|node| _ = all.insert(node));
        if !all.is_empty() {
            self.awaited_notifications.insert(task.clone(), Vec::from_iter(all).join(" "));
        }
    }

    /// [CLAIM-10] Ends the wait for the post-notification of a task on these nodes.
    pub(crate) fn receive_notification<'a>(
        &mut self,
        task: &Task,
        nodes: impl IntoIterator<Item = &'a str>,
    ) {
        let awaited = self.awaited_notifications.remove(task).unwrap_or_default();
        // A later post-demote could follow a promotion, and make the agent end its replication.
        if *task != Task::Demote {
            let named: BTreeSet<&str> = nodes.into_iter().collect();
            self.await_notification(
                task,
                awaited.split_whitespace().filter(|it| !named.contains(it)),
            );
        }
    }
}

/// Whether a parameter is a CIB secret, whose value the executor reads from a file.
pub fn is_secret(parameters: &Parameters, name: &str) -> bool {
    parameters.get(name).is_some_and(|value| value == CIB_SECRET)
}

/// Whether two sets of parameters name the same service. `crm_feature_set` and `OCF_CHECK_LEVEL`
/// are ignored, because the scheduler adds them. So is a CIB secret, whose value is unknown here.
pub fn same_parameters(one: &Parameters, other: &Parameters) -> bool {
    let counts = |(name, _): &(&String, &String)| {
        !["crm_feature_set", "OCF_CHECK_LEVEL"].contains(&&***name)
            && !is_secret(one, name)
            && !is_secret(other, name)
    };
    one.iter().filter(counts).eq(other.iter().filter(counts))
}
