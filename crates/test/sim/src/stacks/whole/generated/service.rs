//! A running service, and a call of its agent.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use pcmk_types::ocf;
use sansio::edge::Spawn;
use sansio::observe::Node;

use super::config::{Role, Verb};
use super::replica::Replica;

/// An agent finds its service by its parameters, not by the resource's ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct InstanceId {
    pub node: Node,
    pub service: String,
    /// The instance number in a globally unique clone, or the number of a container's replica.
    pub number: Option<u32>,
}

#[derive(Clone, Debug)]
pub(super) struct Instance {
    pub rsc: String,
    /// The replica in whose container the service runs.
    pub replica: Option<Replica>,
    /// The role that the service has fully reached and has not begun to leave.
    pub role: Role,
    /// The highest role whose effects may be present, such as a mounted file system.
    pub held: Role,
    pub health: Health,
    /// The administrator has erased its history, and no probe has run since.
    pub is_refreshed: bool,
    /// The failure that a recurring monitor has last returned.
    pub reported: Option<i32>,
    pub pending: Option<Verb>,
    /// The service has migrated here, and `migrate_from` has not run yet.
    pub is_arriving: bool,
    pub started_at: u64,
    pub tuning: u32,
    /// When the monitor with each interval in milliseconds last ran.
    pub monitored_at: BTreeMap<u64, u64>,
    /// The actions for which the agent has received a pre-notification.
    pub announced: BTreeSet<Verb>,
    /// The completed actions for which the agent has not received a post-notification.
    pub owed: BTreeSet<Verb>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Health {
    Good,
    Degraded,
    /// A monitor returns this code. With "not running", the service may still hold something.
    Failed(i32),
}

#[derive(Clone, Debug)]
pub(super) struct Call {
    pub rsc: String,
    pub id: InstanceId,
    /// The replica in whose container the agent runs.
    pub replica: Option<Replica>,
    /// Whether `container-attribute-target` makes the agent set attributes of its host.
    pub targets_host: bool,
    pub verb: Verb,
    pub began_at: u64,
    pub interval_ms: u64,
    pub tuning: u32,
    /// The resource's name in the history, and in its promotion score.
    pub history_id: String,
    pub is_promotable: bool,
    pub migration_target: Option<String>,
    /// The action that a notification is about.
    pub notified: Option<Verb>,
    pub is_post: bool,
}

impl Instance {
    pub(super) fn starting(call: &Call, now: u64) -> Self {
        Self {
            rsc: call.rsc.clone(),
            replica: call.replica,
            role: Role::Stopped,
            held: Role::Started,
            health: Health::Good,
            reported: None,
            pending: None,
            is_arriving: false,
            is_refreshed: false,
            started_at: now,
            tuning: call.tuning,
            monitored_at: BTreeMap::new(),
            announced: BTreeSet::new(),
            owed: BTreeSet::new(),
        }
    }

    pub(super) fn serves(&self, role: Role) -> bool {
        self.role >= role && !matches!(self.health, Health::Failed(_))
    }

    pub(super) fn monitor_code(&self) -> i32 {
        match (self.health, self.held == Role::Promoted) {
            (Health::Good, false) => ocf::OK,
            (Health::Good, true) => ocf::PROMOTED,
            (Health::Degraded, false) => ocf::DEGRADED,
            (Health::Degraded, true) => ocf::DEGRADED_PROMOTED,
            (Health::Failed(ocf::UNKNOWN_ERROR), true) => ocf::FAILED_PROMOTED,
            (Health::Failed(code), _) => code,
        }
    }

    /// The service fails by itself, so that its monitor returns `code`.
    pub(super) fn crash(&mut self, code: i32) {
        self.health = match code {
            ocf::DEGRADED if self.health == Health::Good => Health::Degraded,
            ocf::DEGRADED | ocf::PROMOTED | ocf::FAILED_PROMOTED => {
                Health::Failed(ocf::UNKNOWN_ERROR)
            }
            _ => Health::Failed(code),
        };
        if means_inactive(code) {
            self.held = Role::Stopped;
        }
    }
}

/// Whether the cluster takes this probe result to mean that the service is not active.
pub(super) fn means_inactive(code: i32) -> bool {
    matches!(code, ocf::NOT_RUNNING | ocf::NOT_INSTALLED | ocf::INVALID_PARAM)
}

impl Call {
    /// Whether a clone with `notify=true` is notified of this action.
    pub(super) fn is_notified(&self) -> bool {
        match self.verb {
            Verb::Promote | Verb::Demote => self.is_promotable,
            verb => matches!(verb, Verb::Start | Verb::Stop),
        }
    }

    /// The node for which the agent sets attributes.
    pub(super) fn attribute_target(&self) -> Node {
        self.replica.filter(|_| !self.targets_host).map_or(self.id.node, Replica::node)
    }

    /// Returns `None` unless the process is an action of a resource agent. It runs on `node`, whose
    /// hardware is that of `machine`.
    pub(super) fn read(node: Node, machine: Node, spawn: &Spawn, began_at: u64) -> Option<Self> {
        let variable = |prefix: &str, name: &str| {
            let found = spawn.env.iter().find(|(key, _)| key.strip_prefix(prefix) == Some(name));
            found.map(|(_, value)| value.as_str())
        };
        let meta = |name| variable("OCF_RESKEY_CRM_meta_", name);
        let history_id = variable("OCF_", "RESOURCE_INSTANCE")?;
        let (rsc, number) = history_id.split_once(':').unwrap_or((history_id, ""));
        let service = variable("OCF_RESKEY_", "service").unwrap_or_default().to_owned();
        let replica = Replica::of_node(node);
        let node = if replica.is_some() { machine } else { node };
        let id = match Replica::of_container(rsc) {
            Some(it) => {
                let service = format!("container of {}", it.primitive());
                InstanceId { node, service, number: Some(it.number) }
            }
            None => InstanceId { node, service, number: number.parse().ok() },
        };
        Some(Self {
            rsc: rsc.to_owned(),
            id,
            replica,
            targets_host: meta("container_attribute_target") == Some("host"),
            verb: Verb::parse(spawn.args.last()?)?,
            began_at,
            interval_ms: meta("interval").and_then(|it| it.parse().ok()).unwrap_or(0),
            tuning: variable("OCF_RESKEY_", "tuning").and_then(|it| it.parse().ok()).unwrap_or(0),
            history_id: history_id.to_owned(),
            is_promotable: meta("promoted_max").is_some(),
            migration_target: meta("migrate_target").map(str::to_owned),
            notified: meta("notify_operation").and_then(Verb::parse),
            is_post: meta("notify_type") == Some("post"),
        })
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.verb, self.notified) {
            (Verb::Notify, Some(verb)) => {
                write!(f, "{}-{}", if self.is_post { "post" } else { "pre" }, verb.name())?;
            }
            (Verb::Monitor, _) if self.interval_ms == 0 => f.write_str("probe")?,
            (verb, _) => f.write_str(verb.name())?,
        }
        write!(f, " of {} on {}", self.history_id, self.id.node)?;
        if let Some(replica) = self.replica {
            write!(f, " in {}", replica.name())?;
        }
        if self.id.service != self.rsc && Replica::of_container(&self.rsc).is_none() {
            write!(f, " (service={})", self.id.service)?;
        }
        Ok(())
    }
}
