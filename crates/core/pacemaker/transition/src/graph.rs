//! The data model of a transition graph.

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::interval::interval_ms;
use pcmk_types::number::integer;

/// A shared string. The same names occur in many actions.
pub type SharedStr = Arc<str>;

/// A transition: the actions that bring the cluster to the scheduled state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Graph {
    pub settings: GraphSettings,
    /// Ordered by ID.
    pub synapses: Vec<Synapse>,
}

/// The attributes of the `transition_graph` element. Options are kept as they are written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GraphSettings {
    /// The transition's number.
    pub id: u32,
    /// Option `cluster-delay`.
    pub cluster_delay: SharedStr,
    /// Option `stonith-timeout`.
    pub stonith_timeout: Option<SharedStr>,
    /// Whether that option is written as `fencing-timeout`.
    pub has_fencing_names: bool,
    /// The fail count after a failed stop.
    pub failed_stop_offset: Option<SharedStr>,
    /// The fail count after a failed start.
    pub failed_start_offset: Option<SharedStr>,
    /// Option `batch-limit`.
    pub batch_limit: Option<SharedStr>,
    /// Option `migration-limit`, or `None` if migrations are not limited.
    pub migration_limit: Option<SharedStr>,
    /// When the scheduler must run again at the latest, in seconds since the epoch.
    pub recheck_by: Option<i64>,
    /// [CTRL-86] When a date rule changes its result, which makes the graph obsolete.
    pub valid_until: Option<i64>,
}

impl GraphSettings {
    /// The allowance for network delay, which is added to each action's timeout.
    pub fn network_delay_ms(&self) -> u32 {
        interval_ms(&self.cluster_delay).unwrap_or(0)
    }

    /// The fencing timeout, which defaults to `cluster-delay`.
    pub fn fencing_timeout_ms(&self) -> u32 {
        self.stonith_timeout
            .as_ref()
            .map_or_else(|| self.network_delay_ms(), |timeout| interval_ms(timeout).unwrap_or(0))
    }

    /// The maximum number of synapses in flight. 0 leaves the limit to the controller's throttling,
    /// and -1 means no limit.
    pub fn batch_limit(&self) -> i32 {
        self.batch_limit.as_deref().and_then(parse_i32).map_or(0, |limit| limit.max(-1))
    }

    /// The maximum number of concurrent migrations on a node. A value below 1 means no limit.
    pub fn migration_limit(&self) -> i32 {
        self.migration_limit.as_deref().and_then(parse_i32).unwrap_or(-1)
    }
}

/// A node of the graph: actions, and the inputs that they wait for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Synapse {
    pub id: u32,
    /// After an abort with a higher priority, the synapse does not fire. This is never negative.
    pub priority: i32,
    /// Usually a single action.
    pub actions: Vec<Action>,
    /// The synapse fires when all of these are confirmed.
    pub inputs: Vec<SynapseInput>,
}

/// An action that a synapse waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SynapseInput {
    /// The ID of an action in this graph.
    Action(u32),
    /// An action that is not in this graph, or whose attributes there differ from these.
    Inline(Box<ActionHeader>),
}

/// The kind of an action, which determines the daemon that executes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ActionKind {
    /// `rsc_op`: a resource operation, run by a node's executor.
    Resource,
    /// `pseudo_event`: exists only for ordering, and completes immediately.
    Pseudo,
    /// `crm_event`: run by a controller or by the fencer.
    Cluster,
}

/// The attributes that identify an action. The inputs that refer to the action repeat them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActionHeader {
    pub kind: ActionKind,
    /// `cib` for an action that only changes the CIB.
    pub mode: Option<SharedStr>,
    /// The action's ID, counted from 1.
    pub id: u32,
    /// The task, such as `start`, `monitor` or `stonith`.
    pub operation: Task,
    /// The operation key, such as `web_monitor_10000`.
    pub key: SharedStr,
    /// The operation key with the instance number, for an anonymous clone instance.
    pub internal_key: Option<SharedStr>,
    /// The node that the action applies to.
    pub node: Option<TargetNode>,
    /// For an action on a remote node, the cluster node that hosts the connection.
    pub router: Option<SharedStr>,
}

/// The node that an action applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TargetNode {
    pub name: SharedStr,
    /// The node's ID in the CIB.
    pub uuid: SharedStr,
}

/// An action with everything that is needed to execute it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Action {
    pub header: ActionHeader,
    /// When the resource's shutdown lock began, in seconds since the epoch.
    pub shutdown_lock: Option<i64>,
    pub resource: Option<ActionResource>,
    /// Parameters and meta-attributes (`CRM_meta_...`), by name.
    pub attributes: Vec<(SharedStr, SharedStr)>,
    /// Parameters whose names begin with a digit, and so cannot be XML attributes.
    pub parameters: Vec<(SharedStr, SharedStr)>,
    /// The IDs of the nodes that are expected to be down after the action.
    pub downed: Vec<SharedStr>,
    /// The IDs of remote nodes whose maintenance mode changes, each with the new value.
    pub maintenance: Option<Vec<(SharedStr, bool)>>,
}

/// The resource of an action, and its agent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ActionResource {
    /// The XML element's name, usually `primitive`.
    pub element: SharedStr,
    /// The ID under which the executor and the history know the resource.
    pub id: SharedStr,
    /// The other form of a clone instance's ID, with or without the instance number.
    pub long_id: Option<SharedStr>,
    pub class: Option<SharedStr>,
    pub provider: Option<SharedStr>,
    /// The agent's type, such as `IPaddr2`.
    pub agent: Option<SharedStr>,
}

impl Action {
    pub fn attribute(&self, name: &str) -> Option<&str> {
        let all = self.attributes.iter().chain(&self.parameters);
        all.rev().find(|(key, _)| **key == *name).map(|(_, value)| &**value)
    }

    /// A meta-attribute by its name in the configuration, such as `start-delay`.
    pub fn meta(&self, name: &str) -> Option<&str> {
        let wanted = || name.bytes().map(|byte| if byte == b'-' { b'_' } else { byte });
        let is_wanted = |key: &str| {
            let rest = key.strip_prefix("CRM_meta_");
            rest.is_some_and(|rest| rest.len() == name.len() && rest.bytes().eq(wanted()))
        };
        let all = self.attributes.iter().chain(&self.parameters);
        all.rev().find(|(key, _)| is_wanted(key)).map(|(_, value)| &**value)
    }

    pub fn is_probe(&self) -> bool {
        self.header.operation == Task::Monitor && self.interval_ms() == 0
    }

    /// Whether the action concerns the connection to a remote node.
    pub fn is_connection(&self) -> bool {
        self.resource.as_ref().is_some_and(|resource| {
            resource.agent.as_deref() == Some("remote")
                && resource.provider.as_deref() == Some("pacemaker")
        })
    }

    /// The action's timeout plus its `start-delay`.
    pub fn timeout_ms(&self) -> u64 {
        let amount = |name| self.meta(name).and_then(parse_i32).unwrap_or(0).max(0);
        let amount = |name| u64::from(amount(name).unsigned_abs());
        amount("timeout") + amount("start-delay")
    }

    /// The interval, or 0 if the action does not recur.
    pub fn interval_ms(&self) -> u32 {
        let text = self.meta("interval").unwrap_or_default();
        integer(text).and_then(|interval| u32::try_from(interval).ok()).unwrap_or(0)
    }

    /// The deprecated meta-attribute `can_fail`: whether a failure is treated as a success.
    pub fn can_fail(&self) -> bool {
        is_true(self.meta("can_fail"))
    }
}

/// Parses the integer at the start of `text`, saturating at the bounds of `i32`.
pub(crate) fn parse_i32(text: &str) -> Option<i32> {
    let value = integer(text)?;
    Some(i32::try_from(value).unwrap_or(if value < 0 { i32::MIN } else { i32::MAX }))
}
