//! The forecast as data. Its field names are those of `systole plan --json`.

use std::collections::BTreeSet;

use pcmk_types::key::clone_strip;
use serde::Serialize;

/// What the cluster would do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Forecast {
    /// The worst impact of `changes` and `warnings`, or [`Impact::Outage`] if a resource may run twice.
    pub impact: Impact,
    /// The resources that would start while a node that is not fenced may still run them.
    pub may_run_twice: Vec<String>,
    /// How the new configuration differs from the present one. No value is quoted.
    pub edits: Vec<String>,
    /// What the request would cause. For an empty request, what the cluster is about to do.
    pub changes: Vec<Change>,
    /// What would happen with or without the request.
    pub anyway: Vec<Change>,
    /// What would happen only without the request.
    pub averted: Vec<Change>,
    /// The actions of each transition, in a possible order. Probes and monitors are left out.
    pub transitions: Vec<Vec<Step>>,
    /// Whether the cluster would have quorum in the end.
    pub keeps_quorum: bool,
    /// What would remain wrong or undone.
    pub warnings: Vec<String>,
    /// What the forecast relies on, but cannot know.
    pub assumptions: Vec<String>,
    /// What happens to the cluster nodes that try to connect to a dead remote node. `changes` and
    /// `transitions` omit this and its consequences. In JSON, only `warnings` has it.
    #[serde(skip)]
    pub host_losses: BTreeSet<HostLoss>,
}

/// How the `on-fail` of a remote connection's start takes its host out of service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HostLoss {
    Fence,
    Standby,
}

/// What the users of a service would notice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Impact {
    #[default]
    None,
    /// A service or its promoted role is unavailable for a while.
    Interruption,
    /// A service or its promoted role stays unavailable.
    Outage,
}

/// The net effect of all transitions on one instance of a resource, or on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    pub kind: ChangeKind,
    /// The resource or node. The instances of an anonymous clone have the same name.
    pub subject: String,
    /// The node on which the instance is active before the change.
    pub from: Option<String>,
    /// The node on which it is active afterwards.
    pub to: Option<String>,
    pub impact: Impact,
    /// Clauses in which "it" is the subject.
    pub reasons: Vec<String>,
    /// The entries of [`Forecast::edits`] without any one of which the change would not happen.
    pub edits: Vec<String>,
}

/// The kinds of changes, in the order in which they are listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeKind {
    Fence,
    Stop,
    /// A resource that is new, newly enabled or about to start does not start.
    NotStart,
    /// A clone that is about to get a promoted instance does not get one.
    NotPromote,
    Move,
    Restart,
    Demote,
    Promote,
    Migrate,
    Reload,
    Start,
    Unfence,
}

/// An action that an agent or the fencer would execute.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// An agent's action, `fence` or `unfence`.
    pub action: String,
    pub resource: Option<String>,
    pub node: String,
}

impl Forecast {
    pub(super) fn set_may_run_twice(&mut self, resources: Vec<String>) {
        if !resources.is_empty() {
            self.impact = Impact::Outage;
        }
        self.may_run_twice = resources;
    }

    /// Corrects the forecast for a resource that would be stopped, but could not start again.
    pub fn prevent_restart(&mut self, resource: &str, reason: &str) {
        let restarts = |it: &&mut Change| {
            clone_strip(&it.subject) == resource
                && matches!(it.kind, ChangeKind::Restart | ChangeKind::Move)
        };
        for change in self.changes.iter_mut().filter(restarts) {
            (change.kind, change.to, change.impact) = (ChangeKind::Stop, None, Impact::Outage);
            change.reasons.push(reason.to_owned());
            self.impact = Impact::Outage;
        }
    }

    /// The services, promoted roles and nodes on which the request has this impact.
    pub fn affected(&self, impact: Impact) -> Vec<String> {
        let names = self.changes.iter().filter(|it| it.impact == impact).map(|it| match it.kind {
            ChangeKind::Demote | ChangeKind::NotPromote => format!("{} (promoted)", it.subject),
            ChangeKind::Fence => format!("node {}", it.subject),
            _ => it.subject.clone(),
        });
        Vec::from_iter(BTreeSet::from_iter(names))
    }
}

impl Change {
    pub(super) fn new(
        kind: ChangeKind,
        subject: &str,
        from: Option<&str>,
        to: Option<&str>,
    ) -> Self {
        Self {
            kind,
            subject: subject.to_owned(),
            from: from.map(str::to_owned),
            to: to.map(str::to_owned),
            impact: Impact::None,
            reasons: Vec::new(),
            edits: Vec::new(),
        }
    }

    /// Whether the same thing happens to the same instance, wherever that instance ends up.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        (self.kind, &self.subject, &self.from) == (other.kind, &other.subject, &other.from)
    }

    /// The words that follow "would", such as "move from n1 to n2".
    pub fn predicate(&self) -> String {
        let verb = match self.kind {
            ChangeKind::Fence => "be fenced",
            ChangeKind::Stop => "stop",
            ChangeKind::NotStart => "not start",
            ChangeKind::NotPromote => "not be promoted",
            ChangeKind::Move => "move",
            ChangeKind::Restart => "restart",
            ChangeKind::Demote => "be demoted",
            ChangeKind::Promote => "be promoted",
            ChangeKind::Migrate => "migrate live",
            ChangeKind::Reload => "reload",
            ChangeKind::Start => "start",
            ChangeKind::Unfence => "be unfenced",
        };
        match (&self.from, &self.to) {
            (Some(from), Some(to)) if from != to => format!("{verb} from {from} to {to}"),
            (Some(node), _) | (_, Some(node)) => format!("{verb} on {node}"),
            (None, None) => verb.to_owned(),
        }
    }
}
