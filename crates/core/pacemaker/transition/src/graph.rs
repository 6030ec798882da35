//! The graph as data.

use std::sync::Arc;

use pcmk_types::Task;
use pcmk_types::boolean::is_true;
use pcmk_types::interval::interval_ms;
use pcmk_types::number::integer;

/// Texts are shared: the same names stand in many places.
pub type Text = Arc<str>;

/// A transition: what must be done to bring the cluster to what it should be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Graph {
    /// What holds for the whole of it.
    pub settings: Settings,
    /// In the order of their numbers.
    pub synapses: Vec<Synapse>,
}

/// What stands on top of a graph; options as the configuration writes them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// Number of the transition.
    pub id: u32,
    /// Option `cluster-delay`.
    pub cluster_delay: Text,
    /// Option `stonith-timeout`.
    pub stonith_timeout: Option<Text>,
    /// Whether that option is written as `fencing-timeout`.
    pub has_fencing_names: bool,
    /// The fail count after a failed stop.
    pub failed_stop_offset: Option<Text>,
    /// The fail count after a failed start.
    pub failed_start_offset: Option<Text>,
    /// Option `batch-limit`.
    pub batch_limit: Option<Text>,
    /// Option `migration-limit`, where it limits.
    pub migration_limit: Option<Text>,
    /// When the scheduler must run again at the latest, in seconds since 1970.
    pub recheck_by: Option<i64>,
}

impl Settings {
    /// How long a message may take: added to the timeout of each action.
    pub fn network_delay_ms(&self) -> u32 {
        interval_ms(&self.cluster_delay).unwrap_or(0)
    }

    /// How long fencing may take.
    pub fn fencing_timeout_ms(&self) -> u32 {
        self.stonith_timeout
            .as_ref()
            .map_or_else(|| self.network_delay_ms(), |timeout| interval_ms(timeout).unwrap_or(0))
    }

    /// How many synapses may be under way at once: 0 is for the executor to
    /// say, -1 is no limit.
    pub fn batch_limit(&self) -> i32 {
        self.batch_limit.as_deref().and_then(number).map_or(0, |limit| limit.max(-1))
    }

    /// How many migrations a node may take part in at once; no limit below 1.
    pub fn migration_limit(&self) -> i32 {
        self.migration_limit.as_deref().and_then(number).unwrap_or(-1)
    }
}

/// Actions with what they wait for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Synapse {
    /// Its number.
    pub id: u32,
    /// What is below the priority of an abort is not begun any more. Not below 0.
    pub priority: i32,
    /// Usually one.
    pub actions: Vec<Action>,
    /// All must be confirmed.
    pub inputs: Vec<Input>,
}

/// What a synapse waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// An action of this graph by its number.
    Action(u32),
    /// An action that is not in this graph, or is written otherwise there.
    Other(Box<Header>),
}

/// Who carries an action out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The executor of a node, for a resource.
    Resource,
    /// Nobody: a point in time.
    Pseudo,
    /// The controller or the fencer.
    Cluster,
}

/// What names an action, also where others wait for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header {
    /// Who carries it out.
    pub kind: Kind,
    /// `cib` for what only changes the CIB.
    pub mode: Option<Text>,
    /// Its number, from 1.
    pub id: u32,
    /// What is done: `start`, `monitor`, `stonith`, ...
    pub operation: Task,
    /// Resource, operation and interval.
    pub key: Text,
    /// The key with the name of a clone's instance.
    pub internal_key: Option<Text>,
    /// Where.
    pub node: Option<Place>,
    /// The cluster node that a remote node is reached through.
    pub router: Option<Text>,
}

/// A node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// Its name.
    pub name: Text,
    /// Its id in the CIB.
    pub uuid: Text,
}

/// An action with all that carrying it out needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Action {
    /// What names it.
    pub header: Header,
    /// Since when the resource is kept for a node that shuts down, in seconds
    /// since 1970.
    pub shutdown_lock: Option<i64>,
    /// The resource that something is done to.
    pub resource: Option<Resource>,
    /// Parameters and meta-attributes (`CRM_meta_...`), by name.
    pub attributes: Vec<(Text, Text)>,
    /// Parameters whose names begin with a digit.
    pub parameters: Vec<(Text, Text)>,
    /// Ids of nodes that are down afterwards.
    pub downed: Vec<Text>,
    /// Ids of remote nodes, and whether they are in maintenance.
    pub maintenance: Option<Vec<(Text, bool)>>,
}

/// A resource as an action names it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resource {
    /// Name of its element: `primitive`.
    pub element: Text,
    /// The name to use.
    pub id: Text,
    /// The name of the instance.
    pub long_id: Option<Text>,
    /// Standard of the agent.
    pub class: Option<Text>,
    /// Provider of the agent.
    pub provider: Option<Text>,
    /// Type of the agent.
    pub agent: Option<Text>,
}

impl Action {
    /// A parameter.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        let all = self.attributes.iter().chain(&self.parameters);
        all.rev().find(|(known, _)| **known == *name).map(|(_, value)| &**value)
    }

    /// A meta-attribute by its name in the configuration.
    pub fn meta(&self, name: &str) -> Option<&str> {
        let wanted = || name.bytes().map(|byte| if byte == b'-' { b'_' } else { byte });
        let is_wanted = |known: &str| {
            let rest = known.strip_prefix("CRM_meta_");
            rest.is_some_and(|rest| rest.len() == name.len() && rest.bytes().eq(wanted()))
        };
        let all = self.attributes.iter().chain(&self.parameters);
        all.rev().find(|(known, _)| is_wanted(known)).map(|(_, value)| &**value)
    }

    /// Whether this is a probe.
    pub fn is_probe(&self) -> bool {
        self.header.operation == Task::Monitor && self.interval_ms() == 0
    }

    /// How long it may take, its delay included.
    pub fn timeout_ms(&self) -> u64 {
        let amount = |name| self.meta(name).and_then(number).unwrap_or(0).max(0);
        let amount = |name| u64::from(amount(name).unsigned_abs());
        amount("timeout") + amount("start-delay")
    }

    /// Its interval; 0 where it is done once.
    pub fn interval_ms(&self) -> u32 {
        let text = self.meta("interval").unwrap_or_default();
        integer(text).and_then(|interval| u32::try_from(interval).ok()).unwrap_or(0)
    }

    /// Whether what waits for it goes on when it fails. An old setting.
    pub fn can_fail(&self) -> bool {
        is_true(self.meta("can_fail"))
    }
}

/// A number at the beginning of a text, between the bounds of 32 bits.
pub(crate) fn number(text: &str) -> Option<i32> {
    let number = integer(text)?;
    Some(i32::try_from(number).unwrap_or(if number < 0 { i32::MIN } else { i32::MAX }))
}
